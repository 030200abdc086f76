/** Decoders of the messages about the P-256 issuer's key, for test/fuzz.medium.test.ts. */
import * as messages from "../../../src/issuer/core/key-messages.js";
import * as records from "../../../src/issuer/core/record.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";

const filled = (length: number): Uint8Array => new Uint8Array(length).fill(7);
const record = { number: 1, generation: 1, epoch: 3, commitments: [filled(65), filled(65)] };
const signed = { ...record, signature: filled(96) };

function target<T>(
  decode: (bytes: Uint8Array) => T,
  encode: (value: T) => Uint8Array,
  ...values: NoInfer<T>[]
): FuzzTarget {
  return fuzzTarget(decode.name, values.map(encode), decode, encode);
}

export const issuerKeyTargets: readonly FuzzTarget[] = [
  target(records.decodeRecordPayload, records.recordPayload, record),
  target(records.decodeIssuerRecord, records.encodeIssuerRecord, signed),
  target(records.decodeIssuerRecords, records.encodeIssuerRecords, [signed], []),
  target(
    messages.decodeSharingSubject,
    messages.encodeSharingSubject,
    { number: 1, epoch: 4, previous: signed },
    { number: 1, epoch: 4, previous: null },
  ),
  target(messages.decodeSigningSubject, messages.encodeSigningSubject, { kind: 1, request: filled(9), record: signed }),
];
