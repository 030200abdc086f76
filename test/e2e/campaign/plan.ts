/** Derives the faults of a campaign from its seed. The seed fixes kinds, sites and durations, but not the mesh's timing. */
import { seeded } from "../../base/crypto/ceremony-fixture.js";

export const SITES = [1, 2, 3, 4] as const;

/** The variants of each kind of fault; faults.ts implements them. */
export const VARIANTS = {
  kill: ["site", "validator", "bridge", "geth", "cometbft"],
  pause: ["site", "validator", "geth", "cometbft"],
  partition: ["from all", "from sites", "from one site"],
  /** Milliseconds in each direction. */
  delay: [150, 600, 2_000],
  "full disk": ["site"],
  /** Seconds ahead. */
  "wrong clock": [45, -45, 600, -600, 172_800, -172_800],
  "lost folder": ["site", "chain/data", "issued"],
  "lagging endpoint": ["frozen", "behind"],
  "lying endpoint": ["no logs", "no revocations", "false state"],
} as const;

/** An operator's work by docs/options/consortium-nodes.md, and the events that call for it. `operationsOf` orders them. */
interface Operations {
  pruning: "node";
  restart: "node";
  repair: "geth" | "--vote-from";
  replacement: "dead node";
  "new address": "site";
}
type Drawn = keyof typeof VARIANTS;
type Variants = { [K in Drawn]: (typeof VARIANTS)[K][number] } & Operations;

export type Kind = keyof Variants;
export type Variant<K extends Kind> = Variants[K];
export type Fault<K extends Kind = Kind> = {
  [One in K]: { readonly kind: One; readonly variant: Variant<One>; readonly site: number };
}[K];

/** Faults that are in force together, each on another site. The next round begins when all sites have recovered. */
export interface Round {
  readonly faults: readonly Fault[];
  readonly seconds: number;
  /** A further site, whose node is dead until the sites of the faults have recovered. */
  readonly down?: number;
}

/** Returns the rounds that each long campaign has once, in this order. All but the first meet a pruned chain. */
export function operationsOf(nextSite: () => number): Round[] {
  const alone = <K extends Kind>(kind: K, variant: Variant<K>): Round => ({
    faults: [{ kind, variant, site: nextSite() } as Fault],
    seconds: 5,
  });
  const withOneDown = (round: Round): Round => ({ ...round, down: ((round.faults[0]?.site ?? 0) % SITES.length) + 1 });
  return [
    alone("repair", "geth"),
    { faults: SITES.map((site) => ({ kind: "pruning", variant: "node", site })), seconds: 0 },
    alone("repair", "geth"),
    alone("lost folder", "chain/data"),
    withOneDown(alone("restart", "node")),
    withOneDown(alone("repair", "geth")),
    withOneDown(alone("repair", "--vote-from")),
    alone("replacement", "dead node"),
    alone("new address", "site"),
  ];
}

const KINDS = Object.keys(VARIANTS) as Drawn[];
/** A campaign with fewer faults has no operations. */
const LONG_CAMPAIGN = 50;
/** A long fault outlasts both the limit for requests and the lifetime of a head. */
const SECONDS = [5, 10, 42];
/** The numbers of faulty sites in consecutive rounds. */
const WIDTHS = [1, 1, 1, 1, 1, 1, 2, 4, 4];

export function planOf(seed: number, count: number): Round[] {
  const random = seeded(`campaign ${seed}`);
  const take = <T>(items: T[]): T => items.splice(Buffer.from(random(4)).readUInt32BE() % items.length, 1)[0] as T;
  const decks = new Map<string, unknown[]>();
  /** Draws each item once before any is repeated, so that a short campaign has them all. */
  const draw = <T>(name: string, items: readonly T[]): T => {
    if (!decks.get(name)?.length) decks.set(name, [...items]);
    return take(decks.get(name) as T[]);
  };
  const faultOf = (kind: Drawn, site: number, deck: string) =>
    ({ kind, site, variant: draw<unknown>(`${deck} ${kind}`, VARIANTS[kind]) }) as Fault;

  function single(): Round {
    const kind = draw("kind", KINDS);
    return { faults: [faultOf(kind, draw("site", SITES), "single")], seconds: draw(`seconds ${kind}`, SECONDS) };
  }

  function overlapping(width: number): Round {
    // Two lost folders need an operator's decision (docs/options/consortium-nodes.md), so service would not return unattended.
    const kinds = KINDS.filter((kind) => kind !== "lost folder");
    const sites = [...SITES];
    const next = () => faultOf(draw("overlapping kind", kinds), take(sites), "overlapping");
    const [first, hasOneCause] = [next(), draw("one cause", [true, false])];
    const others = Array.from({ length: width - 1 }, () => (hasOneCause ? { ...first, site: take(sites) } : next()));
    return { faults: [first, ...others], seconds: draw("seconds", SECONDS) };
  }

  const rounds: Round[] = [];
  const operations = count < LONG_CAMPAIGN ? [] : operationsOf(() => draw("operated site", SITES));
  for (let left = count - operations.flatMap(({ faults }) => faults).length; left > 0;) {
    const width = Math.min(draw("width", WIDTHS), left);
    rounds.push(width === 1 ? single() : overlapping(width));
    left -= width;
  }
  const step = Math.floor(rounds.length / (operations.length + 1)) + 1;
  for (const [i, round] of operations.entries()) rounds.splice((i + 1) * step, 0, round);
  return rounds;
}

export const describeFault = ({ kind, variant, site }: Fault): string => `${kind} (${variant}) at site ${site}`;
