/**
 * Bodies of a shard holder's HTTP interface (docs/protocol/shards.md, section 8) for generator and devices, and the
 * names of collections. A collection is the shards that a holder stores for one version of a shard map.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_X509_LENGTH } from "../../base/encoding/x509/x509-frame.js";
import { TAG } from "../../base/statements/tags.js";

/**
 * Identifies one version of a shard map, the unit that a holder stores and deletes. `subject` is 0 for a whole fleet,
 * or a device's index + 1.
 */
export interface MapName {
  readonly fleetId: number;
  readonly subject: number;
  readonly version: number;
}

export function collectionName({ fleetId, subject, version }: MapName): string {
  return `${fleetId}-${subject}-${version}`;
}

/** Parses a collection name, `FLEET-SUBJECT-VERSION`; undefined for any other name. */
export function mapOfCollection(name: string): MapName | undefined {
  const [, fleetId, subject, version] = /^(\d{1,15})-(\d{1,15})-(\d{1,10})$/.exec(name) ?? [];
  if (version === undefined) return undefined;
  return { fleetId: Number(fleetId), subject: Number(subject), version: Number(version) };
}

/** Maximum number of shards in one delivery. */
export const MAXIMUM_DELIVERY = 4_096;
/** Maximum number of ids in one request of a device or generator. */
export const MAXIMUM_IDS = 64;
const LARGE: CborLimits = { maximumLength: 1 << 20, maximumDepth: 4 };
const SMALL: CborLimits = { maximumLength: 16_384, maximumDepth: 4 };

/** The registrar's signature of a request: its expiry, and the signature over ShardDelivery, 65 bytes. */
export interface Signed {
  readonly expiry: number;
  readonly signature: Uint8Array;
}

/** Shards that the generator delivers to a holder. */
export interface ShardDelivery extends MapName {
  readonly shards: readonly { readonly id: Uint8Array; readonly device: number; readonly bytes: Uint8Array }[];
}

type ShardRow = ShardDelivery["shards"][number];

const readRow = tuple<ShardRow>({ id: bytes(32), device: uint(), bytes: bytes(1, 8_192) });
const place = { fleetId: uint(), subject: uint(), version: uint(0xffff_ffff) };

/** Encodes the signed part: `contentHash` is its keccak256. */
export function deliveryContent({ fleetId, subject, version, shards }: ShardDelivery): Uint8Array {
  return encodeCbor([fleetId, subject, version, shards.map(({ id, device, bytes: sealed }) => [id, device, sealed])]);
}

const readDelivery = tuple({ ...place, shards: list(readRow, 1, MAXIMUM_DELIVERY) });

export interface SignedContent extends Signed {
  readonly content: Uint8Array;
}

const readSigned = tuple<SignedContent>({ content: bytes(1, 1 << 20), expiry: uint(), signature: bytes(65) });

/** Encodes content with the registrar's signature. */
export function encodeSignedContent({ content, expiry, signature }: SignedContent): Uint8Array {
  return encodeCbor([content, expiry, signature]);
}

/** Decodes a CBOR-encoded `SignedContent`. @throws Refusal `malformed`, like every decoder here */
export function decodeSignedContent(encoded: Uint8Array): SignedContent {
  return readSigned(decodeCbor(encoded, "signedContent", LARGE), "signedContent");
}

export function contentHash(content: Uint8Array): Uint8Array {
  return keccak_256(content);
}

export function decodeDeliveryContent(content: Uint8Array): ShardDelivery {
  return readDelivery(decodeCbor(content, "delivery", LARGE), "delivery");
}

/** The generator's request for sample shards, by id. With no ids, it asks only how many shards the holder has. */
export interface SampleRequest extends MapName {
  readonly ids: readonly Uint8Array[];
}

export function sampleContent({ fleetId, subject, version, ids }: SampleRequest): Uint8Array {
  return encodeCbor([fleetId, subject, version, [...ids]]);
}

const readSample = tuple<SampleRequest>({ ...place, ids: list(bytes(32), 0, MAXIMUM_IDS) });

export function decodeSampleContent(content: Uint8Array): SampleRequest {
  return readSample(decodeCbor(content, "sample", SMALL), "sample");
}

/** Ids of the shards that a device requests. The device is identified by the handshake. */
const readRequest = list(bytes(32), 1, MAXIMUM_IDS);

export function encodeShardRequest(ids: readonly Uint8Array[]): Uint8Array {
  return encodeCbor([...ids]);
}

export function decodeShardRequest(encoded: Uint8Array): readonly Uint8Array[] {
  return readRequest(decodeCbor(encoded, "shardRequest", SMALL), "shardRequest");
}

/** A request of a device that shows no certificate in TLS, since its key cannot leave its hardware. */
export interface SignedShardRequest {
  /** The output of `encodeShardRequest`. */
  readonly request: Uint8Array;
  /** X.509, DER. */
  readonly certificate: Uint8Array;
  /** The device's signature on `shardRequestToSign`, 64 bytes. */
  readonly signature: Uint8Array;
}

const readSignedRequest = tuple<SignedShardRequest>({
  request: bytes(1, 4_096),
  certificate: bytes(1, MAXIMUM_X509_LENGTH),
  signature: bytes(64),
});

/**
 * Returns the bytes that a device signs to request shards.
 * @param channelBinding the TLS channel binding, which prevents a replay on another connection
 */
export function shardRequestToSign(meshId: Uint8Array, channelBinding: Uint8Array, request: Uint8Array): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.shardRequest), meshId, channelBinding, sha256(request));
}

export function encodeSignedShardRequest({ request, certificate, signature }: SignedShardRequest): Uint8Array {
  return encodeCbor([request, certificate, signature]);
}

export function decodeSignedShardRequest(encoded: Uint8Array): SignedShardRequest {
  return readSignedRequest(decodeCbor(encoded, "signedRequest", SMALL), "signedRequest");
}

/**
 * The requested shards in order, with null for missing ones. For the registrar, also the count and size of the
 * version's shards at this holder.
 */
export interface ShardAnswer {
  readonly shards: readonly (Uint8Array | null)[];
  readonly count: number;
  readonly bytes: number;
}

const readAnswer = tuple<ShardAnswer>({
  shards: list(nullable(bytes(1, 8_192)), 0, MAXIMUM_IDS),
  count: uint(),
  bytes: uint(),
});

export function encodeShardAnswer({ shards, count, bytes: size }: ShardAnswer): Uint8Array {
  return encodeCbor([[...shards], count, size]);
}

export function decodeShardAnswer(encoded: Uint8Array): ShardAnswer {
  return readAnswer(decodeCbor(encoded, "shardAnswer", LARGE), "shardAnswer");
}
