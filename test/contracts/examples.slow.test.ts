/**
 * examples/contracts and the library DeviceMessages, compiled like a separate project: with imports by the package's name,
 * and without the optimizer.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { type Contract, type InterfaceAbi, concat, getBytes } from "ethers";

import { certificateArgument, contractAudience, messageArgument } from "../../src/api/contracts.js";
import type { CertificateFields } from "../../src/ca/core/certificate.js";
import {
  type MessageRequest,
  decodeSignedMessage,
  encodeSignedMessage,
  signMessage,
} from "../../src/ca/core/signed-message.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { COSE_ALG } from "../../src/base/statements/cose.js";
import { blsCertificate } from "../../src/testing/keys.js";
import { certificateFields, expectRefusal, issue, p256Holder, signedMessage } from "../ca/core/fixtures.js";
import { GROUP_SECRET, SCOPES, connection, gasOf, officeOf, openMesh, secretOf, word } from "./mesh.js";
import { FIRST_BATCH, deploySuccessor, nameSuccessor, prepare, use } from "./move-fixture.js";
import { release1 } from "./releases.js";

const { ethers, networkHelpers } = connection;
const { loadFixture, time } = networkHelpers;

const PROJECT = fileURLToPath(new URL("../../", import.meta.url));
const SCOPE = SCOPES[1] as string;
const holder = p256Holder();

/** Ceilings of docs/devices/applications.md: a device's first reading, and a later one. */
const GAS = { first: 350_000n, later: 315_000n };

const CERTIFICATES = `// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.37;
import {DeviceMessages, ITrustAnchor} from "swarmkeep/contracts/libraries/DeviceMessages.sol";
contract Certificates {
    function check(ITrustAnchor anchor, string calldata scope, DeviceMessages.Certificate calldata given) external view {
        DeviceMessages.verifyCertificate(anchor, scope, given);
    }
    function checkWithin(ITrustAnchor anchor, string calldata scope, DeviceMessages.Certificate calldata given) external view {
        DeviceMessages.verifyCertificateWithin(anchor, scope, given);
    }
    function readWithin(ITrustAnchor anchor, string calldata scope, DeviceMessages.Message calldata given) external view returns (uint64) {
        return DeviceMessages.verifyWithin(anchor, scope, given);
    }
}`;

interface Output {
  readonly errors?: readonly { readonly severity: string; readonly formattedMessage: string }[];
  readonly contracts: Readonly<
    Record<
      string,
      Record<string, { readonly abi: InterfaceAbi; readonly evm: { readonly bytecode: { readonly object: string } } }>
    >
  >;
}

/** Compiles the example with `others`, and returns a contract by its name, which is that of its file. */
function compile(others: Readonly<Record<string, string>>) {
  const { compile: run } = createRequire(import.meta.url)("solc") as {
    compile(input: string, callbacks: { import(path: string): { contents: string } }): string;
  };
  const content = readFileSync(`${PROJECT}examples/contracts/MeterReadings.sol`, "utf8");
  const files = Object.entries({ "MeterReadings.sol": content, ...others });
  const outputSelection = Object.fromEntries(files.map(([file]) => [file, { "*": ["abi", "evm.bytecode.object"] }]));
  const sources = Object.fromEntries(files.map(([file, text]) => [file, { content: text }]));
  const input = { language: "Solidity", sources, settings: { outputSelection } };
  const { errors = [], contracts } = JSON.parse(
    run(JSON.stringify(input), {
      import: (path) => ({
        contents: readFileSync(PROJECT + path.replace(/^swarmkeep\//, "").replace(/^@/, "node_modules/@"), "utf8"),
      }),
    }),
  ) as Output;
  expect(errors.map(({ formattedMessage }) => formattedMessage)).to.deep.equal([]);
  return (name: string) => {
    const { abi, evm } = contracts[`${name}.sol`]![name]!;
    return { abi, bytecode: evm.bytecode.object };
  };
}

describe("the example contract for readings of devices", () => {
  let compiled: ReturnType<typeof compile>;
  before(() => {
    compiled = compile({ "Certificates.sol": CERTIFICATES });
  });

  async function deployOn(opened: ReturnType<typeof openMesh>) {
    const mesh = await use(await opened);
    const deploy = async (name: string, ...given: unknown[]) => {
      const { abi, bytecode } = compiled(name);
      return (await new ethers.ContractFactory(abi, bytecode, mesh.stranger).deploy(...given)) as Contract;
    };
    const readings = await deploy("MeterReadings", await mesh.anchor.getAddress(), SCOPE);
    const externalAad = getBytes(await mesh.anchor.domainSeparator());
    const audience = contractAudience(mesh.chainId, await readings.getAddress());
    const now = await time.latest();

    const certify = (changes: Partial<CertificateFields> = {}, secret = GROUP_SECRET): Uint8Array => {
      // No test lasts a day, however slow the machine.
      const terms = { notBefore: now - 600, expires: now + 86_000, key: holder.key, scope: SCOPE, index: 260 };
      const fields = certificateFields({ ...terms, ...changes });
      return blsCertificate(fields, externalAad, (message) => blstBls.sign(secret, message));
    };
    const sign = (changes: Partial<MessageRequest> = {}): Promise<Uint8Array> => {
      const claims = { audience, signedAt: now, id: secretOf(9n).slice(16) };
      const signer = { certificate: certify(), externalAad, sign: holder.sign };
      return signMessage({ content: getBytes(word(42)), ...claims, ...signer, ...changes });
    };
    const submit = readings.getFunction("submit");
    const send = async (changes: Partial<MessageRequest> = {}) => submit(messageArgument(await sign(changes)));
    const refuses = (sent: Promise<unknown>, error: string) =>
      expect(sent).to.be.revertedWithCustomError(readings, error);
    return { mesh, readings, audience, now, deploy, certify, sign, submit, send, refuses };
  }

  const deployed = () => deployOn(openMesh(connection));

  it("accepts a reading once, within its gas", async () => {
    const { readings, now, send, refuses } = await loadFixture(deployed);
    const first = send();
    await expect(first).to.emit(readings, "ReadingSubmitted").withArgs(260, now, 42);
    expect(await gasOf(first)).to.be.below(GAS.first);
    await refuses(send(), "ReadingNotNewer");
    await refuses(send({ signedAt: now - 1 }), "ReadingNotNewer");
    const later = await gasOf(send({ signedAt: now + 1, content: getBytes(word(43)) }));
    expect(later).to.be.below(GAS.later);
    expect([...(await readings.getFunction("latest")(260))]).to.deep.equal([now + 1, 43]);
  });

  it("accepts a reading only as the device signed it, for this contract on this chain", async () => {
    const { mesh, readings, audience, now, certify, sign, submit, send, refuses } = await loadFixture(deployed);
    const given = messageArgument(await sign());
    const other = certificateArgument(certify({ index: 261 }));
    for (const change of [
      { content: word(43) },
      { signedAt: now + 1 },
      { id: `0x${"00".repeat(16)}` },
      { r: word(1) },
      { certificate: other },
    ]) {
      await refuses(submit({ ...given, ...change }), "MessageNotSigned");
    }
    for (const change of [
      { audience: contractAudience(1, await readings.getAddress()) },
      { audience: contractAudience(mesh.chainId, mesh.stranger.address) },
      { externalAad: new Uint8Array(32) },
      { sign: p256Holder("other").sign },
    ]) {
      await refuses(send(change), "MessageNotSigned").withArgs(260, audience);
    }
  });

  it("accepts both values of s, and keys with an even and an odd y", async () => {
    const { readings, now, certify, sign, submit, send } = await loadFixture(deployed);
    const message = decodeSignedMessage(await sign());
    const { r, s } = p256.Signature.fromBytes(message.signature);
    const signature = getBytes(concat([word(r), word(p256.Point.Fn.ORDER - s)]));
    await expect(submit(messageArgument(encodeSignedMessage({ ...message, signature })))).to.emit(
      readings,
      "ReadingSubmitted",
    );
    const holders = [..."abcdefgh"].map((label) => p256Holder(label));
    for (const prefix of [2, 3]) {
      const { key, sign: by } = holders.find((one) => one.key.bytes[0] === prefix)!;
      const sent = send({ certificate: certify({ key }), sign: by, signedAt: now + prefix });
      await expect(sent).to.emit(readings, "ReadingSubmitted");
    }
  });

  it("accepts numbers and lengths of every encoded size", async () => {
    const { readings, certify, send } = await loadFixture(deployed);
    for (const index of [0, 23, 24, 255, 256, 65_535, 65_536, 2 ** 32 - 1, 2 ** 32]) {
      const certificate = certify({ index, deviceClass: 24, expires: 2 ** 32 + 1 });
      const content = new Uint8Array(index === 65_536 ? index : 32 + (index % 300));
      await expect(send({ certificate, content })).to.emit(readings, "ReadingSubmitted");
    }
  });

  it("refuses a certificate that the swarm did not sign, that is not in force, or is for another scope", async () => {
    const { now, certify, sign, submit, send, refuses } = await loadFixture(deployed);
    const given = messageArgument(await sign());
    const negated = word(p256.Point.Fp.ORDER - BigInt(given.certificate.y));
    for (const change of [{ device: 261 }, { deviceClass: 2 }, { expires: now + 90_000 }, { y: negated }]) {
      await refuses(submit({ ...given, certificate: { ...given.certificate, ...change } }), "DeviceNotCertified");
    }
    await refuses(send({ certificate: certify({}, secretOf(8n)) }), "DeviceNotCertified");
    await refuses(send({ certificate: certify({ notBefore: now + 80_000 }) }), "CertificateNotInForce");
    await refuses(send({ certificate: certify({ expires: now }), signedAt: now - 5 }), "CertificateNotInForce");
    for (const scope of [SCOPES[0] as string, `${SCOPE}d`, "geo:u3"]) {
      await refuses(send({ certificate: certify({ scope }) }), "CertificateOutOfScope").withArgs(scope, SCOPE);
    }
  });

  it("refuses a time in the future, which would block later readings, or outside the certificate's validity", async () => {
    const { readings, now, certify, send, refuses } = await loadFixture(deployed);
    await refuses(send({ signedAt: now - 661 }), "MessageTimeInvalid");
    await expect(send({ signedAt: now - 660 })).to.emit(readings, "ReadingSubmitted");
    const block = now + 50_000;
    await time.setNextBlockTimestamp(block);
    await refuses(send({ signedAt: block + 61 }), "MessageTimeInvalid");
    await time.setNextBlockTimestamp(block + 10);
    await refuses(send({ signedAt: block + 20, certificate: certify({ expires: block + 20 }) }), "MessageTimeInvalid");
    await time.setNextBlockTimestamp(block + 20);
    await expect(send({ signedAt: block + 80 })).to.emit(readings, "ReadingSubmitted");
  });

  it("refuses a device from the block on in which it is revoked or held, whatever time it names", async () => {
    const { mesh, now, certify, send, refuses } = await loadFixture(deployed);
    await mesh.revocations.connect(mesh.registrar).hold(FIRST_BATCH, [1], [1n << 4n]);
    await refuses(send({ signedAt: now - 500 }), "DeviceRevoked").withArgs(260);
    await refuses(send({ certificate: certify({ index: 1 }) }), "DeviceRevoked").withArgs(1);
  });

  it("accepts certificates after a rotation, and after a re-key only those of the new keys", async () => {
    const { mesh, readings, now, certify, send, refuses } = await loadFixture(deployed);
    await mesh.ceremony.install(officeOf(mesh, 2n));
    await expect(send()).to.emit(readings, "ReadingSubmitted");
    await mesh.ceremony.install(officeOf(mesh, 3n, 2n, secretOf(8n)));
    await refuses(send({ signedAt: now + 1 }), "CertificateOfOtherKeys").withArgs(1, 2);
    const renewed = certify({ generation: 2 }, secretOf(8n));
    await expect(send({ signedAt: now + 1, certificate: renewed })).to.emit(readings, "ReadingSubmitted");
  });

  it("refuses all certificates once the group keys are disabled", async () => {
    const { mesh, send, refuses } = await loadFixture(deployed);
    const anchor = await mesh.anchor.getAddress();
    await connection.networkHelpers.setBalance(anchor, 10n ** 18n);
    await mesh.groupKeys.connect(await connection.ethers.getImpersonatedSigner(anchor)).disableKeys();
    await refuses(send(), "GroupKeysDisabled");
  });

  it("refuses everything once the mesh has moved, and trusts no successor by itself", async () => {
    const first = openMesh(connection, 1n, { deploy: release1(connection) });
    const { mesh, readings, now, send, refuses } = await deployOn(first);
    await expect(send()).to.emit(readings, "ReadingSubmitted");
    const next = await prepare(mesh);
    await expect(send({ signedAt: now + 1 })).to.emit(readings, "ReadingSubmitted");
    await next.groupKeys.takeOver();
    await refuses(send({ signedAt: now + 2 }), "AnchorSuperseded").withArgs(next.anchor.target);
  });

  it("stays with its contracts while the named successor has no genesis", async () => {
    const { mesh, readings, send } = await loadFixture(deployed);
    await nameSuccessor(mesh, await deploySuccessor(mesh));
    await expect(send()).to.emit(readings, "ReadingSubmitted");
  });

  it("verifies a certificate alone, with both coordinates of its key", async () => {
    const { mesh, deploy, certify } = await loadFixture(deployed);
    const certificates = await deploy("Certificates");
    const check = (given: object) => certificates.getFunction("check")(mesh.anchor, SCOPE, given);
    const given = certificateArgument(certify());
    await check(given);
    for (const change of [{ device: 261 }, { y: word(BigInt(given.y) + 2n) }]) {
      await expect(check({ ...given, ...change })).to.be.revertedWithCustomError(certificates, "DeviceNotCertified");
    }
  });

  it("a contract that asks for a scope or those below it refuses wider ones, siblings and all under an invalid scope", async () => {
    const { mesh, deploy, certify, sign } = await loadFixture(deployed);
    const receiver = await deploy("Certificates");
    const audience = contractAudience(mesh.chainId, await receiver.getAddress());
    const calls = async (required: string, scope: string, secret = GROUP_SECRET) => {
      const certificate = certify({ scope }, secret);
      const message = messageArgument(await sign({ certificate, audience }));
      return [
        () => receiver.getFunction("checkWithin")(mesh.anchor, required, message.certificate),
        () => receiver.getFunction("readWithin")(mesh.anchor, required, message),
      ] as const;
    };
    for (const [required, scope] of [
      ["grp:plant/doors", "grp:plant/doors"],
      ["grp:plant/doors", "grp:plant/doors/north"],
      ["geo:u33", "geo:u33d"],
    ] as const) {
      const [check, read] = await calls(required, scope);
      await check();
      expect(await read()).to.equal(260);
    }
    for (const [required, scope] of [
      ["grp:plant/doors", "grp:plant"],
      ["grp:plant/doors", "grp:plant/doors-old"],
      ["grp:plant/doors", "grp:plant/lamps/north"],
      ["grp:plant/", "grp:plant/doors"],
      ["geo:u33d", "geo:u33"],
      ["geo:u33", "grp:u33"],
      ["geo:", "geo:u33"],
      ["", "geo:u33"],
    ] as const) {
      for (const call of await calls(required, scope)) {
        await expect(call()).to.be.revertedWithCustomError(receiver, "CertificateOutOfScope").withArgs(scope, required);
      }
    }
    for (const call of await calls("grp:plant", "grp:plant/doors", secretOf(8n))) {
      await expect(call()).to.be.revertedWithCustomError(receiver, "DeviceNotCertified");
    }
  });

  it("gets no arguments from certificates with Ed25519, or with values outside their curves", async () => {
    const { key, sign } = holder;
    for (const certificate of [issue(), issue({ key }, COSE_ALG.eddsa)]) {
      expect(() => certificateArgument(certificate))
        .to.throw(/Ed25519/)
        .with.property("code", "not-for-contracts");
    }
    const certificate = issue({ key });
    const unsigned = certificate.slice().fill(0, -96);
    expectRefusal(() => certificateArgument(unsigned), "malformed", "certificate.signature");
    const offCurve = issue({ key: { ...key, bytes: key.bytes.slice().fill(0xff, 1) } });
    expectRefusal(() => certificateArgument(offCurve), "malformed", "certificate.key");
    const message = decodeSignedMessage(await signedMessage({ certificate, sign }));
    const zeros = encodeSignedMessage({ ...message, signature: new Uint8Array(64) });
    expectRefusal(() => messageArgument(zeros), "malformed", "message.signature");
  });
});
