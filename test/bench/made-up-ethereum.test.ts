import { gzipSync } from "node:zlib";

import { expect } from "chai";

import { MadeUpEthereum, RECORDED } from "../../bench/offchain/made-up-ethereum.js";

describe("the made-up Ethereum of the figures", () => {
  it("has answers that are no smaller than recorded ones, and compress no better", () => {
    const chain = new MadeUpEthereum(1_740_000_000);
    for (const [method, { plain, packed }] of Object.entries(RECORDED)) {
      const text = JSON.stringify(chain.result(method, ["finalized"]));
      expect(text.length, method).to.be.within(plain, 1.15 * plain);
      expect(gzipSync(text).length / text.length, method).to.be.at.least(packed / plain);
      expect(gzipSync(text).length, method).to.be.at.least(packed);
    }
  });
});
