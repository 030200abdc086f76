/**
 * Signatures of the P-256 issuer, as other parts of a validator use them (docs/protocol/issuer.md, section 3).
 *
 * A **topic** is one kind of message. The owner of a signature sends only a kind and a request: each of the t signers builds the
 * bytes with its own topic, or refuses.
 */
import type { CertifiedIssuer } from "../core/chain.js";

/** Kinds of messages that the issuer signs. */
export const ISSUER_KIND = { leaf: 1, crl: 2 } as const;
export type IssuerKind = (typeof ISSUER_KIND)[keyof typeof ISSUER_KIND];

/**
 * Returns the bytes to sign with ECDSA and SHA-256. All members have to return the same ones.
 * @param owner the seat that collects the signature; its own topic runs first
 * @throws SwarmkeepError `statement-unknown` for a message that this member does not know yet; others for requests that it
 * refuses. A refusal excludes the member from this signature only.
 */
export type IssuerTopic = (
  request: Uint8Array,
  issuer: CertifiedIssuer,
  owner: number,
) => Promise<Uint8Array> | Uint8Array;

export interface IssuerSignature {
  /** The signed bytes, as built by this member's topic. */
  readonly message: Uint8Array;
  /** r | s with the low s, 64 bytes, verified. */
  readonly signature: Uint8Array;
  readonly issuer: CertifiedIssuer;
}

/**
 * State of one issuer number in this validator:
 * - `generating`: the chain wants the number, and no key is known yet.
 * - `uncertified`: its key waits for the root's certificate.
 * - `handing-over`: it is certified, and this member of the committee lacks a share or its signed record.
 * - `ready`: this member can sign.
 * - `out-of-office`: it is certified, and this validator has no seat.
 * - `lost`: the group keys were replaced, or no handover succeeded within seven days. The root has to certify a new key.
 */
export type IssuerKeyState = "generating" | "uncertified" | "handing-over" | "ready" | "out-of-office" | "lost";

export interface IssuerKeyStatus {
  readonly number: number;
  readonly state: IssuerKeyState;
  /** Seconds since 1970 at which this validator first saw that state. */
  readonly since: number;
  /** The epoch of the newest signed issuer record that this validator has stored. */
  readonly epoch: number | undefined;
}

export interface IssuerStatus {
  /**
   * The requested key and all keys with an unexpired certificate, by ascending number; empty without an issuer chain.
   */
  readonly keys: readonly IssuerKeyStatus[];
  /** Shares of earlier terms that this validator still has. */
  readonly oldShares: number;
  /** Sentences for `/health`, each with its remedy. A handover is reported only once it is late. */
  readonly warnings: readonly string[];
}

export interface IssuerSigning {
  /** Registers the function that builds messages of this kind. Call it during start-up. */
  register(kind: IssuerKind, topic: IssuerTopic): void;
  /** Returns the issuers under which this member can sign now, oldest first: two during an overlap. */
  usable(): readonly CertifiedIssuer[];
  /**
   * Collects a signature, with this member as its owner.
   * @param request of at most `MAXIMUM_ISSUER_REQUEST` bytes
   * @param number of the issuer; by default that of `leafIssuer`
   * @throws SwarmkeepError `issuer-key-pending`, `issuer-uncertified`, `issuer-signing-failed`, `too-many-requests`, those of
   * `SigningStatus.inOffice` and of this member's topic; the signal's reason
   */
  sign(kind: IssuerKind, request: Uint8Array, signal: AbortSignal, number?: number): Promise<IssuerSignature>;
  status(): IssuerStatus;
}
