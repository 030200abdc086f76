/**
 * One-time signing keys (docs/protocol/shards.md, section 6): keys are derived from the device's seed, and their
 * public keys are the leaves of a Merkle tree whose root is in the device's entry. A verifier needs only the signature,
 * the public key and its path. The signer has to ensure that a key signs once, by recording its index on disk before it
 * returns the signature; a verifier that records indexes detects reuse.
 */
import { ECDH, type KeyObject, createECDH, createHash, createPrivateKey, createPublicKey, sign } from "node:crypto";

import { p256 } from "@noble/curves/nist.js";
import { sha256 as nobleSha256 } from "@noble/hashes/sha2.js";
import { hexToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import { bytesToNumberBE, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { edwards } from "../../base/crypto/edwards.js";
import { merkleLeaf, rootFromPath } from "../../base/crypto/merkle.js";
import { PackedTree } from "../../base/crypto/packed-tree.js";
import { KEY_TYPE, type KeyType } from "../../base/statements/cose.js";
import { TAG } from "../../base/statements/tags.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { hkdf, sha256, u16, wipe } from "../../base/runtime/kdf.js";
import { Pace } from "../../base/runtime/pace.js";
import "../../base/runtime/sodium.js";
import { when } from "../../base/statements/time.js";
import { clockTime, receiptTime } from "../../base/statements/verifier-time.js";
import { ShardError } from "../core/errors.js";
import { MAXIMUM_JOINT_ENTRY_BYTES, decodeJointEntry } from "../core/joint/entry.js";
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
  /** With joint shards, in place of `entry`: the committee's certification of the root, which the signature covers. */
  readonly jointEntry?: Uint8Array;
}

/** Returns the 32 bytes of a private key, which the caller erases. */
function secretOf(seed: Uint8Array, index: number, type: KeyType): Uint8Array {
  const info = Buffer.concat([Buffer.from(TAG.oneTimeKey), Uint8Array.of(type), u16(index)]);
  if (type === KEY_TYPE.ed25519) return hkdf(seed, undefined, info, 32);
  // 48 bytes modulo the order have a negligible bias (FIPS 186-5, appendix A.2.1).
  const wide = hkdf(seed, undefined, info, 48);
  const scalar = (bytesToNumberBE(wide) % (p256.Point.Fn.ORDER - 1n)) + 1n;
  wipe(wide);
  return toBytes(scalar, 32);
}

function importEd25519(secret: Uint8Array): { publicKey: Uint8Array; privateKey: KeyObject } {
  const der = Buffer.concat([ED25519_PKCS8, secret]);
  const privateKey = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
  wipe(der);
  const { x = "" } = createPublicKey(privateKey).export({ format: "jwk" });
  return { publicKey: new Uint8Array(Buffer.from(x, "base64url")), privateKey };
}

/** Prefers libsodium for Ed25519, since OpenSSL 3.0 takes a millisecond to import each private key from DER. */
function publicKeyAt(seed: Uint8Array, index: number, type: KeyType): Uint8Array {
  const secret = secretOf(seed, index, type);
  try {
    if (type === KEY_TYPE.ed25519) return edwards().publicKeyOf?.(secret) ?? importEd25519(secret).publicKey;
    const pair = createECDH("prime256v1");
    pair.setPrivateKey(secret);
    return new Uint8Array(pair.getPublicKey(null, "compressed"));
  } finally {
    wipe(secret);
  }
}

function base64url({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("base64url");
}

/** Imports a JWK, which is ten times as fast as DER. Its text cannot be erased, and stays until it is collected. */
function privateKeyAt(seed: Uint8Array, index: number, type: KeyType, publicKey: Uint8Array): KeyObject {
  const secret = secretOf(seed, index, type);
  const d = base64url(secret);
  wipe(secret);
  if (type === KEY_TYPE.ed25519) {
    return createPrivateKey({ key: { kty: "OKP", crv: "Ed25519", d, x: base64url(publicKey) }, format: "jwk" });
  }
  const point = ECDH.convertKey(publicKey, "prime256v1") as Buffer;
  const [x, y] = [base64url(point.subarray(1, 33)), base64url(point.subarray(33))];
  return createPrivateKey({ key: { kty: "EC", crv: "P-256", d, x, y }, format: "jwk" });
}

/**
 * Derives key `index` from a seed.
 * @example
 * ```ts
 * oneTimeKey(seed, 0, 1).publicKey.length; // => 32
 * ```
 */
export function oneTimeKey(seed: Uint8Array, index: number, type: KeyType): OneTimeKey {
  if (type === KEY_TYPE.p256) {
    const publicKey = publicKeyAt(seed, index, type);
    return { index, type, publicKey, privateKey: privateKeyAt(seed, index, type, publicKey) };
  }
  const secret = secretOf(seed, index, type);
  try {
    return { index, type, ...importEd25519(secret) };
  } finally {
    wipe(secret);
  }
}

function leafOf({ index, type, publicKey }: Pick<OneTimeKey, "index" | "type" | "publicKey">): Uint8Array {
  return merkleLeaf(nobleSha256, Buffer.from(TAG.oneTimeKey), u16(index), Uint8Array.of(type), publicKey);
}

/** The root over `count` leaves, which includes their number, since it determines the shape of the tree. */
function rootOver(tree: Uint8Array, count: number): Uint8Array {
  return sha256(TAG.oneTimeKey, u16(count), tree);
}

/** The public keys of a seed and their tree, with which a signature derives only its own key. Contains no secret. */
export class OneTimeTree {
  readonly type: KeyType;
  readonly count: number;
  /** All keys in order, concatenated: the form to store. */
  readonly publicKeys: Uint8Array;
  readonly root: Uint8Array;
  readonly #tree: PackedTree;

  private constructor(publicKeys: Uint8Array, count: number, type: KeyType) {
    this.type = type;
    this.count = count;
    this.publicKeys = publicKeys;
    const leaves = Array.from({ length: count }, (_, index) => leafOf({ index, type, publicKey: this.#key(index) }));
    this.#tree = new PackedTree("a tree of one-time keys", nobleSha256, Buffer.concat(leaves));
    this.root = rootOver(this.#tree.root(), count);
  }

  /** Derives all keys in time slices, since the default number takes a second without libsodium. */
  static async derive(seed: Uint8Array, count: number, type: KeyType): Promise<OneTimeTree> {
    const pace = new Pace("urgent");
    const keys: Uint8Array[] = [];
    for (let index = 0; index < count; index++) {
      keys.push(publicKeyAt(seed, index, type));
      await pace.step();
    }
    return new OneTimeTree(Buffer.concat(keys), count, type);
  }

  static deriveSync(seed: Uint8Array, count: number, type: KeyType): OneTimeTree {
    const keys = Array.from({ length: count }, (_, index) => publicKeyAt(seed, index, type));
    return new OneTimeTree(Buffer.concat(keys), count, type);
  }

  /** Rebuilds a tree from stored `publicKeys`. Returns undefined if they are damaged, or belong to another root. */
  static restore(
    publicKeys: Uint8Array,
    { count, type, root }: Pick<OneTimeTree, "count" | "type" | "root">,
  ): OneTimeTree | undefined {
    if (count === 0 || publicKeys.length !== count * keyLength(type)) return undefined;
    const tree = new OneTimeTree(publicKeys, count, type);
    return equalBytes(tree.root, root) ? tree : undefined;
  }

  /**
   * Signs with key `index` of the tree's seed; the caller must have recorded its use.
   * @param jointEntry with joint shards, the signed entry that certifies this tree
   * @throws ShardError `budget-spent`
   */
  sign(seed: Uint8Array, index: number, digest: Uint8Array, jointEntry?: Uint8Array): OneTimeSignature {
    const { count, type } = this;
    expectIndex(index, count);
    const publicKey = new Uint8Array(this.#key(index));
    const key = privateKeyAt(seed, index, type, publicKey);
    const message = messageToSign(this.root, index, digest, jointEntry);
    const signature = new Uint8Array(
      type === KEY_TYPE.ed25519
        ? sign(null, message, key)
        : sign("sha256", message, { key, dsaEncoding: "ieee-p1363" }),
    );
    const path = Buffer.from(this.#tree.path(index));
    return { index, count, type, publicKey, signature, path, ...(jointEntry && { jointEntry }) };
  }

  #key(index: number): Uint8Array {
    const length = keyLength(this.type);
    return this.publicKeys.subarray(index * length, (index + 1) * length);
  }
}

function keyLength(type: KeyType): number {
  return type === KEY_TYPE.ed25519 ? 32 : 33;
}

function expectIndex(index: number, count: number): void {
  if (Number.isInteger(index) && index >= 0 && index < count) return;
  const message = `there are only ${count} one-time keys, so there is no key ${index}`;
  throw new ShardError("budget-spent", message, { index, count });
}

/**
 * The root over the public keys of `count` keys.
 * @example
 * ```ts
 * oneTimeRoot(seed, 4, 1).length; // => 32
 * ```
 */
export function oneTimeRoot(seed: Uint8Array, count: number, type: KeyType): Uint8Array {
  return OneTimeTree.deriveSync(seed, count, type).root;
}

/**
 * Input of a one-time signature, with SHA-512 of the message, so that files can be streamed. Members cannot check whose
 * root they certify, so a joint signature covers its entry: otherwise another device could claim it.
 */
function messageToSign(
  root: Uint8Array,
  index: number,
  digest: Uint8Array,
  jointEntry: Uint8Array | undefined,
): Buffer {
  const [tag, keys] =
    jointEntry === undefined ? [TAG.oneTimeSignature, root] : [TAG.jointSignature, sha256(jointEntry)];
  return Buffer.concat([Buffer.from(tag), keys, u16(index), digest]);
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
 * Signs with key `index`; the caller must have recorded its use. Derives all `count` keys, which the agent avoids.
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
  expectIndex(index, count);
  return OneTimeTree.deriveSync(seed, count, type).sign(seed, index, digest);
}

/**
 * Whether a one-time signature is valid for the message with this digest, by a key under `root`. This does not prove
 * whose root it is, nor that its device may still sign: `verifyDeviceSignature` of `swarmkeep/contracts` does.
 * @param used indexes that this verifier has seen; the index is added
 * @param receivedAt seconds since 1970; by default now. Only a signature of joint shards states when its key ends.
 * @throws ShardError `key-used` if the index is in `used`, `key-ended`; SwarmkeepError `bad-time`
 * @example
 * ```ts
 * const digest = await messageDigest([Buffer.from("open the gate")]);
 * const signature = signOnce(seed, 0, 4, 1, digest);
 * verifyOnce(signature, oneTimeRoot(seed, 4, 1), new Uint8Array(64)); // => false
 * ```
 */
export function verifyOnce(
  signature: OneTimeSignature,
  root: Uint8Array,
  digest: Uint8Array,
  used?: Set<number>,
  receivedAt?: number,
): boolean {
  const time = receiptTime(receivedAt, clockTime(undefined));
  if (!isSignedOnce(signature, root, digest)) return false;
  const end = signature.jointEntry === undefined ? Infinity : decodeJointEntry(signature.jointEntry).keepUntil;
  if (time >= end) throw new ShardError("key-ended", `the signature's key ended at ${when(end)}`, { end });
  if (used !== undefined) markUsed(signature, used);
  return true;
}

/** @throws ShardError `key-used` */
export function markUsed({ index }: OneTimeSignature, used: Set<number>): void {
  if (used.has(index)) throw new ShardError("key-used", `one-time key ${index} was used before`, { index });
  used.add(index);
}

/** Whether a key under `root` has signed the digest, at any time. */
export function isSignedOnce(
  { index, count, type, publicKey, signature, path, jointEntry }: OneTimeSignature,
  root: Uint8Array,
  digest: Uint8Array,
): boolean {
  if (path.length % 32 !== 0) return false;
  const siblings = Array.from({ length: path.length / 32 }, (_, i) => path.subarray(32 * i, 32 * i + 32));
  let found: Uint8Array;
  try {
    if (jointEntry !== undefined) {
      const entry = decodeJointEntry(jointEntry);
      if (!equalBytes(entry.oneTimeRoot, root) || entry.oneTimeKeys !== count || entry.oneTimeType !== type)
        return false;
    }
    found = rootOver(rootFromPath(nobleSha256, leafOf({ index, type, publicKey }), index, count, siblings), count);
  } catch {
    return false;
  }
  if (!equalBytes(found, root)) return false;
  return verifyWith(type, publicKey, messageToSign(root, index, digest, jointEntry), signature);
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
type Bare = Omit<OneTimeSignature, "entry" | "jointEntry">;
/** Precedes a joint entry. Verifiers that do not know joint shards refuse the additional item. */
const JOINT_FORM = 1;
const readBare = tuple<Bare>(FIELDS);
const readWithEntry = tuple<Bare & { entry: Uint8Array }>({ ...FIELDS, entry: bytes(1, 8_192) });
const readJoint = tuple<Bare & { form: number; jointEntry: Uint8Array }>({
  ...FIELDS,
  form: oneOf(JOINT_FORM),
  jointEntry: bytes(1, MAXIMUM_JOINT_ENTRY_BYTES),
});

/**
 * Encodes a one-time signature as CBOR.
 * @example
 * ```ts
 * const signature = signOnce(seed, 0, 4, 1, new Uint8Array(32));
 * decodeOneTimeSignature(encodeOneTimeSignature(signature)).index; // => 0
 * ```
 */
export function encodeOneTimeSignature(signature: OneTimeSignature): Uint8Array {
  const { index, count, type, publicKey, path, entry, jointEntry } = signature;
  const bare = [index, count, type, publicKey, signature.signature, path];
  if (jointEntry !== undefined) return encodeCbor([...bare, JOINT_FORM, jointEntry]);
  return encodeCbor(entry === undefined ? bare : [...bare, entry]);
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
  const further = Array.isArray(value) ? value.length - Object.keys(FIELDS).length : 0;
  if (further < 2) return (further === 1 ? readWithEntry : readBare)(value, "oneTimeSignature");
  const { form: _form, ...signature } = readJoint(value, "oneTimeSignature");
  return signature;
}
