/** A local mesh of four with the settings of docs/begin/production.md, whose validators run as their unit does. */
import { httpRequest } from "../../../src/base/net/http-request.js";
import { presetWithBudget } from "../../../src/ca/core/outage-budget.js";
import { CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { fundFromNode } from "../../../src/committee/client/dev-account.js";
import { LOCAL_PARAMETERS, type MeshParameters } from "../../../src/committee/client/parameters.js";
import { createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import type { DaemonProcess } from "../../../src/local/daemon-process.js";
import { giveLocalGrant } from "../../../src/local/local-grant.js";
import { type LocalMesh, until } from "../../../src/local/local-mesh.js";
import { validatorFolder, validatorName } from "../../../src/local/validator-folders.js";
import { withMesh } from "../local-mesh.js";
import { VALIDATORS, logOf } from "../stored-records.js";
import { registrarOf } from "./commands.js";
import { startReporting, unitOf } from "./units.js";

export const DAY = 86_400;
export const MILLION = 1_000_000;
/** Longest wait for a step that grows with the fleet. */
export const LONGEST_SECONDS = 1_800;

export const nowSeconds = (): number => Math.floor(Date.now() / 1000);

/** Returns the parameters of the guide's `mesh create`, with the finality of the local chain. */
export function guideParameters(): MeshParameters {
  const parameters = presetWithBudget(CHAIN_PARAMETERS.consortium);
  return { ...parameters, finalityBlocks: LOCAL_PARAMETERS.finalityBlocks };
}

/** Runs `work` on a new mesh whose registrar has a grant, and no devices yet. */
export function withShippedMesh<T>(work: (local: LocalMesh) => Promise<T>): Promise<T> {
  const withRegistrar = async (local: LocalMesh): Promise<T> => {
    const registrar = await createRegistrarFolder(registrarOf(local), local.workspace.passphrase, local.mesh);
    await registrar.close();
    await fundFromNode(local.ledger.endpoint, [registrar.address], 100n * 10n ** 18n);
    const grant = { registrar: registrar.address, scopes: ["grp:devices"], indexes: 2_000_000n, candidates: 0n };
    await giveLocalGrant(local, grant);
    return work(local);
  };
  return withMesh(guideParameters(), withRegistrar, VALIDATORS.length);
}

/** Starts a stopped validator, and resolves once it listens. */
export async function startValidator(local: LocalMesh, number: number): Promise<DaemonProcess> {
  const unit = unitOf(local, "validator", { data: validatorFolder(local.workspace, number) });
  const started = await startReporting(local, validatorName(number), unit, logOf(local, number));
  local.running.validators.push(started);
  local.running.validators.sort((a, b) => a.name.localeCompare(b.name));
  return started;
}

export async function stopValidator({ running: { validators } }: LocalMesh, number: number): Promise<void> {
  const at = validators.findIndex(({ name }) => name === validatorName(number));
  if (at >= 0) await validators.splice(at, 1)[0]?.stop();
}

/** Returns the body of a loopback server's answer. @throws Error unless its status is 200 */
export async function textAt(url: string, headers: Record<string, string> = {}): Promise<string> {
  const limits = { maximumBytes: 64 << 20, milliseconds: 1000 * LONGEST_SECONDS };
  const { status, body } = await httpRequest(url, { ...limits, headers });
  if (status !== 200) throw new Error(`${url} answers with ${status}: ${body.toString("utf8")}`);
  return body.toString("utf8");
}

export const sidePortOf = ({ ready }: DaemonProcess): string => `http://${String(ready["side"])}`;

/** Resolves when the health of each running validator says that it signs. */
export async function untilSigning({ running }: LocalMesh): Promise<void> {
  for (const validator of running.validators) {
    let health = "";
    const signs = async (): Promise<boolean> => {
      health = await textAt(`${sidePortOf(validator)}/health`).catch(String);
      return health.includes('"state":"signs"');
    };
    await until(running, `${validator.name} signs`, LONGEST_SECONDS, signs, async () => health);
  }
}

/** Starts all validators, and resolves once they sign. */
export async function startValidators(local: LocalMesh): Promise<void> {
  await Promise.all(VALIDATORS.map((number) => startValidator(local, number)));
  await untilSigning(local);
}

export const pidsOf = ({ running }: LocalMesh): number[] => running.validators.map(({ pid }) => pid);
