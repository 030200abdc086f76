/** An address keeps its transactions outside the mesh, within limits that a busy address cannot use up. */
import { expect } from "chai";
import { toBeHex } from "ethers";

import type { ChainBlock } from "../../src/explorer/chain.js";
import { Database } from "../../src/explorer/database.js";
import { Decoder } from "../../src/explorer/decoding.js";
import { Indexer, type IndexerOptions } from "../../src/explorer/indexer.js";
import { OTHER_LIMITS, trimOthers } from "../../src/explorer/other-transactions.js";
import { CORE_TABLES, forgetAbove } from "../../src/explorer/schema.js";
import type { ViewContext } from "../../src/explorer/view.js";
import { recentOf } from "../../src/explorer/views/addresses/recent.js";
import { ADDRESSES, accountOf } from "./large-chain.js";

const [USER, QUIET, BUSY, ROBOT] = [accountOf(1), accountOf(2), accountOf(3), accountOf(4)];

type Call = readonly [from: string, to: string | undefined];

describe("the explorer's transactions outside the mesh", () => {
  let database: Database;
  let blocks: ChainBlock[];
  /** The node has dropped the transactions of earlier blocks. */
  let nodeFrom: number;

  beforeEach(async () => {
    [database, blocks, nodeFrom] = [await Database.open(":memory:"), [], 0];
    database.exec(CORE_TABLES);
  });
  afterEach(() => database.close());

  /** Mines `count` blocks, each with these calls. */
  function mine(count: number, ...calls: Call[]): void {
    for (let i = 0; i < count; i++) {
      const number = blocks.length + 1;
      const transactions = calls.map(([from, to], position) => {
        const hash = `0x${(1_000_000 * number + position).toString(16).padStart(64, "0")}`;
        return { hash, position, from, to, input: "0x", value: 0n };
      });
      const [hash, parent] = [toBeHex(number, 32), toBeHex(number - 1, 32)];
      blocks.push({ number, hash, parent, time: number, gasUsed: 0, gasLimit: 1, transactions });
    }
  }

  /** Starts an indexer that keeps eight blocks, and lets it catch up. */
  async function index(): Promise<void> {
    const chain: IndexerOptions["chain"] = {
      head: async () => blocks.length,
      hashOf: async (number) => blocks[number - 1]?.hash,
      blocks: async (from, to) => blocks.slice(from - 1, to),
      logs: async () => [],
      receipts: async (hashes) => hashes.map(() => ({ ok: true, gasUsed: 1, gasPrice: 1n, created: QUIET })),
    };
    const decoder = new Decoder(ADDRESSES);
    const indexer = new Indexer({ chain, database, decoder, views: [], firstBlock: 1, retained: 8 });
    while ((await indexer.advance()).blocks > 0);
  }

  async function listed(address: string, cursor?: number) {
    const send = async (_method: string, [hash]: string[]): Promise<unknown> => {
      const sent = blocks.slice(nodeFrom).flatMap(({ transactions }) => transactions);
      const found = sent.find((one) => one.hash === hash);
      return found === undefined ? null : { ...found, value: "0x0" };
    };
    const sendBatch = (method: string, lists: string[][]) => Promise.all(lists.map((one) => send(method, one)));
    const context = {
      database,
      endpoint: { send, sendBatch, label: "the node" },
      status: () => ({ block: blocks.length }),
    };
    const { transactions, ...rest } = await recentOf(context as unknown as ViewContext, address, cursor);
    return { ...rest, blocks: transactions.map(({ block }) => block) };
  }

  it("outlast the retained blocks, the traffic of others and a restart", async () => {
    mine(1, [USER, undefined]);
    mine(2, [USER, QUIET]);
    await index();
    mine(150, [ROBOT, BUSY]);
    mine(50);
    await index();
    expect(database.get("SELECT 1 FROM blocks WHERE number = 3")).to.equal(undefined);
    expect(await listed(QUIET)).to.deep.include({ fromBlock: 1, blocks: [3, 2, 1], dropped: 0, next: undefined });
    expect((await listed(USER)).blocks).to.deep.equal([3, 2, 1]);
  });

  it("come in pages without gaps or repetitions, also if an account pays itself", async () => {
    mine(75, [ROBOT, BUSY], [BUSY, BUSY]);
    await index();
    const first = await listed(BUSY);
    const second = await listed(BUSY, first.next);
    expect([first.fromBlock, second.fromBlock, second.next]).to.deep.equal([26, 1, undefined]);
    expect([...first.blocks, ...second.blocks]).to.deep.equal(
      blocks.flatMap(({ number }) => [number, number]).reverse(),
    );
  });

  it("are cut for busy addresses first, and then for all, with the block from which each list is left", async () => {
    mine(2, [USER, QUIET]);
    mine(20, [ROBOT, BUSY]);
    await index();
    trimOthers(database, { all: 44, ofAddress: 3 });
    expect((await listed(BUSY)).blocks, "within the limit").to.have.length(20);
    trimOthers(database, { all: 10, ofAddress: 3 });
    expect(await listed(BUSY)).to.deep.include({ fromBlock: 20, blocks: [22, 21, 20] });
    expect(await listed(QUIET)).to.deep.include({ fromBlock: 1, blocks: [2, 1] });
    trimOthers(database, { all: 9, ofAddress: 3 });
    expect(await listed(QUIET)).to.deep.include({ fromBlock: 2, blocks: [2] });
  });

  it("are trimmed by the indexer", async () => {
    mine(1, [USER, QUIET]);
    mine(51, ...Array.from({ length: OTHER_LIMITS.all / 100 }, (): Call => [ROBOT, BUSY]));
    await index();
    expect(database.get("SELECT count(*) AS count FROM others")).to.include({ count: 2 + 2 * OTHER_LIMITS.ofAddress });
  });

  it("are removed with their blocks, and counted if the node has dropped them", async () => {
    mine(5, [USER, QUIET]);
    await index();
    forgetAbove(database, 4);
    nodeFrom = 1;
    expect(await listed(QUIET)).to.deep.include({ blocks: [4, 3, 2], dropped: 1 });
  });

  it("begin after the newest block of an index that had no record of them", async () => {
    mine(5, [USER, QUIET]);
    await index();
    database.exec(`DROP TABLE others; DELETE FROM meta; ${CORE_TABLES}`);
    expect(await listed(QUIET)).to.deep.include({ fromBlock: 6, blocks: [] });
    mine(2, [USER, QUIET]);
    await index();
    expect(await listed(QUIET)).to.deep.include({ fromBlock: 6, blocks: [7, 6] });
  });
});
