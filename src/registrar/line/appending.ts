/**
 * Puts the line's batches on the ledger. A batch that may have been sent is never renumbered or removed until the
 * ledger has decided about it, so no device is registered twice or without its folder.
 */
import { toHex0x } from "../../base/encoding/hex.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { type MeshLedger, assertNotMoving } from "../../committee/client/ledger.js";
import { type BatchFacts, type BatchFolder, discardBatch } from "../../fleet/batch-folder.js";
import { expectRoom } from "../../fleet/grants.js";
import { appendBatch, placeOf } from "../../fleet/registrar.js";
import { batchHash } from "../../ledger/fleet-hashes.js";
import type { Connection } from "../connections.js";
import type { RegistrarSession } from "../session.js";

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
  let refusal: SwarmkeepError | undefined;
  try {
    const call = { to: ledger.addresses.fleets, data, action: "append the batch" };
    const { blockNumber } = await turn.sending(connection, (sender) => sender.send(call));
    failpoint("line.after-transaction");
    const facts = { ...batch.facts, registered };
    if (await isOnLedger(ledger, facts)) return { batch: await batch.save(facts), block: blockNumber };
  } catch (error) {
    if (!hasCode(error, "reverted")) throw error;
    refusal = error;
  }
  const found = await keepIfRegistered(ledger, batch);
  if (found !== undefined) return { batch: found, block: 0 };
  if (refusal === undefined || refusal.details["error"] === "BaseMoved") throw baseMoved(base);
  await expectRoom(ledger, (await fleets.fleetOf(registered.fleetId)).grantId, count);
  throw refusal;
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
    if (!isRefusal(error)) throw error;
    await keepIfRegistered(ledger, batch);
  }
}

async function keepIfRegistered(ledger: MeshLedger, batch: BatchFolder): Promise<BatchFolder | undefined> {
  const found = await placeOf(ledger, batch);
  if (found === undefined) await discardBatch(batch);
  return found?.batch;
}

function baseMoved(base: number): SwarmkeepError {
  return new SwarmkeepError(`another batch has taken the indexes from ${base} on`, {
    kind: "network",
    code: "base-moved",
    advice: "Repeat the request: its devices are not registered.",
    details: { expected: base },
  });
}
