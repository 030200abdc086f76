/** Data sealed under joint shards, certified by the group key of the CA's fixtures. */
import { createPublicKey } from "node:crypto";
import { buffer } from "node:stream/consumers";

import { bech32 } from "@scure/base";

import { COSE_ALG } from "../../src/base/statements/cose.js";
import { sealJoint } from "../../src/sealing/keys/sealed-data.js";
import {
  type JointEntry,
  encodeJointEntry,
  jointEntryPayload,
  jointEntryToSign,
} from "../../src/shards/core/joint/entry.js";
import { memoryBudget, messageKeys } from "../../src/shards/keys/deterministic-aead.js";
import { withEnvelope } from "../../src/shards/keys/joint-key.js";
import { checks, externalAad, groupSign, seed, trust } from "../ca/core/fixtures.js";
import { jointTerms, ownerKey, sampleEntry } from "../shards/joint/samples.js";

export const READING = "23.5 degrees";
export const jointMesh = { trust: { ...trust, generations: [] }, checks };

export const publicForms = {
  age: bech32.encodeFromBytes("age", jointTerms.settings.owner),
  pem: createPublicKey(ownerKey).export({ format: "pem", type: "spki" }) as string,
  der: createPublicKey(ownerKey).export({ format: "der", type: "spki" }),
};

/**
 * Seals `READING` as device 7 of fleet 1.
 * @param options `claims` apply before the envelope is made, and `changes` after it. Both are certified.
 */
export async function sealedJointly({
  owner = jointTerms.settings.owner,
  isCertified = true,
  claims = {} as Partial<JointEntry>,
  changes = {} as Partial<JointEntry>,
} = {}): Promise<Buffer> {
  const payload = jointEntryPayload({
    ...(await withEnvelope({ ...sampleEntry, ...claims }, seed("joint"), owner)),
    ...changes,
  });
  const signature = groupSign(COSE_ALG.bls, isCertified ? jointEntryToSign(externalAad, payload) : seed("other"));
  const source = { length: READING.length, chunks: () => [Buffer.from(READING)] };
  const pieces = sealJoint(
    messageKeys(seed("joint")),
    encodeJointEntry(payload, signature),
    {},
    source,
    memoryBudget(),
  );
  return buffer(pieces);
}
