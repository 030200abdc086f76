/**
 * Interfaces between threshold ECDSA and the program that runs it (docs/protocol/issuer.md, section 1). The program
 * supplies network, disk and policy. Requests and answers are bytes that it need not read.
 */

export type CurveName = "p256" | "secp256k1";

/** Limit of a request or an answer, in bytes. */
export const MAXIMUM_MESSAGE = 262_144;
/** Maximum length of a subject, the opaque bytes in which the host program describes the purpose of a request. */
export const MAXIMUM_SUBJECT = 65_536;
/** Time for which a signer keeps the secrets of a nonce. */
export const NONCE_LIFETIME_MS = 30_000;
/**
 * Longest time that a transport may wait for an answer. Signing with blame takes five rounds, which must fit into the
 * lifetime of a nonce: otherwise a slow member could make the honest ones refuse.
 */
export const ANSWER_TIMEOUT_MS = 5_000;

/** A committee for one term of office, or the custodians of a key. Seats count from 1. */
export interface Term {
  readonly curve: CurveName;
  readonly n: number;
  /** Degree of the polynomials: f members learn nothing, and f + 1 can compute the key. */
  readonly f: number;
  /** Number of signers for a signature, and of votes for a new sharing: at least 2f + 1. */
  readonly t: number;
  /** Hash of the term's name, curve and sizes. */
  readonly id: Uint8Array;
  /** Whether the long-lived key of the seat, such as its TLS key, has signed the message. */
  isSignedBy(seat: number, message: Uint8Array, signature: Uint8Array): boolean;
}

/** One sharing of a key among the seats of a term. */
export interface SharedKey {
  readonly term: Term;
  /** Feldman commitments: f + 1 uncompressed points (SEC 1) of 65 bytes. The first is the public key. */
  readonly commitments: Uint8Array;
}

export interface KeyShare {
  readonly key: SharedKey;
  /** 32 bytes, big-endian. */
  readonly secret: Uint8Array;
}

type Awaitable<T> = T | Promise<T>;

/**
 * Policy and disk of a member. `caller` is the authenticated sender of the request, and `subject` comes from it
 * unchecked. A method refuses by throwing, and its error reaches the caller of `Member.answer` unchanged.
 */
export interface MemberHost {
  /** Returns the share of a certified key, and the 32-byte digest that the member itself derives from the subject. */
  approveSigning(caller: string, subject: Uint8Array): Awaitable<{ share: KeyShare; digest: Uint8Array }>;
  /**
   * Returns the receiving committee, as the finalised ledger has it, and for a handover the share to deal. Without a
   * share the member deals a new key, and `to` must be its own term.
   */
  approveDealing(caller: string, subject: Uint8Array): Awaitable<{ to: Term; share?: KeyShare | undefined }>;
  /**
   * Approves receiving a share. For a handover, returns the previous committee's sharing of the key, which the host
   * must take from data whose signature it has verified. For a new key, `previous` is absent.
   */
  approveReceiving(caller: string, subject: Uint8Array): Awaitable<{ previous?: SharedKey | undefined }>;
  /**
   * Stores a verified share durably, and then returns the member's "vote": a confirmation of that, in at most 1,024
   * bytes.
   */
  storeShare(caller: string, subject: Uint8Array, share: KeyShare): Awaitable<Uint8Array>;
}

/**
 * Sends a request to `Member.answer` of a seat. It must authenticate the answer as that seat's, and reject after a
 * refusal or `ANSWER_TIMEOUT_MS`.
 */
export type Transport = (seat: number, request: Uint8Array, signal?: AbortSignal) => Promise<Uint8Array>;

/** The reason why the coordinator of a signature or a key sharing went on without a seat. */
export interface Fault {
  readonly seat: number;
  /** True if the seat's own answers prove that it cheated; false for timeouts and refusals, which can be honest. */
  readonly isProven: boolean;
  readonly reason: string;
  /** The error of the transport or the decoder. */
  readonly cause?: unknown;
}
