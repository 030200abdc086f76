/**
 * Draws the sequence of a seed from the table. It depends on no answer of the programs, so it is the same for all their versions.
 *
 * Each seed has its own attackers and weights, and omits some events: faults that take several steps of one kind are rare among
 * uniformly drawn events. Each draw is named, so that a new event changes only the sequences in which it is drawn.
 * Every fifth seed has a transit key, and many restores: each version adds the work of two keys.
 */
import { signersOf } from "../../../../src/custody/core/plan.js";
import { seeded } from "../../../base/crypto/ceremony-fixture.js";
import {
  type Actor,
  type Attacker,
  DEALS_OF_LIARS,
  EVENTS,
  type Event,
  PARAMETERS,
  type Sequence,
  type Setting,
  type Step,
  type Values,
} from "./steps.js";
import { type State, outcomeOf } from "./table.js";

const ATTACKS = new Set<Event>(["deal", "finish", "forge"]);
/** Events that a thief can cause as the client, and that other attackers try. */
const OF_CLIENT = new Set<Event>(["refresh", "cancel", "demand"]);
/** Events that can take place while a custodian is away. The others wait for all custodians. */
const WHILE_AWAY = new Set<Event>([...ATTACKS, "refresh", "agent", "restart", "restore", "steal"]);
/** Events that no seed omits, since they lead back to `active` or take several steps to prepare. */
const WEIGHTS: Partial<Record<Event, number>> = {
  create: 1,
  list: 3,
  complete: 4,
  repair: 2,
  restart: 4,
  month: 1,
  steal: 8,
  deal: 4,
  finish: 4,
  forge: 2,
};

/** Facts besides the state on which events depend. */
interface Situation {
  readonly state: State;
  readonly hasMesh: boolean;
  /** Whether a custodian has crashed. */
  readonly isAway: boolean;
  readonly hasBackup: boolean;
  /** Whether a thief has the client that is the customer. */
  readonly isStolen: boolean;
  readonly hasFormer: boolean;
  /** One entry for each version that an attacker has tried to deal, and not to finish. */
  readonly withheld: readonly Actor[];
}

class Draws {
  readonly #seed: number;

  constructor(seed: number) {
    this.#seed = seed;
  }

  /** Between 0 and 1, both excluded. */
  fraction(name: string): number {
    return (Buffer.from(seeded(`${this.#seed} ${name}`)(4)).readUInt32BE() + 0.5) / 2 ** 32;
  }

  among<const T>(name: string, values: readonly T[]): T {
    return values[Math.floor(this.fraction(name) * values.length)] as T;
  }
}

/** @param length steps that are drawn; those of `closing` follow */
export function sequenceOf(seed: number, length: number): Sequence {
  const draws = new Draws(seed);
  const cast = draws.among<readonly Attacker[]>("cast", [
    [],
    ["thief"],
    ["neighbour"],
    ["liar"],
    ["thief", "neighbour", "liar"],
  ]);
  const setting = settingOf(draws, cast, seed % 5 === 4);
  const steps: Step[] = [];
  let now: Situation = {
    state: "none",
    hasMesh: setting.mesh === "first",
    isAway: false,
    hasBackup: false,
    isStolen: false,
    hasFormer: false,
    withheld: [],
  };
  const take = (event: Event, by: Actor): void => {
    const step = stepOf(now, event, by, (name, values) => draws.among(`${steps.length} ${name}`, values));
    steps.push(step);
    now = situationAfter(now, step);
  };
  while (steps.length < length) {
    // The shortest of exponentially distributed times selects each candidate in proportion to its weight.
    const [first] = candidatesIn(now, setting, cast)
      .map(([event, by]) => {
        const time =
          -Math.log(draws.fraction(`${steps.length} ${event} ${by}`)) / weightOf(draws, setting, now, event, by);
        return { event, by, time };
      })
      .toSorted((a, b) => a.time - b.time);
    if (first === undefined) throw new Error(`no event applies in the state ${now.state}`);
    take(first.event, first.by);
  }
  for (const [event, by = "owner"] of closing(() => now)) take(event, by);
  return { seed, setting, steps };
}

function settingOf(draws: Draws, cast: readonly Attacker[], transit: boolean): Setting {
  // Mostly the smallest key: the work of a run grows with the square of its custodians.
  const [threshold, custodians] = draws.among("shares", [
    [2, 3],
    [2, 3],
    [2, 3],
    [2, 3],
    [2, 3],
    [2, 4],
    [3, 4],
    [3, 5],
  ]);
  const kind = draws.among("kind", ["ed25519", "ed25519", "p256", "secp256k1"] as const);
  return {
    kind: transit || signersOf({ kind, threshold }) > custodians ? "ed25519" : kind,
    threshold,
    custodians,
    liars: cast.includes("liar") ? threshold - 1 : 0,
    mandate: draws.among("mandate", [true, true, true, false]),
    transit,
    mesh: draws.among("mesh", ["never", "never", "first", "first", "later"]),
    agent: draws.among("agent", ["always", "sometimes"]),
  };
}

function candidatesIn(now: Situation, setting: Setting, cast: readonly Attacker[]): (readonly [Event, Actor])[] {
  const attackers: Attacker[] = [
    ...cast.filter((one) => one !== "thief" || now.isStolen),
    ...(now.hasFormer ? (["former"] as const) : []),
  ];
  const isPossible: Partial<Record<Event, boolean>> = {
    list: setting.mesh === "later" && !now.hasMesh,
    agent: setting.agent === "sometimes",
    restart: now.isAway,
    restore: now.hasBackup || setting.transit,
    "add-version": setting.transit,
    steal: cast.includes("thief") && !now.isStolen,
  };
  const actorsOf = (event: Event): readonly Actor[] => {
    if (event === "steal") return ["thief"];
    if (event === "finish") return attackers.filter((one) => now.withheld.includes(one));
    if (ATTACKS.has(event)) return attackers;
    return OF_CLIENT.has(event) ? ["owner", ...attackers] : ["owner"];
  };
  return EVENTS.filter((event) => outcomeOf(now.state, event) !== undefined && isPossible[event] !== false)
    .filter((event) => !now.isAway || WHILE_AWAY.has(event))
    .flatMap((event) => actorsOf(event).map((by) => [event, by] as const));
}

function weightOf(draws: Draws, setting: Setting, now: Situation, event: Event, by: Actor): number {
  const drawn = WEIGHTS[event] ?? draws.among(`weight ${event}`, [1e-6, 1e-6, 0.5, 2]);
  if (setting.transit && ["add-version", "backup", "restore"].includes(event)) return event === "restore" ? 3 : 2;
  // A thief is noticed, and dishonest custodians wait for a failure, which lets them deal.
  if (event === "approve-handover" && now.isStolen) return 3;
  if (event === "fail") return setting.liars > 0 ? 5 : Math.max(drawn, 1);
  // It ends the life of the key, and all that attackers have prepared.
  if (event === "approve-deletion") return drawn / 4;
  if (event === "deal" && by === "liar") return now.state === "repairing" ? 2 * drawn : drawn / 4;
  if (event === "deal" && by !== "thief") return drawn / 4;
  return OF_CLIENT.has(event) && by !== "owner" ? drawn / 2 : drawn;
}

function stepOf(
  now: Situation,
  event: Event,
  by: Actor,
  draw: (name: string, values: readonly unknown[]) => unknown,
): Step {
  const parameters = event === "deal" && by === "liar" ? DEALS_OF_LIARS : PARAMETERS[event];
  const values = Object.fromEntries(
    Object.entries<readonly unknown[]>(parameters).map(([name, all]) => [name, draw(name, all)]),
  );
  const isOutsider = OF_CLIENT.has(event) && by !== "owner" && by !== "thief";
  const outcome = isOutsider ? now.state : outcomeOf(now.state, event);
  if (outcome === undefined) throw new Error(`the event ${event} does not apply in the state ${now.state}`);
  const isRefused = outcome === "refused" || (event === "refresh" && now.isAway);
  return { event, by, values, before: now.state, after: outcome === "refused" ? now.state : outcome, isRefused };
}

function situationAfter(before: Situation, { event, by, values, after: state }: Step): Situation {
  const now = { ...before, state };
  if (event === "list") return { ...now, hasMesh: true, hasBackup: false };
  if (event === "create") return { ...now, hasBackup: false };
  if (event === "crash" || event === "restart") return { ...now, isAway: event === "crash" };
  if (event === "backup") return { ...now, hasBackup: true };
  if (event === "steal") return { ...now, isStolen: true };
  if (event === "deal") {
    const { versions, first } = values as Values<"deal">;
    const length = first === "finished" ? versions - 1 : versions;
    return { ...now, withheld: [...now.withheld, ...Array.from({ length }, () => by)] };
  }
  if (event === "finish") return { ...now, withheld: now.withheld.toSpliced(now.withheld.indexOf(by), 1) };
  if (event !== "complete" || before.state !== "handover") return now;
  const withheld = now.withheld.map((one) => (one === "thief" ? "former" : one));
  return { ...now, hasBackup: false, isStolen: false, hasFormer: now.hasFormer || now.isStolen, withheld };
}

/** Steps after which a key that was only frozen would show it: the owner ends all requests, replaces a stolen client, and refreshes. */
function* closing(now: () => Situation): Generator<readonly [Event, Actor?]> {
  if (now().isAway) yield ["restart"];
  if (now().state === "repairing") yield ["repair"];
  if (now().state === "deleting") yield ["month"];
  if (now().state === "deleted") yield ["create"];
  if (now().isStolen && now().state !== "handover") yield ["approve-handover"];
  if (now().state !== "active") yield ["complete"];
  for (const by of new Set(now().withheld)) yield ["finish", by];
  yield ["month"];
  yield ["agent"];
  yield ["refresh"];
}
