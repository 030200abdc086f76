/** Hardhat's own commands, at their defaults, on both chains of `up`. The chains run without a mesh. */
import { execFile } from "node:child_process";
import { readFile, symlink, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { makeFolder } from "../../src/base/runtime/atomic-file.js";
import { type LocalNode, availableKinds } from "../../src/ledger/local-node.js";
import { startKeptChain } from "../../src/local/chain/kept-chain.js";
import { startGethNode } from "../../src/local/geth/geth-node.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { skipWithout } from "../chain/sites.js";
import { ChainClient } from "./chain/chain-client.js";

/** geth has no keys, so its network gets the setting that the guide prescribes. */
const [, ACCOUNTS] = /`(accounts: \{.*?\})`/.exec(await readFile("docs/operate/one-machine.md", "utf8")) ?? [];

const FILES = {
  "package.json": '{ "name": "counter", "type": "module" }',
  "hardhat.config.js": `
    import { fileURLToPath } from "node:url";
    import ethers from "@nomicfoundation/hardhat-ethers";
    import ignition from "@nomicfoundation/hardhat-ignition-ethers";
    const url = process.env.RPC;
    export default {
      plugins: [ethers, ignition],
      solidity: { version: "0.8.37", path: fileURLToPath(import.meta.resolve("solc/soljson.js")) },
      networks: { anvil: { type: "http", url }, geth: { type: "http", url, ${ACCOUNTS} } },
    };`,
  "contracts/Counter.sol": `
    // SPDX-License-Identifier: MIT
    pragma solidity ^0.8.0;
    contract Counter {
      uint256 public total;
      error Zero();
      function add(uint256 amount) external { require(amount > 0, Zero()); total += amount; }
    }`,
  "ignition/modules/Counter.js": `
    import { buildModule } from "@nomicfoundation/hardhat-ignition/modules";
    export default buildModule("Counter", (m) => {
      const counter = m.contract("Counter");
      m.call(counter, "add", [5]);
      return { counter };
    });`,
  "script.js": `
    import { network } from "hardhat";
    const { ethers } = await network.create();
    const counter = await ethers.deployContract("Counter", (await ethers.getSigners())[19]);
    await counter.waitForDeployment();
    await (await counter.add(2)).wait();
    const refusal = await counter.add.staticCall(0).catch((error) => counter.interface.parseError(error.data).name);
    console.log("total", String(await counter.total()), "refusal", refusal);`,
};
/** The selector of `total()`. */
const TOTAL = "0x2ddbd13a";

describe("a Hardhat project", function () {
  this.timeout(300_000);
  let project: string, port: number;
  let node: LocalNode | undefined;

  before(async () => {
    project = await scratchFolder();
    [port = 0] = await freePorts(1);
    await symlink(resolve("node_modules"), join(project, "node_modules"));
    for (const [name, text] of Object.entries(FILES)) {
      await makeFolder(dirname(join(project, name)));
      await writeFile(join(project, name), text);
    }
  });
  afterEach(() => node?.stop());
  after(removeScratchFolders);

  async function hardhat(line: string): Promise<string> {
    // `hardhat test` passes its own options on in the environment.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("HARDHAT_"));
    const env = { ...Object.fromEntries(inherited), RPC: node?.url, NO_COLOR: "1" };
    const words = ["node_modules/hardhat/dist/src/cli.js", ...line.split(" ")];
    const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: project, env }).catch(
      (error: Error & { stdout: string }) => expect.fail(error.message + error.stdout),
    );
    return stdout;
  }

  /** Returns Ignition's output, after checking that the module's contract exists and was called once. */
  async function deploy(network: string): Promise<string> {
    const printed = await hardhat(`ignition deploy ignition/modules/Counter.js --network ${network}`);
    const [, to] = /^Counter#Counter - (0x\w+)$/m.exec(printed) ?? [];
    const client = new ChainClient(String(node?.url));
    const total = await client.rpc("eth_call", { to, data: TOTAL }, "latest").finally(() => client.close());
    expect(Number(total), printed).to.equal(5);
    return printed;
  }

  for (const [network, start] of Object.entries({ anvil: startKeptChain, geth: startGethNode })) {
    it(`deploys on the ${network} of up, once after a restart, and again on a new chain`, async function () {
      if (network === "geth") skipWithout(this, "geth");
      else if (!availableKinds().includes("anvil")) this.skip();
      const restart = async (folder: string): Promise<void> => {
        await node?.stop();
        node = await start({ folder, port });
      };
      const folder = await scratchFolder();
      await restart(folder);
      expect(await deploy(network)).to.contain("Executed Counter#Counter.add");
      expect(await hardhat(`run script.js --no-compile --network ${network}`)).to.contain("total 2 refusal Zero");

      await restart(folder);
      expect(await deploy(network)).to.contain("Nothing new to deploy");

      await restart(await scratchFolder());
      expect(await deploy(network)).to.contain("Executed Counter#Counter.add");
    });
  }
});
