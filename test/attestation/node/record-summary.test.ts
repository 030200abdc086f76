/** Members hash records with Node's SHA-256, devices and browsers with the portable one. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { attestationLeaf, batchRoot } from "../../../src/attestation/core/attestation-chain.js";
import { leafOf, rootOf } from "../../../src/attestation/node/record-summary.js";
import { payloadsAt } from "./payloads.js";

describe("a member's hashes of attestation records", () => {
  it("computes the same Merkle leaves and roots of attestation records as clients", () => {
    for (const count of [1, 2, 3, 8, 13]) {
      const payloads = payloadsAt(1_700_000_000, 0, count);
      const leaves = payloads.map(attestationLeaf);
      expect(payloads.map(leafOf)).to.deep.equal(leaves.map(bytesToHex));
      expect(rootOf(payloads)).to.deep.equal(batchRoot(leaves));
    }
  });
});
