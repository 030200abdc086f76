/** Scenario: `swarmkeep up --rpc` on a Hardhat node with the default mining, which is for transactions only. */
import { join } from "node:path";

import { expect } from "chai";

import { openLocalMesh } from "../../src/api/local.js";
import { openDevice } from "../../src/device/open.js";
import { type TestChain, startChain } from "../ledger/support/chain.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { codeOf } from "../errors.js";
import { command } from "./processes.js";
import { stopEveryUp, up } from "./up-process.js";
import { eventually } from "./waiting.js";

describe("swarmkeep up --rpc", () => {
  let chain: TestChain;
  before(async () => (chain = await startChain()));
  after(async () => {
    await stopEveryUp();
    await chain.close();
    await removeScratchFolders();
  });

  it("founds a mesh, continues it, and replaces a list of an hour as soon as a device is revoked", async () => {
    const folder = join(await scratchFolder(), "mesh");
    await up(["--rpc", chain.url, "--data", folder]);
    const mesh = await openLocalMesh(folder);
    const device = await mesh.registerDevice();
    expect(await codeOf(mesh.awaitCommitteeAfter(1n))).to.equal("no-rotation");
    await stopEveryUp();
    expect(await chain.rpc("hardhat_getAutomine")).to.equal(true);
    expect(await codeOf(openLocalMesh(folder))).to.equal("mesh-not-running");
    for (const other of [`--rpc=${chain.url}/other`, "--node=anvil", "--spares=1"]) {
      expect((await command(["up", other, "--data", folder]).ended).stderr).to.contain("(mesh-differs)");
    }

    expect((await up(["--data", folder])).printed).to.contain("Continuing the mesh");
    const { agent } = await openDevice(device.folder, device.passphrase);
    try {
      await agent.enrol();
      const { head } = await eventually("a head is signed", () => agent.head());
      expect(head.expires - head.issued).to.equal(108_044);
      await (await openLocalMesh(folder)).revoke(device.index);
      await eventually("the list has the device", async () =>
        expect(await codeOf(agent.drlProof())).to.equal("revoked"),
      );
    } finally {
      await agent.close();
    }
  });
});
