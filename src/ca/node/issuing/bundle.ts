/** The trust bundle that this validator serves, proven by signatures of the root and the swarm. */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { MAXIMUM_GENERATIONS, encodeBundle } from "../../core/bundle.js";
import { decodeCommitteeList } from "../../core/committee-list.js";
import type { Projection } from "../../../base/ledger/projection.js";
import { readIfPresent } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { successionsOf } from "../../../committee/node/published.js";

/** @throws SwarmkeepError `no-bundle` before the root has certified the group keys */
export async function currentBundle(
  projection: Projection,
  rootCertificate: Uint8Array,
  listPath: string,
): Promise<Uint8Array> {
  const crossCertificates = [...projection.certificates]
    .toSorted(([a], [b]) => Number(a - b))
    .slice(-MAXIMUM_GENERATIONS)
    .map(([, certificate]) => fromHex0x(certificate));
  if (crossCertificates.length === 0) {
    throw new SwarmkeepError("the root CA has not certified the group keys yet", {
      kind: "network",
      code: "no-bundle",
      advice: "Run `swarmkeep mesh certify` once the first committee is in office.",
    });
  }
  const committeeList = await readIfPresent(listPath, 32_768);
  // A generation is valid only with a committee list under its keys: until one is signed, the bundle omits it.
  const listed = committeeList === undefined ? 0 : decodeCommitteeList(committeeList).generation;
  const links = successionsOf(projection)
    .filter(({ generation }) => generation <= listed)
    .slice(-MAXIMUM_GENERATIONS);
  const successions = links.length === 0 ? undefined : links;
  return encodeBundle({ root: rootCertificate, crossCertificates, committeeList, successions });
}
