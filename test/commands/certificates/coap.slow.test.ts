/** `fleet coap`, `device coap` and `coap`, from a registrar's batch to a running gateway. */
import { readFile, readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { openGatewayFolder } from "../../../src/coap/folder.js";
import type { BatchFolder } from "../../../src/fleet/batch-folder.js";
import { provisionBatch, writeProvisioning } from "../../../src/fleet/factory.js";
import { batchesFolder, createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { codeOf } from "../../errors.js";
import { group } from "../../ca/core/roots/root-world.js";
import { withMbedTls } from "../../coap/clients.js";
import { root } from "../../coap/gateway-world.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { fingerprintOf } from "../../../src/base/runtime/mesh-file.js";
import { gatewayKeys } from "../../../src/fleet/gateway-keys.js";
import { type Outcome, PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";

const OWN = "of the gateway";
const mesh = { ...TEST_MESH, rootCertificate: root, rootFingerprint: fingerprintOf(root) };
const keysOf = (generation: number) => ({ generation, keys: group(generation).keys });

describe("commands for CoAP gateways", function () {
  let folder: string;
  const batches: BatchFolder[] = [];
  const file = (...names: string[]): string => join(folder, ...names);
  const give = (batch: string, gateway: string, passphrase = "gateway.txt", ...more: string[]): Promise<Outcome> => {
    const options = ["--gateway", gateway, "--out", file("gateway"), "--gateway-passphrase-file", file(passphrase)];
    return swarmkeep(["--data", file("registrar"), "fleet", "coap", batch, "--fast-keystore", ...options, ...more]);
  };
  const succeeds = async (outcome: Promise<Outcome>): Promise<void> => {
    const { code, stderr } = await outcome;
    expect(code, stderr).to.equal(0);
  };

  before(async () => {
    folder = await scratchFolder();
    await writeFile(file("gateway.txt"), OWN, { mode: 0o600 });
    await writeFile(file("registrar.txt"), PASSPHRASE, { mode: 0o600 });
    const registrar = await createRegistrarFolder(file("registrar"), PASSPHRASE, mesh, LIGHT_KDF);
    try {
      for (const [name, base] of [
        ["spring", 256],
        ["autumn", 512],
      ] as const) {
        const batch = await provisionBatch(join(batchesFolder(registrar), name), {
          mesh,
          lots: [
            { join: "pre-shared-key", count: 2 },
            { join: "identity-key", keyType: KEY_TYPE.p256, count: 1 },
          ],
          base,
          deviceClass: 0,
          scope: "geo:u33",
          lifetimeSeconds: 3_600,
          periodSeconds: 3_600,
          validators: [],
          accounts: [],
          devicePassphrase: PASSPHRASE,
          sealer: registrar.sealer,
          deviceCost: LIGHT_KDF,
        });
        const saved = await batch.save({ ...batch.facts, registered: { fleetId: 1, batch: batches.length } });
        // The batch that the gateway gets last has the older keys.
        const context = { mesh, periodSeconds: 3_600, validators: [], groupKeys: keysOf(name === "spring" ? 2 : 1) };
        await writeProvisioning(saved.file, await saved.records(), saved.facts, context, [0, 1, 2]);
        batches.push(saved);
      }
    } finally {
      await registrar.close();
    }
    await succeeds(give("spring", "hall-3"));
    await succeeds(give("autumn", "hall-3", "gateway.txt", "--device", "513"));
  });
  after(removeScratchFolders);

  it("give a gateway and a device the same key, which is sealed on the gateway and private on the device", async () => {
    const device = ["--data", file("lamp"), "device"];
    await succeeds(swarmkeep([...device, "init", (batches[0] as BatchFolder).file("devices", "1")]));
    await succeeds(swarmkeep([...device, "coap", "--gateway", "hall-3", "--out", file("files")]));
    expect(await readdir(file("files"))).to.deep.equal(["identity", "key.der", "psk", "request.der", "root.sha256"]);
    expect((await stat(file("files", "key.der"))).mode & 0o077).to.equal(0);
    expect(await readFile(file("files", "identity"), "utf8")).to.equal("swarmkeep/0707070707070707/257");
    const psk = await readFile(file("files", "psk"), "utf8");
    const gateway = await openGatewayFolder(file("gateway"), OWN);
    try {
      expect([...gateway.keys.keys()]).to.deep.equal([256, 257, 513]);
      expect(gateway.groupKeys).to.deep.equal(keysOf(2));
      expect(Buffer.from(gateway.keys.get(257) ?? []).toString()).to.equal(psk);
    } finally {
      await gateway.close();
    }
    expect(await codeOf(openGatewayFolder(file("gateway"), PASSPHRASE))).to.equal("wrong-passphrase");
  });

  it("refuse the registrar's passphrase, another gateway's folder and an invalid name", async () => {
    expectSentence(await give("spring", "hall-3", "registrar.txt"), "usage", "passphrase-shared");
    expectSentence(await give("spring", "hall-4"), "usage", "other-gateway");
    expectSentence(await give("spring", "Hall 4"), "usage", "bad-name");
  });

  it("refuse devices without a pre-shared key or a delivery, and an unregistered batch", async () => {
    const batch = batches[1] as BatchFolder;
    const order = { gateway: "hall-3", meshId: mesh.meshId, devicePassphrase: PASSPHRASE };
    for (const index of [511, 514, 515]) {
      expect(await codeOf(gatewayKeys(batch, { ...order, indexes: [index] }))).to.equal("no-pre-shared-key");
    }
    await rm(batch.file("devices", "0"), { recursive: true });
    expect(await codeOf(gatewayKeys(batch, order))).to.equal("key-missing");
    expect(await codeOf(gatewayKeys(await batch.save({ ...batch.facts, registered: undefined }), order))).to.equal(
      "not-registered",
    );
  });

  it("report a missing folder, compiler and program", async () => {
    const serve = (data: string, ...more: string[]): Promise<Outcome> =>
      swarmkeep(
        ["--data", file(data), "coap", "run", "--listen", "127.0.0.1:0", "--validator", "127.0.0.1:9", ...more],
        { SWARMKEEP_PASSPHRASE: OWN, CC: file("no-cc") },
      );
    expectSentence(await serve("absent"), "usage", "no-gateway");
    expectSentence(await serve("gateway", "--limit", "sessions=0"), "usage", "bad-limit");
    expectSentence(await serve("gateway", "--limit", "sessions=9"), "environment", "compiler-missing");
    expectSentence(await serve("gateway", "--dtls", file("absent")), "environment", "dtls-failed");
  });

  withMbedTls(() => {
    it("build the DTLS program", async () => {
      await succeeds(swarmkeep(["coap", "build", "--out", file("bin", "dtls")]));
      expect((await stat(file("bin", "dtls"))).mode & 0o100).to.equal(0o100);
    });
  });
});
