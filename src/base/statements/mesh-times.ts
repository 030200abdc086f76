/**
 * Checks a mesh's timing parameters against the speed of its chain (docs/protocol/times.md). Members act only on
 * finalised blocks, so every response is delayed by the chain's finality time. If a phase is shorter than that, every
 * honest member is late and gets slashed. This module performs no I/O.
 */

/** Speed of a chain, in seconds. */
export interface ChainPace {
  /** The interval between blocks. */
  readonly blockSeconds: number;
  /** Maximum time from a block until members consider it final. */
  readonly finalitySeconds: number;
}

/** Genesis parameters that depend on each other, in seconds. */
export interface MeshTimes {
  readonly phaseSeconds: number;
  readonly tickSeconds: number;
  readonly headSeconds: number;
  readonly headLifetimeSeconds: number;
  readonly unbondingSeconds: number;
  readonly recoverySeconds: number;
  /** 0: the first committee is permanent. */
  readonly epochSeconds: number;
  readonly probationSeconds: number;
  /** The length of a new committee's probation, counted in heads rather than seconds. */
  readonly probationHeads: number;
}

export interface TimeBound {
  readonly parameter:
    "phaseSeconds" | "headLifetimeSeconds" | "probationSeconds" | "recoverySeconds" | "unbondingSeconds";
  readonly least: number;
  /** Describes what must fit into this time, for error messages. */
  readonly what: string;
}

/** Phases of a key ceremony that have a deadline. */
const PHASES = 4;
/**
 * A member's response to a final event is assumed to need this many blocks to be mined, and at least
 * `LEAST_ANSWER_SECONDS`.
 */
const BLOCKS_TO_ANSWER = 2;
const LEAST_ANSWER_SECONDS = 2;
/** Time for operators to approve a statement. */
const DAY = 86_400;

/** Returns the maximum time in seconds from an event to the block with a member's response; 0 without a chain. */
function answerSeconds(pace: ChainPace | undefined): number {
  if (pace === undefined) return 0;
  return pace.finalitySeconds + Math.max(BLOCKS_TO_ANSWER * pace.blockSeconds, LEAST_ANSWER_SECONDS);
}

/**
 * Returns each timing parameter's minimum, given the other parameters. No minimum depends on a parameter that comes
 * later in the result.
 * @param pace the chain's speed. Without it, only the contract's rules apply (contracts/libraries/GenesisRules.sol)
 */
export function timeBounds(times: MeshTimes, pace?: ChainPace): readonly TimeBound[] {
  const { phaseSeconds, headSeconds, headLifetimeSeconds, epochSeconds, probationHeads, probationSeconds } = times;
  const answer = answerSeconds(pace);
  // Allow one extra tick, because a head that is still unsigned is superseded by the next tick's head.
  const headAnswer = pace === undefined ? 0 : times.tickSeconds + answer;
  const bounds: readonly (TimeBound | undefined)[] = [
    {
      parameter: "phaseSeconds",
      least: 2 * answer,
      what: "two responses to final blocks: acknowledgements, and the activation that counts them",
    },
    {
      parameter: "headLifetimeSeconds",
      least: headSeconds + headAnswer,
      what: "the time until the next head is final, signed and distributed",
    },
    epochSeconds === 0
      ? undefined
      : {
          parameter: "probationSeconds",
          least: probationHeads * headSeconds + Math.max(phaseSeconds, headAnswer),
          what: "the heads of a probation and a phase",
        },
    {
      parameter: "recoverySeconds",
      least: 2 * answer,
      what: "the time in which members see a request and cancel it",
    },
    {
      parameter: "unbondingSeconds",
      least: PHASES * (phaseSeconds + answer) + headLifetimeSeconds + probationSeconds + 1,
      what: "four phases, a head's lifetime and a probation",
    },
  ];
  return bounds.filter((bound) => bound !== undefined).map((bound) => ({ ...bound, least: Math.ceil(bound.least) }));
}

/** Returns the minimums that `times` violate. */
export function brokenBounds(times: MeshTimes, pace?: ChainPace): readonly TimeBound[] {
  return timeBounds(times, pace).filter(({ parameter, least }) => times[parameter] < least);
}

/**
 * Raises the timing parameters that are too short for the chain, with a margin for slower finality and a failed head.
 */
export function fittingTimes<T extends MeshTimes>(times: T, pace: ChainPace): T {
  const reserved = (parameter: TimeBound["parameter"], least: number): number => {
    if (parameter === "phaseSeconds") return 1.25 * least;
    if (parameter === "headLifetimeSeconds") return 2 * (times.headSeconds + answerSeconds(pace));
    return parameter === "recoverySeconds" ? Math.max(DAY, least) : least;
  };
  let fitting = times;
  for (;;) {
    const [first] = brokenBounds(fitting, pace);
    if (first === undefined) return fitting;
    const { parameter, least } = first;
    fitting = { ...fitting, [parameter]: roundedUp(Math.max(least, reserved(parameter, least))) };
  }
}

/** The parameters that divide a list's lifetime into the freshness limit and the outage budget. */
export type ListTimes = Readonly<Record<"phaseSeconds" | "headSeconds" | "headLifetimeSeconds", number | bigint>>;

/** The freshness limit of the preset for a local chain. */
const LEAST_FRESHNESS_SECONDS = 40;

/**
 * Neither the contracts nor a list have a field for the outage budget, so the last digit of the lifetime marks one. It
 * also gives agents, which do not read the ledger, the freshness limit of each preset. Digit 1 has the usual limit, since
 * it is the likeliest to be chosen by accident.
 */
const MARKS = [
  { digit: 4, freshness: LEAST_FRESHNESS_SECONDS },
  { digit: 1, freshness: 1_800 },
  { digit: 2, freshness: 3_600 },
  { digit: 3, freshness: 4_900 },
] as const;

function markOf(lifetime: number): (typeof MARKS)[number] | undefined {
  return MARKS.find(({ digit }) => digit === lifetime % 10);
}

/** Returns the lifetime that lists need without an outage. It inverts `fittingTimes`, so each preset gets its own. */
function neededLifetime(times: ListTimes): number {
  const [head, answer] = [Number(times.headSeconds), Number(times.phaseSeconds) / 2.5];
  return Math.max(LEAST_FRESHNESS_SECONDS, 3 * head, roundedUp(2 * (head + answer)));
}

/**
 * Returns the freshness limit: the greatest age of a list, or of a view of the ledger, while the mesh works. Every wait
 * and tolerance that must not grow with the outage budget takes this time. It is 0 before the genesis is known.
 */
export function freshnessSeconds(times: ListTimes | undefined): number {
  if (times === undefined) return 0;
  const lifetime = Number(times.headLifetimeSeconds);
  return markOf(lifetime) ? Math.min(lifetime, neededLifetime(times)) : lifetime;
}

/** Returns the outage budget: the time that a list has left at the freshness limit, less its mark. The presets have 0. */
export function outageBudgetSeconds(times: ListTimes): number {
  const lifetime = Number(times.headLifetimeSeconds);
  return Math.max(0, lifetime - (markOf(lifetime)?.digit ?? 0) - freshnessSeconds(times));
}

/** Returns the freshness limit that a list states. It can differ from that of a mesh whose times are not a preset's. */
export function freshnessOfList({ issued, expires }: { readonly issued: number; readonly expires: number }): number {
  const lifetime = expires - issued;
  return Math.min(lifetime, markOf(lifetime)?.freshness ?? lifetime);
}

/** Returns whether half of a list's freshness limit is over. A newer list usually exists by then. */
export function isListOverdue(list: Parameters<typeof freshnessOfList>[0], now: number): boolean {
  return now >= list.issued + freshnessOfList(list) / 2;
}

/** Returns whether a list is meant to be used through an outage. */
export function hasOutageBudget(list: Parameters<typeof freshnessOfList>[0]): boolean {
  return freshnessOfList(list) < list.expires - list.issued;
}

/** Clients may use up a fifth of the outage budget between two checks. Checks more often than hourly are not worth it. */
const CLIENT_LAG = { divisor: 5, leastSeconds: 3_600 } as const;

/** Returns how far the list of a device of the profile `client` may lag behind this one; 0 if it waits for changes. */
export function clientLagSeconds(list: Parameters<typeof freshnessOfList>[0]): number {
  const lag = Math.floor((list.expires - list.issued - freshnessOfList(list)) / CLIENT_LAG.divisor);
  return lag < CLIENT_LAG.leastSeconds ? 0 : lag;
}

/** Returns whether a list is of a mesh on one machine, whose clients are so few that all of them wait for changes. */
export function isLocalList(list: Parameters<typeof freshnessOfList>[0]): boolean {
  return freshnessOfList(list) <= LEAST_FRESHNESS_SECONDS;
}

/** Returns the outage that every device survives: the budget, less the part that a client may have used up. */
export function survivedSeconds(times: ListTimes): number {
  const lag = clientLagSeconds({ issued: 0, expires: Number(times.headLifetimeSeconds) });
  return Math.max(0, outageBudgetSeconds(times) - lag);
}

/** Returns the parameters with the smallest budget under which every device survives this outage. */
export function survivingOutage<T extends MeshTimes>(times: T, outageSeconds: number): T {
  for (let budget = outageSeconds; ;) {
    const next = withOutageBudget(times, budget);
    const missing = outageSeconds - survivedSeconds(next);
    if (missing <= 0) return next;
    budget += missing;
  }
}

/** Returns the parameters with this outage budget, or up to 9 s more. Unbonding grows as much as the lists' lifetime. */
export function withOutageBudget<T extends MeshTimes>(times: T, budgetSeconds: number): T {
  const needed = neededLifetime(times);
  const { digit } = MARKS.find(({ freshness }) => freshness >= needed) ?? MARKS[3];
  const headLifetimeSeconds = 10 * Math.ceil((needed + budgetSeconds) / 10) + digit;
  const growth = Math.max(0, headLifetimeSeconds - times.headLifetimeSeconds);
  return { ...times, headLifetimeSeconds, unbondingSeconds: times.unbondingSeconds + growth };
}

type IdleTimes = Readonly<
  Record<
    "finalityBlocks" | "tickSeconds" | "phaseSeconds" | "recoverySeconds" | "headSeconds" | "headLifetimeSeconds",
    number | bigint
  >
>;
/** An idle consortium's time lags by up to 15 s, which must be a small part of any deadline. */
const IDLE_DEADLINE_SECONDS = 120;
/** The next tick must fall into the blocks that follow a transaction at the normal pace. */
const IDLE_TICK_SECONDS = 10;

/** Returns whether a mesh's parameters, if known, let a consortium's ledger wait between empty blocks. */
export function suitsIdleChain(times: IdleTimes | undefined): boolean {
  if (times === undefined || Number(times.finalityBlocks) > 0 || times.tickSeconds > IDLE_TICK_SECONDS) return false;
  const headOverlap = freshnessSeconds(times) - Number(times.headSeconds);
  return [times.phaseSeconds, times.recoverySeconds, headOverlap].every((time) => time >= IDLE_DEADLINE_SECONDS);
}

/** Rounds up to two significant digits. */
function roundedUp(seconds: number): number {
  const step = 10 ** Math.max(0, Math.ceil(seconds).toString().length - 2);
  return Math.ceil(seconds / step) * step;
}
