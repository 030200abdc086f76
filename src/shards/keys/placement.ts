/**
 * Selects the holders of a shard by rendezvous hashing (Thaler and Ravishankar, 1996): each holder has a score for each
 * shard, and those with the highest scores store it. No list of locations is needed, and a holder that joins or leaves
 * moves only its own shards.
 */
import type { Holder } from "../core/shard-map.js";
import { TAG } from "../../base/statements/tags.js";
import { sha256 } from "../../base/runtime/kdf.js";

/**
 * The `replicas` holders of a shard, highest score first.
 * @example
 * ```ts
 * holdersOf(new Uint8Array(32), map.holders, 1).length; // => 1
 * ```
 */
export function holdersOf(id: Uint8Array, holders: readonly Holder[], replicas: number): readonly Holder[] {
  const start = Buffer.concat([Buffer.from(TAG.shardPlacement), id]);
  return holders
    .map((holder) => ({ holder, score: sha256(Buffer.concat([start, holder.tlsPin])) }))
    .sort((a, b) => Buffer.compare(b.score, a.score))
    .slice(0, replicas)
    .map(({ holder }) => holder);
}
