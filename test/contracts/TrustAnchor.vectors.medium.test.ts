import { expect } from "chai";
import { dataSlice } from "ethers";

import { readVector, withVectors } from "../vectors.js";
import { connection, word } from "./mesh.js";

const { ethers } = connection;

describe("TrustAnchor's root key", () => {
  withVectors("P256VERIFY", () => {
    it("has the results of P256VERIFY's published vectors, except for high s", async () => {
      const vectors = readVector<{ Input: string; Expected: string; Name: string }[]>("precompiles", "p256Verify.json");
      const harness = await ethers.deployContract("StatementsHarness");
      const half = 0x7fffffff800000007fffffffffffffffde737d56d38bcf4279dce5617e3192a8n;
      let valid = 0;
      for (const { Input, Expected, Name } of vectors) {
        const part = (i: number) => dataSlice(`0x${Input}`, 32 * i, 32 * i + 32);
        const expected = Expected !== "" && BigInt(part(2)) <= half;
        if (expected) valid++;
        expect(await harness.verifyRootHash(part(0), part(1), part(2), part(3), part(4)), Name).to.equal(expected);
        // A valid signature with a high s is accepted after its normalisation.
        if (Expected !== "" && !expected) {
          const low = word(2n * half + 1n - BigInt(part(2)));
          expect(await harness.verifyRootHash(part(0), part(1), low, part(3), part(4)), Name).to.equal(true);
        }
      }
      expect(vectors.length).to.equal(782);
      expect(valid).to.be.greaterThan(300);
    });
  });
});
