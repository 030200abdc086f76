/**
 * Registers on the ledger the batches that the operation `add` creates for a factory line (round.ts). Once a batch's
 * transaction may have been sent, the batch is neither renumbered nor deleted until a final block decides its outcome.
 * Otherwise a device could be registered twice, or without its folder.
 *
 * A batch's `facts` are the metadata in its folder. Among them, `base` is the index of its first device, and
 * `registered` has its fleet's id and its number in that fleet. Every `session` here must hold the lock of the
 * registrar's folder (`RegistrarSession.inTurn`).
 */
import { toHex0x } from "../../base/encoding/hex.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { type MeshLedger, assertNotMoving } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { type BatchFacts, type BatchFolder, discardBatch, openBatchFolder } from "../../fleet/batch-folder.js";
import { placeIn } from "../../fleet/batch-places.js";
import { expectRoom } from "../../fleet/grants.js";
import { type Inventory, openInventory } from "../../fleet/inventory/inventory.js";
import { appendBatch } from "../../fleet/registrar.js";
import { batchHash } from "../../ledger/fleet-hashes.js";
import { finalNumber } from "../../ledger/nonce-use.js";
import type { Receipt } from "../../ledger/sender.js";
import { batchPath } from "../batches.js";
import type { Connection } from "../connections.js";
import type { RegistrarSession } from "../session.js";
import { finalityBlocksOf } from "./mesh-facts.js";

/** Errors after which no transaction for a batch can succeed any more. */
const REFUSALS = ["base-moved", "reverted", "grant-used-up", "grant-cancelled"];
const isRefusal = (error: unknown): boolean => REFUSALS.some((code) => hasCode(error, code));

export interface Appended {
  /** The batch, with `facts.registered` set. */
  readonly batch: BatchFolder;
  /** The transaction is in this block or a later one. */
  readonly block: number;
}

/** Returns whether the ledger has exactly this batch under the fleet id and batch number in `facts.registered`. */
export async function isOnLedger(ledger: MeshLedger, facts: BatchFacts, block?: number): Promise<boolean> {
  if (facts.registered === undefined) return false;
  const [fleetId, batch] = [BigInt(facts.registered.fleetId), BigInt(facts.registered.batch)];
  const content = { manifestRoot: toHex0x(facts.manifestRoot), base: BigInt(facts.base), count: BigInt(facts.count) };
  const stored = await ledger.contracts.fleets.batchHash(fleetId, batch, { blockTag: block ?? "latest" });
  return stored === batchHash({ fleetId, batch, ...content });
}

/**
 * Appends a batch that was never sent. Unlike `appendBatch`, it reads the ledger's history only if the transaction
 * succeeds and the batch is then not found under the expected number.
 * @param registered the fleet's id, and the number that the batch is expected to get
 * @throws SwarmkeepError `base-moved`, `grant-used-up`, `reverted`, after which the batch's folder is deleted. After
 *   other errors the folder stays, and the next round passes it to `settleBatch`
 */
export async function appendNew(
  session: RegistrarSession,
  connection: Connection,
  batch: BatchFolder,
  registered: NonNullable<BatchFacts["registered"]>,
): Promise<Appended> {
  const { ledger } = connection;
  const { fleets } = ledger.contracts;
  const { manifestRoot, base, count } = batch.facts;
  assertNotMoving(ledger);
  const data = fleets.interface.encodeFunctionData("appendBatch", [
    registered.fleetId,
    toHex0x(manifestRoot),
    base,
    count,
  ]);
  const call = { to: ledger.addresses.fleets, data, action: "append the batch" };
  const { blockNumber } = await session
    .sending(connection, (sender) => sender.send(call))
    .catch(async (error: unknown) => {
      if (!hasCode(error, "reverted")) throw error;
      const receipt = error.details["receipt"] as Receipt | undefined;
      if (receipt !== undefined) await expectFinal(connection, receipt.blockNumber, base);
      await discardBatch(batch);
      if (error.details["error"] === "BaseMoved") throw baseMoved(base);
      await expectRoom(ledger, (await fleets.fleetOf(registered.fleetId)).grantId, count);
      throw error;
    });
  failpoint("line.after-transaction");
  const facts = { ...batch.facts, registered };
  if (await isOnLedger(ledger, facts)) return { batch: await batch.save(facts), block: blockNumber };
  const found = await keepIfRegistered(connection, batch, true);
  if (found === undefined) throw baseMoved(base);
  return { batch: found, block: blockNumber };
}

/**
 * Registers a batch that an interrupted `add` has left behind, or deletes it if the ledger will never accept it.
 * Sending it again is safe even if its first transaction is pending: the ledger assigns the same indexes only once.
 */
export async function settleBatch(
  session: RegistrarSession,
  connection: Connection,
  batch: BatchFolder,
): Promise<void> {
  const { ledger } = connection;
  try {
    await session.sending(connection, (sender) => appendBatch(ledger, sender, batch, batch.facts.lineFleet as number));
  } catch (error) {
    // This attempt may have sent a transaction, so the block of an earlier refusal must not justify a deletion.
    if (!isRefusal(error) || (hasCode(error, "reverted") && "receipt" in error.details)) {
      const { refusedAt, ...facts } = batch.facts;
      if (refusedAt !== undefined) batch = await batch.save(facts);
    }
    if (!isRefusal(error)) throw error;
    const isTaken = hasCode(error, "base-moved") && Number(error.details["found"]) >= batch.facts.base;
    await keepIfRegistered(connection, batch, isTaken);
  }
}

/**
 * Looks for the batch in the ledger's history, and saves its number if it is there. Otherwise deletes its folder,
 * provided that the refusal is final, and returns undefined.
 * @param isTaken whether a node has reported a batch at these indexes. Another node behind the same address may not
 *   have that block yet, so the batch is deleted only if the history shows a different batch at these indexes
 * @throws SwarmkeepError `batch-unseen`, `batch-not-final`
 */
async function keepIfRegistered(
  connection: Connection,
  batch: BatchFolder,
  isTaken: boolean,
): Promise<BatchFolder | undefined> {
  const { projection } = await readMeshState(connection.ledger);
  const registered = placeIn(projection, batch.facts);
  if (registered !== undefined) return batch.save({ ...batch.facts, registered });
  const { base } = batch.facts;
  const other = projection.batchOf(BigInt(base));
  if (other !== undefined) await expectFinal(connection, other.blockNumber, base);
  else if (isTaken) throw unseen(base);
  else await expectFinal(connection, await firstRefusal(connection.ledger, batch), base);
  await discardBatch(batch);
  return undefined;
}

/**
 * Returns the number of the newest block when the batch was first refused, and saves it for later calls. The cause,
 * such as a cancelled grant, is in that block or an earlier one.
 */
async function firstRefusal({ endpoint }: MeshLedger, batch: BatchFolder): Promise<number> {
  if (batch.facts.refusedAt !== undefined) return batch.facts.refusedAt;
  const refusedAt = await endpoint.newestBlock();
  await batch.save({ ...batch.facts, refusedAt });
  return refusedAt;
}

/**
 * Checks that the block that keeps a batch off the ledger is final, by the mesh's depth or by the chain's own rule.
 * Until then a reorganisation may mine the batch's transaction, and another batch would register its devices twice.
 * @throws SwarmkeepError `batch-not-final`
 */
async function expectFinal(connection: Connection, block: number, base: number): Promise<void> {
  const [{ endpoint }, depth] = [connection.ledger, await finalityBlocksOf(connection)];
  if (depth > 0 && block <= (await endpoint.newestBlock()) - depth) return;
  if (block <= (await finalNumber(endpoint))) return;
  throw new SwarmkeepError(`the ledger has refused the batch with the indexes from ${base} on, but not finally`, {
    kind: "network",
    code: "batch-not-final",
    advice: "Repeat the request with the same idempotency key.",
    details: { base, block },
  });
}

/**
 * Checks that the registrar's folder has the fleet's newest batch. A folder restored from a backup may lack it, and
 * would register its devices again.
 * @param batch the newest batch's number. Batch 0 is exempt: `add` does not create it, so it may be in another folder
 * @returns the inventory with that batch
 * @throws SwarmkeepError `batch-missing`
 */
export async function withNewestBatch(
  session: RegistrarSession,
  ledger: MeshLedger,
  inventory: Inventory,
  { fleetId, batch }: NonNullable<BatchFacts["registered"]>,
): Promise<Inventory> {
  const known = inventory.batches.map(({ facts }) => facts.registered);
  if (batch === 0 || known.some((one) => one?.fleetId === fleetId && one.batch === batch)) return inventory;
  // A registration may have been interrupted after its transaction.
  for (const { name, facts } of inventory.batches.filter((one) => one.facts.registered === undefined)) {
    const assumed = { ...facts, registered: { fleetId, batch } };
    if (!(await isOnLedger(ledger, assumed))) continue;
    await (await openBatchFolder(batchPath(session.registrar, name))).save(assumed);
    return openInventory(session.folder);
  }
  throw new SwarmkeepError(`this folder lacks batch ${batch} of fleet ${fleetId}, which may have these devices`, {
    kind: "environment",
    code: "batch-missing",
    advice:
      "Restore the fleet's newer batches. If they are lost, provision a batch and run `swarmkeep fleet append BATCH --fleet NUMBER` to go on without them.",
    details: { fleetId, batch },
  });
}

function unseen(base: number): SwarmkeepError {
  return new SwarmkeepError(`the ledger's node does not show the batch with the indexes from ${base} on yet`, {
    kind: "network",
    code: "batch-unseen",
    advice: "Repeat the request with the same idempotency key.",
    details: { base },
  });
}

function baseMoved(base: number): SwarmkeepError {
  return new SwarmkeepError(`another batch has taken the indexes from ${base} on`, {
    kind: "network",
    code: "base-moved",
    advice: "Repeat the request: its devices are not registered.",
    details: { expected: base },
  });
}
