import { expect } from "chai";
import { combine } from "shamir-secret-sharing";

import { fromHex, readVector, withVectors } from "../../vectors.js";

describe("Shamir's scheme", () => {
  withVectors("published Shamir shares", () => {
    it("accepts every subset of three or more published shares (HashiCorp Vault)", async () => {
      type Published = { threshold: number; shares_hex: string[]; secret_hex: string };
      for (const { threshold, shares_hex, secret_hex } of readVector<Published[]>(
        "shamir",
        "vault-published-shares.json",
      )) {
        const shares = shares_hex.map(fromHex);
        for (let subset = 0; subset < 1 << shares.length; subset++) {
          const chosen = shares.filter((_, i) => (subset >> i) & 1);
          if (chosen.length < threshold) continue;
          expect(Buffer.from(await combine(chosen)).toString("hex")).to.equal(secret_hex);
        }
      }
    });
  });
});
