/**
 * Follows a mesh's moves with a state proof for each step, so that an endpoint cannot redirect a member to other
 * contracts.
 */
import type { MeshAddresses } from "./contracts.js";
import { type FollowedMesh, type Reading, placeReader } from "./moves/place-reader.js";
import { type StoredState, storedAddresses } from "./moves/stored-state.js";
import { type Place, type Places, followSuccessors } from "./places.js";
import type { LedgerSource } from "./source.js";
import type { VerifiedHeader } from "./state-proof.js";

function provenState(source: LedgerSource, block: VerifiedHeader): StoredState {
  return {
    words: (address, slots) => source.storage(address, slots, block),
    time: async () => block.timestamp,
    block: async () => block.number,
  };
}

/**
 * Reads the addresses of a mesh's contracts from its anchor, with storage proofs, so the endpoint need not be trusted.
 * @throws LedgerError `no-mesh` if there is no anchor at the address, or it has not accepted its genesis
 */
export async function provenAddresses(
  source: LedgerSource,
  anchor: string,
  block: VerifiedHeader,
): Promise<MeshAddresses> {
  return storedAddresses(provenState(source, block), anchor);
}

/**
 * Returns all contract sets that the mesh has used up to the given block.
 * @param known the sets found earlier; the search continues from the last one
 */
export async function provenPlaces(
  known: readonly [Place, ...Place[]],
  mesh: FollowedMesh,
  source: LedgerSource,
  block: VerifiedHeader,
): Promise<Places> {
  return followSuccessors(known, mesh, placeReader(provenReading(mesh, source, block)));
}

export function provenReading(mesh: FollowedMesh, source: LedgerSource, block: VerifiedHeader): Reading {
  return { mesh, state: provenState(source, block), provider: source.endpoint.provider };
}
