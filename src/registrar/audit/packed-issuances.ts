/**
 * The compact form of complete issuances in the audit record (docs/protocol/registrar.md, section 1). A device's
 * renewals differ only in time, lifetime and serial, so they share one row of `contents` for all other fields.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import * as v from "../../base/encoding/schema.js";
import type { SqliteStore } from "../../base/runtime/sqlite-store.js";
import type { Value } from "../../base/runtime/sqlite.js";
import { type AuditFilter, type StoredEntry, issuanceId } from "./entries.js";

/** The fields in `contents.fields`, as a JSON list in this order. */
const SHARED = [
  "orderedBy",
  "proof",
  "protocol",
  "key",
  "scope",
  "commonName",
  "serialNumber",
  "names",
  "reason",
  "account",
] as const;
const TEXT = v.nullable(v.string());
const FIELDS = v.tuple([TEXT, TEXT, TEXT, TEXT, TEXT, TEXT, TEXT, v.nullable(v.strings), TEXT, TEXT]);
/** Number of a device's newest contents that an issuance may share. An EST client has one for each forwarder. */
const COMPARED_CONTENTS = 8;
/** Number of the newest issuances from which `unsharedPart` is estimated. */
const SAMPLE = 1_000;

const JOINED = "CROSS JOIN contents c ON c.device = i.device AND c.number = i.content";
const SELECT = "SELECT i.time, i.device, lifetime, serial, fleet, fields FROM issuances i";
const BY_DEVICE = `${SELECT} INDEXED BY issuancesByDevice ${JOINED}`;

interface Row {
  readonly time: number;
  readonly device: number;
  readonly lifetime: number;
  readonly serial: Uint8Array;
  readonly fleet: number;
  readonly fields: string;
}

type Place = Pick<StoredEntry, "time" | "device">;

function entryOf({ time, device, lifetime, serial, fleet, fields }: Row): StoredEntry {
  const [orderedBy, proof, protocol, key, scope, commonName, serialNumber, names, reason, account] = v.readJson(
    FIELDS,
    fields,
    v.damagedFile("audit/audit.sqlite"),
  );
  const certificate = bytesToHex(serial);
  // The order is that of an export's fields.
  return {
    id: issuanceId(certificate, key),
    type: "issuance",
    time,
    fleet,
    device,
    orderedBy,
    proof,
    protocol,
    isConfirmed: true,
    certificate,
    expires: time + lifetime,
    key,
    scope,
    commonName,
    serialNumber,
    names,
    reason,
    account,
    transaction: null,
  };
}

/** Whether an entry is a confirmed issuance with a proof, which the compact form keeps without loss. */
export function isPackable(entry: StoredEntry): boolean {
  const { id, type, isConfirmed, proof, certificate, key, expires, transaction } = entry;
  if (type !== "issuance" || !isConfirmed || proof === null || expires === null || transaction !== null) return false;
  return certificate !== null && /^[0-9a-f]{32}$/.test(certificate) && id === issuanceId(certificate, key);
}

/** Methods that change rows must be called within a database write. */
export class PackedIssuances {
  static readonly SCHEMA = `CREATE TABLE IF NOT EXISTS issuances (time, device, lifetime, serial, content,
      PRIMARY KEY (time, device)) WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS issuancesByDevice ON issuances (device, time);
    CREATE TABLE IF NOT EXISTS contents (device, number, uses, fleet, fields, PRIMARY KEY (device, number)) WITHOUT ROWID`;

  readonly #store: SqliteStore;

  constructor(store: SqliteStore) {
    this.#store = store;
  }

  #all<T = Row>(sql: string, ...values: Value[]): T[] {
    return this.#store.statement(sql).all(...values) as T[];
  }

  /** Returns a device's issuance of one second. The table has room for only one. */
  at({ time, device }: Place): StoredEntry | undefined {
    return this.#all(`${SELECT} ${JOINED} WHERE i.time = ? AND i.device = ?`, time, device).map(entryOf)[0];
  }

  /** @param entry one that `isPackable`, and whose second is free */
  add(entry: StoredEntry): void {
    const { time, device, fleet, expires, certificate } = entry;
    const fields = JSON.stringify(SHARED.map((name) => entry[name]));
    const newest = this.#all<{ number: number; isSame: number }>(
      `SELECT number, fleet = ? AND fields = ? AS isSame FROM contents WHERE device = ?
        ORDER BY number DESC LIMIT ${COMPARED_CONTENTS}`,
      fleet,
      fields,
      device,
    );
    const number = newest.find(({ isSame }) => isSame === 1)?.number ?? (newest[0]?.number ?? -1) + 1;
    // Node binds every number as a float, which takes eight bytes.
    const whole = "CAST(? AS INTEGER)";
    this.#all(
      `INSERT INTO contents VALUES (${whole}, ${whole}, 1, ${whole}, ?) ON CONFLICT DO UPDATE SET uses = uses + 1`,
      device,
      number,
      fleet,
      fields,
    );
    this.#all(
      `INSERT INTO issuances VALUES (${whole}, ${whole}, ${whole}, ?, ${whole})`,
      time,
      device,
      (expires as number) - time,
      hexToBytes(certificate as string),
      number,
    );
  }

  remove({ time, device }: Place): void {
    const sql = "DELETE FROM issuances WHERE time = ? AND device = ? RETURNING content";
    for (const { content } of this.#all<{ content: number }>(sql, time, device)) {
      this.#all("UPDATE contents SET uses = uses - 1 WHERE device = ? AND number = ?", device, content);
      this.#all("DELETE FROM contents WHERE device = ? AND number = ? AND uses = 0", device, content);
    }
  }

  /** Returns a device's last issuance until a time, or that with a serial. */
  last(device: number, time: number, serial: string | null): StoredEntry | undefined {
    const sql = `${BY_DEVICE} WHERE i.device = ? AND i.time <= ? AND (? IS NULL OR lower(hex(serial)) = ?)
      ORDER BY i.time DESC LIMIT 1`;
    return this.#all(sql, device, time, serial, serial).map(entryOf)[0];
  }

  /** Returns up to `limit` issuances from a place on, by time and then by device. */
  page({ fleet, devices, until = Number.MAX_SAFE_INTEGER }: AuditFilter, from: Place, limit: number): StoredEntry[] {
    const selection = devices
      ? `${BY_DEVICE} WHERE i.device IN (${devices.map(() => "?").join()}) AND`
      : `${SELECT} ${JOINED} WHERE`;
    const sql = `${selection} (i.time, i.device) >= (?, ?) AND i.time < ? AND (? IS NULL OR fleet = ?)
      ORDER BY i.time, i.device LIMIT ?`;
    const values = [...(devices ?? []), from.time, from.device, until, fleet ?? null, fleet ?? null, limit];
    return this.#all(sql, ...values).map(entryOf);
  }

  /**
   * Deletes up to `limit` issuances that have ended before a time, and returns their number. It passes over those that
   * were valid at that time, which is cheaper than an index of the ends.
   */
  forget(cutoff: number, limit: number): number {
    const sql = "SELECT time, device FROM issuances WHERE time < ? AND time + lifetime < ? LIMIT ?";
    const ended = this.#all<Place>(sql, cutoff, cutoff, limit);
    for (const place of ended) this.remove(place);
    return ended.length;
  }

  /** Estimates the part of the issuances that share no content, as with a new key at each renewal. */
  unsharedPart(): number {
    const newest = `(SELECT * FROM issuances ORDER BY time DESC LIMIT ${SAMPLE}) i`;
    // A device's first contents are new even if it will share them.
    const sql = `SELECT avg(uses = 1 AND number >= ${COMPARED_CONTENTS}) AS part FROM ${newest} ${JOINED}`;
    return this.#all<{ part: number | null }>(sql)[0]?.part ?? 0;
  }
}
