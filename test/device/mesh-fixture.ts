/**
 * A small mesh in one process, with real shares from a dealer. Its validators follow section 3 of
 * docs/protocol/certificates.md, or deviate from it as a test specifies.
 */
import { createHash, createPrivateKey, generateKeyPairSync, randomBytes, sign, type KeyObject } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";
import { hexlify, solidityPacked } from "ethers";

import { decodeBundle, encodeBundle } from "../../src/ca/core/bundle.js";
import { answerTime } from "../../src/ca/core/signed-time.js";
import { TIME_HEADER, encodeTimeHeader } from "../../src/ca/core/time-header.js";
import { committeeListPayload, committeeListToSign, encodeCommitteeList } from "../../src/ca/core/committee-list.js";
import {
  type DrlHead,
  decodeDrlProof,
  drlHeadToSign,
  drlPosition,
  encodeDrlProof,
  encodeSignedDrlHead,
} from "../../src/ca/core/drl.js";
import { DerReader } from "../../src/base/encoding/der.js";
import { ManifestTree, manifestLeaf } from "../../src/ca/core/manifest.js";
import { readSubjectPublicKeyInfo } from "../../src/base/encoding/public-key-info.js";
import { Refusal } from "../../src/base/encoding/refusal.js";
import { expectWithinGrace, verifyDeviceRevocation } from "../../src/ca/core/revocation-request.js";
import { REQUEST_KIND, decodeRequest } from "../../src/ca/core/request.js";
import { linkToSign } from "../../src/ca/core/x509/x509-link.js";
import { type FormerKeys, successionDigest } from "../../src/committee/core/succession.js";
import { authorityToSign, meshAuthority, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { crlToSign } from "../../src/ca/core/x509/x509-crl.js";
import { memberCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import { FrostNonces, type NonceCommitment, aggregateShares } from "../../src/base/crypto/frost.js";
import { combinePartials } from "../../src/base/crypto/threshold-bls.js";
import { type DeviceSecret, manifestKeyOf } from "../../src/ca/client/provisioning/keystore.js";
import type { Transport } from "../../src/device/mesh/transport.js";
import type { Provisioning } from "../../src/ca/client/provisioning/provisioning.js";
import type { Trust } from "../../src/base/net/client.js";
import { overloaded } from "../../src/base/net/server-errors.js";
import { judgeAlsoLate } from "../../src/ca/node/issuing/late-repeats.js";
import { HttpError, decodeError, encodeError, statusOf } from "../../src/base/net/error-body.js";
import { AHEAD, decodeAhead, encodeAheadAnswer, encodeIntroduction } from "../../src/ca/core/ahead.js";
import {
  type CommitmentAnswer,
  PATH,
  type PartialAnswer,
  type ShareAnswer,
  decodeFrostSignRequest,
  encodePartialAnswer,
  encodeShareAnswer,
} from "../../src/committee/core/api.js";
import { CHAIN_PATH } from "../../src/ca/core/roots/document-paths.js";
import { decodeRevokeRequest, decodeSignedRevocation, encodeIssueAnswer } from "../../src/ca/core/messages.js";
import { ATTESTATION_PATH } from "../../src/attestation/core/paths.js";
import { policyHeaders } from "../../src/attestation/core/policy-news.js";
import { AttestationLogState } from "../../src/attestation/ledger/attestation-log-state.js";
import { policyNewsFor } from "../../src/attestation/ledger/policy-schedule.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { SHARD_PATH } from "../../src/shards/core/paths.js";
import { crlEntries } from "../../src/ca/core/crl.js";
import { coseStatementDigest, evidenceDigest, evidenceDomain, frostDigest } from "../../src/committee/core/evidence.js";
import type { IssuanceLedger } from "../../src/ca/core/issuance-rules.js";
import { type IssuanceTrust, judgeIssuance } from "../../src/ca/core/issuance.js";
import { indexOfIdentity, validatorPreSharedKey } from "../../src/ca/core/pre-shared-key.js";
import { revocationDigest, revocationEntries } from "../../src/ca/core/revocation.js";
import { SessionStore } from "../../src/committee/core/sessions.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import type { Clock } from "../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import { SwarmkeepError } from "../../src/base/runtime/errors.js";
import { COSE_ALG, type GroupAlgorithm, JOIN_METHOD } from "../../src/base/statements/cose.js";
import { sharedKeys } from "../custody/core/shared-key-fixture.js";
import * as certificates from "../ca/core/fixtures.js";
import { type TestFleet, ledgerEvent, registerFleet } from "../ledger/support/events.js";
import type { LedgerEvent } from "../../src/ledger/events.js";
import { decodeX509Certificate } from "../../src/base/encoding/x509/x509.js";
import { createCrossCertificate } from "../../src/base/encoding/x509/x509-root.js";
import {
  type RootHistoryFields,
  encodeHistoryBody,
  encodeRootHistory,
  historyToSign,
} from "../../src/ca/core/roots/root-history.js";
import { toHex0x } from "../../src/base/encoding/hex.js";
import { publicKeyStruct } from "../../src/ledger/points.js";
import { Projection } from "../../src/ledger/projection.js";
import { issuanceLedger } from "../../src/ca/node/issuing/issuing.js";

const { NOW, anchor, chainId, externalAad, facts, meshId, registry, revocations, seed } = certificates;
export const checks = { bls: blstBls, device: nativeSignatures };
export const PERIOD_SECONDS = 86_400;
export const LIFETIME_SECONDS = 3_600;
const HEAD_SECONDS = 900;
const QUOTA = 8;
const GRACE_SECONDS = 7_200;

/** A clock whose sleeps take no time and are recorded. */
export class LeapingClock implements Clock {
  readonly sleeps: number[] = [];
  milliseconds = NOW * 1000;
  now = (): number => this.milliseconds;
  async sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    this.sleeps.push(milliseconds);
    this.milliseconds += milliseconds;
  }
}

/** A validator's deviation from the protocol. `undefined` is an honest validator. */
export type Misbehaviour =
  | "dead"
  | "hangs"
  | "cuts-off"
  | "wrong-partial"
  | "wrong-evidence"
  | "wrong-seat"
  | "wrong-share"
  | "wrong-commitment"
  | "wrong-key"
  | "garbage"
  | "refuses"
  | "ignores-ahead"
  | "omits-news"
  | "overloaded"
  | "busy"
  | "busy-for-ever"
  | "hands-over"
  | "claims-taken"
  | "claims-all-taken"
  | "garbles-signatures"
  | "delta-crl"
  | "older-bundle"
  | "early-bundle"
  | "forged-bundle";

export interface Call {
  readonly path: string;
  readonly body: Uint8Array;
  readonly binding: Uint8Array;
  readonly pskIdentity: string | undefined;
  /** The certificate that the device presented in TLS. */
  readonly certificate?: Uint8Array | undefined;
}

export interface Result {
  readonly headers?: Record<string, string>;
  readonly body: Uint8Array;
}

export class Validator {
  readonly seat: number;
  readonly account: Uint8Array;
  endpoint: string;
  readonly tlsKey: KeyObject;
  readonly spki: Uint8Array;
  readonly pin: Uint8Array;
  misbehaviour: Misbehaviour | undefined;
  /** Whether it refuses a late repeat, as if no other member confirmed it. */
  refusesRepeats = false;
  /** Requested paths in order. */
  readonly calls: string[] = [];
  /** Called before a response is sent. */
  onCall: (call: Call) => void = () => undefined;
  /** Handler of the paths of shards and of attestation, if a test has one. */
  holder: ((call: Call) => Promise<Uint8Array> | Uint8Array) | undefined;
  /** Handler of the paths of joint shards (`test/shards/joint/members.ts`). Without it, the validator lacks them. */
  joint: ((call: Call) => Promise<Uint8Array>) | undefined;
  /** Handler of the paths of anonymous credentials, if a test has one. */
  credentials: ((call: Call) => Promise<Uint8Array>) | undefined;
  /** Handler of renewals through one member (`coordinators.ts`). Without it, the validator refuses them. */
  coordinator: ((call: Call) => Promise<Uint8Array>) | undefined;
  readonly signed = new Map<string, Uint8Array>();
  readonly preSharedKeys = new Map<string, Uint8Array>();
  submitted = 0;
  /** Seconds that it adds to the time that it signs. */
  timeError = 0;
  readonly #mesh: TestMesh;
  readonly #sessions = this.#newSessions();

  #sessionsAhead = this.#newSessions();

  constructor(mesh: TestMesh, seat: number) {
    this.#mesh = mesh;
    this.seat = seat;
    this.account = seed(`account ${seat}`).slice(12);
    this.endpoint = `127.0.0.1:${7_000 + seat}`;
    this.tlsKey = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
    this.spki = spkiOf(this.tlsKey);
    this.pin = new Uint8Array(createHash("sha256").update(this.spki).digest());
  }

  #newSessions(): SessionStore<FrostNonces> {
    return new SessionStore<FrostNonces>({
      randomId: () => new Uint8Array(randomBytes(16)),
      nowMilliseconds: () => Date.now(),
      wipe: (nonces) => nonces.discard(),
    });
  }

  /** Drops its commitments, like a restart. */
  forget(): void {
    this.#sessionsAhead = this.#newSessions();
  }

  /** @throws SwarmkeepError or Refusal, as a validator's route does */
  handle(asked: Call): Result {
    const [path = "", search] = asked.path.split("?");
    const parameter = new URLSearchParams(search).get(AHEAD) ?? undefined;
    const ahead = this.misbehaviour === "ignores-ahead" ? undefined : parameter;
    const call =
      parameter === undefined && path !== CA_PATH.bundle && path !== CA_PATH.crl && path !== CA_PATH.time
        ? asked
        : { ...asked, path };
    this.calls.push(call.path);
    this.onCall(call);
    if (this.misbehaviour === "overloaded" && call.path === CA_PATH.issue) throw overloaded(200);
    if (this.misbehaviour === "busy") throw busy(7);
    if (this.misbehaviour === "busy-for-ever") throw busy(999_999);
    if (this.misbehaviour === "hands-over" && call.path === CA_PATH.issue)
      throw new SwarmkeepError("it waits for the numbers of the committee before", {
        kind: "network",
        code: "counters-pending",
        advice: "Ask again in a moment.",
      });
    if (this.misbehaviour === "garbage") return { body: Uint8Array.of(1, 2, 3) };
    if (this.misbehaviour === "refuses") throw refused("revoked", "device is revoked or held", {});
    if (call.path === CA_PATH.bundle && ahead !== undefined) {
      const bundle = search?.includes("bundle=none") === true ? undefined : this.#bundle();
      const commitments = Array.from({ length: Number(ahead) }, () => this.#commit());
      return { body: encodeIntroduction({ bundle, authority: this.#mesh.ownCertificate(), ahead: commitments }) };
    }
    if (call.path === CA_PATH.bundle) return { body: this.#bundle() };
    if (call.path === CA_PATH.drlHead) return { body: this.#mesh.signedHead() };
    if (call.path.startsWith(CA_PATH.drlProof)) {
      const proof = this.#mesh.proof(call.path);
      if (this.misbehaviour !== "garbles-signatures") return { body: proof, headers: this.#news(call.path) };
      const decoded = decodeDrlProof(proof);
      return { body: encodeDrlProof({ ...decoded, signature: new Uint8Array(decoded.signature.length).fill(7) }) };
    }
    if (call.path === CA_PATH.authority) return { body: this.#mesh.ownCertificate() };
    if (call.path === CA_PATH.link) return { body: this.#mesh.linkCertificate() };
    if (call.path === CA_PATH.crl)
      return { body: this.misbehaviour === "delta-crl" ? this.#mesh.deltaCrl() : this.#mesh.crl() };
    if (call.path.startsWith(ATTESTATION_PATH.appraisalPolicy)) {
      const { appraisal } = this.#mesh;
      if (appraisal !== undefined && call.path.endsWith(hexlify(sha256(appraisal)).slice(2)))
        return { body: appraisal };
      throw refused("unknown-policy", "no fleet has this appraisal policy now");
    }
    if (call.path === CA_PATH.issue) return { body: this.#issue(call, ahead, new URLSearchParams(search)) };
    if (call.path === PATH.frostSign) return { body: this.#frostSign(call.body) };
    if (call.path === CA_PATH.time) {
      const time = Math.floor(this.#mesh.clock.now() / 1000) + this.timeError;
      const device = new URLSearchParams(search).get("device");
      const headers = policyHeaders(device ? policyNewsFor(this.#mesh.projection(), Number(device), time) : undefined);
      return {
        headers,
        body: answerTime(call.body, externalAad, time, (one) => this.#partial(one, sha256(one)).partial),
      };
    }
    if (call.path === CA_PATH.revoke) return { body: this.#revoke(call) };
    if (call.path === CA_PATH.revocations) return { body: this.#submit(call.body) };
    if (path === CHAIN_PATH.chain) throw refused("no-root-document", "there is no chain");
    throw refused("not-found", `nothing is at ${call.path}`, {});
  }

  /** Returns the headers of a revocation proof. */
  #news(path: string): Record<string, string> {
    if (this.misbehaviour === "omits-news") return {};
    const mesh = this.#mesh;
    const time = Math.floor(mesh.clock.now() / 1000) + this.timeError;
    const policy = mesh.appraisal && policyNewsFor(mesh.projection(), Number(/(\d+)\?/.exec(path)?.[1]), time);
    const signed = encodeTimeHeader(externalAad, time, (one) => this.#partial(one, sha256(one)).partial);
    return { ...policyHeaders(policy), [TIME_HEADER]: signed };
  }

  #bundle(): Uint8Array {
    if (this.misbehaviour === "older-bundle") return this.#mesh.bundles[0] as Uint8Array;
    if (this.misbehaviour === "early-bundle") return this.#mesh.earlyBundle;
    if (this.misbehaviour === "forged-bundle") return this.#mesh.forgedBundle;
    return this.#mesh.bundle;
  }

  #issue({ body, binding, pskIdentity }: Call, ahead: string | undefined, query: URLSearchParams): Uint8Array {
    const mesh = this.#mesh;
    const index = pskIdentity === undefined ? undefined : indexOfIdentity(meshId, pskIdentity);
    const device = index === undefined ? undefined : { index, by: "pre-shared-key" as const };
    const now = Math.floor(mesh.clock.now() / 1000);
    const { namingOf, findCode, isUncertified } = mesh;
    const trust = { ...mesh.trust, meshId, namingOf, findCode, isUncertified };
    const channel = { binding, device, takesCommonName: true, takesProfile: true, dropsX509: !query.has("postpone") };
    const judge = (ledger: IssuanceLedger) => judgeIssuance(body, trust, ledger, channel, now, checks);
    const { order, lateness } = judgeAlsoLate(judge, mesh.ledger(body));
    const { message, x509: tbs, algorithm, serial } = order;
    const slot = `${serial.index}/${serial.period}/${serial.k}`;
    const signers = mesh.validators.filter(({ signed }) =>
      Buffer.from(message).equals(signed.get(slot) ?? Buffer.of()),
    );
    if (lateness !== undefined && (this.refusesRepeats || 3 * signers.length <= mesh.validators.length)) throw lateness;
    const earlier = this.signed.get(slot);
    const isTaken = earlier !== undefined && Buffer.compare(earlier, message) !== 0;
    if (this.misbehaviour === "claims-all-taken") throw refused("serial-taken", "k is taken", { next: 0xffff_ffff });
    if (isTaken || this.misbehaviour === "claims-taken")
      throw refused("serial-taken", "k is taken", { next: serial.k + 1 });
    this.signed.set(slot, message);
    const x509 = tbs && this.#commit(tbs);
    const compact =
      algorithm === COSE_ALG.bls ? this.#partial(message, coseStatementDigest(message)) : this.#commit(message);
    if (ahead === undefined) return encodeIssueAnswer({ compact, x509 });
    const messages = [...(algorithm === COSE_ALG.bls ? [] : [message]), ...(tbs === undefined ? [] : [tbs])];
    const shares = (ahead === "" ? [] : decodeAhead(ahead)).map(({ session, commitments }, which) => {
      const taken = this.#sessionsAhead.take(session);
      return taken === undefined ? null : this.#share(messages[which] as Uint8Array, taken.nonces, commitments);
    });
    return encodeAheadAnswer({ answer: { compact, x509 }, shares, next: messages.map(() => this.#commit()) });
  }

  /** Handles the same requests as `handle`, and those of `holder`. */
  async answer(call: Call): Promise<Result> {
    if (this.coordinator !== undefined && call.path === CA_PATH.renew) {
      this.calls.push(call.path);
      return { body: await this.coordinator(call) };
    }
    if (this.credentials !== undefined && call.path.startsWith(ATTESTATION_PATH.credential)) {
      this.calls.push(call.path);
      return { body: await this.credentials(call) };
    }
    const isHolders =
      call.path.startsWith(SHARD_PATH.map) ||
      [SHARD_PATH.shards, ATTESTATION_PATH.verdict, ATTESTATION_PATH.tpmActivation].some((one) => one === call.path);
    // Other misbehaviours are those of `handle`; `partOf` signs wrongly by itself.
    const isJudged = this.misbehaviour === undefined || this.misbehaviour.startsWith("wrong-");
    const handler = call.path.startsWith("/v1/joint-shards/") ? this.joint : isHolders ? this.holder : undefined;
    if (handler === undefined || !isJudged) return this.handle(call);
    this.calls.push(call.path);
    return { body: await handler(call) };
  }

  /** Returns this member's partial signature over a message that it has built itself. */
  partOf(message: Uint8Array): Uint8Array {
    return encodePartialAnswer(this.#partial(message, coseStatementDigest(message)));
  }

  #answerSeat(): number {
    return this.misbehaviour === "wrong-seat" ? (this.seat % this.#mesh.n) + 1 : this.seat;
  }

  #evidence(digest: Uint8Array, part: Uint8Array): Uint8Array {
    const named = this.misbehaviour === "wrong-evidence" ? sha256(digest) : digest;
    const message = evidenceDigest(evidenceDomain({ chainId, meshId, registry }), named, part);
    return new Uint8Array(sign("sha256", message, { key: this.tlsKey, dsaEncoding: "ieee-p1363" }));
  }

  #partial(message: Uint8Array, digest: Uint8Array): PartialAnswer {
    const share = this.#mesh.keys.blsShares.get(this.seat) as Uint8Array;
    const partial = blstBls.sign(share, this.misbehaviour === "wrong-partial" ? sha256(message) : message);
    return { seat: this.#answerSeat(), partial, evidence: this.#evidence(digest, partial) };
  }

  /** Creates a commitment to a message, or in advance if there is none. */
  #commit(message?: Uint8Array): CommitmentAnswer {
    const share = this.#mesh.keys.edShares.get(this.seat) as Uint8Array;
    const nonces = FrostNonces.draw(this.seat, share, (length) => new Uint8Array(randomBytes(length)));
    const session =
      message === undefined
        ? this.#sessionsAhead.open({ message: new Uint8Array(), nonces }, "device")
        : this.#sessions.open({ message, nonces }, "device");
    const { hiding, binding } = nonces.commitment;
    const shown = this.misbehaviour === "wrong-commitment" ? new Uint8Array(32).fill(0xff) : hiding;
    return { seat: this.#answerSeat(), session, hiding: shown, binding };
  }

  #frostSign(body: Uint8Array): Uint8Array {
    const { session, commitments } = decodeFrostSignRequest(body);
    const taken = this.#sessions.take(session);
    if (taken === undefined) throw refused("session-unknown", "no such session", {});
    return encodeShareAnswer(this.#share(taken.message, taken.nonces, commitments));
  }

  #share(message: Uint8Array, nonces: FrostNonces, commitments: readonly NonceCommitment[]): ShareAnswer {
    const share = this.#mesh.keys.edShares.get(this.seat) as Uint8Array;
    const signed = nonces.sign(this.#mesh.keys.ed25519, share, { message, commitments });
    const shown = this.misbehaviour === "wrong-share" ? sha256(signed).fill(0, 31) : signed;
    return {
      seat: this.seat,
      share: shown,
      evidence: this.#evidence(frostDigest(coseStatementDigest(message), commitments), shown),
    };
  }

  #revoke({ body, binding }: Call): Uint8Array {
    const request = decodeRevokeRequest(body);
    if (request.by !== "device") throw refused("not-found", "not here", {});
    const asked = verifyDeviceRevocation(request.request, this.#mesh.trust, checks, "unknown");
    const { index, reason, expiry, channelBinding, subject } = asked;
    if (subject instanceof Uint8Array) expectWithinGrace(subject, GRACE_SECONDS, this.#mesh.clock.now() / 1000);
    if (Buffer.compare(channelBinding, binding) !== 0) throw refused("wrong-channel", "another connection", {});
    const digest = revocationDigest(revocations, revocationEntries([index]), reason, expiry);
    return encodePartialAnswer(this.#partial(digest, digest));
  }

  #submit(body: Uint8Array): Uint8Array {
    const { words, masks, reason, expiry, signature } = decodeSignedRevocation(body);
    const digest = revocationDigest(revocations, { words, masks }, reason, expiry);
    if (!blstBls.verify(this.#mesh.keys.bls.groupKey, digest, signature))
      throw refused("bad-signature", "not signed", {});
    this.submitted += 1;
    if (this.#mesh.used.has(digest.join())) throw refused("already-revoked", "these are revoked already", {});
    this.#mesh.used.add(digest.join());
    for (const [i, word] of words.entries()) {
      for (let bit = 0; bit < 256; bit++) {
        if ((((masks[i] as Uint8Array)[31 - (bit >> 3)] as number) >> (bit & 7)) & 1)
          this.#mesh.revoked.add(256 * word + bit);
      }
    }
    return new Uint8Array();
  }
}

export function spkiOf(privateKey: KeyObject): Uint8Array {
  const pem = privateKey.export({ format: "der", type: "pkcs8" });
  const key = createPrivateKey({ key: pem, format: "der", type: "pkcs8" });
  const jwk = key.export({ format: "jwk" });
  const point = [4, ...Buffer.from(jwk.x as string, "base64url"), ...Buffer.from(jwk.y as string, "base64url")];
  return Uint8Array.from([...Buffer.from("3059301306072a8648ce3d020106082a8648ce3d030107034200", "hex"), ...point]);
}

function busy(retryAfter: number): HttpError {
  return new HttpError("too many requests", {
    kind: "network",
    code: "busy",
    advice: "Wait.",
    status: 429,
    retryAfter,
  });
}

export function refused(code: string, message: string, details: Record<string, number> = {}): SwarmkeepError {
  return new SwarmkeepError(message, { kind: "refused", code, advice: "See the protocol.", details });
}

export class TestMesh {
  readonly n: number;
  keys: ReturnType<typeof sharedKeys>;
  readonly clock: LeapingClock;
  readonly validators: readonly Validator[];
  trust: Omit<typeof certificates.trust, "keys"> & { readonly keys: { bls: Uint8Array; ed25519: Uint8Array } };
  readonly revoked = new Set<number>();
  /** The devices in `revoked` that the CRL lists as held. */
  readonly held = new Set<number>();
  /** Digests that the ledger accepted, each of which is valid once. */
  readonly used = new Set<string>();
  /** Bundles, the oldest first. */
  readonly bundles: Uint8Array[] = [];
  forgedBundle = new Uint8Array();
  /** The bundle before the committee has signed its first list. */
  earlyBundle = new Uint8Array();
  rootFingerprint = new Uint8Array();
  /** Difference between the ledger's period and the actual one. */
  periodOffset = 0;
  /** Devices of the second word that the attestation log holds, as bits. */
  unattested = 0n;
  headNumber = 100;
  #former: FormerKeys | undefined;
  #link: Uint8Array | undefined;
  /** Seconds since 1970 of the last head while the chain is away; otherwise each head is of the present. */
  lastHeadTime: number | undefined;
  /** The lifetime of heads and CRLs. */
  listSeconds = HEAD_SECONDS;
  /** Seats of all requests in order, with or without a response. */
  readonly asked: number[] = [];
  #ownCertificate: { readonly bundle: Uint8Array; readonly certificate: Uint8Array } | undefined;
  offersX509 = true;
  isUncertified = false;
  namingOf: IssuanceTrust["namingOf"];
  findCode: IssuanceTrust["findCode"];
  joinMethods: number = JOIN_METHOD.identityKey | JOIN_METHOD.preSharedKey | JOIN_METHOD.csr;
  /** The appraisal policy of all fleets, encoded. */
  appraisal: Uint8Array | undefined;
  /** When it was set, in seconds since 1970. */
  appraisalSince = NOW;
  maximumLifetime = LIFETIME_SECONDS;
  /** Batches by the hexadecimal digits of their root. */
  readonly #batches = new Map<string, TestFleet>();
  readonly #listedSince = new Map<number, number>();
  readonly #crls = new Map<number, Uint8Array>();
  #root = new Uint8Array();
  #rootSeconds = 0;
  #tick = 1;
  /** Events of a re-key. */
  #succession: readonly LedgerEvent[] = [];

  #validity(): typeof certificates.validity {
    const now = Math.floor(this.clock.now() / 1000);
    return { notBefore: now - 1_000_000, notAfter: now + this.#rootSeconds };
  }

  private constructor(n: number, clock: LeapingClock) {
    this.n = n;
    this.clock = clock;
    this.keys = sharedKeys(n, `device mesh ${n}`);
    this.trust = { ...certificates.trust, keys: { bls: this.keys.bls.groupKey, ed25519: this.keys.ed25519.groupKey } };
    this.validators = Array.from({ length: n }, (_, i) => new Validator(this, i + 1));
  }

  /** @param clock by default, a leaping clock that starts at NOW */
  static async create(n = 4, clock: LeapingClock = new LeapingClock(), rootSeconds = 1_000_000): Promise<TestMesh> {
    const mesh = new TestMesh(n, clock);
    mesh.#rootSeconds = rootSeconds;
    mesh.#root = Uint8Array.from(await certificates.makeRoot(certificates.rootHolder, mesh.#validity()));
    mesh.rootFingerprint = Uint8Array.from(sha256(mesh.#root));
    await mesh.publishBundle();
    const stranger = Uint8Array.from(await certificates.makeRoot(certificates.p256Holder("stranger")));
    mesh.forgedBundle = Uint8Array.from(
      encodeBundle({ root: stranger, crossCertificates: [stranger], committeeList: undefined }),
    );
    return mesh;
  }

  get bundle(): Uint8Array {
    return this.bundles.at(-1) as Uint8Array;
  }

  validator(seat: number): Validator {
    return this.validators[seat - 1] as Validator;
  }

  /** Publishes a bundle with a committee list of a later tick. */
  async publishBundle(endpoint: (validator: Validator) => string = ({ endpoint }) => endpoint): Promise<void> {
    const payload = committeeListPayload({
      generation: 1,
      epoch: 1,
      tick: this.#tick++,
      issued: NOW,
      members: this.#members(this.keys, endpoint),
    });
    const committeeList = encodeCommitteeList(payload, this.groupSign(committeeListToSign(externalAad, payload)));
    const changes = { ...facts, keys: this.trust.keys };
    const cross = await certificates.makeCrossCertificate(this.#root, changes, this.#validity());
    this.bundles.push(encodeBundle({ root: this.#root, crossCertificates: [cross], committeeList }));
    this.earlyBundle = Uint8Array.from(
      encodeBundle({ root: this.#root, crossCertificates: [cross], committeeList: undefined }),
    );
  }

  /** Continues with new shares of the first group keys, and returns the new epoch. */
  rotate(): number {
    const epoch = ++this.#tick;
    this.keys = sharedKeys(this.n, `device mesh ${this.n}`, undefined, epoch);
    const members = this.#members(this.keys, ({ endpoint }) => endpoint);
    const issued = Math.floor(this.clock.now() / 1000);
    const payload = committeeListPayload({ generation: 1, epoch, tick: this.#tick++, issued, members });
    const committeeList = encodeCommitteeList(payload, this.groupSign(committeeListToSign(externalAad, payload)));
    this.bundles.push(encodeBundle({ ...decodeBundle(this.bundle), committeeList }));
    return epoch;
  }

  /**
   * Returns a bundle from before a resharing. The group keys are the same, but the members had other shares, whose keys
   * are in the list.
   */
  async resharedBundle(issued = NOW, epoch = 1): Promise<Uint8Array> {
    const before = sharedKeys(this.n, `device mesh ${this.n} before a resharing`);
    const members = this.#members(before, ({ endpoint }) => endpoint);
    const payload = committeeListPayload({ generation: 1, epoch, tick: this.#tick++, issued, members });
    const committeeList = encodeCommitteeList(payload, this.groupSign(committeeListToSign(externalAad, payload)));
    return encodeBundle({ ...decodeBundle(this.bundle), committeeList });
  }

  /**
   * Returns a bundle in which the root CA certifies keys of a second generation without the old keys' signature, and
   * that certificate's SHA-256.
   */
  async recoveredBundle(): Promise<readonly [bundle: Uint8Array, fingerprint: Uint8Array]> {
    const others = sharedKeys(this.n, `recovered mesh ${this.n}`);
    const keys = { bls: others.bls.groupKey, ed25519: others.ed25519.groupKey };
    const make = (changes: object): Promise<Uint8Array> =>
      certificates.makeCrossCertificate(this.#root, { ...facts, ...changes }, this.#validity());
    const crossCertificates = [await make({ keys: this.trust.keys }), await make({ keys, generation: 2 })];
    const newest = crossCertificates[1] as Uint8Array;
    return [encodeBundle({ root: this.#root, crossCertificates, committeeList: undefined }), sha256(newest)];
  }

  /**
   * Returns a bundle after a re-key at the current time, complete or without one of its parts. Its committee list is of
   * `tick`.
   */
  async rekeyedBundle(tick: number, without?: "list" | "link"): Promise<Uint8Array> {
    const others = sharedKeys(this.n, `second keys of mesh ${this.n}`);
    const keys = { bls: others.bls.groupKey, ed25519: others.ed25519.groupKey };
    const crossCertificates = [
      await certificates.makeCrossCertificate(this.#root, { ...facts, keys: this.trust.keys }, this.#validity()),
      await certificates.makeCrossCertificate(this.#root, { ...facts, keys, generation: 2 }, this.#validity()),
    ];
    const terms = { generation: 2, ceremony: 2, ...keys, since: Math.floor(this.clock.now() / 1000) };
    const link = { ...terms, signature: this.groupSign(successionDigest(terms, externalAad)) };
    const members = this.#members(others, ({ endpoint }) => endpoint);
    const payload = committeeListPayload({ generation: 2, epoch: 2, tick, issued: terms.since, members });
    const signature = this.groupSign(committeeListToSign(externalAad, payload), others);
    return encodeBundle({
      root: this.#root,
      crossCertificates,
      committeeList: without === "list" ? undefined : encodeCommitteeList(payload, signature),
      successions: without === "link" ? undefined : [link],
    });
  }

  /** Continues under another certificate of the root. */
  async changeRoot(
    step: RootHistoryFields["steps"][number],
    { sign }: certificates.Holder,
    overlapUntil = 0,
  ): Promise<void> {
    const before = decodeBundle(this.bundle);
    const formerCross = overlapUntil === 0 ? null : (before.crossCertificates[0] as Uint8Array);
    const body = encodeHistoryBody({
      generation: 1,
      sequence: 3,
      steps: [step],
      earlier: [],
      overlapUntil,
      formerCross,
    });
    const rootHistory = encodeRootHistory(body, this.signByEd25519(historyToSign(body, this.#root, externalAad)));
    const root = step.certificate;
    const terms = { ...decodeX509Certificate(root, "root"), root, facts: { ...facts, keys: this.trust.keys }, sign };
    this.bundles.push(
      encodeBundle({ ...before, rootHistory, crossCertificates: [await createCrossCertificate(terms)] }),
    );
  }

  /** Continues with the keys of `recoveredBundle` and their committee list, and returns the fingerprint to confirm. */
  async recover(): Promise<Uint8Array> {
    const [bundle, fingerprint] = await this.recoveredBundle();
    this.keys = sharedKeys(this.n, `recovered mesh ${this.n}`);
    const keys = { bls: this.keys.bls.groupKey, ed25519: this.keys.ed25519.groupKey };
    this.trust = { ...this.trust, generation: 2, keys };
    const members = this.#members(this.keys, ({ endpoint }) => endpoint);
    const payload = committeeListPayload({ generation: 2, epoch: 2, tick: this.#tick++, issued: NOW, members });
    const committeeList = encodeCommitteeList(payload, this.groupSign(committeeListToSign(externalAad, payload)));
    this.bundles.push(encodeBundle({ ...decodeBundle(bundle), committeeList }));
    this.nextHead();
    return fingerprint;
  }

  /** Continues with the keys of `rekeyedBundle`. */
  async rekey(): Promise<void> {
    this.bundles.push(await this.rekeyedBundle(this.#tick++));
    const { bls, ed25519 } = this.trust.keys;
    const since = decodeBundle(this.bundle).successions?.[0]?.since as number;
    this.#former = { generation: 1, keys: { bls, ed25519 }, since };
    this.#succession = [
      ledgerEvent("groupKeys", "OfficeTaken", {
        generation: 1n,
        blsKey: publicKeyStruct(bls),
        edKey: toHex0x(ed25519),
      }),
      ledgerEvent("generations", "KeysSucceeded", { generation: 2n, since: Math.floor(this.clock.now() / 1000) }),
    ];
    this.keys = sharedKeys(this.n, `second keys of mesh ${this.n}`);
    const keys = { bls: this.keys.bls.groupKey, ed25519: this.keys.ed25519.groupKey };
    this.trust = { ...this.trust, generation: 2, keys };
    this.nextHead();
  }

  /**
   * The ledger of a validator that checks a request. Batches of one test may overlap: the request identifies its batch.
   */
  ledger(body: Uint8Array): IssuanceLedger {
    const { request } = decodeRequest(body);
    const batch =
      request.kind === REQUEST_KIND.enrol
        ? this.#batches.get(Buffer.from(request.enrolment.root).toString("hex"))
        : [...this.#batches.values()].find(({ base, count }) => request.index >= base && request.index < base + count);
    const timestamp = Math.floor(this.clock.now() / 1000) + this.periodOffset * PERIOD_SECONDS;
    const ledger = issuanceLedger(this.projection(batch), { number: 1, timestamp });
    return { ...ledger, isRevoked: (index) => this.revoked.has(index) || ledger.isRevoked(index) };
  }

  /** Returns the ledger's state with one batch, by default the newest one. */
  projection(batch: TestFleet | undefined = [...this.#batches.values()].at(-1)): Projection {
    const projection = new Projection().register(AttestationLogState);
    const parameters = { certificatePeriodSeconds: BigInt(PERIOD_SECONDS), headLifetimeSeconds: BigInt(HEAD_SECONDS) };
    projection.apply(ledgerEvent("anchor", "GenesisAccepted", { parameters }));
    for (const event of this.#succession) projection.apply(event);
    if (batch !== undefined) {
      const policy = {
        scopes: ["geo:u33"],
        maximumLifetime: this.maximumLifetime,
        // A fleet with a higher quota is not eligible for X.509, since one revoked device would fill the revocation list.
        quota: this.offersX509 ? QUOTA : 10_000,
        joinMethods: this.joinMethods,
        graceSeconds: GRACE_SECONDS,
      };
      registerFleet(projection, { ...batch, policy });
    }
    if (this.appraisal !== undefined) {
      const args = { fleetId: 1n, digest: hexlify(sha256(this.appraisal)), policy: hexlify(this.appraisal) };
      projection.apply(
        ledgerEvent("attestations", "PolicyChanged", { ...args, term: 1n, time: BigInt(this.appraisalSince) }),
      );
      const entries = solidityPacked(["uint32", "uint256"], [1, this.unattested]);
      projection.apply(ledgerEvent("attestations", "AttestationHeld", { entries }));
    }
    return projection;
  }

  #members(keys: TestMesh["keys"], endpoint: (validator: Validator) => string) {
    return this.validators.map((validator) => ({
      seat: validator.seat,
      account: validator.account,
      endpoint: endpoint(validator),
      tlsPin: validator.pin,
      scope: "geo:u33",
      blsKey: keys.bls.verificationKeys.get(validator.seat) as Uint8Array,
      ed25519Key: keys.ed25519.verificationKeys.get(validator.seat) as Uint8Array,
    }));
  }

  /** Continues with a later revocation head. */
  nextHead(): void {
    this.headNumber++;
    this.clock.milliseconds += 1_000;
  }

  /** Returns the BLS signature that t members would create. */
  groupSign(message: Uint8Array, { blsShares, bls } = this.keys): Uint8Array {
    const seats = [...blsShares].slice(0, bls.t);
    return combinePartials(
      seats.map(([seat, share]) => ({ seat, signature: blstBls.sign(share, message) })),
      blstBls,
    );
  }

  /** Returns the Ed25519 signature that t members would create by FROST. */
  signByEd25519(message: Uint8Array): Uint8Array {
    const { ed25519, edShares } = this.keys;
    const random = (length: number): Uint8Array => new Uint8Array(randomBytes(length));
    const nonces = [...edShares]
      .slice(0, ed25519.t)
      .map(([seat, share]) => ({ share, nonces: FrostNonces.draw(seat, share, random) }));
    const session = { message, commitments: nonces.map(({ nonces: { commitment } }) => commitment) };
    const shares = nonces.map(
      ({ share, nonces: own }) => [own.commitment.seat, own.sign(ed25519, share, session)] as const,
    );
    return aggregateShares(ed25519, session, new Map(shares));
  }

  #head(): { head: DrlHead; signature: Uint8Array; tree: ReturnType<typeof certificates.drlTree> } {
    const tree = certificates.drlTree(1_000, [...this.revoked]);
    const issued = this.lastHeadTime ?? Math.floor(this.clock.now() / 1000);
    const number = this.headNumber;
    const head = {
      number,
      root: tree.root(),
      words: tree.words,
      issued,
      expires: issued + this.listSeconds,
      blockNumber: 7,
    };
    return { head, signature: this.groupSign(drlHeadToSign(COSE_ALG.bls, head, { revocations, externalAad })), tree };
  }

  get authority() {
    return { meshId, keys: this.trust.keys, crlUrl: undefined };
  }

  /** Returns the mesh's own X.509 certificate. */
  ownCertificate(): Uint8Array {
    const { bundle } = this;
    if (this.#ownCertificate?.bundle === bundle) return this.#ownCertificate.certificate;
    const tbs = authorityToSign(decodeBundle(bundle).crossCertificates.at(-1) as Uint8Array);
    const certificate = signedBySwarm(tbs, this.signByEd25519(tbs));
    this.#ownCertificate = { bundle, certificate };
    return certificate;
  }

  /** Returns the link certificate of the last re-key. */
  linkCertificate(): Uint8Array {
    if (this.#former === undefined) throw refused("no-head", "there is no link certificate");
    const tbs = linkToSign(this.ownCertificate(), this.#former);
    return (this.#link ??= signedBySwarm(tbs, this.signByEd25519(tbs)));
  }

  /** Returns a validator's X.509 certificate. */
  memberCertificate({ account, spki }: Validator): Uint8Array {
    const now = Math.floor(this.clock.now() / 1000);
    const key = readSubjectPublicKeyInfo(new DerReader(spki, "key"));
    const fields = certificates.memberFields({ account, key, notBefore: now, expires: now + LIFETIME_SECONDS });
    const tbs = memberCertificateToSign(fields, meshAuthority(this.authority));
    return signedBySwarm(tbs, this.signByEd25519(tbs));
  }

  /** Returns a valid delta CRL, with only the changes since the previous list. */
  deltaCrl(): Uint8Array {
    const issued = Math.floor(this.clock.now() / 1000);
    const number = this.headNumber;
    const fields = { number, base: number - 1, thisUpdate: issued, nextUpdate: issued + this.listSeconds, entries: [] };
    const tbs = crlToSign(fields, meshAuthority(this.authority));
    return signedBySwarm(tbs, this.signByEd25519(tbs));
  }

  /**
   * The certificate revocation list of the newest head, with the serial numbers of all devices revoked before its first
   * request.
   */
  crl(): Uint8Array {
    const known = this.#crls.get(this.headNumber);
    if (known !== undefined) return known;
    const issued = Math.floor(this.clock.now() / 1000);
    const times = { certificatePeriodSeconds: PERIOD_SECONDS, headLifetimeSeconds: HEAD_SECONDS };
    for (const index of this.revoked) if (!this.#listedSince.has(index)) this.#listedSince.set(index, issued);
    const listed = [...this.revoked]
      .sort((a, b) => a - b)
      .map((index) => ({
        index,
        since: this.#listedSince.get(index) as number,
        held: this.held.has(index),
        maximumLifetime: LIFETIME_SECONDS,
        quota: QUOTA,
      }));
    const entries = crlEntries(meshId, listed, issued, times);
    const fields = {
      number: this.headNumber,
      base: undefined,
      thisUpdate: issued,
      nextUpdate: issued + this.listSeconds,
    };
    const tbs = crlToSign({ ...fields, entries }, meshAuthority(this.authority));
    const list = signedBySwarm(tbs, this.signByEd25519(tbs));
    this.#crls.set(this.headNumber, list);
    return list;
  }

  /** Makes the validators serve another list for the same head, with the devices that are revoked now. */
  signCrlAgain(): void {
    this.#crls.delete(this.headNumber);
  }

  signedHead(): Uint8Array {
    const { head, signature } = this.#head();
    return encodeSignedDrlHead({ head, bls: signature, ed25519: null });
  }

  proof(path: string): Uint8Array {
    const index = Number(/(\d+)\?/.exec(path)?.[1]);
    const { head, signature, tree } = this.#head();
    const algorithm: GroupAlgorithm = path.endsWith("ed25519") ? COSE_ALG.eddsa : COSE_ALG.bls;
    const signed =
      algorithm === COSE_ALG.bls
        ? signature
        : this.signByEd25519(drlHeadToSign(algorithm, head, { revocations, externalAad }));
    return encodeDrlProof({ head, algorithm, signature: signed, ...tree.prove(drlPosition(index).position) });
  }

  /** Creates a batch of three devices from `base` on, with this device in the middle. */
  provision(secret: DeviceSecret, changes: Partial<Provisioning> = {}, base = 256): Provisioning {
    const index = base + 1;
    const salt = seed("salt");
    const key = manifestKeyOf(secret);
    const others = [base, base + 2].map((other) =>
      manifestLeaf({ index: other, salt, key: certificates.ed25519Holder(`device ${other}`).key, deviceClass: 0 }),
    );
    const own = manifestLeaf({ index, salt, key, deviceClass: 1 });
    const tree = new ManifestTree(Buffer.concat([others[0] as Uint8Array, own, others[1] as Uint8Array]));
    const manifestRoot = tree.root();
    this.addBatch(manifestRoot, base);
    return {
      meshId,
      chainId,
      anchor,
      rootFingerprint: this.rootFingerprint,
      validators: [],
      periodSeconds: PERIOD_SECONDS,
      lifetimeSeconds: LIFETIME_SECONDS,
      scope: "geo:u33d",
      joinMethod: secret.kind === "key" ? "identity-key" : "pre-shared-key",
      index,
      enrolment: {
        fleetId: 1,
        batch: 0,
        root: manifestRoot,
        base,
        count: 3,
        salt,
        key,
        deviceClass: 1,
        path: tree.path(1),
      },
      ...changes,
    };
  }

  /** Registers a batch of three devices. */
  addBatch(manifestRoot: Uint8Array, base: number): void {
    this.#batches.set(Buffer.from(manifestRoot).toString("hex"), {
      fleetId: 1,
      batch: 0,
      manifestRoot,
      base,
      count: 3,
    });
  }

  /** Gives the device's key to the validators, by its identity in TLS. */
  sharePreSharedKey(identity: string, preSharedKey: Uint8Array): void {
    for (const validator of this.validators) {
      validator.preSharedKeys.set(identity, validatorPreSharedKey(preSharedKey, meshId, validator.account));
    }
  }

  /** A network in memory. Errors are encoded and decoded like in HTTP. */
  readonly transport: Transport = (endpoint, trust) => {
    const binding = new Uint8Array(randomBytes(32));
    return {
      close: () => undefined,
      request: async ({ path, body, signal }) => {
        const validator = this.validators.find((one) => one.endpoint === endpoint);
        if (validator !== undefined) this.asked.push(validator.seat);
        if (validator === undefined || validator.misbehaviour === "dead") throw away(endpoint);
        expectTrusted(validator, trust);
        if (validator.misbehaviour === "hangs") return hang(signal);
        const bytes = typeof body === "function" ? await body(binding) : (body ?? new Uint8Array());
        const pskIdentity = trust.kind === "psk" ? trust.identity : undefined;
        try {
          const answer = await validator.answer({ path, body: bytes, binding, pskIdentity });
          if (validator.misbehaviour === "cuts-off") throw away(endpoint);
          const serverKey = trust.kind === "psk" ? undefined : validator.spki;
          return { status: 200, ...answer, channelBinding: binding, serverKey };
        } catch (error) {
          throw onTheWire(error);
        }
      },
    };
  };
}

function expectTrusted(validator: Validator, trust: Trust): void {
  const isKnown =
    trust.kind === "unverified" ||
    (trust.kind === "pin"
      ? validator.misbehaviour !== "wrong-key" && Buffer.compare(trust.pin, validator.pin) === 0
      : Buffer.compare(validator.preSharedKeys.get(trust.identity) ?? new Uint8Array(), trust.key) === 0);
  if (!isKnown) {
    throw new SwarmkeepError(`${validator.endpoint} has a TLS key that does not match the pin`, {
      kind: "refused",
      code: trust.kind === "psk" ? "psk-refused" : "wrong-key",
      advice: "Do not connect.",
    });
  }
}

function away(endpoint: string): SwarmkeepError {
  return new SwarmkeepError(`${endpoint} refuses connections`, {
    kind: "network",
    code: "connection-refused",
    advice: "Check that the server runs.",
  });
}

function hang(signal: AbortSignal | undefined): Promise<never> {
  return new Promise((_, reject) => {
    signal?.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
  });
}

function onTheWire(error: unknown): unknown {
  const typed =
    error instanceof Refusal
      ? new SwarmkeepError(error.message, { kind: "refused", code: error.code, advice: "See the protocol." })
      : error;
  if (!(typed instanceof SwarmkeepError) || (typed.kind === "network" && !(typed instanceof HttpError))) return typed;
  const retryAfter = typed instanceof HttpError ? typed.retryAfter : undefined;
  return decodeError(statusOf(typed), retryAfter, encodeError(typed));
}
