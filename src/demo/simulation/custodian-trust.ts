/**
 * Trust in custodians under attack (docs/security/custody.md), with the functions that clients use:
 *
 * - **Collusion**: unreliable custodians praise one another and slander the others. Result: the fraction of new
 *   clients' key shares that they get.
 * - **Betrayal and whitewashing**: the score of a custodian that sends wrong parts after a time of good service, and
 *   keeps its identity or returns under another one.
 */
import { type Candidate, chooseCustodians } from "../../custody/core/choice.js";
import { type Observation, type Outcome, TRUST_FLOOR, observe, trustIn } from "../../custody/core/trust.js";
import { renderChart } from "./chart.js";
import { aligned, percent } from "./format.js";
import { randomNumbers } from "./random.js";

const HOUR = 3_600;
const START = 1_800_000_000;
/** Fraction of the time in which each type of custodian answers correctly. */
const RELIABILITY = { honest: 0.98, attacker: 0.5 } as const;

export interface CollusionOptions {
  /** Number of honest candidate custodians; every second one has a stake. */
  readonly honest: number;
  /** Numbers of attackers among the candidates. */
  readonly attackers: readonly number[];
  /** The fractions of the total stake, 0 to 1, that the attackers hold in the simulated cases. */
  readonly stakes: readonly number[];
  /** Number of new keys simulated for each result row, each with fresh random latencies. */
  readonly keys: number;
  readonly count: number;
  readonly threshold: number;
  readonly seed: string;
}

export interface CollusionRow {
  readonly attackers: number;
  readonly stake: number;
  /** Fraction of the new keys' shares that the attackers get. */
  readonly share: number;
  /** The same fraction if the attackers publish no opinions about others. */
  readonly silent: number;
  /** The same fraction if all opinions had equal weight, regardless of stake. */
  readonly unweighted: number;
}

/**
 * Simulates the choice of custodians for each number of attackers and each fraction of the stake.
 * @throws RangeError if a stake fraction is outside 0 to 1, or there are fewer honest candidates than a key needs
 */
export function simulateCollusion(options: CollusionOptions): CollusionRow[] {
  const { attackers, stakes, honest, count } = options;
  if (honest < count) throw new RangeError(`${honest} honest candidates are too few for ${count} custodians`);
  for (const stake of stakes) {
    if (!(stake >= 0 && stake <= 1)) throw new RangeError(`${stake} is not a share from 0 to 1`);
  }
  return attackers.flatMap((number) =>
    stakes.map((stake) => ({
      attackers: number,
      stake,
      share: shareOfAttackers(options, number, stake, { isLying: true }),
      silent: shareOfAttackers(options, number, stake, { isLying: false }),
      unweighted: shareOfAttackers(options, number, stake, { isLying: true, isUnweighted: true }),
    })),
  );
}

function shareOfAttackers(
  { honest, keys, count, threshold, seed }: CollusionOptions,
  attackers: number,
  stake: number,
  { isLying, isUnweighted = false }: { readonly isLying: boolean; readonly isUnweighted?: boolean },
): number {
  const random = randomNumbers(`${seed}/${attackers}/${stake}`);
  const good = Array.from({ length: honest }, (_, i) => `honest ${i}`);
  const bad = Array.from({ length: attackers }, (_, i) => `attacker ${i}`);
  const all = [...good, ...bad];
  const staked = good.filter((_, i) => i % 2 === 0);
  const seeds = new Map([
    ...staked.map((pin) => [pin, (1 - stake) / staked.length] as const),
    ...bad.map((pin) => [pin, stake / attackers] as const),
  ]);
  // Each custodian has observed every other custodian for three days.
  const observations = all.flatMap((by) =>
    all.flatMap((of) => {
      if (by === of) return [];
      const isAttacker = bad.includes(of);
      if (!bad.includes(by)) return [seen(by, of, isAttacker ? RELIABILITY.attacker : RELIABILITY.honest, 0)];
      return isLying ? [seen(by, of, isAttacker ? 1 : 0, isAttacker ? 0 : 9)] : [];
    }),
  );
  const trust = {
    self: "client",
    time: START,
    observations,
    seeds: isUnweighted ? new Map(all.map((pin) => [pin, 1])) : seeds,
  };
  let taken = 0;
  for (let key = 0; key < keys; key++) {
    const candidates = all.map((pin): Candidate => ({ pin, endpoint: pin, latency: Math.ceil(200 * random()) }));
    const { candidates: judged } = chooseCustodians({ count, threshold, candidates, trust });
    taken += judged.filter(({ pin, verdict }) => verdict === "chosen" && bad.includes(pin)).length;
  }
  return taken / (keys * count);
}

function seen(by: string, of: string, reliability: number, wrong: number): Observation {
  const hours = 72;
  const [correct, failed] = [hours * reliability, hours * (1 - reliability)];
  return { by, of, correct, failed, wrong, latency: 50, deviation: 5, time: START };
}

export interface BetrayalOptions {
  readonly days: number;
  /** Days of good service before the first wrong part. */
  readonly betrayal: number;
  readonly seed: string;
}

export type Behaviour = "honest" | "unreliable" | "betrayal" | "whitewashing";

export interface BetrayalRow {
  readonly behaviour: Behaviour;
  /** Score at the end of each day. */
  readonly scores: readonly number[];
  /** The number of invalid parts, summed over all of the custodian's identities. */
  readonly wrongParts: number;
  /** Hours in which its score was below `TRUST_FLOOR`, the minimum for getting shares of new keys. */
  readonly hoursBelow: number;
}

const BEHAVIOURS: readonly Behaviour[] = ["honest", "unreliable", "betrayal", "whitewashing"];

/**
 * Scores of one custodian with a client that uses it each hour. `betrayal` sends one wrong part and serves well again;
 * `whitewashing` returns under another identity instead, and repeats both.
 * @throws RangeError if the day of the betrayal is outside the simulated days
 */
export function simulateBetrayal({ days, betrayal, seed }: BetrayalOptions): BetrayalRow[] {
  if (betrayal < 1 || betrayal >= days) throw new RangeError(`day ${betrayal} is not one of the ${days} days`);
  return BEHAVIOURS.map((behaviour) => {
    const random = randomNumbers(`${seed}/${behaviour}`);
    const reliability = behaviour === "unreliable" ? RELIABILITY.attacker : RELIABILITY.honest;
    const scores: number[] = [];
    let known: Observation | undefined;
    let wrongParts = 0;
    let hoursBelow = 0;
    /** The hour in which the custodian's current identity was created. */
    let since = 0;
    for (let hour = 0; hour < 24 * days; hour++) {
      const time = START + hour * HOUR;
      const isWrong =
        hour - since === 24 * betrayal &&
        (behaviour === "whitewashing" || (behaviour === "betrayal" && wrongParts === 0));
      const outcome: Outcome = isWrong
        ? { kind: "wrong" }
        : random() < reliability
          ? { kind: "correct", milliseconds: 50 }
          : { kind: "failed" };
      known = observe({ by: "client", of: "custodian" }, known, outcome, time);
      if (isWrong) {
        wrongParts++;
        if (behaviour === "whitewashing") {
          known = undefined;
          since = hour;
        }
      }
      const inputs = { self: "client", time, observations: known === undefined ? [] : [known], seeds: new Map() };
      const { score } = trustIn(inputs, ["custodian"]).get("custodian") as { score: number };
      if (score < TRUST_FLOOR) hoursBelow++;
      if (hour % 24 === 23) scores.push(score);
    }
    return { behaviour, scores, wrongParts, hoursBelow };
  });
}

/** Formats both results as text. */
export function describeTrust(collusion: readonly CollusionRow[], betrayal: readonly BetrayalRow[]): string {
  return [
    ...aligned([
      ["attackers", "stake", "in keys", "if silent", "without weights"],
      ...collusion.map((row) => [
        String(row.attackers),
        percent(row.stake),
        percent(row.share),
        percent(row.silent),
        percent(row.unweighted),
      ]),
    ]),
    "",
    "Share of unreliable custodians that praise one another in the keys of new clients; if they say nothing; and if every opinion counted alike.",
    "",
    ...aligned([
      ["behaviour", "first day", "last day", "lowest", "wrong parts", "days below floor"],
      ...betrayal.map(({ behaviour, scores, wrongParts, hoursBelow }) => [
        behaviour,
        String(scores[0]),
        String(scores.at(-1)),
        String(Math.min(...scores)),
        String(wrongParts),
        (hoursBelow / 24).toFixed(1),
      ]),
    ]),
    "",
    "Scores of one custodian with a client that uses it each hour.",
  ].join("\n");
}

const TENTHS = [0, 0.2, 0.4, 0.6, 0.8, 1] as const;
const NAMES: Readonly<Record<Behaviour, string>> = {
  honest: "serves well",
  unreliable: "fails half of the time",
  betrayal: "sends one wrong part",
  whitewashing: "the same, new identity",
};

/** Returns a chart of each result. */
export function trustCharts(
  collusion: readonly CollusionRow[],
  betrayal: readonly BetrayalRow[],
): { readonly name: string; readonly svg: string }[] {
  const days = betrayal[0]?.scores.length ?? 0;
  const numbers = [...new Set(collusion.map(({ attackers }) => attackers))];
  return [
    {
      name: "trust-collusion.svg",
      svg: renderChart({
        title: "Custodians that praise one another, in keys of new clients",
        x: { label: "share of the stake that they have", from: 0, to: 1, ticks: TENTHS },
        y: { label: "their share of the keys' shares", from: 0, to: 1, ticks: TENTHS },
        series: [
          ...numbers.map((number) => ({
            name: `${number} attackers`,
            points: collusion.filter((row) => row.attackers === number).map((row) => [row.stake, row.share] as const),
          })),
          ...numbers.slice(-1).map((number) => ({
            name: `${number}, without weights`,
            points: collusion
              .filter((row) => row.attackers === number)
              .map((row) => [row.stake, row.unweighted] as const),
          })),
        ],
      }),
    },
    {
      name: "trust-betrayal.svg",
      svg: renderChart({
        title: "Trust in a custodian that a client uses each hour",
        x: {
          label: "days",
          from: 0,
          to: days,
          ticks: Array.from({ length: 7 }, (_, i) => Math.round((i * days) / 6)),
        },
        y: { label: `score; below ${TRUST_FLOOR} it gets no shares`, from: 0, to: 1, ticks: TENTHS },
        series: betrayal.map(({ behaviour, scores }) => ({
          name: NAMES[behaviour],
          points: scores.map((score, day) => [day + 1, score] as const),
        })),
      }),
    },
  ];
}
