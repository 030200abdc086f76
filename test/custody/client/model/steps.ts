/** The events of the model with their parameters, and how a step is printed. */
import type { State } from "./table.js";

/** `former`: the thief after a handover, with all clients that were replaced. `liar`: the dishonest custodians together. */
export type Attacker = "thief" | "former" | "neighbour" | "liar";
export type Actor = "owner" | Attacker;

/** Numbers select among what exists at that step, modulo its count. */
const INDEXES = [0, 1, 2, 3, 4, 5] as const;
/** Writes and requests after which a command is killed. */
const KILLS = ["never", "never", "never", "never", "never", "never", 0, 1, 2, 4, 5, 6, 7, 9] as const;

/** The custodians that get a request, counted from the one at `place`. */
const REACH = ["all", "all", "one", "half", "all-but-one"] as const;
/** A request of a thief in the middle of a handover. */
const MOVES = ["nothing", "demand", "demand", "cancel", "finish", "finish"] as const;

/** The values of each parameter. One that stands more than once is drawn more often. */
export const PARAMETERS = {
  create: { killed: KILLS },
  list: {},
  refresh: { killed: KILLS },
  "add-version": {},
  "approve-change": { of: ["policy", "custodian", "standby", "mandate"], place: INDEXES },
  "approve-handover": {
    of: ["client", "client", "custodian", "standby"],
    place: INDEXES,
    /** Who votes besides the first recovery file. A thief votes only at the custodians of `to`. */
    with: ["file", "client", "client", "thief"],
    to: REACH,
  },
  /** A thief makes two moves after the new client's version is stored, and before it is finished. At that point of any
   * other change, it has a refresh stored that has the change's number and nonce. */
  complete: { killed: KILLS, first: MOVES, second: MOVES, to: REACH, place: INDEXES },
  "approve-deletion": {},
  cancel: {},
  veto: {},
  /** `to` applies during a handover. In other states, all custodians get the requests. */
  demand: { to: REACH, place: INDEXES },
  fail: {
    cause: ["revoked", "revoked", "revoked", "silent", "lie", "outdated"],
    place: INDEXES,
    /** What a dishonest custodian of an unlisted key withholds from its peers before it fails. */
    withholds: ["nothing", "refresh"],
  },
  repair: {
    /** `outage`: afterwards, a thief finishes its withheld version while the replaced custodian and another are away. */
    next: ["nothing", "outage"],
    place: INDEXES,
    /** `occupy`: beforehand, a thief tries to have a chain of its own repairs stored at the standby. */
    thief: ["nothing", "occupy"],
  },
  month: {},
  agent: {},
  crash: { place: INDEXES },
  restart: { from: ["disk", "backup"] },
  backup: {},
  /** `first` is the folder as `keys init` has left it. Numbers count back from the newest backup. */
  restore: { age: [0, 0, 1, 2, "first", "first"] },
  steal: {},
  deal: {
    versions: [1, 2, 2],
    /** A second version follows the first, or is its rival. */
    as: ["chain", "rivals"],
    terms: ["same", "same", "same", "same", "mandated", "own"],
    nonce: ["customer", "custodian"],
    /** Whether the first version is finished at once. */
    first: ["withheld", "withheld", "finished"],
    /** The custodians that are asked to store a version. */
    stored: ["all", "all", "all", "one", "half"],
    place: INDEXES,
  },
  finish: { which: ["oldest", "oldest", "newest"], to: ["all", "all", "all", "one", "all-but-one"], place: INDEXES },
  forge: {
    key: ["owner", "owner", "neighbour"],
    customer: ["own", "own", "victim"],
    version: ["first", "next", "last"],
    /** Where the record names the real custodians. */
    as: ["standby", "standby", "absent"],
  },
} as const;

/** Dishonest custodians mostly deal what a mandate can permit. */
export const DEALS_OF_LIARS = {
  ...PARAMETERS.deal,
  as: ["rivals", "rivals", "rivals", "rivals", "rivals", "chain"],
  terms: ["mandated", "mandated", "mandated", "mandated", "same", "own"],
  nonce: ["custodian", "custodian", "custodian", "custodian", "custodian", "customer"],
  first: ["withheld", "finished"],
  stored: ["all"],
} as const;

export type Event = keyof typeof PARAMETERS;
export const EVENTS = Object.keys(PARAMETERS) as Event[];

export type Values<E extends Event> = {
  readonly [P in keyof (typeof PARAMETERS)[E]]: (typeof PARAMETERS)[E][P] extends readonly (infer V)[] ? V : never;
};

export interface Step<E extends Event = Event> {
  readonly event: E;
  readonly by: Actor;
  readonly values: Values<E>;
  readonly before: State;
  readonly after: State;
  /** Whether the event has to fail. */
  readonly isRefused: boolean;
}

/** The circumstances of a run. */
export interface Setting {
  /** Of the owner's key. */
  readonly kind: "ed25519" | "p256" | "secp256k1";
  readonly threshold: number;
  readonly custodians: number;
  /** Dishonest custodians, fewer than the threshold. They have the first places of the key. */
  readonly liars: number;
  readonly mandate: boolean;
  /** Whether the key gets versions of the transit API. */
  readonly transit: boolean;
  /** When the client gets a mesh, whose ledger lists its keys. */
  readonly mesh: "never" | "first" | "later";
  /** Whether the agent looks after every step, or only in steps of its own. */
  readonly agent: "always" | "sometimes";
}

export interface Sequence {
  readonly seed: number;
  readonly setting: Setting;
  readonly steps: readonly Step[];
}

export function describeValues(values: object): string {
  return Object.entries(values)
    .map(([name, value]) => `${name}=${String(value)}`)
    .join(" ");
}

export function describeStep({ event, by, values, after, isRefused }: Step): string {
  return `${`${by} ${event} ${describeValues(values)}`.trim()} -> ${isRefused ? "refused" : after}`;
}
