/** Warns of parts of a profile that the validators certify, but that may not do what their author expects. */
import { spaceWarnings } from "../../ca/core/names/space-words.js";
import type { CertificateProfile } from "../../ca/core/profiles/profile.js";
import { attributeName } from "../../ca/core/profiles/profile-spaces.js";

/** Go's crypto/x509 compares the host of each URI with a CA's name constraints, even if these have no URIs. */
const WITH_DNS_HOST = /^[^:]+:\/\/[0-9.-]*[a-z]/i;

/** @param hasOnlyAgents whether the fleet's devices can enrol only with the agent, which has no RSA keys */
export function profileCautions({ subject, uris, keyUsages }: CertificateProfile, hasOnlyAgents = false): string[] {
  const names = subject.flatMap((one) => ("value" in one ? attributeName(one.attribute, one.value) : []));
  const cautions = spaceWarnings(names).map((line) => line.replace(/^WARNING: /, ""));
  for (const [at, one] of subject.entries()) {
    if (/(?! )\p{Zs}/u.test("value" in one ? one.value : (one.prefix ?? "")))
      cautions.push(
        `subject[${at}] has a no-break or other special space, which software does not take for a plain one`,
      );
  }
  if (uris.some((uri) => !WITH_DNS_HOST.test("value" in uri ? uri.value : (uri.prefix ?? "")))) {
    cautions.push(
      "programs in Go, such as Kubernetes, Caddy and Traefik, refuse a certificate whose URI has no DNS name as its host, such as a URN",
    );
  }
  if (hasOnlyAgents && keyUsages.includes("dataEncipherment")) {
    cautions.push(
      'only RSA keys get dataEncipherment, and devices that join by token have none; docs/other-software/profiles.md, "OPC UA", has the steps for EST',
    );
  }
  return cautions;
}
