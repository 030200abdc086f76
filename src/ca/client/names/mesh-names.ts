/** The own names of a mesh as its ledger has them (docs/protocol.md, section 6.4). */
import { readOwnNames } from "../../../base/encoding/x509/x509-own-names.js";
import { type MeshLedger, blockTime, overPlaces } from "../../../committee/client/ledger.js";
import { newestCrossCertificate } from "../../../committee/client/mesh/certification.js";
import { type NameRights, nameGrantsOf } from "../../core/names/name-grants.js";

export type MeshNames = Pick<NameRights, "permitted" | "grants">;

/** Returns the name spaces that the root CA permits, and the grants of names that have not expired. */
export async function meshNames(ledger: MeshLedger): Promise<MeshNames> {
  const [cross, given, now] = await Promise.all([
    newestCrossCertificate(ledger),
    overPlaces(ledger, ({ fleets }) => fleets.queryFilter(fleets.filters.GrantGiven(), ledger.mesh.deployedBlock)),
    blockTime(ledger.endpoint, "latest"),
  ]);
  const grants = given.map(({ args }) => args);
  return { permitted: cross === undefined ? [] : readOwnNames(cross), grants: nameGrantsOf(grants, now) };
}
