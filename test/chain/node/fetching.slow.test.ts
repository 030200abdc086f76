/** An empty geth joins a geth that has a chain. The test builds the blocks, without CometBFT. */
import { join } from "node:path";

import { expect } from "chai";

import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import { pause } from "../../../src/base/runtime/clock.js";
import { type Block, Engine } from "../../../src/chain/bridge/engine.js";
import { openGethSocket } from "../../../src/chain/geth/geth-socket.js";
import { fetchChain, hasIndexed } from "../../../src/chain/node/fetching.js";
import { startGeth } from "../../../src/chain/node/geth.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { eventually } from "../../e2e/waiting.js";
import { type Consortium, FOUNDER, type Site, consortium, skipWithout } from "../sites.js";

/** The creation of a contract, which stores 1 in slot 0 and emits a log. */
const CREATION = "0x600160005560006000a0";

describe("a geth that joins a consortium's ledger", function () {
  this.timeout(300_000);
  const cleanups: (() => unknown)[] = [];
  let world: Consortium;

  async function start({ folder }: Site, syncMode: "full" | "snap"): Promise<Engine> {
    const sockets = await scratchFolder();
    await makeFolder(folder.file("data"));
    const geth = await startGeth(folder, world.chain, sockets, new AbortController().signal, { syncMode });
    const socket = await openGethSocket(join(sockets, "geth"));
    cleanups.push(() => (socket.close(), geth.stop()));
    return new Engine(socket);
  }

  /** The first engine builds the blocks, and all execute them. */
  async function extend(count: number, ...engines: [Engine, ...Engine[]]): Promise<Block> {
    let head = await engines[0].head();
    for (let i = 0; i < count; i++) {
      const slot = { ...head, number: head.number + 1, time: head.time + 1 };
      const proposal = await engines[0].build(head, slot);
      for (const engine of engines) {
        await engine.execute(head, slot, proposal);
        await engine.makeFinal(proposal.blockHash);
      }
      head = { ...slot, hash: proposal.blockHash };
    }
    return head;
  }

  after(async () => {
    for (const cleanup of cleanups) await cleanup();
    await removeScratchFolders();
  });

  it("follows a moving target to a recent state, and has all logs and receipts without executing them", async function () {
    skipWithout(this, "geth");
    world = await consortium();
    const source = await start(world.sites[0], "full");
    const creation = { chainId: world.chain.roster.chainId, data: CREATION, gasLimit: 200_000, gasPrice: 2e9 };
    const hash = await source.send("eth_sendRawTransaction", await FOUNDER.signTransaction(creation));
    await eventually("the contract", () =>
      extend(1, source)
        .then(() => source.send("eth_getTransactionReceipt", hash))
        .then((receipt) => receipt ?? undefined),
    );
    // The source no longer has the state that belongs to this target.
    const stale = await extend(70, source);
    const head = await extend(80, source);

    const joined = await start(world.sites[1], "snap");
    let target = stale;
    await fetchChain(joined, {
      newest: async () => target,
      onProgress: ({ block }) => void (target = block > 0 ? head : target),
      sleep: () => pause(100),
    });
    expect(await joined.head()).to.deep.equal(head);
    await eventually("the index", async () => (await hasIndexed(joined)) || undefined);

    const both = (method: string, ...params: unknown[]) =>
      Promise.all([source, joined].map((engine) => engine.send(method, ...params).catch(() => "refused")));
    const logs = await both("eth_getLogs", { fromBlock: "0x0" });
    expect(logs[1]).to.have.length(1).and.deep.equal(logs[0]);
    const receipts = await both("eth_getTransactionReceipt", hash);
    expect(receipts[1]).to.include({ status: "0x1" }).and.deep.equal(receipts[0]);
    const { contractAddress } = receipts[1] as { contractAddress: string };
    const proofAt = (number: number) => both("eth_getProof", contractAddress, ["0x0"], `0x${number.toString(16)}`);
    const proofs = await proofAt(head.number - 64);
    expect(proofs[1]).to.have.nested.property("storageProof[0].value", "0x1");
    expect(proofs[1]).to.deep.equal(proofs[0]);
    expect((await proofAt(head.number - 65)).map((proof) => proof === "refused")).to.deep.equal([false, true]);

    expect((await extend(1, joined, source)).number).to.equal(head.number + 1);
  });
});
