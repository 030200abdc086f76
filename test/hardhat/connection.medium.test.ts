/** `connection.swarmkeep`, in projects without hardhat-ethers and Ignition. */
import { join } from "node:path";

import { expect } from "chai";
import type { HardhatUserConfig } from "hardhat/types/config";

import { takeLock } from "../../src/base/runtime/lock.js";
import type { MeshFile } from "../../src/base/runtime/mesh-file.js";
import { addressesAt } from "../../src/ledger/contracts.js";
import { announceReady } from "../../src/local/ready-file.js";
import { OWN_MESH, writeContext } from "../../src/terminal/contexts.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { codeOf, errorOf } from "../errors.js";
import { lastingPort } from "../ports.js";
import { type ServedMesh, projectWith, serveMesh, swarmFileOf, writeMesh } from "./served-mesh.js";

describe("connection.swarmkeep", () => {
  let port: number;
  let url: string;
  let served: ServedMesh;

  before(async () => {
    port = await lastingPort();
    url = `http://127.0.0.1:${port}`;
    served = await serveMesh(port);
  });
  after(() => served.close());
  after(removeScratchFolders);

  /** Connects to the network `swarm` of a project whose folder has this mesh file. */
  async function swarmWith(file: MeshFile | undefined, at = port) {
    const hre = await projectWith({ swarmkeep: { port: at } });
    if (file !== undefined) await writeMesh(swarmFileOf(hre), file);
    return (await hre.network.create("swarm")).swarmkeep;
  }

  it("finds the mesh of hardhat swarm on the networks swarm and localhost", async () => {
    const hre = await projectWith({ swarmkeep: { port }, networks: { localhost: { type: "http", url } } });
    await writeMesh(swarmFileOf(hre), served.file);
    for (const name of ["swarm", "localhost"]) {
      const { swarmkeep } = await hre.network.create(name);
      const { revocations, anchor } = await swarmkeep.getContracts();
      expect(await swarmkeep.getAnchor()).to.equal(served.file.anchor);
      expect(await swarmkeep.getAddresses()).to.deep.equal(await addressesAt(served.file.anchor, anchor.runner!));
      expect(await revocations.isRevoked(0)).to.equal(false);
    }
  });

  it("waits for a mesh that is starting, whose folder still has the previous mesh", async () => {
    const hre = await projectWith({ swarmkeep: { port } });
    const { folder } = hre.config.swarmkeep;
    await writeMesh(swarmFileOf(hre), { ...served.file, meshId: new Uint8Array(32) });
    const lock = await takeLock(folder);
    const anchor = (await hre.network.create("swarm")).swarmkeep.getAnchor();
    // Another project's lookup takes as long as this one would without waiting.
    await (await swarmWith(served.file)).getAnchor();
    await writeMesh(swarmFileOf(hre), served.file);
    await announceReady(folder, { url: "http://127.0.0.1:1", key: undefined });
    expect(await anchor.finally(() => lock.release())).to.equal(served.file.anchor);
  });

  it("never returns an anchor that is not on the chain", async () => {
    const { registry } = await (await swarmWith(served.file)).getAddresses();
    const stale: [Partial<MeshFile>, code: string][] = [
      [{ anchor: `0x${"12".repeat(20)}` }, "mesh-not-on-chain"],
      [{ anchor: registry, meshId: new Uint8Array(32) }, "mesh-not-on-chain"],
      [{ meshId: new Uint8Array(32) }, "mesh-not-on-chain"],
      [{ chainId: 1_337n }, "wrong-chain"],
    ];
    for (const [change, code] of stale) {
      const swarmkeep = await swarmWith({ ...served.file, ...change });
      for (const call of [swarmkeep.getAnchor, swarmkeep.getContracts, swarmkeep.openLocalMesh]) {
        expect(await codeOf(call()), Object.keys(change).join()).to.equal(code);
      }
    }
  });

  it("advises to start hardhat swarm if its folder or its node is missing", async () => {
    const noFolder = await errorOf((await swarmWith(undefined)).getAnchor());
    const noNode = await errorOf((await swarmWith(served.file, await lastingPort())).getAnchor());
    expect([noFolder.code, noNode.code]).to.deep.equal(["mesh-not-running", "network-unreachable"]);
    for (const { advice } of [noFolder, noNode]) expect(advice).to.contain("npx hardhat swarm");
  });

  it("finds the mesh that a network names by a file, also with overridden settings", async () => {
    const ledger = { type: "http", url, swarmkeep: { mesh: "ledger/mesh.json" } } as const;
    const hre = await projectWith({ networks: { ledger, unnamed: { type: "http", url } } });
    await writeMesh(join(hre.config.paths.root, "ledger", "mesh.json"), served.file);
    const { swarmkeep } = await hre.network.create({ network: "ledger", override: { timeout: 90_000 } });
    expect(await swarmkeep.getAnchor()).to.equal(served.file.anchor);
    expect(await codeOf(swarmkeep.openLocalMesh())).to.equal("no-local-mesh");
    expect(await codeOf((await hre.network.create("unnamed")).swarmkeep.getAnchor())).to.equal("no-mesh-named");
  });

  it("finds the mesh that a network names by a context", async () => {
    const [name, folder] = ["plant", await scratchFolder()];
    const hre = await projectWith({ networks: { ledger: { type: "http", url, swarmkeep: { context: name } } } });
    const { swarmkeep } = await hre.network.create("ledger");
    const operator = join(folder, "operator");
    await writeMesh(join(operator, "mesh.json"), served.file);
    const { env } = process;
    process.env = { ...env, SWARMKEEP_CONTEXTS: join(folder, "contexts") };
    try {
      expect(await codeOf(swarmkeep.getAnchor())).to.equal("no-context");
      for (const paths of [
        { mesh: join(operator, "mesh.json") },
        { folder: operator },
        { folders: { [OWN_MESH]: folder } },
      ]) {
        await writeContext({ name, ...paths });
        expect(await swarmkeep.getAnchor(), JSON.stringify(paths)).to.equal(served.file.anchor);
      }
    } finally {
      process.env = env;
    }
  });

  it("refuses an invalid setting of a network, and names its place", async () => {
    const invalid: [unknown, RegExp][] = [
      ["local", /networks\.ledger\.swarmkeep: Expected either/],
      [{}, /Expected either/],
      [{ anchor: "0x" }, /Expected either/],
      [{ context: "local", mesh: "mesh.json" }, /Expected either/],
      [{ context: 1 }, /swarmkeep\.context: Expected the name/],
      [{ mesh: "" }, /swarmkeep\.mesh: Expected the path/],
    ];
    for (const [swarmkeep, message] of invalid) {
      const config = { networks: { ledger: { type: "http", url, swarmkeep } } } as HardhatUserConfig;
      expect(await projectWith(config).then(() => "accepted", String)).to.match(message);
    }
  });

  it("has the newest fixture that no snapshot has removed, on that connection alone", async () => {
    const { network } = await projectWith();
    const { swarmkeep, provider } = await network.create();
    const empty: unknown = await provider.request({ method: "evm_snapshot" });
    const first = await swarmkeep.deployTestMesh({ scope: "grp:plant" });
    const withFirst: unknown = await provider.request({ method: "evm_snapshot" });
    const second = await swarmkeep.deployTestMesh();
    expect([first.device.scope, await swarmkeep.getAnchor()]).to.deep.equal(["grp:plant", second.anchor]);
    expect(await codeOf((await network.create()).swarmkeep.getAnchor())).to.equal("no-mesh-named");

    await provider.request({ method: "evm_revert", params: [withFirst] });
    await first.device.revoke();
    expect(await (await swarmkeep.getContracts()).revocations.isRevoked(first.device.index)).to.equal(true);

    await provider.request({ method: "evm_revert", params: [empty] });
    expect((await errorOf(swarmkeep.getAnchor())).advice).to.contain("deployTestMesh");
  });
});
