/**
 * Appraisal policies define which evidence a machine must present and which software it may run. All members use the
 * same encoded policy, which records identify by its SHA-256 (docs/protocol/attestation.md, section 2).
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { MAXIMUM_POLICY_LENGTH } from "../core/attestation-request.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { boolean, bytes, expectAscending, extendedTuple, list, text, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { compareBytes, equalBytes } from "../../base/crypto/bytes.js";
import { type BootRules, bootRulesValue, readBootRules } from "./boot/rules.js";
import { laterPartsOfKind } from "./revision.js";

/**
 * Limits of an attestation record's validity in seconds. It starts at the time of a revocation head, which may be half
 * an hour old.
 */
export const RECORD_AGE = { minimum: 3_600, maximum: 30 * 86_400 } as const;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_POLICY_LENGTH, maximumDepth: 7 };
const MAXIMUM_VALUES = 4_096;
const MAXIMUM_NAMES = 64;

/** A policy's requirements for one kind of evidence. */
export interface KindPolicy {
  /** The number that identifies the kind of evidence, such as 1 for a TPM quote. */
  readonly kind: number;
  /** The approved values for each measurement, sorted. The evidence must contain every listed measurement. */
  readonly measurements: readonly { readonly name: string; readonly values: readonly Uint8Array[] }[];
  /** Minimum security versions. */
  readonly versions: readonly { readonly name: string; readonly minimum: number }[];
  /** The vendor's statuses that are accepted besides that of a current platform. */
  readonly statuses: readonly string[];
  readonly acceptsDebug: boolean;
  /** Event log rules, for evidence with a TPM quote. A policy without rules keeps the encoding of revision 1. */
  readonly rules?: BootRules | undefined;
}

export interface AttestationPolicy {
  /** Lifetime of an attestation record under this policy, in seconds. */
  readonly maximumAge: number;
  /** The requirements for each kind of evidence, sorted by kind number. */
  readonly kinds: readonly KindPolicy[];
}

const name = text("a name of 1 to 128 characters of ASCII", (value) => /^[\x20-\x7e]{1,128}$/.test(value));
const readPolicy = tuple<AttestationPolicy>({
  maximumAge: uint(RECORD_AGE.maximum),
  kinds: list(
    extendedTuple(
      {
        kind: uint(255),
        measurements: list(tuple({ name, values: list(bytes(1, 66), 1, MAXIMUM_VALUES) }), 1, MAXIMUM_NAMES),
        versions: list(tuple({ name, minimum: uint(0xffff) }), 0, MAXIMUM_NAMES),
        statuses: list(name, 0, MAXIMUM_NAMES),
        acceptsDebug: boolean,
      },
      { rules: readBootRules },
    ),
    1,
    MAXIMUM_NAMES,
  ),
});

const byName = <T extends { readonly name: string }>(a: T, b: T): number => (a.name < b.name ? -1 : 1);

/**
 * Encodes one kind's policy. A row of revision 2 ends with the rules, even if they are empty. The digests of stored
 * policies depend on this.
 */
function rowOf(policy: KindPolicy): CborValue[] {
  const { kind, measurements, versions, statuses, acceptsDebug, rules } = policy;
  return [
    kind,
    measurements.toSorted(byName).map(({ name, values }) => [name, values.toSorted(compareBytes)]),
    versions.toSorted(byName).map(({ name, minimum }) => [name, minimum]),
    statuses.toSorted(),
    acceptsDebug,
    ...(laterPartsOfKind(policy).length === 0 ? [] : [bootRulesValue(rules) ?? new Map()]),
  ];
}

/** Encodes a policy. The order of its parts does not matter. */
export function encodePolicy({ maximumAge, kinds }: AttestationPolicy): Uint8Array {
  const rows = kinds.toSorted((a, b) => a.kind - b.kind).map(rowOf);
  return encodeCbor([maximumAge, rows]);
}

/**
 * Decodes a CBOR-encoded `AttestationPolicy`.
 * @throws Refusal `malformed`, also if a part is repeated or not in order
 */
export function decodePolicy(encoded: Uint8Array): AttestationPolicy {
  const field = "policy";
  const policy = readPolicy(decodeCbor(encoded, field, LIMITS), field);
  if (policy.maximumAge < RECORD_AGE.minimum)
    throw malformed(`${field}.maximumAge`, `must be at least ${RECORD_AGE.minimum}`);
  expectAscending(
    policy.kinds.map(({ kind }) => kind),
    `${field}.kinds`,
  );
  for (const { measurements, versions, statuses } of policy.kinds) {
    for (const [part, rows] of Object.entries({ measurements, versions })) {
      expectAscending(
        rows.map(({ name }) => name),
        `${field}.${part}`,
      );
    }
    expectAscending(statuses, `${field}.statuses`);
    for (const { name, values } of measurements) expectAscending(values.map(bytesToHex), `${field}.${name}`);
  }
  if (!equalBytes(encodePolicy(policy), encoded)) {
    throw malformed(
      `${field}.rules`,
      "must have each value once and in ascending order, and be present exactly in rows of revision 2",
    );
  }
  return policy;
}

/** Returns whether a measurement consists of zeros, as hardware reports one that was never set. */
export function isUnset(value: Uint8Array): boolean {
  return value.every((byte) => byte === 0);
}

/** The name of a policy: SHA-256 of its encoding. */
export function policyDigest(encoded: Uint8Array): Uint8Array {
  return sha256(encoded);
}
