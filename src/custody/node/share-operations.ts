/**
 * Operations with a custodian's shares (docs/protocol/custody.md, section 4). Round one checks the request and
 * returns a session. Round two counts the operation against the policy's limits, and then uses the share. A session is
 * single-use and bound to its client.
 */
import { randomBytes } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { type NonceRequest, type Request, decodeEcdsaRequest } from "../../base/crypto/ecdsa/messages.js";
import { FrostNonces } from "../../base/crypto/frost.js";
import { evaluateByShare } from "../core/threshold-oprf.js";
import { multiplyByShare } from "../core/threshold-x25519.js";
import type { AuditedAction } from "../core/audit.js";
import type { Caller } from "../core/caller.js";
import { type Share, wipeShares } from "../core/dealings.js";
import { peerPoint } from "../core/decryption.js";
import { expectBlinded } from "../core/derivation.js";
import {
  type ShareStep,
  type StepAnswer,
  decodeEcdsaInput,
  decodeShareStep,
  digestOf,
} from "../core/ecdsa-requests.js";
import type { MessageSigner } from "../core/message.js";
import { type KeyKind, curveOf, expectKind, seatsOf } from "../core/plan.js";
import { expectAllowed, expectUser, expectWithinQuota } from "../core/policy.js";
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
import { SessionStore } from "../../committee/core/sessions.js";
import { blstBls } from "../../base/runtime/blst.js";
import { nativeSignatures } from "../../base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { AuditLogs } from "./audit-logs.js";
import { type EcdsaSigner, EcdsaSigners } from "./ecdsa-signers.js";
import { versionOf } from "./kept-key.js";
import { beingDeleted, versionUnknown } from "./key-versions.js";
import { type ApprovedUse, type OperationApprovals, approvedUse } from "./operation-approvals.js";
import { type ShareVault, readKey } from "./share-vault.js";

export interface ShareOperationsOptions {
  readonly vault: Pick<ShareVault, "key" | "inTurn" | "used" | "countUse"> & {
    readonly audit: Pick<AuditLogs, "record">;
    readonly approvals: Pick<OperationApprovals, "expect" | "spend">;
  };
  /** Signs partial results with this custodian's TLS key. */
  readonly signer: MessageSigner;
  readonly nowMilliseconds: () => number;
}

type Aliases = readonly Uint8Array[];

interface ShareUse extends Caller {
  readonly held: Pick<HeldKey, "record">;
  readonly seat: number;
}

/** A share that the policy allows to take part in an operation. */
interface Admitted extends ShareUse {
  readonly held: HeldKey;
  readonly share: Share;
}

/** The details of an operation that go into the key's audit log. */
interface Operation {
  readonly id: string;
  readonly kind: OperationKind;
  readonly held: Pick<HeldKey, "record"> | undefined;
  readonly seat: number;
  readonly user: Uint8Array;
  /** SHA-256 of the input, or the digest that ECDSA signs; null before either is known. */
  readonly digest: Uint8Array | null;
}

/** The kind of key that a request is for. Both curves of ECDSA have the same requests. */
type OperationKind = KeyKind | "ecdsa";

/** A request of round two. */
interface SecondRound {
  readonly session: Uint8Array;
  readonly body: Uint8Array;
  readonly user: Uint8Array;
  /** All shares that take part, if the request names them. */
  readonly others?: readonly number[];
}

const ACTION = {
  ed25519: "sign",
  bls: "sign",
  p256: "sign",
  secp256k1: "sign",
  ecdsa: "sign",
  x25519: "decrypt",
  prf: "derive",
} as const satisfies Record<OperationKind, AuditedAction>;

/** An operation between its two rounds. */
interface Pending extends Admitted {
  /** Only for Ed25519 signatures. */
  readonly nonces?: FrostNonces;
}

/**
 * Limits on open sessions, per customer and in total. Each holds a message and a record, up to 100 kB. There is no
 * limit per client, because a customer can authorise any number of clients.
 */
const SESSIONS = { ofEach: 256, all: 1_024 } as const;
/** How long an erased version stays in `#withdrawn`. Must exceed a session's lifetime. */
const WITHDRAWN_SECONDS = 300;
const DAY_MILLISECONDS = 86_400_000;

export class ShareOperations {
  readonly #options: ShareOperationsOptions;
  readonly #sessions: SessionStore<Pending>;
  readonly #signers: EcdsaSigners;
  /**
   * Digests of versions that a change has erased, each with the time until which open sessions may still hold its
   * shares.
   */
  readonly #withdrawn = new Map<string, number>();

  constructor(options: ShareOperationsOptions) {
    this.#options = options;
    this.#signers = new EcdsaSigners({ ...options, signatures: nativeSignatures, random });
    this.#sessions = new SessionStore({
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
   * @param aliases the caller's other ids, whose approvals do not count
   */
  async commit(body: Uint8Array, user: Uint8Array, aliases: Aliases = []): Promise<CommitAnswer> {
    const request = decodeCommitRequest(body);
    const admitted = await this.#admit("ed25519", request, { user, aliases });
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
  async begin(body: Uint8Array, user: Uint8Array, aliases: Aliases = []): Promise<Uint8Array> {
    const { publicKey, ...request } = decodeBeginRequest(body);
    return this.#begin("x25519", { ...request, message: peerPoint(publicKey) }, { user, aliases });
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
  async beginEvaluation(body: Uint8Array, user: Uint8Array, aliases: Aliases = []): Promise<Uint8Array> {
    const { element, ...request } = decodeBlindedRequest(body);
    expectBlinded(element);
    return this.#begin("prf", { ...request, message: element }, { user, aliases });
  }

  /** Round two: the share's evaluation, with its proof. */
  async evaluate(body: Uint8Array, user: Uint8Array): Promise<SignedPart> {
    return this.#perform("prf", { session: decodeSession(body), body, user }, (element, { held, seat, share }) =>
      encodeEvaluateAnswer(evaluateByShare(share.ed25519, verificationKeyOf(held.record, seat), element, random)),
    );
  }

  /** Round one of a BLS signature. */
  async beginBls(body: Uint8Array, user: Uint8Array, aliases: Aliases = []): Promise<Uint8Array> {
    return this.#begin("bls", decodeCommitRequest(body), { user, aliases });
  }

  /** Round two: the share's part of the signature. */
  async signBls(body: Uint8Array, user: Uint8Array): Promise<SignedPart> {
    return this.#perform("bls", { session: decodeSession(body), body, user }, (message, { share }) =>
      encodePartialAnswer(blstBls.sign(share.g1, message)),
    );
  }

  /**
   * Handles one step of ECDSA signing (docs/protocol/custody.md, section 15). Dealing a nonce is round one, and signing
   * with it is round two.
   * @param coordinator the custodian that acts for the user, if any. Signers see each other's session ids, so a nonce
   *   is bound to the user and coordinator that requested it.
   * @throws SwarmkeepError from `Member.answer` and from the policy checks
   */
  async ecdsa(
    body: Uint8Array,
    user: Uint8Array,
    coordinator: Uint8Array = user,
    aliases: Aliases = [],
  ): Promise<StepAnswer> {
    const step = decodeShareStep(body);
    const { kind, value } = decodeEcdsaRequest(step.request);
    const caller = bytesToHex(user) + bytesToHex(coordinator);
    if (kind === "termKey") return { answer: await this.#termKey(step, user, caller), proof: null };
    if (kind === "dealNonce")
      return { answer: await this.#dealNonce(step, value, { user, aliases }, caller), proof: null };
    const signer = this.#signers.find(step);
    if (signer === undefined) throw unknownSession();
    if (kind === "sign")
      return { answer: await this.#useNonce(signer, step, value, { user, aliases }, caller), proof: null };
    const answer = await signer.answer(caller, step.request);
    return { answer, proof: kind === "account" ? signer.proofOf(value, answer) : null };
  }

  async #termKey(step: ShareStep, user: Uint8Array, caller: string): Promise<Uint8Array> {
    const { seat } = step;
    const id = bytesToHex(step.keyId);
    const kept = await readKey(this.#options.vault, id);
    if (kept === undefined) throw versionUnknown();
    for (const { shares } of kept.versions) wipeShares(shares.values());
    const held = versionOf(kept, step.record);
    return this.#recordRefusal({ kind: "ecdsa", held, seat, user, digest: null, id }, async () => {
      if (held?.shares.has(seat) !== true) throw versionUnknown();
      expectUser(held.record.plan.policy, user);
      return (await this.#signers.of(held.record, step)).answer(caller, step.request);
    });
  }

  async #dealNonce(step: ShareStep, order: NonceRequest, client: Caller, caller: string): Promise<Uint8Array> {
    const input = decodeEcdsaInput(order.subject);
    const digest = digestOf(input);
    // If only a digest was sent, the kind of message is unknown. Check the policy against an empty message, which
    // passes only if the key may sign anything.
    const message = "message" in input ? input.message : new Uint8Array();
    const { held, share } = await this.#admit("ecdsa", { ...step, message }, client, digest);
    try {
      const signer = await this.#signers.of(held.record, step);
      this.#signers.expectRoom(held.record);
      return await signer.deal(caller, step.request, order, { secret: share.ecdsa as Uint8Array, digest });
    } finally {
      wipeShares(held.shares.values());
    }
  }

  async #useNonce(
    signer: EcdsaSigner,
    step: ShareStep,
    request: Request<"sign">,
    client: Caller,
    caller: string,
  ): Promise<Uint8Array> {
    const nonce = signer.take(caller, request.session);
    if (nonce === undefined) throw unknownSession();
    const { record, seat } = signer;
    const { digest, seats } = nonce;
    const operation = { kind: "ecdsa", held: { record }, seat, ...client, digest, id: bytesToHex(step.keyId) } as const;
    const answer = await this.#recordRefusal(operation, async () => {
      if (this.#withdrawn.has(bytesToHex(step.record))) throw versionUnknown(record.plan.version);
      await this.#countUse(operation, digest);
      return signer.sign(nonce, step.request, request);
    });
    await this.#record(operation, "", seats);
    return answer;
  }

  /** Erases shares of abandoned operations from memory. */
  dropExpired(): void {
    this.#sessions.dropExpired();
    this.#signers.dropExpired();
    for (const [digest, until] of this.#withdrawn) if (until < this.#now()) this.#withdrawn.delete(digest);
  }

  /**
   * Invalidates a version's open sessions, which hold copies of its shares and were authorised under its old policy.
   */
  withdraw(record: KeyRecord): void {
    this.#withdrawn.set(bytesToHex(recordDigest(record)), this.#now() + WITHDRAWN_SECONDS);
  }

  async #begin(kind: KeyKind, request: CommitRequest, client: Caller): Promise<Uint8Array> {
    return this.#open(request.message, await this.#admit(kind, request, client));
  }

  #open(message: Uint8Array, pending: Pending): Uint8Array {
    return this.#sessions.open({ message, nonces: pending }, bytesToHex(pending.held.record.plan.customer));
  }

  /** Runs all checks of round one. Quota and approvals are checked here, but consumed only in round two. */
  async #admit(
    kind: OperationKind,
    { keyId, record, seat, message }: CommitRequest,
    { user, aliases = [] }: Caller,
    digest: Uint8Array = sha256(message),
  ): Promise<Admitted> {
    const { vault } = this.#options;
    const id = bytesToHex(keyId);
    const kept = await readKey(vault, id);
    if (kept === undefined) throw versionUnknown();
    const held = versionOf(kept, record);
    return this.#recordRefusal({ kind, held, seat, user, digest, id }, async () => {
      const share = held?.shares.get(seat);
      if (held === undefined || share === undefined) throw versionUnknown();
      const { plan } = held.record;
      expectAllowed(plan.policy, { user, message, nowSeconds: this.#now() });
      if (kind === "ecdsa") curveOf(plan);
      else expectKind(plan, kind);
      if (kept.deletion !== 0) throw beingDeleted(kept.deletion);
      if (plan.policy.dailyLimit !== 0) {
        expectWithinQuota(plan.policy, await vault.used(id, seat, this.#day(), held.shares.size));
      }
      const use = this.#approvedUse({ held, seat, user, aliases }, digest);
      if (use !== undefined) await vault.inTurn(id, () => vault.approvals.expect(id, use));
      return { held, seat, share, user, aliases };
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
    const digest = sha256(message);
    const operation = { kind, held, seat, user, digest, id: bytesToHex(held.record.plan.keyId) };
    const subject = { record: recordDigest(held.record), seat, input: message, request: body };
    try {
      const part = await this.#recordRefusal(operation, async () => {
        if (!equalBytes(pending.user, user) || held.record.plan.kind !== kind) throw unknownSession();
        if (this.#withdrawn.has(bytesToHex(subject.record))) throw versionUnknown(held.record.plan.version);
        await this.#countUse(pending, digest);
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
    const { kind, held, seat, user, digest, id } = operation;
    return this.#options.vault.audit.record(id, {
      time: this.#now(),
      action: ACTION[kind],
      version: held?.record.plan.version ?? 0,
      user,
      digest,
      refusal,
      seats: [seat, ...others.filter((one) => one !== seat)],
    });
  }

  async #countUse(admitted: ShareUse, digest: Uint8Array): Promise<void> {
    const { held, seat } = admitted;
    const { vault } = this.#options;
    const { policy, keyId } = held.record.plan;
    const use = this.#approvedUse(admitted, digest);
    if (policy.dailyLimit === 0 && use === undefined) return;
    const id = bytesToHex(keyId);
    const own = seatsOf(held.record.plan).find((seats) => seats.includes(seat)) ?? [];
    await vault.inTurn(id, async () => {
      if (policy.dailyLimit !== 0) {
        expectWithinQuota(policy, await vault.used(id, seat, this.#day(), own.length));
      }
      if (use !== undefined) await vault.approvals.spend(id, use);
      if (policy.dailyLimit !== 0) await vault.countUse(id, seat, this.#day());
    });
  }

  #approvedUse({ held, seat, user, aliases = [] }: ShareUse, digest: Uint8Array): ApprovedUse | undefined {
    const action = ACTION[held.record.plan.kind];
    return approvedUse(held, { seat, action, user, aliases, digest }, this.#now());
  }

  #now(): number {
    return Math.floor(this.#options.nowMilliseconds() / 1_000);
  }

  #day(): number {
    return Math.floor(this.#options.nowMilliseconds() / DAY_MILLISECONDS);
  }
}

/** Wipes an operation's nonces and shares. This is safe because each operation reads its own copy from disk. */
function discard({ nonces, held }: Pending): void {
  nonces?.discard();
  wipeShares(held.shares.values());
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
