/**
 * One-time signing keys (docs/protocol/shards.md, section 6): keys are derived from the device's seed, and their
 * public keys are the leaves of a Merkle tree whose root is in the device's entry. A verifier needs only the signature,
 * the public key and its path. The signer has to ensure that a key signs once, by recording its index on disk before it
 * returns the signature; a verifier that records indexes detects reuse.
 */
import { type KeyObject, createHash, createPrivateKey, createPublicKey, sign } from "node:crypto";

import { p256 } from "@noble/curves/nist.js";
import { sha256 as nobleSha256 } from "@noble/hashes/sha2.js";
import { hexToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import { bytesToNumberBE, equalBytes } from "../../base/crypto/bytes.js";
import { edwards } from "../../base/crypto/edwards.js";
import { merkleLeaf, merklePath, merkleRoot, rootFromPath } from "../../base/crypto/merkle.js";
import { KEY_TYPE, type KeyType } from "../../base/statements/cose.js";
import { TAG } from "../../base/statements/tags.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { hkdf, sha256, u16, wipe } from "../../base/runtime/kdf.js";
import { Pace } from "../../base/runtime/pace.js";
import { ShardError } from "../core/errors.js";
import { MAXIMUM_ONE_TIME_KEYS } from "../core/joint/settings.js";

/** Default number of keys for each device. */
export const DEFAULT_ONE_TIME_KEYS = 1_024;

/** PKCS#8 header before the 32 bytes of an Ed25519 private key (RFC 8410). */
const ED25519_PKCS8 = hexToBytes("302e020100300506032b657004220420");

export interface OneTimeKey {
  readonly index: number;
  readonly type: KeyType;
  /** Ed25519: 32 bytes; P-256: 33, compressed. */
  readonly publicKey: Uint8Array;
  readonly privateKey: KeyObject;
}

/** A signature that can be verified against the root of a device's one-time keys. */
export interface OneTimeSignature {
  readonly index: number;
  /** Number of keys in the tree. */
  readonly count: number;
  readonly type: KeyType;
  readonly publicKey: Uint8Array;
  /** 64 bytes. */
  readonly signature: Uint8Array;
  /** The Merkle path: sibling hashes from the leaf upwards, concatenated. */
  readonly path: Uint8Array;
  /**
   * The signer's encoded `PlacedEntry`, which names its device and version, and leads to the root of a map on the
   * ledger. `verifyOnce` ignores it; `verifyDeviceSignature` of `swarmkeep/contracts` needs it.
   */
  readonly entry?: Uint8Array;
}

function secretOf(seed: Uint8Array, index: number, type: KeyType): Uint8Array {
  const info = Buffer.concat([Buffer.from(TAG.oneTimeKey), Uint8Array.of(type), u16(index)]);
  return hkdf(seed, undefined, info, type === KEY_TYPE.p256 ? 48 : 32);
}

/**
 * Derives key `index` from a seed.
 * @example
 * ```ts
 * oneTimeKey(seed, 0, 1).publicKey.length; // => 32
 * ```
 */
export function oneTimeKey(seed: Uint8Array, index: number, type: KeyType): OneTimeKey {
  const secret = secretOf(seed, index, type);
  try {
    if (type === KEY_TYPE.ed25519) {
      const der = Buffer.concat([ED25519_PKCS8, secret]);
      const privateKey = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
      wipe(der);
      const spki = createPublicKey(privateKey).export({ format: "der", type: "spki" });
      return { index, type, publicKey: new Uint8Array(spki.subarray(-32)), privateKey };
    }
    // 48 bytes modulo the order have a negligible bias (FIPS 186-5, appendix A.2.1).
    const { n } = p256.Point.CURVE();
    const scalar = (bytesToNumberBE(secret) % (n - 1n)) + 1n;
    const d = hexToBytes(scalar.toString(16).padStart(64, "0"));
    const point = p256.getPublicKey(d, false);
    const coordinate = (from: number): string => Buffer.from(point.subarray(from, from + 32)).toString("base64url");
    const jwk = {
      kty: "EC",
      crv: "P-256",
      d: Buffer.from(d.buffer).toString("base64url"),
      x: coordinate(1),
      y: coordinate(33),
    };
    wipe(d);
    const publicKey = Uint8Array.of(2 + ((point[64] as number) & 1), ...point.subarray(1, 33));
    return { index, type, publicKey, privateKey: createPrivateKey({ key: jwk, format: "jwk" }) };
  } finally {
    wipe(secret);
  }
}

function leafOf({ index, type, publicKey }: Pick<OneTimeKey, "index" | "type" | "publicKey">): Uint8Array {
  return merkleLeaf(nobleSha256, Buffer.from(TAG.oneTimeKey), u16(index), Uint8Array.of(type), publicKey);
}

/** Prefers libsodium, since OpenSSL 3.0 takes over a millisecond to import each private key. */
function derivedLeaf(seed: Uint8Array, index: number, type: KeyType): Uint8Array {
  const publicKeyOf = type === KEY_TYPE.ed25519 ? edwards().publicKeyOf : undefined;
  if (publicKeyOf === undefined) return leafOf(oneTimeKey(seed, index, type));
  const secret = secretOf(seed, index, type);
  try {
    return leafOf({ index, type, publicKey: publicKeyOf(secret) });
  } finally {
    wipe(secret);
  }
}

function leavesOf(seed: Uint8Array, count: number, type: KeyType): Uint8Array[] {
  return Array.from({ length: count }, (_, index) => derivedLeaf(seed, index, type));
}

/** The root over `count` leaves, which includes their number, since it determines the shape of the tree. */
function rootOver(tree: Uint8Array, count: number): Uint8Array {
  return sha256(TAG.oneTimeKey, u16(count), tree);
}

/**
 * The root over the public keys of `count` keys.
 * @example
 * ```ts
 * oneTimeRoot(seed, 4, 1).length; // => 32
 * ```
 */
export function oneTimeRoot(seed: Uint8Array, count: number, type: KeyType): Uint8Array {
  return rootOver(merkleRoot(nobleSha256, leavesOf(seed, count, type)), count);
}

/** Computes `oneTimeRoot` in time slices. The default keys take seconds without libsodium, and `up` serves its chain meanwhile. */
export async function pacedOneTimeRoot(seed: Uint8Array, count: number, type: KeyType): Promise<Uint8Array> {
  const pace = new Pace("urgent");
  const leaves: Uint8Array[] = [];
  for (let index = 0; index < count; index++) {
    leaves.push(derivedLeaf(seed, index, type));
    await pace.step();
  }
  return rootOver(merkleRoot(nobleSha256, leaves), count);
}

/**
 * Input of a one-time signature: the tag, the root of the tree, the index, and SHA-512 of the message, so that files
 * can be streamed.
 */
function messageToSign(root: Uint8Array, index: number, digest: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(TAG.oneTimeSignature), root, u16(index), digest]);
}

/**
 * SHA-512 of a message or file, given in pieces.
 * @example
 * ```ts
 * (await messageDigest([Buffer.from("open the gate")])).length; // => 64
 * ```
 */
export async function messageDigest(pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const hash = createHash("sha512");
  for await (const piece of pieces) hash.update(piece);
  return hash.digest();
}

/**
 * Signs with key `index`; the caller must have recorded its use.
 * @param digest result of `messageDigest`
 * @example
 * ```ts
 * const digest = await messageDigest([Buffer.from("open the gate")]);
 * const signature = signOnce(seed, 0, 4, 1, digest);
 * verifyOnce(signature, oneTimeRoot(seed, 4, 1), digest); // => true
 * ```
 */
export function signOnce(
  seed: Uint8Array,
  index: number,
  count: number,
  type: KeyType,
  digest: Uint8Array,
): OneTimeSignature {
  if (!Number.isInteger(index) || index < 0 || index >= count) {
    throw new ShardError("budget-spent", `there are only ${count} one-time keys, so there is no key ${index}`, {
      index,
      count,
    });
  }
  const leaves = leavesOf(seed, count, type);
  const { publicKey, privateKey } = oneTimeKey(seed, index, type);
  const message = messageToSign(rootOver(merkleRoot(nobleSha256, leaves), count), index, digest);
  const signature =
    type === KEY_TYPE.ed25519
      ? sign(null, message, privateKey)
      : sign("sha256", message, { key: privateKey, dsaEncoding: "ieee-p1363" });
  const path = Buffer.concat(merklePath(nobleSha256, leaves, index));
  return { index, count, type, publicKey, signature: new Uint8Array(signature), path };
}

/**
 * Whether a one-time signature is valid for the message with this digest, by a key under `root`. This does not prove
 * whose root it is, nor that its device may still sign: `verifyDeviceSignature` of `swarmkeep/contracts` does.
 * @param used indexes that this verifier has seen; the index is added
 * @throws ShardError `key-used` if the index is in `used`
 * @example
 * ```ts
 * const digest = await messageDigest([Buffer.from("open the gate")]);
 * const signature = signOnce(seed, 0, 4, 1, digest);
 * verifyOnce(signature, oneTimeRoot(seed, 4, 1), new Uint8Array(64)); // => false
 * ```
 */
export function verifyOnce(
  { index, count, type, publicKey, signature, path }: OneTimeSignature,
  root: Uint8Array,
  digest: Uint8Array,
  used?: Set<number>,
): boolean {
  if (path.length % 32 !== 0) return false;
  const siblings = Array.from({ length: path.length / 32 }, (_, i) => path.subarray(32 * i, 32 * i + 32));
  let found: Uint8Array;
  try {
    found = rootOver(rootFromPath(nobleSha256, leafOf({ index, type, publicKey }), index, count, siblings), count);
  } catch {
    return false;
  }
  if (!equalBytes(found, root)) return false;
  const message = messageToSign(root, index, digest);
  if (!verifyWith(type, publicKey, message, signature)) return false;
  if (used?.has(index) === true) {
    throw new ShardError("key-used", `one-time key ${index} was used before`, { index });
  }
  used?.add(index);
  return true;
}

function verifyWith(type: KeyType, publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean {
  if (type === KEY_TYPE.ed25519) return nativeSignatures.verifyEd25519(publicKey, message, signature);
  try {
    return p256.verify(signature, message, publicKey, { lowS: false });
  } catch {
    return false;
  }
}

/** Limit of an encoded signature with its entry, in bytes. */
export const MAXIMUM_SIGNATURE_BYTES = 9_216;

const FIELDS = {
  index: uint(MAXIMUM_ONE_TIME_KEYS - 1),
  count: uint(MAXIMUM_ONE_TIME_KEYS),
  type: oneOf(KEY_TYPE.ed25519, KEY_TYPE.p256),
  publicKey: bytes(32, 33),
  signature: bytes(64),
  path: bytes(0, 14 * 32),
};
const readBare = tuple<Omit<OneTimeSignature, "entry">>(FIELDS);
const readWithEntry = tuple<Required<OneTimeSignature>>({ ...FIELDS, entry: bytes(1, 8_192) });

/**
 * Encodes a one-time signature as CBOR.
 * @example
 * ```ts
 * const signature = signOnce(seed, 0, 4, 1, new Uint8Array(32));
 * decodeOneTimeSignature(encodeOneTimeSignature(signature)).index; // => 0
 * ```
 */
export function encodeOneTimeSignature(signature: OneTimeSignature): Uint8Array {
  const { index, count, type, publicKey, path, entry } = signature;
  return encodeCbor([
    index,
    count,
    type,
    publicKey,
    signature.signature,
    path,
    ...(entry === undefined ? [] : [entry]),
  ]);
}

/**
 * Decodes a CBOR-encoded `OneTimeSignature`.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeOneTimeSignature(encodeOneTimeSignature(signOnce(seed, 3, 4, 1, new Uint8Array(32)))).index; // => 3
 * ```
 */
export function decodeOneTimeSignature(encoded: Uint8Array): OneTimeSignature {
  const value = decodeCbor(encoded, "oneTimeSignature", { maximumLength: MAXIMUM_SIGNATURE_BYTES, maximumDepth: 1 });
  const hasEntry = Array.isArray(value) && value.length > Object.keys(FIELDS).length;
  return (hasEntry ? readWithEntry : readBare)(value, "oneTimeSignature");
}
