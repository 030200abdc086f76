/**
 * The root of one-time keys that this member has certified for each turn (docs/protocol/joint-shards.md).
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

/** A row lasts until `keep_until`, because the last period of a version is also served during the grace period. */
const SCHEMA = [
  `CREATE TABLE IF NOT EXISTS joint_turns (device INTEGER NOT NULL, version INTEGER NOT NULL, turn BLOB NOT NULL,
    root BLOB NOT NULL, until INTEGER NOT NULL, keep_until INTEGER NOT NULL, UNIQUE (device, version, turn))`,
  "CREATE INDEX IF NOT EXISTS joint_turns_by_end ON joint_turns (keep_until)",
];
/** Rows that one call of `deleteExpired` deletes, which keeps its transaction short. */
const DELETED_AT_ONCE = 512;

export class JointTurns {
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
   * @returns false if the turn has another root
   */
  claim(entry: JointEntry, now: number): Promise<boolean> {
    const { device, version, from, until, keepUntil, oneTimeRoot } = entry;
    // A move to new contracts can reuse a version's number. The end is left out, because a registrar can shorten it.
    const turn = encodeCbor([entry.generation, entry.mapRoot, from, entry.turn]);
    const store = this.#store;
    return store.write(() => {
      const known = store
        .statement("SELECT root FROM joint_turns WHERE device = ? AND version = ? AND turn = ?")
        .get(device, version, turn) as { root: Uint8Array } | undefined;
      if (known !== undefined) return equalBytes(known.root, oneTimeRoot);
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

  /** Returns a time before which no period is served, even if the clock is then set back by the tolerated skew. */
  #past(now: number): number {
    return erasureTime(this.#erasing, now) - 2 * CLOCK_SKEW_SECONDS;
  }
}
