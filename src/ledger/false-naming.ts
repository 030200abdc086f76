/**
 * Protects against a "false naming": a trust anchor older than release 4 names a successor contract that cannot be
 * authenticated. A key directory or attestation log of such a release obeys that successor whenever it claims to have
 * taken over. The successor could make that claim, change something, and withdraw the claim before anyone looks. This
 * module therefore checks whether it was named, not whether it claims to be active now (docs/protocol/ledger.md,
 * section 1.9).
 */
import type { Provider } from "ethers";

import { toHex0x } from "../base/encoding/hex.js";
import { SwarmkeepError } from "../base/statements/errors.js";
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
      'Ask the founder. If the successor is genuine, add it to `confirmedAnchors` in the mesh file. Otherwise, replacing the group keys is not enough: withdraw the successor with `swarmkeep mesh migrate --abandon`, and set `unmovedAnchor` until then. First read "A false successor" in docs/upgrades/move-problems.md.',
    details: { anchor: next.anchor, former },
  });
}

/** @throws SwarmkeepError `false-successor`; LedgerError `move-unproven` and connection errors */
export async function expectNoFalseNaming(
  mesh: MoveEvidence & { readonly anchor: string },
  provider: Provider,
): Promise<void> {
  if (BigInt(await provider.getStorage(mesh.anchor, ANCHOR_SLOTS.successor[1])) === 0n) return;
  try {
    const refusal = await falseNaming(await placesOf(mesh.anchor, provider, mesh), provider);
    if (refusal !== undefined) throw refusal;
  } catch (error) {
    // Contracts of a newer release are safe here: the root CA has signed them, and they verify their own successors.
    if (!(error instanceof LedgerError && error.code === "unknown-release")) throw error;
  }
}

/**
 * Returns the events that changed an attestation requirement or released a hold while an unauthenticated successor was
 * named, even if that successor was later withdrawn.
 * @param events the events that the projection applies next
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
    // Accept hold releases if the successor is merely unproven, which means that the root CA's signature on it was not
    // found. During a genuine move, some members' nodes may have pruned that signature, and all members must still sign
    // the same revocation list.
    if (naming === "false" || (naming === "unproven" && isRequirementChange(event))) doubtful.add(event);
  }
  return doubtful;
}
