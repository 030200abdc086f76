/**
 * Heads of the distributed revocation list (DRL) and proofs under them, which a device staples to its certificate
 * (docs/protocol/ledger.md, sections 1.6 and 1.7; docs/protocol/certificates.md, section 2).
 */
import { concatBytes } from "@noble/hashes/utils.js";

import { CLOCK_SKEW_SECONDS, COSE_ALG, COSE_TYP, type GroupAlgorithm } from "../../base/statements/cose.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytesToSign } from "../../base/encoding/cose.js";
import { WORD_BITS, drlDepth, drlPosition, isListed, nodesAbove } from "./drl-tree.js";
import { type HeadMemory, expectMemory } from "./head-memory.js";
import { type Reader, bytes, nullable, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import { type GroupKeys, type SignatureChecks, verifyByGroup } from "../../base/encoding/signatures.js";
import { when } from "../../base/statements/time.js";
import { type FormerKeys, isInTransition } from "../../committee/core/succession.js";
import { type GraceUsed, checkedGrace, graceUsed } from "./grace.js";
import { checkListAge } from "./list-age.js";
import { type VerifierTime, verifierTime } from "../../base/statements/verifier-time.js";

export { WORD_BITS, drlPosition, isListed };

const U32 = 0xffff_ffff;

export interface DrlHead {
  /** Tick for which the head was made. */
  readonly number: number;
  /** 32 bytes. */
  readonly root: Uint8Array;
  /** Length of the list: devices from 256 * words on are not in it. */
  readonly words: number;
  /** Seconds since 1970. */
  readonly issued: number;
  readonly expires: number;
  /** The block whose state it represents. */
  readonly blockNumber: number;
}

/** Domains in which heads are signed: RevocationList (for BLS) and TrustAnchor (for Ed25519). */
export interface HeadDomains {
  /** EIP-712 domain separator of the RevocationList contract. */
  readonly revocations: Uint8Array;
  /** EIP-712 domain separator of the TrustAnchor contract. */
  readonly externalAad: Uint8Array;
}

export const MINIMUM_WORDS = 1;

const readHead: Reader<DrlHead> = (value, field) => {
  const head = readHeadFields(value, field);
  if (head.words < MINIMUM_WORDS) throw malformed(`${field}.words`, "a list has at least one word");
  if (head.issued >= head.expires) {
    throw malformed(`${field}.expires`, `${when(head.expires)} is not after issued, ${when(head.issued)}`);
  }
  return head;
};
const readHeadFields = tuple<DrlHead>({
  number: uint(),
  root: bytes(32),
  words: uint(U32),
  issued: uint(),
  expires: uint(),
  blockNumber: uint(),
});

function headValue({ number, root, words, issued, expires, blockNumber }: DrlHead): CborValue {
  return [number, root, words, issued, expires, blockNumber];
}

/**
 * The EIP-712 digest of a head, 32 bytes, which the ledger verifies.
 * @example
 * ```ts
 * drlHeadDigest(head, trust.revocations).length; // => 32
 * ```
 */
export function drlHeadDigest(head: DrlHead, revocations: Uint8Array): Uint8Array {
  return statementDigest(revocations, "DrlHead", { ...head });
}

/**
 * The message that the committee signs: the EIP-712 digest with BLS, a Sig_structure of type 65001 with Ed25519.
 * @example
 * ```ts
 * const signature = signByGroup(drlHeadToSign(-8, head, trust));
 * verifyDrlHead({ head, algorithm: -8, signature }, trust, now, new HeadMemory(undefined, () => undefined), checks); // => undefined
 * ```
 */
export function drlHeadToSign(algorithm: GroupAlgorithm, head: DrlHead, domains: HeadDomains): Uint8Array {
  if (algorithm === COSE_ALG.bls) return drlHeadDigest(head, domains.revocations);
  return bytesToSign({ typ: COSE_TYP.drlHead, algorithm }, domains.externalAad, encodeCbor(headValue(head)));
}

/** A head as returned by validators. */
export interface SignedDrlHead {
  readonly head: DrlHead;
  /** 96 bytes. */
  readonly bls: Uint8Array;
  /** 64 bytes; null until the FROST session is complete. */
  readonly ed25519: Uint8Array | null;
}

/**
 * Encodes a revocation head and its signatures as CBOR.
 * @example
 * ```ts
 * const signed = { head, bls: new Uint8Array(96), ed25519: null };
 * decodeSignedDrlHead(encodeSignedDrlHead(signed)).head.number; // => head.number
 * ```
 */
export function encodeSignedDrlHead({ head, bls, ed25519 }: SignedDrlHead): Uint8Array {
  return encodeCbor([headValue(head), bls, ed25519]);
}

const readSignedHead = tuple<SignedDrlHead>({ head: readHead, bls: bytes(96), ed25519: nullable(bytes(64)) });

/**
 * Decodes a CBOR-encoded `SignedDrlHead`.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * const encoded = encodeSignedDrlHead({ head, bls: new Uint8Array(96), ed25519: null });
 * decodeSignedDrlHead(encoded).ed25519; // => null
 * ```
 */
export function decodeSignedDrlHead(encoded: Uint8Array): SignedDrlHead {
  return readSignedHead(decodeCbor(encoded, "signedHead", PROOF_LIMITS), "signedHead");
}

export interface DrlProof {
  readonly head: DrlHead;
  readonly algorithm: GroupAlgorithm;
  /** 96 bytes for BLS, 64 for Ed25519. */
  readonly signature: Uint8Array;
  /** The word with the device's bit, 32 bytes. */
  readonly word: Uint8Array;
  /** Siblings bottom-up, 32 bytes each. */
  readonly path: Uint8Array;
}

/** The size limit allows for the longest Merkle path: 32 levels of 32 bytes. */
const PROOF_LIMITS: CborLimits = { maximumLength: 1_280, maximumDepth: 3 };

/**
 * Encodes a revocation proof as CBOR.
 * @example
 * ```ts
 * encodeDrlProof(decodeDrlProof(drlProof)); // => drlProof
 * ```
 */
export function encodeDrlProof({ head, algorithm, signature, word, path }: DrlProof): Uint8Array {
  return encodeCbor([headValue(head), algorithm, signature, word, path]);
}

const readProof = tuple<DrlProof>({
  head: readHead,
  algorithm: oneOf(COSE_ALG.bls, COSE_ALG.eddsa),
  signature: bytes(64, 96),
  word: bytes(32),
  path: bytes(0, 32 * 32),
});

/**
 * Decodes without verification. @throws Refusal `malformed`
 * @example
 * ```ts
 * decodeDrlProof(drlProof).head; // => head
 * ```
 */
export function decodeDrlProof(encoded: Uint8Array): DrlProof {
  const proof = readProof(decodeCbor(encoded, "drlProof", PROOF_LIMITS), "drlProof");
  const expected = 32 * drlDepth(proof.head.words);
  if (proof.path.length !== expected) {
    const problem = `must have ${expected} bytes for a list of ${proof.head.words} words, not ${proof.path.length}`;
    throw malformed("drlProof.path", problem);
  }
  return proof;
}

/**
 * Checks that a proof's word is in the list of its head, and that the device's bit is not set.
 * @throws Refusal `not-listed` or `revoked`
 * @example
 * ```ts
 * checkNotRevoked(decodeDrlProof(drlProof), fields.index); // => undefined
 * ```
 */
export function checkNotRevoked(proof: DrlProof, index: number): void {
  if (showsListed(proof, index)) throw revoked(index);
}

const revoked = (index: number): Refusal => new Refusal("revoked", `device ${index} is revoked or held`);

/** Returns the device's bit in the list of the proof's head. @throws Refusal `not-listed` */
export function showsListed(proof: DrlProof, index: number): boolean {
  if (!Number.isSafeInteger(index) || index < 0) throw new Refusal("not-listed", `${index} is not a device's index`);
  const { position, bit } = drlPosition(index);
  const { head, word, path } = proof;
  if (position >= head.words) {
    throw new Refusal("not-listed", `device ${index} is beyond the list's ${head.words} words`);
  }
  const root = nodesAbove(position, { word, path })[drlDepth(head.words)];
  if (root === undefined || !equalBytes(root, head.root)) {
    throw new Refusal("not-listed", `the revocation proof does not prove the word of device ${index}`);
  }
  return isListed(word, bit);
}

/** Data that a verifier needs to verify heads. */
export interface HeadTrust extends HeadDomains {
  readonly keys: GroupKeys;
  /**
   * The previous generation's keys. Heads signed with them stay valid until they expire, or until the transition period
   * after the re-key ends.
   */
  readonly former?: FormerKeys | undefined;
  /** The verified committee list. Its time, in seconds since 1970, counts for a verifier without a clock. */
  readonly committee?: { readonly issued: number } | undefined;
}

/**
 * Returns the clock's time or, without a clock, the latest time that the group keys are known to have signed. Dates of
 * the root's certificates do not count: a thief of the root key could stop the verifier with one that lies ahead.
 */
export function knownTime({ trust, now, memory }: Pick<TimedVerifier, "trust" | "now" | "memory">): number {
  return now === "unknown" ? Math.max(memory.lowerBound(undefined) ?? 0, trust.committee?.issued ?? 0) : now;
}

/**
 * Whether a head may be signed by the previous group keys: it must predate the re-key, and the transition period in
 * which those keys are still accepted must not be over. Without a clock, the head must also expire within that time.
 */
function countsUnder(former: FormerKeys, { issued, expires }: DrlHead, verifier: TimedVerifier): boolean {
  const time = verifier.now === "unknown" ? Math.max(expires, knownTime(verifier)) : verifier.now;
  return issued <= former.since && isInTransition(former, time);
}

/**
 * Checks a head's validity, that it is the newest or has the same list, and its signature; then stores it. For a
 * device's proof, `verifyDrlProof` accepts more older heads.
 * @param now seconds since 1970, undefined for the system's time, or `"unknown"` on a device without a clock
 * @param graceSeconds for which an expired head is accepted, at most a day
 * @returns a report if the head has expired
 * @throws Refusal `head-stale`, `head-future`, `head-rollback` or `bad-signature`; SwarmkeepError `bad-grace`,
 * `bad-time` or `memory-missing`
 * @example
 * ```ts
 * const memory = new HeadMemory(undefined, () => undefined);
 * verifyDrlHead(decodeDrlProof(drlProof), trust, now, memory, checks);
 * memory.mark.number; // => head.number
 * ```
 */
export function verifyDrlHead(
  signed: Pick<DrlProof, "head" | "algorithm" | "signature">,
  trust: HeadTrust,
  now: VerifierTime | undefined,
  memory: HeadMemory,
  checks: SignatureChecks,
  graceSeconds = 0,
): GraceUsed | undefined {
  const verifier = timedVerifier({ trust, now, memory, checks, graceSeconds });
  const grace = checkTimes(signed.head, verifier);
  memory.checkShown({ head: signed.head });
  memory.remember(signed.head, verifiedStatement(signed, verifier));
  return grace;
}

/** The verifier of a revocation proof. */
export interface ProofVerifier {
  readonly trust: HeadTrust;
  /** Seconds since 1970, or `"unknown"` on a device without a clock. Default: the system's time. */
  readonly now?: VerifierTime | undefined;
  readonly memory: HeadMemory;
  readonly checks: SignatureChecks;
  /** Seconds for which an expired head is accepted; 0 by default, at most a day. */
  readonly graceSeconds?: number | undefined;
  /** Refuses a revocation head that is older, even if it has not expired or is within the grace. */
  readonly maximumListAgeSeconds?: number | undefined;
  /** The time of receipt, if the proof came in a signed message. */
  readonly receivedAt?: number | undefined;
}

/** A verifier that has read its clock, so that all checks of one call use the same time. */
export interface TimedVerifier extends ProofVerifier {
  readonly now: VerifierTime;
}

/** @throws SwarmkeepError `bad-time` or `memory-missing` */
export function timedVerifier(verifier: ProofVerifier): TimedVerifier {
  expectMemory(verifier.memory);
  return { ...verifier, now: verifierTime(verifier.now) };
}

/**
 * Checks that a proof shows a device as not revoked, and that the verifier knows nothing newer that could contradict
 * it. Stores what a valid proof shows, also if that is the device's revocation.
 * @returns a report if the head has expired
 * @throws Refusal `not-listed`, `revoked`, and as `verifyDrlHead`
 * @example
 * ```ts
 * const memory = new HeadMemory(undefined, () => undefined);
 * verifyDrlProof(decodeDrlProof(drlProof), fields.index, { trust, now, memory, checks });
 * memory.mark.number; // => head.number
 * ```
 */
export function verifyDrlProof(proof: DrlProof, index: number, verifier: ProofVerifier): GraceUsed | undefined {
  const timed = timedVerifier(verifier);
  const { memory, receivedAt } = timed;
  const { head, word, path } = proof;
  const isRevoked = showsListed(proof, index);
  const grace = checkTimes(head, timed);
  const shown = { index, word, path };
  if (!isRevoked) memory.checkShown({ head, proof: shown, receivedAt });
  memory.remember(head, verifiedStatement(proof, timed), shown, receivedAt !== undefined);
  if (isRevoked) throw revoked(index);
  return grace;
}

function checkTimes(head: DrlHead, verifier: TimedVerifier): GraceUsed | undefined {
  const { now: clock, graceSeconds = 0 } = verifier;
  const now = knownTime(verifier);
  const grace = graceUsed(head.expires, now, checkedGrace(graceSeconds));
  // This form of the comparison also refuses NaN.
  if (!(now < head.expires + graceSeconds)) {
    throw new Refusal("head-stale", `the head expired at ${when(head.expires)}, and the current time is ${when(now)}`);
  }
  checkListAge(head.issued, now, verifier.maximumListAgeSeconds);
  if (clock !== "unknown" && !(head.issued <= clock + CLOCK_SKEW_SECONDS)) {
    throw new Refusal(
      "head-future",
      `the head was issued at ${when(head.issued)}, but the current time is ${when(clock)}`,
    );
  }
  return grace;
}

/** Returns the head's digest, signer and signature, by which the memory recognises it. @throws Refusal `bad-signature` */
function verifiedStatement(
  { head, algorithm, signature }: Pick<DrlProof, "head" | "algorithm" | "signature">,
  verifier: TimedVerifier,
): Uint8Array {
  const { trust, memory, checks } = verifier;
  const { former } = trust;
  const signers = former && countsUnder(former, head, verifier) ? [trust.keys, former.keys] : [trust.keys];
  const digest = drlHeadDigest(head, trust.revocations);
  const statements = signers.map(({ bls, ed25519 }) =>
    concatBytes(digest, bls, ed25519, encodeCbor(algorithm), signature),
  );
  const known = statements.find((statement) => memory.isVerified(statement));
  if (known !== undefined) return known;
  const message = drlHeadToSign(algorithm, head, trust);
  const by = signers.findIndex((keys) => verifyByGroup(algorithm, keys, message, signature, checks));
  const statement = statements[by];
  if (statement === undefined) {
    throw new Refusal(
      "bad-signature",
      "the revocation head is not signed by the group key of this mesh, chain and contract",
    );
  }
  return statement;
}
