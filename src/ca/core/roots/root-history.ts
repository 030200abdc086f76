/**
 * The root history (docs/protocol/root.md): the steps from a mesh's first root to the one in force. The committee signs
 * it once the ledger has made them final, so that neither a root key nor the group keys alone can change a device's
 * root.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { boolean, bytes, list, nullable, tuple, uint } from "../../../base/encoding/reader.js";
import { toHex0x } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { GroupKeys } from "../../../base/encoding/signatures.js";
import { MAXIMUM_X509_LENGTH, type X509Certificate, decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { TAG } from "../../../base/statements/tags.js";
import { when } from "../../../base/statements/time.js";
import { type RootStep, lastOfEachKey } from "./root-steps.js";
import { issuerToSend, rootsAt } from "./overlap.js";

/** A history has all replacements, and this many of the newest renewals. */
export const LISTED_RENEWALS = 8;
export const MAXIMUM_REPLACEMENTS = 32;
export const MAXIMUM_HISTORY_LENGTH = 65_536;
/** Response header in which validators report the sequence number of their history. */
export const ROOTS_HEADER = "swarmkeep-roots";
/** Names the cross-certificate in service by `crossMark`, once the root has certified the same keys again. */
export const CROSS_HEADER = "swarmkeep-cross";
/** The header with the precedence (`orderOf`) of a validator's company chain. */
export const COMPANY_HEADER = "swarmkeep-company";

/** Returns the end of a certificate's signature in hex. */
export const crossMark = (certificate: Uint8Array): string => toHex0x(certificate.subarray(-8));

export interface RootHistoryFields {
  /** Generation of the group keys that sign. */
  readonly generation: number;
  /** Grows with each change of the root and each certification on the ledger. */
  readonly sequence: number;
  readonly steps: readonly RootStep[];
  /**
   * Group keys that only replaced roots have certified. A device that was long offline needs them to follow the
   * re-keys.
   */
  readonly earlier: readonly (GroupKeys & { readonly generation: number })[];
  /** Seconds since 1970 until which TLS software is given the previous root key's certificate too; 0 for never. */
  readonly overlapUntil: number;
  /** The previous root key's cross-certificate (DER), if it certifies the same data as the newest one. */
  readonly formerCross: Uint8Array | null;
}

export interface RootHistory extends RootHistoryFields {
  readonly encoded: Uint8Array;
  /** The encoded fields. */
  readonly body: Uint8Array;
  /** The Ed25519 group key's signature. */
  readonly signature: Uint8Array;
}

/** A verified history. */
export interface KnownRoots extends RootHistory {
  /** The root certificates, from the pinned one to the current one. */
  readonly certificates: readonly X509Certificate[];
}

/** The newest root that a verifier has seen. The verifier stores it to prevent a rollback. */
export interface RootMark {
  /** The root's public key, as a compressed SEC 1 point. */
  readonly key: Uint8Array;
  /** Expiry of the root certificate, in seconds since 1970. */
  readonly notAfter: number;
}

const FIELD = "rootHistory";
const LIMITS: CborLimits = { maximumLength: MAXIMUM_HISTORY_LENGTH, maximumDepth: 3 };
const certificateBytes = bytes(1, MAXIMUM_X509_LENGTH);
const readSigned = tuple({ body: bytes(1, MAXIMUM_HISTORY_LENGTH), signature: bytes(64) });
const readStep = tuple<RootStep>({ certificate: certificateBytes, isSpare: boolean, signature: nullable(bytes(64)) });
const readBody = tuple<RootHistoryFields>({
  generation: uint(),
  sequence: uint(),
  steps: list(readStep, 1, MAXIMUM_REPLACEMENTS + LISTED_RENEWALS),
  earlier: list(tuple({ generation: uint(), bls: bytes(48), ed25519: bytes(32) }), 0, 64),
  overlapUntil: uint(),
  formerCross: nullable(certificateBytes),
});

export function encodeHistoryBody(fields: RootHistoryFields): Uint8Array {
  const steps = fields.steps.map(({ certificate, isSpare, signature }) => [certificate, isSpare, signature]);
  const earlier = fields.earlier.map(({ generation, bls, ed25519 }) => [generation, bls, ed25519]);
  return encodeCbor([fields.generation, fields.sequence, steps, earlier, fields.overlapUntil, fields.formerCross]);
}

/**
 * Returns the bytes that the committee signs for a root history.
 * @param anchor EIP-712 domain separator of the mesh's first TrustAnchor
 */
export function historyToSign(body: Uint8Array, firstRoot: Uint8Array, anchor: Uint8Array): Uint8Array {
  return encodeCbor([TAG.rootHistory, anchor, sha256(firstRoot), sha256(body)]);
}

export function encodeRootHistory(body: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeCbor([body, signature]);
}

/** Decodes without verification. @throws Refusal `malformed` */
export function decodeRootHistory(encoded: Uint8Array, firstRoot: Uint8Array): KnownRoots {
  const { body, signature } = readSigned(decodeCbor(encoded, FIELD, LIMITS), FIELD);
  const fields = readBody(decodeCbor(body, FIELD, LIMITS), FIELD);
  const all = [firstRoot, ...fields.steps.map(({ certificate }) => certificate)];
  return { ...fields, encoded, body, signature, certificates: all.map((one) => decodeX509Certificate(one, "root")) };
}

/** Returns the root in force, and during an overlap the previous key's root after it, DER. */
export function trustedRoots(roots: Pick<KnownRoots, "certificates" | "overlapUntil">, now: number): Uint8Array[] {
  const [root, former] = lastOfEachKey(roots.certificates).toReversed() as [X509Certificate, X509Certificate?];
  return rootsAt({ root, overlap: former && { root: former, until: roots.overlapUntil } }, now);
}

/** Returns the cross-certificate to send with a leaf, by the rule of `issuerToSend`. */
export function crossFor(leaf: Uint8Array, newest: Uint8Array, history: RootHistoryFields | undefined): Uint8Array {
  if (history === undefined || history.formerCross === null) return newest;
  const certificates = [decodeX509Certificate(history.formerCross, "crossCertificate")];
  return issuerToSend(
    newest,
    { until: history.overlapUntil, certificates },
    decodeX509Certificate(leaf, "certificate").notAfter,
  );
}

export function markOf({ certificates }: Pick<KnownRoots, "certificates">): RootMark {
  const { key, notAfter } = certificates.at(-1) as X509Certificate;
  return { key: key.bytes, notAfter };
}

/**
 * Prevents a rollback of the root CA.
 * @throws Refusal `root-old` unless `certificates` contain the root in `mark`, or a renewal of it
 */
export function expectReached(certificates: readonly X509Certificate[], mark: RootMark): void {
  const last = certificates.findLast(({ key }) => equalBytes(key.bytes, mark.key));
  if (last === undefined)
    throw new Refusal("root-old", "the bundle predates a root replacement that is already known here");
  if (last !== certificates.at(-1) || last.notAfter >= mark.notAfter) return;
  throw new Refusal(
    "root-old",
    `the bundle's root ends at ${when(last.notAfter)}, but it was renewed until ${when(mark.notAfter)}`,
  );
}
