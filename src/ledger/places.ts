/**
 * Tracks the contract sets ("places") that a mesh has used, oldest first. Deployed contracts are immutable, so a mesh
 * upgrades by moving: the committee names the next trust anchor, and the new contracts take over
 * (docs/protocol/ledger.md, section 1.9). The mesh file always names the first anchor, from which all others are found.
 */
import { type ContractRunner, ZeroAddress } from "ethers";

import { TrustAnchor__factory } from "../../typechain-types/factories/TrustAnchor__factory.js";
import { CONTRACT_NAMES, type ContractName, type MeshAddresses, addressesAt } from "./contracts.js";
import { LedgerError } from "./errors.js";
import { placeReader } from "./moves/place-reader.js";
import type { MoveEvidence, NamedSuccessor, Place, PlaceReader } from "./moves/place.js";
import { newestState } from "./moves/stored-state.js";

export type { Move, MoveEvidence, NamedSuccessor, Place, PlaceReader } from "./moves/place.js";

/**
 * The contract sets that a mesh has used. When the mesh moves, the new set is added, and every holder of a reference uses
 * it.
 * @example
 * ```ts
 * Places.of(addresses).current.addresses; // => addresses
 * ```
 */
export class Places {
  /** The successor that the current anchor names, if any. */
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

  /** The original contract set. Devices identify the mesh by these addresses. */
  get first(): Place {
    return this.#all[0];
  }

  /** The contract set in use, to which calls are sent. */
  get current(): Place {
    return this.#all.at(-1) ?? this.#all[0];
  }

  /** Returns the contract set that was in use at the end of `block`. */
  at(block: number): Place {
    return this.#all.findLast(({ move }) => move === undefined || move.blockNumber <= block) ?? this.#all[0];
  }

  /** Returns the name of the contract at an address, searching all contract sets. */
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

/**
 * Follows the successors of a mesh from its last known contract set.
 * @param mesh the mesh id in hex and the chain id. A successor with different ids needs its own mesh file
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
      places.next = { anchor, addresses: undefined, obstacle: { kind: "false", reason: "it has no genesis" } };
      return places;
    }
    const move = await read.moveTo(addresses.groupKeys);
    places.next = await read.examine?.(places.current.addresses, { addresses, move }, places.all.length - 1);
    if (move === undefined) places.next ??= { anchor, addresses, isUnderWay: true };
    if (places.next !== undefined) return places;
    places.add({ addresses, move });
  }
}

/**
 * Reads a mesh's contract sets from one node, without proofs. Follows only successors that have the code of a known
 * release and the root CA's signature.
 * @param anchor the original trust anchor, from the mesh file
 * @param evidence usually the mesh file
 * @throws LedgerError `unknown-release` or `move-unproven` after a move that cannot be checked
 * @throws LedgerError `no-mesh` if there is no anchor at the address, or it has not accepted its genesis
 * @example
 * ```ts
 * (await placesOf(address, provider)).first.addresses; // => addresses
 * ```
 */
export async function placesOf(anchor: string, runner: ContractRunner, evidence?: MoveEvidence): Promise<Places> {
  const first = await addressesAt(anchor, runner);
  const contract = TrustAnchor__factory.connect(anchor, runner);
  const { provider } = runner;
  if (!provider) {
    const named = await contract.successor();
    if (named.anchor === ZeroAddress) return Places.of(first);
    const message = `the successor ${named.anchor} cannot be checked by calls alone`;
    throw new LedgerError("unfit-node", message, { anchor }, undefined, "Give a provider, or a signer that has one.");
  }
  const { chainId, salt: meshId } = await contract.eip712Domain();
  const mesh = { ...evidence, chainId, meshId };
  const reader = placeReader({ mesh, state: newestState(provider), provider });
  return followSuccessors([{ addresses: first, move: undefined }], mesh, reader);
}

/**
 * Reads the current addresses of a mesh, starting at its first anchor.
 * @param evidence usually the mesh file
 * @throws LedgerError `no-mesh` if there is no anchor at the address, or it has not accepted its genesis
 * @example
 * ```ts
 * (await addressesOf(address, provider)).anchor; // => address
 * ```
 */
export async function addressesOf(
  anchor: string,
  runner: ContractRunner,
  evidence?: MoveEvidence,
): Promise<MeshAddresses> {
  return (await placesOf(anchor, runner, evidence)).current.addresses;
}
