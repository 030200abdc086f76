/**
 * The places of a mesh: the sets of contracts that it has had, oldest first. Deployed contracts cannot be changed, so a
 * mesh gets corrected ones by moving: its swarm names the next trust anchor, and the new contracts take over
 * (docs/protocol.md, section 3.9). The mesh file always names the first anchor, from which all others are found.
 */
import { type ContractRunner, ZeroAddress } from "ethers";

import { GroupKeys__factory } from "../../../typechain-types/factories/GroupKeys__factory.js";
import { TrustAnchor__factory } from "../../../typechain-types/factories/TrustAnchor__factory.js";
import { CONTRACT_NAMES, type ContractName, type MeshAddresses, addressesAt } from "./contracts.js";
import { LedgerError } from "./errors.js";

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

/** A successor on this chain that the committee has named, and that has not taken over yet. */
export interface NamedSuccessor {
  readonly anchor: string;
  /** Undefined until the anchor has accepted its genesis. */
  readonly addresses: MeshAddresses | undefined;
}

/**
 * Shared by all parts of a process: when the mesh moves, the new place is added, and every holder of a reference uses
 * it.
 * @example
 * ```ts
 * Places.of(addresses).current.addresses; // => addresses
 * ```
 */
export class Places {
  /** The place to which the mesh is moving, if any. */
  next: NamedSuccessor | undefined;
  readonly #all: [Place, ...Place[]];

  constructor(all: readonly [Place, ...Place[]]) {
    this.#all = [...all];
  }

  /** Places of a mesh that never moved. */
  static of(addresses: MeshAddresses): Places {
    return new Places([{ addresses, move: undefined }]);
  }

  get all(): readonly [Place, ...Place[]] {
    return this.#all;
  }

  /** The first place: devices know the mesh by these addresses. */
  get first(): Place {
    return this.#all[0];
  }

  /** The place for calls. */
  get current(): Place {
    return this.#all.at(-1) ?? this.#all[0];
  }

  /** The place at the end of `block`. */
  at(block: number): Place {
    return this.#all.findLast(({ move }) => move === undefined || move.blockNumber <= block) ?? this.#all[0];
  }

  /** The contract at an address, in any place. */
  contractAt(address: string): ContractName | undefined {
    const wanted = address.toLowerCase();
    for (const { addresses } of this.#all) {
      const found = CONTRACT_NAMES.find((name) => addresses[name].toLowerCase() === wanted);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  add(place: Place): void {
    this.#all.push(place);
  }
}

/** Contract state needed to follow a mesh, read by calls or by proofs. */
export interface PlaceReader {
  successorOf(anchor: string): Promise<{ readonly chainId: bigint; readonly anchor: string; readonly meshId: string }>;
  /** @throws LedgerError `no-mesh` if the anchor has no genesis (yet) */
  addressesOf(anchor: string): Promise<MeshAddresses>;
  /** Undefined if the mesh did not move there. */
  moveTo(groupKeys: string): Promise<Move | undefined>;
}

/**
 * Follows the successors of a mesh from the last known place.
 * @param mesh its id, `0x` and 64 digits, and its chain: a successor with other ones has its own mesh file
 * @example
 * ```ts
 * const none = { chainId: 0n, anchor: `0x${"0".repeat(40)}`, meshId };
 * const reader = { successorOf: async () => none, addressesOf: async () => addresses, moveTo: async () => undefined };
 * const places = await followSuccessors([{ addresses, move: undefined }], { meshId, chainId: 1n }, reader);
 * places.all.length; // => 1
 * ```
 */
export async function followSuccessors(
  known: readonly [Place, ...Place[]],
  mesh: { readonly meshId: string; readonly chainId: bigint },
  read: PlaceReader,
): Promise<Places> {
  const places = new Places(known);
  for (;;) {
    const { chainId, anchor, meshId } = await read.successorOf(places.current.addresses.anchor);
    const isHere = anchor !== ZeroAddress && chainId === mesh.chainId && meshId === mesh.meshId;
    if (!isHere || places.contractAt(anchor) !== undefined) return places;
    let addresses: MeshAddresses;
    try {
      addresses = await read.addressesOf(anchor);
    } catch (error) {
      if (!(error instanceof LedgerError) || error.code !== "no-mesh") throw error;
      places.next = { anchor, addresses: undefined };
      return places;
    }
    const move = await read.moveTo(addresses.groupKeys);
    if (move === undefined) {
      places.next = { anchor, addresses };
      return places;
    }
    places.add({ addresses, move });
  }
}

/**
 * Reads the places of a mesh from one node, without proofs.
 * @param anchor the first one, from the mesh file
 * @throws LedgerError `no-mesh` if there is no anchor at the address, or it has not accepted its genesis
 * @example
 * ```ts
 * (await placesOf(address, provider)).first.addresses; // => addresses
 * ```
 */
export async function placesOf(anchor: string, runner: ContractRunner): Promise<Places> {
  const first = await addressesAt(anchor, runner);
  const { chainId, salt: meshId } = await TrustAnchor__factory.connect(anchor, runner).eip712Domain();
  return followSuccessors(
    [{ addresses: first, move: undefined }],
    { chainId, meshId },
    {
      successorOf: (at) => TrustAnchor__factory.connect(at, runner).successor(),
      addressesOf: (at) => addressesAt(at, runner),
      async moveTo(groupKeys) {
        const { blockNumber, deployedIn } = await GroupKeys__factory.connect(groupKeys, runner).move();
        return blockNumber === 0n ? undefined : { blockNumber: Number(blockNumber), deployedIn: Number(deployedIn) };
      },
    },
  );
}

/**
 * Reads the current addresses of a mesh, starting at its first anchor.
 * @throws LedgerError `no-mesh` if there is no anchor at the address, or it has not accepted its genesis
 * @example
 * ```ts
 * (await addressesOf(address, provider)).anchor; // => address
 * ```
 */
export async function addressesOf(anchor: string, runner: ContractRunner): Promise<MeshAddresses> {
  return (await placesOf(anchor, runner)).current.addresses;
}
