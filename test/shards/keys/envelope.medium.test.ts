import { expect } from "chai";

import { splitKeys, unwrapKeys, wrapKeys } from "../../../src/shards/keys/envelope.js";

describe("the envelope of message keys", () => {
  it("opens with its key, and not if it is empty", () => {
    const [key, keys] = [new Uint8Array(32).fill(1), splitKeys(new Uint8Array(64).fill(2))];
    expect(unwrapKeys(key, wrapKeys(key, keys))?.encryption).to.deep.equal(keys.encryption);
    expect(unwrapKeys(key, new Uint8Array())).to.equal(undefined);
  });
});
