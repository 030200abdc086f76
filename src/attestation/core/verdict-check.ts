/**
 * The request with which a member asks a peer to appraise evidence, so that their verdicts can be compared
 * (docs/protocol/attestation.md, section 9).
 */
import { MAXIMUM_ATTESTATION_LENGTH, MAXIMUM_EVIDENCE_LENGTH, MAXIMUM_POLICY_LENGTH } from "./attestation-request.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type DeviceKey, coseKey, readCoseKey } from "../../base/encoding/cose-key.js";
import { type SignedDrlHead, decodeSignedDrlHead, encodeSignedDrlHead } from "../../ca/core/drl.js";
import { bytes, extendedTuple, uint } from "../../base/encoding/reader.js";

/** The inputs from which an attestation record is computed. */
export interface VerdictCheck {
  readonly index: number;
  readonly key: DeviceKey;
  readonly kind: number;
  readonly evidence: Uint8Array;
  readonly policy: Uint8Array;
  readonly head: SignedDrlHead;
  /** The sender's revision of the appraisal rules. Members of Swarmkeep 0.7.0 apply revision 1 without it. */
  readonly revision?: number | undefined;
}

const LIMITS: CborLimits = { maximumLength: MAXIMUM_ATTESTATION_LENGTH, maximumDepth: 2 };
const readCheck = extendedTuple(
  {
    index: uint(),
    key: readCoseKey,
    kind: uint(0xff),
    evidence: bytes(1, MAXIMUM_EVIDENCE_LENGTH),
    policy: bytes(1, MAXIMUM_POLICY_LENGTH),
    head: bytes(1, 512),
  },
  { revision: uint(0xff) },
);

export function encodeVerdictCheck({ index, key, kind, evidence, policy, head, revision }: VerdictCheck): Uint8Array {
  const inputs = [index, coseKey(key), kind, evidence, policy, encodeSignedDrlHead(head)];
  return encodeCbor(revision === undefined ? inputs : [...inputs, revision]);
}

/** Decodes a CBOR-encoded `VerdictCheck`. @throws Refusal `malformed` */
export function decodeVerdictCheck(encoded: Uint8Array): VerdictCheck {
  const { head, ...check } = readCheck(decodeCbor(encoded, "check", LIMITS), "check");
  return { ...check, head: decodeSignedDrlHead(head) };
}
