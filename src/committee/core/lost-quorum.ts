/** The refusal of a member that reaches too few others. */
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type NamedMember, memberNamed } from "./operator-name.js";

export const QUORUM_ADVICE =
  "Ask the operators to start these validators. If they run, check the network. `swarmkeep mesh status` shows the time left.";

/** Such a member cannot renew its instance lease. Clients need that code to repeat their request in a handover. */
export function quorumLost(missing: readonly NamedMember[]): SwarmkeepError {
  const which = missing.map(memberNamed).join(", ") || "empty seats";
  return new SwarmkeepError(`the mesh has lost its quorum; not ready: ${which}`, {
    kind: "network",
    code: "place-in-doubt",
    advice: QUORUM_ADVICE,
    details: { cause: "quorum" },
  });
}

export function isQuorumLost(error: unknown): boolean {
  return error instanceof SwarmkeepError && error.details["cause"] === "quorum";
}
