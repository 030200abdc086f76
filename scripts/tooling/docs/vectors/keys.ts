/** Keys and domains of the vectors' mesh. All secrets are hashes of labels, so that every run returns the same bytes. */
import { ed25519 } from "@noble/curves/ed25519.js";
import { p256 } from "@noble/curves/nist.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { type CborKey, type CborValue, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import type { DeviceKey } from "../../../../src/base/encoding/cose-key.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { COSE_ALG, KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { domainSeparator } from "../../../../src/base/statements/eip712.js";
import { part } from "./format.js";

export const NOW = 1_800_000_000;
export const DAY = 86_400;

export const seed = (label: string): Uint8Array => sha256(utf8ToBytes(`vectors ${label}`));

export interface Signer {
  readonly algorithm: number;
  readonly publicKey: Uint8Array;
  readonly sign: (message: Uint8Array) => Uint8Array;
}

export function ed25519Signer(label: string): Signer {
  const secret = seed(label);
  const sign = (message: Uint8Array) => ed25519.sign(message, secret);
  return { algorithm: COSE_ALG.eddsa, publicKey: ed25519.getPublicKey(secret), sign };
}

export function p256Signer(label: string): Signer {
  const secret = seed(label);
  const sign = (message: Uint8Array) => p256.sign(message, secret, { lowS: true });
  return { algorithm: COSE_ALG.es256, publicKey: p256.getPublicKey(secret, true), sign };
}

/** The first byte is small, so that the secret is below the group's order. */
export const blsSecret = (label: string): Uint8Array => seed(label).fill(1, 0, 1);

export function blsSigner(label: string): Signer {
  const secret = blsSecret(label);
  const sign = (message: Uint8Array) => blstBls.sign(secret, message);
  return { algorithm: COSE_ALG.bls, publicKey: blstBls.publicKey(secret), sign };
}

export function keyOf({ algorithm, publicKey }: Signer): DeviceKey {
  return { type: algorithm === COSE_ALG.eddsa ? KEY_TYPE.ed25519 : KEY_TYPE.p256, bytes: publicKey };
}

/** Group keys. A threshold signature cannot be told from that of a single key, so these have no shares. */
export interface Group {
  readonly generation: number;
  readonly bls: Signer;
  readonly ed25519: Signer;
}

export function group(generation: number, label = `generation ${generation}`): Group {
  return { generation, bls: blsSigner(`${label} BLS`), ed25519: ed25519Signer(`${label} Ed25519`) };
}

export const [FIRST, SECOND, THIRD] = [group(1), group(2), group(3)];
/** Keys that never belonged to the mesh. */
export const stranger = (generation: number): Group => group(generation, "stranger");

/** Makes a case for each of the two group keys, in which only that key is a stranger's. */
export function withEachKeyChanged<T>(keys: Group, make: (changed: Group, which: string) => T): T[] {
  const { bls, ed25519: ed } = stranger(keys.generation);
  return [make({ ...keys, bls }, "another BLS key"), make({ ...keys, ed25519: ed }, "another Ed25519 key")];
}

export const MESH = {
  meshId: part("mesh-id", seed("mesh id")),
  chainId: 31_337,
  anchor: part("anchor", seed("TrustAnchor").slice(12)),
  registry: part("registry", seed("ValidatorRegistry").slice(12)),
  revocationList: part("revocation-list", seed("RevocationList").slice(12)),
};

export function domainOf(verifyingContract: Uint8Array, chainId = MESH.chainId): Uint8Array {
  return domainSeparator({ chainId: BigInt(chainId), meshId: MESH.meshId, verifyingContract });
}

export const DOMAIN = domainOf(MESH.anchor);
export const OTHER_CHAIN = domainOf(MESH.anchor, 1);

export const mapOf = (...entries: (readonly [CborKey, CborValue])[]): Map<CborKey, CborValue> => new Map(entries);

export interface CoseChanges {
  readonly header?: Uint8Array;
  readonly unprotected?: CborValue;
  readonly domain?: Uint8Array;
}

export const headerOf = (algorithm: number, typ: number): Uint8Array => encodeCbor(mapOf([1, algorithm], [16, typ]));

/** A COSE_Sign1. Unlike the library's encoder, it also signs what the protocol forbids. */
export function sign1(typ: number, payload: Uint8Array, signer: Signer, changes: CoseChanges = {}): Uint8Array {
  const { header = headerOf(signer.algorithm, typ), unprotected = mapOf(), domain = DOMAIN } = changes;
  const signature = signer.sign(encodeCbor(["Signature1", header, domain, payload]));
  return concatBytes(Uint8Array.of(0xd2), encodeCbor([header, unprotected, payload, signature]));
}

/** Returns a signer whose signatures are changed afterwards. */
export function altered(signer: Signer, change: (signature: Uint8Array) => Uint8Array): Signer {
  return { ...signer, sign: (message) => change(signer.sign(message)) };
}

export const withByteAfter = (bytes: Uint8Array): Uint8Array => concatBytes(bytes, Uint8Array.of(0));

/** Replaces the first occurrence of some bytes; both are given in hexadecimal digits. */
export function replaced(bytes: Uint8Array, from: string, to: string): Uint8Array {
  const at = Buffer.from(bytes).indexOf(from, 0, "hex");
  if (at < 0) throw new Error(`the bytes do not contain ${from}`);
  return concatBytes(bytes.subarray(0, at), Buffer.from(to, "hex"), bytes.subarray(at + from.length / 2));
}
