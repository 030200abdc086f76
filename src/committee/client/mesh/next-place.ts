/**
 * The contracts to which a mesh moves: deployed for the same root key and nonce, with a genesis signed by the root CA.
 */
import { randomUUID } from "node:crypto";
import { rm } from "node:fs/promises";

import { TrustAnchor__factory } from "../../../../typechain-types/factories/TrustAnchor__factory.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { type MeshAddresses, addressesAt } from "../../../base/ledger/contracts.js";
import { NEWEST_RELEASE, RELEASES, releaseOf } from "../../../base/ledger/release.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { expectDeployable, expectFunds } from "./deployment-checks.js";
import { deployContracts } from "./deployment.js";
import { genesisCall, rootCoordinates } from "./founding.js";
import { type MeshLedger, withSender } from "../ledger.js";
import type { OperatorFolder } from "./operator-folder.js";
import { type MeshParameters, formatParameters, parametersAt, parseParameters } from "./parameters.js";
import { parametersInForce, whyOutdated } from "./successor-review.js";

export interface NextPlace {
  readonly addresses: MeshAddresses;
  readonly parameters: MeshParameters;
}

export interface PlaceOptions {
  readonly parameters?: { readonly values: MeshParameters; readonly path: string } | undefined;
  readonly confirmations?: number | undefined;
  readonly say: (text: string) => void;
}

/** Parameters fixed when the move began, and the contracts once they are deployed. */
interface MoveState {
  /** The previous anchor. */
  readonly from: string;
  readonly parameters: MeshParameters;
  /** Distinguishes the journal of this deployment from those of moves that were given up. */
  readonly attempt?: string;
  readonly addresses?: MeshAddresses;
}

const STATE_FILE = "move.json";

/**
 * Completes deployment and genesis.
 * @throws SwarmkeepError `move-begun` if the move began with other parameters, `bad-parameters`, `no-funds`,
 * `root-signature-needed`
 */
export async function preparePlace(
  operator: OperatorFolder,
  ledger: MeshLedger,
  options: PlaceOptions,
): Promise<NextPlace> {
  const { endpoint } = ledger;
  const named = await continuedSuccessor(ledger);
  if (named !== undefined) {
    const anchor = TrustAnchor__factory.connect(named.anchor, endpoint.provider);
    return { addresses: named, parameters: await parametersAt(anchor) };
  }
  const state = await decided(operator, ledger, options);
  const { parameters } = state;
  const addresses = state.addresses ?? (await deploy(operator, ledger, state, options));
  const anchor = TrustAnchor__factory.connect(addresses.anchor, endpoint.provider);
  if ((await anchor.start()) === 0n) {
    const { registry, ceremony, groupKeys, fleets, revocations, rotation } = addresses;
    const contracts = { registry, ceremony, groupKeys, fleets, revocations, rotation };
    const meshId = toHex0x(ledger.mesh.meshId);
    // Members and registrars are copied with the records.
    const document = { meshId, contracts, parameters, members: [], registrars: [] };
    const name = `genesis-${addresses.anchor.slice(2, 10).toLowerCase()}`;
    const genesis = await genesisCall(operator, endpoint, addresses, document, name);
    if (genesis !== undefined) {
      await withSender(endpoint, operator.wallet, (sender) => sender.send(genesis));
    }
    options.say("genesis      signed by the root CA and accepted by the new trust anchor");
  }
  return { addresses: await addressesAt(addresses.anchor, endpoint.provider), parameters };
}

/** Forgets the contracts and parameters of a move that is given up. */
export async function forgetPlace(operator: OperatorFolder): Promise<void> {
  await rm(operator.folder.file(STATE_FILE), { force: true });
}

/** Returns the named contracts if the move continues with them. @throws SwarmkeepError `successor-final` */
async function continuedSuccessor(ledger: MeshLedger): Promise<MeshAddresses | undefined> {
  const { next } = ledger.places;
  if (next?.obstacle === undefined) return next?.addresses;
  const isRenewed = next.obstacle.kind === "ended" && !RELEASES[await ledger.release()].namesAgain;
  if (isRenewed) return addressesAt(next.anchor, ledger.endpoint.provider);
  await expectReplaceable(ledger);
  return undefined;
}

/** @throws SwarmkeepError `successor-final` if the anchor accepts no further naming */
export async function expectReplaceable(ledger: MeshLedger): Promise<void> {
  const release = await ledger.release();
  if (RELEASES[release].namesAgain && !(await ledger.contracts.anchor.hasMovedOn())) return;
  const { anchor, obstacle } = ledger.places.next ?? {};
  const although = obstacle === undefined ? "" : `, although ${obstacle.reason}`;
  throw new SwarmkeepError(`the contracts of release ${release} accept no other successor than ${anchor}${although}`, {
    kind: "refused",
    code: "successor-final",
    advice: "See docs/guides/upgrade.md for moves that are not completed, and for false successors.",
    details: { anchor, release },
  });
}

/** Returns why contracts of an earlier run are replaced; undefined if they are kept. */
async function whyReplaced(ledger: MeshLedger, kept: MeshAddresses): Promise<string | undefined> {
  const release = await releaseOf(kept.anchor, ledger.endpoint.provider);
  return release === NEWEST_RELEASE ? whyOutdated(ledger, kept, release) : `it has release ${release}`;
}

/** Returns the parameters of the move, which are fixed when it begins. */
async function decided(
  operator: OperatorFolder,
  ledger: MeshLedger,
  { parameters: given, say }: PlaceOptions,
): Promise<MoveState> {
  const path = operator.folder.file(STATE_FILE);
  const { anchor: from } = ledger.addresses;
  const content = await readIfPresent(path, 65_536);
  const stored = content === undefined ? undefined : parseState(content, path);
  const begun = stored?.from === from ? stored : undefined;
  const replaced = begun?.addresses && (await whyReplaced(ledger, begun.addresses));
  if (replaced !== undefined) say(`given up     the trust anchor ${begun?.addresses?.anchor}: ${replaced}`);
  else if (begun !== undefined) {
    if (given === undefined || formatParameters(given.values) === formatParameters(begun.parameters)) return begun;
    throw new SwarmkeepError("this move began with other parameters", {
      kind: "usage",
      code: "move-begun",
      advice: `Omit --parameters to continue with them, or remove ${path} to deploy other contracts.`,
    });
  }
  const current = await parametersInForce(ledger);
  const parameters = given?.values ?? begun?.parameters ?? current;
  const lasting = ["tickSeconds", "certificatePeriodSeconds"] as const;
  const changed = lasting.find((name) => parameters[name] !== current[name]);
  if (changed !== undefined) {
    const message = `${given?.path}: ${changed} is ${parameters[changed]}, but the mesh's value ${current[changed]} cannot change`;
    throw new SwarmkeepError(message, {
      kind: "usage",
      code: "bad-parameters",
      advice: "Heads and certificates are numbered by it: restore the value.",
      details: { parameter: changed },
    });
  }
  await expectDeployable(ledger.endpoint, { parameters, path: given?.path ?? "the mesh's parameters", onWait: say });
  return keep(operator, { from, parameters, attempt: randomUUID() });
}

async function deploy(
  operator: OperatorFolder,
  ledger: MeshLedger,
  state: MoveState,
  { confirmations, say }: PlaceOptions,
): Promise<MeshAddresses> {
  const { endpoint, mesh } = ledger;
  await expectFunds(endpoint, operator.address, 0);
  say("contracts    deployment started");
  const addresses = await deployContracts({
    rpc: mesh.rpc[0] as string,
    chainId: mesh.chainId,
    wallet: operator.wallet,
    root: rootCoordinates(operator),
    nonce: fromHex0x(await ledger.contracts.anchor.nonce()),
    predecessor: state.from,
    // A journal continues only with the code with which it began.
    journalFolder: operator.folder.file(
      `ignition-${state.attempt ?? state.from.slice(2, 10).toLowerCase()}-${NEWEST_RELEASE}`,
    ),
    ...(confirmations === undefined ? {} : { confirmations }),
  });
  await keep(operator, { ...state, addresses });
  say(`contracts    deployed, trust anchor ${addresses.anchor}`);
  return addresses;
}

async function keep(operator: OperatorFolder, state: MoveState): Promise<MoveState> {
  const parameters: unknown = JSON.parse(formatParameters(state.parameters));
  await writeAtomically(
    operator.folder.file(STATE_FILE),
    `${JSON.stringify({ ...state, parameters }, undefined, 2)}\n`,
  );
  return state;
}

function parseState(content: Uint8Array, path: string): MoveState {
  try {
    const { from, parameters, attempt, addresses } = JSON.parse(Buffer.from(content).toString("utf8")) as Record<
      string,
      unknown
    >;
    if (typeof from !== "string") throw new TypeError("a field is missing");
    const kept = {
      from,
      parameters: parseParameters(JSON.stringify(parameters), path),
      ...(typeof attempt === "string" && { attempt }),
    };
    return addresses === undefined ? kept : { ...kept, addresses: addresses as MeshAddresses };
  } catch (cause) {
    throw new SwarmkeepError(`${path} has invalid content`, {
      kind: "environment",
      code: "operator-folder-damaged",
      advice: "Restore the file from a backup, or remove it to deploy other contracts.",
      details: { path },
      cause,
    });
  }
}
