/**
 * Reads the state of a move directly from contract storage. Unlike a call, a storage read cannot be made to fail by an
 * untrusted successor's code.
 */
import { type Provider, ZeroAddress, getAddress, toBeHex } from "ethers";

import { type MeshAddresses, allAddresses } from "../contracts.js";
import { LedgerError } from "../errors.js";
import { ANCHOR_SLOTS, OFFICE_SLOTS, bitsOf } from "../storage-layout.js";

/** The ledger at one block, with or without proofs. */
export interface StoredState {
  words(address: string, slots: readonly bigint[]): Promise<readonly bigint[]>;
  /** Seconds since 1970. */
  time(): Promise<number>;
  /** The number of the block. */
  block(): Promise<number>;
}

/** Reads the latest state from a trusted node, without proofs. */
export function newestState(provider: Provider): StoredState {
  return {
    words: (address, slots) => Promise.all(slots.map(async (slot) => BigInt(await provider.getStorage(address, slot)))),
    block: () => provider.getBlockNumber(),
    async time() {
      const block = await provider.getBlock("latest");
      if (block === null) throw new LedgerError("bad-answer", "the node returned no newest block");
      return block.timestamp;
    },
  };
}

export function addressIn(word = 0n): string {
  return getAddress(toBeHex(bitsOf(word, 0n, 160n), 20));
}

/** @throws LedgerError `no-mesh` if there is no anchor at the address, or it has not accepted its genesis */
export async function storedAddresses(state: StoredState, anchor: string): Promise<MeshAddresses> {
  const words = await state.words(anchor, ANCHOR_SLOTS.contracts);
  const at = (i: number): string => addressIn(words[i]);
  if (at(0) === ZeroAddress) {
    throw new LedgerError("no-mesh", `there is no trust anchor at ${anchor} that has accepted its genesis`, { anchor });
  }
  return allAddresses({
    anchor,
    registry: at(0),
    ceremony: at(1),
    groupKeys: at(2),
    fleets: at(3),
    revocations: at(4),
    rotation: at(5),
  });
}

/** Limits within which contracts of release 4 or later can take over (`Window` of contracts/TrustAnchor.sol). */
export interface MoveWindow {
  readonly generation: bigint;
  /** Whether the old contracts still use the key generation for which the successor was deployed. */
  readonly isOfKeysInOffice: boolean;
  readonly until: number;
  /** Whether the deadline was extended, so that `until` overrides the expiry set when the successor was named. */
  readonly isRenewed: boolean;
  /** From release 5 on: the expiry of the naming under which copying began, or 0. No other naming counts. */
  readonly copiedUnder: bigint;
}

export async function moveWindow(state: StoredState, former: MeshAddresses, next: string): Promise<MoveWindow> {
  const [[window = 0n], [office = 0n]] = await Promise.all([
    state.words(next, [ANCHOR_SLOTS.window]),
    state.words(former.groupKeys, [OFFICE_SLOTS.current]),
  ]);
  const generation = bitsOf(window, 0n, 64n);
  return {
    generation,
    isOfKeysInOffice: generation === bitsOf(office, 72n, 64n),
    until: Number(bitsOf(window, 64n, 64n)),
    isRenewed: bitsOf(window, 128n, 8n) === 1n,
    copiedUnder: bitsOf(window, 136n, 64n),
  };
}
