/** An index does not depend on the number of blocks that it reads at once. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { Chain } from "../../src/explorer/chain.js";
import { Database } from "../../src/explorer/database.js";
import { Decoder } from "../../src/explorer/decoding.js";
import { Follower } from "../../src/explorer/follower.js";
import { Indexer } from "../../src/explorer/indexer.js";
import { CORE_TABLES, writeMeta } from "../../src/explorer/schema.js";
import { VIEWS } from "../../src/explorer/views/index.js";
import { endpointOf, startChain } from "../ledger/support/chain.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { ADDRESSES } from "./large-chain.js";
import { StagedMesh } from "./staged.js";

const T = 1_700_000_000;

describe("an index", () => {
  /** All rows by table, of an index that finds at most `step` new blocks at a time. */
  async function indexed(mesh: StagedMesh, step: number, retained?: number): Promise<Map<string, unknown[]>> {
    const database = await Database.open(":memory:");
    try {
      database.exec(CORE_TABLES);
      for (const { tables } of VIEWS) if (tables !== undefined) database.exec(tables);
      const end = await mesh.chain.head();
      let head = 0;
      const chain = { ...mesh.chain, head: async () => head };
      const indexer = new Indexer({
        chain,
        database,
        decoder: new Decoder(ADDRESSES),
        views: VIEWS,
        firstBlock: 1,
        retained,
      });
      while (head < end) {
        head = Math.min(end, head + step);
        while ((await indexer.advance()).blocks > 0);
      }
      const tables = database.all<{ name: string }>("SELECT name FROM sqlite_schema WHERE type = 'table'");
      return new Map(tables.map(({ name }) => [name, database.all(`SELECT * FROM ${name}`)]));
    } finally {
      database.close();
    }
  }

  it("is the same whether it follows the chain or is built afterwards", async () => {
    const mesh = new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .certify(T + 21)
      .registerFleets(T + 22, 3, 300)
      .heads(T + 30, T + 100)
      .revoke(T + 102, [3, 7])
      .draw(T + 110);
    mesh.handOver(T + 120).revoke(T + 140, [9]);
    const { ceremony } = mesh.startCeremony(T + 150, mesh.members);
    mesh.accept(T + 151, mesh.members[0] ?? "", ceremony, 1).failAccept(T + 160, ceremony, 1);
    const followed = await indexed(mesh, 1);
    const built = await indexed(mesh, 10_000);
    expect(followed.get("events")).to.have.length.above(50);
    for (const [table, rows] of followed) expect(built.get(table), table).to.deep.equal(rows);
  });

  it("keeps only the newest heads and idle blocks, and everything else", async () => {
    const rowsWith = async (heads: number): Promise<Map<string, unknown[]>> => {
      const mesh = new StagedMesh()
        .found(T)
        .handOver(T + 10)
        .certify(T + 21)
        .registerFleets(T + 22, 1, 300);
      mesh.revoke(T + 25, [3]).heads(T + 30, T + 30 + heads * 10);
      for (let i = 0; i < heads; i++) mesh.at(mesh.time + 1);
      return indexed(mesh, 10_000, 8);
    };
    const [young, old] = [await rowsWith(40), await rowsWith(160)];
    const names = (old.get("events") as { name: string }[]).map(({ name }) => name);
    expect(names.filter((name) => name === "HeadPosted")).to.have.length(8);
    expect(names).to.include.members(["GenesisAccepted", "OfficeTaken", "BatchAppended", "Revoked"]);
    for (const [table, rows] of young) expect(old.get(table), table).to.have.length(rows.length);
  });

  describe("of blocks that the node has dropped", () => {
    let [folder, end] = ["", 0];
    let [database, indexer, events] = [] as unknown as [Database, Indexer, unknown[]];
    /** The node has the blocks from `first` on, and others than the index from `forked` on. */
    let node = { first: 0, forked: Infinity };

    beforeEach(async () => {
      const mesh = new StagedMesh().found(T).handOver(T + 10);
      for (let i = 0; i < 200; i++) mesh.at(mesh.time + 1);
      [folder, end, node] = [await scratchFolder(), await mesh.chain.head(), { first: 0, forked: Infinity }];
      const hashOf = async (number: number) =>
        number < node.first ? undefined : number >= node.forked ? "0x" : mesh.chain.hashOf(number);
      database = await Database.open(join(folder, "index.sqlite"));
      database.exec(CORE_TABLES);
      const chain = { ...mesh.chain, hashOf, head: async () => end };
      indexer = new Indexer({ chain, database, decoder: new Decoder(ADDRESSES), views: [], firstBlock: 1 });
      while ((await indexer.advance()).blocks > 0);
      events = database.all("SELECT * FROM events");
      expect(events).not.to.be.empty;
    });
    afterEach(async () => {
      database.close();
      await removeScratchFolders();
    });

    const copies = async (): Promise<string[]> => (await readdir(folder)).filter((name) => name.startsWith("index-"));

    it("loses only the replaced blocks in a reorganisation", async () => {
      for (const depth of [1, 2, 3, 7, 12]) {
        const tip = indexer.tip()?.number ?? 0;
        node = { first: tip - 30, forked: tip + 1 - depth };
        end = tip;
        expect((await indexer.advance()).wentBackTo).to.equal(tip - depth);
      }
      expect(database.all("SELECT * FROM events")).to.deep.equal(events);
      expect(await copies()).to.deep.equal([]);
    });

    for (const [cause, replace] of Object.entries({
      "a snapshot": () => indexer.startAt({ block: end + 1_000, logs: [], timeOf: () => T }),
      "another chain"() {
        node.forked = 0;
        return indexer.advance();
      },
      "a newer format"() {
        // An index of an earlier format lacks columns on which the present tables have indexes.
        database.exec("DROP TABLE transactions; CREATE TABLE transactions (id INTEGER PRIMARY KEY)");
        writeMeta(database, "identity", `13/31337/${ADDRESSES.anchor}/`);
        const endpoint = endpointOf("http://127.0.0.1:1");
        const { anchor } = ADDRESSES;
        new Follower({ endpoint, anchor, database, views: [], firstBlock: 1, pollMs: 1, onChange() {} }).close();
        endpoint.close();
      },
    })) {
      it(`is copied before ${cause} replaces it`, async () => {
        await replace();
        expect(database.all("SELECT * FROM events")).to.deep.equal([]);
        const [name = expect.fail("no copy")] = await copies();
        const copy = await Database.open(join(folder, name));
        const kept = copy.all("SELECT * FROM events");
        copy.close();
        expect(kept).to.deep.equal(events);
      });
    }
  });

  it("waits if its newest block is on the chain, and the node's next one does not follow it", async () => {
    const mesh = new StagedMesh().found(T).handOver(T + 10);
    const end = await mesh.chain.head();
    let head = end - 1;
    const chain = {
      ...mesh.chain,
      head: async () => head,
      blocks: async (from: number, to: number) =>
        (await mesh.chain.blocks(from, to)).map((block) =>
          block.number === end ? { ...block, parent: block.hash } : block,
        ),
    };
    const database = await Database.open(":memory:");
    try {
      database.exec(CORE_TABLES);
      const indexer = new Indexer({ chain, database, decoder: new Decoder(ADDRESSES), views: [], firstBlock: 1 });
      while ((await indexer.advance()).blocks > 0);
      head = end;
      const { blocks, wentBackTo } = await indexer.advance();
      expect({ blocks, wentBackTo }).to.deep.equal({ blocks: 0, wentBackTo: undefined });
      expect(indexer.tip()?.number).to.equal(end - 1);
    } finally {
      database.close();
    }
  });

  it("continues after a reorganisation with blocks that one call of hardhat_mine adds", async () => {
    const node = await startChain();
    const endpoint = endpointOf(node.url);
    const database = await Database.open(":memory:");
    try {
      database.exec(CORE_TABLES);
      const chain = new Chain(endpoint);
      const indexer = new Indexer({ chain, database, decoder: new Decoder(ADDRESSES), views: [], firstBlock: 0 });
      await node.mine(2);
      const snapshot = await node.rpc("evm_snapshot");
      await node.mine(3);
      expect((await indexer.advance()).blocks).to.equal(6);
      await node.rpc("evm_revert", snapshot);
      await node.rpc("evm_increaseTime", 7);
      await node.mine(30);
      expect((await indexer.advance()).wentBackTo).to.equal(2);
      expect((await indexer.advance()).blocks).to.equal(30);
      await node.mine(30);
      expect((await indexer.advance()).blocks).to.equal(30);
      expect(indexer.tip()?.hash).to.equal(await chain.hashOf(62));
    } finally {
      database.close();
      endpoint.close();
      await node.close();
    }
  });
});
