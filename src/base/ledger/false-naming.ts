/**
 * A key directory or attestation log of an earlier version obeys any successor that an anchor before release 4 names,
 * whenever that successor claims office. The claim can be switched off again, so readers decide by the naming
 * (docs/protocol/ledger.md, section 3.9).
 */
import type { Provider } from "ethers";

import { toHex0x } from "../encoding/hex.js";
import { SwarmkeepError } from "../statements/errors.js";
import { isRequirementChange } from "./attestation-rules.js";
import { LedgerError } from "./errors.js";
import type { LedgerEvent } from "./events.js";
import type { MeshHistoryOptions } from "./mesh-history.js";
import { type Naming, judgeNaming } from "./moves/place-reader.js";
import { type MoveEvidence, type Places, placesOf } from "./places.js";
import type { Projection } from "./projection.js";
import { provenReading } from "./proven-places.js";
import { RELEASES, releaseOf } from "./release.js";
import { ANCHOR_SLOTS } from "./storage-layout.js";

/** Returns an error if an anchor before release 4 names a successor that is not authenticated. @throws LedgerError */
export async function falseNaming({ current, next }: Places, provider: Provider): Promise<SwarmkeepError | undefined> {
  if (next?.obstacle?.kind !== "false" && next?.obstacle?.kind !== "unproven") return undefined;
  const former = current.addresses.anchor;
  if (RELEASES[await releaseOf(former, provider)].guardsMoves) return undefined;
  return new SwarmkeepError(`the mesh's contracts can obey the successor ${next.anchor}, but ${next.obstacle.reason}`, {
    kind: "refused",
    code: "false-successor",
    advice:
      'Ask the founder. A true successor belongs in `confirmedAnchors` of the mesh file. New group keys do not end a false naming: withdraw it with `swarmkeep mesh migrate --abandon`, and set `unmovedAnchor` until then. First read "A false successor" in docs/guides/upgrade.md.',
    details: { anchor: next.anchor, former },
  });
}

/** @throws SwarmkeepError `false-successor`; LedgerError `move-unproven` and those of the connection */
export async function expectNoFalseNaming(
  mesh: MoveEvidence & { readonly anchor: string },
  provider: Provider,
): Promise<void> {
  if (BigInt(await provider.getStorage(mesh.anchor, ANCHOR_SLOTS.successor[1])) === 0n) return;
  try {
    const refusal = await falseNaming(await placesOf(mesh.anchor, provider, mesh), provider);
    if (refusal !== undefined) throw refusal;
  } catch (error) {
    // The root CA has signed those contracts, and they check their own successors.
    if (!(error instanceof LedgerError && error.code === "unknown-release")) throw error;
  }
}

/**
 * Returns the changes of attestation requirements and the releases of holds under a false naming, even
 * if it was withdrawn later.
 * @param events those that the projection applies next
 * @throws LedgerError
 */
export async function doubtfulChanges(
  { source, places, mesh, projection }: MeshHistoryOptions & { readonly projection: Projection },
  events: readonly LedgerEvent[],
): Promise<ReadonlySet<LedgerEvent>> {
  const followed = { ...mesh, meshId: toHex0x(mesh.meshId) };
  const doubtful = new Set<LedgerEvent>();
  let named = projection.successor;
  let naming: Naming | undefined;
  for (const event of events) {
    if (event.name === "SuccessorNamed") [named, naming] = [event.args, undefined];
    if (!isRequirementChange(event) && event.name !== "AttestationReleased") continue;
    if (named?.chainId !== mesh.chainId || named.meshId !== followed.meshId) continue;
    if (places.contractAt(named.anchor) === "anchor") continue;
    const former = places.at(event.blockNumber - 1).addresses;
    naming ??= await judgeNaming(provenReading(followed, source, await source.finalised()), former, named.anchor);
    // During a true move, members have to sign the same revocation list whatever history their nodes have.
    if (naming === "false" || (naming === "unproven" && isRequirementChange(event))) doubtful.add(event);
  }
  return doubtful;
}
