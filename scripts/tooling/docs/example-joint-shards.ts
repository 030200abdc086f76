/** The worked example of docs/protocol/joint-shards.md, from partial signatures to a signature and a sealed file. */
import { buffer } from "node:stream/consumers";

import { x25519 } from "@noble/curves/ed25519.js";
import { sha512 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { contextAt, sealJoint } from "../../../src/sealing/keys/sealed-data.js";
import {
  encodeJointEntry,
  envelopeBinding,
  jointClaims,
  jointEntryPayload,
  jointEntryToSign,
} from "../../../src/shards/core/joint/entry.js";
import { jointName } from "../../../src/shards/core/joint/name.js";
import { encodeJointSettings } from "../../../src/shards/core/joint/settings.js";
import { encodeJointTerms, periodAt } from "../../../src/shards/core/joint/terms.js";
import { inMemory, memoryBudget, messageKeys } from "../../../src/shards/keys/deterministic-aead.js";
import { jointSeed, withEnvelope } from "../../../src/shards/keys/joint-key.js";
import { OneTimeTree, encodeOneTimeSignature } from "../../../src/shards/keys/one-time-keys.js";
import { NOW, externalAad, meshId, seed, signByBls } from "./example-mesh.js";

const DAY = 86_400;

export async function jointShardsExample(fleetId: number, device: number) {
  const [ownerSecret, ownSecret, message] = [seed("owner's key"), seed("device's own secret"), utf8ToBytes("23.5")];
  const owner = x25519.getPublicKey(ownerSecret);
  const settings = { oneTimeKeys: 3, oneTimeType: KEY_TYPE.ed25519, turns: 4, retainSeconds: 90 * DAY, owner };
  const schedule = { validFrom: NOW - 3 * DAY, validUntil: NOW + 362 * DAY, periodSeconds: DAY, keepSeconds: DAY };
  const terms = { generation: 1, fleetId, version: 8, ...schedule, settings };
  const claims = jointClaims(terms, device, periodAt(terms, device, NOW), 1);

  const name = jointName(meshId, device, claims);
  const shards = signByBls(name);
  const key = jointSeed(shards.signature, ownSecret, name);
  const tree = await OneTimeTree.derive(key, settings.oneTimeKeys, settings.oneTimeType);

  const entry = await withEnvelope({ ...claims, oneTimeRoot: tree.root }, key, owner);
  const payload = jointEntryPayload(entry);
  const sigStructure = jointEntryToSign(externalAad, payload);
  const { partials, signature } = signByBls(sigStructure);
  const signed = encodeJointEntry(payload, signature);

  const keys = messageKeys(key);
  const context = contextAt(terms.version, { associatedData: utf8ToBytes("sensor 1") });
  return {
    meshId,
    now: NOW,
    ownerSecret,
    terms: { ...terms, encodedSettings: encodeJointSettings(settings), encoded: encodeJointTerms(terms) },
    name,
    shards: shards.partials,
    combined: shards.signature,
    ownSecret,
    seed: key,
    entry: { ...entry, envelopeAssociatedData: envelopeBinding(entry), payload, sigStructure, partials, signed },
    oneTime: {
      publicKeys: tree.publicKeys,
      index: 1,
      message,
      signature: encodeOneTimeSignature(tree.sign(key, 1, sha512(message), signed)),
    },
    sealing: {
      ivKey: keys.iv,
      encryptionKey: keys.encryption,
      ...context,
      plaintext: message,
      sealed: await buffer(sealJoint(keys, signed, context, inMemory(message), memoryBudget())),
    },
  };
}
