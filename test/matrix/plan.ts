/** Generates cases that cover every pair of choices. Cases share devices, since setting one up costs more than an event. */
import { drawsOf } from "../ca/node/replication/draws.js";
import { CHOICES, type Case, type Choice, type Pairs, REFUSALS, type Setup, appliesTo } from "./choices.js";

/** A device, and the events after which it is checked. */
export interface Life {
  readonly setup: Setup;
  readonly events: Case["event"][];
}

export interface Plan {
  /** The order of events. */
  readonly events: readonly Case["event"][];
  /** Cover all pairs that are not refused. */
  readonly lives: readonly Life[];
  /** Cover all refused pairs. */
  readonly refused: readonly Case[];
}

/** More renewals would exceed the largest quota of year-long certificates. */
const MOST_EVENTS = 4;

export const titleOf = (chosen: Setup | Case): string => Object.values(chosen).join(", ");
/** The choices that are fixed at the enrolment. */
export const kindOf = ({ key, enrolment, issuer, lifetime }: Setup): string =>
  [key, enrolment, issuer, lifetime].join();
export const casesOf = ({ setup, events }: Life): Case[] => events.map((event) => ({ ...setup, event }));
const setupOf = ({ event: _event, ...setup }: Case): Setup => setup;

function pairsOf(chosen: Setup | Case): string[] {
  const values: Choice[] = Object.values(chosen);
  return values.flatMap((one, i) => values.slice(i + 1).map((other) => `${one}+${other}`));
}

const ALL = Object.entries(CHOICES).reduce<object[]>(
  (cases, [row, values]) => cases.flatMap((one) => values.map((value) => ({ ...one, [row]: value }))),
  [{}],
) as Case[];

/** Returns few candidates that have all pairs of all candidates, by taking that with the most new pairs each time. */
function cover<T>(candidates: readonly T[], pairs: (one: T) => string[]): T[] {
  const taken: T[] = [];
  let open = candidates.map((one) => ({ one, left: pairs(one) }));
  while (open.length > 0) {
    const best = open.reduce((a, b) => (b.left.length > a.left.length ? b : a));
    taken.push(best.one);
    open = open
      .map(({ one, left }) => ({ one, left: left.filter((pair) => !best.left.includes(pair)) }))
      .filter(({ left }) => left.length > 0);
  }
  return taken;
}

/** Covers the pairs without an event first, and adds devices only for pairs that those cannot have. */
function livesOf(working: readonly Case[]): Life[] {
  const first = cover(working.map(setupOf), pairsOf);
  const lives = new Map<string, Life>(first.map((setup) => [titleOf(setup), { setup, events: [] }]));
  const candidates = working.map((one) => ({ one, title: titleOf(setupOf(one)), pairs: pairsOf(one) }));
  const open = new Set(candidates.flatMap(({ pairs }) => pairs));
  while (open.size > 0) {
    const scores = candidates.map(({ title, pairs }) => {
      const [gain, events] = [pairs.filter((pair) => open.has(pair)).length, lives.get(title)?.events.length];
      if (gain === 0 || events === MOST_EVENTS) return 0;
      return events === undefined ? gain : 100 * gain - events;
    });
    const { one, title, pairs } = candidates[scores.indexOf(Math.max(...scores))] as (typeof candidates)[number];
    lives.set(title, { setup: setupOf(one), events: [...(lives.get(title)?.events ?? []), one.event] });
    for (const pair of pairs) open.delete(pair);
  }
  return [...lives.values()].filter(({ events }) => events.length > 0);
}

/** Seed 0 keeps the table's order of events. */
export function planOf(seed: number): Plan {
  const { pick } = drawsOf(seed);
  const shuffled = pick(ALL, ALL.length);
  const obstaclesOf = (one: Case) => REFUSALS.filter((pairs) => appliesTo(pairs, Object.values(one)));
  // A second obstacle could hide the first.
  const hasOnly = (listed: Pairs, one: Case): boolean =>
    appliesTo(listed, Object.values(one)) &&
    obstaclesOf(one).length === 1 &&
    Object.values(one).filter((choice) => listed.those.includes(choice)).length === 1;
  const lives = livesOf(shuffled.filter((one) => obstaclesOf(one).length === 0));
  // A refusal changes nothing, so it can borrow a device.
  const kinds = new Set(lives.map(({ setup }) => kindOf(setup)));
  const borrowing = shuffled.filter((one) => kinds.has(kindOf(one)));
  const showing = (listed: Pairs): Case[] =>
    cover(
      [...borrowing, ...shuffled].filter((one) => hasOnly(listed, one)),
      (one) =>
        pairsOf(one).filter((pair) =>
          appliesTo({ these: listed.these, those: listed.those }, pair.split("+") as Choice[]),
        ),
    );
  return {
    events: seed === 0 ? CHOICES.event : pick(CHOICES.event, CHOICES.event.length),
    lives,
    refused: REFUSALS.flatMap(showing),
  };
}
