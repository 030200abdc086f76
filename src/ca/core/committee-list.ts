/**
 * The committee-signed list of the committee, by which devices find and authenticate validators without reading the
 * ledger (docs/protocol/certificates.md, section 1). It is a deterministic function of a block, so all members sign the
 * same bytes.
 */
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { COSE_ALG, COSE_TYP } from "../../base/statements/cose.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { isScope } from "../../base/statements/scope.js";
import type { CertificateTrust } from "./certificate.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../base/encoding/cose.js";
import { bytes, entry, list, map, text, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../base/encoding/signatures.js";
import { checkGeneration } from "../../committee/core/succession.js";

export interface CommitteeMember {
  /** 1 to n; also the Shamir index of its shares. */
  readonly seat: number;
  /** 20 bytes. */
  readonly account: Uint8Array;
  /** `host:port`, or empty if the ledger has no valid one. */
  readonly endpoint: string;
  /** The SHA-256 digest of the member's TLS public key (SPKI). */
  readonly tlsPin: Uint8Array;
  /** Location of the validator, or empty. */
  readonly scope: string;
  /** The public key of the member's BLS share (G1, 48 bytes), used to verify partial signatures. */
  readonly blsKey: Uint8Array;
  /** The public key of the member's Ed25519 share, 32 bytes. */
  readonly ed25519Key: Uint8Array;
}

export interface CommitteeList {
  readonly generation: number;
  readonly epoch: number;
  /** Tick for which the list was made. A list with a higher tick replaces one with a lower. */
  readonly tick: number;
  /** Seconds since 1970. */
  readonly issued: number;
  /** The members, sorted by seat number. */
  readonly members: readonly CommitteeMember[];
}

/** The size limit allows for 32 members of 500 bytes, with a margin. */
export const COMMITTEE_LIST_LIMITS: CborLimits = { maximumLength: 24_576, maximumDepth: 3 };
const KIND = { typ: COSE_TYP.committeeList, algorithm: COSE_ALG.bls } as const;
const KEY = { generation: 1, epoch: 2, tick: 3, issued: 4, members: 5 } as const;

const HOST_AND_PORT = /^(?:\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9.-]+):[0-9]{1,5}$/;
const MAXIMUM_ENDPOINT_LENGTH = 255;

/**
 * Returns the endpoint or scope for the list. Invalid values on the ledger become empty: otherwise a member could make
 * the whole list unreadable by registering an invalid one.
 * @example
 * ```ts
 * listedEndpoint("validator.example:7443"); // => "validator.example:7443"
 * ```
 */
export function listedEndpoint(registered: string): string {
  const usable = utf8ToBytes(registered).length <= MAXIMUM_ENDPOINT_LENGTH && HOST_AND_PORT.test(registered);
  return usable ? registered : "";
}

/**
 * Returns a member's registered scope for the committee list. An invalid scope becomes empty, since it would make the
 * whole list unreadable.
 * @example
 * ```ts
 * listedScope("not a scope"); // => ""
 * ```
 */
export function listedScope(registered: string): string {
  return isScope(registered) ? registered : "";
}

const readMember = tuple<CommitteeMember>({
  seat: uint(MAXIMUM_COMMITTEE),
  account: bytes(20),
  endpoint: text("`host:port` or nothing", (endpoint) => endpoint === listedEndpoint(endpoint)),
  tlsPin: bytes(32),
  scope: text("a scope or nothing", (scope) => scope === listedScope(scope)),
  blsKey: bytes(48),
  ed25519Key: bytes(32),
});

const readList = map<CommitteeList>({
  generation: entry(KEY.generation, uint()),
  epoch: entry(KEY.epoch, uint()),
  tick: entry(KEY.tick, uint()),
  issued: entry(KEY.issued, uint()),
  members: entry(KEY.members, list(readMember, 1, MAXIMUM_COMMITTEE)),
});

/**
 * The payload that members sign. Endpoints and scopes must come from `listedEndpoint` and `listedScope`.
 * @example
 * ```ts
 * const payload = committeeListPayload(committee);
 * decodeCommitteeList(encodeCommitteeList(payload, new Uint8Array(96))).members.length; // => 4
 * ```
 */
export function committeeListPayload({ generation, epoch, tick, issued, members }: CommitteeList): Uint8Array {
  const rows = members.map(({ seat, account, endpoint, tlsPin, scope, blsKey, ed25519Key }) => [
    seat,
    account,
    listedEndpoint(endpoint),
    tlsPin,
    listedScope(scope),
    blsKey,
    ed25519Key,
  ]);
  return encodeCbor(
    new Map<number, number | typeof rows>([
      [KEY.generation, generation],
      [KEY.epoch, epoch],
      [KEY.tick, tick],
      [KEY.issued, issued],
      [KEY.members, rows],
    ]),
  );
}

/**
 * Returns the bytes that the committee signs for a committee list.
 * @example
 * ```ts
 * const payload = committeeListPayload(committee);
 * const signature = signByBls(committeeListToSign(trust.externalAad, payload));
 * verifyCommitteeList(encodeCommitteeList(payload, signature), trust, nobleBls).epoch; // => 1
 * ```
 */
export function committeeListToSign(externalAad: Uint8Array, payload: Uint8Array): Uint8Array {
  return bytesToSign(KIND, externalAad, payload);
}

/**
 * Encodes a committee list's payload and signature as COSE_Sign1.
 * @example
 * ```ts
 * const payload = committeeListPayload(committee);
 * decodeCommitteeList(encodeCommitteeList(payload, new Uint8Array(96))).payload; // => payload
 * ```
 */
export function encodeCommitteeList(payload: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeSignedObject({ ...KIND, payload, signature });
}

/**
 * Decodes without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * decodeCommitteeList(committeeList).tick; // => 1
 * ```
 */
export function decodeCommitteeList(
  encoded: Uint8Array,
): CommitteeList & { readonly payload: Uint8Array; readonly signature: Uint8Array } {
  const { payload, signature } = decodeSignedObject(
    encoded,
    "committeeList",
    COSE_TYP.committeeList,
    [COSE_ALG.bls],
    COMMITTEE_LIST_LIMITS,
  );
  const committee = readList(decodeCbor(payload, "committeeList", COMMITTEE_LIST_LIMITS), "committeeList");
  for (const [position, { seat }] of committee.members.entries()) {
    const before = committee.members[position - 1]?.seat ?? 0;
    if (seat <= before) {
      throw malformed(`committeeList.members[${position}].seat`, `is ${seat}, which does not follow seat ${before}`);
    }
  }
  return { ...committee, payload, signature };
}

/**
 * Decodes a committee list and verifies it against the trusted group keys.
 * @throws Refusal `malformed`, `wrong-kind`, `generation-old`, `generation-unknown` or `bad-signature`
 * @example
 * ```ts
 * verifyCommitteeList(committeeList, trust, nobleBls).members[0].seat; // => 1
 * ```
 */
export function verifyCommitteeList(encoded: Uint8Array, trust: CertificateTrust, bls: SwarmSignatures): CommitteeList {
  const { payload, signature, ...committee } = decodeCommitteeList(encoded);
  checkGeneration(committee.generation, trust.generation);
  if (!bls.verify(trust.keys.bls, committeeListToSign(trust.externalAad, payload), signature)) {
    throw new Refusal(
      "bad-signature",
      "the committee list is not signed by the group key of this mesh, chain and contract",
    );
  }
  return committee;
}
