/**
 * Threshold ECDSA (docs/protocol/issuer.md, section 1) between a client and the shares of a key
 * (docs/protocol/custody.md, section 15).
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { concatBytes, equalBytes } from "../../base/crypto/bytes.js";
import { makeTerm } from "../../base/crypto/ecdsa/term.js";
import { MAXIMUM_MESSAGE, MAXIMUM_SUBJECT, type SharedKey } from "../../base/crypto/ecdsa/types.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import { type MessageSigner, pinOfKey } from "./message.js";
import { curveOf, shareCount, signersOf } from "./plan.js";
import { type KeyRecord, recordDigest } from "./record.js";
import { shareHolders } from "./share-holders.js";

/** Size in bytes of the largest request or answer. */
export const ECDSA_BODY_BYTES = MAXIMUM_MESSAGE + 128;
/** Maximum length of a message that is sent to custodians in full. Longer messages can be signed by digest. */
export const MAXIMUM_SHOWN_BYTES = MAXIMUM_SUBJECT - 1;

/** The content of a signature: a message, which is hashed with SHA-256, or a digest of 32 bytes. */
export type EcdsaInput = { readonly message: Uint8Array } | { readonly digest: Uint8Array };

const [DIGEST, MESSAGE] = [0, 1];

export function digestOf(input: EcdsaInput): Uint8Array {
  return "digest" in input ? input.digest : sha256(input.message);
}

/**
 * Encodes the content to sign, as it appears in nonce requests and in delegated requests (docs/protocol/custody.md,
 * section 12).
 */
export function encodeEcdsaInput(input: EcdsaInput): Uint8Array {
  return "digest" in input
    ? concatBytes(Uint8Array.of(DIGEST), input.digest)
    : concatBytes(Uint8Array.of(MESSAGE), input.message);
}

/**
 * Decodes the message or digest that is to be signed.
 * @throws Refusal `malformed`, as every decoder here
 */
export function decodeEcdsaInput(encoded: Uint8Array): EcdsaInput {
  const content = encoded.subarray(1);
  if (encoded[0] === MESSAGE && content.length <= MAXIMUM_SHOWN_BYTES) return { message: content };
  if (encoded[0] === DIGEST && content.length === 32) return { digest: content };
  throw malformed("subject", `takes 0 and a digest of 32 bytes, or 1 and at most ${MAXIMUM_SHOWN_BYTES} bytes`);
}

/** A threshold ECDSA protocol message (docs/protocol/issuer.md, section 1), addressed to one share of a key. */
export interface ShareStep {
  readonly keyId: Uint8Array;
  /** Digest of the key's record, which selects the version whose shares are used. */
  readonly record: Uint8Array;
  readonly seat: number;
  readonly request: Uint8Array;
}

const LIMITS = { maximumLength: ECDSA_BODY_BYTES, maximumDepth: 1 };
const content = bytes(1, MAXIMUM_MESSAGE);
const readStep = tuple<ShareStep>({
  keyId: bytes(16),
  record: bytes(32),
  seat: uint(MAXIMUM_COMMITTEE),
  request: content,
});

export function encodeShareStep({ keyId, record, seat, request }: ShareStep): Uint8Array {
  return encodeCbor([keyId, record, seat, request]);
}

export function decodeShareStep(encoded: Uint8Array): ShareStep {
  return readStep(decodeCbor(encoded, "step", LIMITS), "step");
}

export interface StepAnswer {
  readonly answer: Uint8Array;
  /**
   * Set when a signer justifies its part of a failed signature: an encoded `PartProof` that other custodians can
   * verify.
   */
  readonly proof: Uint8Array | null;
}

const readAnswer = tuple<StepAnswer>({ answer: content, proof: nullable(content) });

export function encodeStepAnswer({ answer, proof }: StepAnswer): Uint8Array {
  return encodeCbor([answer, proof]);
}

export function decodeStepAnswer(encoded: Uint8Array): StepAnswer {
  return readAnswer(decodeCbor(encoded, "answer", LIMITS), "answer");
}

const KEY_BYTES = 33;
const vouched = (termKey: Uint8Array): Uint8Array => concatBytes(utf8ToBytes(TAG.custodyTermKey), termKey);

/**
 * Signs the digest of a term key, the in-memory key to which nonce shares are encrypted. The custodian's public key is
 * prepended, because key records contain only its hash.
 */
export function signTermKey(signer: MessageSigner, digest: Uint8Array): Uint8Array {
  return concatBytes(signer.key, signer.sign(vouched(digest)));
}

/**
 * Describes a key's sharing to the ECDSA protocol. Each version is a separate protocol instance ("term"), so that term
 * keys and nonces cannot be used with any other key or version.
 * @throws SwarmkeepError `custody-kind`
 */
export function ecdsaKey(record: KeyRecord, signatures: DeviceSignatures): SharedKey {
  const { plan, keys } = record;
  const pins = shareHolders(record).map(({ custodian }) => plan.custodians[custodian]?.pin);
  const term = makeTerm({
    curve: curveOf(plan),
    name: recordDigest(record),
    n: shareCount(plan),
    f: plan.threshold - 1,
    t: signersOf(plan),
    isSignedBy(seat, digest, signed) {
      const [key, signature] = [signed.subarray(0, KEY_BYTES), signed.subarray(KEY_BYTES)];
      const [pin, expected] = [pinOfKey(key), pins[seat - 1]];
      if (pin === undefined || expected === undefined || !equalBytes(pin, expected)) return false;
      return signature.length === 64 && signatures.verifyP256(key, vouched(digest), signature);
    },
  });
  return { term, commitments: keys.ecdsa as Uint8Array };
}
