/** Refusals of the X.509 form under group keys that the root has yet to certify (docs/protocol/certificates.md, section 3). */
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { GenerationTrust } from "../../committee/core/succession.js";
import type { CertificateFields } from "./certificate.js";
import { canWait } from "./compat/waiting-renewals.js";

/**
 * Refuses the X.509 form, unless the request cannot wait and the agent would lose that form. The detail `uncertified`
 * makes an agent continue with the compact form alone.
 * @throws SwarmkeepError `keys-not-certified`, `x509-not-offered`
 */
export function checkUncertifiedX509(
  renewed: CertificateFields | undefined,
  { dropsX509 }: { readonly dropsX509?: boolean },
  trust: Pick<GenerationTrust, "generation" | "former">,
  now: number,
): void {
  const details = { uncertified: trust.generation };
  if (renewed !== undefined && canWait(renewed, trust.former, now)) {
    throw new SwarmkeepError("the root CA has not certified the group keys yet, so they sign no X.509 certificate", {
      kind: "refused",
      code: "keys-not-certified",
      advice: "Ask the founder to run `swarmkeep mesh certify`, and try again. The present certificates stay in use.",
      details,
    });
  }
  if (dropsX509 === true) return;
  throw new SwarmkeepError("the group keys sign only compact certificates until the root CA has certified them", {
    kind: "refused",
    code: "x509-not-offered",
    advice: "Ask the founder to run `swarmkeep mesh certify`. Until then, request the compact form only.",
    details,
  });
}

/** Returns whether a request has to do without the X.509 form: the keys are uncertified, and it cannot wait. */
export function lacksX509(
  renewed: CertificateFields | undefined,
  { isUncertified, former }: Pick<GenerationTrust, "former"> & { readonly isUncertified?: boolean },
  now: number,
): boolean {
  return isUncertified === true && (renewed === undefined || !canWait(renewed, former, now));
}
