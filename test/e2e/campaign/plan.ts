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

export type Kind = keyof typeof VARIANTS;
export type Variant<K extends Kind> = (typeof VARIANTS)[K][number];
export type Fault<K extends Kind = Kind> = {
  [One in K]: { readonly kind: One; readonly variant: Variant<One>; readonly site: number };
}[K];

/** Faults that are in force together, each on another site. The next round begins when all sites have recovered. */
export interface Round {
  readonly faults: readonly Fault[];
  readonly seconds: number;
}

const KINDS = Object.keys(VARIANTS) as Kind[];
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
  const faultOf = (kind: Kind, site: number, deck: string) =>
    ({ kind, site, variant: draw<unknown>(`${deck} ${kind}`, VARIANTS[kind]) }) as Fault;

  function single(): Round {
    const kind = draw("kind", KINDS);
    return { faults: [faultOf(kind, draw("site", SITES), "single")], seconds: draw(`seconds ${kind}`, SECONDS) };
  }

  function overlapping(width: number): Round {
    // Two lost folders need an operator's decision (docs/operate/consortium.md), so service would not return unattended.
    const kinds = KINDS.filter((kind) => kind !== "lost folder");
    const sites = [...SITES];
    const next = () => faultOf(draw("overlapping kind", kinds), take(sites), "overlapping");
    const [first, hasOneCause] = [next(), draw("one cause", [true, false])];
    const others = Array.from({ length: width - 1 }, () => (hasOneCause ? { ...first, site: take(sites) } : next()));
    return { faults: [first, ...others], seconds: draw("seconds", SECONDS) };
  }

  const rounds: Round[] = [];
  for (let left = count; left > 0;) {
    const width = Math.min(draw("width", WIDTHS), left);
    rounds.push(width === 1 ? single() : overlapping(width));
    left -= width;
  }
  return rounds;
}

export const describeFault = ({ kind, variant, site }: Fault): string => `${kind} (${variant}) at site ${site}`;
