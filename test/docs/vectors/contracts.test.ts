/** The Solidity libraries run the published vectors of the objects that they verify. They verify no Ed25519 signature. */
import { utf8ToBytes } from "@noble/hashes/utils.js";
import { network } from "hardhat";

import { CryptoError } from "../../../src/base/crypto/errors.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { publicKeyStruct, signatureStruct } from "../../../src/ledger/points.js";
import { SIGNATURES, expectResults } from "./file.js";

const SUITE = utf8ToBytes("BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_");

describe("the vectors, in the contracts", () => {
  it("BLS signatures, converted as a client does", async () => {
    const { ethers } = await network.create();
    const harness = await ethers.deployContract("BLS12381Harness");
    const cases = SIGNATURES.filter(({ algorithm }) => algorithm === COSE_ALG.bls);
    await expectResults(cases, async ({ key, message, signature }) => {
      try {
        const isValid = await harness.verify(publicKeyStruct(key), message, SUITE, signatureStruct(signature));
        return isValid ? "accepted" : "bad-signature";
      } catch (error) {
        if (error instanceof CryptoError) return "bad-signature";
        throw error;
      }
    });
  });
});
