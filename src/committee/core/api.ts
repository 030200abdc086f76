/**
 * Bodies of a validator's HTTP interface (docs/protocol.md, section 9): deterministic CBOR with strict decoders. Also
 * contains the paths for clients and servers. Messages between members are in `member-messages.ts`.
 */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import {
  type Reader,
  bytes,
  entry,
  expectAscending,
  list,
  map,
  optional,
  text,
  tuple,
  uint,
  uint64,
} from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { type ContractStatement, STATEMENTS, isForContract } from "../../base/statements/eip712.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";

export const PATH = {
  status: "/v1/status",
  bundle: "/v1/bundle",
  drlHead: "/v1/drl/head",
  drlProof: "/v1/drl/proof",
  issue: "/v1/issue",
  frostSign: "/v1/frost/sign",
  revoke: "/v1/revoke",
  revocations: "/v1/revocations",
  statement: "/v1/statement",
  candidacy: "/v1/candidacy",
  attestation: "/v1/attestation",
  /** Activates the attestation key of a TPM (src/attestation/evidence/tpm/activation.ts). */
  tpmActivation: "/v1/attestation/tpm",
  /** With the SHA-256 of a fleet's current appraisal policy in hexadecimal digits: the policy. */
  appraisalPolicy: "/v1/attestation/policy",
  attestationLeaves: "/v1/attestation/leaves",
  /** With a root in hexadecimal digits, and `from`: a page of deadlines (src/attestation/core/attestation-deadlines.ts). */
  attestationDeadlines: "/v1/attestation/deadlines",
  /** Anonymous credentials (src/attestation/core/anonymous/messages.ts); the last three are for members. */
  credential: "/v1/credential",
  credentialClaims: "/v1/credential/claims",
  credentialPeriod: "/v1/credential/period",
  credentialContribution: "/v1/credential/contribution",
  credentialKey: "/v1/credential/key",
  credentialDealings: "/v1/credential/dealings",
  preSharedKeys: "/v1/psk",
  enrolmentCodes: "/v1/codes",
  hostNames: "/v1/host-names",
  log: "/v1/log",
  logEntries: "/v1/log/entries",
  /** Shards (src/shards/core/messages.ts). */
  shardMap: "/v1/shard-map",
  shardMapSign: "/v1/shard-map/sign",
  shards: "/v1/shards",
  shardsSigned: "/v1/shards/signed",
  shardDelivery: "/v1/shards/deliver",
  shardSample: "/v1/shards/sample",
  /** Keys in shares (src/custody/core/requests.ts). */
  custodyRun: "/v1/custody/run",
  custodyFinish: "/v1/custody/finish",
  custodyCommit: "/v1/custody/commit",
  custodySign: "/v1/custody/sign",
  custodyBegin: "/v1/custody/begin",
  custodyMultiply: "/v1/custody/multiply",
  custodyBlinded: "/v1/custody/blinded",
  custodyEvaluate: "/v1/custody/evaluate",
  custodyMessage: "/v1/custody/message",
  custodyPartial: "/v1/custody/partial",
  custodyStatus: "/v1/custody/status",
  custodyBeacon: "/v1/custody/beacon",
  custodyDelete: "/v1/custody/delete",
  custodyChange: "/v1/custody/change",
  custodyReport: "/v1/custody/report",
  custodyRecord: "/v1/custody/record",
  custodyApprove: "/v1/custody/approve",
  custodyAudit: "/v1/custody/audit",
  custodySubkeys: "/v1/custody/subkeys",
  /** Requests in the name of others (src/custody/core/order.ts). */
  custodyGranted: "/v1/custody/granted",
  custodyCoordinate: "/v1/custody/coordinate",
  custodyOrdered: "/v1/custody/ordered",
  /** Answered by members in office (src/custody/core/directory.ts). */
  custodyDirectory: "/v1/custody/directory",
  /** Also answered by members in office (src/custody/core/audit-anchor.ts). */
  custodyAnchor: "/v1/custody/anchor",
  /** Between members (src/committee/core/member-messages.ts). */
  vote: "/v1/vote",
  votes: "/v1/votes",
  /** src/attestation/core/attestation-batches.ts. */
  attestationPending: "/v1/attestation/pending",
  attestationBatch: "/v1/attestation/batch",
  /** src/attestation/core/verdict-check.ts. */
  verdictCheck: "/v1/attestation/check",
  frostCommit: "/v1/frost/commit",
  counters: "/v1/counters",
  frostResult: "/v1/frost/result",
  /** src/ca/core/acme/acme.ts. */
  acmeChallenge: "/v1/acme/challenge",
  acmeOpening: "/v1/acme/opening",
  acmePlace: "/v1/acme/place",
  /** src/committee/core/repair.ts. */
  repairCommit: "/v1/repair/commit",
  repairPart: "/v1/repair/part",
  repairSum: "/v1/repair/sum",
  /** src/committee/core/instance-lease.ts. */
  instanceLease: "/v1/presence",
  /** Of candidates (src/committee/core/probe.ts). */
  probeEcho: "/v1/probe/echo",
  probeWork: "/v1/probe/work",
  /** For TLS software: files in DER. */
  authority: "/x509/mesh.crt",
  crl: "/crl/mesh.crl",
  deltaCrl: "/crl/mesh-delta.crl",
} as const;

const SMALL: CborLimits = { maximumLength: 16_384, maximumDepth: 4 };
const LARGE: CborLimits = { maximumLength: 1 << 20, maximumDepth: 4 };
const seat = uint(MAXIMUM_COMMITTEE);
const U32 = 0xffff_ffff;

/** State of a validator and of its view of the ledger. */
export interface Status {
  /** Its clock, seconds since 1970. */
  readonly time: number;
  readonly finalisedBlock: number;
  /** Time of that block. */
  readonly blockTime: number;
  readonly certificatePeriodSeconds: number;
  /** 0 before the first. */
  readonly generation: number;
  readonly epoch: number;
  /** 0 if it has none. */
  readonly seat: number;
  /** Number of the newest head, 0 before the first. */
  readonly headNumber: number;
}

const STATUS_FIELDS = [
  "time",
  "finalisedBlock",
  "blockTime",
  "certificatePeriodSeconds",
  "generation",
  "epoch",
  "seat",
  "headNumber",
] as const;

const readStatus = tuple<Status>({
  time: uint(),
  finalisedBlock: uint(),
  blockTime: uint(),
  certificatePeriodSeconds: uint(),
  generation: uint(),
  epoch: uint(),
  seat,
  headNumber: uint(),
});

export function encodeStatus(status: Status): Uint8Array {
  return encodeCbor(STATUS_FIELDS.map((name) => status[name]));
}

/** @throws Refusal `malformed`, like every decoder here */
export function decodeStatus(encoded: Uint8Array): Status {
  return readStatus(decodeCbor(encoded, "status", SMALL), "status");
}

/** A member's part of a BLS swarm signature. */
export interface PartialAnswer {
  readonly seat: number;
  /** 96 bytes. */
  readonly partial: Uint8Array;
  /** ES256 by the member's registered TLS key over PartialEvidence, 64 bytes: identifies the signer. */
  readonly evidence: Uint8Array;
}

const readPartial = tuple<PartialAnswer>({ seat, partial: bytes(96), evidence: bytes(64) });

export function encodePartialAnswer({ seat, partial, evidence }: PartialAnswer): Uint8Array {
  return encodeCbor([seat, partial, evidence]);
}

export function decodePartialAnswer(encoded: Uint8Array): PartialAnswer {
  return readPartial(decodeCbor(encoded, "partial", SMALL), "partial");
}

/** Round one of FROST: the session, and commitments to nonces that exist only in that member's memory. */
export interface CommitmentAnswer {
  readonly seat: number;
  /** 16 bytes. */
  readonly session: Uint8Array;
  readonly hiding: Uint8Array;
  readonly binding: Uint8Array;
}

export const readCommitment = tuple<CommitmentAnswer>({
  seat,
  session: bytes(16),
  hiding: bytes(32),
  binding: bytes(32),
});

export function encodeCommitmentAnswer({ seat, session, hiding, binding }: CommitmentAnswer): Uint8Array {
  return encodeCbor([seat, session, hiding, binding]);
}

export function decodeCommitmentAnswer(encoded: Uint8Array): CommitmentAnswer {
  return readCommitment(decodeCbor(encoded, "commitment", SMALL), "commitment");
}

/** Response to a certificate request: a part of the compact form, and of the X.509 form if it was requested. */
export interface IssueAnswer {
  readonly compact: PartialAnswer | CommitmentAnswer;
  readonly x509: CommitmentAnswer | undefined;
}

const readCompact: Reader<PartialAnswer | CommitmentAnswer> = (value, field) =>
  Array.isArray(value) && value.length === 3 ? readPartial(value, field) : readCommitment(value, field);
const readIssueAnswer = tuple({ compact: readCompact, x509: readCommitment });

/** Without an X.509 form only the compact part. */
export function encodeIssueAnswer({ compact, x509 }: IssueAnswer): Uint8Array {
  const part = (answer: PartialAnswer | CommitmentAnswer): CborValue =>
    "partial" in answer
      ? [answer.seat, answer.partial, answer.evidence]
      : [answer.seat, answer.session, answer.hiding, answer.binding];
  return encodeCbor(x509 === undefined ? part(compact) : [part(compact), part(x509)]);
}

/** @param hasX509 whether the X.509 form was requested */
export function decodeIssueAnswer(encoded: Uint8Array, hasX509: boolean): IssueAnswer {
  const value = decodeCbor(encoded, "issueAnswer", SMALL);
  if (hasX509) return readIssueAnswer(value, "issueAnswer");
  return { compact: readCompact(value, "issueAnswer"), x509: undefined };
}

/** Round two of FROST: the session, and the commitments of all signers. */
export interface FrostSignRequest {
  readonly session: Uint8Array;
  readonly commitments: readonly { readonly seat: number; readonly hiding: Uint8Array; readonly binding: Uint8Array }[];
}

export const readFrostSign = tuple<FrostSignRequest>({
  session: bytes(16),
  commitments: list(tuple({ seat, hiding: bytes(32), binding: bytes(32) }), 1, MAXIMUM_COMMITTEE),
});

export function encodeFrostSignRequest({ session, commitments }: FrostSignRequest): Uint8Array {
  return encodeCbor([session, commitments.map(({ seat, hiding, binding }) => [seat, hiding, binding])]);
}

export function decodeFrostSignRequest(encoded: Uint8Array): FrostSignRequest {
  return readFrostSign(decodeCbor(encoded, "frostSign", SMALL), "frostSign");
}

/** A member's signature share of FROST. */
export interface ShareAnswer {
  readonly seat: number;
  /** 32 bytes. */
  readonly share: Uint8Array;
  /** As in `PartialAnswer`, over the share. */
  readonly evidence: Uint8Array;
}

export const readShare = tuple<ShareAnswer>({ seat, share: bytes(32), evidence: bytes(64) });

export function encodeShareAnswer({ seat, share, evidence }: ShareAnswer): Uint8Array {
  return encodeCbor([seat, share, evidence]);
}

export function decodeShareAnswer(encoded: Uint8Array): ShareAnswer {
  return readShare(decodeCbor(encoded, "share", SMALL), "share");
}

/** Maximum number of devices in one revocation request. */
export const MAXIMUM_REVOKED_AT_ONCE = 1_024;

/** A revocation request by the fleet's registrar (RevocationRequest, section 2.1) or by the device itself (COSE). */
export type RevokeRequest =
  | {
      readonly by: "registrar";
      /** Ascending. */
      readonly indexes: readonly number[];
      readonly reason: number;
      readonly expiry: number;
      /** secp256k1, r | s | v, 65 bytes. */
      readonly signature: Uint8Array;
    }
  | { readonly by: "device"; readonly request: Uint8Array }
  /** An ACME client's signed request (section 23.4), and the expiry that its validator chose. */
  | { readonly by: "server"; readonly request: Uint8Array; readonly expiry: number };

const readRevoke = map({
  registrar: optional(
    1,
    tuple({
      indexes: list(uint(), 1, MAXIMUM_REVOKED_AT_ONCE),
      reason: uint(0xff),
      expiry: uint(),
      signature: bytes(65),
    }),
  ),
  device: optional(2, bytes(1, 8_192)),
  server: optional(3, tuple({ request: bytes(1, 10_000), expiry: uint() })),
});

export function encodeRevokeRequest(request: RevokeRequest): Uint8Array {
  if (request.by === "device") return encodeCbor(new Map([[2, request.request]]));
  if (request.by === "server") return encodeCbor(new Map([[3, [request.request, request.expiry]]]));
  const { indexes, reason, expiry, signature } = request;
  return encodeCbor(new Map([[1, [indexes, reason, expiry, signature]]]));
}

export function decodeRevokeRequest(encoded: Uint8Array): RevokeRequest {
  const { registrar, device, server } = readRevoke(decodeCbor(encoded, "revoke", SMALL), "revoke");
  if ([registrar, device, server].filter((one) => one !== undefined).length !== 1) {
    throw malformed("revoke", "must have one of the keys 1 (registrar), 2 (device) and 3 (server)");
  }
  if (registrar !== undefined) {
    expectAscending(registrar.indexes, "revoke.registrar.indexes");
    return { by: "registrar", ...registrar };
  }
  if (device !== undefined) return { by: "device", request: device };
  return { by: "server", ...(server as NonNullable<typeof server>) };
}

/** A revocation for the ledger: words and masks of the bitmap, signed by the swarm. */
export interface SignedRevocation {
  /** Ascending. */
  readonly words: readonly number[];
  /** One for each word, 32 bytes, big-endian. */
  readonly masks: readonly Uint8Array[];
  readonly reason: number;
  readonly expiry: number;
  /** 96 bytes. */
  readonly signature: Uint8Array;
}

const readSignedRevocation = tuple<SignedRevocation>({
  words: list(uint(U32), 1, MAXIMUM_REVOKED_AT_ONCE),
  masks: list(bytes(32), 1, MAXIMUM_REVOKED_AT_ONCE),
  reason: uint(0xff),
  expiry: uint(),
  signature: bytes(96),
});

export function encodeSignedRevocation(revocation: SignedRevocation): Uint8Array {
  const { words, masks, reason, expiry, signature } = revocation;
  return encodeCbor([words, masks, reason, expiry, signature]);
}

export function decodeSignedRevocation(encoded: Uint8Array): SignedRevocation {
  const revocation = readSignedRevocation(decodeCbor(encoded, "revocation", LARGE), "revocation");
  expectAscending(revocation.words, "revocation.words");
  if (revocation.words.length !== revocation.masks.length)
    throw malformed("revocation.masks", "must have one entry for each word");
  return revocation;
}

/**
 * A statement that members sign if their operators approved it (section 8): its name, and its fields in the order of
 * its type.
 */
export interface StatementRequest {
  readonly name: ContractStatement;
  readonly values: Readonly<Record<string, Uint8Array | bigint>>;
}

function fieldsOf(name: ContractStatement): { readonly name: string; readonly read: Reader<Uint8Array | bigint> }[] {
  return STATEMENTS[name].split(",").map((field) => {
    const [type, label] = field.split(" ") as [string, string];
    if (type === "address") return { name: label, read: bytes(20) };
    return { name: label, read: type === "bytes32" ? bytes(32) : uint64 };
  });
}

const readStatement = map({
  name: entry(1, text("a statement for one contract", isForContract)),
  values: entry(2, (value: CborValue, field: string) => {
    if (Array.isArray(value)) return value as readonly CborValue[];
    throw malformed(field, "must be an array");
  }),
});

export function encodeStatementRequest({ name, values }: StatementRequest): Uint8Array {
  const fields = fieldsOf(name).map(({ name: label }) => values[label] as Uint8Array | bigint);
  return encodeCbor(
    new Map<number, CborValue>([
      [1, name],
      [2, fields],
    ]),
  );
}

export function decodeStatementRequest(encoded: Uint8Array): StatementRequest {
  const { name, values } = readStatement(decodeCbor(encoded, "statement", SMALL), "statement");
  const fields = fieldsOf(name as ContractStatement);
  if (values.length !== fields.length) throw malformed("statement.values", `must have ${fields.length} items`);
  return {
    name: name as ContractStatement,
    values: Object.fromEntries(
      fields.map(({ name: label, read }, i) => [label, read(values[i] as CborValue, `statement.values.${label}`)]),
    ),
  };
}

/** Maximum number of keys in one request. */
export const MAXIMUM_PRE_SHARED_KEYS = 16_384;

/** One validator's keys for devices of a fleet, from the fleet's registrar. */
export interface PreSharedKeys {
  readonly fleetId: number;
  readonly expiry: number;
  /** Ascending by index; keys for this validator (`validatorPreSharedKey`), 32 bytes. */
  readonly keys: readonly { readonly index: number; readonly key: Uint8Array }[];
  /** By the registrar's account over PreSharedKeys, 65 bytes. */
  readonly signature: Uint8Array;
}

const readKeys = list(tuple({ index: uint(), key: bytes(32) }), 1, MAXIMUM_PRE_SHARED_KEYS);
const readPreSharedKeys = tuple<PreSharedKeys>({
  fleetId: uint(),
  expiry: uint(),
  keys: readKeys,
  signature: bytes(65),
});

/** Encodes the signed part: its keccak256 is `keysHash` of the statement PreSharedKeys. */
export function encodeKeyList(keys: PreSharedKeys["keys"]): Uint8Array {
  return encodeCbor(keys.map(({ index, key }) => [index, key]));
}

export function encodePreSharedKeys({ fleetId, expiry, keys, signature }: PreSharedKeys): Uint8Array {
  return encodeCbor([fleetId, expiry, keys.map(({ index, key }) => [index, key]), signature]);
}

export function decodePreSharedKeys(encoded: Uint8Array): PreSharedKeys {
  const message = readPreSharedKeys(decodeCbor(encoded, "preSharedKeys", LARGE), "preSharedKeys");
  expectAscending(
    message.keys.map(({ index }) => index),
    "preSharedKeys.keys",
  );
  return message;
}
