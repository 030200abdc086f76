/** Founds a mesh on chains that produce blocks slowly, or only on demand. */
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, toBeHex } from "ethers";

import { Endpoint } from "../../../src/ledger/endpoint.js";
import { timedBlock } from "../../../src/ledger/finality.js";
import {
  LOCAL_CHAIN_ID,
  type LocalNode,
  type LocalNodeOptions,
  startLocalNode,
} from "../../../src/ledger/local-node.js";
import { fundFromNode } from "../../../src/committee/client/dev-account.js";
import { ConfirmationWatch, awaitFinalBlock, idleChainCheck } from "../../../src/operator/mesh/deployment-blocks.js";
import { foundMesh } from "../../../src/operator/mesh/founding.js";
import { createOperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { LOCAL_PARAMETERS, type MeshParameters } from "../../../src/committee/client/parameters.js";
import { observeActivities } from "../../../src/base/runtime/activity.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import { codeOf } from "../../errors.js";

const PASSPHRASE = "blocks on demand";

describe("founding a mesh", () => {
  let node: LocalNode | undefined;

  afterEach(async () => {
    await node?.stop();
    await removeScratchFolders();
  });

  /** Returns the output while a mesh is founded on a new chain. */
  async function found(chain: LocalNodeOptions, parameters: Partial<MeshParameters>): Promise<string[]> {
    node = await startLocalNode({ kind: "anvil", ...chain });
    const operator = await createOperatorFolder(join(await scratchFolder(), "operator"), PASSPHRASE, {
      rootName: "Test root CA",
      parameters: { ...LOCAL_PARAMETERS, committeeSize: 4, ...parameters },
      now: Math.floor(Date.now() / 1000),
      cost: LIGHT_KDF,
    });
    const said: string[] = [];
    try {
      const endpoint = new Endpoint({ url: node.url, chainId: LOCAL_CHAIN_ID });
      await fundFromNode(endpoint, [operator.address], 10n ** 20n).finally(() => endpoint.close());
      await foundMesh(operator, {
        rpc: [node.url],
        chainId: LOCAL_CHAIN_ID,
        ownNode: true,
        members: [1, 2, 3, 4].map((i) => ({ account: Wallet.createRandom().address, operator: toBeHex(i, 32) })),
        registrars: [],
        confirmations: 3,
        onWait: (what) => said.push(what),
      });
    } finally {
      await operator.close();
    }
    return said;
  }

  for (const finalityBlocks of [0, 3]) {
    it(`continues if the chain produces blocks on demand, with finalityBlocks ${finalityBlocks}`, async () => {
      const said = await found({ blockSeconds: 0, finalityLag: 64 }, { finalityBlocks });
      expect(said).to.have.length(1);
      expect(said[0]).to.contain("anvil --block-time 1");
    });
  }

  it("reports the number of missing confirmations", async () => {
    const shown: string[] = [];
    observeActivities({ changed: ({ detail, share }) => shown.push(`${detail}, ${share}`), ended: () => undefined });
    await found({}, {}).finally(() => observeActivities(undefined));
    expect(shown.join("\n")).to.match(/^[12] of 3 confirmations are missing, (0\.\d+|1)$/m);
  });

  it("waits for a final block, and reports the number of missing ones", async () => {
    node = await startLocalNode({ kind: "anvil", blockSeconds: 0.5 });
    const endpoint = new Endpoint({ url: node.url, chainId: LOCAL_CHAIN_ID });
    const said: string[] = [];
    await awaitFinalBlock(endpoint, 12, (what) => said.push(what));
    expect((await timedBlock(endpoint, "latest")).number).to.be.above(12);
    endpoint.close();
    expect(said.at(-1)).to.match(/first block is final: \d more$/);
  });
});

describe("confirmations of concurrent transactions", () => {
  it("are reported once for each block", () => {
    const said: string[] = [];
    const watch = new ConfirmationWatch(5, (what) => said.push(what));
    for (const newest of [10, 11, 11, 12, 20]) {
      watch.see("eth_getBlockByNumber", ["latest", false], { number: `0x${newest.toString(16)}` });
      for (const blockNumber of ["0xa", "0xb"]) watch.see("eth_getTransactionReceipt", ["0x"], { blockNumber });
      watch.see("eth_getTransactionReceipt", ["0x"], null);
    }
    const missing = said.map((what) => /(\d) of 5/.exec(what)?.[1]);
    expect(missing).to.deep.equal(["4", "3", "2"]);
  });
});

describe("the wait for validators", () => {
  it("ends after 30 s without a block, but only on a node that mines for transactions", async () => {
    let [now, block, automine] = [0, 7, true];
    const node = { label: "node", send: async (method: string) => (method === "eth_blockNumber" ? block : automine) };
    const check = idleChainCheck(node, { ...systemClock, now: () => 1000 * now });
    const results = [];
    for ([now, block, automine] of [
      [0, 7, true],
      [29, 7, true],
      [30, 8, true],
      [60, 8, false],
      [60, 8, true],
    ] as const) {
      results.push(await codeOf(check));
    }
    expect(results).to.deep.equal(["done", "done", "done", "done", "chain-idle"]);
  });
});
