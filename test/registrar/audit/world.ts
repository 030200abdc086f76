/** A registrar's folder, four members with their real records, and a ledger that a test writes. */
import { join } from "node:path";

import { id, toBeHex } from "ethers";

import { seconds } from "../../../src/base/runtime/clock.js";
import { revocationEntries } from "../../../src/ca/core/revocation.js";
import { digits, hexOf } from "../../../src/ca/record/entries.js";
import type { LedgerEvent } from "../../../src/ledger/events.js";
import { collectAudit } from "../../../src/registrar/audit/collect.js";
import type { AuditEntry, AuditFilter, AuditGap } from "../../../src/registrar/audit/entries.js";
import { type AuditFolder, noteOrder } from "../../../src/registrar/audit/orders.js";
import { auditEntries, auditGaps } from "../../../src/registrar/audit/read.js";
import type { AuditSources } from "../../../src/registrar/audit/sources.js";
import { NOW, POLICY, REGISTRAR, type RecordMesh } from "../../ca/node/record/record-mesh.js";

export const folderAt = (path: string): AuditFolder => ({ file: (...names) => join(path, ...names) });

export async function entriesIn(folder: AuditFolder, filter?: AuditFilter): Promise<AuditEntry[]> {
  const entries = [];
  for await (const entry of auditEntries(folder, filter)) entries.push(entry);
  return entries;
}

const batchOf = (base: bigint, count: bigint) => ({
  fleetId: 1n,
  batch: 0n,
  manifestRoot: toBeHex(0, 32),
  blockNumber: 1,
  base,
  count,
});
/** Fleet 1 of `RecordMesh`. */
export const FLEET = { fleetId: 1n, policy: POLICY, batches: [batchOf(0n, 256n), batchOf(512n, 99_488n)] };

export class AuditWorld {
  readonly mesh: RecordMesh;
  folder: AuditFolder;
  events: LedgerEvent[] = [];
  /** By block number. The fleet is registered in block 1. */
  times = [0, NOW - 3_600];
  /** The first block whose events the nodes have. */
  firstKept = 0;
  /** Number of blocks that are not final. */
  depth = 0;
  readonly submissions = new Map<string, Awaited<ReturnType<AuditSources["submission"]>>>();

  constructor(mesh: RecordMesh, path: string) {
    [this.mesh, this.folder] = [mesh, folderAt(path)];
  }

  get now(): number {
    return seconds(this.mesh.clock);
  }

  pass(time: number): void {
    this.mesh.time.set(this.mesh.time.now() + 1_000 * time);
  }

  /** Mines a block with one event. @returns the digest of a revocation */
  emit(name: LedgerEvent["name"], devices: readonly number[], args: object = {}, sent = {}): string {
    const { words, masks } = revocationEntries(devices);
    const entries = `0x${words.map((word, i) => digits(word, 4) + hexOf(masks[i] as Uint8Array)).join("")}`;
    const blockNumber = this.times.push(this.now) - 1;
    const transactionHash = id(`${blockNumber} ${this.now}`);
    const usual = { digest: transactionHash, reason: 1n, fleetId: 1n, registrar: REGISTRAR.address };
    this.submissions.set(transactionHash, { account: REGISTRAR.address, isApproved: false, ...sent });
    const event = { name, args: { entries, ...usual, ...args }, blockNumber, transactionHash, logIndex: 0 };
    this.events.push(event as unknown as LedgerEvent);
    return transactionHash;
  }

  order(by: string, action: Parameters<typeof noteOrder>[2], devices: readonly number[]): Promise<void> {
    return noteOrder(
      this.folder,
      by,
      action,
      devices,
      { endpoint: { send: async () => this.times.length - 1 } },
      this.now,
    );
  }

  collect(changes: Partial<AuditSources> = {}): Promise<void> {
    const number = this.times.push(this.now) - 1 - this.depth;
    return collectAudit(this.folder, {
      now: () => this.now,
      label: "m1",
      account: REGISTRAR.address,
      fleets: [FLEET],
      final: { number, timestamp: this.times[number] as number },
      record: () => this.mesh.record(),
      timeOf: async (block) => this.times[block],
      eventsSince: async (block) => {
        const first = Math.max(block, this.firstKept);
        return { first, events: this.events.filter(({ blockNumber }) => blockNumber >= first) };
      },
      submission: async ({ transactionHash }) => this.submissions.get(transactionHash) as never,
      ...changes,
    });
  }

  /** Collects, and returns some fields of each entry. */
  async collected(...fields: (keyof AuditEntry)[]): Promise<unknown[][]> {
    await this.collect();
    return (await entriesIn(this.folder)).map((entry) => fields.map((field) => entry[field]));
  }

  gaps(filter: AuditFilter = {}): Promise<AuditGap[]> {
    return auditGaps(this.folder, filter, this.now);
  }
}
