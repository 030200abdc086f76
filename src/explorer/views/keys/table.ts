/** The table of custody key versions, built from the key directory's events. */
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { ristrettoKey } from "../../../custody/core/threshold-oprf.js";
import { montgomeryCoordinate } from "../../../custody/core/threshold-x25519.js";
import { type ShortRecord, decodeShortRecords } from "../../../custody/core/directory.js";
import { INTERFACES } from "../../../ledger/contracts.js";
import type { Database } from "../../database.js";
import type { Source } from "../../lines.js";
import { textOf } from "../../records.js";
import type { IndexedEvent } from "../../view.js";
import type { KeyLine } from "./view.js";

export const TABLES = `
CREATE TABLE IF NOT EXISTS custodyKeys (
  id INTEGER PRIMARY KEY, customer TEXT NOT NULL, keyId TEXT NOT NULL, version INTEGER NOT NULL, kind TEXT NOT NULL,
  publicKey TEXT NOT NULL, threshold INTEGER NOT NULL, custodians TEXT NOT NULL, policy TEXT NOT NULL, record TEXT NOT NULL,
  block INTEGER NOT NULL, time INTEGER NOT NULL, hash TEXT NOT NULL, until INTEGER
);
CREATE INDEX IF NOT EXISTS custodyKeysNow ON custodyKeys (id) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS custodyKeyVersions ON custodyKeys (customer, keyId, id);
CREATE INDEX IF NOT EXISTS custodyKeysById ON custodyKeys (keyId);
CREATE INDEX IF NOT EXISTS custodyKeysByPublicKey ON custodyKeys (publicKey) WHERE until IS NULL;
CREATE INDEX IF NOT EXISTS custodyKeysByBlock ON custodyKeys (block);
CREATE INDEX IF NOT EXISTS custodyKeysByUntil ON custodyKeys (until) WHERE until IS NOT NULL;
`;

export interface KeyRow extends Omit<KeyLine, "custodians" | "source">, Source {
  /** JSON with each custodian's pin and number of shares. */
  readonly custodians: string;
}

/**
 * Decodes the key summaries from the raw event log, since long byte strings in `args` are truncated. Empty if they are
 * invalid.
 */
function recordsOf({ name, raw }: IndexedEvent): readonly ShortRecord[] {
  const { records } = INTERFACES.directory.decodeEventLog(name, raw.data, raw.topics) as unknown as { records: string };
  try {
    return decodeShortRecords(fromHex0x(records));
  } catch (error) {
    if (error instanceof Refusal) return [];
    throw error;
  }
}

/** Returns the public key in the encoding that applications use. */
function publicKeyOf({ kind, publicKey }: ShortRecord): string {
  try {
    if (kind === "prf") return toHex0x(ristrettoKey(publicKey));
    return toHex0x(kind === "x25519" ? montgomeryCoordinate(publicKey) : publicKey);
  } catch {
    // Show the raw bytes if they are not a curve point. Colluding custodians can get such a key listed.
    return toHex0x(publicKey);
  }
}

export function applyToKeys(database: Database, event: IndexedEvent): void {
  if (event.contract !== "directory" || event.name !== "RecordsChanged") return;
  const { block, time, hash, args } = event;
  const customer = textOf(args, "customer").toLowerCase();
  for (const record of recordsOf(event)) {
    const keyId = toHex0x(record.keyId);
    const before = "UPDATE custodyKeys SET until = ? WHERE customer = ? AND keyId = ? AND until IS NULL";
    database.run(before, block, customer, keyId);
    // One event can change several keys, so its id alone would not give each row a unique id.
    const { last } = database.get<{ last: number | null }>("SELECT max(id) AS last FROM custodyKeys") ?? { last: null };
    database.run(
      "INSERT INTO custodyKeys VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, NULL)",
      Math.max(event.id, (last ?? 0) + 1),
      customer,
      keyId,
      record.version,
      record.kind,
      publicKeyOf(record),
      record.threshold,
      JSON.stringify(record.custodians.map(({ pin, shares }) => ({ pin: toHex0x(pin), shares }))),
      toHex0x(record.policyDigest),
      toHex0x(record.digest),
      block,
      time,
      hash,
    );
  }
}

export function forgetKeysAbove(database: Database, block: number): void {
  database.run("DELETE FROM custodyKeys WHERE block > ?", block);
  database.run("UPDATE custodyKeys SET until = NULL WHERE until > ?", block);
}
