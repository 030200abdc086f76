/** Reads and sets the key for anonymous credentials (docs/protocol/anonymous-credentials.md, section 1). */
import { AnonymousCredentials__factory } from "../../../typechain-types/factories/AnonymousCredentials__factory.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { thirds } from "../core/anonymous/credential.js";
import { publicKeyStruct, signatureStruct } from "../../ledger/points.js";
import type { LedgerSource } from "../../ledger/source.js";
import { type VerifiedHeader, wordHex } from "../../ledger/state-proof.js";
import { bitsOf } from "../../ledger/storage-layout.js";

/**
 * The storage slots of `IAnonymousCredentials.Newest`. They start at 1, because slot 0 is the mapping of used
 * statements.
 */
const NEWEST_SLOTS = [1n, 2n];

export interface NewestKey {
  /** 0 before the first key. */
  readonly number: number;
  readonly epoch: number;
  readonly periodSeconds: number;
  readonly dealingsHash: Uint8Array;
}

/** A key with the swarm's signature. */
export interface SignedKey {
  readonly number: number;
  /** The credential public key: the points X, Y and Z, concatenated. */
  readonly key: Uint8Array;
  readonly dealingsHash: Uint8Array;
  readonly signature: Uint8Array;
}

/**
 * Reads the newest credential key's entry at a final block, with a storage proof.
 * @throws LedgerError
 */
export async function readNewestKey(
  source: Pick<LedgerSource, "storage">,
  address: string,
  block: VerifiedHeader,
): Promise<NewestKey> {
  const [packed = 0n, hash = 0n] = await source.storage(address, NEWEST_SLOTS, block);
  return {
    number: Number(bitsOf(packed, 0n, 64n)),
    epoch: Number(bitsOf(packed, 64n, 64n)),
    periodSeconds: Number(bitsOf(packed, 128n, 32n)),
    dealingsHash: fromHex0x(wordHex(hash)),
  };
}

/** Returns the data of the transaction that sets a key. */
export function setKeyData({ number, key, dealingsHash, signature }: SignedKey): string {
  const [x, y, z] = thirds(key);
  const points = { x: publicKeyStruct(x), y: publicKeyStruct(y), z: publicKeyStruct(z) };
  const abi = AnonymousCredentials__factory.createInterface();
  return abi.encodeFunctionData("setKey", [number, points, dealingsHash, signatureStruct(signature)]);
}
