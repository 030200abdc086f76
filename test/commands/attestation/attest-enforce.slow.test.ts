/** A registrar's commands on a chain in this process, beside members that hold no device themselves. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { getBytes, sha256 } from "ethers";

import { type RunningServer, startServer } from "../../../src/base/net/server.js";
import { tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { ATTESTATION_PATH } from "../../../src/attestation/core/paths.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { PARAMETERS } from "../../contracts/mesh.js";
import { TestMesh } from "../../device/mesh-fixture.js";
import { UNHURRIED } from "../../base/net/unhurried.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { LogWorld } from "../../attestation/node/log-world.js";
import { PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";

const POLICY = "0x821901";
const HOUR = 3_600;

describe("attest, as a registrar", () => {
  let world: LogWorld;
  let server: RunningServer;
  let folder: string;
  let account: string;
  const attest = (...words: readonly string[]) => swarmkeep(["attest", ...words, "--data", join(folder, "registrar")]);

  before(async () => {
    world = await LogWorld.open();
    folder = await scratchFolder();
    const { anchor, meshId, chainId, on } = world.mesh;
    const place = { chainId, meshId: getBytes(meshId), anchor: await anchor.getAddress(), deployedBlock: 0 };
    const mesh = { ...TEST_MESH, ...place, rpc: [world.url], ownNode: true, attestationLog: world.address };
    const registrar = await createRegistrarFolder(join(folder, "registrar"), PASSPHRASE, mesh, LIGHT_KDF);
    account = registrar.address;
    await registrar.close();
    await on.networkHelpers.setBalance(account, 10n ** 18n);
    const { tlsKey } = (await TestMesh.create(4)).validator(1);
    server = await startServer({
      port: 0,
      identity: await tlsIdentity(tlsKey.export({ format: "der", type: "pkcs8" })),
      routes: [
        {
          method: "GET",
          path: `${ATTESTATION_PATH.deadlines}/:root`,
          handle: ({ parameters, query }) => ({
            body: world.member(1).deadlines.page(parameters["root"] ?? "", Number(query.get("from"))),
          }),
        },
      ],
      log: silentLogger,
      limits: UNHURRIED,
    });
  });
  after(async () => {
    await server?.close();
    await world?.close();
    await removeScratchFolders();
  });

  it("holds an overdue device by a transaction from its own account", async () => {
    const { log, mesh } = world;
    await log.connect(mesh.registrar).changePolicy(1, POLICY);
    const policy = getBytes(sha256(POLICY));
    await world.attest([1, 2, 3], { index: 1, policy, expires: world.now + HOUR });
    await world.attest([1, 2, 3], { index: 2, policy });
    await world.interval();
    await mesh.on.networkHelpers.time.increase(HOUR + 2 * PARAMETERS.headSeconds);
    expect(await log.isHeld(1)).to.equal(false);

    const { stdout, stderr } = await attest("enforce", "--validator", `127.0.0.1:${server.port}`, "--json");
    const [held] = await log.queryFilter(log.filters.AttestationHeld());
    const receipt = await held?.getTransactionReceipt();
    expect(receipt?.from, stderr).to.equal(account);
    expect(JSON.parse(stdout)).to.deep.equal({ held: 1, released: 0, gas: String(receipt?.gasUsed) });
    expect([await log.isHeld(1), await log.isHeld(2)]).to.deep.equal([true, false]);
    await world.read();
    await world.read();
    expect(world.member(2).projection.bitmap.isUnattested(1), "for members").to.equal(true);
  });

  it("names a fleet that does not exist", async () => {
    const file = join(folder, "policy.json");
    const software = { measurements: { kernel: "11".repeat(32) } };
    await writeFile(file, JSON.stringify({ maximumAge: "1h", evidence: { software } }));
    for (const words of [["set", file], ["set", "--none"], ["show"]]) {
      const mesh = join(folder, "registrar", "mesh.json");
      expectSentence(await attest("policy", ...words, "--fleet=7", "--mesh", mesh), "usage", "unknown-fleet");
    }
  });
});
