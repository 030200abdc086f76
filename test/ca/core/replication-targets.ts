import { decodeCodeUse, encodeCodeUse } from "../../../src/est/core/code-use.js";
import { decodeSignedUse, encodeSignedUse } from "../../../src/est/core/signed-use.js";
import * as messages from "../../../src/ca/core/replication.js";
import { decodeRevokedCertificate, encodeRevokedCertificate } from "../../../src/ca/core/revoked-certificates.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";

const filled = (length: number) => new Uint8Array(length).fill(7);
const id = filled(16);
const target = <T>(decode: (encoded: Uint8Array) => T, encode: (value: T) => Uint8Array, example: NoInfer<T>) =>
  fuzzTarget(decode.name, [encode(example)], decode, encode);

export const replicationTargets: readonly FuzzTarget[] = [
  target(messages.decodeRecordSummary, messages.encodeRecordSummary, {
    term: 2,
    readyTerm: 1,
    isRestored: true,
    kinds: [{ name: "codes", digest: id }],
  }),
  target(messages.decodeListingRequest, messages.encodeListingRequest, {
    kind: "codes",
    digests: filled(4_096),
    after: id,
  }),
  target(messages.decodeRecordListing, messages.encodeRecordListing, [{ id, precedence: [1, 2 ** 53 - 1] }]),
  target(messages.decodeChangesRequest, messages.encodeChangesRequest, { kind: "codes", after: id }),
  target(messages.decodeRecordChanges, messages.encodeRecordChanges, {
    entries: [{ id, precedence: [1, 2 ** 53 - 1] }],
    position: id,
    isLast: true,
    isWhole: false,
  }),
  target(messages.decodeFetchRequest, messages.encodeFetchRequest, { kind: "serials", ids: [id, id] }),
  target(messages.decodeFetchedRecords, messages.encodeFetchedRecords, [filled(70), null]),
  target(decodeCodeUse, encodeCodeUse, { index: 5, characters: "abcde-fghjk", request: filled(32), term: 3, time: 9 }),
  target(decodeSignedUse, encodeSignedUse, { extreme: 1, request: filled(70) }),
  target(decodeRevokedCertificate, encodeRevokedCertificate, {
    generation: 1,
    serial: id,
    index: 5,
    revoked: 8,
    until: 9,
    signature: filled(64),
  }),
];
