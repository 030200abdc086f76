import {
  decodeAuditAnswer,
  decodeAuditRequest,
  decodeEntry,
  encodeAuditAnswer,
  encodeAuditRequest,
  encodeEntry,
  signHead,
} from "../../../src/custody/core/audit.js";
import {
  decodeCoordinateRequest,
  decodeEnvelope,
  decodeDelegatedRequest,
  decodeDelegatedResult,
  encodeCoordinateRequest,
  encodeEnvelope,
  encodeDelegatedRequest,
  encodeDelegatedResult,
} from "../../../src/custody/core/delegated-request.js";
import { decodeGrant, encodeGrant } from "../../../src/custody/core/users.js";
import {
  changeOfAnchors,
  decodeAnchorUpdate,
  decodeAnchors,
  encodeAnchorUpdate,
} from "../../../src/custody/core/audit-anchor.js";
import { ageIdentity, decodeAgeIdentity, decodeFileKeyStanza } from "../../../src/custody/core/age-format.js";
import {
  type TrustBeacon,
  decodeBeaconAnswer,
  decodeBeaconRequest,
  encodeBeaconAnswer,
  encodeBeaconRequest,
  decodeBeacon,
  signBeacon,
} from "../../../src/custody/core/beacon.js";
import { decodeVerdict, encodeVerdict } from "../../../src/custody/core/dealings.js";
import {
  changeOf,
  decodeDirectoryUpdate,
  decodeShortEntries,
  decodeShortRecords,
  encodeDirectoryUpdate,
  recordChange,
} from "../../../src/custody/core/directory.js";
import {
  decodeApproveRequest,
  decodeOperationRequests,
  encodeApproveRequest,
  encodeOperationRequests,
} from "../../../src/custody/core/operation-approval.js";
import {
  decodeEcdsaInput,
  decodeShareStep,
  decodeStepAnswer,
  encodeEcdsaInput,
  encodeShareStep,
  encodeStepAnswer,
} from "../../../src/custody/core/ecdsa-requests.js";
import { KeyTree } from "../../../src/custody/core/key-tree.js";
import { decodeMessage, signMessage } from "../../../src/custody/core/message.js";
import { decodePlan, encodePlan } from "../../../src/custody/core/plan.js";
import { type KeyRecord, decodeRecord, encodeRecord } from "../../../src/custody/core/record.js";
import {
  decodeBeginRequest,
  decodeBlindedRequest,
  decodeChangeRequest,
  decodeCommitAnswer,
  decodeCommitRequest,
  decodeCustodyStatus,
  decodeDeleteRequest,
  decodeEvaluateAnswer,
  decodeFinishRequest,
  decodeMultiplyAnswer,
  decodePartialAnswer,
  decodeRunRequest,
  decodeSession,
  decodeSignAnswer,
  decodeSignRequest,
  decodeStatusRequest,
  encodeBeginRequest,
  encodeBlindedRequest,
  encodeChangeRequest,
  encodeCommitAnswer,
  encodeCommitRequest,
  encodeCustodyStatus,
  encodeDeleteRequest,
  encodeEvaluateAnswer,
  encodeFinishRequest,
  encodeMultiplyAnswer,
  encodePartialAnswer,
  encodeRunRequest,
  encodeSession,
  encodeSignAnswer,
  encodeSignRequest,
  encodeStatusRequest,
} from "../../../src/custody/core/requests.js";
import { type RunState, decodeHeld, decodeRun, encodeHeld, encodeRun } from "../../../src/custody/core/run.js";
import {
  decodePartProof,
  decodeReport,
  decodeSignedPart,
  encodePartProof,
  encodeReport,
  encodeSignedPart,
} from "../../../src/custody/core/signed-part.js";
import {
  decodeComplete,
  decodeRecordRequest,
  encodeComplete,
  encodeRecordRequest,
} from "../../../src/custody/core/succession.js";
import {
  decodeSubkeys,
  decodeSubkeysRequest,
  encodeSubkeys,
  encodeSubkeysRequest,
} from "../../../src/custody/core/subkeys.js";
import {
  decodeHoldings,
  decodeLabelMessage,
  encodeHoldings,
  encodeLabelMessage,
} from "../../../src/custody/core/holdings.js";
import { parseCandidates } from "../../../src/custody/client/candidates.js";
import { parseTransitBody } from "../../../src/custody/vault/body.js";
import { TransitError, decodeBase64, parseVersioned } from "../../../src/custody/vault/values.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";
import { sharedKeys } from "./shared-key-fixture.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";
import { custodians, planOf, recordKeys } from "./custodians.js";
import { decodeDirectoryCopy, encodeDirectoryCopy } from "../../../src/custody/core/directory-copy.js";
import { decodeAddressMessage, encodeAddressMessage } from "../../../src/custody/core/address.js";
import { decodeShownRecord, encodeVoucher } from "../../../src/ca/core/custodian-voucher.js";
import { decodeDeviceGrant, encodeDeviceGrant } from "../../../src/ca/core/device-grant.js";

const shares = [1, 1, 1, 1];
const all = custodians(shares);
const plan = planOf(all, shares, 3);
const shared = sharedKeys(4, "custody");
const { edShares, blsShares } = shared;
const record: KeyRecord = {
  plan,
  keys: recordKeys(shared),
};
const held = {
  record,
  shares: new Map(
    [1, 2].map((seat) => [seat, { g1: blsShares.get(seat) as Uint8Array, ed25519: edShares.get(seat) as Uint8Array }]),
  ),
};
const digest = new Uint8Array(32).fill(4);
const message = signMessage(
  { plan: digest, step: 1, transcript: digest, body: digest },
  { key: new Uint8Array(33).fill(2), sign: () => new Uint8Array(64) },
);
const run: RunState = {
  plan,
  started: 1_700_000_000,
  secret: digest,
  dealings: new Uint8Array(10),
  hashes: [digest, digest],
  transcripts: [digest],
  answers: [message],
  result: held,
};
const complaint = {
  kind: "bad-share",
  dealer: 1,
  receiver: 2,
  shared: new Uint8Array(96),
  challenge: digest,
  response: digest,
} as const;

const mandated = {
  ...plan,
  mandate: { standby: [{ pin: digest, endpoint: "127.0.0.1:1" }], silence: 3_600, refresh: 0, isListed: true },
};
const signedPart = { part: digest, key: new Uint8Array(33).fill(2), signature: new Uint8Array(64) };
const proof = { record: digest, seat: 1, input: digest, request: digest, ...signedPart };
const complete = encodeComplete({ record, receipts: [message] });

const logged = encodeEntry({
  previous: digest,
  entry: { time: 1, action: "sign", version: 1, user: digest, digest, refusal: "custody-user", seats: [1], omitted: 2 },
});
const head = { keyId: plan.keyId, sequence: 1, hash: digest, key: new Uint8Array(33), signature: new Uint8Array(64) };

const subject = { record: digest, action: "sign", user: digest, digest } as const;
const asked = { ...subject, asked: 5, approvals: [{ user: digest, time: 6 }], spent: [1] };

const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** A decoder of the transit API, whose errors have Vault's texts instead of codes. */
function transitTarget(name: string, sample: string, decode: (value: string) => unknown): FuzzTarget {
  return fuzzTarget(name, [new TextEncoder().encode(sample)], (bytes) => {
    try {
      return decode(text(bytes));
    } catch (error) {
      if (!(error instanceof TransitError)) throw error;
      throw new SwarmkeepError(error.message, { kind: "usage", code: "transit", advice: "" });
    }
  });
}

const listed = recordChange(KeyTree.empty, record, [message]);
const update = {
  directory: new Uint8Array(20).fill(5),
  version: 1,
  changes: [listed],
  customerKey: new Uint8Array(33).fill(2),
  signature: new Uint8Array(64),
};

const anchorUpdate = {
  directory: new Uint8Array(20).fill(5),
  version: 1,
  epoch: 3,
  anchors: [{ record, heads: [head], proof: KeyTree.empty.prove(plan.keyId) }],
  customerKey: new Uint8Array(33).fill(2),
  signature: new Uint8Array(64),
};
const signer = custodians([1])[0] as (typeof all)[0];
const anchored = [
  { record, heads: [signHead(plan.keyId, head, signer.signer)], proof: KeyTree.empty.prove(plan.keyId) },
];

const [speaker] = all as [(typeof all)[number]];
const observation = { by: "", of: "44".repeat(32), correct: 1, failed: 2, wrong: 0, latency: 9, deviation: 1, time: 5 };
const beacon: TrustBeacon = {
  version: "0.1.0",
  region: "north",
  load: 0.5,
  freeMemory: 100,
  attestation: digest,
  number: 7,
  time: 1_700_000_000,
  observations: [observation],
};
/** Every signature is valid, so that changed contents are read too. */
const reader = { signatures: { verifyP256: () => true, verifyEd25519: () => true }, nowSeconds: beacon.time };

const grant = encodeGrant({ until: 1_800_000_000, signature: new Uint8Array(65).fill(3) });
const order = encodeDelegatedRequest({
  keyId: plan.keyId,
  record: digest,
  input: digest,
  coordinator: digest,
  attempts: 2,
  time: 1_800_000_000,
  nonce: plan.nonce,
  certificate: digest,
  grant,
  signature: new Uint8Array(64).fill(4),
});

export const custodyTargets: readonly FuzzTarget[] = [
  fuzzTarget("decodeAnchorUpdate", [encodeAnchorUpdate(anchorUpdate)], decodeAnchorUpdate, encodeAnchorUpdate),
  fuzzTarget(
    "decodeAnchors",
    [changeOfAnchors(plan.customer, { version: 1, epoch: 3, anchors: anchored }).records],
    decodeAnchors,
  ),
  fuzzTarget("decodeBeacon", [signBeacon(beacon, speaker.signer)], (bytes) => decodeBeacon(bytes, speaker.pin, reader)),
  fuzzTarget("decodeBeaconRequest", [encodeBeaconRequest(300)], decodeBeaconRequest, encodeBeaconRequest),
  fuzzTarget(
    "decodeBeaconAnswer",
    [encodeBeaconAnswer({ beacon: digest, isCustomer: true, padding: 3 })],
    decodeBeaconAnswer,
  ),
  fuzzTarget("parseCandidates", [new TextEncoder().encode(`${"4".repeat(64)}@one.example:1 Operator\n`)], (bytes) =>
    parseCandidates(bytes, "file"),
  ),
  fuzzTarget("decodeDirectoryUpdate", [encodeDirectoryUpdate(update)], decodeDirectoryUpdate),
  fuzzTarget("decodeShortRecords", [changeOf(plan.customer, 1, [listed]).records], decodeShortRecords),
  fuzzTarget("decodeShortEntries", [changeOf(plan.customer, 1, [listed]).records], decodeShortEntries),
  transitTarget("decodeBase64", "dGhlIHF1aWNrIGJyb3duIGZveA==", decodeBase64),
  transitTarget("parseTransitBody", '{"batch_input":[{"plaintext":"eA==","reference":"\\"a"},{}]}', parseTransitBody),
  transitTarget("parseVersioned", "vault:v1:dGhlIHF1aWNrIGJyb3duIGZveA==", (value) =>
    parseVersioned(value, "ciphertext"),
  ),
  fuzzTarget("decodeAgeIdentity", [new TextEncoder().encode(ageIdentity(record))], (bytes) =>
    decodeAgeIdentity(text(bytes)),
  ),
  fuzzTarget(
    "decodeFileKeyStanza",
    [new TextEncoder().encode("XEl0dJ6y3C7KZkgmgWUicg63EyXJiwBJW8PdYJ/cYBE")],
    (bytes) =>
      decodeFileKeyStanza({
        words: [bytes.length > 43 ? "ssh-ed25519" : "X25519", ...text(bytes).split(" ")],
        body: digest,
      }),
  ),
  fuzzTarget(
    "decodePlan",
    [
      encodePlan(plan),
      encodePlan({ ...plan, version: 2, previous: digest }),
      encodePlan({ ...plan, kind: "x25519" }),
      encodePlan({ ...plan, kind: "prf" }),
      encodePlan({ ...plan, kind: "bls" }),
      encodePlan(mandated),
    ],
    decodePlan,
    encodePlan,
  ),
  fuzzTarget("decodeRecord", [encodeRecord(record)], decodeRecord, encodeRecord),
  fuzzTarget("decodeMessage", [message], decodeMessage, (read) =>
    signMessage(read, { key: read.key, sign: () => read.signature }),
  ),
  fuzzTarget(
    "decodeVerdict",
    [encodeVerdict({ kind: "good", record: digest }), encodeVerdict(complaint)],
    decodeVerdict,
    encodeVerdict,
  ),
  fuzzTarget("decodeSignedPart", [encodeSignedPart(signedPart)], decodeSignedPart, encodeSignedPart),
  fuzzTarget("decodeEcdsaInput", [{ digest }, { message }].map(encodeEcdsaInput), decodeEcdsaInput, encodeEcdsaInput),
  fuzzTarget(
    "decodeShareStep",
    [encodeShareStep({ keyId: plan.keyId, record: digest, seat: 2, request: digest })],
    decodeShareStep,
    encodeShareStep,
  ),
  fuzzTarget(
    "decodeStepAnswer",
    [null, digest].map((signed) => encodeStepAnswer({ answer: digest, proof: signed })),
    decodeStepAnswer,
    encodeStepAnswer,
  ),
  fuzzTarget("decodePartProof", [encodePartProof(proof)], decodePartProof, encodePartProof),
  fuzzTarget(
    "decodeReport",
    [encodeReport({ keyId: plan.keyId, proof }), encodeReport({ keyId: plan.keyId, proof, record })],
    decodeReport,
    encodeReport,
  ),
  fuzzTarget("decodeComplete", [complete, encodeComplete(undefined)], decodeComplete, encodeComplete),
  fuzzTarget(
    "decodeRecordRequest",
    [
      encodeRecordRequest({ keyId: plan.keyId }),
      encodeRecordRequest({ keyId: plan.keyId, known: complete }),
      encodeRecordRequest({ keyId: plan.keyId, known: 7 }),
    ],
    decodeRecordRequest,
    encodeRecordRequest,
  ),
  fuzzTarget(
    "decodeSubkeysRequest",
    [null, plan.keyId].map((after) => encodeSubkeysRequest({ keyId: plan.keyId, after })),
    decodeSubkeysRequest,
    encodeSubkeysRequest,
  ),
  fuzzTarget("decodeHoldings", [encodeHoldings([{ keyId: plan.keyId, labelled: 2 }])], decodeHoldings, encodeHoldings),
  fuzzTarget(
    "decodeLabelMessage",
    [null, message].map((sealed) => encodeLabelMessage({ keyId: plan.keyId, labelled: 2, sealed })),
    decodeLabelMessage,
    encodeLabelMessage,
  ),
  fuzzTarget("decodeSubkeys", [encodeSubkeys([{ record, stored: 5, isComplete: true }])], decodeSubkeys, encodeSubkeys),
  fuzzTarget(
    "decodeHeld",
    [encodeHeld(held), encodeHeld({ ...held, stored: 5, receipts: [message] })],
    decodeHeld,
    encodeHeld,
  ),
  fuzzTarget("decodeRun", [encodeRun(run), encodeRun({ ...run, result: undefined })], decodeRun, encodeRun),
  fuzzTarget(
    "decodeRunRequest",
    [
      encodeRunRequest({ plan: encodePlan(plan), step: 1, messages: [message, message] }),
      encodeRunRequest({ plan: encodePlan(plan), step: 0, messages: [], attached: encodeRecord(record) }),
    ],
    decodeRunRequest,
    encodeRunRequest,
  ),
  fuzzTarget(
    "decodeFinishRequest",
    [encodeFinishRequest({ record: encodeRecord(record), receipts: [message] })],
    decodeFinishRequest,
    encodeFinishRequest,
  ),
  fuzzTarget(
    "decodeCommitRequest",
    [encodeCommitRequest({ keyId: plan.keyId, record: digest, seat: 1, message: digest })],
    decodeCommitRequest,
    encodeCommitRequest,
  ),
  fuzzTarget(
    "decodeCommitAnswer",
    [encodeCommitAnswer({ session: plan.keyId, hiding: digest, binding: digest })],
    decodeCommitAnswer,
    encodeCommitAnswer,
  ),
  fuzzTarget(
    "decodeSignRequest",
    [encodeSignRequest({ session: plan.keyId, commitments: [{ seat: 1, hiding: digest, binding: digest }] })],
    decodeSignRequest,
    encodeSignRequest,
  ),
  fuzzTarget("decodeSignAnswer", [encodeSignAnswer(digest)], decodeSignAnswer, encodeSignAnswer),
  fuzzTarget(
    "decodeBeginRequest",
    [encodeBeginRequest({ keyId: plan.keyId, record: digest, seat: 1, publicKey: digest })],
    decodeBeginRequest,
    encodeBeginRequest,
  ),
  fuzzTarget("decodeSession", [encodeSession(plan.keyId)], decodeSession, encodeSession),
  fuzzTarget(
    "decodeMultiplyAnswer",
    [encodeMultiplyAnswer({ point: digest, challenge: digest, response: digest })],
    decodeMultiplyAnswer,
    encodeMultiplyAnswer,
  ),
  fuzzTarget(
    "decodePartialAnswer",
    [encodePartialAnswer(new Uint8Array(96))],
    decodePartialAnswer,
    encodePartialAnswer,
  ),
  fuzzTarget(
    "decodeBlindedRequest",
    [encodeBlindedRequest({ keyId: plan.keyId, record: digest, seat: 1, element: digest })],
    decodeBlindedRequest,
    encodeBlindedRequest,
  ),
  fuzzTarget(
    "decodeEvaluateAnswer",
    [encodeEvaluateAnswer({ element: digest, proof: new Uint8Array(64) })],
    decodeEvaluateAnswer,
    encodeEvaluateAnswer,
  ),
  fuzzTarget("decodeEntry", [logged], decodeEntry, encodeEntry),
  fuzzTarget(
    "decodeAuditRequest",
    [encodeAuditRequest({ keyId: plan.keyId, from: 1 })],
    decodeAuditRequest,
    encodeAuditRequest,
  ),
  fuzzTarget(
    "decodeAuditAnswer",
    [encodeAuditAnswer({ head, first: 1, entries: [logged] })],
    decodeAuditAnswer,
    encodeAuditAnswer,
  ),
  fuzzTarget(
    "decodeOperationRequests",
    [encodeOperationRequests([asked, asked])],
    decodeOperationRequests,
    encodeOperationRequests,
  ),
  fuzzTarget(
    "decodeApproveRequest",
    [null, subject].map((one) => encodeApproveRequest({ keyId: plan.keyId, record: digest, subject: one })),
    decodeApproveRequest,
    encodeApproveRequest,
  ),
  fuzzTarget(
    "decodeAddressMessage",
    [null, "one.example:7450"].map((endpoint) => encodeAddressMessage({ pin: digest, endpoint })),
    decodeAddressMessage,
    encodeAddressMessage,
  ),
  fuzzTarget(
    "decodeDeviceGrant",
    [encodeDeviceGrant({ until: 1_800_000_000, certificate: digest, signature: new Uint8Array(64) })],
    decodeDeviceGrant,
    encodeDeviceGrant,
  ),
  fuzzTarget(
    "decodeShownRecord",
    [encodeVoucher({ record: digest, signature: new Uint8Array(64) })],
    decodeShownRecord,
    ({ record, signature }) => (signature === undefined ? record : encodeVoucher({ record, signature })),
  ),
  fuzzTarget("decodeGrant", [grant], decodeGrant, encodeGrant),
  fuzzTarget(
    "decodeDelegatedRequest",
    [order, encodeDelegatedRequest({ ...decodeDelegatedRequest(order), grant: null })],
    decodeDelegatedRequest,
    encodeDelegatedRequest,
  ),
  fuzzTarget(
    "decodeCoordinateRequest",
    [encodeCoordinateRequest({ order, input: digest })],
    decodeCoordinateRequest,
    encodeCoordinateRequest,
  ),
  fuzzTarget(
    "decodeEnvelope",
    [encodeEnvelope({ authority: grant, path: "/v1/custody/status", body: digest })],
    decodeEnvelope,
    encodeEnvelope,
  ),
  fuzzTarget(
    "decodeDelegatedResult",
    [encodeDelegatedResult([{ seat: 2, part: digest }])],
    decodeDelegatedResult,
    encodeDelegatedResult,
  ),
  fuzzTarget(
    "decodeDirectoryCopy",
    [null, [{ keyId: plan.keyId, digest }]].map((entries) => encodeDirectoryCopy({ customer: digest, entries })),
    decodeDirectoryCopy,
    encodeDirectoryCopy,
  ),
  fuzzTarget("decodeStatusRequest", [encodeStatusRequest(plan.keyId)], decodeStatusRequest, encodeStatusRequest),
  fuzzTarget(
    "decodeCustodyStatus",
    [
      encodeCustodyStatus({ records: [digest], deletion: 0, changes: [] }),
      encodeCustodyStatus({ records: [], deletion: 5, changes: [{ plan: digest, users: [digest], due: 7 }] }),
    ],
    decodeCustodyStatus,
    encodeCustodyStatus,
  ),
  fuzzTarget(
    "decodeChangeRequest",
    [null, encodePlan(plan)].map((changed) => encodeChangeRequest({ keyId: plan.keyId, plan: changed })),
    decodeChangeRequest,
    encodeChangeRequest,
  ),
  fuzzTarget(
    "decodeDeleteRequest",
    [encodeDeleteRequest({ keyId: plan.keyId, cancel: true })],
    decodeDeleteRequest,
    encodeDeleteRequest,
  ),
];
