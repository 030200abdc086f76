/** Seeded random choices for campaigns. */
import { createHash } from "node:crypto";

/** Each name has its own sequence, so that concurrent requests do not change one another's draws. */
export function drawsOf(seed: number) {
  const counts = new Map<string, number>();
  function draw(name = "scenario"): number {
    counts.set(name, (counts.get(name) ?? 0) + 1);
    return (
      createHash("sha256")
        .update(`${seed} ${name} ${counts.get(name)}`)
        .digest()
        .readUInt32BE() /
      2 ** 32
    );
  }
  const pick = <T>(items: readonly T[], count: number): T[] =>
    items
      .map((item) => [draw(), item] as const)
      .sort(([a], [b]) => a - b)
      .slice(0, count)
      .map(([, item]) => item);
  return { draw, pick };
}
