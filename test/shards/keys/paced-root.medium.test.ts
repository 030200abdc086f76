import { randomBytes } from "node:crypto";

import { expect } from "chai";

import { edwards, nobleEdwards, useEdwards } from "../../../src/base/crypto/edwards.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { oneTimeRoot, OneTimeTree } from "../../../src/shards/keys/one-time-keys.js";

describe("the root of one-time keys for a new device", () => {
  it("lets the event loop turn, and is the root that the device computes", async () => {
    const seed = randomBytes(32);
    let hasTurned = false;
    setImmediate(() => (hasTurned = true));
    const root = (await OneTimeTree.derive(seed, 4_096, KEY_TYPE.ed25519)).root;
    expect(hasTurned).to.equal(true);
    expect(root).to.deep.equal(oneTimeRoot(seed, 4_096, KEY_TYPE.ed25519));
  });

  it("is the same with libsodium and without it", () => {
    const [seed, native] = [randomBytes(32), edwards()];
    expect(native).to.have.property("publicKeyOf");
    const root = oneTimeRoot(seed, 33, KEY_TYPE.ed25519);
    useEdwards(nobleEdwards);
    try {
      expect(oneTimeRoot(seed, 33, KEY_TYPE.ed25519)).to.deep.equal(root);
    } finally {
      useEdwards(native);
    }
  });
});
