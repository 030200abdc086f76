/**
 * Caches the timestamps of the blocks that the mesh state refers to. Snapshots include them, because nodes prune old
 * blocks.
 */
import type { Projection } from "./projection.js";
import type { LedgerSource } from "./source.js";

/** Returns the time of a final block in seconds since 1970. @throws LedgerError of `LedgerSource.block` */
export async function blockTime(
  { times }: Pick<Projection, "times">,
  source: Pick<LedgerSource, "block">,
  number: number,
): Promise<number> {
  const time = times.get(number) ?? (await source.block(number)).timestamp;
  times.set(number, time);
  return time;
}
