/** Refusals of the X.509 form under group keys that the root has yet to certify (docs/protocol/certificates.md, section 3). */
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { GenerationTrust } from "../../committee/core/succession.js";
import type { CertificateFields } from "./certificate.js";
import { canWait } from "./compat/waiting-renewals.js";

/** Returns the refusal, whose detail `uncertified` tells an agent to go on with the compact form alone. */
export function uncertifiedKeys(
  renewed: CertificateFields | undefined,
  trust: Pick<GenerationTrust, "generation" | "former">,
  now: number,
): SwarmkeepError {
  const details = { uncertified: trust.generation };
  if (renewed !== undefined && canWait(renewed, trust.former, now)) {
    return new SwarmkeepError("the root CA has not certified the group keys yet, so they sign no X.509 certificate", {
      kind: "refused",
      code: "keys-not-certified",
      advice: "Ask the founder to run `swarmkeep mesh certify`, and try again. The present certificates stay in use.",
      details,
    });
  }
  return new SwarmkeepError("the group keys sign only compact certificates until the root CA has certified them", {
    kind: "refused",
    code: "x509-not-offered",
    advice: "Ask the founder to run `swarmkeep mesh certify`. Until then, request the compact form only.",
    details,
  });
}
