/**
 * Agents up to 0.6.0 ignore the detail `uncertified` of a refusal. After `x509-not-offered` they renew the compact form,
 * but delete their X.509 certificate with its names, and a scheduled renewal may never ask for one again. After any other
 * code they keep both and try again. So they are put off while the compact certificate has time left, and then served.
 */
import { TRANSITION_SECONDS } from "../../../base/statements/cose.js";
import type { GenerationTrust } from "../../../committee/core/succession.js";
import type { CertificateFields } from "../certificate.js";

/** The last part of a certificate's time in which its renewal is not put off. Agents begin with a third left. */
const URGENT_PART = 1 / 6;

/** Whether the renewal of a certificate can be put off until the root has certified the group keys. */
export function canWait(
  { generation, notBefore, expires }: CertificateFields,
  former: GenerationTrust["former"],
  now: number,
): boolean {
  if (now >= expires - URGENT_PART * (expires - notBefore)) return false;
  return former?.generation !== generation || now < former.since + (1 - URGENT_PART) * TRANSITION_SECONDS;
}
