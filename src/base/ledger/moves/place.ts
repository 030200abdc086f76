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
  /** Why this program takes no part in the move. */
  readonly obstacle?: { readonly kind: "false" | "newer" | "unproven" | "ended"; readonly reason: string };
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
   * @returns undefined if the mesh has moved there
   */
  examine?(former: MeshAddresses, claimed: Place): Promise<NamedSuccessor | undefined>;
}
