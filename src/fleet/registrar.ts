/**
 * A registrar's operations on the ledger and at the validators: registers batches of devices, and delivers channel
 * keys.
 */
import { ZeroAddress } from "ethers";

import { toHex0x } from "../base/encoding/hex.js";
import { type Account, signAsAccount } from "../ledger/account.js";
import { LedgerError } from "../ledger/errors.js";
import type { Receipt, TransactionSender } from "../ledger/sender.js";
import { seconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { Sealer } from "../base/runtime/sealed-file.js";
import { type StatementName, type StatementValues, statementDigest } from "../base/statements/eip712.js";
import type { ContractName } from "../ledger/contracts.js";
import type { BatchFolder } from "./batch-folder.js";
import { placeIn } from "./batch-places.js";
import { keyedPositions, release } from "./channel-keys/keyed-batch.js";
import { keyMembers } from "./channel-keys/members.js";
import { deliverKeys } from "./channel-keys/round.js";
import { expectRoom, grantOf } from "./grants.js";
import { type MeshLedger, assertNotMoving } from "../committee/client/ledger.js";
import type { Validators } from "../ca/client/swarm-signature.js";
import type { Batch as AppendedBatch } from "../ledger/projection.js";
import { readMeshState } from "../committee/client/mesh-state.js";

/** Batches begin at multiples of this number, so that no two share a word of the revocation list. */
const BATCH_ALIGNMENT = 256;

export interface FleetPolicy {
  readonly scopes: readonly string[];
  readonly maximumLifetime: number;
  readonly quota: number;
  readonly joinMethods: number;
  readonly graceSeconds: number;
}

/** Returns the index at which the next batch begins. */
export async function nextBase({ contracts }: MeshLedger): Promise<number> {
  return Math.ceil(Number(await contracts.fleets.nextIndex()) / BATCH_ALIGNMENT) * BATCH_ALIGNMENT;
}

/** @throws SwarmkeepError `base-moved` if another batch has taken the indexes of this one */
export async function expectBase(ledger: MeshLedger, batch: BatchFolder): Promise<void> {
  const base = await nextBase(ledger);
  if (base === batch.facts.base) return;
  throw baseMoved(batch, base);
}

function baseMoved(batch: BatchFolder, base: number): SwarmkeepError {
  return new SwarmkeepError(
    `the batch has indexes from ${batch.facts.base} on, but the next free index on the ledger is ${base}`,
    {
      kind: "refused",
      code: "base-moved",
      advice: "Run the command again with --rebase, which creates a new manifest with the same keys.",
      details: { expected: batch.facts.base, found: base },
    },
  );
}

export interface Registered {
  readonly batch: BatchFolder;
  readonly fleetId: number;
  /** Undefined if the batch was already on the ledger. */
  readonly receipt: Receipt | undefined;
}

/**
 * Registers a fleet with its first batch.
 * @throws SwarmkeepError `base-moved`, `no-grant`, `grant-used-up`; LedgerError `reverted`
 */
export async function registerFleet(
  ledger: MeshLedger,
  sender: TransactionSender,
  batch: BatchFolder,
  request: { readonly grantId?: bigint | undefined; readonly policy: FleetPolicy },
): Promise<Registered> {
  return registerOnce(ledger, sender, batch, async (place) => {
    const grant = await grantOf(ledger, sender.address, request.grantId, { needed: request.policy.scopes });
    await expectRoom(ledger, grant.grantId, batch.facts.count);
    const { scopes, ...policy } = request.policy;
    const data = ledger.contracts.fleets.interface.encodeFunctionData("registerFleet", [
      grant.grantId,
      [...grant.scopes],
      { ...policy, scopes: [...scopes] },
      ...place,
    ]);
    return { data, action: "register the fleet" };
  });
}

/** Adds a batch to a fleet. @throws the errors of `registerFleet` */
export async function appendBatch(
  ledger: MeshLedger,
  sender: TransactionSender,
  batch: BatchFolder,
  fleetId: number,
): Promise<Registered> {
  return registerOnce(ledger, sender, batch, async (place) => {
    const { grantId } = await ledger.contracts.fleets.fleetOf(fleetId);
    // Grant 0 means an unknown fleet, which the contract will reject with its own error.
    if (grantId !== 0n) await expectRoom(ledger, grantId, batch.facts.count);
    const data = ledger.contracts.fleets.interface.encodeFunctionData("appendBatch", [fleetId, ...place]);
    return { data, action: "append the batch" };
  });
}

/**
 * Registers a batch unless it is on the ledger already: a process may have been killed after sending.
 * @param callOf returns the call for a batch: its manifest's root, first index and number of devices.
 */
async function registerOnce(
  ledger: MeshLedger,
  sender: TransactionSender,
  batch: BatchFolder,
  callOf: (place: readonly [root: string, base: number, count: number]) => Promise<{ data: string; action: string }>,
): Promise<Registered> {
  const known = await placeOf(ledger, batch);
  if (known !== undefined) return known;
  assertNotMoving(ledger);
  await expectBase(ledger, batch);
  const { manifestRoot, base, count } = batch.facts;
  const call = await callOf([toHex0x(manifestRoot), base, count]);
  // Allow the registrar's daemon to send the batch's channel keys. Doing so before the transaction ensures that they
  // are sent even if this process is killed right after it.
  if ((await keyedPositions(batch)).length > 0) await release(batch, sender.address);
  const receipt = await sendForBase(ledger, sender, batch, { to: ledger.addresses.fleets, ...call });
  return afterwards(ledger, batch, receipt);
}

/** Sends the transaction. The contract refuses it without a change if another batch was registered first. */
async function sendForBase(
  ledger: MeshLedger,
  sender: TransactionSender,
  batch: BatchFolder,
  call: Parameters<TransactionSender["send"]>[0],
): Promise<Receipt> {
  try {
    return await sender.send(call);
  } catch (error) {
    if (!(error instanceof LedgerError) || error.details["error"] !== "BaseMoved") throw error;
    throw baseMoved(batch, await nextBase(ledger));
  }
}

async function afterwards(ledger: MeshLedger, batch: BatchFolder, receipt: Receipt): Promise<Registered> {
  const registered = await placeOf(ledger, batch);
  if (registered !== undefined) return { ...registered, receipt };
  // Another registration was included just before this one.
  throw baseMoved(batch, await nextBase(ledger));
}

/** Looks up a batch on the ledger, and saves its fleet and batch numbers in its folder. */
export async function placeOf(ledger: MeshLedger, batch: BatchFolder): Promise<Registered | undefined> {
  const registered = placeIn((await readMeshState(ledger)).projection, batch.facts);
  if (registered === undefined) return undefined;
  return { batch: await batch.save({ ...batch.facts, registered }), fleetId: registered.fleetId, receipt: undefined };
}

/** Signs an EIP-712 statement with the registrar's account: r | s | v, 65 bytes. */
export function signByAccount(
  ledger: MeshLedger,
  wallet: Account,
  contract: ContractName,
  name: StatementName,
  values: StatementValues,
): Promise<Uint8Array> {
  const digest = statementDigest(ledger.separator(contract), name, values);
  return signAsAccount(wallet, digest);
}

export interface Upload {
  readonly account: string;
  /** Channel keys that the validator has stored; 0 if it was not reached. */
  readonly keys: number;
  readonly error: unknown;
}

/**
 * Sends a batch's channel keys to the members that miss them. The batch must have been marked with `release`, which
 * allows this account to send them.
 */
export async function uploadChannelKeys(
  ledger: MeshLedger,
  validators: Validators,
  {
    wallet,
    sealer,
    passphrases = [],
  }: { readonly wallet: Account; readonly sealer: Sealer; readonly passphrases?: readonly string[] },
  { batch, fleetId }: Registered,
): Promise<readonly Upload[]> {
  const holdings = await deliverKeys({
    wallet,
    sealer,
    passphrases,
    meshId: ledger.mesh.meshId,
    separator: ledger.separator("fleets"),
    nowSeconds: () => seconds(systemClock),
    batches: [{ batch, fleetId, positions: await keyedPositions(batch) }],
    members: await keyMembers(ledger, validators),
    f: validators.quorum.f,
  });
  return holdings.map(({ member, held = 0, isReleased, error }) => ({
    account: member.account,
    keys: held,
    error: isReleased ? error : notReleased(),
  }));
}

function notReleased(): SwarmkeepError {
  return new SwarmkeepError(
    "no keys were sent: the batch is withheld, or `fleet keys` has not released it for this account",
    {
      kind: "refused",
      code: "keys-withheld",
      advice: "Run `swarmkeep fleet keys NAME`, unless a thief may have the keys.",
    },
  );
}

type Batch = Omit<AppendedBatch, "blockNumber">;

/** Returns the batch on the ledger that contains a device. @throws SwarmkeepError `no-such-device` */
export async function batchOfDevice(ledger: MeshLedger, index: number): Promise<Batch> {
  const [found] = await batchesOfDevices(ledger, [index]);
  return (found as { readonly batch: Batch }).batch;
}

/**
 * Returns the batches on the ledger that contain the devices, each with its devices. @throws SwarmkeepError
 * `no-such-device`
 */
export async function batchesOfDevices(
  ledger: MeshLedger,
  indexes: readonly number[],
): Promise<readonly { readonly batch: Batch; readonly indexes: readonly number[] }[]> {
  const { projection } = await readMeshState(ledger);
  const found = new Map<AppendedBatch, number[]>();
  for (const index of indexes) {
    const batch = projection.batchOf(BigInt(index));
    if (batch === undefined) throw noSuchDevice(index);
    const own = found.get(batch);
    if (own === undefined) found.set(batch, [index]);
    else own.push(index);
  }
  return [...found].map(([{ fleetId, batch, manifestRoot, base, count }, own]) => {
    return { batch: { fleetId, batch, manifestRoot, base, count }, indexes: own };
  });
}

function noSuchDevice(index: number): SwarmkeepError {
  return new SwarmkeepError(`the ledger has no device ${index}`, {
    kind: "usage",
    code: "no-such-device",
    advice: "Use the index of a registered device, which is in its provisioning file.",
    details: { index },
  });
}

/** @throws SwarmkeepError `no-such-device`; LedgerError `reverted` if the account is not the registrar of a device */
export async function expectRegistrar(ledger: MeshLedger, indexes: readonly number[], account: string): Promise<void> {
  for (const { batch, indexes: own } of await batchesOfDevices(ledger, indexes)) {
    const registrar = await ledger.contracts.fleets.registrarOf(batch);
    const [index] = own;
    if (registrar === account) continue;
    const owner = registrar === ZeroAddress ? "a cancelled grant" : `the registrar ${registrar}`;
    throw new LedgerError("reverted", `device ${index} belongs to ${owner}, not to ${account}`, {
      index,
    });
  }
}
