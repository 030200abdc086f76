/**
 * Follows the places of a mesh with a state proof for each step, so that an endpoint cannot redirect a member to other
 * contracts.
 */
import { ZeroAddress, getAddress, toBeHex } from "ethers";

import { type MeshAddresses, allAddresses } from "./contracts.js";
import { LedgerError } from "./errors.js";
import { type Place, type Places, followSuccessors } from "./places.js";
import type { LedgerSource } from "./source.js";
import { type VerifiedHeader, wordHex } from "./state-proof.js";
import { ANCHOR_SLOTS, OFFICE_SLOTS, bitsOf } from "./storage-layout.js";

function addressOf(word = 0n): string {
  return getAddress(toBeHex(bitsOf(word, 0n, 160n), 20));
}

/**
 * Returns the same as `addressesAt`, without trust in the endpoint.
 * @throws LedgerError `no-mesh` if there is no anchor at the address, or it has not accepted its genesis
 */
export async function provenAddresses(
  source: LedgerSource,
  anchor: string,
  block: VerifiedHeader,
): Promise<MeshAddresses> {
  const words = await source.storage(anchor, ANCHOR_SLOTS.contracts, block);
  const [registry, ceremony, groupKeys, fleets, revocations, rotation] = words.map(addressOf) as [
    string,
    string,
    string,
    string,
    string,
    string,
  ];
  if (registry === ZeroAddress) {
    const message = `there is no trust anchor at ${anchor} that accepted its genesis by block ${block.number}`;
    throw new LedgerError("no-mesh", message, { anchor, blockNumber: block.number });
  }
  return allAddresses({ anchor, registry, ceremony, groupKeys, fleets, revocations, rotation });
}

/** @param known the places found earlier */
export async function provenPlaces(
  known: readonly [Place, ...Place[]],
  mesh: { readonly meshId: string; readonly chainId: bigint },
  source: LedgerSource,
  block: VerifiedHeader,
): Promise<Places> {
  return followSuccessors(known, mesh, {
    async successorOf(anchor) {
      const [chainId = 0n, next, meshId = 0n] = await source.storage(anchor, ANCHOR_SLOTS.successor, block);
      return { chainId, anchor: addressOf(next), meshId: wordHex(meshId) };
    },
    addressesOf: (anchor) => provenAddresses(source, anchor, block),
    async moveTo(groupKeys) {
      const [word = 0n] = await source.storage(groupKeys, [OFFICE_SLOTS.move], block);
      if (word === 0n) return undefined;
      return { blockNumber: Number(bitsOf(word, 0n, 64n)), deployedIn: Number(bitsOf(word, 64n, 64n)) };
    },
  });
}
