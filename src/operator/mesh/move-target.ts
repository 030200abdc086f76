/**
 * The contracts to which a mesh moves: deployed for the same root key and nonce, with a genesis signed by the root CA.
 */
import { randomUUID } from "node:crypto";
import { rm } from "node:fs/promises";

import { TrustAnchor__factory } from "../../../typechain-types/factories/TrustAnchor__factory.js";
import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { MESH_ADDRESSES } from "../../ledger/address-schema.js";
import { type MeshAddresses, addressesAt } from "../../ledger/contracts.js";
import { NEWEST_RELEASE, RELEASES, releaseOf, whyNoTarget } from "../../ledger/release.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { expectDeployable, expectFunds } from "./deployment-checks.js";
import { deployContracts } from "./deployment.js";
import { genesisCall } from "./founding.js";
import { type MeshLedger, withSender } from "../../committee/client/ledger.js";
import type { OperatorFolder } from "./operator-folder.js";
import {
  type MeshParameters,
  formatParameters,
  parametersAt,
  parseParameters,
  parametersAsJson,
} from "../../committee/client/parameters.js";
import { parametersInForce, whyOutdated } from "./successor-review.js";
import { expectFitChain } from "../../ledger/chain-trial.js";
import { rootCoordinates } from "../../ca/core/roots/root-steps.js";
import { decodeX509Certificate } from "../../base/encoding/x509/x509.js";
import { reviewListLifetime, usualParameters } from "./budget-move.js";

export interface MoveTarget {
  readonly addresses: MeshAddresses;
  readonly parameters: MeshParameters;
}

export interface MoveTargetOptions {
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
export async function prepareMoveTarget(
  operator: OperatorFolder,
  ledger: MeshLedger,
  options: MoveTargetOptions,
): Promise<MoveTarget> {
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
    // The genesis lists no members or registrars, since the move copies them from the current contracts.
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
export async function forgetMoveTarget(operator: OperatorFolder): Promise<void> {
  await rm(operator.folder.file(STATE_FILE), { force: true });
}

/** Returns the named contracts if the move continues with them. @throws SwarmkeepError `successor-final` */
async function continuedSuccessor(ledger: MeshLedger): Promise<MeshAddresses | undefined> {
  const { next } = ledger.places;
  if (next?.obstacle === undefined) return next?.addresses;
  const { provider } = ledger.endpoint;
  const isRenewed =
    next.obstacle.kind === "ended" &&
    !RELEASES[await ledger.release()].namesAgain &&
    (await releaseOf(next.anchor, provider)) === NEWEST_RELEASE;
  if (isRenewed) return addressesAt(next.anchor, provider);
  await expectReplaceable(ledger);
  return undefined;
}

/**
 * Checks that the committee can still name another successor.
 * @throws SwarmkeepError `successor-final` if the anchor accepts no further naming
 */
export async function expectReplaceable(ledger: MeshLedger): Promise<void> {
  const release = await ledger.release();
  if (RELEASES[release].namesAgain && !(await ledger.contracts.anchor.hasMovedOn())) return;
  const { anchor, obstacle } = ledger.places.next ?? {};
  const although = obstacle === undefined ? "" : `, although ${obstacle.reason}`;
  throw new SwarmkeepError(`the contracts of release ${release} accept no successor other than ${anchor}${although}`, {
    kind: "refused",
    code: "successor-final",
    advice: "See docs/upgrades/move-problems.md for moves that are not completed, and for false successors.",
    details: { anchor, release },
  });
}

/** Returns why contracts deployed by an earlier run cannot be reused; undefined if they can. */
async function whyReplaced(ledger: MeshLedger, kept: MeshAddresses): Promise<string | undefined> {
  const release = await releaseOf(kept.anchor, ledger.endpoint.provider);
  return whyNoTarget(release) ?? whyOutdated(ledger, kept);
}

/** Returns the parameters of the move, which are fixed when it begins. */
async function decided(
  operator: OperatorFolder,
  ledger: MeshLedger,
  { parameters: given, say }: MoveTargetOptions,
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
      advice: `Omit --parameters and --survive-outage to continue with them, or remove ${path} to deploy other contracts.`,
    });
  }
  const current = await parametersInForce(ledger);
  const parameters = given?.values ?? begun?.parameters ?? (await usualParameters(ledger, current));
  const lasting = ["tickSeconds", "certificatePeriodSeconds"] as const;
  const changed = lasting.find((name) => parameters[name] !== current[name]);
  if (changed !== undefined) {
    const message = `${given?.path}: ${changed} is ${parameters[changed]}, but the mesh's value ${current[changed]} cannot change`;
    throw new SwarmkeepError(message, {
      kind: "usage",
      code: "bad-parameters",
      advice: "Restore the value: head numbers and certificate serials depend on this parameter.",
      details: { parameter: changed },
    });
  }
  await reviewListLifetime(ledger, current, parameters, say);
  // Recheck the chain only if the finality rule changes. The running mesh shows that it meets the other requirements.
  if (parameters.finalityBlocks !== current.finalityBlocks) {
    await expectFitChain(ledger.endpoint, parameters.finalityBlocks);
  }
  await expectDeployable(ledger.endpoint, { parameters, path: given?.path ?? "the mesh's parameters", onWait: say });
  return keep(operator, { from, parameters, attempt: randomUUID() });
}

async function deploy(
  operator: OperatorFolder,
  ledger: MeshLedger,
  state: MoveState,
  { confirmations, say }: MoveTargetOptions,
): Promise<MeshAddresses> {
  const { endpoint, mesh } = ledger;
  await expectFunds(endpoint, operator.address, 0);
  say("contracts    deployment started");
  const addresses = await deployContracts({
    rpc: ledger.endpoint,
    chainId: mesh.chainId,
    wallet: operator.wallet,
    // Deploy with the original root key, to which the mesh id commits. The anchor reads the current key from its
    // predecessor.
    root: rootCoordinates(decodeX509Certificate(mesh.rootCertificate, "root")),
    nonce: fromHex0x(await ledger.contracts.anchor.nonce()),
    predecessor: state.from,
    // The name includes the release, because a journal can be resumed only with the same bytecode.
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
  const parameters = parametersAsJson(state.parameters);
  await writeAtomically(
    operator.folder.file(STATE_FILE),
    `${JSON.stringify({ ...state, parameters }, undefined, 2)}\n`,
  );
  return state;
}

const STATE = v.looseObject({
  from: v.string(),
  parameters: v.anyObject,
  attempt: v.exactOptional(v.string()),
  addresses: v.exactOptional(MESH_ADDRESSES),
});

function parseState(content: Uint8Array, path: string): MoveState {
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} has invalid content: ${problem}`, {
      kind: "environment",
      code: "operator-folder-damaged",
      advice: "Restore the file from a backup, or remove it to deploy other contracts.",
      details: { path },
    });
  const state = v.readJson(STATE, content, damaged);
  try {
    return { ...state, parameters: parseParameters(JSON.stringify(state.parameters), "parameters") };
  } catch (error) {
    throw damaged((error as Error).message);
  }
}
