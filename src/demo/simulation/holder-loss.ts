/**
 * Simulates the loss of shards (docs/security/shards.md). In each round, the time between two checks by the registrar,
 * each holder fails with probability q and loses its shards. Surviving copies are then copied to its replacement.
 * Shards are assigned to holders as in the product, and the result is compared with theory: all r copies of a shard are
 * lost in one round with probability q^r.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import type { Holder } from "../../shards/core/shard-map.js";
import { holdersOf } from "../../shards/keys/placement.js";
import { renderChart } from "./chart.js";
import { aligned, percent, probability } from "./format.js";
import { randomNumbers } from "./random.js";

export interface HolderLossOptions {
  readonly holders: number;
  /** Copies of each shard. */
  readonly replicas: readonly number[];
  /** Probabilities, 0 to 1, that a holder fails between two rounds. */
  readonly churn: readonly number[];
  readonly rounds: number;
  /** Number of simulated shards. */
  readonly shards: number;
  /** Simulated runs of all rounds for each row; 0 for theory only. */
  readonly runs: number;
  readonly seed: string;
}

export interface HolderLossRow {
  readonly replicas: number;
  readonly churn: number;
  /** Probability that a given shard is lost in any of the rounds. */
  readonly theory: number;
  /** Fraction of shards that were lost; undefined without simulation. */
  readonly simulated: number | undefined;
}

/** 1 - (1 - q^r)^rounds, exact also for tiny q^r. */
export function lossProbability(churn: number, replicas: number, rounds: number): number {
  return -Math.expm1(rounds * Math.log1p(-(churn ** replicas)));
}

/**
 * Returns the theoretical and simulated loss for each number of copies and each failure probability.
 * @throws RangeError for invalid numbers
 */
export function simulateHolderLoss(options: HolderLossOptions): HolderLossRow[] {
  const { holders, replicas, churn, rounds, shards, runs } = options;
  for (const r of replicas) {
    if (r < 1 || r > holders) throw new RangeError(`${holders} holders cannot keep ${r} copies of a shard`);
  }
  for (const q of churn) if (!(q >= 0 && q <= 1)) throw new RangeError(`${q} is not a probability from 0 to 1`);
  if (rounds < 1 || shards < 1) throw new RangeError("at least one round and one shard are required");
  return replicas.flatMap((r) =>
    churn.map((q) => ({
      replicas: r,
      churn: q,
      theory: lossProbability(q, r, rounds),
      simulated: runs === 0 ? undefined : fractionLost(options, r, q),
    })),
  );
}

/**
 * Simulates the fraction of lost shards, with `r` copies and failure probability `q`. Failed holders are replaced
 * before the next round, so their number is constant. Rendezvous hashing assigns the copies to holders.
 */
function fractionLost({ holders, rounds, shards, runs, seed }: HolderLossOptions, r: number, q: number): number {
  const list: readonly Holder[] = Array.from({ length: holders }, (_, i) => ({
    tlsPin: sha256(utf8ToBytes(`${seed}/holder/${i}`)),
    endpoint: `holder${i}.example:7443`,
  }));
  const places = Array.from({ length: shards }, (_, i) =>
    holdersOf(sha256(utf8ToBytes(`${seed}/shard/${i}`)), list, r).map((holder) => list.indexOf(holder)),
  );
  const random = randomNumbers(`${seed}/${r}/${q}`);
  let lost = 0;
  for (let run = 0; run < runs; run++) {
    const isLost = new Uint8Array(shards);
    for (let round = 0; round < rounds; round++) {
      const failed = list.map(() => random() < q);
      for (const [shard, kept] of places.entries()) {
        if (kept.every((holder) => failed[holder])) isLost[shard] = 1;
      }
    }
    lost += isLost.reduce((sum, one) => sum + one, 0);
  }
  return lost / (runs * shards);
}

/** Formats the result as text: a row for each number of copies and each churn. */
export function describeHolderLoss(
  rows: readonly HolderLossRow[],
  { rounds, runs, shards }: HolderLossOptions,
): string {
  const table = rows.map(({ replicas, churn, theory, simulated }) => [
    String(replicas),
    percent(churn),
    probability(theory),
    simulated === undefined ? "" : probability(simulated),
  ]);
  const note = `Probability that a shard is lost within ${rounds} rounds of challenges; churn is that of one holder between two rounds.`;
  const counted = runs === 0 ? [] : [`"simulated" is the fraction of ${shards} shards in ${runs} runs.`];
  return [...aligned([["copies", "churn", "theory", "simulated"], ...table]), "", note, ...counted].join("\n");
}

const LEAST_SHOWN = 1e-12;

/** Returns a chart of loss over churn, one line for each number of copies, with the simulated values. */
export function holderLossChart(rows: readonly HolderLossRow[], { rounds, churn }: HolderLossOptions): string {
  const copies = [...new Set(rows.map(({ replicas }) => replicas))];
  const of = (r: number, value: (row: HolderLossRow) => number | undefined) =>
    rows
      .filter(({ replicas }) => replicas === r)
      .map((row) => [row.churn, value(row) ?? 0] as const)
      .toSorted(([a], [b]) => a - b);
  return renderChart({
    title: `A shard is lost within ${rounds} rounds of challenges`,
    x: {
      label: "probability that a holder fails between two rounds",
      logarithmic: true,
      from: Math.min(...churn),
      to: Math.max(...churn),
      ticks: [...churn].sort((a, b) => a - b),
    },
    y: { label: "probability", logarithmic: true, from: LEAST_SHOWN, to: 1, ticks: [1, 1e-3, 1e-6, 1e-9, 1e-12] },
    series: copies.flatMap((r) => [
      { name: `${r} copies`, points: of(r, ({ theory }) => theory) },
      ...(rows.some(({ simulated }) => simulated !== undefined)
        ? [{ name: `${r}, simulated`, points: of(r, ({ simulated }) => simulated) }]
        : []),
    ]),
  });
}
