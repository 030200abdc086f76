/** Hardhat's own commands, at their defaults, on both chains of `up`. The chains run without a mesh. */
import { readFile } from "node:fs/promises";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { type LocalNode, availableKinds } from "../../src/ledger/local-node.js";
import { startKeptChain } from "../../src/local/chain/kept-chain.js";
import { startGethNode } from "../../src/local/geth/geth-node.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { skipWithout } from "../chain/sites.js";
import { ChainClient } from "./chain/chain-client.js";
import { COUNTER, configWith, createProject, hardhatIn } from "./hardhat-project.js";

/** geth has no keys, so its network gets the setting that the guide prescribes. */
const [, ACCOUNTS] = /`(accounts: \{.*?\})`/.exec(await readFile("docs/operate/one-machine.md", "utf8")) ?? [];

const SCRIPT = `
    import { network } from "hardhat";
    const { ethers } = await network.create();
    const counter = await ethers.deployContract("Counter", (await ethers.getSigners())[19]);
    await counter.waitForDeployment();
    await (await counter.add(2)).wait();
    const refusal = await counter.add.staticCall(0).catch((error) => counter.interface.parseError(error.data).name);
    console.log("total", String(await counter.total()), "refusal", refusal);`;
/** The selector of `total()`. */
const TOTAL = "0x2ddbd13a";

describe("a Hardhat project", function () {
  this.timeout(300_000);
  let project: string, port: number;
  let node: LocalNode | undefined;

  before(async () => {
    [port = 0] = await freePorts(1);
    const http = `type: "http", url: "http://127.0.0.1:${port}"`;
    const config = configWith(`anvil: { ${http} }, geth: { ${http}, ${ACCOUNTS} }`);
    project = await createProject({ ...COUNTER, ...config, "script.js": SCRIPT });
  });
  afterEach(() => node?.stop());
  after(removeScratchFolders);

  /** Returns Ignition's output, after checking that the module's contract exists and was called once. */
  async function deploy(network: string): Promise<string> {
    const printed = await hardhatIn(project, `ignition deploy ignition/modules/Counter.js --network ${network}`);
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
      expect(await hardhatIn(project, `run script.js --no-compile --network ${network}`)).to.contain(
        "total 2 refusal Zero",
      );

      await restart(folder);
      expect(await deploy(network)).to.contain("Nothing new to deploy");

      await restart(await scratchFolder());
      expect(await deploy(network)).to.contain("Executed Counter#Counter.add");
    });
  }
});
