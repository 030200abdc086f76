/** A chain's only voter, with real engines, in the wait after a block. CometBFT has then not yet stored its new state. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { serveAbci } from "../../../src/chain/bridge/abci.js";
import { type CommittedBlock, createBridge } from "../../../src/chain/bridge/bridge.js";
import { Engine } from "../../../src/chain/bridge/engine.js";
import type { ChainFile } from "../../../src/chain/chain-file.js";
import { openGethSocket } from "../../../src/chain/geth/geth-socket.js";
import type { NodeFolder } from "../../../src/chain/node-folder.js";
import { cometStatus, signedFile, startComet } from "../../../src/chain/node/comet.js";
import { startGeth } from "../../../src/chain/node/geth.js";
import { BUSY_BLOCKS, Idling } from "../../../src/chain/node/idling.js";
import type { NodeProcess } from "../../../src/ledger/node-process.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { eventually } from "../../e2e/waiting.js";
import { FOUNDER, consortium, skipWithout } from "../sites.js";

describe("engines that wait after a block", function () {
  this.timeout(240_000);
  this.bail(true);
  const ending = new AbortController();
  const { signal } = ending;
  const blocks: CommittedBlock[] = [];
  const cleanups: (() => unknown)[] = [];
  let folder: NodeFolder, chain: ChainFile, sockets: string, engine: Engine, geth: NodeProcess, comet: NodeProcess;

  async function runGeth(): Promise<void> {
    await rm(join(sockets, "geth"), { force: true });
    geth = await startGeth(folder, chain, sockets, signal);
    const socket = await openGethSocket(join(sockets, "geth"));
    cleanups.push(() => socket.close());
    engine = new Engine(socket);
  }

  /** Resolves when the node waits after a new block. Its clock stands still, so only a transaction ends that wait. */
  async function runComet(): Promise<void> {
    const idling = new Idling({ isGiven: true }, { ...systemClock, steady: () => 0 }, signal);
    const [used, seen] = [engine, blocks.length];
    const sources = { hasTransactions: () => used.hasTransactions(), readers: async () => [] };
    for (let i = 0; i < BUSY_BLOCKS; i++) await idling.after({ number: 0, isEmpty: true, votes: [] }, sources);
    idling.surroundings = { isFree: true, peers: [] };
    const bridge = await createBridge({
      engine,
      log: silentLogger,
      admits: () => false,
      wantedChange: () => undefined,
      onRestored: async () => undefined,
      onRoster: async () => undefined,
      onCommitted: (block) => (blocks.push(block), idling.after(block, sources)),
    });
    for (const name of ["abci", "comet"]) await rm(join(sockets, name), { force: true });
    cleanups.push(await serveAbci(join(sockets, "abci"), bridge, () => undefined));
    await bridge.replay(async () => void (comet = await startComet(folder, chain, sockets, undefined, signal)));
    await eventually("a block", async () => blocks[seen]);
  }

  async function kill(...engines: NodeProcess[]): Promise<void> {
    for (const { pid } of engines) process.kill(Number(pid), "SIGKILL");
    await Promise.all(engines.map(({ ended }) => ended));
  }

  before(async function () {
    skipWithout(this, "geth", "cometbft");
    const world = await consortium();
    const roster = { ...world.chain.roster, nodes: [world.sites[0].node] };
    chain = { genesis: { ...world.chain.genesis, founders: roster }, roster };
    [folder, sockets] = [world.sites[0].folder, await scratchFolder()];
    await makeFolder(folder.file("data"));
    await writeFile(signedFile(folder), JSON.stringify({ height: "0", round: 0, step: 0 }));
    await runGeth();
    await runComet();
  });
  after(async () => {
    ending.abort();
    await Promise.all([comet?.stop(), geth?.stop()]);
    for (const cleanup of cleanups) await cleanup();
    await removeScratchFolders();
  });

  it("have made the block final, and report it", async () => {
    const { number } = blocks.at(-1) as CommittedBlock;
    expect(Object(await engine.send("eth_getBlockByNumber", "finalized", false)).number).to.equal(`0x${number}`);
    expect((await cometStatus(sockets)).height).to.equal(number);
  });

  it("go on after kill -9 of CometBFT, and of both", async () => {
    await kill(comet);
    await runComet();
    await kill(comet, geth);
    await runGeth();
    await runComet();
    const numbers = blocks.map(({ number }) => number);
    expect(numbers).to.have.length(3);
    expect(numbers).to.deep.equal([...new Set(numbers)].toSorted((a, b) => a - b));
  });

  it("put a transaction into the next block", async () => {
    const fields = { chainId: chain.roster.chainId, to: FOUNDER.address, gasLimit: 21_000, gasPrice: 2e9 };
    const [seen, { number }] = [blocks.length, await engine.head()];
    await engine.send("eth_sendRawTransaction", await FOUNDER.signTransaction(fields));
    const block = await eventually("a block", async () => blocks[seen]);
    expect(block).to.deep.include({ number: number + 1, isEmpty: false, votes: [true] });
  });
});
