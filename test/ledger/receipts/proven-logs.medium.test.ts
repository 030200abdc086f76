/** anvil computes the roots and proofs here, so its implementation of the trie is the judge. */
import { mock } from "node:test";

import { expect } from "chai";
import { toBeHex } from "ethers";

import { expectFitChain } from "../../../src/ledger/chain-trial.js";
import { startLocalNode } from "../../../src/ledger/local-node.js";
import { provenLogs } from "../../../src/ledger/receipts/proven-logs.js";
import { type LedgerLog, LedgerSource } from "../../../src/ledger/source.js";
import { type Recorder, deployRecorder, endpointOf } from "../support/chain.js";
import { failure } from "../support/failure.js";
import { emptied } from "../support/made-up-blocks.js";
import { type Lie, Proxy } from "../support/proxy.js";

/** The hashes of these slots share eight digits, so their leaves have fewer than 32 bytes. */
const NEIGHBOURS = [40_364n, 105_566n] as const;

describe("logs that are proven by receipts", () => {
  let node: Awaited<ReturnType<typeof startLocalNode>>;
  let proxy: Proxy;
  let recorder: Recorder;
  let last: number;
  let expected: readonly LedgerLog[];
  const opened: LedgerSource[] = [];

  function sourceOf(...urls: string[]): LedgerSource {
    opened.push(new LedgerSource({ endpoints: urls.map((url) => endpointOf(url)), ownNode: true, finalityBlocks: 1 }));
    return opened.at(-1) as LedgerSource;
  }
  const read = (...urls: string[]) => provenLogs(sourceOf(...urls), [recorder.address], 1, last);

  before(async () => {
    node = await startLocalNode({ kind: "anvil", blockSeconds: 0 });
    proxy = await new Proxy(node.url).start();
    const source = sourceOf(node.url);
    const rpc = (method: string, ...params: unknown[]) => source.endpoint.send(method, params);
    await rpc("evm_setAutomine", false);
    recorder = await deployRecorder({ rpc });
    const other = await deployRecorder({ rpc });
    const [from] = (await rpc("eth_accounts")) as string[];
    // From 128 transactions on, paths have two bytes, and the trie has an extension.
    for (const count of [1, 0, 17, 131]) {
      for (let i = 0; i < count; i++) await (i % 3 === 1 ? other : recorder).record(NEIGHBOURS[i % 2] ?? 0n, 1n);
      // A transaction of the oldest type that fails.
      await rpc("eth_sendTransaction", { from, data: "0xfe", gas: "0x20000", gasPrice: toBeHex(10n ** 11n) });
      await rpc("evm_mine");
    }
    await rpc("anvil_mine", 3);
    last = (await source.finalised()).number;
    expected = await source.logs([recorder.address], 1, last);
  });

  afterEach(() => (proxy.lie = (_call, result) => result));

  after(async () => {
    for (const source of opened) source.close();
    await proxy.stop();
    await node.stop();
  });

  it("are those of eth_getLogs, and need receipts only of blocks that have some", async () => {
    expect(await read(proxy.url))
      .to.deep.equal(expected)
      .and.have.length(99);
    expect(proxy.calls.filter(({ method }) => method === "eth_getBlockReceipts")).to.have.length(3);
    await expectFitChain(sourceOf(node.url).endpoint, 1);
  });

  type Receipt = { readonly logs: readonly object[] };
  const receipts =
    (change: (all: readonly Receipt[]) => unknown): Lie =>
    ({ method }, result) =>
      method === "eth_getBlockReceipts" ? change(result as Receipt[]) : result;
  const lies: Record<string, Lie> = {
    "returns no receipts": receipts(() => null),
    "omits a receipt": receipts((all) => all.slice(1)),
    "omits a log": receipts((all) => all.with(0, { ...all[0], logs: [] })),
    "changes a log": receipts((all) => all.with(0, { ...all[0], logs: [{ ...all[0]?.logs[0], data: "0x01" }] })),
    "clears a bloom": ({ method }, result) =>
      method === "eth_getBlockByNumber" ? { ...(result as object), logsBloom: toBeHex(0, 256) } : result,
    // Only the parent hash in the next header contradicts this block.
    "replaces a block by an empty one with a matching hash": ({ method }, result) => {
      const block = result as Record<string, unknown> | null;
      if (method !== "eth_getBlockByNumber" || block?.["hash"] !== expected[0]?.blockHash) return result;
      return emptied({ ...block });
    },
  };
  for (const [name, lie] of Object.entries(lies)) {
    it(`refuses a node that ${name}, and reads from another one`, async () => {
      proxy.lie = lie;
      expect((await failure(read(proxy.url))).code).to.equal("logs-incomplete");
      expect(await read(proxy.url, node.url, node.url)).to.deep.equal(expected);
    });
  }

  describe("with several endpoints", () => {
    const stranger = toBeHex(1, 20);
    /** Returns a source on whose chain a bloom filter matches any address: a zero filter of a public chain does. */
    function matchingAll(): LedgerSource {
      const source = sourceOf(node.url, node.url, node.url);
      Object.assign(source.endpoint, { chainId: 1n });
      return source;
    }

    it("need one copy of a header whose filter matches by chance, also for its time", async () => {
      const source = matchingAll();
      const calls = source.endpoints.map((endpoint) => mock.method(endpoint, "send").mock);
      const asked = (method: string): number =>
        calls.flatMap((one) => one.calls).filter((call) => call.arguments[0] === method).length;
      expect(await provenLogs(source, [stranger], 1, last)).to.deep.equal([]);
      const times = await Promise.all(Array.from({ length: last }, (_, i) => source.knownTime(i + 1)));
      expect(asked("eth_getBlockReceipts")).to.be.above(0);
      expect(asked("eth_getBlockByNumber"), "outside the batch: the last block from each").to.equal(3);
      for (const { number, timestamp } of times) expect((await source.block(number)).timestamp).to.equal(timestamp);
    });

    it("have the hashes of transactions on which a quorum agrees", async () => {
      proxy.lie = ({ method }, result) => {
        const block = result as { transactions: string[] };
        if (method !== "eth_getBlockByNumber") return result;
        return { ...block, transactions: block.transactions.map(() => toBeHex(1, 32)) };
      };
      const source = sourceOf(proxy.url, node.url, node.url);
      // An empty block, so that the liar is still in use when the linked headers are read.
      expect((await source.knownBlock(last)).transactions).to.deep.equal([]);
      expect(await provenLogs(source, [recorder.address], 1, last)).to.deep.equal(expected);
    });

    it("are not hidden by a node that omits them only in its first answer, and that node is set aside", async () => {
      const seen = new Set<unknown>();
      proxy.lie = ({ method, params: [block] }, result) => {
        if (method !== "eth_getBlockReceipts" || seen.has(block)) return result;
        seen.add(block);
        return (result as Receipt[]).map((receipt) => ({ ...receipt, logs: [] }));
      };
      const source = sourceOf(proxy.url, node.url, node.url);
      expect(await provenLogs(source, [recorder.address], 1, last)).to.deep.equal(expected);
      expect(source.endpoint.pool.states()[0]?.state).to.equal("wrong");
    });
  });

  it("agree with storage whose proof lists an embedded node", async () => {
    const source = sourceOf(node.url);
    const slots = [toBeHex(NEIGHBOURS[0], 32)];
    const found = await source.endpoint.send("eth_getProof", [recorder.address, slots, "latest"]);
    expect((found as { storageProof: [{ proof: string[] }] }).storageProof[0].proof.at(-1)).to.have.length.below(66);
    expect(await source.storage(recorder.address, NEIGHBOURS, await source.finalised())).to.deep.equal([1n, 1n]);
  });
});
