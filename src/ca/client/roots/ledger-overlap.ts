/** The first root's overlap, as far as the cross-certificates on the ledger uphold it. */
import type { X509Certificate } from "../../../base/encoding/x509/x509.js";
import { readOwnNames } from "../../../base/encoding/x509/x509-own-names.js";
import { readMeshFacts } from "../../../base/encoding/x509/x509-root.js";
import type { Projection } from "../../../ledger/projection.js";
import { hostTexts } from "../../core/names/validator-hosts.js";
import { type Overlap, ifRunning } from "../../core/roots/overlap.js";
import { permittedHosts } from "../../core/x509/x509-authority.js";
import { crossCertificateOf, crossCertificatesBy } from "./ledger-certificates.js";
import { rootsOf } from "./ledger-roots.js";

/** Returns the last replacement's overlap, even if it has ended; undefined if the old key was stolen. */
export function plannedOverlap(projection: Projection): Omit<Overlap, "certificates"> | undefined {
  if (projection.identity === undefined) return undefined;
  const { replaced, overlapUntil: until } = rootsOf(projection, projection.identity.mesh);
  const root = replaced.at(-1);
  return root === undefined || until === 0 ? undefined : { root, until };
}

/**
 * Returns the planned overlap, if the replaced root has certified the same keys and names as `cross`.
 * @param cross a cross-certificate by the root in force
 */
export function overlapFor(projection: Projection, cross: X509Certificate | undefined): Overlap | undefined {
  const planned = plannedOverlap(projection);
  if (planned === undefined || cross === undefined) return undefined;
  const { generation } = readMeshFacts(cross, "crossCertificate");
  const former = crossCertificatesBy(projection, planned.root).get(generation);
  return former && upholds(former, cross, planned.until) ? { ...planned, certificates: [former] } : undefined;
}

/** Whether the replaced root's certificate `former` can stand for `cross` until the overlap's planned end. */
export function upholds(former: X509Certificate, cross: X509Certificate, until: number): boolean {
  return former.notAfter >= until && namesOf(former) === namesOf(cross);
}

/** Returns the overlap if software with only the replaced root still accepts the mesh at `now`. */
export function runningOverlap(projection: Projection, now: number): Overlap | undefined {
  return ifRunning(overlapFor(projection, crossCertificateOf(projection)), now);
}

function namesOf(cross: X509Certificate): string {
  return [...hostTexts(permittedHosts(cross.encoded)), ...readOwnNames(cross)].toSorted().join();
}
