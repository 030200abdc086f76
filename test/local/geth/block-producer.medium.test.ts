import { randomBytes } from "node:crypto";
import { readdir } from "node:fs/promises";

import { expect } from "chai";
import { id, toQuantity } from "ethers";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import { openJournal } from "../../../src/base/runtime/journal.js";
import { BlockProducer } from "../../../src/local/geth/block-producer.js";
import type { GethSocket } from "../../../src/chain/geth/geth-socket.js";
import { type Block, RecentBlocks } from "../../../src/local/geth/recent-blocks.js";
import { failure } from "../../ledger/support/failure.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

type Payload = Block["executionPayload"];

const NOW = 1_800_000_000;
const GENESIS: Payload = { blockNumber: "0x0", blockHash: id("genesis"), parentHash: id(""), timestamp: "0x1" };

/** The requests of the Engine API that the producer sends. test/e2e/geth.scenario.test.ts runs it with geth. */
class Engine implements GethSocket {
  chain = [GENESIS];
  status = "VALID";
  beforeChoice = async (_hash: string): Promise<void> => undefined;
  readonly #executed = new Map([[GENESIS.blockHash, GENESIS]]);

  async send<Result>(method: string, ...[first, second]: readonly unknown[]): Promise<Result> {
    const head = this.chain.at(-1) as Payload;
    if (method === "eth_getBlockByNumber") return { ...head, number: head.blockNumber, hash: head.blockHash } as Result;
    if (method === "testing_buildBlockV1") {
      const { timestamp, prevRandao } = second as Record<string, string>;
      const executionPayload = {
        blockNumber: toQuantity(this.chain.length),
        blockHash: prevRandao,
        parentHash: first,
        timestamp,
      };
      return { executionPayload, executionRequests: [], blobsBundle: { commitments: [] } } as Result;
    }
    if (method === "engine_newPayloadV4") {
      this.#executed.set((first as Payload).blockHash, first as Payload);
      return { status: this.status, validationError: null } as Result;
    }
    const { headBlockHash } = first as { headBlockHash: string };
    await this.beforeChoice(headBlockHash);
    if (headBlockHash !== head.blockHash) this.chain.push(this.#executed.get(headBlockHash) as Payload);
    return { payloadStatus: { status: "VALID" } } as Result;
  }

  close(): void {}
}

describe("the blocks of a local geth", () => {
  const opened: RecentBlocks[] = [];
  let folder: string;

  async function open(kept?: number): Promise<RecentBlocks> {
    opened.push(await RecentBlocks.open(folder, kept));
    return opened.at(-1) as RecentBlocks;
  }

  async function stored(): Promise<Block[]> {
    const blocks: Block[] = [];
    for await (const block of (await open()).replay()) blocks.push(block);
    return blocks;
  }

  const resume = async (engine: Engine, now = NOW) =>
    BlockProducer.resume(engine, await open(), new FakeClock(1000 * now));
  const blockOf = (bytes: number): Block => ({
    executionPayload: GENESIS,
    blobHashes: [],
    executionRequests: [randomBytes(bytes / 2).toString("hex")],
  });

  beforeEach(async () => void (folder = await scratchFolder()));
  afterEach(async () => {
    for (const recent of opened.splice(0)) await recent.close();
    await removeScratchFolders();
  });

  it("are on disk before they are the head", async () => {
    const engine = new Engine();
    const producer = await resume(engine);
    const seen: boolean[] = [];
    engine.beforeChoice = async (hash) => void seen.push((await stored()).at(-1)?.executionPayload.blockHash === hash);
    await producer.produce();
    await producer.produce();
    expect(seen).to.deep.equal([true, true]);
  });

  it("are given back to a geth that has lost any number of them", async () => {
    const engine = new Engine();
    const producer = await resume(engine);
    for (let i = 0; i < 4; i++) await producer.produce();
    for (let left = 1; left <= engine.chain.length; left++) {
      const crashed = Object.assign(new Engine(), { chain: engine.chain.slice(0, left) });
      await resume(crashed);
      expect(crashed.chain).to.deep.equal(engine.chain);
    }
  });

  it("are not continued on a database of another chain", async () => {
    await (await resume(new Engine())).produce();
    const other = Object.assign(new Engine(), { chain: [{ ...GENESIS, blockHash: id("other") }] });
    const { message, advice } = await failure(resume(other));
    expect(message).to.contain("ends with block 0, and the next one that was kept, 1, does not follow it");
    expect(advice).to.contain("backup");
  });

  it("are not kept if geth refuses them", async () => {
    const engine = new Engine();
    const producer = await resume(engine);
    engine.status = "INVALID";
    expect((await failure(producer.produce())).message).to.contain("did not accept block 1: INVALID");
    expect(await stored()).to.deep.equal([]);
  });

  it("have increasing times when the clock is set back", async () => {
    const engine = new Engine();
    await (await resume(engine)).produce();
    await (await resume(engine, NOW - 3_600)).produce();
    expect(engine.chain.slice(1).map(({ timestamp }) => Number(timestamp))).to.deep.equal([NOW, NOW + 1]);
  });

  it("may exceed a record of the journal, and a crash between two records leaves none", async () => {
    const [large, small] = [blockOf(2_500_000), blockOf(2)];
    await (await open()).add(large);
    const journal = await openJournal(folder);
    await journal.append(Buffer.from('\u0001{"executionPayload":'));
    await journal.close();
    await (await open()).add(small);
    expect(await stored()).to.deep.equal([large, small]);
  });

  it("are removed when they are old", async () => {
    const recent = await open(2);
    const blocks = Array.from({ length: 5 }, () => blockOf(1_100_000));
    for (const block of blocks) await recent.add(block);
    expect((await stored()).slice(-2)).to.deep.equal(blocks.slice(-2));
    expect((await readdir(folder)).length).to.be.at.most(3);
  });
});
