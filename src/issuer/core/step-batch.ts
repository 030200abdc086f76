/**
 * Several threshold ECDSA requests ("steps") in one HTTP request (docs/protocol/issuer.md, section 3). The batch is
 * only an envelope: the receiver checks and answers each step as if it had arrived alone.
 */
import { MAXIMUM_MESSAGE } from "../../base/crypto/ecdsa/types.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";

/** A signing step has at most 26 kB in the largest committee, so a full batch fits into `MAXIMUM_MESSAGE`. */
export const MAXIMUM_STEPS = 8;

/** The HTTP status and body that the step would have received alone. */
export interface StepResult {
  readonly status: number;
  readonly body: Uint8Array;
}

const LIMITS: CborLimits = { maximumLength: MAXIMUM_MESSAGE, maximumDepth: 2 };
const message = bytes(1, MAXIMUM_MESSAGE);
const readSteps = list(message, 1, MAXIMUM_STEPS);
const readResult = tuple<StepResult>({ status: uint(599), body: message });

export function encodeSteps(steps: readonly Uint8Array[]): Uint8Array {
  return encodeCbor(steps);
}

/**
 * Decodes a batch into its encoded steps.
 * @throws Refusal `malformed`
 */
export function decodeSteps(encoded: Uint8Array): Uint8Array[] {
  return readSteps(decodeCbor(encoded, "steps", LIMITS), "steps");
}

export function encodeStepResults(results: readonly StepResult[]): Uint8Array {
  return encodeCbor(results.map(({ status, body }) => [status, body]));
}

/**
 * Decodes the answer to a batch of `count` steps.
 * @throws Refusal `malformed` unless there are exactly `count` results
 */
export function decodeStepResults(encoded: Uint8Array, count: number): StepResult[] {
  return list(readResult, count, count)(decodeCbor(encoded, "stepResults", LIMITS), "stepResults");
}
