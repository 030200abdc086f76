/**
 * Types for following a mesh across contract upgrades. A "place" is one deployed set of the mesh's contracts, and a
 * "move" switches the mesh to a successor set.
 */
import type { MeshAddresses } from "../contracts.js";

/** The block in which the mesh moved, and the block in which the new GroupKeys contract was deployed. */
export interface Move {
  readonly blockNumber: number;
  readonly deployedIn: number;
}

export interface Place {
  readonly addresses: MeshAddresses;
  /** The move to this contract set. Undefined for the original set. */
  readonly move: Move | undefined;
}

/** A successor on this chain that the committee has named, and to which the mesh has not moved. */
export interface NamedSuccessor {
  readonly anchor: string;
  /** Undefined unless its contracts are authenticated and can take over. */
  readonly addresses: MeshAddresses | undefined;
  /** Whether registrars have to wait for the move. */
  readonly isUnderWay?: boolean;
  /** Whether the committee has extended the deadline for the move, by up to 7 days. */
  readonly isRenewed?: boolean;
  /** Why this program takes no part in the move. */
  readonly obstacle?: { readonly kind: "false" | "newer" | "unproven" | "ended"; readonly reason: string };
}

/**
 * Fallback evidence about a move to contracts of release 2 or 3, used if the node has pruned the root CA's signature. A
 * mesh file satisfies this interface.
 */
export interface MoveEvidence {
  /** Later anchors that are trusted like the first. */
  readonly confirmedAnchors?: readonly string[] | undefined;
  /** An anchor that the user declares not to have been replaced by contracts of release 2 or 3. */
  readonly unmovedAnchor?: string | undefined;
  /** URLs of further nodes to search for the root CA's signature. */
  readonly rpc?: readonly string[] | undefined;
  /** Returns the number of moves that this reader has followed in an earlier run. */
  readonly followedMoves?: (() => Promise<number>) | undefined;
}

/** Contract state needed to follow a mesh, read with or without proofs. */
export interface PlaceReader {
  successorOf(anchor: string): Promise<{ readonly chainId: bigint; readonly anchor: string; readonly meshId: string }>;
  /** @throws LedgerError `no-mesh` if the anchor has no genesis (yet) */
  addressesOf(anchor: string): Promise<MeshAddresses>;
  /** Returns the move recorded in a GroupKeys contract, or undefined if the mesh has not moved to it. */
  moveTo(groupKeys: string): Promise<Move | undefined>;
  /**
   * Authenticates the successor that the other methods reported. If this method is absent, their results are trusted.
   * @param earlierMoves the number of moves that led to `former`
   * @returns undefined if the mesh has moved to the successor
   */
  examine?(former: MeshAddresses, claimed: Place, earlierMoves: number): Promise<NamedSuccessor | undefined>;
}
