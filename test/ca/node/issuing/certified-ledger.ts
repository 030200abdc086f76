/** The root's certification of group keys, without which a validator signs no X.509 certificate. */
import { toHex0x } from "../../../../src/base/encoding/hex.js";
import type { MeshFacts } from "../../../../src/base/encoding/x509/x509-root.js";
import type { Projection } from "../../../../src/ledger/projection.js";
import { ledgerEvent } from "../../../ledger/support/events.js";
import { facts, identify, makeCrossCertificate, makeRoot, rootHolder } from "../../core/fixtures.js";

/** Returns a function that adds a cross-certificate for these keys of generation 1 to a projection. */
export async function certifierOf(keys: MeshFacts["keys"]): Promise<(projection: Projection) => Projection> {
  const root = await makeRoot(rootHolder);
  const certificate = toHex0x(await makeCrossCertificate(root, { ...facts, keys }));
  return (projection) => {
    identify(projection, root);
    projection.apply(ledgerEvent("anchor", "KeysCertified", { generation: 1n, certificate }));
    return projection;
  };
}
