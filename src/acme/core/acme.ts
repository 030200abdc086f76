/**
 * Messages of ACME between members (docs/protocol/acme.md), and the credential with which a registrar
 * permits an account. Each member verifies accounts, challenges and orders itself.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, entry, extendedTuple, map, oneOf, optional, text, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_ACME_REQUEST } from "../../ca/core/revoked-certificates.js";

const LIMITS: CborLimits = { maximumLength: 28_672, maximumDepth: 3 };
const U32 = 0xffff_ffff;
const length = (what: string, maximum: number) => text(what, (value) => value.length >= 1 && value.length <= maximum);

/** An account as it was created, and as its URL contains it. Later changes are in its record (records.ts). */
export interface AcmeAccount {
  /** `EnrolmentCodes` with one entry, whose keyHash is zero: signed by the fleet's registrar. */
  readonly credential: Uint8Array;
  /** The account's public key: the canonical JSON of RFC 7638, whose SHA-256 is its thumbprint. */
  readonly key: string;
  /**
   * The 64-byte signature over the key by the credential's secret (credential.ts); absent for a `derived` credential.
   */
  readonly proof?: Uint8Array;
}

const readAccount = extendedTuple<Omit<AcmeAccount, "proof">, { proof: Uint8Array }>(
  { credential: bytes(1, 512), key: length("a public key", 1_024) },
  { proof: bytes(64) },
);

export function encodeAcmeAccount({ credential, key, proof }: AcmeAccount): Uint8Array {
  return encodeCbor(proof === undefined ? [credential, key] : [credential, key, proof]);
}

/** Decodes a CBOR-encoded `AcmeAccount`. @throws Refusal `malformed` */
export function decodeAcmeAccount(encoded: Uint8Array): AcmeAccount {
  return readAccount(decodeCbor(encoded, "account", LIMITS), "account");
}

export const ACME_CHALLENGE = { "http-01": 1, "dns-01": 2, "tls-alpn-01": 3 } as const;
export type AcmeChallengeType = keyof typeof ACME_CHALLENGE;

/** Asks a member to verify that an account controls a name. */
export interface AcmeChallenge {
  readonly account: Uint8Array;
  readonly name: string;
  readonly type: AcmeChallengeType;
  readonly token: string;
}

const readChallenge = tuple({
  account: bytes(1, 2_048),
  name: length("a DNS name", 253),
  type: oneOf(...Object.values(ACME_CHALLENGE)),
  // RFC 8555, section 8: at least 128 bits.
  token: text("a token", (token) => /^[A-Za-z0-9_-]{22,64}$/.test(token)),
});

export function encodeAcmeChallenge({ account, name, type, token }: AcmeChallenge): Uint8Array {
  return encodeCbor([account, name, ACME_CHALLENGE[type], token]);
}

/** Decodes a CBOR-encoded `AcmeChallenge`. @throws Refusal `malformed` */
export function decodeAcmeChallenge(encoded: Uint8Array): AcmeChallenge {
  const { type: found, ...rest } = readChallenge(decodeCbor(encoded, "challenge", LIMITS), "challenge");
  const [type] = Object.entries(ACME_CHALLENGE).find(([, number]) => number === found) as [AcmeChallengeType, number];
  return { ...rest, type };
}

/** An order to finalize. It includes the client's signed request, so that no member can substitute the key. */
export interface AcmeOrder {
  readonly period: number;
  readonly k: number;
  /** Seconds since 1970. */
  readonly notBefore: number;
  readonly account: Uint8Array;
  /** The flattened JWS (RFC 7515) with the certificate request, as the client sent it. */
  readonly request: Uint8Array;
  /** Set if the client requested a shorter lifetime than the fleet's maximum. */
  readonly expires?: number | undefined;
}

const readOrder = map({
  period: entry(1, uint()),
  k: entry(2, uint(U32)),
  notBefore: entry(3, uint()),
  account: entry(4, bytes(1, 2_048)),
  request: entry(5, bytes(1, MAXIMUM_ACME_REQUEST)),
  expires: optional(6, uint()),
});

export function encodeAcmeOrder({ period, k, notBefore, account, request, expires }: AcmeOrder): Uint8Array {
  return encodeCbor(
    new Map<number, number | Uint8Array>([
      [1, period],
      [2, k],
      [3, notBefore],
      [4, account],
      [5, request],
      ...(expires === undefined ? [] : [[6, expires] as const]),
    ]),
  );
}

/** Decodes a CBOR-encoded `AcmeOrder`. @throws Refusal `malformed` */
export function decodeAcmeOrder(encoded: Uint8Array): AcmeOrder {
  return readOrder(decodeCbor(encoded, "order", LIMITS), "order");
}
