import { EventEmitter, once } from "node:events";
import { type FileHandle, copyFile, open, readFile, rm, stat, writeFile } from "node:fs/promises";
import { request as httpRequest } from "node:http";
import { join } from "node:path";

import { expect } from "chai";

import { INTERFACES } from "../../../src/ledger/contracts.js";
import { type LocalNode, availableKinds, startLocalNode } from "../../../src/ledger/local-node.js";
import { JsonRpcSocket } from "../../../src/ledger/socket.js";
import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import type { KeptBlock, RpcBlock } from "../../../src/local/chain/blocks.js";
import { ChainStore, SEGMENT, SUPERSEDED_TOPICS } from "../../../src/local/chain/chain-store.js";
import { startKeptChain } from "../../../src/local/chain/kept-chain.js";
import { packHeaders, unpackHeaders } from "../../../src/local/chain/packed-headers.js";
import { deployRecorder } from "../../ledger/support/chain.js";
import { failure } from "../../ledger/support/failure.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { eventually } from "../../e2e/waiting.js";
import { ChainClient } from "./chain-client.js";

const [HEAD, CHECKPOINT] = SUPERSEDED_TOPICS.map(BigInt) as [bigint, bigint];
const RETENTION = { saveEvery: 32, states: 8, whole: 16 };
const STRANGER = `0x${"ab".repeat(20)}`;

describe("a kept chain", () => {
  const running: { readonly node: LocalNode; readonly client: ChainClient }[] = [];
  let folder: string;
  let clock: FakeClock;

  before(function () {
    if (!availableKinds().includes("anvil")) this.skip();
  });

  beforeEach(async () => {
    folder = await scratchFolder();
    clock = new FakeClock(Date.UTC(2030, 0, 1));
  });

  afterEach(async () => {
    await stopAll();
    await removeScratchFolders();
  });

  async function stopAll(): Promise<void> {
    for (const { node, client } of running.splice(0)) {
      client.close();
      await node.stop();
    }
  }

  function used(node: LocalNode): { node: LocalNode; client: ChainClient } {
    const client = new ChainClient(node.url);
    running.push({ node, client });
    return { node, client };
  }

  const start = async (port = 0) =>
    used(await startKeptChain({ folder, port, accounts: 1, retention: RETENTION, clock }));
  const openStore = (): Promise<ChainStore> => ChainStore.open(join(folder, "chain", "chain.sqlite"));

  /** Ends the chain without saving its state. */
  async function crash(node: LocalNode): Promise<void> {
    process.kill(node.pid, "SIGKILL");
    expect((await node.ended)?.code).to.equal("node-ended");
    await stopAll();
  }

  /** Runs `work` while `replacement` stands for the synchronisation of files. */
  async function withSync(replacement: () => Promise<void>, work: () => Promise<void>): Promise<void> {
    const file = await open(join(folder, "chain.json"));
    const prototype = Object.getPrototypeOf(file) as FileHandle;
    await file.close();
    const { datasync } = prototype;
    prototype.datasync = function (this: FileHandle) {
      return replacement().then(() => datasync.call(this));
    };
    await work().finally(() => (prototype.datasync = datasync));
  }

  it("shows nothing of a block until the disk has confirmed it", async () => {
    const { client } = await start();
    const { address } = await deployRecorder(client);
    const newest = Number(await client.rpc("eth_blockNumber"));
    const disk = new EventEmitter();
    const [begun, confirmed] = [once(disk, "begun"), once(disk, "confirmed")];
    const slowDisk = async (): Promise<void> => {
      disk.emit("begun");
      await confirmed;
    };
    await withSync(slowDisk, async () => {
      const answered: unknown[] = [];
      const sent = client.record(address, 1n, 7n).then((hash) => answered.push(hash));
      await begun;
      const read = client.rpc("eth_getStorageAt", address, "0x1", "latest").then((word) => answered.push(word));
      try {
        for (let i = 0; i < 20; i++) expect(Number(await client.rpc("eth_blockNumber"))).to.equal(newest);
        expect(await client.rpc("eth_getBlockByNumber", `0x${(newest + 1).toString(16)}`, false)).to.equal(null);
        expect(await client.source.logs([address], 0, newest + 1)).to.deep.equal([]);
        expect(answered).to.deep.equal([]);
      } finally {
        disk.emit("confirmed");
        await Promise.all([sent, read]);
      }
    });
    expect(await client.source.logs([address], 0, newest + 1)).to.have.length(1);
  });

  it("stops if the disk fails, and starts again", async () => {
    const { node, client } = await start();
    await withSync(
      () => Promise.reject(new Error("input/output error")),
      async () => {
        await failure(client.rpc("evm_mine"));
        expect((await node.ended)?.message).to.contain("input/output error");
      },
    );
    await (await start()).client.mine(1);
  });

  it("replaces anvil while it runs, and keeps all of its history but old heads that were superseded", async () => {
    const { revocations } = INTERFACES;
    const topics = ["HeadPosted", "CheckpointPosted"].map((name) => revocations.getEvent(name)?.topicHash);
    expect(SUPERSEDED_TOPICS).to.deep.equal(topics);
    const { node, client } = await start();
    const { address } = await deployRecorder(client);
    const hashes: string[] = [];
    for (const key of [HEAD, CHECKPOINT, 1n, HEAD]) hashes.push(await client.record(address, key, 7n));
    const [from] = (await client.rpc("eth_accounts")) as string[];
    const early = await client.rpc("eth_sendTransaction", { from, to: STRANGER, value: "0x1", nonce: "0x6" });
    const headers = await Promise.all(Array.from({ length: 10 }, (_, i) => client.source.block(i)));
    const { pid } = node;
    await eventually(
      "the first head is dropped",
      async () => {
        for (let i = 0; i < SEGMENT / 2; i++) {
          await clock.advance(1_000);
          await client.mine(1);
          expect(await client.proven(address, 1n)).to.equal(7n);
        }
        return (await client.rpc("eth_getTransactionReceipt", hashes[0])) === null || undefined;
      },
      900,
    );
    expect(node.pid).not.to.equal(pid);
    await client.record(address, 2n, 7n);
    expect(await client.rpc("eth_getTransactionReceipt", early), "waited for a nonce").to.include({ status: "0x1" });
    await stopAll();

    const { source } = (await start()).client;
    for (const header of headers) {
      const transactions = header.transactions.filter((hash) => hash !== hashes[0]);
      expect(await source.block(header.number)).to.deep.equal({ ...header, transactions });
    }
    const logs = await source.logs([address], 0, SEGMENT);
    expect(logs.map(({ transactionHash }) => transactionHash)).to.deep.equal(hashes.slice(1));
    expect((await source.transaction(hashes[2] as string)).to).to.equal(address);
  });

  it("packs an empty block into a few bytes, and restores any header", async () => {
    const { client } = await start();
    await client.mine(SEGMENT);
    const read = (_: unknown, i: number) => client.rpc("eth_getBlockByNumber", `0x${(i + 2).toString(16)}`, true);
    const blocks = (await Promise.all(Array.from({ length: SEGMENT }, read))) as RpcBlock[];
    expect(packHeaders(blocks).length).to.be.below(24 * SEGMENT);
    const odd = blocks
      .filter((_, i) => i % 7 !== 3)
      .with(9, { ...(blocks[0] as RpcBlock), hash: `0x${"1".repeat(64)}` });
    for (const list of [blocks, odd]) expect(unpackHeaders(packHeaders(list))).to.deep.equal(list);
  });

  it("keeps a balance that was set, and refuses to rewind", async () => {
    const { node, client } = await start();
    await client.rpc("anvil_setBalance", STRANGER, "0x5");
    for (const method of ["evm_snapshot", "anvil_reorg", "anvil_mine", "eth_sendUnsignedTransaction"]) {
      expect((await failure(client.rpc(method))).message).to.contain(`does not offer ${method}`);
    }
    await crash(node);
    expect(await (await start()).client.rpc("eth_getBalance", STRANGER, "latest")).to.equal("0x5");
  });

  it("continues from its own headers if anvil computes other state roots, but not with other receipts", async () => {
    const { node, client } = await start();
    const { address } = await deployRecorder(client);
    await stopAll();
    const again = await start(Number(new URL(node.url).port));
    await again.client.record(address, 1n, 7n);
    const final = await again.client.source.finalised();
    await crash(again.node);
    const store = await openStore();
    const { number, accounts } = store.state();
    await store.save({ number, accounts: { ...accounts, [address]: undefined } });
    await store.close();
    expect((await failure(start())).message).to.contain("has another result");

    const mended = await openStore();
    const stranger = { nonce: 0, balance: "0x1", code: "0x", storage: {} };
    await mended.save({ number, accounts: { ...accounts, [STRANGER]: stranger } });
    const newest = (mended.block(mended.newest) as KeptBlock).block;
    await mended.close();
    const after = (await start()).client;
    expect((await after.source.block(final.number)).hash).to.equal(final.hash);
    expect((await after.source.block(Number(newest.number) + 1)).parentHash).to.equal(newest.hash);
    expect(await after.proven(address, 1n)).to.equal(7n);
  });

  it("takes over the file of earlier versions, also after a crash at each step", async () => {
    const [stateFile, copy] = [join(folder, "chain.json"), join(folder, "copy.json")];
    const former = used(await startLocalNode({ kind: "anvil", stateFile, blockSeconds: 0 })).client;
    const { address } = await deployRecorder(former);
    await former.record(address, 1n, 7n);
    await eventually(
      "it is final",
      async () => (await former.mine(1), (await former.proven(address, 1n)) || undefined),
    );
    const final = await former.source.finalised();
    const logs = await former.source.logs([address], 0, final.number);
    await stopAll();
    await copyFile(stateFile, copy);
    const expectChain = async (): Promise<ChainClient> => {
      const { client } = await start();
      expect(await client.source.block(final.number)).to.deep.equal(final);
      expect(await client.source.logs([address], 0, final.number)).to.deep.equal(logs);
      expect(await client.proven(address, 1n)).to.equal(7n);
      return client;
    };

    // The blocks are written, the state is not.
    await makeFolder(join(folder, "chain"));
    const partial = await openStore();
    await partial.append([
      {
        block: { number: "0x0", hash: final.hash, parentHash: "", timestamp: "", transactions: [] },
        receipts: [],
        signed: [],
      },
    ]);
    await partial.close();
    await (await expectChain()).record(address, 2n, 8n);
    await stopAll();
    expect((await stat(stateFile)).size).to.be.below(100);

    // The file was not replaced yet.
    await copyFile(copy, stateFile);
    expect(await (await expectChain()).proven(address, 2n)).to.equal(8n);
    await stopAll();
    expect((await failure(startLocalNode({ kind: "anvil", stateFile }))).code, "a release").to.equal("node-ended");
    await rm(join(folder, "chain"), { recursive: true });
    expect((await failure(start())).message).to.contain("is missing");
  });

  it("leaves a damaged file of an earlier version as it is, and names a port in use", async () => {
    await writeFile(join(folder, "chain.json"), "");
    expect((await failure(start())).message).to.contain("chain.json: the file is damaged");
    expect(await readFile(join(folder, "chain.json"), "utf8")).to.equal("");
    folder = await scratchFolder();
    const { node } = await start();
    folder = await scratchFolder();
    expect((await failure(start(Number(new URL(node.url).port)))).message).to.contain("is used by another program");
  });

  it("filters and announces logs, and refuses bad requests", async () => {
    const { node, client } = await start();
    const { address } = await deployRecorder(client);
    const topic = (key: number): string => `0x${String(key).padStart(64, "0")}`;
    const socket = await JsonRpcSocket.open(node.webSocketUrl, "the chain", 300_000);
    const subscribed = await socket.request("eth_subscribe", ["logs", { topics: [topic(2)] }], 300_000);
    const announced = new Promise((resolve) => socket.listen((subscribed as { result: string }).result, resolve));
    for (const key of [1n, 2n, 3n]) await client.record(address, key, 7n);
    expect(await announced).to.deep.include({ topics: [topic(2)] });
    const count = async (filter: object): Promise<number> =>
      ((await client.rpc("eth_getLogs", { fromBlock: "earliest", ...filter })) as unknown[]).length;
    const filters = [{}, { address: STRANGER }, { topics: [[topic(1), topic(3)]] }, { topics: [null, topic(1)] }];
    expect(await Promise.all(filters.map(count))).to.deep.equal([3, 0, 2, 0]);

    const codeOf = async (body: string): Promise<number> =>
      ((await (await fetch(node.url, { method: "POST", body })).json()) as { error: { code: number } }).error.code;
    const request = (method: string, ...params: unknown[]): string => JSON.stringify({ id: 1, method, params });
    const bodies = ["{", "7", request("eth_getLogs", { address: 1 }), request("eth_getBlockByNumber", "x")];
    const tooLarge = [" ".repeat(5 << 20), JSON.stringify(Array.from({ length: 10_001 }, () => 0))];
    const codes = await Promise.all([...bodies, ...tooLarge].map(codeOf));
    expect(codes).to.deep.equal([-32_700, -32_600, -32_602, -32_602, -32_005, -32_005]);
  });

  it("answers no page of another site, also over WebSocket", async () => {
    const { node } = await start();
    const upgrade = { connection: "upgrade", upgrade: "websocket", "sec-websocket-version": "13" };
    const statusOf = (method: string, headers: Record<string, string>): Promise<unknown> =>
      new Promise((resolve) => {
        const request = httpRequest(node.url, { method, headers, agent: false });
        request.on("response", (response) => resolve(response.resume().statusCode));
        request.on("upgrade", ({ statusCode }, socket) => resolve(socket.destroy() && statusCode));
        request.on("error", () => resolve("closed")).end();
      });
    for (const [origins, statuses] of [
      [
        ["http://localhost:5100", "http://127.0.0.1", "chrome-extension://abc"],
        [200, 101],
      ],
      [
        ["https://example.com", "http://localhost.example.com", "null"],
        [403, "closed"],
      ],
    ] as const) {
      for (const origin of origins) {
        const opening = { ...upgrade, origin, "sec-websocket-key": Buffer.alloc(16).toString("base64") };
        expect([await statusOf("POST", { origin }), await statusOf("GET", opening)], origin).to.deep.equal(statuses);
      }
    }
  });
});
