import * as ahead from "../../../src/ca/core/ahead.js";
import { encodeFactoryPage, decodeFactoryPage } from "../../../src/ca/core/names/factory-keys.js";
import * as acmeCredential from "../../../src/acme/core/credential.js";
import * as acmeRecords from "../../../src/acme/core/records.js";
import * as acme from "../../../src/acme/core/acme.js";
import * as attestation from "../../../src/attestation/core/attestation-batches.js";
import * as caMessages from "../../../src/ca/core/messages.js";
import {
  SIGNS,
  type StatusReport,
  decodeStatusReport,
  encodeStatusReport,
} from "../../../src/committee/core/condition.js";
import * as api from "../../../src/committee/core/api.js";
import { decodeCoapMessage, encodeCoapMessage } from "../../../src/coap/messages.js";
import {
  type DeadlineWord,
  decodeDeadlineWords,
  encodeDeadlineWords,
} from "../../../src/attestation/core/attestation-deadlines.js";
import {
  type VerdictCheck,
  decodeVerdictCheck,
  encodeVerdictCheck,
} from "../../../src/attestation/core/verdict-check.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import {
  type EnrolmentCodes,
  decodeEnrolmentCodes,
  encodeEnrolmentCodes,
} from "../../../src/ca/core/enrolment-codes.js";
import * as firstBoot from "../../../src/ca/core/first-boot-batch.js";
import * as tightening from "../../../src/ca/core/tightening.js";
import * as revoked from "../../../src/ca/core/revoked-certificates.js";
import { type EstRequest, decodeEstRequest, encodeEstRequest } from "../../../src/est/core/est-request.js";
import { decodeHostNameRule, encodeHostNameRule } from "../../../src/ca/core/names/host-name-rule.js";
import * as serials from "../../../src/ca/core/names/device-page.js";
import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import * as batch from "../../../src/committee/core/frost-batch.js";
import * as member from "../../../src/committee/core/member-messages.js";
import * as probe from "../../../src/committee/core/probe.js";
import * as repair from "../../../src/committee/core/repair.js";
import {
  type ShownLease,
  type SignedLease,
  decodeLease,
  decodeLeaseAnswer,
  encodeLease,
  encodeLeaseAnswer,
} from "../../../src/committee/core/instance-lease.js";
import { type Report, decodeReport, encodeReport } from "../../../src/committee/core/measurement-round.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";
import * as small from "../../../src/ca/core/small-device.js";
import { type RenewalAnswer, decodeRenewalAnswer, encodeRenewalAnswer } from "../../../src/ca/core/relayed-renewal.js";

const word = new Uint8Array(32).fill(7);
const [partial, evidence] = [new Uint8Array(96).fill(1), new Uint8Array(64).fill(2)];
const key32 = new Uint8Array(32);
const commitment = { seat: 1, session: new Uint8Array(16), hiding: key32, binding: key32 };

const order: repair.RepairRequest = { ceremony: 3, late: 2, helpers: [1, 3, 4], nonce: new Uint8Array(16) };
const parts = { g1: [new Uint8Array(48), new Uint8Array(48).fill(1)], ed25519: [key32, word] };
const lease = encodeLease(
  { account: new Uint8Array(20), number: 5, nonce: new Uint8Array(16), isClaim: true },
  word,
  () => evidence,
);

function target<T>(
  name: string,
  values: readonly T[],
  encode: (value: T) => Uint8Array,
  decode: (bytes: Uint8Array) => T,
): FuzzTarget {
  return fuzzTarget(name, values.map(encode), decode, encode);
}

/** Decoders of messages to and between validators, with valid inputs. */
export const protocolTargets: readonly FuzzTarget[] = [
  target(
    "decodeStatus",
    [
      {
        time: 1,
        finalisedBlock: 2,
        blockTime: 3,
        certificatePeriodSeconds: 4,
        generation: 5,
        epoch: 6,
        seat: 7,
        headNumber: 8,
      },
    ],
    api.encodeStatus,
    api.decodeStatus,
  ),
  target<StatusReport>(
    "decodeStatusReport",
    [{}, { nodes: { total: 4, needed: 3, voting: 3, isHalted: false, missing: ["west"] } }].map((more) => ({
      ...api.decodeStatus(Uint8Array.of(0x88, 1, 2, 3, 4, 5, 6, 7, 8)),
      condition: { ...SIGNS, isAble: true },
      ...more,
    })),
    ({ condition, nodes, ...status }) => encodeStatusReport(status, condition, nodes),
    decodeStatusReport,
  ),
  target<attestation.PendingPage>(
    "decodePendingPage",
    [
      { payloads: [word, key32], next: 7 },
      { payloads: [word, key32], next: null, signatures: [null, new Uint8Array(96)] },
      { payloads: [], next: null },
    ],
    attestation.encodePendingPage,
    attestation.decodePendingPage,
  ),
  target<attestation.BatchProposal>(
    "decodeBatchProposal",
    [{ number: 3, previousHead: word, policyBlock: 9, payloads: [word, key32] }],
    attestation.encodeBatchProposal,
    attestation.decodeBatchProposal,
  ),
  target<readonly DeadlineWord[]>(
    "decodeDeadlineWords",
    [[], [{ word: 3, fleetId: 1, term: 2, deadlines: new Uint8Array(1_024), issued: new Uint8Array(1_024) }]],
    encodeDeadlineWords,
    (bytes) => decodeDeadlineWords(bytes),
  ),
  target<VerdictCheck>(
    "decodeVerdictCheck",
    [
      {
        index: 257,
        key: { type: KEY_TYPE.ed25519, bytes: word },
        kind: 6,
        evidence,
        policy: word,
        head: {
          head: { number: 1, root: word, words: 2, issued: 3, expires: 4, blockNumber: 5 },
          bls: partial,
          ed25519: null,
        },
      },
    ],
    encodeVerdictCheck,
    decodeVerdictCheck,
  ),
  target<attestation.BatchAnswer>(
    "decodeBatchAnswer",
    [{ part: { seat: 1, partial, evidence } }, { unknown: [0, 5] }],
    attestation.encodeBatchAnswer,
    attestation.decodeBatchAnswer,
  ),
  target<readonly Uint8Array[]>(
    "decodeBatchContent",
    [[word, key32]],
    attestation.encodeBatchContent,
    attestation.decodeBatchContent,
  ),
  target(
    "decodeHostNameRule",
    [
      {
        fleetId: 3,
        issued: 1_800_000_000,
        allowed: ["lamp-*.local"],
        dropsOthers: true,
        signature: new Uint8Array(65),
      },
      { fleetId: 3, issued: 1_800_000_000, allowed: [], dropsOthers: false, signature: new Uint8Array(65) },
      {
        fleetId: 3,
        issued: 1,
        allowed: [],
        dropsOthers: false,
        signature: new Uint8Array(65),
        patterns: ["{index}.a"],
      },
    ],
    encodeHostNameRule,
    decodeHostNameRule,
  ),
  target(
    "decodeDevicePage",
    [{ fleetId: 3, issued: 1_800_000_000, page: 4, values: ["", "SN-17"], signature: new Uint8Array(65) }],
    serials.encodeDevicePage,
    serials.decodeDevicePage,
  ),
  target("decodeDevicePages", [[word]], (pages: readonly Uint8Array[]) => encodeCbor(pages), serials.decodeDevicePages),
  target(
    "decodeFactoryPage",
    [
      {
        fleetId: 3,
        issued: 1_800_000_000,
        page: 4,
        deviceClass: 0,
        scope: "grp:city",
        certifies: 1,
        needsLabel: false,
        keyHashes: [null, word],
        signature: new Uint8Array(65),
      },
    ],
    encodeFactoryPage,
    decodeFactoryPage,
  ),
  target("decodeProbe", [{ epoch: 3, challenge: word }], probe.encodeProbe, probe.decodeProbe),
  target("decodeEcho", [word], probe.encodeEcho, probe.decodeEcho),
  target<probe.ProbeAnswer>(
    "decodeProbeAnswer",
    [{ work: word, signatures: Array.from({ length: 8 }, () => evidence) }],
    probe.encodeProbeAnswer,
    probe.decodeProbeAnswer,
  ),
  target<Report>(
    "decodeReport",
    [
      {
        epoch: 3,
        sample: { first: 64, sampled: 7 },
        qualities: [0, 15, 7],
        participation: [1, 2, 3, 4],
        salt: word,
      },
    ],
    encodeReport,
    decodeReport,
  ),
  target("decodePartialAnswer", [{ seat: 1, partial, evidence }], api.encodePartialAnswer, api.decodePartialAnswer),
  target(
    "decodeCommitmentAnswer",
    [{ seat: 1, session: new Uint8Array(16), hiding: word, binding: word }],
    api.encodeCommitmentAnswer,
    api.decodeCommitmentAnswer,
  ),
  target(
    "decodeFrostSignRequest",
    [{ session: new Uint8Array(16), commitments: [1, 2, 3].map((seat) => ({ seat, hiding: word, binding: word })) }],
    api.encodeFrostSignRequest,
    api.decodeFrostSignRequest,
  ),
  target("decodeShareAnswer", [{ seat: 1, share: word, evidence }], api.encodeShareAnswer, api.decodeShareAnswer),
  target<caMessages.RevokeRequest>(
    "decodeRevokeRequest",
    [
      { by: "registrar", indexes: [1, 500], reason: 1, expiry: 9, signature: new Uint8Array(65) },
      { by: "device", request: word },
      { by: "server", request: word, expiry: 9 },
    ],
    caMessages.encodeRevokeRequest,
    caMessages.decodeRevokeRequest,
  ),
  target(
    "decodeSignedRevocation",
    [{ words: [1, 9], masks: [word, word], reason: 1, expiry: 9, signature: partial }],
    caMessages.encodeSignedRevocation,
    caMessages.decodeSignedRevocation,
  ),
  target<api.StatementRequest>(
    "decodeStatementRequest",
    [{ name: "Admission", values: { account: new Uint8Array(20), operator: word, expiry: 9n } }],
    api.encodeStatementRequest,
    api.decodeStatementRequest,
  ),
  target<readonly caMessages.KeyCount[]>(
    "decodeKeyCounts",
    [[{ base: 256, all: 3, addressed: 2 }]],
    caMessages.encodeKeyCounts,
    caMessages.decodeKeyCounts,
  ),
  target<caMessages.PreSharedKeys>(
    "decodePreSharedKeys",
    [
      { fleetId: 1, expiry: 9, keys: [{ index: 1, key: word }], signature: new Uint8Array(65) },
      {
        fleetId: 1,
        expiry: 9,
        keys: [{ index: 1, key: word }],
        signature: new Uint8Array(65),
        recipient: new Uint8Array(20),
      },
    ],
    caMessages.encodePreSharedKeys,
    caMessages.decodePreSharedKeys,
  ),
  target<EnrolmentCodes>(
    "decodeEnrolmentCodes",
    [
      {
        fleetId: 1,
        expiry: 9,
        codes: [{ index: 1, codeHash: word, keyHash: word, deviceClass: 2, scope: "grp:city" }],
        signature: new Uint8Array(65),
      },
    ],
    encodeEnrolmentCodes,
    decodeEnrolmentCodes,
  ),
  target<tightening.TighteningRequest>(
    "decodeTighteningRequest",
    [{ fleetId: 1, manifestRoot: word, signature: new Uint8Array(65) }],
    tightening.encodeTighteningRequest,
    tightening.decodeTighteningRequest,
  ),
  target<tightening.Tightening>(
    "decodeTightening",
    [{ fleetId: 1, manifestRoot: word, generation: 2, signature: new Uint8Array(96) }],
    tightening.encodeTightening,
    tightening.decodeTightening,
  ),
  target<boolean>("decodeIsTightened", [true, false], encodeCbor, tightening.decodeIsTightened),
  target<firstBoot.FirstBootProof>(
    "decodeFirstBootProof",
    [{ base: 256, salt: word, deviceClass: 2, path: word }],
    firstBoot.encodeFirstBootProof,
    firstBoot.decodeFirstBootProof,
  ),
  target<revoked.RevokedCertificate[]>(
    "decodeRevokedCertificates",
    [
      [],
      [{ generation: 1, serial: new Uint8Array(16), index: 7, revoked: 9, until: 99, signature: new Uint8Array(64) }],
    ],
    revoked.encodeRevokedCertificates,
    revoked.decodeRevokedCertificates,
  ),
  target<revoked.CertificateRevocationRequest>(
    "decodeCertificateRevocationRequest",
    [{ revoked: 9, request: word }],
    revoked.encodeCertificateRevocationRequest,
    revoked.decodeCertificateRevocationRequest,
  ),
  target<EstRequest>(
    "decodeEstRequest",
    [
      { period: 1, k: 0, notBefore: 9, csr: word },
      { period: 1, k: 0, notBefore: 9, csr: word, certificate: partial },
      { period: 1, k: 0, notBefore: 9, csr: word, certificate: partial, handshake: word },
      { period: 1, k: 0, notBefore: 9, csr: word, code: { index: 7, characters: "abc" } },
    ],
    encodeEstRequest,
    decodeEstRequest,
  ),
  target<acme.AcmeAccount>(
    "decodeAcmeAccount",
    [
      { credential: word, key: '{"crv":"Ed25519"}' },
      { credential: word, key: "{}", proof: new Uint8Array(64) },
    ],
    acme.encodeAcmeAccount,
    acme.decodeAcmeAccount,
  ),
  target<acmeCredential.AcmeKeyId>(
    "decodeAcmeKeyId",
    [{ credential: word, capsule: new Uint8Array(48), signature: new Uint8Array(64) }],
    acmeCredential.encodeAcmeKeyId,
    acmeCredential.decodeAcmeKeyId,
  ),
  target<acmeCredential.AcmeOpening>(
    "decodeAcmeOpening",
    [{ seat: 2, capsule: new Uint8Array(48) }],
    acmeCredential.encodeAcmeOpening,
    acmeCredential.decodeAcmeOpening,
  ),
  target<acme.AcmeChallenge>(
    "decodeAcmeChallenge",
    [{ account: word, name: "shop.example", type: "dns-01", token: "CiEmX2aDqt9Wselq-qXDig" }],
    acme.encodeAcmeChallenge,
    acme.decodeAcmeChallenge,
  ),
  target<acme.AcmeOrder>(
    "decodeAcmeOrder",
    [{ period: 1, k: 0, notBefore: 9, account: word, request: word, expires: 99 }],
    acme.encodeAcmeOrder,
    acme.decodeAcmeOrder,
  ),
  target<acmeRecords.AccountRecord>(
    "decodeAccountRecord",
    [{ account: word, contact: ["mailto:a@b.example"], requests: [{ position: 0, request: word, proof: null }] }],
    acmeRecords.encodeAccountRecord,
    acmeRecords.decodeAccountRecord,
  ),
  target<acmeRecords.CertificateRecord>(
    "decodeCertificateRecord",
    [{ fleetId: 1, certificate: word, order: word }],
    acmeRecords.encodeCertificateRecord,
    acmeRecords.decodeCertificateRecord,
  ),
  target<acmeRecords.RecordExchange>(
    "decodeRecordExchange",
    [{ kind: 1, epoch: 9, name: word, records: [word] }],
    acmeRecords.encodeRecordExchange,
    acmeRecords.decodeRecordExchange,
  ),
  target<Uint8Array[]>("decodeRecordList", [[word]], acmeRecords.encodeRecordList, acmeRecords.decodeRecordList),
  target<acmeRecords.HandoverRequest>(
    "decodeHandoverRequest",
    [{ kind: 2, ceremony: 9, digests: new Uint8Array(4_096), after: word }],
    acmeRecords.encodeHandoverRequest,
    acmeRecords.decodeHandoverRequest,
  ),
  target<acmeRecords.HandoverPage>(
    "decodeHandoverPage",
    [{ records: [word], next: word, known: 3 }],
    acmeRecords.encodeHandoverPage,
    acmeRecords.decodeHandoverPage,
  ),
  target<member.Vote>(
    "decodeVote",
    [{ kind: 1, number: 9, seat: 1, partial, evidence }],
    (vote) => member.encodeVotes([vote]).subarray(1),
    member.decodeVote,
  ),
  target<member.Vote[]>(
    "decodeVotes",
    [([1, 3] as const).map((kind) => ({ kind, number: 9, seat: 1, partial, evidence }))],
    member.encodeVotes,
    member.decodeVotes,
  ),
  target<member.VoteReceipt[]>("decodeVoteReceipts", [[true, false, partial]], member.encodeVoteReceipts, (encoded) =>
    member.decodeVoteReceipts(encoded, 3),
  ),
  target<member.FrostCommitRequest>(
    "decodeFrostCommitRequest",
    [undefined, new Uint8Array(40)].map((request) => ({
      kind: 1,
      number: 9,
      seat: 2,
      request,
    })),
    member.encodeFrostCommitRequest,
    member.decodeFrostCommitRequest,
  ),
  target<batch.FrostBatch>(
    "decodeFrostBatch",
    [undefined, new Uint8Array(40)].map((request) => {
      const signing = { session: new Uint8Array(16), commitments: [{ seat: 1, hiding: word, binding: word }] };
      return { seat: 2, wanted: 8, orders: [{ kind: 6, number: 1, request, signing }] };
    }),
    batch.encodeFrostBatch,
    batch.decodeFrostBatch,
  ),
  target<batch.BatchAnswer>(
    "decodeBatchAnswer",
    [{ outcomes: [word, "revoked"], next: [{ seat: 1, session: new Uint8Array(16), hiding: word, binding: word }] }],
    batch.encodeBatchAnswer,
    batch.decodeBatchAnswer,
  ),
  target<RenewalAnswer>(
    "decodeRenewalAnswer",
    [{ epoch: 3, partials: [{ seat: 1, signature: partial }], signatures: [evidence] }],
    encodeRenewalAnswer,
    decodeRenewalAnswer,
  ),
  target<small.FinishedAnswer>(
    "decodeFinishedAnswer",
    [{ period: 9, k: 1, compact: evidence, x509: partial, epoch: 3, issuer: "ed25519", rootSequence: null }],
    small.encodeFinishedAnswer,
    small.decodeFinishedAnswer,
  ),
  target<small.ForwardedRequest>(
    "decodeForwardedRequest",
    [{ request: partial, period: 9, notBefore: 1_800_000_000, digest: word }],
    small.encodeForwardedRequest,
    small.decodeForwardedRequest,
  ),
  target<member.FrostResult>(
    "decodeFrostResult",
    [{ kind: 1, number: 9, signature: new Uint8Array(64) }],
    member.encodeFrostResult,
    member.decodeFrostResult,
  ),
  target<member.MemberRequest>(
    "decodeMemberRequest",
    [{ account: new Uint8Array(20), period: 1, k: 0, notBefore: 1, expires: 2 }],
    member.encodeMemberRequest,
    member.decodeMemberRequest,
  ),
  target<caMessages.IssueAnswer>(
    "decodeIssueAnswer",
    [
      { compact: { seat: 1, partial, evidence }, x509: commitment },
      { compact: commitment, x509: commitment },
    ],
    caMessages.encodeIssueAnswer,
    (bytes) => caMessages.decodeIssueAnswer(bytes, true),
  ),
  target<caMessages.IssueAnswer>(
    "decodeIssueAnswer",
    [
      { compact: { seat: 1, partial, evidence }, x509: undefined },
      { compact: commitment, x509: undefined },
    ],
    caMessages.encodeIssueAnswer,
    (bytes) => caMessages.decodeIssueAnswer(bytes, false),
  ),
  fuzzTarget(
    "decodeIntroduction",
    [ahead.encodeIntroduction({ bundle: word, authority: undefined, ahead: [commitment] })],
    ahead.decodeIntroduction,
    ahead.encodeIntroduction,
  ),
  target<ReturnType<typeof ahead.decodeAhead>>(
    "decodeAhead",
    [[{ session: new Uint8Array(16), commitments: [{ seat: 1, hiding: word, binding: key32 }] }]],
    (value) => new Uint8Array(Buffer.from(ahead.encodeAhead(value), "base64url")),
    (bytes) => ahead.decodeAhead(Buffer.from(bytes).toString("base64url")),
  ),
  fuzzTarget(
    "decodeAheadAnswer",
    [
      ahead.encodeAheadAnswer({
        answer: { compact: { seat: 1, partial, evidence }, x509: commitment },
        shares: [{ seat: 1, share: word, evidence }, null],
        next: [commitment],
      }),
    ],
    (bytes) => ahead.decodeAheadAnswer(bytes, true),
  ),
  fuzzTarget(
    "decodeLease",
    [lease],
    (bytes) => decodeLease(bytes, word),
    ({ account, number, nonce, isClaim, signature }: SignedLease) =>
      encodeLease({ account, number, nonce, isClaim }, word, () => signature),
  ),
  target<ShownLease | null>(
    "decodeLeaseAnswer",
    [{ encoded: lease, tlsKey: new Uint8Array(91) }, null],
    encodeLeaseAnswer,
    decodeLeaseAnswer,
  ),
  target<repair.RepairRequest>("decodeRepairRequest", [order], repair.encodeRepairRequest, repair.decodeRepairRequest),
  target("decodePartCommitments", [parts], repair.encodePartCommitments, repair.decodePartCommitments),
  target<repair.SumRequest>(
    "decodeSumRequest",
    [{ order, commitments: [parts, parts] }],
    repair.encodeSumRequest,
    repair.decodeSumRequest,
  ),
  target(
    "decodeCoapMessage",
    [
      {
        type: 0,
        code: 2,
        id: 7,
        token: word.slice(28),
        options: [
          [11, word],
          [292, word.slice(30)],
        ],
        payload: word,
      },
    ],
    encodeCoapMessage,
    decodeCoapMessage,
  ),
  target("decodeSharePair", [{ g1: word, ed25519: key32 }], repair.encodeSharePair, repair.decodeSharePair),
];
