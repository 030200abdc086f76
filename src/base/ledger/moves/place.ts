/** The places of a mesh, and the state from which they are read. */
import type { MeshAddresses } from "../contracts.js";

/** Block of a move, and block of the deployment of the new group keys contract. */
export interface Move {
  readonly blockNumber: number;
  readonly deployedIn: number;
}

export interface Place {
  readonly addresses: MeshAddresses;
  /** The move that brought the mesh here; undefined for the first place. */
  readonly move: Move | undefined;
}

/** A successor on this chain that the committee has named, and to which the mesh has not moved. */
export interface NamedSuccessor {
  readonly anchor: string;
  /** Undefined unless its contracts are authenticated and can take over. */
  readonly addresses: MeshAddresses | undefined;
  /** Whether registrars have to wait for the move. */
  readonly isUnderWay?: boolean;
  /** Whether the committee has renewed the naming, for up to 7 days. */
  readonly isRenewed?: boolean;
  /** Why this program takes no part in the move. */
  readonly obstacle?: { readonly kind: "false" | "newer" | "unproven" | "ended"; readonly reason: string };
}

/**
 * The evidence for a move to contracts of release 2 or 3 if the node does not show the root CA's signature. A mesh file
 * has this form.
 */
export interface MoveEvidence {
  /** Later anchors that are trusted like the first. */
  readonly confirmedAnchors?: readonly string[] | undefined;
  /** An anchor from which the mesh has not moved to contracts of release 2 or 3. */
  readonly unmovedAnchor?: string | undefined;
  /** Addresses of nodes in whose history the signature is also sought. */
  readonly rpc?: readonly string[] | undefined;
  /** Returns the number of moves that this reader has followed in an earlier run. */
  readonly followedMoves?: (() => Promise<number>) | undefined;
}

/** Contract state needed to follow a mesh, read with or without proofs. */
export interface PlaceReader {
  successorOf(anchor: string): Promise<{ readonly chainId: bigint; readonly anchor: string; readonly meshId: string }>;
  /** @throws LedgerError `no-mesh` if the anchor has no genesis (yet) */
  addressesOf(anchor: string): Promise<MeshAddresses>;
  /** Undefined if the mesh did not move there. */
  moveTo(groupKeys: string): Promise<Move | undefined>;
  /**
   * Authenticates the place that the answers above claim. A reader without this method vouches for those answers.
   * @param earlierMoves the number of moves that led to `former`
   * @returns undefined if the mesh has moved there
   */
  examine?(former: MeshAddresses, claimed: Place, earlierMoves: number): Promise<NamedSuccessor | undefined>;
}
