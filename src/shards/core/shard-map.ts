/**
 * A version of a shard map, signed by the committee for devices, which do not read the ledger (docs/protocol/shards.md,
 * section 5). It is a deterministic function of the ledger, so all members sign the same bytes. Also the list of
 * holders in it.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { COSE_ALG, COSE_TYP } from "../../base/statements/cose.js";
import { type CertificateTrust, checkTrustEnd } from "../../ca/core/certificate.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { listedEndpoint } from "../../ca/core/committee-list.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../base/encoding/cose.js";
import { bytes, entry, expectAscending, list, map, oneOf, text, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../base/encoding/signatures.js";
import { keysOf } from "../../committee/core/succession.js";
import { compareBytes } from "../../base/crypto/bytes.js";
import { type VerifierTime, verifierTime } from "../../base/statements/verifier-time.js";
import { checkMapTime } from "./map-time.js";

/** A holder of shards. */
export interface Holder {
  /** The SHA-256 digest of the holder's TLS public key (SPKI), which identifies the holder. */
  readonly tlsPin: Uint8Array;
  /** `host:port` */
  readonly endpoint: string;
}

export interface ShardMapTerms {
  readonly generation: number;
  readonly fleetId: number;
  /** 0 for the whole fleet, device index + 1 for a single device. */
  readonly subject: number;
  readonly version: number;
  readonly scheme: 1 | 2;
  readonly threshold: number;
  readonly shards: number;
  readonly replicas: number;
  /** Seconds since 1970. */
  readonly validFrom: number;
  /** The version's own end, or the start of the next one if earlier. */
  readonly validUntil: number;
  readonly graceSeconds: number;
  readonly rotationSeconds: number;
  readonly root: Uint8Array;
  readonly holders: readonly Holder[];
}

export const MAXIMUM_HOLDERS = 64;
const HOLDER_LIMITS: CborLimits = { maximumLength: 8_192, maximumDepth: 2 };
const LIMITS: CborLimits = { maximumLength: 10_240, maximumDepth: 3 };
const KIND = { typ: COSE_TYP.shardMap, algorithm: COSE_ALG.bls } as const;
const U32 = 0xffff_ffff;

const readHolder = tuple<Holder>({
  tlsPin: bytes(32),
  endpoint: text("`host:port`", (endpoint) => endpoint !== "" && endpoint === listedEndpoint(endpoint)),
});
const readHolders = list(readHolder, 1, MAXIMUM_HOLDERS);

function holderRows(holders: readonly Holder[]): (readonly [Uint8Array, string])[] {
  return holders.map(({ tlsPin, endpoint }) => [tlsPin, endpoint] as const);
}

/** Holders must be sorted by pin, so that a list has a single form without duplicates. */
function expectSorted(holders: readonly Holder[], field: string): readonly Holder[] {
  expectAscending(
    holders.map(({ tlsPin }) => bytesToHex(tlsPin)),
    field,
  );
  return holders;
}

/**
 * Encodes the sorted list for the ledger.
 * @example
 * ```ts
 * decodeHolders(encodeHolders(map.holders)).length; // => 2
 * ```
 */
export function encodeHolders(holders: readonly Holder[]): Uint8Array {
  return encodeCbor(holderRows(holders.toSorted((a, b) => compareBytes(a.tlsPin, b.tlsPin))));
}

/**
 * Decodes a CBOR list of holders, which must be sorted by pin.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeHolders(encodeHolders(map.holders))[0].endpoint; // => "a.example:7443"
 * ```
 */
export function decodeHolders(encoded: Uint8Array): readonly Holder[] {
  return expectSorted(readHolders(decodeCbor(encoded, "holders", HOLDER_LIMITS), "holders"), "holders");
}

const readTerms = map<ShardMapTerms>({
  generation: entry(1, uint()),
  fleetId: entry(2, uint()),
  subject: entry(3, uint()),
  version: entry(4, uint(U32)),
  scheme: entry(5, oneOf(1, 2)),
  threshold: entry(6, uint(32)),
  shards: entry(7, uint(32)),
  replicas: entry(8, uint(16)),
  validFrom: entry(9, uint()),
  validUntil: entry(10, uint()),
  graceSeconds: entry(11, uint(U32)),
  rotationSeconds: entry(12, uint(U32)),
  root: entry(13, bytes(32)),
  holders: entry(14, readHolders),
});

/**
 * The payload that members sign.
 * @example
 * ```ts
 * decodeShardMapPayload(shardMapPayload(map)).version; // => 2
 * ```
 */
export function shardMapPayload(terms: ShardMapTerms): Uint8Array {
  const { generation, fleetId, subject, version, scheme, threshold, shards, replicas } = terms;
  const { validFrom, validUntil, graceSeconds, rotationSeconds, root, holders } = terms;
  return encodeCbor(
    new Map<number, number | Uint8Array | (readonly [Uint8Array, string])[]>([
      [1, generation],
      [2, fleetId],
      [3, subject],
      [4, version],
      [5, scheme],
      [6, threshold],
      [7, shards],
      [8, replicas],
      [9, validFrom],
      [10, validUntil],
      [11, graceSeconds],
      [12, rotationSeconds],
      [13, root],
      [14, holderRows(holders)],
    ]),
  );
}

/**
 * Decodes a CBOR-encoded `ShardMapTerms`.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeShardMapPayload(shardMapPayload(map)).threshold; // => 3
 * ```
 */
export function decodeShardMapPayload(payload: Uint8Array): ShardMapTerms {
  const terms = readTerms(decodeCbor(payload, "shardMap", LIMITS), "shardMap");
  expectSorted(terms.holders, "shardMap.holders");
  return terms;
}

/**
 * Returns the bytes that the committee signs for a shard map.
 * @example
 * ```ts
 * const payload = shardMapPayload(map);
 * const signature = signByBls(shardMapToSign(trust.externalAad, payload));
 * verifyShardMap(encodeShardMap(payload, signature), trust, now, nobleBls).version; // => 2
 * ```
 */
export function shardMapToSign(externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return bytesToSign(KIND, externalAad, payload);
}

/**
 * Encodes a shard map's payload and signature as COSE_Sign1.
 * @example
 * ```ts
 * const payload = shardMapPayload(map);
 * decodeShardMap(encodeShardMap(payload, new Uint8Array(96))).payload; // => payload
 * ```
 */
export function encodeShardMap(payload: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeSignedObject({ ...KIND, payload, signature });
}

/**
 * Decodes without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * decodeShardMap(encodeShardMap(shardMapPayload(map), new Uint8Array(96))).fleetId; // => 1
 * ```
 */
export function decodeShardMap(
  encoded: Uint8Array,
): ShardMapTerms & { readonly payload: Uint8Array; readonly signature: Uint8Array } {
  const { payload, signature } = decodeSignedObject(encoded, "shardMap", COSE_TYP.shardMap, [COSE_ALG.bls], {
    ...LIMITS,
    maximumLength: LIMITS.maximumLength + 256,
  });
  return { ...decodeShardMapPayload(payload), payload, signature };
}

/**
 * Returns the map if the committee signed it, and it is in force or in its grace period.
 * @param now seconds since 1970, undefined for the system's time, or `"unknown"` on a device without a clock, which
 * cannot check the map's period
 * @throws Refusal `malformed`, `wrong-kind`, `generation-old`, `generation-unknown`, `bad-signature` or `expired`;
 * SwarmkeepError `map-pending`, `map-ended`
 * @example
 * ```ts
 * const payload = shardMapPayload(map);
 * const signature = signByBls(shardMapToSign(trust.externalAad, payload));
 * verifyShardMap(encodeShardMap(payload, signature), trust, now, nobleBls).holders.length; // => 2
 * ```
 */
export function verifyShardMap(
  encoded: Uint8Array,
  trust: CertificateTrust,
  now: VerifierTime | undefined,
  bls: SwarmSignatures,
): ShardMapTerms {
  const time = verifierTime(now);
  const terms = authenticShardMap(encoded, trust, time, bls);
  if (time === "unknown") return terms;
  checkTrustEnd(trust, time);
  checkMapTime(terms, time);
  return terms;
}

/** Returns a map that the committee signed, whatever its period. @throws Refusal */
export function authenticShardMap(
  encoded: Uint8Array,
  trust: CertificateTrust,
  now: VerifierTime,
  bls: SwarmSignatures,
): ShardMapTerms {
  const { payload, signature, ...terms } = decodeShardMap(encoded);
  const keys = keysOf(terms.generation, trust, now);
  if (!bls.verify(keys.bls, shardMapToSign(trust.externalAad, payload), signature)) {
    throw new Refusal("bad-signature", "the shard map is not signed by the group key of this mesh, chain and contract");
  }
  return terms;
}
