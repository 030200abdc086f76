/** The Solidity libraries run the published vectors of the objects that they verify. They verify no Ed25519 signature. */
import { utf8ToBytes } from "@noble/hashes/utils.js";
import { network } from "hardhat";

import { messageArgument } from "../../../src/api/contracts.js";
import { CryptoError } from "../../../src/base/crypto/errors.js";
import { nobleSignatures } from "../../../src/base/encoding/signatures.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { verifyBundle } from "../../../src/ca/core/bundle.js";
import { decodeCertificate } from "../../../src/ca/core/certificate.js";
import { decodeDrlProof, showsListed } from "../../../src/ca/core/drl.js";
import { decodeSignedMessage } from "../../../src/ca/core/signed-message.js";
import { publicKeyStruct, signatureStruct } from "../../../src/ledger/points.js";
import { MESSAGES, SIGNATURES, expectResults } from "./file.js";

const SUITE = utf8ToBytes("BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_");

/** The codes that each error of the library stands for. It gets no audience, but checks the signature over its own. */
const CODES: Readonly<Record<string, readonly string[]>> = {
  CertificateOutOfScope: ["out-of-scope"],
  CertificateNotInForce: ["expired"],
  CertificateOfOtherKeys: ["generation-old"],
  DeviceNotCertified: ["bad-signature"],
  DeviceRevoked: ["revoked"],
  MessageTimeInvalid: ["message-future", "not-yet-valid"],
  MessageNotSigned: ["bad-signature", "wrong-audience"],
};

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

  it("messages to a contract", async () => {
    const { ethers, networkHelpers } = await network.create({ override: { initialDate: "2020-01-01" } });
    const deployed = await ethers.deployContract("DeviceMessagesHarness");
    const code = await ethers.provider.getCode(deployed);
    const start = await networkHelpers.takeSnapshot();
    const cases = MESSAGES.filter(({ audience }) => audience.startsWith("eip155:"));
    await expectResults(cases, async ({ bundle, rootFingerprint, audience, scope, message, now, expect }) => {
      await start.restore();
      const address = audience.split(":")[2] as string;
      await networkHelpers.setCode(address, code);
      const receiver = await ethers.getContractAt("DeviceMessagesHarness", address);
      const mesh = verifyBundle(bundle, { rootFingerprint, now }, { bls: blstBls, device: nobleSignatures });
      const { certificate, drlProof } = decodeSignedMessage(message);
      const isRevoked = showsListed(decodeDrlProof(drlProof as Uint8Array), decodeCertificate(certificate).index);
      await networkHelpers.time.setNextBlockTimestamp(now);
      await receiver.setMesh(mesh.externalAad, mesh.generation, publicKeyStruct(mesh.keys.bls), isRevoked);
      try {
        await receiver.verify(scope, messageArgument(message));
        return "accepted";
      } catch (error) {
        const name = receiver.interface.parseError((error as { data: string }).data)?.name ?? String(error);
        return CODES[name]?.includes(expect) === true ? expect : name;
      }
    });
  });
});
