/**
 * The root of one-time keys that this member has certified for each turn, and the number of each device's last request,
 * by which it notices a second holder of the device's key (docs/protocol/joint-shards.md).
 *
 * Members do not copy these records from each other. One that loses them, by damage or a restore, counts among the f
 * faulty members until the periods have ended. It keeps certifying, since a restored mesh would otherwise leave its
 * devices without keys for a whole period.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { encodeCbor } from "../../base/encoding/cbor.js";
import type { SqliteStore } from "../../base/runtime/sqlite-store.js";
import { type ErasingOptions, erasureTime } from "../../base/runtime/witnessed-time.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import type { JointEntry } from "../core/joint/entry.js";
import { MAXIMUM_TURNS } from "../core/joint/settings.js";

/** A row lasts until `keep_until`, because the last period of a version is also served during the grace period. */
const SCHEMA = [
  `CREATE TABLE IF NOT EXISTS joint_turns (device INTEGER NOT NULL, version INTEGER NOT NULL, turn BLOB NOT NULL,
    root BLOB NOT NULL, until INTEGER NOT NULL, keep_until INTEGER NOT NULL, UNIQUE (device, version, turn))`,
  "CREATE INDEX IF NOT EXISTS joint_turns_by_end ON joint_turns (keep_until)",
  "CREATE TABLE IF NOT EXISTS joint_requests (device INTEGER PRIMARY KEY, number INTEGER NOT NULL)",
];
/** Rows that one call of `deleteExpired` deletes, which keeps its transaction short. */
const DELETED_AT_ONCE = 512;
/** A restored device derives its numbers from the time. No device reaches this one by counting. */
const FIRST_RESTORED_NUMBER = 2 ** 32;

/**
 * The request's number is not above that of the device's previous request, or the turn has another root, or a later turn
 * of the period is certified.
 */
type Sign = "number-repeated" | "turn-taken" | "later-turn-taken";

/** Called within the database write of the claim, so that no signature is sent before the finding is on disk. */
export type OnSecondHolder = (entry: JointEntry, sign: Sign, now: number) => void;

export class JointTurns {
  onSecondHolder: OnSecondHolder = () => undefined;
  readonly #store: SqliteStore;
  readonly #erasing: ErasingOptions;

  private constructor(store: SqliteStore, erasing: ErasingOptions) {
    this.#store = store;
    this.#erasing = erasing;
  }

  /** @param store the certificate database, which a validator watches, and replaces if it is damaged */
  static async open(store: SqliteStore, erasing: ErasingOptions = {}): Promise<JointTurns> {
    await store.write(() => SCHEMA.map((sql) => store.statement(sql).run()));
    return new JointTurns(store, erasing);
  }

  /**
   * Records an entry's root for its turn, durably. Deletes the device's rows of earlier periods and versions, so that
   * neither a long grace period nor many versions let a tenant fill the disk.
   * @param number of the request, which a device raises each time; 0 from software that sends none
   * @returns false if the turn has another root
   */
  claim(entry: JointEntry, now: number, number = 0): Promise<boolean> {
    const { device, version, from, until, keepUntil, oneTimeRoot } = entry;
    const [store, turn] = [this.#store, turnName(entry, entry.turn)];
    return store.write(() => {
      const known = store
        .statement("SELECT root FROM joint_turns WHERE device = ? AND version = ? AND turn = ?")
        .get(device, version, turn) as { root: Uint8Array } | undefined;
      if (known !== undefined && equalBytes(known.root, oneTimeRoot)) {
        // A repetition must leave no unused number, which a second holder could take unnoticed.
        store
          .statement("UPDATE joint_requests SET number = ? WHERE device = ? AND number < ?")
          .run(number, device, number);
        return true;
      }
      const sign = this.#follow(entry, number, known !== undefined);
      if (sign !== undefined) this.onSecondHolder(entry, known === undefined ? sign : "turn-taken", now);
      if (known !== undefined) return false;
      store
        .statement("DELETE FROM joint_turns WHERE device = ? AND (version < ? OR until <= ?)")
        .run(device, version - 1, Math.min(from, this.#past(now)));
      store
        .statement("INSERT INTO joint_turns VALUES (?, ?, ?, ?, ?, ?)")
        .run(device, version, turn, oneTimeRoot, until, keepUntil);
      return true;
    });
  }

  /** Deletes rows of devices that have not returned. */
  async deleteExpired(now: number): Promise<void> {
    const [store, past] = [this.#store, this.#past(now)];
    const expired = "SELECT rowid FROM joint_turns WHERE keep_until <= ? LIMIT ?";
    if (store.statement(expired).get(past, 1) === undefined) return;
    await store.writeUnsynced(() =>
      store.statement(`DELETE FROM joint_turns WHERE rowid IN (${expired})`).run(past, DELETED_AT_ONCE),
    );
  }

  /** Stores the number of a request for a new root, and returns why it cannot be from the sender of the previous one. */
  #follow(entry: JointEntry, number: number, isTaken: boolean): Sign | undefined {
    const [store, { device, version }] = [this.#store, entry];
    const row = store.statement("SELECT number FROM joint_requests WHERE device = ?").get(device);
    const last = (row as { number: number } | undefined)?.number ?? 0;
    // The last number replaces a higher one, so that one request cannot make all later ones suspect.
    if (number !== last) store.statement("INSERT OR REPLACE INTO joint_requests VALUES (?, ?)").run(device, number);
    // A restored device finds its turns taken, but continues with a higher number.
    if (last > 0) return number > last ? undefined : "number-repeated";
    if (number >= FIRST_RESTORED_NUMBER) return undefined;
    if (isTaken) return "turn-taken";
    const later = store
      .statement("SELECT 1 FROM joint_turns WHERE device = ? AND version = ? AND turn > ? AND turn < ?")
      .get(device, version, turnName(entry, entry.turn), turnName(entry, MAXIMUM_TURNS));
    return later === undefined ? undefined : "later-turn-taken";
  }

  /** Returns a time before which no period is served, even if the clock is then set back by the tolerated skew. */
  #past(now: number): number {
    return erasureTime(this.#erasing, now) - 2 * CLOCK_SKEW_SECONDS;
  }
}

/**
 * Names a turn so that those of one period sort in their order. A move to new contracts can reuse a version's number. The
 * period's end is left out, because a registrar can shorten it.
 */
function turnName({ generation, mapRoot, from }: JointEntry, turn: number): Uint8Array {
  return encodeCbor([generation, mapRoot, from, turn]);
}
