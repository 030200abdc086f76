/** Fixed values of joint shards. */
import { createPrivateKey, createPublicKey } from "node:crypto";

import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { type JointEntry, jointClaims } from "../../../src/shards/core/joint/entry.js";
import type { JointTerms } from "../../../src/shards/core/joint/terms.js";

const DAY = 86_400;
const X25519_PKCS8 = "302e020100300506032b656e04220420";

export const ownerKey = createPrivateKey({
  key: Buffer.from(X25519_PKCS8 + "48".repeat(32), "hex"),
  format: "der",
  type: "pkcs8",
});
const owner = new Uint8Array(createPublicKey(ownerKey).export({ format: "der", type: "spki" }).subarray(-32));

export const jointTerms: JointTerms = {
  generation: 1,
  fleetId: 1,
  version: 2,
  validFrom: 1_900_000_000,
  validUntil: 1_900_000_000 + 365 * DAY,
  periodSeconds: DAY,
  keepSeconds: DAY,
  settings: { oneTimeKeys: 4, oneTimeType: KEY_TYPE.ed25519, turns: 4, retainSeconds: 90 * DAY, owner },
};

/** An entry whose root and envelope belong to no key. */
export const sampleEntry: JointEntry = {
  ...jointClaims(jointTerms, 7, 3, 0),
  oneTimeRoot: new Uint8Array(32).fill(1),
  envelope: new Uint8Array(112).fill(2),
};
