/**
 * Disclosure of single measurements of an attested machine (docs/protocol/anonymous-credentials.md, section 5). The
 * committee signs a salted hash (commitment) of each measurement that an attestation record covers. The machine
 * discloses a measurement by revealing it with its salt.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import { concatBytes, equalBytes } from "../../../base/crypto/bytes.js";
import { CLOCK_SKEW_SECONDS, COSE_ALG, COSE_TYP } from "../../../base/statements/cose.js";
import { TAG } from "../../../base/statements/tags.js";
import { when } from "../../../base/statements/time.js";
import { clockTime } from "../../../base/statements/verifier-time.js";
import type { AttestationRecord } from "../../../ca/core/attestation-record.js";
import { type ExpectedAttestation, checkExpectation, expectAttested } from "../../../ca/core/expected-attestation.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { type CertificateTrust, checkTrustEnd } from "../../../ca/core/certificate.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../../base/encoding/cose.js";
import { coseKey, readCoseKey } from "../../../base/encoding/cose-key.js";
import { bytes, expectAscending, list, text, tuple, uint } from "../../../base/encoding/reader.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../../base/encoding/signatures.js";
import { keysOf } from "../../../committee/core/succession.js";

export const MAXIMUM_MEASUREMENTS = 128;
const LIMITS: CborLimits = { maximumLength: 32_768, maximumDepth: 4 };
const KIND = { typ: COSE_TYP.claimCommitments, algorithm: COSE_ALG.bls } as const;

export interface Measurement {
  readonly name: string;
  readonly value: Uint8Array;
}

export interface Opening extends Measurement {
  /** 16 bytes. */
  readonly salt: Uint8Array;
}

/** Fields of the positive attestation record from which the commitments were made. */
export type Subject = Pick<
  AttestationRecord,
  "generation" | "index" | "key" | "kind" | "policy" | "issued" | "expires"
>;

export interface DisclosedClaims extends Subject {
  /** The disclosed measurements by name. */
  readonly measurements: ReadonlyMap<string, Uint8Array>;
}

export const MEASUREMENT_FIELDS = {
  name: text("1 to 128 printable ASCII characters", (name) => /^[\x20-\x7e]{1,128}$/.test(name)),
  value: bytes(0, 128),
} as const;

const readPayload = tuple<Subject & { commitments: readonly Uint8Array[] }>({
  generation: uint(),
  index: uint(),
  key: readCoseKey,
  kind: uint(0xff),
  policy: bytes(32),
  issued: uint(),
  expires: uint(),
  commitments: list(bytes(32), 1, MAXIMUM_MEASUREMENTS),
});
const readDisclosure = tuple({
  signed: bytes(1, 8_192),
  openings: list(tuple<Opening>({ salt: bytes(16), ...MEASUREMENT_FIELDS }), 1, MAXIMUM_MEASUREMENTS),
});

function commitmentTo({ salt, name, value }: Opening): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.claimCommitment), encodeCbor([salt, name, value])));
}

/** Commitments are sorted, so that their order reveals no names. */
export function commitmentsPayload(subject: Subject, openings: readonly Opening[]): Uint8Array {
  const { generation, index, key, kind, policy, issued, expires } = subject;
  const commitments = openings.map(commitmentTo).toSorted((a, b) => (bytesToHex(a) < bytesToHex(b) ? -1 : 1));
  return encodeCbor([generation, index, coseKey(key), kind, policy, issued, expires, commitments]);
}

export function commitmentsToSign(externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return bytesToSign(KIND, externalAad, payload);
}

/**
 * Encodes the committee's signed commitments together with the measurements to disclose.
 * @param openings by ascending name
 */
export function encodeDisclosure(payload: Uint8Array, signature: Uint8Array, openings: readonly Opening[]): Uint8Array {
  const rows = openings.map(({ salt, name, value }) => [salt, name, value]);
  return encodeCbor([encodeSignedObject({ ...KIND, payload, signature }), rows]);
}

/**
 * Verifies offline that the expected device satisfied the expected policy with the disclosed measurements; its other
 * measurements stay hidden.
 * @param time seconds since 1970; undefined for the system's time
 * @throws SwarmkeepError `expectation-missing`, `bad-time`, `other-device`, `other-policy`; Refusal `malformed`, `wrong-kind`,
 *   `generation-old`, `generation-unknown`, `bad-signature`, `not-yet-valid` or `expired`
 * @example
 * ```ts
 * const expected = { device: attested.index, policy: attested.policy };
 * [...verifyClaimDisclosure(disclosure, expected, trust, now, nobleBls).measurements.keys()]; // => ["secureBoot"]
 * ```
 */
export function verifyClaimDisclosure(
  encoded: Uint8Array,
  expected: ExpectedAttestation,
  trust: CertificateTrust,
  time: number | undefined,
  bls: SwarmSignatures,
): DisclosedClaims {
  checkExpectation(expected);
  const now = clockTime(time);
  checkTrustEnd(trust, now);
  const { signed, openings } = readDisclosure(decodeCbor(encoded, "disclosure", LIMITS), "disclosure");
  const names = openings.map(({ name }) => name);
  expectAscending(names, "disclosure.openings");
  const { payload, signature } = decodeSignedObject(signed, "commitments", KIND.typ, [KIND.algorithm], LIMITS);
  const { commitments, ...subject } = readPayload(decodeCbor(payload, "commitments", LIMITS), "commitments");
  const keys = keysOf(subject.generation, trust, now);
  if (!bls.verify(keys.bls, commitmentsToSign(trust.externalAad, payload), signature)) {
    throw new Refusal("bad-signature", "the commitments are not signed by the group key of this mesh");
  }
  if (now < subject.issued - CLOCK_SKEW_SECONDS) {
    const problem = `the measurements are from ${when(subject.issued)}, and the current time is ${when(now)}`;
    throw new Refusal("not-yet-valid", problem);
  }
  if (now >= subject.expires) {
    const problem = `the measurements' record expired at ${when(subject.expires)}, and the current time is ${when(now)}`;
    throw new Refusal("expired", problem, { advice: "The machine has to attest again." });
  }
  for (const opening of openings) {
    const commitment = commitmentTo(opening);
    if (commitments.some((one) => equalBytes(one, commitment))) continue;
    throw new Refusal("bad-signature", `the committee has not signed this value of ${JSON.stringify(opening.name)}`);
  }
  expectAttested(subject, expected);
  return { ...subject, measurements: new Map(openings.map(({ name, value }) => [name, value])) };
}
