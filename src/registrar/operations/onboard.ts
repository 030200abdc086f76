/** Adds devices to a named fleet, and returns their join tokens. */
import { planOnboarding } from "../onboarding/plan.js";
import { onboardPlanned } from "../onboarding/steps.js";
import type { RegistrarSession } from "../session.js";
import type { OnboardRequest, OnboardResult } from "./onboard-types.js";

/**
 * Does the work of `swarmkeep fleet add`: registers the devices that the fleet lacks, and returns a token for
 * `joinDevice` for each given device. The first call creates a tightened fleet without the join method csr. A repeated
 * call completes an interrupted one, and otherwise returns the same tokens.
 * @throws SwarmkeepError `bad-inventory`, `similar-serial`, `label-moved`, `bad-name`, `batch-exists`, `batch-missing`,
 *   `unknown-fleet`, `no-such-device`, `revoked`, `too-few-validators`, `bad-profile`, `bad-profile-cell`,
 *   `name-not-allowed`, `other-profile`, `profile-disputed`, `folder-outdated`, and the errors of `register`
 * @example
 * ```ts
 * const request = { name: "gateways", scope: "geo:u33d", devices: [{ serialNumber: "GW-1" }] };
 * const { tokens } = await onboard(session, request);
 * tokens.map(({ serialNumber }) => serialNumber); // => ["GW-1"]
 * (await onboard(session, request)).isChanged; // => false
 * ```
 */
export function onboard(session: RegistrarSession, request: OnboardRequest): Promise<OnboardResult> {
  return session.inSteps(async (steps) => onboardPlanned(steps, await planOnboarding(request)));
}
