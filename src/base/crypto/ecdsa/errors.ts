/** Errors of threshold ECDSA. Bytes that are not a message of the protocol are a `Refusal` with the code `malformed`. */
import { SwarmkeepError, refused } from "../../statements/errors.js";
import type { Fault } from "./types.js";

/** A well-formed request that breaks a rule of the protocol. */
export function badRequest(problem: string): SwarmkeepError {
  return refused(
    "ecdsa-bad-request",
    `the request for threshold ECDSA is invalid: ${problem}`,
    "The sender has to follow docs/protocol/issuer.md, section 1, with the committee of the finalised ledger.",
  );
}

export function nonceGone(problem: string): SwarmkeepError {
  return refused("ecdsa-nonce-gone", `the dealing of this nonce ${problem}`, "Start again with a new signing request.");
}

export function tooManyOrders(limit: number, seconds: number): SwarmkeepError {
  return refused(
    "ecdsa-busy",
    `this caller has requested ${limit} signatures within ${seconds} s`,
    "Request fewer signatures, or wait until that interval has passed.",
    { limit },
  );
}

export function erased(): SwarmkeepError {
  return refused(
    "ecdsa-erased",
    "this member has erased its keys for this term of office",
    "Ask the committee that is in office.",
  );
}

/** Too few members remain for a signature or a key sharing, after those that failed during it were excluded. */
export class TooFewMembers extends SwarmkeepError {
  override readonly name = "TooFewMembers";
  readonly faults: readonly Fault[];

  constructor(needed: number, left: number, faults: readonly Fault[]) {
    const reasons = faults.map(({ seat, reason }) => `seat ${seat}: ${reason}`).join("; ");
    // The generator of docs/reference/errors.md needs the message and the code in one object literal.
    const { message, ...options } = {
      message: `threshold ECDSA needs ${needed} members, and ${left} can take part (${reasons})`,
      kind: "network",
      code: "ecdsa-too-few",
      advice: "Check the health of the named members, and try again.",
      details: { needed, left, seats: faults.map(({ seat }) => seat) },
      cause: faults.find(({ cause }) => cause !== undefined)?.cause,
    } as const;
    super(message, options);
    this.faults = faults;
  }
}
