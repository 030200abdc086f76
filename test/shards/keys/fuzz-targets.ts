/** Decoders of shard maps, entries and one-time signatures, with valid inputs. */
import {
  type ShardMapTerms,
  decodeHolders,
  decodeShardMap,
  decodeShardMapPayload,
  encodeHolders,
  encodeShardMap,
  shardMapPayload,
} from "../../../src/shards/core/shard-map.js";
import {
  decodeDeliveryContent,
  decodeSampleContent,
  decodeShardAnswer,
  decodeShardRequest,
  decodeSignedShardRequest,
  decodeSignedContent,
  deliveryContent,
  encodeShardAnswer,
  encodeShardRequest,
  encodeSignedShardRequest,
  encodeSignedContent,
  sampleContent,
} from "../../../src/shards/core/messages.js";
import { decodeRootRequest, encodeRootRequest } from "../../../src/shards/core/root-request.js";
import { decodeEntry, decodePlacedEntry, encodeEntry, encodePlacedEntry } from "../../../src/shards/keys/entry.js";
import { parseOwnerPublicKey } from "../../../src/shards/keys/owner-public-key.js";
import { publicForms } from "../../sealing/joint-data.js";
import { decodeFleetKey, decodeRetained, encodeFleetKey, encodeRetained } from "../../../src/shards/keys/fleet-key.js";
import { decodeOneTimeSignature, encodeOneTimeSignature, signOnce } from "../../../src/shards/keys/one-time-keys.js";
import { SCHEME } from "../../../src/shards/keys/splitting.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import {
  decodeJointEntry,
  decodeJointEntryPayload,
  encodeJointEntry,
  jointEntryPayload,
} from "../../../src/shards/core/joint/entry.js";
import {
  decodeJointShard,
  decodeJointShardRequest,
  encodeJointShard,
  encodeJointShardRequest,
} from "../../../src/shards/core/joint/messages.js";
import { decodeJointSettings, encodeJointSettings } from "../../../src/shards/core/joint/settings.js";
import { decodeJointSecrets, encodeJointSecrets } from "../../../src/device/shards/joint/secrets.js";
import { decodeJointTerms, encodeJointTerms } from "../../../src/shards/core/joint/terms.js";
import { jointTerms, sampleEntry } from "../joint/samples.js";
import { type FuzzTarget, fuzzTarget } from "../../fuzz-target.js";

const bytes = (value: number, length = 32): Uint8Array => new Uint8Array(length).fill(value);

export const sampleTerms: ShardMapTerms = {
  generation: 1,
  fleetId: 1,
  subject: 0,
  version: 2,
  scheme: SCHEME.shamir,
  threshold: 3,
  shards: 5,
  replicas: 2,
  validFrom: 1_900_000_000,
  validUntil: 1_900_086_400,
  graceSeconds: 600,
  rotationSeconds: 80_000,
  root: bytes(5),
  holders: [
    { tlsPin: bytes(1), endpoint: "a.example:7443" },
    { tlsPin: bytes(2), endpoint: "[2001:db8::1]:7443" },
  ],
};

const entry = encodeEntry({
  device: 7,
  version: 2,
  sharing: { scheme: SCHEME.segments, threshold: 2, shards: 2 },
  salt: bytes(3),
  shards: [
    { id: bytes(4), hash: bytes(5) },
    { id: bytes(6), hash: bytes(7) },
  ],
  oneTime: { count: 4, type: KEY_TYPE.ed25519, root: bytes(8) },
});

const fleetKey = {
  fleetId: 1,
  key: bytes(1),
  next: 3,
  chain: bytes(2),
  versions: [{ version: 2, until: 1_900_000_000, secret: bytes(3), envelopes: bytes(4, 80) }],
};

const place = { fleetId: 1, subject: 0, version: 2 };
const delivery = { ...place, shards: [{ id: bytes(1), device: 7, bytes: bytes(2, 48) }] };
const key = { type: KEY_TYPE.ed25519, bytes: bytes(1) };
const batch = { fleetId: 1, batch: 0, root: bytes(2), base: 0, count: 9 };
const enrolment = { ...batch, salt: bytes(3), key, deviceClass: 0, path: bytes(4, 64) };
const rootRequest = { device: 7, version: 2, recipient: key, enrolment, signature: bytes(5, 64) };

export const shardTargets: readonly FuzzTarget[] = [
  fuzzTarget("decodeDeliveryContent", [deliveryContent(delivery)], decodeDeliveryContent, deliveryContent),
  fuzzTarget(
    "decodeSampleContent",
    [sampleContent({ ...place, ids: [] }), sampleContent({ ...place, ids: [bytes(1)] })],
    decodeSampleContent,
    sampleContent,
  ),
  fuzzTarget(
    "decodeSignedContent",
    [encodeSignedContent({ content: deliveryContent(delivery), expiry: 9, signature: bytes(3, 65) })],
    decodeSignedContent,
    encodeSignedContent,
  ),
  fuzzTarget("decodeShardRequest", [encodeShardRequest([bytes(1), bytes(2)])], decodeShardRequest, encodeShardRequest),
  fuzzTarget(
    "decodeSignedShardRequest",
    [encodeSignedShardRequest({ request: bytes(1, 40), certificate: bytes(2, 500), signature: bytes(3, 64) })],
    decodeSignedShardRequest,
    encodeSignedShardRequest,
  ),
  fuzzTarget(
    "decodeShardAnswer",
    [encodeShardAnswer({ shards: [bytes(4, 48), null], count: 3, bytes: 400 })],
    decodeShardAnswer,
    encodeShardAnswer,
  ),
  fuzzTarget(
    "decodeRootRequest",
    [null, bytes(6, 300)].map((certificate) => encodeRootRequest({ ...rootRequest, certificate })),
    decodeRootRequest,
    encodeRootRequest,
  ),
  fuzzTarget("decodeHolders", [encodeHolders(sampleTerms.holders)], decodeHolders, encodeHolders),
  fuzzTarget("decodeShardMapPayload", [shardMapPayload(sampleTerms)], decodeShardMapPayload, shardMapPayload),
  fuzzTarget(
    "decodeShardMap",
    [encodeShardMap(shardMapPayload(sampleTerms), bytes(9, 96))],
    decodeShardMap,
    ({ payload, signature }) => encodeShardMap(payload, signature),
  ),
  fuzzTarget(
    "decodeJointSettings",
    [encodeJointSettings(jointTerms.settings)],
    decodeJointSettings,
    encodeJointSettings,
  ),
  fuzzTarget(
    "decodeJointShardRequest",
    [encodeJointShardRequest(sampleEntry)],
    decodeJointShardRequest,
    encodeJointShardRequest,
  ),
  fuzzTarget(
    "decodeJointShard",
    [encodeJointShard({ seat: 1, partial: bytes(9, 96) })],
    decodeJointShard,
    encodeJointShard,
  ),
  fuzzTarget("decodeJointSecrets", [jointSecrets()], decodeJointSecrets, encodeJointSecrets),
  fuzzTarget("decodeJointTerms", [encodeJointTerms(jointTerms)], decodeJointTerms, encodeJointTerms),
  fuzzTarget("decodeJointEntryPayload", [jointEntryPayload(sampleEntry)], decodeJointEntryPayload, jointEntryPayload),
  fuzzTarget(
    "decodeJointEntry",
    [encodeJointEntry(jointEntryPayload(sampleEntry), bytes(9, 96))],
    decodeJointEntry,
    ({ payload, signature }) => encodeJointEntry(payload, signature),
  ),
  fuzzTarget(
    "parseOwnerPublicKey",
    Object.values(publicForms).map((form) => Buffer.from(form)),
    parseOwnerPublicKey,
  ),
  fuzzTarget("decodeRetained", [encodeRetained(fleetKey)], decodeRetained, encodeRetained),
  fuzzTarget("decodeFleetKey", [encodeFleetKey(fleetKey)], decodeFleetKey, encodeFleetKey),
  fuzzTarget("decodeEntry", [entry], decodeEntry, encodeEntry),
  fuzzTarget(
    "decodePlacedEntry",
    [encodePlacedEntry({ entry, position: 1, count: 3, path: bytes(1, 64) })],
    decodePlacedEntry,
    encodePlacedEntry,
  ),
  ...Object.values(KEY_TYPE).map((type) =>
    fuzzTarget(
      "decodeOneTimeSignature",
      [{}, { entry: bytes(3, 40) }, { jointEntry: bytes(3, 40) }].map((form) =>
        encodeOneTimeSignature({ ...signOnce(bytes(1), 2, 5, type, bytes(2, 64)), ...form }),
      ),
      decodeOneTimeSignature,
      encodeOneTimeSignature,
    ),
  ),
];

function jointSecrets(): Uint8Array {
  const secret = new Uint8Array(32).fill(4);
  const signedEntry = encodeJointEntry(jointEntryPayload(sampleEntry), new Uint8Array(96));
  const key = { seed: secret, certified: { signedEntry, claims: sampleEntry, terms: jointTerms } };
  const turns = { period: secret, next: 1, pending: 0, skipped: 1 } as const;
  return encodeJointSecrets({ storageKey: secret, own: secret, restoredAt: 0, serial: 1, key, turns });
}
