/** The trust bundle that this validator serves, proven by signatures of the root and the swarm. */
import { MAXIMUM_GENERATIONS, encodeBundle } from "../../core/bundle.js";
import { decodeCommitteeList } from "../../core/committee-list.js";
import type { Projection } from "../../../ledger/projection.js";
import { readIfPresent } from "../../../base/runtime/atomic-file.js";
import { successionsOf } from "../../../committee/node/published.js";
import type { KnownRoots } from "../../core/roots/root-history.js";
import type { Stores } from "../stores.js";
import { notCertified } from "./authority.js";

/**
 * Builds the trust bundle from the ledger's state and the stored committee list.
 * @param history the root history; undefined gives the bundle of the first root, for clients without `root-history`
 * @throws SwarmkeepError `no-bundle` before the root has certified the group keys
 */
export async function currentBundle(
  projection: Projection,
  { roots, listPath }: Pick<Stores, "roots" | "listPath">,
  history: KnownRoots | undefined,
): Promise<Uint8Array> {
  const certified = [...roots.certifiedBy(history?.certificates.at(-1) ?? roots.first)].slice(-MAXIMUM_GENERATIONS);
  const crossCertificates = certified.map(([, { encoded }]) => encoded);
  if (crossCertificates.length === 0) throw notCertified();
  const committeeList = await readIfPresent(listPath, 32_768);
  // New group keys are usable only together with a committee list that they have signed. Until that list exists, the
  // bundle omits the succession to those keys.
  const listed = committeeList === undefined ? 0 : decodeCommitteeList(committeeList).generation;
  const known = new Set([
    ...certified.map(([number]) => number),
    ...(history?.earlier ?? []).map((one) => one.generation),
  ]);
  const links = successionsOf(projection)
    .filter(({ generation }) => generation <= listed)
    .slice(-MAXIMUM_GENERATIONS)
    // Verifiers reject a succession whose previous keys are not in the bundle.
    .filter(({ generation }) => known.has(generation - 1) && known.add(generation));
  const successions = links.length === 0 ? undefined : links;
  return encodeBundle({
    root: roots.first.encoded,
    rootHistory: history?.encoded,
    crossCertificates,
    committeeList,
    successions,
  });
}
