/**
 * Storage slots of the values that members prove before they sign, and the packing of their words, as laid out by the
 * compiler (Solidity documentation, "Layout of State Variables in Storage"). A test compares this with the contracts.
 */
import { concatBytes, toBytes } from "../base/crypto/bytes.js";
import { treeKeccak } from "../base/crypto/keccak.js";
import { toHex0x } from "../base/encoding/hex.js";

/** Slot of `key` in the mapping at `slot`. */
export function mappingSlot(key: bigint, slot: bigint): bigint {
  return BigInt(toHex0x(treeKeccak(concatBytes(toBytes(key, 32), toBytes(slot, 32)))));
}

/** Slot of the word at `offset` in the elements of the dynamic array at `slot`, which itself holds their number. */
export function arraySlot(slot: bigint, offset: number): bigint {
  return BigInt(toHex0x(treeKeccak(toBytes(slot, 32)))) + BigInt(offset);
}

/** Extracts `bits` bits of a word from bit `from` on; 0 is the least significant. */
export function bitsOf(word: bigint, from: bigint, bits: bigint): bigint {
  return (word >> from) & ((1n << bits) - 1n);
}

// Slots in the TrustAnchor contract. Slot 0 holds the mapping in which it marks signed statements as used.

export const ANCHOR_SLOTS = {
  /** The hash of the newest cross-certificate that this anchor has accepted for a generation. */
  certificateHash: (generation: bigint): bigint => mappingSlot(generation, 2n),
  /** Six addresses in the order of `Contracts`, each in its own slot from bit 0. */
  contracts: [3n, 4n, 5n, 6n, 7n, 8n],
  /** The fields of `PARAMETER_BITS`. */
  parameters: [9n, 10n],
  /** uint256 chainId, address, bytes32 meshId of the successor. */
  successor: [11n, 12n, 13n],
  /** When the naming of the successor expires and, since release 4, the key generation that signed it. */
  naming: [14n, 20n],
  /**
   * From release 4 on, in a successor: contractsHash, parametersHash, r and s. Every later release keeps these slots.
   */
  signedGenesis: [15n, 16n, 17n, 18n],
  /** From release 4 on, in a successor: uint64 generation from bit 0, uint64 until, bool isRenewed, uint64 copiedUnder. */
  window: 19n,
  /** From release 4 on: the array of root keys installed here, each with x, y, certificateHash, isSpare, r and s. */
  rootLinks: 21n,
} as const;

/** Widths of the genesis parameters, which are packed in this order from bit 0 without gaps. */
export const PARAMETER_BITS = {
  committeeSize: 8n,
  admission: 8n,
  slashBps: 16n,
  minimumStake: 96n,
  phaseSeconds: 32n,
  unbondingSeconds: 32n,
  tickSeconds: 32n,
  headSeconds: 32n,
  headLifetimeSeconds: 32n,
  finalityBlocks: 32n,
  certificatePeriodSeconds: 32n,
  recoverySeconds: 32n,
  epochSeconds: 32n,
  probationSeconds: 32n,
  probationHeads: 8n,
  probesPerEpoch: 8n,
  rewardBps: 16n,
} as const;

/** Slots in the ValidatorRegistry contract. In release 1, each is one lower. */
export const REGISTRY_SLOTS = {
  /**
   * A mapping by account: uint8 state from bit 0, uint96 stake from bit 8, uint64 jailedUntil from bit 168; then a slot
   * each for operator, blsKeyHash and tlsPin.
   */
  validators: 4n,
  /** The array of accounts. The slot before it belongs to a mapping, and is zero. */
  candidates: 8n,
} as const;

export const GENERATIONS_SLOTS = {
  /** uint64 from bit 8: the ceremony of the newest recovery. */
  recovery: 1n,
} as const;

export const FLEET_SLOTS = {
  /** uint64 nextIndex from bit 0, uint32 grantCount from bit 64, uint64 fleetCount from bit 96. */
  nextIndex: 1n,
  /** address registrar from bit 0, zero if cancelled; uint40 expiry from bit 216. The next slot has scopesHash. */
  grant: (grantId: bigint): bigint => mappingSlot(grantId, 3n),
  /** bytes24 policyHash from bit 0, uint32 grantId from bit 192, uint32 batches from bit 224. */
  fleet: (fleetId: bigint): bigint => mappingSlot(fleetId, 4n),
  batchHash: (fleetId: bigint, batch: bigint): bigint => mappingSlot(batch, mappingSlot(fleetId, 2n)),
} as const;

export const REVOCATION_SLOTS = {
  revoked: (word: number): bigint => mappingSlot(BigInt(word), 1n),
  held: (word: number): bigint => mappingSlot(BigInt(word), 2n),
} as const;

export const RECOVERY_SLOTS = {
  /**
   * The newest recovery request: uint64 generation from bit 64, bool isCompromised from bit 192, uint8 stage from bit
   * 200.
   */
  standing: 2n,
} as const;

/** Returns the generation whose keys a begun recovery has declared stolen, from the word `standing`. */
export function stolenGeneration(standing: bigint): bigint | undefined {
  const begun = 3n;
  const isStolen = bitsOf(standing, 192n, 8n) === 1n && bitsOf(standing, 200n, 8n) === begun;
  return isStolen ? bitsOf(standing, 64n, 64n) : undefined;
}

/** Slots in the GroupKeys contract: the group keys, and the terms of the current and the previous committee. */
export const OFFICE_SLOTS = {
  /** For each term: uint64 epoch and ceremony from bit 0; and verificationRoot. */
  terms: [
    [0n, 1n],
    [3n, 4n],
  ],
  /** For each term: the array of its seats' accounts. */
  committees: [2n, 5n],
  /** uint8 from bit 0: the index of the term in office; uint64 generation from bit 72. */
  current: 6n,
  /** Four words of the EIP-2537 encoding. */
  blsKey: [7n, 8n, 9n, 10n],
  edKey: 11n,
  /** The move to this contract, since release 2: uint64 block of the move, uint64 block of the deployment. */
  move: 13n,
  /** Since release 5, a bool at bit 0: whether the keys in office are disabled. */
  disabled: 14n,
} as const;
