/** The own names of a mesh as its ledger has them (docs/protocol.md, section 6.4). */
import { readOwnNames, readSharedNames } from "../../../base/encoding/x509/x509-own-names.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { newestCrossCertificate, validNameGrants } from "../../../committee/client/mesh/certification.js";
import type { NameRights } from "../../core/names/name-grants.js";

export type MeshNames = Pick<NameRights, "permitted" | "grants"> & { readonly shared: readonly string[] };

/** Returns the name spaces that the root CA permits, and the grants of names that have not expired. */
export async function meshNames(ledger: MeshLedger): Promise<MeshNames> {
  const [cross, grants] = await Promise.all([newestCrossCertificate(ledger), validNameGrants(ledger)]);
  const [permitted, shared] = cross === undefined ? [[], []] : [readOwnNames(cross), readSharedNames(cross)];
  return { permitted, shared, grants };
}
