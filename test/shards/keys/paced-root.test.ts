import { randomBytes } from "node:crypto";

import { expect } from "chai";

import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { oneTimeRoot, pacedOneTimeRoot } from "../../../src/shards/keys/one-time-keys.js";

describe("the root of one-time keys for a new device", () => {
  it("lets the event loop turn, and is the root that the device computes", async () => {
    const seed = randomBytes(32);
    let hasTurned = false;
    setImmediate(() => (hasTurned = true));
    const root = await pacedOneTimeRoot(seed, 512, KEY_TYPE.ed25519);
    expect(hasTurned).to.equal(true);
    expect(root).to.deep.equal(oneTimeRoot(seed, 512, KEY_TYPE.ed25519));
  });
});
