/** Blocks of forks that this program does not know, on a made-up chain with one log in each block. */
import { expect } from "chai";
import { ZeroAddress, ZeroHash, concat, encodeRlp, id, keccak256, toBeArray, toBeHex, toQuantity } from "ethers";

import { blockOf } from "../../src/explorer/chain.js";
import { transactionsIn } from "../../src/ledger/block-transactions.js";
import { Endpoint } from "../../src/ledger/endpoint.js";
import { LedgerError } from "../../src/ledger/errors.js";
import { expectLogsServed } from "../../src/ledger/node-history.js";
import { provenLogs } from "../../src/ledger/receipts/proven-logs.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { codeOf } from "../errors.js";
import type { Block } from "./support/made-up-blocks.js";
import type { Lie } from "./support/proxy.js";
import { trieOf } from "./support/tries.js";

const LAST = 3;
const ALL = [1, 2, 3];
const address = toBeHex(0xaa, 20);
const FULL = `0x${"f".repeat(512)}`;

interface Fork {
  readonly bloom?: string;
  /** The layout of EIP-8141, under this type. */
  readonly frames?: string;
  /** Whether headers end with a list. */
  readonly hasList?: boolean;
}

const honest: Lie = (_, result) => result;
const on =
  (name: string, change: (result: never) => unknown): Lie =>
  ({ method }, result) =>
    method === name ? change(result as never) : result;
const both =
  (first: Lie, second: Lie): Lie =>
  (call, result) =>
    second(call, first(call, result));

/** Returns a reader with one endpoint for each of `lies`. The hashes are computed here, with the RLP of ethers. */
function chainOf({ bloom = FULL, frames, hasList = false }: Fork, ...lies: Lie[]) {
  const log = { address, topics: [], data: "0x" };
  const receipt = { type: frames ?? "0x2", status: "0x1", cumulativeGasUsed: "0x1", logsBloom: bloom, logs: [log] };
  const logs = [[address, [], "0x"]];
  const payload = frames === undefined ? ["0x01", "0x01", bloom, logs] : ["0x01", address, [["0x01", "0x01", logs]]];
  const receiptsRoot = trieOf(["0x2080", concat([toBeHex(receipt.type), encodeRlp(payload)])]).root;
  const blocks: Block[] = [];
  for (let number = 0; number <= LAST; number++) {
    const fields = {
      parentHash: String(blocks.at(-1)?.["hash"] ?? ZeroHash),
      sha3Uncles: ZeroHash,
      miner: ZeroAddress,
      stateRoot: id("state"),
      transactionsRoot: id("transactions"),
      receiptsRoot,
      logsBloom: bloom,
      difficulty: 0,
      number,
      gasLimit: 1,
      gasUsed: 1,
      timestamp: number,
      extraData: "0x",
      mixHash: ZeroHash,
      nonce: toBeHex(0, 8),
      ...(hasList && { limits: ["0x01", "0x02"] }),
    };
    const hash = keccak256(
      encodeRlp(Object.values(fields).map((one) => (typeof one === "number" ? toBeArray(one) : one))),
    );
    const shown = Object.entries(fields).map(([name, one]) => [name, typeof one === "number" ? toQuantity(one) : one]);
    blocks.push({ ...Object.fromEntries(shown), hash, transactions: [id(`${number}`)] });
  }
  const logOf = (blockNumber: string) => {
    const blockHash = blocks[Number(blockNumber)]?.["hash"];
    return { ...log, blockNumber, blockHash, transactionHash: id(`${Number(blockNumber)}`), logIndex: "0x0" };
  };
  const answers: Record<string, (first: never) => unknown> = {
    eth_blockNumber: () => toQuantity(LAST),
    eth_getBlockByNumber: (tag: string) => blocks[tag === "finalized" ? LAST : Number(tag)],
    eth_getBlockReceipts: () => [receipt],
    eth_getLogs: ({ fromBlock }: { fromBlock: string }) => [logOf(fromBlock)],
  };
  const endpoints = lies.map((lie, i) => {
    const send: Endpoint["send"] = async (method, params = []) =>
      lie({ method, params }, answers[method]?.(params[0] as never));
    const sendBatch: Endpoint["sendBatch"] = (method, lists) => Promise.all(lists.map((one) => send(method, one)));
    return Object.assign(new Endpoint({ url: `http://127.0.0.1:${i + 1}`, chainId: 1n }), { send, sendBatch });
  });
  const source = new LedgerSource({ endpoints, ownNode: true, finalityBlocks: 0 });
  const unknown = new Set<string>();
  const read = async (): Promise<number[]> => {
    const { number } = await source.finalised();
    const found = await provenLogs(source, [address], 1, number, { onUnknownForm: (part) => unknown.add(part) });
    return found.map(({ blockNumber }) => blockNumber);
  };
  const states = (): string[] => source.endpoint.pool.states().map(({ state }) => state);
  /** Returns the blocks with a log, the parts that were not hashed, and the states of the endpoints. */
  const outcome = async (): Promise<unknown[]> => [await read(), [...unknown], states()];
  return { source, read, outcome };
}

const FINE = ["ok", "ok", "ok"];
const FIRST_WRONG = ["wrong", "ok", "ok"];
const hidesLogs = on("eth_getLogs", () => []);
const fakesType = on("eth_getBlockReceipts", ([one]: Block[]) => [{ ...one, type: "0x6", logs: [] }]);
const isDown: Lie = () => {
  throw new LedgerError("refused", "down");
};

describe("receipts of an unknown form", () => {
  it("yield the logs on which the endpoints agree, and set no endpoint aside", async () => {
    for (const frames of ["0x6", "0x2"]) {
      expect(await chainOf({ frames }, honest, honest, honest).outcome()).to.deep.equal([ALL, ["receipts"], FINE]);
    }
  });

  it("are believed of a single node only if they show a reason", async () => {
    expect(await chainOf({ frames: "0x6" }, honest).outcome()).to.deep.equal([ALL, ["receipts"], ["ok"]]);
    expect(await codeOf(chainOf({ frames: "0x2" }, honest).read())).to.equal("logs-incomplete");
  });

  it("are an error for a caller that compares nothing with storage", async () => {
    const { source } = chainOf({ frames: "0x6" }, honest);
    expect(await codeOf(provenLogs(source, [address], 1, LAST))).to.equal("logs-incomplete");
  });

  it("cannot be feigned while one endpoint has receipts that match the header", async () => {
    const liar = both(fakesType, hidesLogs);
    expect(await chainOf({}, liar, honest, honest).outcome()).to.deep.equal([ALL, [], FIRST_WRONG]);
    expect(await chainOf({}, liar, liar, honest).outcome()).to.deep.equal([ALL, [], ["wrong", "wrong", "ok"]]);
  });

  it("cannot be feigned by one endpoint while the others return no receipts", async () => {
    const lacks = on("eth_getBlockReceipts", () => null);
    expect(await codeOf(chainOf({}, lacks, both(fakesType, hidesLogs), lacks).read())).to.equal("logs-incomplete");
  });

  it("let no single endpoint hide or invent a log", async () => {
    const invents = on("eth_getLogs", ([one]: Block[]) => [one, { ...one, logIndex: "0x1" }]);
    for (const liar of [hidesLogs, invents]) {
      const outcome = await chainOf({ frames: "0x6" }, liar, honest, honest).outcome();
      expect(outcome).to.deep.equal([ALL, ["receipts"], FIRST_WRONG]);
    }
  });

  it("yield no logs of another branch", async () => {
    const elsewhere = on("eth_getLogs", ([one]: Block[]) => [{ ...one, blockHash: ZeroHash }]);
    expect(await codeOf(chainOf({ frames: "0x6" }, elsewhere).read())).to.equal("logs-incomplete");
  });
});

describe("a bloom filter of an unknown form", () => {
  for (const [name, bloom] of Object.entries({ empty: "0x", short: toBeHex(1, 32), zero: toBeHex(0, 256) })) {
    it(`hides no log if it is ${name}`, async () => {
      expect(await chainOf({ bloom }, honest).outcome()).to.deep.equal([ALL, [], ["ok"]]);
    });
  }

  it("may be omitted if it is empty", async () => {
    const omits = both(
      on("eth_getBlockByNumber", (block: Block) => ({ ...block, logsBloom: undefined })),
      on("eth_getBlockReceipts", ([one]: Block[]) => [{ ...one, logsBloom: null }]),
    );
    expect(await chainOf({ bloom: "0x" }, omits).outcome()).to.deep.equal([ALL, [], ["ok"]]);
  });

  it("does not show that a node has pruned logs", async () => {
    const served = (bloom: string) => expectLogsServed(chainOf({ bloom }, hidesLogs).source.endpoint, 1, 1);
    for (const bloom of [FULL, toBeHex(1, 32)]) await served(bloom);
    expect(await codeOf(served(toBeHex(1, 256)))).to.equal("history-missing");
  });
});

describe("a header of an unknown form", () => {
  const forges = on("eth_getBlockByNumber", (block: Block) =>
    block["number"] === "0x2" ? { ...block, logsBloom: toBeHex(1, 256), limits: [] } : block,
  );

  it("is taken from a quorum, and sets no endpoint aside", async () => {
    expect(await chainOf({ hasList: true }, honest, honest, honest).outcome()).to.deep.equal([ALL, ["header"], FINE]);
  });

  it("lets no single endpoint change a field under the true hash", async () => {
    const outcome = await chainOf({ hasList: true }, forges, honest, honest).outcome();
    expect(outcome).to.deep.equal([ALL, ["header"], FIRST_WRONG]);
    const otherState = on("eth_getBlockByNumber", (block: Block) => ({ ...block, stateRoot: ZeroHash }));
    const { source } = chainOf({ hasList: true }, otherState, honest, honest);
    expect((await source.finalised()).stateRoot).to.equal(id("state"));
  });

  it("cannot be feigned by one endpoint", async () => {
    expect(await chainOf({}, forges, honest, honest).outcome()).to.deep.equal([ALL, [], FIRST_WRONG]);
  });

  it("does not stop a reader whose own node disproves it", async () => {
    const otherTime = on("eth_getBlockByNumber", (block: Block) => ({ ...block, timestamp: "0x99" }));
    const { source, outcome } = chainOf({}, honest, otherTime);
    expect(await outcome()).to.deep.equal([ALL, [], ["ok", "wrong"]]);
    expect((await source.finalised()).timestamp).to.equal(LAST);
  });

  it("is not believed of one node alone, even the reader's own", async () => {
    expect(await codeOf(chainOf({ hasList: true }, honest).read())).to.equal("bad-header");
    expect(await codeOf(chainOf({ hasList: true }, honest, isDown, isDown).read())).to.equal("endpoints-disagree");
  });
});

describe("a system transaction", () => {
  const system = { type: "0x7d", hash: id("system"), from: ZeroAddress, gas: "0x0", value: "0x0", input: "0x" };
  const creation = { type: "0x2", hash: id("creation"), from: address, nonce: "0x5", value: "0x0", input: "0x60" };
  const lists = (...transactions: object[]): Lie =>
    on("eth_getBlockByNumber", (block: Block) => ({ ...block, transactions }));

  it("leaves the other transactions readable, however each node writes it", async () => {
    const forms = [system, { ...system, nonce: "0x0" }, { type: system.type, hash: system.hash }];
    const { endpoint } = chainOf({}, ...forms.map((form) => lists(creation, form))).source;
    const expected = { hash: creation.hash, from: address, to: undefined, nonce: 5, input: "0x60" };
    for (const wanted of [{ to: null }, { hash: creation.hash }, { from: address, nonce: "0x5" }]) {
      expect(await transactionsIn(endpoint.provider, 1, wanted)).to.deep.equal([expected]);
    }
    expect(endpoint.pool.states().map(({ state }) => state)).to.deep.equal(FINE);
    const shown = blockOf(await endpoint.send("eth_getBlockByNumber", ["0x1", true]), "the node");
    expect(shown.transactions.map(({ hash }) => hash)).to.deep.equal([creation.hash, system.hash]);
  });

  it("has no nonce", async () => {
    const found = await transactionsIn(chainOf({}, lists(creation, system)).source.endpoint, 1, { to: null });
    expect(found.map(({ nonce }) => nonce)).to.deep.equal([5, undefined]);
  });
});
