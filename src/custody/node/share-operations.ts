/**
 * Operations with a custodian's shares (docs/protocol.md, section 21.4), each in two rounds. The first checks the request and returns a
 * session; the second counts the operation before it uses the share. A session serves its client once.
 */
import { randomBytes } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { FrostNonces } from "../../base/crypto/frost.js";
import type { SharePair } from "../../base/crypto/sealing.js";
import { evaluateByShare } from "../core/threshold-oprf.js";
import { multiplyByShare } from "../core/threshold-x25519.js";
import type { AuditedAction } from "../core/audit.js";
import { peerPoint } from "../core/decryption.js";
import { expectBlinded } from "../core/derivation.js";
import type { MessageSigner } from "../core/message.js";
import { type KeyKind, expectKind } from "../core/plan.js";
import { expectAllowed, expectWithinQuota } from "../core/policy.js";
import { type KeyRecord, recordDigest, signingKey, verificationKeyOf } from "../core/record.js";
import {
  type CommitAnswer,
  type CommitRequest,
  decodeBeginRequest,
  decodeBlindedRequest,
  decodeCommitRequest,
  decodeSession,
  decodeSignRequest,
  encodeEvaluateAnswer,
  encodeMultiplyAnswer,
  encodePartialAnswer,
  encodeSignAnswer,
} from "../core/requests.js";
import type { HeldKey } from "../core/run.js";
import { type SignedPart, signPart } from "../core/signed-part.js";
import { SessionBook } from "../../committee/core/sessions.js";
import { blstBls } from "../../base/runtime/blst.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { AuditLogs } from "./audit-logs.js";
import { versionOf } from "./kept-key.js";
import { beingDeleted, versionUnknown } from "./key-versions.js";
import { type ApprovedUse, type OperationApprovals, approvedUse } from "./operation-approvals.js";
import { type ShareVault, readKey } from "./share-vault.js";

export interface ShareOperationsOptions {
  readonly vault: Pick<ShareVault, "key" | "inTurn" | "used" | "countUse"> & {
    readonly audit: Pick<AuditLogs, "record">;
    readonly approvals: Pick<OperationApprovals, "expect" | "spend">;
  };
  /** Signs parts as this custodian. */
  readonly signer: MessageSigner;
  readonly nowMilliseconds: () => number;
}

/** A share that the policy allows to take part in an operation. */
interface Admitted {
  readonly held: HeldKey;
  readonly seat: number;
  readonly share: SharePair;
  readonly user: Uint8Array;
}

/** What the log of the key has about an operation. */
interface Operation {
  readonly id: string;
  readonly kind: KeyKind;
  readonly held: HeldKey | undefined;
  readonly seat: number;
  readonly user: Uint8Array;
  readonly message: Uint8Array;
}

/** A request of round two. */
interface SecondRound {
  readonly session: Uint8Array;
  readonly body: Uint8Array;
  readonly user: Uint8Array;
  /** All shares that take part, if the request names them. */
  readonly others?: readonly number[];
}

const ACTION = { ed25519: "sign", bls: "sign", x25519: "decrypt", prf: "derive" } as const satisfies Record<
  KeyKind,
  AuditedAction
>;

/** An operation between its two rounds. */
interface Pending extends Admitted {
  /** Only for Ed25519 signatures. */
  readonly nonces?: FrostNonces;
}

/**
 * Operations that the clients of one customer may have begun, and those of all customers. Each takes up to 100 kB: its message and the
 * key's record. Clients are not counted one by one, because a customer can name any number of them.
 */
const SESSIONS = { ofEach: 256, all: 1_024 } as const;
/** Longer than a session lasts. */
const WITHDRAWN_SECONDS = 300;
const DAY_MILLISECONDS = 86_400_000;

export class ShareOperations {
  readonly #options: ShareOperationsOptions;
  readonly #sessions: SessionBook<Pending>;
  /** Digests of versions that a change has erased, and until when sessions may have their shares. */
  readonly #withdrawn = new Map<string, number>();

  constructor(options: ShareOperationsOptions) {
    this.#options = options;
    this.#sessions = new SessionBook({
      randomId: () => random(16),
      nowMilliseconds: options.nowMilliseconds,
      wipe: discard,
      capacity: SESSIONS.all,
      capacityOfEach: SESSIONS.ofEach,
    });
  }

  /**
   * Round one of an Ed25519 signature: commits a share to nonces for a message.
   * @param user pin of the caller's TLS key, as in all methods
   */
  async commit(body: Uint8Array, user: Uint8Array): Promise<CommitAnswer> {
    const request = decodeCommitRequest(body);
    const admitted = await this.#admit("ed25519", request, user);
    const nonces = FrostNonces.draw(request.seat, admitted.share.ed25519, random);
    const session = this.#open(request.message, { ...admitted, nonces });
    const { hiding, binding } = nonces.commitment;
    return { session, hiding, binding };
  }

  /** Round two: the share's part of the signature. */
  async sign(body: Uint8Array, user: Uint8Array): Promise<SignedPart> {
    const { session, commitments } = decodeSignRequest(body);
    const others = commitments.map(({ seat }) => seat);
    return this.#perform("ed25519", { session, body, user, others }, (message, { held, share, nonces }) =>
      encodeSignAnswer((nonces as FrostNonces).sign(signingKey(held.record), share.ed25519, { message, commitments })),
    );
  }

  /**
   * Round one of a decryption.
   * @throws SwarmkeepError `custody-point` for a key outside the prime-order subgroup, before any share is read
   */
  async begin(body: Uint8Array, user: Uint8Array): Promise<Uint8Array> {
    const { publicKey, ...request } = decodeBeginRequest(body);
    return this.#begin("x25519", { ...request, message: peerPoint(publicKey) }, user);
  }

  /** Round two: the share's part of the shared secret, with its proof. */
  async multiply(body: Uint8Array, user: Uint8Array): Promise<SignedPart> {
    return this.#perform("x25519", { session: decodeSession(body), body, user }, (peer, { share }) =>
      encodeMultiplyAnswer(multiplyByShare(share.ed25519, peer, random)),
    );
  }

  /**
   * Round one of the pseudo-random function.
   * @throws SwarmkeepError `custody-point` for bytes that are not an element of the group, before any share is read
   */
  async beginEvaluation(body: Uint8Array, user: Uint8Array): Promise<Uint8Array> {
    const { element, ...request } = decodeBlindedRequest(body);
    expectBlinded(element);
    return this.#begin("prf", { ...request, message: element }, user);
  }

  /** Round two: the share's evaluation, with its proof. */
  async evaluate(body: Uint8Array, user: Uint8Array): Promise<SignedPart> {
    return this.#perform("prf", { session: decodeSession(body), body, user }, (element, { held, seat, share }) =>
      encodeEvaluateAnswer(evaluateByShare(share.ed25519, verificationKeyOf(held.record, seat), element, random)),
    );
  }

  /** Round one of a BLS signature. */
  async beginBls(body: Uint8Array, user: Uint8Array): Promise<Uint8Array> {
    return this.#begin("bls", decodeCommitRequest(body), user);
  }

  /** Round two: the share's part of the signature. */
  async signBls(body: Uint8Array, user: Uint8Array): Promise<SignedPart> {
    return this.#perform("bls", { session: decodeSession(body), body, user }, (message, { share }) =>
      encodePartialAnswer(blstBls.sign(share.g1, message)),
    );
  }

  /** Erases shares of abandoned operations from memory. */
  dropExpired(): void {
    this.#sessions.dropExpired();
    for (const [digest, until] of this.#withdrawn) if (until < this.#now()) this.#withdrawn.delete(digest);
  }

  /** Ends the operations that have begun with a version: each has a copy of its shares, and was admitted by its policy. */
  withdraw(record: KeyRecord): void {
    this.#withdrawn.set(bytesToHex(recordDigest(record)), this.#now() + WITHDRAWN_SECONDS);
  }

  async #begin(kind: KeyKind, request: CommitRequest, user: Uint8Array): Promise<Uint8Array> {
    return this.#open(request.message, await this.#admit(kind, request, user));
  }

  #open(message: Uint8Array, pending: Pending): Uint8Array {
    return this.#sessions.open({ message, nonces: pending }, bytesToHex(pending.held.record.plan.customer));
  }

  /** Checks everything that an operation needs, except that it is counted in round two. */
  async #admit(
    kind: KeyKind,
    { keyId, record: digest, seat, message }: CommitRequest,
    user: Uint8Array,
  ): Promise<Admitted> {
    const { vault } = this.#options;
    const id = bytesToHex(keyId);
    const kept = await readKey(vault, id);
    if (kept === undefined) throw versionUnknown();
    const held = versionOf(kept, digest);
    return this.#recordRefusal({ kind, held, seat, user, message, id }, async () => {
      const share = held?.shares.get(seat);
      if (held === undefined || share === undefined) throw versionUnknown();
      const { plan } = held.record;
      expectAllowed(plan.policy, { user, message, nowSeconds: this.#now() });
      expectKind(plan, kind);
      if (kept.deletion !== 0) throw beingDeleted(kept.deletion);
      if (plan.policy.dailyLimit !== 0) {
        expectWithinQuota(plan.policy, await vault.used(id, seat, this.#day(), held.shares.size));
      }
      const use = this.#approvedUse({ held, seat, user }, message);
      if (use !== undefined) await vault.inTurn(id, () => vault.approvals.expect(id, use));
      return { held, seat, share, user };
    });
  }

  /**
   * Ends the session, counts the operation, performs it and signs the part. Always erases the shares.
   * @throws SwarmkeepError `custody-session`
   */
  async #perform(
    kind: KeyKind,
    { session, body, user, others }: SecondRound,
    work: (input: Uint8Array, pending: Pending) => Uint8Array,
  ): Promise<SignedPart> {
    const { message, nonces: pending } = this.#sessions.take(session) ?? {};
    if (message === undefined || pending === undefined) throw unknownSession();
    const { held, seat } = pending;
    const operation = { kind, held, seat, user, message, id: bytesToHex(held.record.plan.keyId) };
    const subject = { record: recordDigest(held.record), seat, input: message, request: body };
    try {
      const part = await this.#recordRefusal(operation, async () => {
        if (!equalBytes(pending.user, user) || held.record.plan.kind !== kind) throw unknownSession();
        if (this.#withdrawn.has(bytesToHex(subject.record))) throw versionUnknown(held.record.plan.version);
        await this.#countUse(pending, message);
        return work(message, pending);
      });
      await this.#record(operation, "", others);
      return signPart(subject, part, this.#options.signer);
    } finally {
      discard(pending);
    }
  }

  async #recordRefusal<T>(operation: Operation, work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      await this.#record(operation, error instanceof SwarmkeepError ? error.code : "failed");
      throw error;
    }
  }

  #record(operation: Operation, refusal: string, others: readonly number[] = []): Promise<void> {
    const { kind, held, seat, user, message, id } = operation;
    return this.#options.vault.audit.record(id, {
      time: this.#now(),
      action: ACTION[kind],
      version: held?.record.plan.version ?? 0,
      user,
      digest: sha256(message),
      refusal,
      seats: [seat, ...others.filter((one) => one !== seat)],
    });
  }

  async #countUse(admitted: Admitted, message: Uint8Array): Promise<void> {
    const { held, seat } = admitted;
    const { vault } = this.#options;
    const { policy, keyId } = held.record.plan;
    const use = this.#approvedUse(admitted, message);
    if (policy.dailyLimit === 0 && use === undefined) return;
    const id = bytesToHex(keyId);
    await vault.inTurn(id, async () => {
      if (policy.dailyLimit !== 0) {
        expectWithinQuota(policy, await vault.used(id, seat, this.#day(), held.shares.size));
      }
      if (use !== undefined) await vault.approvals.spend(id, use);
      if (policy.dailyLimit !== 0) await vault.countUse(id, seat, this.#day());
    });
  }

  #approvedUse({ held, seat, user }: Omit<Admitted, "share">, message: Uint8Array): ApprovedUse | undefined {
    const action = ACTION[held.record.plan.kind];
    return approvedUse(held, { seat, action, user, digest: sha256(message) }, this.#now());
  }

  #now(): number {
    return Math.floor(this.#options.nowMilliseconds() / 1_000);
  }

  #day(): number {
    return Math.floor(this.#options.nowMilliseconds() / DAY_MILLISECONDS);
  }
}

/** Erases the nonces and the shares of an operation: each has its own copy from the disk. */
function discard({ nonces, held }: Pending): void {
  nonces?.discard();
  for (const { g1, ed25519 } of held.shares.values()) for (const share of [g1, ed25519]) share.fill(0);
}

function unknownSession(): SwarmkeepError {
  return new SwarmkeepError("the session of this operation is unknown, used or expired", {
    kind: "refused",
    code: "custody-session",
    advice: "Begin the operation again: each of its rounds can be used once, within 30 s.",
  });
}

function random(length: number): Uint8Array {
  return new Uint8Array(randomBytes(length));
}
