/**
 * The request for salted commitments to the measurements of an attestation record
 * (docs/protocol/anonymous-credentials.md, section 5).
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { MAXIMUM_RECORD_LENGTH } from "../../../ca/core/attestation-record.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { MAXIMUM_MEASUREMENTS, MEASUREMENT_FIELDS, type Measurement, type Opening } from "./claim-disclosure.js";
import { bytes, expectAscending, list, tuple } from "../../../base/encoding/reader.js";
import { concatBytes } from "../../../base/crypto/bytes.js";
import { TAG } from "../../../base/statements/tags.js";

export interface ClaimRequest {
  readonly record: Uint8Array;
  /** 32 random bytes, from which the salts follow. */
  readonly seed: Uint8Array;
  /** All measurements that the attestation record covers, sorted by name. */
  readonly measurements: readonly Measurement[];
}

const readRequest = tuple<ClaimRequest>({
  record: bytes(1, MAXIMUM_RECORD_LENGTH),
  seed: bytes(32),
  measurements: list(tuple<Measurement>(MEASUREMENT_FIELDS), 1, MAXIMUM_MEASUREMENTS),
});

export function encodeClaimRequest({ record, seed, measurements }: ClaimRequest): Uint8Array {
  return encodeCbor([record, seed, measurements.map(({ name, value }) => [name, value])]);
}

export function decodeClaimRequest(encoded: Uint8Array): ClaimRequest {
  const request = readRequest(decodeCbor(encoded, "request"), "request");
  const names = request.measurements.map(({ name }) => name);
  expectAscending(names, "request.measurements");
  return request;
}

/** Adds a salt to each measurement. */
export function openingsOf({ seed, measurements }: ClaimRequest): Opening[] {
  const saltOf = (name: string): Uint8Array =>
    sha256(concatBytes(utf8ToBytes(TAG.claimSalt), seed, utf8ToBytes(name))).subarray(0, 16);
  return measurements.map((measurement) => ({ ...measurement, salt: saltOf(measurement.name) }));
}
