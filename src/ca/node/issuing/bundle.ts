/** The trust bundle that this validator serves, proven by signatures of the root and the swarm. */
import { MAXIMUM_BUNDLE_LENGTH, MAXIMUM_GENERATIONS, encodeBundle } from "../../core/bundle.js";
import { generationsFrom } from "../../core/bundle-from.js";
import { decodeCommitteeList } from "../../core/committee-list.js";
import type { Projection } from "../../../ledger/projection.js";
import { readIfPresent } from "../../../base/runtime/atomic-file.js";
import { successionsOf } from "../../../committee/node/published.js";
import type { KnownRoots } from "../../core/roots/root-history.js";
import type { Stores } from "../stores.js";
import { notCertified } from "./authority.js";

/** Agents apply a bundle's limit to the whole introduction, which adds the mesh's certificate and commitments. */
const MAXIMUM_SERVED_LENGTH = MAXIMUM_BUNDLE_LENGTH - 5_000;

/**
 * Builds the trust bundle from the ledger's state and the stored committee list.
 * @param history the root history; undefined gives the bundle of the first root, for clients without `root-history`
 * @param from the generation that the client trusts, if it wants only what it needs from there on
 * @throws SwarmkeepError `no-bundle` before the root has certified the group keys
 */
export async function currentBundle(
  projection: Projection,
  { roots, listPath }: Pick<Stores, "roots" | "listPath">,
  history: KnownRoots | undefined,
  from?: number,
): Promise<Uint8Array> {
  const certified = new Map(
    [...roots.certifiedBy(history?.certificates.at(-1) ?? roots.first)].slice(-MAXIMUM_GENERATIONS),
  );
  if (certified.size === 0) throw notCertified();
  const committeeList = await readIfPresent(listPath, 32_768);
  // New group keys are usable only together with a committee list that they have signed. Until that list exists, the
  // bundle omits the succession to those keys.
  const listed = committeeList === undefined ? 0 : decodeCommitteeList(committeeList).generation;
  const signed = successionsOf(projection)
    .filter(({ generation }) => generation <= listed)
    .slice(-MAXIMUM_GENERATIONS);
  for (;;) {
    const known = new Set([...certified.keys(), ...(history?.earlier ?? []).map((one) => one.generation)]);
    // Verifiers reject a succession whose previous keys are not in the bundle.
    const links = signed.filter(({ generation }) => known.has(generation - 1) && known.add(generation));
    const whole = { certified, successions: links };
    const served = from === undefined ? whole : generationsFrom(from, whole, history);
    const bundle = encodeBundle({
      root: roots.first.encoded,
      rootHistory: history?.encoded,
      crossCertificates: [...served.certified.values()].map(({ encoded }) => encoded),
      committeeList,
      successions: served.successions.length === 0 ? undefined : served.successions,
    });
    if (bundle.length <= MAXIMUM_SERVED_LENGTH) return bundle;
    // The root chooses the size of its certificates. Omit first those whose keys also follow from a succession, and never
    // the newest one or that of the history's signer.
    const older = [...certified.keys()].slice(0, -1).filter((generation) => generation !== history?.generation);
    const omitted = older.find((number) => links.some(({ generation }) => generation === number)) ?? older[0];
    if (omitted === undefined) return bundle;
    certified.delete(omitted);
  }
}
