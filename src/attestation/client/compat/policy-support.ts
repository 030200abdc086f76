/** Keeps a registrar from setting a policy that members of older versions cannot apply. */
import type { Validators } from "../../../ca/client/swarm-signature.js";
import { committeeOutdated, revisionOf } from "../../core/compat/member-revision.js";
import { laterParts, revisionOfPolicy } from "../../evidence/compat/revision.js";
import type { AttestationPolicy } from "../../evidence/policy.js";

/**
 * Checks that enough members support the policy; otherwise devices would miss their deadlines. Members with older
 * appraisal rules count among the f that may fail.
 * @throws SwarmkeepError `committee-outdated`
 */
export async function expectCommitteeJudges(
  committee: Pick<Validators, "members" | "client" | "quorum">,
  policy: AttestationPolicy,
): Promise<void> {
  const revisions = await Promise.all(
    committee.members.map((member) =>
      revisionOf(
        async (path, limits) => (await committee.client(member).request({ method: "GET", path, ...limits })).body,
      ),
    ),
  );
  const able = revisions.filter((revision = 0) => revision >= revisionOfPolicy(policy)).length;
  const { n, f } = committee.quorum;
  if (able < n - f) throw committeeOutdated(`a policy with ${laterParts(policy).join(", ")}`, able, n - f);
}
