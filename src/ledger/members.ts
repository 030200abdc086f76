/** The state of a validator candidate, and how each registry event changes it. */
import type { LedgerEvent, LedgerEventNamed, Plain } from "./events.js";

export type MemberState = "admitted" | "active" | "exiting" | "exited";

/** A candidate. Immutable: each event creates a new object. */
export interface Member {
  readonly account: string;
  readonly operator: string;
  readonly state: MemberState;
  /** Undefined until the candidate registers. */
  readonly contact: Contact | undefined;
  /** Wei. */
  readonly stake: bigint;
  /** Seconds since 1970 from which the stake can be withdrawn; 0 before exit. */
  readonly withdrawable: bigint;
  /** Seconds since 1970 from which it may leave jail; 0 if it is not jailed. */
  readonly jailedUntil: bigint;
}

/** Contact data of a member, as in the committee list. */
export interface Contact {
  readonly tlsPin: string;
  readonly endpoint: string;
  readonly scope: string;
  readonly blsKey: Plain<LedgerEventNamed<"ValidatorRegistered">["args"]["blsKey"]>;
}

export function newMember(account: string): Member {
  return { account, operator: "", state: "admitted", contact: undefined, stake: 0n, withdrawable: 0n, jailedUntil: 0n };
}

export function memberAfter(before: Member, event: Extract<LedgerEvent, { contract: "registry" }>): Member {
  switch (event.name) {
    case "ValidatorAdmitted":
      return { ...before, operator: event.args.operator };
    case "ValidatorRemoved":
      // Removal changes only a candidate that never registered: an active validator has just become `exiting` through
      // `ExitStarted`. Keep the `operator` field, which may identify a device that is revoked later.
      return before.state === "admitted" ? { ...before, state: "exited" } : before;
    case "ValidatorReinstated": {
      // An account that still has its stake is active again, and any other has to register.
      const state = before.state === "exiting" ? "active" : "admitted";
      return { ...before, state, operator: event.args.operator, withdrawable: 0n };
    }
    case "ValidatorRegistered": {
      const { blsKey, tlsPin, endpoint, scope, stake } = event.args;
      return { ...before, state: "active", contact: { blsKey, tlsPin, endpoint, scope }, stake };
    }
    case "ValidatorUpdated": {
      const { tlsPin, endpoint, scope } = event.args;
      if (before.contact === undefined) return before;
      return { ...before, contact: { ...before.contact, tlsPin, endpoint, scope } };
    }
    case "StakeAdded":
      return { ...before, stake: event.args.stake };
    case "ExitStarted":
      return { ...before, state: "exiting", withdrawable: event.args.withdrawable };
    case "StakeWithdrawn":
      return { ...before, state: "exited", stake: 0n };
    case "Slashed":
      return { ...before, stake: event.args.stake };
    case "Jailed":
      return { ...before, jailedUntil: event.args.until };
    case "Unjailed":
      return { ...before, jailedUntil: 0n };
    default:
      return before;
  }
}
