/**
 * examples/contracts, compiled like a separate project: with imports by the package's name, and without the optimizer.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { type Contract, type InterfaceAbi, getBytes, hexlify, keccak256 } from "ethers";

import { type CertificateFields, certificatePayload, certificateToSign } from "../../src/ca/core/certificate.js";
import { COSE_ALG, KEY_TYPE } from "../../src/base/statements/cose.js";
import { GROUP_SECRET, SCOPES, blsSign, connection, opened, secretOf, word } from "./mesh.js";

const { ethers, networkHelpers } = connection;
const { loadFixture, time } = networkHelpers;

const PROJECT = fileURLToPath(new URL("../../", import.meta.url));
const NAME = "MeterReadings";
const SCOPE = SCOPES[1] as string;
const DEVICE_SECRET = secretOf(1_234n);
const batch = { fleetId: 1n, batch: 0n, manifestRoot: keccak256("0x01"), base: 0n, count: 300n };
const policy = { scopes: SCOPES, maximumLifetime: 86_400, quota: 1, joinMethods: 1, graceSeconds: 0 };

interface Output {
  readonly errors?: readonly { readonly severity: string; readonly formattedMessage: string }[];
  readonly contracts: Readonly<
    Record<
      string,
      Record<string, { readonly abi: InterfaceAbi; readonly evm: { readonly bytecode: { readonly object: string } } }>
    >
  >;
}

function compile(file: string, name: string) {
  const { compile: run } = createRequire(import.meta.url)("solc") as {
    compile(input: string, callbacks: { import(path: string): { contents: string } }): string;
  };
  const content = readFileSync(`${PROJECT}examples/contracts/${file}`, "utf8");
  const settings = { outputSelection: { "*": { "*": ["abi", "evm.bytecode.object"] } } };
  const input = { language: "Solidity", sources: { [file]: { content } }, settings };
  const { errors = [], contracts } = JSON.parse(
    run(JSON.stringify(input), {
      import: (path) => ({
        contents: readFileSync(PROJECT + path.replace(/^swarmkeep\//, "").replace(/^@/, "node_modules/@"), "utf8"),
      }),
    }),
  ) as Output;
  expect(errors.map(({ formattedMessage }) => formattedMessage)).to.deep.equal([]);
  const { abi, evm } = contracts[file]![name]!;
  return { abi, bytecode: evm.bytecode.object };
}

describe("the example contract for readings of devices", () => {
  const { abi, bytecode } = compile(`${NAME}.sol`, NAME);

  async function deployed() {
    const mesh = await opened();
    await mesh.fleets
      .connect(mesh.registrar)
      .registerFleet(1, SCOPES, policy, batch.manifestRoot, batch.base, batch.count);
    const factory = new ethers.ContractFactory(abi, bytecode, mesh.stranger);
    const readings = (await factory.deploy(await mesh.anchor.getAddress(), SCOPE)) as Contract;
    return { mesh, readings, now: await time.latest() };
  }

  type Deployed = Awaited<ReturnType<typeof deployed>>;

  /** Converts a device's certificate and its signature over a reading to the arguments of a transaction. */
  async function submission(
    { mesh, readings, now }: Deployed,
    changes: Partial<CertificateFields> = {},
    reading = { time: now, value: 42n },
  ) {
    const { x, y } = p256.Point.fromBytes(p256.getPublicKey(DEVICE_SECRET)).toAffine();
    const fields = {
      notBefore: now - 60,
      expires: now + 3_600,
      serial: secretOf(5n).slice(16),
      key: { type: KEY_TYPE.p256, bytes: p256.getPublicKey(DEVICE_SECRET, true) },
      scope: SCOPE,
      generation: 1,
      index: 260,
      deviceClass: 0,
      ...changes,
    };
    const separator = getBytes(await mesh.anchor.domainSeparator());
    const signed = certificateToSign(COSE_ALG.bls, separator, certificatePayload(fields));
    const signature = p256.sign(getBytes(await readings.getFunction("readingBytes")(reading)), DEVICE_SECRET);
    const certificate = {
      ...fields,
      serial: hexlify(fields.serial),
      x: word(x),
      y: word(y),
      device: fields.index,
      class: fields.deviceClass,
    };
    const halves = [hexlify(signature.subarray(0, 32)), hexlify(signature.subarray(32))] as const;
    return [certificate, blsSign(GROUP_SECRET, signed), reading, ...halves] as const;
  }

  it("accepts a reading once, and only as signed by the device", async () => {
    const at = await loadFixture(deployed);
    const submit = at.readings.getFunction("submit");
    const given = await submission(at);
    const [certificate, swarm, reading, r, s] = given;
    await expect(submit(certificate, swarm, { ...reading, value: 43n }, r, s)).to.be.revertedWithCustomError(
      at.readings,
      "WrongDeviceSignature",
    );
    await expect(submit(...given))
      .to.emit(at.readings, "ReadingSubmitted")
      .withArgs(260, at.now, 42);
    await expect(submit(...given)).to.be.revertedWithCustomError(at.readings, "ReadingNotNewer");
  });

  it("accepts numbers and lengths of every encoded size in a certificate", async () => {
    const at = await loadFixture(deployed);
    for (const index of [0, 23, 24, 255, 256, 65_536]) {
      const given = await submission(at, { index, deviceClass: 24 });
      await expect(at.readings.getFunction("submit")(...given)).to.emit(at.readings, "ReadingSubmitted");
    }
  });

  it("refuses a certificate that the swarm did not sign, that has expired, or is for another scope", async () => {
    const at = await loadFixture(deployed);
    const submit = at.readings.getFunction("submit");
    const [certificate, ...rest] = await submission(at);
    for (const [change, error] of [
      [{ device: 261 }, "NotCertified"],
      [{ y: word(BigInt(certificate.y) + 1n) }, "NotCertified"],
      [{ expires: at.now - 1 }, "NotInForce"],
      [{ scope: SCOPES[0] }, "WrongScope"],
    ] as const) {
      await expect(submit({ ...certificate, ...change }, ...rest)).to.be.revertedWithCustomError(at.readings, error);
    }
  });

  it("refuses a device from the block on in which it is revoked or held", async () => {
    const at = await loadFixture(deployed);
    const given = await submission(at);
    await at.mesh.revocations.connect(at.mesh.registrar).hold(batch, [1], [1n << 4n]);
    await expect(at.readings.getFunction("submit")(...given))
      .to.be.revertedWithCustomError(at.readings, "DeviceRevoked")
      .withArgs(260);
  });
});
