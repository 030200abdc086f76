/**
 * A custodian's storage for customers' keys, in the folder `custody` of its data folder:
 *
 * ```
 * keys/<key>.sealed        shares of each stored version, and requested deletions and changes (`kept-key.ts`)
 * runs/<key>-<run>.sealed  a run that deals shares, between two of its steps (`run-files.ts`)
 * use/<key>.cbor           operations of the day, by share, where the policy limits them
 * audit/<key>/             what was done with the key (`audit-logs.ts`)
 * approvals/<key>.sealed   operations that users have asked for and approved, where the policy requires it
 * directories/<pin>.cbor   a copy of a customer's directory (`held-directories.ts`)
 * labels/<key>.<pin>       the name and record of a key, encrypted by its customer (`label-files.ts`)
 * early-orders.json        times of recent orders that were dated ahead (`early-orders.ts`)
 * ```
 *
 * Secrets are sealed, and files are overwritten when they are replaced or removed. A key version is complete once every
 * one of its custodians has signed a receipt for its shares.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, extendedTuple, list, tuple, uint } from "../../base/encoding/reader.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { KeyedQueues } from "../../base/runtime/work-queue.js";
import type { KeptChange } from "../core/approval.js";
import type { KeyPlan } from "../core/plan.js";
import { type KeyRecord, decodeRecord, encodeRecord } from "../core/record.js";
import { type HeldKey, decodeHeld, encodeHeld } from "../core/run.js";
import type { CompleteRecord } from "../core/succession.js";
import { eraseFile, readIfPresent, replaceErasing, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { AuditLogs } from "./audit-logs.js";
import { EarlyOrders } from "./early-orders.js";
import { keptChangesValue, readKeptChanges } from "./kept-changes.js";
import { type KeptKey, contendersOf, newestComplete, rivalsOf, versionOf, withoutWithheld } from "./kept-key.js";
import { OperationApprovals } from "./operation-approvals.js";
import { type KnownRun, RunFiles } from "./run-files.js";
import { CUSTODY_FOLDER } from "./settings.js";
import { HeldDirectories } from "./held-directories.js";
import { LabelFiles } from "./label-files.js";
import { AddressBook } from "../client/address-book.js";
import { targetsOf } from "../core/address.js";
import type { Target } from "../core/mandate.js";

/** A complete version of a key, without the shares. */
export interface HeldVersion extends CompleteRecord {
  /** When this custodian stored it, in seconds since 1970. */
  readonly stored: number;
}

/** The newest complete version of a key with a mandate. */
export interface MandatedKey extends HeldVersion {
  /** From `contendersOf`. */
  readonly contenders: readonly KeyPlan[];
}

/** Maximum stored versions per key: the current version plus unfinished later ones. */
export const MAXIMUM_VERSIONS = 8;
/**
 * Extra capacity for custodians' repairs, and as much again for approved changes. A refresh can use it only to make a
 * repair final.
 */
export const RESERVED_VERSIONS = 2;
/**
 * Extra capacity for versions with a new customer, so that a stolen client cannot block a key handover by filling all
 * slots.
 */
const HANDOVER_VERSIONS = 4;
/** Clients accept at most 16 versions in a key's status. */
export const ALL_VERSIONS = MAXIMUM_VERSIONS + 2 * RESERVED_VERSIONS + HANDOVER_VERSIONS;

/** A key's entry in the index in memory. */
export interface KnownKey {
  /** The customer's TLS pin, in hexadecimal. */
  readonly customer: string;
  /** Its custodians, including those on standby. */
  readonly targets: readonly Target[];
  /** Scheduled deletion time in seconds since 1970, or 0. */
  readonly deletion: number;
  readonly chosen: KeyRecord | undefined;
  /** The key's first version, while it is incomplete and has no successor. */
  readonly creation: HeldVersion | undefined;
}

type StoredKey = {
  versions: Uint8Array[];
  deletion: number;
  changes?: readonly KeptChange[];
  chosen?: Uint8Array;
};
const STORED = { versions: list(bytes(1, 1 << 17), 1, ALL_VERSIONS), deletion: uint() };
const readUnchosen = extendedTuple(STORED, { changes: readKeptChanges });
const readChosen = tuple({ ...STORED, changes: readKeptChanges, chosen: bytes(1, 32_768) });
const readKept: Reader<StoredKey> = (value, field) =>
  (Array.isArray(value) && value.length > 3 ? readChosen : readUnchosen)(value, field);
const KEPT_LIMITS = { maximumLength: 1 << 22, maximumDepth: 4 };
const readUses = tuple({
  day: uint(),
  uses: list(tuple({ seat: uint(MAXIMUM_COMMITTEE), count: uint() }), 0, MAXIMUM_COMMITTEE),
});
const SEALED = ".sealed";
const FOLDERS = ["keys", "runs", "use", "audit", "approvals", "directories", "labels"] as const;

/**
 * Reads a key without taking its lock. A read that races with a write or erasure sees wiped content, and is retried
 * under the lock.
 */
export async function readKey(vault: Pick<ShareVault, "key" | "inTurn">, id: string): Promise<KeptKey | undefined> {
  try {
    return await vault.key(id);
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || error.code !== "sealed-file-damaged") throw error;
    return vault.inTurn(id, () => vault.key(id));
  }
}

export class ShareVault {
  readonly #keys: string;
  readonly #use: string;
  readonly #sealer: Sealer;
  /** The newest complete version of each key with a mandate, by id. */
  readonly #mandated = new Map<string, MandatedKey>();
  readonly #known = new Map<string, KnownKey>();
  readonly runs: RunFiles;
  readonly audit: AuditLogs;
  readonly approvals: OperationApprovals;
  readonly directories: HeldDirectories;
  readonly labels: LabelFiles;
  readonly addresses: AddressBook;
  readonly earlyOrders: EarlyOrders;
  readonly #turns = new KeyedQueues();

  /** @param parent the folder that contains `FOLDERS` */
  private constructor(parent: string, sealer: Sealer) {
    const inside = (name: (typeof FOLDERS)[number]): string => join(parent, name);
    [this.#keys, this.#use] = [inside("keys"), inside("use")];
    this.runs = new RunFiles(inside("runs"), sealer);
    this.audit = new AuditLogs(inside("audit"));
    this.approvals = new OperationApprovals(inside("approvals"), sealer);
    const customers = (): Set<string> => new Set([...this.#known.values()].map(({ customer }) => customer));
    this.directories = new HeldDirectories(inside("directories"), customers);
    this.labels = new LabelFiles(inside("labels"));
    this.addresses = new AddressBook(join(parent, "addresses"));
    this.earlyOrders = new EarlyOrders(join(parent, "early-orders.json"));
    this.#sealer = sealer;
  }

  static async open(folder: DataFolder, sealer: Sealer): Promise<ShareVault> {
    for (const name of FOLDERS) await folder.folder(CUSTODY_FOLDER, name);
    return new ShareVault(folder.file(CUSTODY_FOLDER), sealer);
  }

  /** Runs `work` under a key's lock, which serialises access to its files. */
  inTurn<T>(id: string, work: () => Promise<T>): Promise<T> {
    return this.#turns.run(id, work);
  }

  /** Ids of all keys, in hexadecimal. */
  async keys(): Promise<string[]> {
    return sealedNames(this.#keys);
  }

  /**
   * Reads the runs and all keys into the index, before any request is served.
   * @param onDamaged called for each unreadable key
   */
  async load(onDamaged: (id: string, error: unknown) => void): Promise<void> {
    await this.runs.load();
    await this.labels.load();
    for (const id of await this.keys()) {
      try {
        const stored = (await this.key(id)) as KeptKey;
        // A file of Swarmkeep 0.2.0 may have versions that a former customer withheld, and could use to take the key back.
        const kept = { ...stored, versions: withoutWithheld(stored.versions) };
        if (kept.versions.length < stored.versions.length) await this.keep(id, kept);
        else this.#note(id, kept);
        const isUseless = ({ plan }: KnownRun): boolean =>
          !kept.versions.some(({ record }) => equalBytes(record.plan.customer, plan.customer)) &&
          (plan.previous === null || versionOf(kept, plan.previous) === undefined);
        await this.runs.erase(id, isUseless);
      } catch (error) {
        onDamaged(id, error);
      }
    }
  }

  /** Reads a key. Callers that do not hold the key's lock must use `readKey`. */
  async key(id: string): Promise<KeptKey | undefined> {
    const sealed = await this.#sealer.readIfPresent(join(this.#keys, id + SEALED), keyPurpose(id));
    if (sealed === undefined) return undefined;
    const { versions, chosen, ...rest } = readKept(decodeCbor(sealed, "key", KEPT_LIMITS), "key");
    const kept = { ...rest, versions: versions.map(decodeHeld), ...(chosen && { chosen: decodeRecord(chosen) }) };
    sealed.fill(0);
    return kept;
  }

  /** All keys that can be read, by id. */
  get known(): ReadonlyMap<string, KnownKey> {
    return this.#known;
  }

  has(id: string): boolean {
    return this.#known.has(id);
  }

  /** The keys that this custodian refreshes and repairs automatically, without their shares. */
  get mandated(): ReadonlyMap<string, MandatedKey> {
    return this.#mandated;
  }

  #note(id: string, kept: KeptKey): void {
    const { versions, deletion, chosen } = kept;
    const complete = newestComplete(kept);
    const { record, stored = 0, receipts = [] } = complete ?? (versions[0] as HeldKey);
    const held = { record, stored, receipts };
    if (complete === undefined || record.plan.mandate === undefined || deletion !== 0) this.#mandated.delete(id);
    else this.#mandated.set(id, { ...held, contenders: contendersOf(kept) });
    const isCreation = complete === undefined && versions.length === 1 && record.plan.previous === null;
    const creation = isCreation ? held : undefined;
    this.#known.set(id, {
      customer: bytesToHex(record.plan.customer),
      targets: targetsOf(record.plan),
      deletion,
      chosen,
      creation,
    });
  }

  async keep(id: string, kept: KeptKey): Promise<void> {
    const { versions, deletion, changes = [] } = kept;
    const chosen = rivalsOf(kept).length === 0 ? undefined : kept.chosen;
    const encoded = versions.map(encodeHeld);
    const requests = changes.length === 0 && chosen === undefined ? [] : [keptChangesValue(changes)];
    const secret = encodeCbor([encoded, deletion, ...requests, ...(chosen ? [encodeRecord(chosen)] : [])]);
    await replaceErasing(join(this.#keys, id + SEALED), this.#sealer.seal(keyPurpose(id), secret));
    for (const one of [secret, ...encoded]) one.fill(0);
    this.#note(id, { ...kept, chosen });
    const customers = versions.map(({ record }) => bytesToHex(record.plan.customer));
    await this.labels.erase(id, customers);
  }

  /**
   * Erases all files of a key. The shares go last, so that after a crash the key is still found and its erasure is
   * repeated.
   */
  async erase(id: string): Promise<void> {
    // Unlink without overwriting first, since a crash between the two would leave an unreadable file.
    await rm(join(this.#use, `${id}.cbor`), { force: true });
    await this.runs.erase(id, () => true);
    await this.approvals.erase(id);
    await this.labels.erase(id);
    await eraseFile(join(this.#keys, id + SEALED));
    this.#mandated.delete(id);
    this.#known.delete(id);
    await this.audit.retire(id);
  }

  /**
   * Returns how many operations count against a share's daily limit. A resharing may have renumbered the shares
   * (seats), so the result is at least the average over this custodian's `shares`.
   * @param day days since 1970
   */
  async used(id: string, seat: number, day: number, shares: number): Promise<number> {
    const uses = await this.#uses(id, day);
    const all = [...uses.values()].reduce((sum, count) => sum + count, 0);
    return Math.max(uses.get(seat) ?? 0, Math.floor(all / shares));
  }

  async countUse(id: string, seat: number, day: number): Promise<void> {
    const uses = await this.#uses(id, day);
    uses.set(seat, (uses.get(seat) ?? 0) + 1);
    const rows = [...uses].map(([share, count]) => [share, count]);
    await writeAtomically(join(this.#use, `${id}.cbor`), encodeCbor([day, rows]));
  }

  async #uses(id: string, day: number): Promise<Map<number, number>> {
    const content = await readIfPresent(join(this.#use, `${id}.cbor`), 4_096);
    if (content === undefined) return new Map();
    const counted = readUses(decodeCbor(content, "uses"), "uses");
    // Setting the clock back does not reset the quota.
    return new Map(counted.day >= day ? counted.uses.map(({ seat, count }) => [seat, count]) : []);
  }

  wipe(): void {
    this.#sealer.wipe();
    void this.audit.close();
  }
}

function keyPurpose(id: string): string {
  return `custody key ${id}`;
}

async function sealedNames(folder: string): Promise<string[]> {
  const names = await readdir(folder);
  return names.filter((name) => name.endsWith(SEALED)).map((name) => name.slice(0, -SEALED.length));
}
