/**
 * Changes between two complete revocation lists, from which a device rebuilds the newer one byte for byte
 * (docs/protocol/agent.md). A delta CRL cannot do that, and most TLS servers read only complete lists. The changes are
 * not signed: the device verifies the list that results from them.
 */
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import type { Hash } from "../../../base/crypto/merkle.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { DER, DerReader, readSequence } from "../../../base/encoding/der.js";
import { bytes, list, nullable, tuple, uint } from "../../../base/encoding/reader.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";

/** The query parameter in which a client names the CRL or issuer chain that it has. */
export const SINCE = "since";
/** The query parameter with the seconds for which a server may wait for another list than that of `SINCE`. */
export const WAIT = "wait";
/** The query parameter with which a client prefers no changes to long ones. */
export const BRIEF = "brief";

/**
 * The header of a validator's answer with a list. With a list of the P-256 issuer its value is the `chainMark`, and
 * otherwise 1. Agents of 0.7.0 make no long waits without it.
 */
export const LIST_HEADER = "swarmkeep-list";
export const CHANGES_LIMITS = { steps: 256, stepBytes: 1 << 22, frameBytes: 4_096 } as const;
const CBOR_LIMITS = { maximumLength: CHANGES_LIMITS.stepBytes + 3 * CHANGES_LIMITS.frameBytes, maximumDepth: 2 };

/** A CRL or its twin, as three consecutive slices of its DER. */
export interface ListParts {
  readonly before: Uint8Array;
  /** The content of `revokedCertificates`. */
  readonly entries: Uint8Array;
  readonly after: Uint8Array;
  /** The issue time and expiry of the revocation head on which the CRL is based, in seconds since 1970. */
  readonly issued: number;
  readonly expires: number;
}

/**
 * Splits a CRL into its entries and the bytes before and after them.
 * @throws Refusal `malformed`
 */
export function splitList(encoded: Uint8Array): ListParts {
  const tbs = new DerReader(readSequence(encoded, "crl", "list").content(DER.sequence), "crl");
  // The version, the algorithm and the issuer.
  for (const tag of [DER.integer, DER.sequence, DER.sequence]) tbs.content(tag);
  const [issued, expires] = [tbs.time() + CLOCK_SKEW_SECONDS, tbs.time()];
  const entries = tbs.has(DER.sequence) ? tbs.content(DER.sequence) : encoded.subarray(0, 0);
  const start = entries.byteOffset - encoded.byteOffset;
  return {
    before: encoded.subarray(0, start),
    entries,
    after: encoded.subarray(start + entries.length),
    issued,
    expires,
  };
}

/** Returns the name by which a client refers to content that it has. */
export function contentTag(content: Uint8Array, sha256: Hash): string {
  return bytesToHex(sha256(content).subarray(0, 16));
}

/** Returns a short tag of an encoded issuer chain. */
export function chainMark(chain: Uint8Array, sha256: Hash): string {
  return contentTag(chain, sha256).slice(0, 16);
}

/** Returns the value of `since`: the time of a list, the tag of its entries, and the tag of its other bytes. */
export function listName({ issued, before, entries, after }: ListParts, sha256: Hash): string {
  return [issued, contentTag(entries, sha256), contentTag(concatBytes(before, after), sha256)].join("-");
}

/** Appends `inserted`, and then `length` bytes of the previous entries from `offset` on. */
export interface Edit {
  readonly inserted: Uint8Array;
  readonly offset: number;
  readonly length: number;
}

export function encodeStep(edits: readonly Edit[]): Uint8Array {
  return encodeCbor(edits.map(({ inserted, offset, length }) => [inserted, offset, length]));
}

export interface ListChanges extends Pick<ListParts, "before" | "after"> {
  /** Results of `encodeStep`, the oldest first. */
  readonly steps: readonly Uint8Array[];
}

/**
 * Encodes the server's answer to a request with `since`.
 * @param changes null if the client has to fetch the whole list
 */
export function encodeListChanges(changes: ListChanges | null): Uint8Array {
  return encodeCbor(changes && [changes.before, changes.steps, changes.after]);
}

const frame = bytes(0, CHANGES_LIMITS.frameBytes);
const stepBytes = bytes(0, CHANGES_LIMITS.stepBytes);
const readChanges = nullable(
  tuple<ListChanges>({ before: frame, steps: list(stepBytes, 0, CHANGES_LIMITS.steps), after: frame }),
);
const readEdits = list(tuple<Edit>({ inserted: stepBytes, offset: uint(), length: uint() }), 0, 1 << 19);

/**
 * Returns the new list, which is not verified yet, or undefined if the server has no changes.
 * @throws Refusal `malformed`
 */
export function applyListChanges(entries: Uint8Array, encoded: Uint8Array): Uint8Array | undefined {
  const changes = readChanges(decodeCbor(encoded, "changes", CBOR_LIMITS), "changes");
  if (changes === null) return undefined;
  return concatBytes(changes.before, changes.steps.reduce(applyStep, entries), changes.after);
}

function applyStep(previous: Uint8Array, step: Uint8Array): Uint8Array {
  const field = "changes.steps";
  // Each entry is copied at most once, so a short answer cannot fill the memory.
  const next = new Uint8Array(previous.length + step.length);
  let at = 0;
  for (const { inserted, offset, length } of readEdits(decodeCbor(step, field, CBOR_LIMITS), field)) {
    if (offset + length > previous.length || at + inserted.length + length > next.length)
      throw malformed(field, `copies more than the ${previous.length} bytes of the previous entries`);
    next.set(inserted, at);
    next.set(previous.subarray(offset, offset + length), at + inserted.length);
    at += inserted.length + length;
  }
  return next.subarray(0, at);
}
