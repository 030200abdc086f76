/** States of a validator's instance lease, and all transitions between them (docs/protocol/http.md, section 2). */
import { type Clock, steadySeconds } from "../../../base/runtime/clock.js";

/**
 * The end of a lease on two clocks. The lease ends as soon as either clock reaches its value, because neither is safe
 * alone: the wall clock can be set back, and the monotonic clock stands still while the machine is suspended.
 */
interface LeaseEnd {
  /** The end on the wall clock, in milliseconds since 1970. */
  readonly until: number;
  /** The end on the monotonic clock (`steadySeconds`), in seconds from an arbitrary start. */
  readonly steadyUntil: number;
}

/** A rival's highest known claim, and when this process first saw it, by the clocks of `LeaseEnd`. */
interface RivalClaim {
  readonly number: number;
  readonly since: number;
  readonly steadySince: number;
}

/** Returns when a claim was first seen, in milliseconds since 1970, also if the wall clock was behind and has been set since. */
export function firstSeen({ since, steadySince }: RivalClaim, clock: Clock): number {
  return Math.max(since, clock.now() - Math.round(1000 * (steadySeconds(clock) - steadySince)));
}

export type LeaseState =
  /** This process has no lease, and asks the other members whether another process has signed. */
  | { readonly name: "querying" }
  /** Enough members accepted this process's claim. It may sign until the lease ends. */
  | ({ readonly name: "leased" } & LeaseEnd)
  /** This process must not sign. */
  | ({ readonly name: "disputed" } & RivalClaim);

interface Events {
  /** Another committee took office. */
  readonly termBegan: object;
  /** Enough members accepted a claim of this process. */
  readonly accepted: LeaseEnd;
  /** A member, or this process's folder, shows a claim of another process. */
  readonly contested: RivalClaim;
  /** Everything that the other process may have signed has expired. */
  readonly settled: object;
}

type Transitions<State> = { readonly [Name in keyof Events]: (state: State, event: Events[Name]) => LeaseState };

export const QUERYING: LeaseState = { name: "querying" };

const stay = (state: LeaseState): LeaseState => state;
const query = (): LeaseState => QUERYING;
const lease = (_: LeaseState, end: LeaseEnd): LeaseState => ({ name: "leased", ...end });
const dispute = (_: LeaseState, rival: RivalClaim): LeaseState => ({ name: "disputed", ...rival });

const TRANSITIONS: { readonly [State in LeaseState as State["name"]]: Transitions<State> } = {
  querying: { termBegan: stay, accepted: lease, contested: dispute, settled: stay },
  leased: { termBegan: stay, accepted: lease, contested: dispute, settled: stay },
  disputed: {
    // The rival has no key share for the new term unless it is still running, which the next query would reveal.
    termBegan: query,
    // Acceptances can arrive after another member has reported the rival's claim, and must not end the dispute.
    accepted: stay,
    contested: (state, rival) => (rival.number > state.number ? dispute(state, rival) : state),
    settled: query,
  },
};

/** Returns the state after an event; the same object if nothing changes. */
export function stateAfter<Name extends keyof Events>(state: LeaseState, name: Name, event: Events[Name]): LeaseState {
  return (TRANSITIONS[state.name] as Transitions<LeaseState>)[name](state, event);
}
