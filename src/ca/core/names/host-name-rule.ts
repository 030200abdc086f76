/**
 * A fleet's rule on host names (docs/protocol/est.md, section 5), signed by its registrar. The policy on the ledger
 * has no field for it, so the rule is sent with each request that needs it: every member verifies it against the
 * ledger, and all decide alike.
 */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { boolean, bytes, extendedTuple, list, text, uint } from "../../../base/encoding/reader.js";
import { MAXIMUM_OWN_NAMES } from "../../../base/statements/x509.js";
import { isDevicePattern } from "./device-names.js";
import { type HostNames, MAXIMUM_PATTERNS, isNamePattern } from "./host-names.js";

export interface HostNameRule extends HostNames {
  readonly fleetId: number;
  /** Seconds since 1970, by the registrar's clock: the latest rule applies. */
  readonly issued: number;
  /** The registrar's signature over the statement HostNameRule, 65 bytes. */
  readonly signature: Uint8Array;
}

/** The size limit allows for ten patterns of 253 characters, and the other fields. */
export const MAXIMUM_HOST_NAME_RULE_LENGTH = 2_816;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_HOST_NAME_RULE_LENGTH, maximumDepth: 2 };

const readRule = extendedTuple<Omit<HostNameRule, "patterns">, { patterns: readonly string[] }>(
  {
    fleetId: uint(),
    issued: uint(),
    allowed: list(text("a pattern of a DNS name", isNamePattern), 0, MAXIMUM_PATTERNS),
    dropsOthers: boolean,
    signature: bytes(65),
  },
  { patterns: list(text("a pattern with {index} or {serial}", isDevicePattern), 1, MAXIMUM_OWN_NAMES) },
);

/** Encodes the signed part: its keccak256 is `ruleHash` of the statement HostNameRule. */
export function encodeHostNames({ allowed, dropsOthers, patterns }: HostNames): Uint8Array {
  return encodeCbor([allowed, dropsOthers, ...(patterns ? [patterns] : [])] satisfies CborValue);
}

export function encodeHostNameRule({
  fleetId,
  issued,
  allowed,
  dropsOthers,
  signature,
  patterns,
}: HostNameRule): Uint8Array {
  return encodeCbor([fleetId, issued, allowed, dropsOthers, signature, ...(patterns ? [patterns] : [])]);
}

/** Decodes a CBOR-encoded `HostNameRule`. @throws Refusal `malformed` */
export function decodeHostNameRule(encoded: Uint8Array): HostNameRule {
  return readRule(decodeCbor(encoded, "hostNameRule", LIMITS), "hostNameRule");
}
