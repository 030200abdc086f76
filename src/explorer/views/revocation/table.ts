/** Tables for the revocation list and its history: each version of a word, and each change with its transaction. */
import { WORD_BITS, drlPosition, isListed as hasBit } from "../../../ca/core/drl.js";
import type { Database } from "../../database.js";
import { type Entry, bitsOf, entriesOf, isIn } from "../../entries.js";
import type { Source } from "../../lines.js";
import { senderOf, sourceOf } from "../../records.js";
import { isCopy, reasonName } from "../../words.js";
import type { IndexedEvent } from "../../view.js";
import { batchOfDevice, registrarOfDevice } from "../fleets/table.js";
import type { DeviceDetail } from "../fleets/view.js";
import type { ChangeLine } from "./view.js";

export const TABLES = `
CREATE TABLE IF NOT EXISTS drlChanges (
  id INTEGER PRIMARY KEY, kind TEXT NOT NULL, reason TEXT NOT NULL, devices INTEGER NOT NULL,
  block INTEGER NOT NULL, time INTEGER NOT NULL, hash TEXT NOT NULL, isCopy INTEGER NOT NULL, newlyRevoked INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS drlChangesByDevices ON drlChanges (devices, id);
CREATE TABLE IF NOT EXISTS drlMasks (
  id INTEGER NOT NULL, word INTEGER NOT NULL, mask BLOB NOT NULL, PRIMARY KEY (id, word)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS drlMasksByWord ON drlMasks (word, id);
CREATE TABLE IF NOT EXISTS drlWords (
  word INTEGER NOT NULL, id INTEGER NOT NULL, block INTEGER NOT NULL, until INTEGER, revoked BLOB NOT NULL, held BLOB NOT NULL,
  revokedBits INTEGER NOT NULL, heldBits INTEGER NOT NULL, unattested BLOB NOT NULL, PRIMARY KEY (word, id)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS drlWordsNow ON drlWords (word, revokedBits, heldBits) WHERE until IS NULL;
`;

const KINDS: Readonly<Record<string, ChangeLine["kind"]>> = {
  Revoked: "revoked",
  Held: "held",
  Released: "released",
  AttestationHeld: "held",
  AttestationReleased: "released",
};
const ATTESTATION_REASONS = { held: "attestation failed or overdue", released: "attestation in order" } as const;
const EMPTY = new Uint8Array(32);

/** A change with one transaction. */
export interface ChangeRow extends Source {
  readonly id: number;
  readonly kind: ChangeLine["kind"];
  readonly reason: string;
  /** The number of affected devices. */
  readonly devices: number;
  /** 1 if the change was copied from the previous contracts during a move, otherwise 0. */
  readonly isCopy: number;
}

interface WordRow {
  readonly revoked: Uint8Array;
  readonly held: Uint8Array;
  /** Holds of the attestation log, which are independent of the registrar's. */
  readonly unattested: Uint8Array;
}

export function applyToList(database: Database, event: IndexedEvent): void {
  const isOfAttestation = event.contract === "attestations";
  const kind = isOfAttestation || event.contract === "revocations" ? KINDS[event.name] : undefined;
  if (kind === undefined) return;
  const { id, args, block, time, hash } = event;
  const reason = kind === "revoked" ? reasonName(args["reason"]) : isOfAttestation ? ATTESTATION_REASONS[kind] : "";
  const entries = [...entriesOf(rawEntries(event))];
  const devices = entries.reduce((sum, { mask }) => sum + bitsOf(mask), 0);
  // Count only devices that were not revoked before: a device may be revoked twice, and a move to new contracts repeats
  // all revocations.
  let newlyRevoked = 0;
  for (const { word, mask } of entries) {
    database.run("INSERT INTO drlMasks VALUES (?, ?, ?)", id, word, mask);
    const before = database.get<WordRow>(
      "SELECT revoked, held, unattested FROM drlWords WHERE word = ? AND until IS NULL",
      word,
    );
    const combine = (bytes: Uint8Array, bit: (old: number, byte: number) => number): Uint8Array =>
      bytes.map((old, i) => bit(old, mask[i] ?? 0));
    const after = (name: keyof WordRow): Uint8Array => {
      const bytes = before?.[name] ?? EMPTY;
      if (name !== (kind === "revoked" ? kind : isOfAttestation ? "unattested" : "held")) return bytes;
      return combine(bytes, (old, byte) => (kind === "released" ? old & ~byte : old | byte));
    };
    const [revoked, held, unattested] = [after("revoked"), after("held"), after("unattested")];
    newlyRevoked += bitsOf(revoked) - bitsOf(before?.revoked ?? EMPTY);
    const heldOnly = held.map((byte, i) => (byte | (unattested[i] ?? 0)) & ~(revoked[i] ?? 0));
    database.run("UPDATE drlWords SET until = ? WHERE word = ? AND until IS NULL", block, word);
    database.run(
      "INSERT INTO drlWords VALUES (?, ?, ?, NULL, ?, ?, ?, ?, ?)",
      word,
      id,
      block,
      revoked,
      held,
      bitsOf(revoked),
      bitsOf(heldOnly),
      unattested,
    );
  }
  const row = [id, kind, reason, devices, block, time, hash, isCopy(args) ? 1 : 0, newlyRevoked];
  database.run("INSERT INTO drlChanges VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", ...row);
}

/**
 * Extracts the changed words from the raw event log, since long byte strings in `args` are truncated. The ABI encoding
 * is offset, length, bytes.
 */
function rawEntries({ raw: { data } }: IndexedEvent): string {
  const length = Number(`0x${data.slice(2 + 64, 2 + 128)}`);
  return `0x${data.slice(2 + 128, 2 + 128 + 2 * length)}`;
}

export function forgetListAbove(database: Database, block: number): void {
  database.run("DELETE FROM drlMasks WHERE id IN (SELECT id FROM drlChanges WHERE block > ?)", block);
  database.run("DELETE FROM drlChanges WHERE block > ?", block);
  database.run("DELETE FROM drlWords WHERE block > ?", block);
  database.run("UPDATE drlWords SET until = NULL WHERE until > ?", block);
}

/**
 * Devices of a change, by word.
 * @param id row id of its event
 */
export function entriesOfChange(database: Database, id: number, limit: number): readonly Entry[] {
  return database.all<Entry>("SELECT word, mask FROM drlMasks WHERE id = ? ORDER BY word LIMIT ?", id, limit);
}

/**
 * Whether a change of the revocation list affects this device.
 * @param id row id of the change's event
 */
export function isChangeOfDevice(database: Database, id: number, index: number): boolean {
  const row = database.get<Entry>(
    "SELECT word, mask FROM drlMasks WHERE id = ? AND word = ?",
    id,
    drlPosition(index).position,
  );
  return row !== undefined && isIn(row, index);
}

/** Returns whether a change affects a fleet. Batches are word-aligned, so each bitmap word belongs to one fleet. */
export function isChangeOfFleet(database: Database, id: number, fleetId: number): boolean {
  return database
    .all<{ word: number }>("SELECT word FROM drlMasks WHERE id = ?", id)
    .some(({ word }) => batchOfDevice(database, word * WORD_BITS)?.fleetId === fleetId);
}

/** Changes of one device, in the order of the chain. */
export function changesOfDevice(database: Database, index: number): DeviceDetail["changes"] {
  const rows = database.all<ChangeRow & Entry>(
    "SELECT c.*, m.word, m.mask FROM drlMasks m JOIN drlChanges c ON c.id = m.id WHERE m.word = ? ORDER BY m.id",
    drlPosition(index).position,
  );
  return rows.filter((row) => isIn(row, index)).map((row) => orderOf(database, row));
}

/** Returns the change that an event made. @param id of the event */
export function changeAt(database: Database, id: number): ChangeRow | undefined {
  return database.get<ChangeRow>("SELECT * FROM drlChanges WHERE id = ?", id);
}

/** Describes a change and who requested it, without listing its devices. */
export function orderOf(database: Database, row: ChangeRow): Omit<ChangeLine, "devices"> {
  const { id, kind, reason, devices: count } = row;
  const sender = senderOf(database, row);
  return { id, kind, reason, count, ...originOf(database, row, sender.by), ...sender, source: sourceOf(row) };
}

function originOf(database: Database, row: ChangeRow, by = ""): Pick<ChangeLine, "origin" | "registrar"> {
  if (row.isCopy === 1) return { origin: "move" };
  // A hold or release carries a reason only if attestation caused it.
  if (row.kind !== "revoked" && row.reason !== "") return { origin: "attestation" };
  const [first] = entriesOfChange(database, row.id, 1);
  const registrar = registrarOfDevice(database, WORD_BITS * (first?.word ?? 0), row.id);
  if (row.kind !== "revoked" || by === registrar)
    return { origin: "registrar", ...(registrar === undefined ? {} : { registrar }) };
  // The registrar did not send this. A device can revoke only itself, so a change to several devices must come from the
  // operators' proposal.
  if (row.devices > 1) return { origin: "proposal" };
  const isValidator = database.get("SELECT 1 FROM validators WHERE account = ? LIMIT 1", by) !== undefined;
  return { origin: isValidator ? "device" : "either" };
}

/** Whether a device is revoked, and whether it is on hold, at the end of `block` or now. */
export function listingOf(
  database: Database,
  index: number,
  block: number = Number.MAX_SAFE_INTEGER,
): { readonly revoked: boolean; readonly held: boolean } {
  const word = drlPosition(index).position;
  const row = database.get<WordRow>(
    "SELECT revoked, held, unattested FROM drlWords WHERE word = ? AND block <= ? ORDER BY id DESC LIMIT 1",
    word,
    block,
  );
  const has = (mask: Uint8Array = EMPTY): boolean => isIn({ word, mask }, index);
  return { revoked: has(row?.revoked), held: has(row?.held) || has(row?.unattested) };
}

/** Whether a device is revoked or held, at the end of `block` or now. */
export function isListed(database: Database, index: number, block?: number): boolean {
  const { revoked, held } = listingOf(database, index, block);
  return revoked || held;
}

/** Effective words (revoked or held) at the end of `block`; all others are zero. */
export function* wordsAt(
  database: Database,
  block: number,
): Generator<{ readonly word: number; readonly value: Uint8Array }> {
  const rows = database.all<WordRow & { word: number }>(
    "SELECT word, revoked, held, unattested FROM drlWords WHERE block <= ? AND (until IS NULL OR until > ?) ORDER BY word, id",
    block,
    block,
  );
  for (const { word, revoked, held, unattested } of rows) {
    yield { word, value: revoked.map((byte, i) => byte | (held[i] ?? 0) | (unattested[i] ?? 0)) };
  }
}

/**
 * Counts the revoked and held devices in the mesh, or in one fleet. Whole words can be summed, because no word is
 * shared between fleets.
 */
export function countsNow(database: Database, fleetId?: number): { readonly revoked: number; readonly held: number } {
  const sums = "SELECT sum(revokedBits) AS revoked, sum(heldBits) AS held";
  type Sums = { readonly revoked: number | null; readonly held: number | null };
  const found =
    fleetId === undefined
      ? database.get<Sums>(`${sums} FROM drlWords WHERE until IS NULL`)
      : database.get<Sums>(
          `${sums} FROM batches b CROSS JOIN drlWords w ON w.until IS NULL
             AND w.word BETWEEN b.base / ${WORD_BITS} AND (b.base + b.count - 1) / ${WORD_BITS} WHERE b.fleetId = ?`,
          fleetId,
        );
  return { revoked: found?.revoked ?? 0, held: found?.held ?? 0 };
}

/**
 * Reads the current words of the devices from `from` up to, but without, `to`. Returns a function that counts the revoked
 * and the held ones among some of these devices.
 */
export function listedCounter(
  database: Database,
  from: number,
  to: number,
): (index: number, count: number) => ReturnType<typeof countsNow> {
  const rows = database.all<WordRow & { word: number; revokedBits: number; heldBits: number }>(
    `SELECT word, revoked, held, unattested, revokedBits, heldBits FROM drlWords
     WHERE until IS NULL AND word BETWEEN ? AND ?`,
    Math.floor(from / WORD_BITS),
    Math.floor((to - 1) / WORD_BITS),
  );
  const words = new Map(rows.map((row) => [row.word, row]));
  return (index, count) => {
    const counts = { revoked: 0, held: 0 };
    for (let word = Math.floor(index / WORD_BITS); word * WORD_BITS < index + count; word++) {
      const row = words.get(word);
      if (row === undefined) continue;
      const [first, end] = [
        Math.max(0, index - word * WORD_BITS),
        Math.min(WORD_BITS, index + count - word * WORD_BITS),
      ];
      if (end - first === WORD_BITS) {
        counts.revoked += row.revokedBits;
        counts.held += row.heldBits;
        continue;
      }
      for (let bit = first; bit < end; bit++) {
        if (hasBit(row.revoked, bit)) counts.revoked++;
        else if (hasBit(row.held, bit) || hasBit(row.unattested, bit)) counts.held++;
      }
    }
    return counts;
  };
}
