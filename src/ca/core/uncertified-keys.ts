/** Refusals of the X.509 form under group keys that the root has yet to certify (docs/protocol/certificates.md, section 3). */
import { HANDOVER_SECONDS } from "../../base/statements/cose.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { GenerationTrust } from "../../committee/core/succession.js";
import type { CertificateFields } from "./certificate.js";

/** The last part of a certificate's time in which its renewal is not put off. Agents begin with a third left. */
const URGENT_PART = 1 / 6;

/**
 * Returns the refusal, whose detail `uncertified` tells an agent to go on with the compact form alone.
 *
 * The code is for agents up to 0.6.0, which ignore that detail. After `x509-not-offered` they renew the compact form,
 * but delete their X.509 certificate. After any other code they keep both and try again, which is better for as long as
 * the compact certificate has time left.
 */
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

function canWait(
  { generation, notBefore, expires }: CertificateFields,
  former: GenerationTrust["former"],
  now: number,
): boolean {
  if (now >= expires - URGENT_PART * (expires - notBefore)) return false;
  return former?.generation !== generation || now < former.since + (1 - URGENT_PART) * HANDOVER_SECONDS;
}
