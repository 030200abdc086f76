/** Refusals that concern the P-256 issuer's key. */
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";

/**
 * Returns the temporary error for key material that has not arrived yet.
 * @param lacking completes "this validator has no ..."
 */
export function keyPending(lacking: string): SwarmkeepError {
  return new SwarmkeepError(`this validator has no ${lacking}`, {
    kind: "network",
    code: "issuer-key-pending",
    advice:
      "Try again in a minute, or ask another validator: each new committee takes over the P-256 issuer's key first.",
  });
}

export function uncertified(number: number | undefined): SwarmkeepError {
  return refused(
    "issuer-uncertified",
    `this validator's issuer chain has no valid certificate for this key of P-256 issuer ${number ?? "of the mesh"}`,
    "Ask the founder to finish `swarmkeep mesh issuer add` or `renew`.",
    { number },
  );
}

export function wrongOrder(problem: string): SwarmkeepError {
  return refused(
    "issuer-order",
    `the request concerning the P-256 issuer's key is refused: ${problem}`,
    "Read the ledger and the issuer chain again: the sender or this validator is behind.",
  );
}

export function unconfirmedTermKey(seat: number): SwarmkeepError {
  return refused(
    "issuer-term-key",
    `the validator at the registered address of seat ${seat} has not confirmed its term key in this order`,
    "Run that validator only at its registered address, with that port open, and try again.",
    { seat },
  );
}

export function openAdmission(): SwarmkeepError {
  return refused(
    "issuer-open-admission",
    "this mesh admits any account that stakes, and f + 1 of its members could compute the P-256 issuer's key",
    "Use the Ed25519 issuer, or a mesh with permissioned admission.",
  );
}
