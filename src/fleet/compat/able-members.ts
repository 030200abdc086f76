/** Keeps a registrar from choosing a setting that a committee with members of Swarmkeep 0.4.0 or earlier cannot apply. */
import { CAPABILITIES, type ReportedCapability } from "../../base/compat/capabilities.js";
import { supports } from "../../base/compat/peer.js";
import { refused } from "../../base/statements/errors.js";
import type { Validators } from "../../ca/client/swarm-signature.js";

/** Returns each member's answer, in the order of `members`; undefined if it gives none. */
function answersOf(validators: Validators, need: ReportedCapability): Promise<(boolean | undefined)[]> {
  return Promise.all(
    validators.members.map((member) =>
      supports(
        async (path, limits) => (await validators.client(member).request({ method: "GET", path, ...limits })).body,
        [need],
      ).catch(() => undefined),
    ),
  );
}

/** Returns whether t members report a capability, for a request that also works without it. */
export async function areMembersAble(validators: Validators, need: ReportedCapability): Promise<boolean> {
  return (await answersOf(validators, need)).filter(Boolean).length >= validators.quorum.t;
}

/**
 * Resolves unless so many members deny a capability that no quorum has it. A member that does not answer is left to the
 * upload that follows. @throws SwarmkeepError `members-outdated`
 */
export async function expectMembersAble(validators: Validators, need: ReportedCapability): Promise<void> {
  const { members, quorum } = validators;
  const able = await answersOf(validators, need);
  const seats = members.filter((_, i) => able[i] === false).map(({ seat }) => seat);
  if (seats.length <= quorum.n - quorum.t) return;
  throw refused(
    "members-outdated",
    `the committee has members of an earlier version, which does not know ${CAPABILITIES[need].what} (seats: ${seats.join(", ")})`,
    "Ask the operators of these validators to update them. Nothing was changed.",
  );
}
