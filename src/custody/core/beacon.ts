/**
 * Trust beacons: what a custodian says about itself, and what it observed of others, signed with its TLS key
 * (docs/protocol/custody.md, section 7). They are served to clients and other custodians.
 */
import { bytesToHex, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { type Reader, boolean, bytes, list, nullable, text, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { concatBytes, equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { TAG } from "../../base/statements/tags.js";
import { type MessageSigner, pinOfKey } from "./message.js";
import type { Observation } from "./trust.js";

export interface TrustBeacon {
  /** The software version. Like `region`, it has at most 32 printable characters. */
  readonly version: string;
  /** The custodian's location as stated by its operator; empty if not given. */
  readonly region: string;
  /** CPU utilisation of the machine, from 0 to 1. */
  readonly load: number;
  /** In mebibytes. */
  readonly freeMemory: number;
  /** The machine's voucher for this custodian, or its attestation record alone (docs/protocol/custody.md, section 19). */
  readonly attestation: Uint8Array | null;
  /** Sequence number, which increases with each beacon. */
  readonly number: number;
  /** Seconds since 1970. */
  readonly time: number;
  /** This custodian's observations of other custodians. */
  readonly observations: readonly Observation[];
}

/** A beacon's lifetime and the tolerated clock skew, in seconds. */
export const BEACON_SECONDS = 300;
const CLOCK_SKEW_SECONDS = 60;
export const MAXIMUM_BEACON_BYTES = 8_192;
/** Observations in one beacon. */
export const MAXIMUM_OBSERVATIONS = 64;
export const MAXIMUM_ATTESTATION_BYTES = 600;
const THOUSAND = 1_000;

/** Bytes that a client can ask for, to measure the bandwidth. */
export const MAXIMUM_PADDING = 65_536;

/** Whether a text can be the version or the region in a beacon. */
export function isLabel(value: string): boolean {
  return /^[ -~]{0,32}$/.test(value);
}

const label = text("at most 32 printable characters", isLabel);

/** Amounts are encoded in thousandths: the encoding has no fractions. */
type ObservationRow = Record<"correct" | "failed" | "wrong" | "latency" | "deviation" | "time", number> & {
  readonly of: Uint8Array;
};
const readRow = tuple<ObservationRow>({
  of: bytes(32),
  correct: uint(),
  failed: uint(),
  wrong: uint(),
  latency: uint(),
  deviation: uint(),
  time: uint(),
});

/** Reads what one party observed. @param by the observer's pin in hexadecimal */
export function readObservations(by: string, maximum = MAXIMUM_OBSERVATIONS): Reader<readonly Observation[]> {
  const rows = list(readRow, 0, maximum);
  return (value, field) =>
    rows(value, field).map(({ of, correct, failed, wrong, latency, deviation, time }) => ({
      by,
      of: bytesToHex(of),
      correct: correct / THOUSAND,
      failed: failed / THOUSAND,
      wrong: wrong / THOUSAND,
      latency: latency / THOUSAND,
      deviation: deviation / THOUSAND,
      time,
    }));
}

function thousandths(value: number): number {
  return Math.round(THOUSAND * value);
}

export function observationsValue(observations: readonly Observation[]): CborValue {
  return observations.map(({ of, correct, failed, wrong, latency, deviation, time }) => [
    hexToBytes(of),
    ...[correct, failed, wrong, latency, deviation].map(thousandths),
    time,
  ]);
}

const readSigned = tuple({ content: bytes(1, MAXIMUM_BEACON_BYTES), key: bytes(33), signature: bytes(64) });

function readContent(by: string): Reader<TrustBeacon> {
  const read = tuple<TrustBeacon>({
    version: label,
    region: label,
    load: uint(THOUSAND),
    freeMemory: uint(),
    attestation: nullable(bytes(1, MAXIMUM_ATTESTATION_BYTES)),
    number: uint(),
    time: uint(),
    observations: readObservations(by),
  });
  return (value, field) => {
    const content = read(value, field);
    return { ...content, load: content.load / THOUSAND };
  };
}

function signedBytes(content: Uint8Array): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.custodyBeacon), content);
}

export function signBeacon(beacon: TrustBeacon, signer: MessageSigner): Uint8Array {
  const { version, region, load, freeMemory, attestation, number, time, observations } = beacon;
  const fields = [
    version,
    region,
    thousandths(load),
    freeMemory,
    attestation,
    number,
    time,
    observationsValue(observations),
  ];
  const content = encodeCbor(fields);
  return encodeCbor([content, signer.key, signer.sign(signedBytes(content))]);
}

export interface BeaconReader {
  readonly signatures: DeviceSignatures;
  readonly nowSeconds: number;
  /** Number of the newest beacon that the reader has seen of this custodian. */
  readonly after?: number | undefined;
}

/**
 * Reads and verifies a beacon of the custodian with a pin.
 * @throws SwarmkeepError `custody-beacon` if it cannot be read, is signed with another key, or is outdated or repeated
 */
export function decodeBeacon(
  encoded: Uint8Array,
  pin: Uint8Array,
  { signatures, nowSeconds, after = -1 }: BeaconReader,
): TrustBeacon {
  const refuse = (problem: string, cause?: unknown): SwarmkeepError =>
    new SwarmkeepError(`the trust beacon of the custodian ${toHex0x(pin)} ${problem}`, {
      kind: "refused",
      code: "custody-beacon",
      advice: "Compare the clocks of both machines. Choose another custodian if it happens again.",
      cause,
    });
  try {
    const limits = { maximumLength: MAXIMUM_BEACON_BYTES, maximumDepth: 3 };
    const { content, key, signature } = readSigned(decodeCbor(encoded, "beacon", limits), "beacon");
    const signer = pinOfKey(key);
    if (signer === undefined || !equalBytes(signer, pin)) throw refuse("is signed with another key");
    if (!signatures.verifyP256(key, signedBytes(content), signature)) throw refuse("has a wrong signature");
    const beacon = readContent(bytesToHex(pin))(decodeCbor(content, "beacon", limits), "beacon");
    const age = nowSeconds - beacon.time;
    if (age > BEACON_SECONDS || age < -CLOCK_SKEW_SECONDS) throw refuse(`is ${age} s old`);
    if (beacon.number <= after) throw refuse(`was seen before: its number is ${beacon.number}`);
    return beacon;
  } catch (cause) {
    if (cause instanceof Refusal) throw refuse(`cannot be read: ${cause.message}`, cause);
    throw cause;
  }
}

const readPadding = uint(MAXIMUM_PADDING);

/**
 * Encodes a request for a beacon.
 * @param padding bytes that the answer is to have besides the beacon
 */
export function encodeBeaconRequest(padding: number): Uint8Array {
  return encodeCbor(padding);
}

/**
 * Decodes a request for a beacon, and returns the requested number of padding bytes.
 * @throws Refusal `malformed`
 */
export function decodeBeaconRequest(encoded: Uint8Array): number {
  return readPadding(decodeCbor(encoded, "padding", { maximumLength: 9, maximumDepth: 1 }), "padding");
}

export interface BeaconAnswer {
  readonly beacon: Uint8Array;
  /** Whether the caller may create keys at this custodian. */
  readonly isCustomer: boolean;
  readonly padding: number;
}

export const BEACON_ANSWER_BYTES = MAXIMUM_BEACON_BYTES + MAXIMUM_PADDING + 32;
const readAnswer = tuple({
  beacon: bytes(1, MAXIMUM_BEACON_BYTES),
  isCustomer: boolean,
  padding: bytes(0, MAXIMUM_PADDING),
});

export function encodeBeaconAnswer({ beacon, isCustomer, padding }: BeaconAnswer): Uint8Array {
  return encodeCbor([beacon, isCustomer, new Uint8Array(padding)]);
}

/** Decodes a CBOR-encoded `BeaconAnswer`. @throws Refusal `malformed` */
export function decodeBeaconAnswer(encoded: Uint8Array): BeaconAnswer {
  const limits = { maximumLength: BEACON_ANSWER_BYTES, maximumDepth: 1 };
  const { padding, ...answer } = readAnswer(decodeCbor(encoded, "answer", limits), "answer");
  return { ...answer, padding: padding.length };
}
