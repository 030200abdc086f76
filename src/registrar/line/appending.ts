/**
 * Puts the line's batches on the ledger. A batch that may have been sent is never renumbered or removed until the
 * ledger has finally decided about it, so no device is registered twice or without its folder.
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
  /** Registered. */
  readonly batch: BatchFolder;
  /** The transaction is in this block or a later one. */
  readonly block: number;
}

/** Whether the ledger has a batch at the place that its facts name. */
export async function isOnLedger(ledger: MeshLedger, facts: BatchFacts, block?: number): Promise<boolean> {
  if (facts.registered === undefined) return false;
  const [fleetId, batch] = [BigInt(facts.registered.fleetId), BigInt(facts.registered.batch)];
  const content = { manifestRoot: toHex0x(facts.manifestRoot), base: BigInt(facts.base), count: BigInt(facts.count) };
  const stored = await ledger.contracts.fleets.batchHash(fleetId, batch, { blockTag: block ?? "latest" });
  return stored === batchHash({ fleetId, batch, ...content });
}

/**
 * Appends a batch that was never sent. Unlike `appendBatch`, it reads the ledger's history only after a surprise.
 * @param registered the place that the batch is expected to get
 * @throws SwarmkeepError `base-moved`, `grant-used-up`, `reverted`, after which the batch is removed; after other
 *   errors, `settleBatch` decides
 */
export async function appendNew(
  turn: RegistrarSession,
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
  const { blockNumber } = await turn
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
 * Registers a batch that an interrupted round has left, or removes it if the ledger will never take it. Its first
 * transaction may still be pending; the ledger then refuses the second, since the indexes are taken.
 */
export async function settleBatch(turn: RegistrarSession, connection: Connection, batch: BatchFolder): Promise<void> {
  const { ledger } = connection;
  try {
    await turn.sending(connection, (sender) => appendBatch(ledger, sender, batch, batch.facts.lineFleet as number));
  } catch (error) {
    // An earlier refusal says nothing about a transaction that may have been sent now.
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
 * @param isTaken whether a node has reported a batch at these indexes. Another node behind the same address may not have
 *   that block yet, so the batch is removed only if the history shows another one in its place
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

/** Returns a block that has the reason for the batch's refusal, such as a cancelled grant. Later calls return the same. */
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
 * Checks that the folder has the fleet's newest batch. A restored one may not, and would register its devices again.
 * @param batch its number. A fleet's first batch is not from a line, and may be in another folder
 * @returns the inventory with that batch
 * @throws SwarmkeepError `batch-missing`
 */
export async function withNewestBatch(
  turn: RegistrarSession,
  ledger: MeshLedger,
  inventory: Inventory,
  { fleetId, batch }: NonNullable<BatchFacts["registered"]>,
): Promise<Inventory> {
  const places = inventory.batches.map(({ facts }) => facts.registered);
  if (batch === 0 || places.some((one) => one?.fleetId === fleetId && one.batch === batch)) return inventory;
  // A registration may have been interrupted after its transaction.
  for (const { name, facts } of inventory.batches.filter((one) => one.facts.registered === undefined)) {
    const placed = { ...facts, registered: { fleetId, batch } };
    if (!(await isOnLedger(ledger, placed))) continue;
    await (await openBatchFolder(batchPath(turn.registrar, name))).save(placed);
    return openInventory(turn.folder);
  }
  throw new SwarmkeepError(`this folder lacks batch ${batch} of fleet ${fleetId}, which may have these devices`, {
    kind: "environment",
    code: "batch-missing",
    advice:
      "Restore the fleet's newer batches. If they are lost, register a batch with `swarmkeep fleet register --fleet` to go on without them.",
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
