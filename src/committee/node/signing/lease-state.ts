/** States of a validator's instance lease, and all transitions between them (docs/protocol.md, section 9.1). */

export type LeaseState =
  /** It has no lease, and asks the other members whether another process has signed. */
  | { readonly name: "querying" }
  /** Enough members accepted its claim. It may sign until this time, in milliseconds. */
  | { readonly name: "leased"; readonly until: number }
  /** Another process has claimed `number`, the highest one seen; `since` is when that was seen. It signs nothing. */
  | { readonly name: "disputed"; readonly number: number; readonly since: number };

interface Events {
  /** Another committee took office. */
  readonly termBegan: object;
  /** Enough members accepted a claim of this process. */
  readonly accepted: { readonly until: number };
  /** A member, or this process's folder, shows a claim of another process. */
  readonly contested: { readonly number: number; readonly since: number };
  /** Everything that the other process may have signed has expired. */
  readonly settled: object;
}

type Transitions<State> = { readonly [Name in keyof Events]: (state: State, event: Events[Name]) => LeaseState };

export const QUERYING: LeaseState = { name: "querying" };

const stay = (state: LeaseState): LeaseState => state;
const query = (): LeaseState => QUERYING;
const lease = (_: LeaseState, { until }: Events["accepted"]): LeaseState => ({ name: "leased", until });
const dispute = (_: LeaseState, rival: Events["contested"]): LeaseState => ({ name: "disputed", ...rival });

const TRANSITIONS: { readonly [State in LeaseState as State["name"]]: Transitions<State> } = {
  querying: { termBegan: stay, accepted: lease, contested: dispute, settled: stay },
  leased: { termBegan: stay, accepted: lease, contested: dispute, settled: stay },
  disputed: {
    // The other process has no share of the new term, unless it takes part too, which the query shows.
    termBegan: query,
    // The answers to a claim may arrive after another member has shown the rival's.
    accepted: stay,
    contested: (state, rival) => (rival.number > state.number ? dispute(state, rival) : state),
    settled: query,
  },
};

/** Returns the state after an event; the same object if nothing changes. */
export function stateAfter<Name extends keyof Events>(state: LeaseState, name: Name, event: Events[Name]): LeaseState {
  return (TRANSITIONS[state.name] as Transitions<LeaseState>)[name](state, event);
}
