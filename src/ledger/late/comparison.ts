/** Types and helpers for one comparison of a mesh's former contracts with the next ones (../late-records.ts). */
import { inParallel } from "../../base/runtime/in-parallel.js";
import type { ReleaseRules } from "../release.js";
import type { MeshAddresses, MeshContracts } from "../contracts.js";
import type { PartState } from "../projection.js";
import type { Call } from "../sender.js";

/**
 * Records per transaction, chosen to stay well below the limit of 2^24 gas (EIP-7825). Approximate gas costs: 120,000
 * for a candidate, up to 85,000 for a revocation word, 25,000 for a word of uncopied devices, up to 270,000 for two
 * versions of a shard map, 30,000 for a limit, and up to 130,000 for a confirmation. These are the prices of the fork
 * Osaka. Those of Amsterdam are up to five times as high, and have to stay below the 50 million that geth estimates.
 */
export const AT_ONCE = { candidates: 64, words: 96, uncopied: 256, maps: 32, limits: 256, confirmations: 64 } as const;
/** Records compared at the same time. */
export const PARALLEL = 16;
export const WORD_BITS = 256;

export interface LateCall extends Call {
  readonly to: string;
  readonly kind: "candidates" | "revocations" | "statements" | "uncopied" | "maps" | "limits";
  /** Number of candidates, words, statements, maps or limits. */
  readonly count: number;
}

export interface Comparison {
  readonly former: MeshContracts;
  readonly next: MeshContracts;
  /** Addresses of the next contracts. */
  readonly addresses: MeshAddresses;
  /** Rules of the next contracts' release. */
  readonly rules: ReleaseRules;
  readonly isMoved: boolean;
  /**
   * Whether the new contracts still copy registrars' holds and shard map restrictions. A committee decision on the new
   * contracts ends that.
   */
  readonly trustsRegistrars: boolean;
  /** Time of the newest block. */
  readonly now: bigint;
  /** Collects changes that the next contracts cannot copy any more, each as a sentence with the remedy. */
  readonly lost: string[];
}

/** The state of shard maps, which belongs to a part above the ledger. */
export interface ShardRecords extends PartState {
  all(): readonly {
    readonly fleetId: bigint;
    readonly subject: bigint;
    readonly map: Readonly<Record<"version" | "validUntil" | "graceSeconds", bigint>>;
    readonly invalidated: boolean;
    /** False for a version that the last move has copied. */
    readonly isLeft?: boolean;
  }[];
  /** Returns the scopes and device indexes that have a limit. */
  limited(): readonly (readonly [fleetId: bigint, target: string | bigint])[];
}

/** Whether both contract sets have the same group key. */
export async function hasSameKeys({ former, next }: Comparison): Promise<boolean> {
  const [there, here] = await Promise.all([former.groupKeys.office(), next.groupKeys.office()]);
  return there.blsKey.every((word, i) => word === here.blsKey[i]);
}

/** Whether the next contracts still obey the group keys that the former ones obey. */
export async function obeysFormerKeys(comparison: Comparison): Promise<boolean> {
  return (await hasSameKeys(comparison)) && !(await comparison.next.groupKeys.areKeysDisabled());
}

/** Removes up-to-date items from the set, and returns the stale items. */
export async function keepStale<T>(items: Set<T>, isStale: (item: T) => Promise<boolean>): Promise<readonly T[]> {
  await inParallel([...items], PARALLEL, async (item) => (await isStale(item)) || items.delete(item));
  return [...items];
}

export function partsOf<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, i) => items.slice(i * size, (i + 1) * size));
}

export function devicesOf(word: number, bits: bigint): readonly number[] {
  const indexes = Array.from({ length: WORD_BITS }, (_, bit) => word * WORD_BITS + bit);
  return indexes.filter((_, bit) => ((bits >> BigInt(bit)) & 1n) === 1n);
}

export function mapInWords(fleetId: bigint, subject: bigint, version: bigint): string {
  return `version ${version} of the shard map of ${subject === 0n ? `fleet ${fleetId}` : `device ${subject - 1n}`}`;
}
