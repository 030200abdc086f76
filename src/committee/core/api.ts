/**
 * Paths and bodies of the committee's routes (docs/protocol/http.md, section 1): deterministic CBOR with strict
 * decoders. Messages between members are in `member-messages.ts`.
 */
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, entry, list, map, text, tuple, uint, uint64 } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { type ContractStatement, STATEMENTS, isApprovable } from "../../base/statements/eip712.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";

/** Paths of the committee's routes. Other components, such as the CA, list theirs in their own `core/paths.ts`. */
export const PATH = {
  status: "/v1/status",
  statement: "/v1/statement",
  frostSign: "/v1/frost/sign",
  /** Member-to-member routes; see `member-messages.ts`. */
  /** Takes one vote. Only members of Swarmkeep 0.7.0 send votes there. */
  vote: "/v1/vote",
  votes: "/v1/votes",
  frostCommit: "/v1/frost/commit",
  /** One-round FROST; see `frost-batch.ts`. */
  frostBatch: "/v1/frost/batch",
  /** Share repair; see `repair.ts`. */
  repairCommit: "/v1/repair/commit",
  repairConfirm: "/v1/repair/confirm",
  repairPart: "/v1/repair/part",
  repairSum: "/v1/repair/sum",
  /** Claims or queries an instance lease; see `instance-lease.ts`. */
  instanceLease: "/v1/presence",
  /** Routes on which candidates answer probes; see `probe.ts`. */
  probeEcho: "/v1/probe/echo",
  probeWork: "/v1/probe/work",
} as const;

const SMALL: CborLimits = { maximumLength: 16_384, maximumDepth: 4 };
const seat = uint(MAXIMUM_COMMITTEE);

/** State of a validator and of its view of the ledger. */
export interface Status {
  /** The validator's clock, in seconds since 1970. */
  readonly time: number;
  readonly finalisedBlock: number;
  /** Timestamp of `finalisedBlock`. */
  readonly blockTime: number;
  readonly certificatePeriodSeconds: number;
  /** Generation of the group keys; 0 until the first keys exist. */
  readonly generation: number;
  readonly epoch: number;
  /** The validator's seat; 0 if it is not a member. */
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

export const readStatus = tuple<Status>({
  time: uint(),
  finalisedBlock: uint(),
  blockTime: uint(),
  certificatePeriodSeconds: uint(),
  generation: uint(),
  epoch: uint(),
  seat,
  headNumber: uint(),
});

export function statusItems(status: Status): number[] {
  return STATUS_FIELDS.map((name) => status[name]);
}

export function encodeStatus(status: Status): Uint8Array {
  return encodeCbor(statusItems(status));
}

/** Decodes a CBOR-encoded `Status`. @throws Refusal `malformed`, like every decoder here */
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

export const readPartial = tuple<PartialAnswer>({ seat, partial: bytes(96), evidence: bytes(64) });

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
  /** The member's TLS-key signature over the share; see `PartialAnswer.evidence`. */
  readonly evidence: Uint8Array;
}

export const readShare = tuple<ShareAnswer>({ seat, share: bytes(32), evidence: bytes(64) });

export function encodeShareAnswer({ seat, share, evidence }: ShareAnswer): Uint8Array {
  return encodeCbor([seat, share, evidence]);
}

export function decodeShareAnswer(encoded: Uint8Array): ShareAnswer {
  return readShare(decodeCbor(encoded, "share", SMALL), "share");
}

/**
 * A statement that members sign if their operators approved it (docs/protocol/certificates.md, section 4): its name,
 * and its fields in the order of its type.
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
  name: entry(1, text("a statement that operators can approve", isApprovable)),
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
