/**
 * A custodian's storage for customers' keys, in the folder `custody` of its data folder:
 *
 * ```
 * keys/<key>.sealed        shares of each stored version, and requested deletions and changes
 * runs/<key>-<run>.sealed  a run that deals shares, between two of its steps
 * use/<key>.cbor           operations of the day, by share, where the policy limits them
 * audit/<key>/             what was done with the key (`audit-logs.ts`)
 * approvals/<key>.sealed   operations that users have asked for and approved, where the policy requires it
 * ```
 *
 * Secrets are sealed, and files are overwritten when they are replaced or removed.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { decodeCbor, encodeCbor } from "../../certificate/cbor.js";
import { bytes, extendedTuple, list, tuple, uint } from "../../certificate/reader.js";
import { equalBytes } from "../../crypto/bytes.js";
import type { RequestedChange } from "../../custody/approval.js";
import { planId, supersedes } from "../../custody/plan.js";
import { recordDigest } from "../../custody/record.js";
import { changesValue, readChanges } from "../../custody/requests.js";
import { type HeldKey, type RunState, decodeHeld, decodeRun, encodeHeld, encodeRun } from "../../custody/run.js";
import type { CompleteRecord } from "../../custody/succession.js";
import { eraseFile, readIfPresent, replaceErasing, writeAtomically } from "../../runtime/atomic-file.js";
import type { DataFolder } from "../../runtime/data-folder.js";
import type { Sealer } from "../../runtime/sealed-file.js";
import { SwarmkeepError } from "../../statements/errors.js";
import { MAXIMUM_COMMITTEE } from "../../statements/quorum.js";
import { AuditLogs } from "./audit-logs.js";
import { OperationApprovals } from "./operation-approvals.js";

export interface KeptKey {
  /** The newest last. */
  readonly versions: readonly HeldKey[];
  /** When the key is deleted, in seconds since 1970; 0 if no deletion was requested. */
  readonly deletion: number;
  /** Requested changes of custodians or policy. */
  readonly changes?: readonly RequestedChange[];
}

/** A complete version of a key, without the shares. */
export interface HeldVersion extends CompleteRecord {
  /** When this custodian stored it, in seconds since 1970. */
  readonly stored: number;
}

/** Versions of one key: the current one, and later ones that not all custodians have stored yet. */
export const MAXIMUM_VERSIONS = 8;
/** Further places for versions with a new customer, which a thief of the previous one's client cannot fill. */
export const HANDOVER_VERSIONS = 4;

const readKept = extendedTuple<{ versions: Uint8Array[]; deletion: number }, { changes: readonly RequestedChange[] }>(
  { versions: list(bytes(1, 1 << 17), 1, MAXIMUM_VERSIONS + HANDOVER_VERSIONS), deletion: uint() },
  { changes: readChanges },
);
const KEPT_LIMITS = { maximumLength: 1 << 21, maximumDepth: 4 };
const readUses = tuple({
  day: uint(),
  uses: list(tuple({ seat: uint(MAXIMUM_COMMITTEE), count: uint() }), 0, MAXIMUM_COMMITTEE),
});
const SEALED = ".sealed";
/** In the custodian's data folder. */
export const CUSTODY_FOLDER = "custody";
const FOLDERS = ["keys", "runs", "use", "audit", "approvals"] as const;

export function versionOf({ versions }: KeptKey, digest: Uint8Array): HeldKey | undefined {
  return versions.find(({ record }) => equalBytes(recordDigest(record), digest));
}

/** The last version for which this custodian has the receipts of all. */
export function newestComplete({ versions }: Pick<KeptKey, "versions">): HeldKey | undefined {
  const complete = versions.filter(({ receipts }) => receipts?.[0] !== undefined);
  return complete.findLast(({ record }) => !complete.some((other) => supersedes(other.record.plan, record.plan)));
}

export class ShareVault {
  readonly #keys: string;
  readonly #runs: string;
  readonly #use: string;
  readonly #sealer: Sealer;
  /** The newest complete version of each key with a mandate, by id, as far as keys were read. */
  readonly #mandated = new Map<string, HeldVersion>();
  readonly audit: AuditLogs;
  readonly approvals: OperationApprovals;
  /** The last work on each key. */
  readonly #turns = new Map<string, Promise<unknown>>();

  /** @param parent of its folders */
  private constructor(parent: string, sealer: Sealer) {
    const inside = (name: (typeof FOLDERS)[number]): string => join(parent, name);
    [this.#keys, this.#runs, this.#use] = [inside("keys"), inside("runs"), inside("use")];
    this.audit = new AuditLogs(inside("audit"));
    this.approvals = new OperationApprovals(inside("approvals"), sealer);
    this.#sealer = sealer;
  }

  static async open(folder: DataFolder, sealer: Sealer): Promise<ShareVault> {
    for (const name of FOLDERS) await folder.folder(CUSTODY_FOLDER, name);
    return new ShareVault(folder.file(CUSTODY_FOLDER), sealer);
  }

  /** Runs work that reads and writes the files of a key, one at a time. */
  async inTurn<T>(id: string, work: () => Promise<T>): Promise<T> {
    const before = this.#turns.get(id) ?? Promise.resolve();
    const own = before.then(work, work);
    this.#turns.set(id, own);
    try {
      return await own;
    } finally {
      if (this.#turns.get(id) === own) this.#turns.delete(id);
    }
  }

  /** Ids of all keys, in hexadecimal. */
  async keys(): Promise<string[]> {
    return sealedNames(this.#keys);
  }

  async key(id: string): Promise<KeptKey | undefined> {
    const sealed = await this.#sealer.readIfPresent(join(this.#keys, id + SEALED), keyPurpose(id));
    if (sealed === undefined) return undefined;
    const { versions, ...rest } = readKept(decodeCbor(sealed, "key", KEPT_LIMITS), "key");
    const kept = { ...rest, versions: versions.map(decodeHeld) };
    sealed.fill(0);
    this.#note(id, kept);
    return kept;
  }

  /** Keys that this custodian has to care for, without secrets. */
  get mandated(): ReadonlyMap<string, HeldVersion> {
    return this.#mandated;
  }

  #note(id: string, { versions, deletion }: KeptKey): void {
    const { record, stored = 0, receipts = [] } = newestComplete({ versions }) ?? {};
    if (record?.plan.mandate === undefined || deletion !== 0) this.#mandated.delete(id);
    else this.#mandated.set(id, { record, stored, receipts });
  }

  async keep(id: string, { versions, deletion, changes = [] }: KeptKey): Promise<void> {
    const encoded = versions.map(encodeHeld);
    const secret = encodeCbor([encoded, deletion, ...(changes.length === 0 ? [] : [changesValue(changes)])]);
    await replaceErasing(join(this.#keys, id + SEALED), this.#sealer.seal(keyPurpose(id), secret));
    for (const one of [secret, ...encoded]) one.fill(0);
    this.#note(id, { versions, deletion });
  }

  async erase(id: string): Promise<void> {
    this.#mandated.delete(id);
    await eraseFile(join(this.#keys, id + SEALED));
    // Not overwritten first: a process that is killed in between would leave a file that cannot be read.
    await rm(join(this.#use, `${id}.cbor`), { force: true });
    await this.eraseRuns(id, () => true);
    await this.approvals.erase(id);
    await this.audit.retire(id);
  }

  /** Runs of a key, or of all keys. */
  async runs(id = ""): Promise<RunState[]> {
    const names = (await sealedNames(this.#runs)).filter((name) => name.startsWith(id));
    const found = await Promise.all(names.map((name) => this.#run(name).catch(this.#eraseDamaged(name))));
    return found.filter((run) => run !== undefined);
  }

  run(plan: RunState["plan"]): Promise<RunState | undefined> {
    return this.#run(runName(plan));
  }

  /** A process that is killed while it erases a run leaves a file that nobody can read, or needs. */
  #eraseDamaged(name: string): (error: unknown) => Promise<undefined> {
    return async (error) => {
      if (!(error instanceof SwarmkeepError) || error.code !== "sealed-file-damaged") throw error;
      await eraseFile(join(this.#runs, name + SEALED));
      return undefined;
    };
  }

  async #run(name: string): Promise<RunState | undefined> {
    const sealed = await this.#sealer.readIfPresent(join(this.#runs, name + SEALED), runPurpose(name));
    if (sealed === undefined) return undefined;
    const run = decodeRun(sealed);
    sealed.fill(0);
    return run;
  }

  async keepRun(run: RunState): Promise<void> {
    const name = runName(run.plan);
    const secret = encodeRun(run);
    await replaceErasing(join(this.#runs, name + SEALED), this.#sealer.seal(runPurpose(name), secret));
    secret.fill(0);
  }

  async eraseRuns(id: string, isOver: (run: RunState) => boolean): Promise<void> {
    for (const run of await this.runs(id)) {
      if (isOver(run)) await eraseFile(join(this.#runs, runName(run.plan) + SEALED));
    }
  }

  /**
   * Operations of a day, counted in days since 1970, that count for one of `shares` shares. Their seats may have changed since the first
   * one: so at least the average of all counts.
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

function runPurpose(name: string): string {
  return `custody run ${name}`;
}

function runName(plan: RunState["plan"]): string {
  return `${hex(plan.keyId)}-${hex(planId(plan).subarray(0, 16))}`;
}

export function hex(content: Uint8Array): string {
  return Buffer.from(content).toString("hex");
}

async function sealedNames(folder: string): Promise<string[]> {
  const names = await readdir(folder);
  return names.filter((name) => name.endsWith(SEALED)).map((name) => name.slice(0, -SEALED.length));
}
