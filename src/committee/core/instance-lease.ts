/**
 * Messages for instance leases (docs/protocol/http.md, section 2). Leases let a validator detect that a copy of its
 * data folder is running elsewhere, or that its own folder is outdated. The validator sends the other members
 * increasing numbers, each with a fresh nonce and signed with its registered TLS key. Members store the newest lease,
 * and return it to any sender whose number is not newer. This file performs no I/O.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../base/encoding/cose.js";
import { boolean, bytes, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { COSE_ALG, COSE_TYP } from "../../base/statements/cose.js";

/** Bytes of a nonce. */
export const NONCE_LENGTH = 16;
/** Bytes of the SubjectPublicKeyInfo of a P-256 key. */
const SPKI_LENGTH = 91;

export interface Lease {
  /** The validator's account, 20 bytes. */
  readonly account: Uint8Array;
  /** The highest lease number stored in the validator's data folder. */
  readonly number: number;
  /** Random, 16 bytes: distinguishes two processes with the same number. */
  readonly nonce: Uint8Array;
  /** Whether the lease claims its number. Otherwise it is a query with the last claimed number. */
  readonly isClaim: boolean;
}

export interface SignedLease extends Lease {
  /** The signed bytes, and the signature of 64 bytes. */
  readonly message: Uint8Array;
  readonly signature: Uint8Array;
}

const KIND = { typ: COSE_TYP.instanceLease, algorithm: COSE_ALG.es256 } as const;
const LIMITS: CborLimits = { maximumLength: 512, maximumDepth: 3 };

const readLease = tuple<Lease>({
  account: bytes(20),
  number: uint(),
  nonce: bytes(NONCE_LENGTH),
  isClaim: boolean,
});

/**
 * Encodes a lease: COSE_Sign1 over CBOR [account, number, nonce, whether it is claimed].
 * @param separator of the TrustAnchor
 * @param sign signs with the registered TLS key
 */
export function encodeLease(
  { account, number, nonce, isClaim }: Lease,
  separator: Uint8Array,
  sign: (message: Uint8Array) => Uint8Array,
): Uint8Array {
  const payload = encodeCbor([account, number, nonce, isClaim]);
  return encodeSignedObject({ ...KIND, payload, signature: sign(bytesToSign(KIND, separator, payload)) });
}

/** The caller must verify the signature with `verifyEvidence`. @throws Refusal `malformed` or `wrong-kind` */
export function decodeLease(encoded: Uint8Array, separator: Uint8Array): SignedLease {
  const { payload, signature } = decodeSignedObject(encoded, "presence", KIND.typ, [KIND.algorithm], LIMITS);
  const lease = readLease(decodeCbor(payload, "presence", LIMITS), "presence");
  return { ...lease, message: bytesToSign(KIND, separator, payload), signature: bytes(64)(signature, "presence") };
}

/** A lease that a member received earlier. */
export interface ShownLease {
  /** The signed lease, exactly as received. */
  readonly encoded: Uint8Array;
  /** SubjectPublicKeyInfo (DER) of the TLS key that signed the lease. The registered key may have changed since. */
  readonly tlsKey: Uint8Array;
}

const readAnswer = nullable(tuple<ShownLease>({ encoded: bytes(1, LIMITS.maximumLength), tlsKey: bytes(SPKI_LENGTH) }));

/**
 * Encodes a member's answer to a lease.
 * @param known the newest lease of the sending validator, if it is newer than the received one; otherwise null
 */
export function encodeLeaseAnswer(known: ShownLease | null): Uint8Array {
  return encodeCbor(known === null ? null : [known.encoded, known.tlsKey]);
}

/**
 * Decodes a member's answer: a newer lease that it knows, or null.
 * @throws Refusal `malformed`
 */
export function decodeLeaseAnswer(encoded: Uint8Array): ShownLease | null {
  return readAnswer(decodeCbor(encoded, "presenceAnswer", { ...LIMITS, maximumLength: 1_024 }), "presenceAnswer");
}
