/** Refusals of the X.509 form under group keys that the root has yet to certify (docs/protocol/certificates.md, section 3). */
import { TRANSITION_SECONDS } from "../../base/statements/cose.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { GenerationTrust } from "../../committee/core/succession.js";
import type { CertificateFields } from "./certificate.js";

/** The last part of a certificate's time in which its renewal is not put off. Agents begin with a third left. */
const URGENT_PART = 1 / 6;

/**
 * Returns whether the renewal of a certificate can be put off until the root has certified the group keys.
 *
 * The agent of 0.6.0 ignores the detail `uncertified`. After `x509-not-offered` it renews the compact form, but deletes
 * its X.509 certificate with its names, and may never ask for one again. After any other code it keeps both and tries
 * again. So a renewal is put off while the compact certificate has time left, and then served.
 */
function canWait(
  { generation, notBefore, expires }: CertificateFields,
  { generation: current, former }: Pick<GenerationTrust, "generation" | "former">,
  now: number,
): boolean {
  if (now >= expires - URGENT_PART * (expires - notBefore)) return false;
  if (generation === current) return true;
  return former?.generation === generation && now < former.since + (1 - URGENT_PART) * TRANSITION_SECONDS;
}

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
  if (renewed !== undefined && canWait(renewed, trust, now)) {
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
  trust: Pick<GenerationTrust, "generation" | "former"> & { readonly isUncertified?: boolean },
  now: number,
): boolean {
  return trust.isUncertified === true && (renewed === undefined || !canWait(renewed, trust, now));
}
