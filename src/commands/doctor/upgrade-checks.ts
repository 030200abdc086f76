/** Checks for the two upgrades that new software does not bring by itself: the contracts and the X.509 profile. */
import { hasSecondListFormat } from "../../ca/core/x509/list-format.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { NEWEST_RELEASE, RELEASES, type Release } from "../../ledger/release.js";
import { type Finding, ok, warning } from "./finding.js";

const remedy = (command: string): string =>
  `Update all programs of the mesh, then run \`swarmkeep ${command}\`. docs/operate/upgrade.md has the steps.`;

export async function checkUpgrades(ledger: MeshLedger): Promise<Finding[]> {
  const { certifications } = (await readMeshState(ledger)).projection;
  // A mesh has no profile until the root CA has certified its group keys.
  const profile = certifications.size === 0 ? [] : [profileFinding(hasSecondListFormat(certifications))];
  return [contractsFinding(await ledger.release()), ...profile];
}

export function contractsFinding(release: Release): Finding {
  const has = `the mesh has contracts of release ${release}`;
  if (release === NEWEST_RELEASE) return ok("upgrade", `${has}, the newest`);
  const lack = RELEASES[release].changesRoot ? "" : " and cannot renew or replace the root";
  const faults = `which have known weaknesses (see docs/security/advisories.md)${lack}`;
  return warning("upgrade", `${has}, ${faults}; the newest is release ${NEWEST_RELEASE}`, remedy("mesh migrate"));
}

export function profileFinding(isCurrent: boolean): Finding {
  if (isCurrent) return ok("upgrade", "the mesh has the current X.509 profile");
  return warning(
    "upgrade",
    "the mesh has an old X.509 profile: rustls and Java 17 refuse its chains, and fleets with long lifetimes get no X.509 certificates",
    remedy("mesh update-profile"),
  );
}
