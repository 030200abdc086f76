/**
 * Tables for attestation. Appraisal policies, and the Merkle root of each batch of attestation records, come from the
 * attestation log's events. The records themselves are downloaded from members.
 */
import { isAbsenceNotice } from "../../../attestation/core/absence-notice.js";
import { decodePolicy } from "../../../attestation/evidence/policy.js";
import { kindName } from "../../../attestation/evidence/words.js";
import { type AttestationReason, decodeAttestationPayload } from "../../../ca/core/attestation-record.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { INTERFACES } from "../../../ledger/contracts.js";
import type { Database } from "../../database.js";
import type { Source } from "../../lines.js";
import { numberOf, textOf } from "../../records.js";
import type { IndexedEvent } from "../../view.js";

export const TABLES = `
CREATE TABLE IF NOT EXISTS attestationBatches (
  number INTEGER PRIMARY KEY, records INTEGER NOT NULL, root TEXT NOT NULL, isRead INTEGER NOT NULL,
  block INTEGER NOT NULL, time INTEGER NOT NULL, hash TEXT NOT NULL
);
CREATE INDEX IF NOT EXISTS attestationBatchesUnread ON attestationBatches (number) WHERE isRead = 0;
CREATE TABLE IF NOT EXISTS appraisalPolicies (
  id INTEGER PRIMARY KEY, fleetId INTEGER NOT NULL, version INTEGER NOT NULL, policy TEXT NOT NULL, evidence TEXT NOT NULL,
  maximumAge INTEGER NOT NULL, block INTEGER NOT NULL, time INTEGER NOT NULL, hash TEXT NOT NULL, until INTEGER
);
CREATE INDEX IF NOT EXISTS appraisalPoliciesNow ON appraisalPolicies (fleetId, id) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS appraisalPoliciesByUntil ON appraisalPolicies (until) WHERE until IS NOT NULL;
CREATE TABLE IF NOT EXISTS attestationRecords (
  id INTEGER PRIMARY KEY, device INTEGER NOT NULL, batch INTEGER NOT NULL, issued INTEGER NOT NULL, expires INTEGER NOT NULL,
  kind INTEGER NOT NULL, reason INTEGER NOT NULL, detail TEXT NOT NULL, policy TEXT NOT NULL, since INTEGER NOT NULL,
  isNewest INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS attestationRecordsByDevice ON attestationRecords (device, issued, id);
CREATE INDEX IF NOT EXISTS attestationRecordsByBatch ON attestationRecords (batch);
CREATE INDEX IF NOT EXISTS attestationRecordsNow ON attestationRecords (id) WHERE isNewest = 1;
CREATE INDEX IF NOT EXISTS attestationRecordsFailed ON attestationRecords (id) WHERE isNewest = 1 AND reason > 0;
CREATE INDEX IF NOT EXISTS attestationRecordsByPolicy ON attestationRecords (policy, device, expires) WHERE isNewest = 1 AND reason = 0;
`;

const RECORD_SECONDS = 90 * 86_400;

export interface RecordRow {
  readonly id: number;
  readonly device: number;
  readonly batch: number;
  readonly issued: number;
  readonly expires: number;
  readonly kind: number;
  readonly reason: AttestationReason;
  readonly detail: string;
  readonly policy: string;
  readonly since: number;
  readonly isNewest: number;
}

export interface PolicyRow extends Source {
  readonly id: number;
  readonly fleetId: number;
  readonly version: number;
  readonly policy: string;
  /** The accepted evidence kinds, separated by spaces. */
  readonly evidence: string;
  readonly maximumAge: number;
}

export interface BatchRow extends Source {
  readonly number: number;
  readonly records: number;
  readonly root: string;
  readonly isRead: number;
}

export function applyToAttestation(database: Database, event: IndexedEvent): void {
  if (event.contract !== "attestations") return;
  const { args, block, time, hash } = event;
  if (event.name === "RecordsAppended") {
    database.run(
      "INSERT INTO attestationBatches VALUES (?, ?, ?, 0, ?, ?, ?)",
      numberOf(args, "number"),
      numberOf(args, "records"),
      textOf(args, "root"),
      block,
      time,
      hash,
    );
  } else if (event.name === "PolicyChanged") {
    const fleetId = numberOf(args, "fleetId");
    database.run("UPDATE appraisalPolicies SET until = ? WHERE fleetId = ? AND until IS NULL", block, fleetId);
    const { evidence, maximumAge, isNone } = policyOf(event);
    if (isNone) return;
    database.run(
      "INSERT INTO appraisalPolicies VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, NULL)",
      event.id,
      fleetId,
      numberOf(args, "version"),
      textOf(args, "digest"),
      evidence,
      maximumAge,
      block,
      time,
      hash,
    );
  }
}

/** Decodes the policy from the raw event log, since long byte strings in `args` are truncated. */
function policyOf({ name, raw }: IndexedEvent): Pick<PolicyRow, "evidence" | "maximumAge"> & { isNone: boolean } {
  const decoded = INTERFACES.attestations.decodeEventLog(name, raw.data, raw.topics) as unknown as { policy: string };
  const encoded = fromHex0x(decoded.policy);
  try {
    const { kinds, maximumAge } = decodePolicy(encoded);
    return { evidence: kinds.map(({ kind }) => kindName(kind)).join(" "), maximumAge, isNone: false };
  } catch (error) {
    if (error instanceof Refusal) return { evidence: "", maximumAge: 0, isNone: encoded.length === 0 };
    throw error;
  }
}

export function forgetAttestationAbove(database: Database, block: number): void {
  const gone = "SELECT number FROM attestationBatches WHERE block > ?";
  const devices = database.all<{ device: number }>(
    `SELECT DISTINCT device FROM attestationRecords WHERE batch IN (${gone})`,
    block,
  );
  database.run(`DELETE FROM attestationRecords WHERE batch IN (${gone})`, block);
  for (const { device } of devices) compareRecords(database, device);
  database.run("DELETE FROM attestationBatches WHERE block > ?", block);
  database.run("DELETE FROM appraisalPolicies WHERE block > ?", block);
  database.run("UPDATE appraisalPolicies SET until = NULL WHERE until > ?", block);
}

/** Removes records that have been replaced by newer ones of their device, and expired long ago. */
export function trimRecords(database: Database, time: number): void {
  database.run("DELETE FROM attestationRecords WHERE isNewest = 0 AND expires < ?", time - RECORD_SECONDS);
}

/** The oldest batch above `number` whose records are not in the index. */
export function nextUnread(database: Database, number: number): BatchRow | undefined {
  const sql = "SELECT * FROM attestationBatches WHERE isRead = 0 AND number > ? ORDER BY number LIMIT 1";
  return database.get<BatchRow>(sql, number);
}

/** Adds the records of a batch, unless a reorganisation has replaced it. */
export function addRecords(database: Database, { number, root }: BatchRow, payloads: readonly Uint8Array[]): void {
  const isWanted = "SELECT 1 FROM attestationBatches WHERE number = ? AND root = ? AND isRead = 0";
  database.transaction(() => {
    if (database.get(isWanted, number, root) === undefined) return;
    const devices = new Set<number>();
    // Lists are in the order of the rows, and a batch's records are not in the order of their times.
    const records = payloads
      .map((payload) => decodeAttestationPayload(payload))
      .toSorted((a, b) => a.issued - b.issued);
    for (const { index, issued, expires, kind, reason, detail, policy } of records) {
      if (isAbsenceNotice({ kind })) continue;
      const digest = toHex0x(policy);
      database.run(
        "INSERT INTO attestationRecords VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, 0, 0)",
        index,
        number,
        issued,
        expires,
        kind,
        reason,
        detail,
        digest,
      );
      devices.add(index);
    }
    for (const device of devices) compareRecords(database, device);
    database.run("UPDATE attestationBatches SET isRead = 1 WHERE number = ?", number);
  });
}

/** Finds the newest record of a device, and since when each verdict has been the same. */
function compareRecords(database: Database, device: number): void {
  const rows = database.all<RecordRow>("SELECT * FROM attestationRecords WHERE device = ? ORDER BY issued, id", device);
  let before: RecordRow | undefined;
  for (const [i, row] of rows.entries()) {
    const isSame = (one: RecordRow): boolean => (one.reason === 0) === (row.reason === 0) && one.expires >= row.issued;
    // The oldest record keeps its `since` time, which may come from earlier records that were deleted.
    const since = before === undefined ? row.since || row.issued : isSame(before) ? before.since : row.issued;
    const isNewest = i === rows.length - 1 ? 1 : 0;
    if (since !== row.since || isNewest !== row.isNewest) {
      database.run("UPDATE attestationRecords SET since = ?, isNewest = ? WHERE id = ?", since, isNewest, row.id);
    }
    before = { ...row, since };
  }
}
