/** The folders and settings of the local mesh's validators. A start keeps what an earlier one, or the user, has set. */
import { isDeepStrictEqual } from "node:util";

import { parseListen } from "../base/net/endpoint.js";
import { freePorts, portsOrFree, reservePorts } from "../base/net/free-ports.js";
import { readIfPresent } from "../base/runtime/atomic-file.js";
import { type DataFolder, hasDataFolder, openDataFolder } from "../base/runtime/data-folder.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { quorumOf } from "../base/statements/quorum.js";
import type { AcmeSettings } from "../acme/node/settings.js";
import type { Progress } from "../terminal/progress.js";
import { type GenesisMember, parseMember } from "../operator/mesh/genesis.js";
import type { CustodySettings } from "../custody/node/settings.js";
import { type ValidatorSettings, initialiseValidator, readSettings, writeMemberFile } from "../daemon/settings.js";
import type { Absences } from "./absences.js";
import { type Workspace, seatsOf } from "./workspace.js";

/** Location of the demonstration's validators. */
export const SCOPE = "geo:u33";
/** The name that the validators of `up` have in their certificates. */
export const LOCALHOST = "localhost";

interface GivenSettings extends CustodySettings, AcmeSettings {
  /** Host of the public addresses of EST and ACME. */
  readonly name: string | undefined;
}

export function validatorName(number: number): string {
  return `validator ${number}`;
}

/** Data folder of validator `number`, from 1. */
export function validatorFolder({ folder }: Workspace, number: number): string {
  return folder.file("validators", String(number));
}

/** Data folder of the gateway's validator. */
export function gatewayFolder({ folder }: Workspace): string {
  return folder.file("validators", "gateway");
}

/** Returns the numbers of the validators whose folders were taken away after the founding, to run on other machines. */
export async function validatorsElsewhere(workspace: Workspace): Promise<number[]> {
  if ((await readIfPresent(workspace.folder.file("operator", "mesh.json"))) === undefined) return [];
  const numbers = workspace.validatorPorts.map((_, i) => i + 1);
  const areHere = await Promise.all(numbers.map((number) => hasDataFolder(validatorFolder(workspace, number))));
  return numbers.filter((_, i) => !areHere[i]);
}

/** Creates or updates the data folders of this machine's validators, and returns the validators by number. */
export async function initialiseAll(
  workspace: Workspace,
  elsewhere: readonly number[],
  given: GivenSettings,
  absences: Absences,
  progress: Progress,
): Promise<ReadonlyMap<number, GenesisMember>> {
  return progress.step("validators", async () => {
    const members = new Map<number, GenesisMember>();
    // Nothing listens on these ports yet, so they could be chosen as side ports.
    await reservePorts([workspace.gatewayPort, ...workspace.validatorPorts]);
    const spare = await sparePorts(workspace);
    for (const [i, port] of workspace.validatorPorts.entries()) {
      if (elsewhere.includes(i + 1)) continue;
      const path = validatorFolder(workspace, i + 1);
      let opened: DataFolder | undefined;
      try {
        const folder = (opened = await openDataFolder(path, "validator"));
        const existing = await readIfPresent(folder.file("member.json"));
        const before = existing && (await readSettings(path));
        const sidePort = await sidePortOf(before);
        const settings = { ...settingsOf(port, spare.slice(2 * i, 2 * i + 2), before, given), sidePort };
        const initialise = (): Promise<string> =>
          initialiseValidator(folder, workspace.passphrase, { settings, cost: LIGHT_KDF });
        if (existing !== undefined && !isDeepStrictEqual(settings, before)) await initialise();
        members.set(
          i + 1,
          existing === undefined
            ? await writeMemberFile(folder, await initialise(), `operator ${i + 1}`)
            : parseMember(Buffer.from(existing).toString("utf8"), folder.file("member.json")),
        );
      } catch (error) {
        absences.tolerate(validatorName(i + 1), error);
      } finally {
        await opened?.close();
      }
    }
    const { n, t, f } = quorumOf(seatsOf(workspace));
    const further = workspace.spares ? ` and ${workspace.spares} spare` : "";
    return { detail: `keys for ${n}${further}; ${t} are needed for a signature, ${f} may be faulty`, value: members };
  });
}

/**
 * Returns two ports for each validator, for EST and ACME. The ports after the validators' own are used if they are
 * free.
 */
function sparePorts({ validatorPorts }: Workspace): Promise<readonly number[]> {
  const following = Array.from({ length: 2 * validatorPorts.length }, (_, i) => Math.max(...validatorPorts) + 1 + i);
  return portsOrFree(following);
}

/**
 * Returns the stored side port, unless it is taken. It is never 0: the explorer learns it once, and has to find the
 * validator there after any restart.
 */
async function sidePortOf(before: ValidatorSettings | undefined): Promise<number> {
  const [port] = await (before?.sidePort ? portsOrFree([before.sidePort]) : freePorts(1));
  return port as number;
}

function settingsOf(
  port: number,
  [est, p256]: readonly number[],
  before: ValidatorSettings | undefined,
  { customers, acmeNetworks, acmeResolvers, name = "127.0.0.1" }: GivenSettings,
): ValidatorSettings {
  const listen = `127.0.0.1:${port}`;
  // Treat a stored port 0 as unset: older versions stored it, and got a different port at each start.
  const lacks = (kept: string | undefined): boolean => kept === undefined || parseListen(kept).port === 0;
  const joined = (kept: readonly string[] = [], more: readonly string[]): string[] => [...new Set([kept, more].flat())];
  return {
    listen,
    endpoint: listen,
    scope: SCOPE,
    announce: ["127.0.0.1"],
    ...before,
    ...(lacks(before?.estListen) && { estListen: `127.0.0.1:${est}`, estEndpoint: `${name}:${est}` }),
    ...(lacks(before?.p256Listen) && { p256Listen: `127.0.0.1:${p256}`, p256Endpoint: `${name}:${p256}` }),
    ...(customers && { customers: joined(before?.customers, customers) }),
    ...(acmeNetworks && { acmeNetworks: joined(before?.acmeNetworks, acmeNetworks) }),
    ...(acmeResolvers && { acmeResolvers }),
  };
}
