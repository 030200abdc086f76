/** A file with evidence of a machine, from which a registrar makes a policy. */
import { MAXIMUM_EVIDENCE_LENGTH } from "../core/attestation-request.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";

export interface CollectedEvidence {
  /** The number that identifies the kind of evidence, such as 1 for a TPM quote. */
  readonly kind: number;
  readonly evidence: Uint8Array;
}

/** Maximum length of the file in bytes. */
export const MAXIMUM_EVIDENCE_FILE = MAXIMUM_EVIDENCE_LENGTH + 16;

const readFile = tuple<CollectedEvidence>({ kind: uint(0xff), evidence: bytes(1, MAXIMUM_EVIDENCE_LENGTH) });

export function encodeEvidenceFile({ kind, evidence }: CollectedEvidence): Uint8Array {
  return encodeCbor([kind, evidence]);
}

/** Decodes a CBOR-encoded `CollectedEvidence`. @throws Refusal `malformed` */
export function decodeEvidenceFile(encoded: Uint8Array): CollectedEvidence {
  const limits = { maximumLength: MAXIMUM_EVIDENCE_FILE, maximumDepth: 1 };
  return readFile(decodeCbor(encoded, "evidence file", limits), "evidence file");
}
