/** Every public function of the package has an example, and all examples are correct. */
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import * as verify from "../../src/api/verify.js";
import * as device from "../../src/api/device.js";
import * as contracts from "../../src/api/contracts.js";
import * as keys from "../../src/api/keys.js";
import * as sealing from "../../src/api/sealing.js";
import * as shards from "../../src/api/shards.js";
import * as testing from "../../src/api/testing.js";
import { issue, p256Holder, signedMessage } from "../ca/core/fixtures.js";
import { connection } from "../contracts/mesh.js";
import { withFleet } from "../contracts/shard-map-fixture.js";
import { DIGEST, postSigningDevice } from "../shards/client/signing-device.js";
import { PASSPHRASE } from "../cli/command-line.js";
import { openSealingWorld } from "../sealing/client/sealing-world.js";
import { jointMesh, sealedJointly } from "../sealing/joint-data.js";
import { ownerKey } from "../shards/joint/samples.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { examplesOf, runExample } from "./api-examples.js";
import { deviceValues, keysValues, shardsValues, verifyValues } from "./api-values.js";

/** Examples on a chain of the tests. */
async function contractsValues(): Promise<Record<string, unknown>> {
  const mesh = await withFleet(connection);
  const { anchor, meshId } = mesh;
  const signature = await postSigningDevice(mesh, { version: 1 });
  const [address, { provider }] = [await anchor.getAddress(), connection.ethers];
  const { key, sign } = p256Holder();
  const certificate = issue({ key });
  return {
    certificate,
    signedMessage: await signedMessage({ certificate, sign }),
    signature,
    digest: DIGEST,
    address,
    provider,
    meshId,
    addresses: await contracts.addressesOf(address, provider),
  };
}

async function sealingValues(): Promise<Record<string, unknown>> {
  const world = await openSealingWorld();
  await world.generate();
  const { data: sealedByDevice } = await world.seal("23.5 degrees");
  const { content: delegated } = await world.withMaster((master) => master.delegate(1));
  const context = { device: world.index };
  const joint = { ownerKey, sealedJointly: await sealedJointly(), ...jointMesh };
  return {
    ...joint,
    registrar: world.registrar,
    passphrase: PASSPHRASE,
    context,
    delegated,
    sealedByDevice,
    stop: world.close,
  };
}

async function testingValues(): Promise<Record<string, unknown>> {
  return { provider: connection.provider, address: `0x${"12".repeat(20)}` };
}

async function keysOnChain(): Promise<Record<string, unknown>> {
  const [payer] = await connection.ethers.getSigners();
  return { ...(await keysValues()), payer };
}

for (const { name, module, valuesOf } of [
  { name: "./verify", module: { ...verify, ...verify.read }, valuesOf: verifyValues },
  { name: "./device", module: device, valuesOf: deviceValues },
  { name: "./shards", module: shards, valuesOf: shardsValues },
  { name: "./sealing", module: sealing, valuesOf: sealingValues },
  { name: "./testing", module: testing, valuesOf: testingValues },
  { name: "./keys", module: keys, valuesOf: keysOnChain },
  { name: "./contracts", module: contracts, valuesOf: contractsValues },
]) {
  describe(`examples of ${name}`, () => {
    const examples = examplesOf(fileURLToPath(new URL(`../../src/api/${name}.ts`, import.meta.url)));
    const functions = Object.entries(module).filter(([, value]) => typeof value === "function");
    let values: Record<string, unknown>;

    before(async () => {
      values = await valuesOf();
    });

    after(async () => {
      await (values["stop"] as (() => Promise<void>) | undefined)?.();
    });

    it("exist for every function", () => {
      expect(functions.map(([called]) => called).filter((called) => !examples.has(called))).to.deep.equal([]);
    });

    it("return what they show", async () => {
      for (const [called, code] of examples) {
        const folder = await scratchFolder();
        await runExample(code, { ...module, ...values, folder }).catch((error: unknown) => {
          throw new Error(`the example of ${called} fails: ${String(error)}`, { cause: error });
        });
      }
    });
  });
}
