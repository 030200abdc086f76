/**
 * This member's part of swarm signatures. The caller builds every signed message from the ledger; each part is sent
 * with evidence by the registered TLS key, which identifies the sender of an invalid one (docs/protocol/statements.md,
 * section 2.1). Signature shares in the one-round batches between members carry no evidence
 * (docs/protocol/certificates.md, section 3.2).
 */
import { randomBytes } from "node:crypto";

import type { Bls } from "../../../base/crypto/bls.js";
import { type Randomness, concatBytes } from "../../../base/crypto/bytes.js";
import { FrostNonces, type NonceCommitment, type SharedEdKey } from "../../../base/crypto/frost.js";
import { type Contribution, type RepairPlan, contributeToRepair } from "../../../base/crypto/repair.js";
import type { SharePair } from "../../../base/crypto/sealing.js";
import { type TlsIdentity, signWithTlsKey, signWithTlsKeyInPool } from "../../../base/net/tls-identity.js";
import type { CommitmentAnswer, FrostSignRequest, PartialAnswer, ShareAnswer } from "../../core/api.js";
import { nativeSha256 } from "../../../base/runtime/sha256.js";
import { evidenceDigest, frostDigest } from "../../core/evidence.js";
import { MAXIMUM_BATCH } from "../../core/frost-batch.js";
import { type Session, SessionStore } from "../../core/sessions.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { TAG } from "../../../base/statements/tags.js";
import { notInOffice } from "../office/not-in-office.js";
import { NonceSeries } from "./nonce-series.js";

/**
 * Returns the identifier of a signed message in evidence: an EIP-712 digest itself, or SHA-256 of a Sig_structure or
 * TBS structure.
 */
export function statementId(message: Uint8Array): Uint8Array {
  return message.length === 32 ? message : nativeSha256(message);
}

/** First byte of an array of four in CBOR, and of a SEQUENCE in DER. */
const FIRST_BYTE = { sigStructure: 0x84, tbs: 0x30 } as const;

const JOINT_TAG = Buffer.from(TAG.jointShard);
const isJointName = (message: Uint8Array): boolean => JOINT_TAG.equals(message.subarray(0, JOINT_TAG.length));

export interface SignerOptions {
  readonly seat: number;
  /** This member's shares of the BLS key and the Ed25519 key. */
  readonly shares: SharePair;
  readonly edKey: SharedEdKey;
  /** EIP-712 separator of the ValidatorRegistry. */
  readonly registrySeparator: Uint8Array;
  /** Holds the registered TLS key. */
  readonly identity: TlsIdentity;
  readonly bls: Bls;
  readonly nowMilliseconds: () => number;
  /** Throws while this validator may not sign; called before every signature. */
  readonly assertCanSign: () => void;
}

/**
 * Limits for nonce commitments that are issued before the message is known. Devices that received a certificate keep a
 * commitment until they renew; anonymous clients receive one with the trust bundle. The pools are separate, so neither
 * group can evict the other group's sessions, or sessions whose message is known.
 */
const AHEAD = {
  // The bitmap takes 8 MB. A million devices that renew every 8 hours use 9 million sessions in 36 hours.
  device: { capacity: 2 ** 26, lifetimeSeconds: 36 * 3_600 },
  stranger: { capacity: 2 ** 20, lifetimeSeconds: 30 },
} as const;

/**
 * Tolerated change of the wall clock in milliseconds, compared with the monotonic one, before commitments in advance
 * are dropped.
 */
const CLOCK_STEP = 10_000;
/**
 * Returns the offset between the wall clock and the monotonic clock. It changes when the clock is set, and when a
 * machine resumes from a memory snapshot, whose nonces may have been used already.
 */
const clockOffset = (): number => Date.now() - performance.now();

type Claimed = Pick<Session<unknown>, "message" | "claim"> & { readonly blsMessage?: Uint8Array | undefined };

interface OtherShares {
  /** The commitments of all signers, including this member. */
  readonly commitments: readonly NonceCommitment[];
  /** The other signers' signature shares, by seat. */
  readonly shares: ReadonlyMap<number, Uint8Array>;
}

export class Signer {
  readonly seat: number;
  readonly #options: SignerOptions;
  readonly #sessions: SessionStore<FrostNonces>;
  /** Nonces of commitments for other members' batches. */
  readonly #reserved: SessionStore<FrostNonces>;
  readonly #ahead: Readonly<Record<keyof typeof AHEAD, NonceSeries>>;
  #offset = clockOffset();
  #isWiped = false;

  constructor(options: SignerOptions) {
    const { seat, nowMilliseconds } = options;
    this.seat = seat;
    this.#options = options;
    const book = { randomId: () => randomBytes(16), nowMilliseconds, wipe: (nonces: FrostNonces) => nonces.discard() };
    this.#sessions = new SessionStore(book);
    this.#reserved = new SessionStore({ ...book, capacityOfEach: 2 * MAXIMUM_BATCH });
    this.#ahead = {
      device: new NonceSeries({ ...AHEAD.device, nowMilliseconds }),
      stranger: new NonceSeries({ ...AHEAD.stranger, nowMilliseconds }),
    };
  }

  /** Returns a partial BLS signature over `message`. */
  partial(message: Uint8Array): PartialAnswer {
    const partial = this.barePartial(message);
    return { seat: this.seat, partial, evidence: this.#evidence(statementId(message), partial) };
  }

  /** Returns a partial BLS signature without evidence, for another member, which would not keep the evidence. */
  barePartial(message: Uint8Array): Uint8Array {
    if (isJointName(message)) throw new RangeError("the name of a joint key is signed only as a shard for its device");
    return this.#signByBls(message);
  }

  /** Returns a partial BLS signature over the name of a joint key. It is a secret of the device in that name. */
  jointShard(name: Uint8Array): Uint8Array {
    if (!isJointName(name)) throw new RangeError("a joint shard signs only the name of a joint key");
    return this.#signByBls(name);
  }

  #signByBls(message: Uint8Array): Uint8Array {
    this.expectInOffice();
    return this.#options.bls.sign(this.#options.shares.g1, message);
  }

  /** Like `partial`, but signs the evidence in the thread pool, while this thread creates the next BLS signature. */
  async partialInPool(message: Uint8Array): Promise<PartialAnswer> {
    const { identity } = this.#options;
    const partial = this.barePartial(message);
    const evidence = await signWithTlsKeyInPool(identity, this.#evidenceDigest(statementId(message), partial));
    return { seat: this.seat, partial, evidence };
  }

  /** SubjectPublicKeyInfo of the registered TLS key, DER. */
  get tlsKey(): Uint8Array {
    return this.#options.identity.spki;
  }

  /**
   * Round one of FROST over `message`: opens a session that signs only this message, once. `asker` identifies its
   * owner.
   * @param claim awaited before the share is made
   */
  commit(
    message: Uint8Array,
    asker: string,
    claim?: () => Promise<void>,
  ): { readonly session: Uint8Array; readonly commitment: NonceCommitment } {
    this.expectInOffice();
    expectSignable(message);
    const nonces = this.#draw(randomBytes);
    return { session: this.#sessions.open({ message, nonces, claim }, asker), commitment: nonces.commitment };
  }

  /** Round one without a message, for a device for which this member has signed or an anonymous client. */
  commitAhead(kind: keyof typeof AHEAD): CommitmentAnswer {
    this.expectInOffice();
    const { session, random } = this.#ahead[kind].open();
    const nonces = this.#draw(random);
    nonces.discard();
    return { ...nonces.commitment, session };
  }

  /**
   * Round two over a message that this member built after round one. Returns null if the session is unknown, used or
   * expired. @throws CryptoError for commitments that do not fit
   */
  shareAhead(message: Uint8Array, { session, commitments }: FrostSignRequest): ShareAnswer | null {
    this.expectInOffice();
    expectSignable(message);
    const offset = clockOffset();
    if (Math.abs(offset - this.#offset) > CLOCK_STEP) this.#dropAhead();
    this.#offset = offset;
    const random = this.#ahead.device.take(session) ?? this.#ahead.stranger.take(session);
    return random === undefined ? null : this.#share(message, this.#draw(random), commitments);
  }

  #dropAhead(): void {
    for (const series of Object.values(this.#ahead)) series.renew();
  }

  /** Round two. @throws SwarmkeepError `session-unknown`; CryptoError for commitments that do not fit; errors of the claim */
  async share(session: Uint8Array, commitments: readonly NonceCommitment[]): Promise<ShareAnswer> {
    this.expectInOffice();
    const found = this.#sessions.take(session);
    if (found === undefined) throw sessionUnknown();
    try {
      await found.claim?.();
      this.expectInOffice();
      return this.#share(found.message, found.nonces, commitments);
    } finally {
      found.nonces.discard();
    }
  }

  /** Round one without a message, for the batches of the member with this seat. */
  reserve(seat: number): CommitmentAnswer {
    this.expectInOffice();
    const nonces = this.#draw(randomBytes);
    return { ...nonces.commitment, session: this.#reserved.open({ message: new Uint8Array(), nonces }, String(seat)) };
  }

  /**
   * Round two with a commitment of `reserve`. Nothing is written to disk for a request with an unknown session or
   * invalid commitments.
   * @param judge builds the message, and returns the record that is stored before the share
   * @returns the share, followed by the partial BLS signature if `judge` returns a `blsMessage`
   * @throws as `share`; errors of `judge`
   */
  async shareReserved(
    { session, commitments }: FrostSignRequest,
    judge: () => Promise<Claimed> | Claimed,
  ): Promise<Uint8Array> {
    const found = this.#reserved.take(session);
    if (found === undefined) throw sessionUnknown();
    try {
      const { message, blsMessage, claim } = await judge();
      expectSignable(message);
      this.expectInOffice();
      const share = found.nonces.sign(this.#options.edKey, this.#options.shares.ed25519, { message, commitments });
      await claim?.();
      this.expectInOffice();
      return blsMessage === undefined ? share : concatBytes(share, this.barePartial(blsMessage));
    } finally {
      found.nonces.discard();
    }
  }

  /**
   * Both rounds of the member that combines: returns the verified signature, or undefined if `collect` does.
   * @param collect gets the others' shares for this member's commitment
   * @throws CryptoError with the seats of invalid shares or commitments; those of `expectInOffice`
   */
  async signLast(
    message: Uint8Array,
    collect: (own: NonceCommitment) => Promise<OtherShares | undefined>,
  ): Promise<Uint8Array | undefined> {
    const { edKey, shares } = this.#options;
    this.expectInOffice();
    expectSignable(message);
    const nonces = this.#draw(randomBytes);
    try {
      const others = await collect(nonces.commitment);
      if (others === undefined) return undefined;
      this.expectInOffice();
      return nonces.signLast(edKey, shares.ed25519, { message, commitments: others.commitments }, others.shares);
    } finally {
      nonces.discard();
    }
  }

  /**
   * Checks that this member may sign. A request can outlast a term of office while it waits, as for a disk write. The
   * shares are then erased, and the member may already have reported its used serials to the next committee.
   * @throws SwarmkeepError `not-in-office`, and those of `assertCanSign`
   */
  expectInOffice(): void {
    if (this.#isWiped) throw notInOffice();
    this.#options.assertCanSign();
  }

  #draw(random: Randomness): FrostNonces {
    return FrostNonces.draw(this.seat, this.#options.shares.ed25519, random);
  }

  #share(message: Uint8Array, nonces: FrostNonces, commitments: readonly NonceCommitment[]): ShareAnswer {
    const { edKey, shares } = this.#options;
    const share = nonces.sign(edKey, shares.ed25519, { message, commitments });
    return { seat: this.seat, share, evidence: this.#evidence(frostDigest(statementId(message), commitments), share) };
  }

  /**
   * Returns this member's contribution to the repair of another share (`repair.ts`). @param random 64 bytes for each
   * part and key
   */
  contributeToRepair(plan: RepairPlan, random: Randomness): Contribution {
    this.expectInOffice();
    return contributeToRepair(plan, this.seat, this.#options.shares, random);
  }

  /** Erases the shares when this member has left office. */
  wipe(): void {
    this.#options.shares.g1.fill(0);
    this.#options.shares.ed25519.fill(0);
    this.#dropAhead();
    this.#isWiped = true;
  }

  #evidence(named: Uint8Array, partial: Uint8Array): Uint8Array {
    return signWithTlsKey(this.#options.identity, this.#evidenceDigest(named, partial));
  }

  #evidenceDigest(named: Uint8Array, partial: Uint8Array): Uint8Array {
    return evidenceDigest(this.#options.registrySeparator, named, partial);
  }
}

function sessionUnknown(): SwarmkeepError {
  return new SwarmkeepError("this signing session is unknown, used or too old", {
    kind: "refused",
    code: "session-unknown",
    advice: "Start again with the first round: a session signs once, and is lost on a restart.",
  });
}

/**
 * Accepts only the two kinds of messages for the Ed25519 group key, which cannot be confused
 * (docs/protocol/statements.md, section 2.2).
 */
function expectSignable(message: Uint8Array): void {
  if (message[0] === FIRST_BYTE.sigStructure || message[0] === FIRST_BYTE.tbs) return;
  throw new RangeError("the Ed25519 group key signs only Sig_structures and TBS structures");
}
