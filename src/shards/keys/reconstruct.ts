/**
 * Rebuilds a device's key: fetched shards are verified against the map, opened, and combined to the seed for a single
 * use. Whatever holders send, the result is the correct seed or an error (docs/protocol/shards.md, section 4).
 */
import type { Holder, ShardMapTerms } from "../core/shard-map.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { GatherError, gather } from "../../committee/core/gather.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { sha256, wipe } from "../../base/runtime/kdf.js";
import { ENTRY_INDEX, type ShardContext, deviceShardKeys, shardId } from "./derivation.js";
import { type ShardEntry, checkEntry, decodePlacedEntry } from "./entry.js";
import { ShardError } from "../core/errors.js";
import { PATIENCE_MILLISECONDS, firstGood, reasonsOf } from "./first-good.js";
import { holdersOf } from "./placement.js";
import { openShard } from "./shard.js";
import { joinPieces } from "./splitting.js";

/**
 * Fetches an object by id from a holder; returns undefined or throws if it has none. Called for several ids at once.
 */
export type FetchShard = (holder: Holder, id: Uint8Array) => Promise<Uint8Array | undefined>;

export interface FetchedShards {
  readonly entry: ShardEntry;
  /** The encoded entry, for the cache. */
  readonly placed: Uint8Array;
  /** Sealed shards, verified against the entry, by index. */
  readonly sealed: ReadonlyMap<number, Uint8Array>;
}

/**
 * Fetches a device's entry and as many shards as needed, in parallel and from few holders: the device knows all ids
 * beforehand. If a holder fails or is slow, others are asked. Data that does not match the map is treated as missing.
 * @param root the device root
 * @param fetch is called for all ids that one holder is asked for in the same turn of the event loop, so that it can
 * combine them (`combinedFetch`)
 * @param nearest sorts holders in the order in which to ask them
 * @throws ShardError `map-mismatch` if no holder has a valid entry, `too-few-shards`
 * @example
 * ```ts
 * const fetched = await fetchShards(root, context, map, async (holder, id) => kept.get(cidOf(id)));
 * fetched.sealed.size; // => 2
 * ```
 */
export async function fetchShards(
  root: Uint8Array,
  context: ShardContext,
  terms: ShardMapTerms,
  fetch: FetchShard,
  nearest: (holders: readonly Holder[]) => readonly Holder[] = (holders) => holders,
): Promise<FetchedShards> {
  const keys = deviceShardKeys(root);
  const over = new AbortController();
  try {
    const entryId = shardId(keys.naming, context.version, ENTRY_INDEX);
    const ids = Array.from({ length: terms.shards }, (_, index) => shardId(keys.naming, context.version, index));
    const { ofEntry, ofShards } = keepersOf(entryId, ids, terms, nearest);
    const finding = firstGood(ofEntry, over.signal, async (holder) => {
      const placed = await fetch(holder, entryId);
      if (placed === undefined) return undefined;
      const entry = checkEntry(decodePlacedEntry(placed), terms.root, context);
      expectNames(entry, ids, context);
      return { placed, entry };
    });
    const collecting = gather({
      members: ofShards,
      needed: terms.threshold,
      spare: 0,
      patienceMilliseconds: PATIENCE_MILLISECONDS,
      signal: over.signal,
      ask: ({ index, id, holders }, signal) =>
        firstGood(holders, signal, async (holder) => {
          const bytes = await fetch(holder, id);
          if (bytes === undefined) return undefined;
          const { entry } = await finding;
          if (equalBytes(sha256(bytes), entry.shards[index]?.hash ?? new Uint8Array())) return bytes;
          throw new ShardError(
            "shard-damaged",
            `${holder.endpoint} returned a shard ${index} that does not match the map`,
            { index, holder: holder.endpoint },
          );
        }),
    });
    // Suppress an unhandled rejection for now, so that a failure to fetch the entry is reported first.
    collecting.catch(() => undefined);
    const found = await finding.catch((error: unknown) => {
      throw noEntry(error, ofEntry.length, terms);
    });
    const { parts } = await collecting.catch((error: unknown) => {
      throw error instanceof GatherError ? tooFew(error.good, error.needed, reasonsOf(error)) : error;
    });
    return { ...found, sealed: new Map(parts.map(({ member, part }) => [member.index, part])) };
  } catch (error) {
    over.abort();
    throw error;
  } finally {
    keys.wipe();
  }
}

interface Kept {
  readonly index: number;
  readonly id: Uint8Array;
  readonly holders: readonly Holder[];
}

/**
 * Orders the holders and shards to request. Holders that store both the entry and enough shards come first, unless
 * `nearest` prefers others, so that one or two requests suffice.
 */
function keepersOf(
  entryId: Uint8Array,
  ids: readonly Uint8Array[],
  { holders, replicas, threshold }: ShardMapTerms,
  nearest: (holders: readonly Holder[]) => readonly Holder[],
): { readonly ofEntry: readonly Holder[]; readonly ofShards: readonly Kept[] } {
  const ofEntry = holdersOf(entryId, holders, replicas);
  const kept = ids.map((id, index): Kept => ({ id, index, holders: holdersOf(id, holders, replicas) }));
  const useOf = (holder: Holder): number =>
    Number(ofEntry.includes(holder)) + Math.min(threshold, kept.filter((one) => one.holders.includes(holder)).length);
  const uses = new Map(holders.map((holder) => [holder, useOf(holder)]));
  const order = nearest(holders.toSorted((a, b) => (uses.get(b) ?? 0) - (uses.get(a) ?? 0)));
  const places = new Map(order.map(({ endpoint }, place) => [endpoint, place]));
  const placeOf = (holder: Holder | undefined): number => places.get(holder?.endpoint ?? "") ?? places.size;
  const sorted = (own: readonly Holder[]): readonly Holder[] => own.toSorted((a, b) => placeOf(a) - placeOf(b));
  return {
    ofEntry: sorted(ofEntry),
    ofShards: kept
      .map((one) => ({ ...one, holders: sorted(one.holders) }))
      .sort((a, b) => placeOf(a.holders[0]) - placeOf(b.holders[0])),
  };
}

/**
 * Checks that an entry lists the expected shard ids. They derive from the device root, so an entry with other ids was
 * not created by the generator.
 */
function expectNames(entry: ShardEntry, ids: readonly Uint8Array[], { device }: ShardContext): void {
  const wrong = entry.shards.findIndex(({ id }, index) => !equalBytes(id, ids[index] ?? new Uint8Array()));
  if (wrong < 0) return;
  throw new ShardError("map-mismatch", `shard ${wrong} in the entry of device ${device} has the id of another one`, {
    device,
    index: wrong,
  });
}

/**
 * Returns the error on which all holders agree, such as that the device is revoked: another attempt would not help. A
 * single holder's error may be false.
 * @param asked number of possible answers
 * @example
 * ```ts
 * refusalOfAll([], 3); // => undefined
 * ```
 */
export function refusalOfAll(problems: readonly unknown[], asked: number): SwarmkeepError | undefined {
  const refusals = problems.filter(
    (problem) => problem instanceof SwarmkeepError && !(problem instanceof ShardError) && problem.kind === "refused",
  ) as SwarmkeepError[];
  const [first] = refusals;
  const isCommon = refusals.length === asked && refusals.every(({ code }) => code === first?.code);
  return isCommon ? first : undefined;
}

function noEntry(error: unknown, asked: number, { threshold }: ShardMapTerms): unknown {
  if (!(error instanceof GatherError)) return error;
  const reasons = reasonsOf(error);
  const wrong = reasons.find((reason) => reason instanceof ShardError);
  return refusalOfAll(reasons, asked) ?? wrong ?? tooFew(0, threshold, reasons);
}

function tooFew(good: number, needed: number, problems: readonly unknown[]): ShardError {
  const reasons = [
    ...new Set(problems.map((problem) => (problem instanceof Error ? problem.message : String(problem)))),
  ];
  const why = reasons.length === 0 ? "" : `: ${reasons.slice(0, 3).join("; ")}`;
  return new ShardError("too-few-shards", `only ${good} of ${needed} required shards are valid${why}`, {
    good,
    needed,
    reasons,
  });
}

/**
 * Rebuilds the seed, passes it to `use`, and erases it in any case.
 * @throws ShardError `shard-damaged`, `too-few-shards`, and errors of `use`
 * @example
 * ```ts
 * const fetched = await fetchShards(root, context, map, async (holder, id) => kept.get(cidOf(id)));
 * await withSeed(root, context, fetched, (rebuilt) => rebuilt.length); // => 32
 * ```
 */
export async function withSeed<T>(
  root: Uint8Array,
  context: ShardContext,
  { entry, sealed }: Pick<FetchedShards, "entry" | "sealed">,
  use: (seed: Uint8Array) => Promise<T> | T,
): Promise<T> {
  const keys = deviceShardKeys(root);
  const pieces = new Map<number, Uint8Array>();
  let seed: Uint8Array | undefined;
  try {
    for (const [index, bytes] of sealed) {
      if (!equalBytes(sha256(bytes), entry.shards[index]?.hash ?? new Uint8Array())) {
        throw new ShardError("shard-damaged", `shard ${index} does not match the map`, { index });
      }
      pieces.set(index, openShard(keys.sealing, context, entry.salt, index, bytes));
      if (pieces.size === entry.sharing.threshold) break;
    }
    seed = await joinPieces(pieces, entry.sharing, context);
    return await use(seed);
  } finally {
    wipe(seed, ...pieces.values());
    keys.wipe();
  }
}
