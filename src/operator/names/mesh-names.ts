/** The own names of a mesh as its ledger has them (docs/protocol/certificates.md, section 2.4). */
import { readOwnNames, readSharedNames } from "../../base/encoding/x509/x509-own-names.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { newestCrossCertificate, validNameGrants } from "../mesh/certification.js";
import type { NameRights, RightsBesideHosts } from "../../ca/core/names/name-grants.js";
import { hostTexts } from "../../ca/core/names/validator-hosts.js";
import { permittedHosts } from "../../ca/core/x509/x509-authority.js";

export type MeshNames = Pick<NameRights, "permitted" | "grants"> & { readonly shared: readonly string[] };

/** Returns the name spaces that the root CA permits, and the grants of names that have not expired. */
export async function meshNames(ledger: MeshLedger): Promise<MeshNames> {
  const [cross, grants] = await Promise.all([newestCrossCertificate(ledger), validNameGrants(ledger)]);
  const [permitted, shared] = cross === undefined ? [[], []] : [readOwnNames(cross), readSharedNames(cross)];
  return { permitted, shared, grants };
}

/** Returns the inputs from which validators decide about a registrar's names. */
export async function rightsOf(ledger: MeshLedger, registrar: string): Promise<RightsBesideHosts> {
  const [names, cross] = await Promise.all([meshNames(ledger), newestCrossCertificate(ledger)]);
  return { ...names, registrar, hosts: cross === undefined ? [] : hostTexts(permittedHosts(cross.encoded)) };
}
