import { expect } from "chai";

import type { Endpoint } from "../../src/ledger/endpoint.js";
import { Follower } from "../../src/ledger/follower.js";
import { historyOfNode } from "../../src/ledger/node-history.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { deployRecorder, endpointOf, startChain, type Recorder, type TestChain } from "./support/chain.js";
import { failure } from "./support/failure.js";
import { Proxy } from "./support/proxy.js";
import { PRUNED, omitBefore, refuseBefore } from "./support/pruning.js";

describe("a node that lacks history", () => {
  /** Blocks 3 to 22 have one log each, and 100 blocks without logs follow. */
  const [FIRST_LOG, LOGS, KEPT_FROM, HEAD] = [3, 20, 15, 122];
  let chain: TestChain;
  let recorder: Recorder;
  let proxy: Proxy;
  let endpoint: Endpoint;
  let oldest: string;
  const newSource = () => new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 1 });

  before(async () => {
    chain = await startChain();
    recorder = await deployRecorder(chain);
    oldest = await recorder.record(0n, 1n);
    for (let i = 1; i < LOGS; i++) await recorder.record(BigInt(i), 1n);
    for (let i = 0; i < 100; i++) await chain.rpc("evm_mine");
    proxy = await new Proxy(chain.url).start();
    endpoint = endpointOf(proxy.url);
  });

  beforeEach(() => omitBefore(proxy, 0));

  after(async () => {
    endpoint.close();
    await proxy.stop();
    await chain.close();
  });

  async function catchUp(): Promise<number> {
    const source = newSource();
    const logs = (from: number, to: number) => source.logs([recorder.address], from, to);
    // A follower that repeats its request would never end.
    const onHealth = ({ error }: { error: Error | undefined }): void => {
      if (error !== undefined) throw error;
    };
    let count = 0;
    for await (const batch of new Follower({ source, logs, cursor: { number: 0 }, decode: (log) => log, onHealth })) {
      count += batch.events.length;
      if (batch.upToDate) break;
    }
    return count;
  }

  it("is not suspected if it has everything", async () => {
    expect(await catchUp()).to.equal(LOGS);
    expect(await historyOfNode(endpoint, 1)).to.deep.equal({ head: HEAD, firstBlock: 1, lack: undefined });
  });

  for (const [client, refusal] of [
    ["geth and reth", PRUNED],
    ["Besu", { code: 4444, message: "Pruned history unavailable" }],
    ["Besu before it had a code for it", { code: -32000, message: "Block not found" }],
    ["Nethermind before it had a code for it", { code: -32000, message: "Receipt not available for From block 1." }],
    ["Erigon", { code: -32000, message: "seek with txNum=19 but data before txNum=26 is not available" }],
    ["a provider", { code: -32701, message: "History has been pruned for this block." }],
  ] as const) {
    it(`is named with the block if it refuses like ${client}`, async () => {
      refuseBefore(proxy, KEPT_FROM, refusal);
      const error = await failure(catchUp());
      expect(error).to.deep.include({ code: "history-missing", details: { endpoint: proxy.url, block: 1 } });
      expect(error.message).to.contain(`${proxy.url} lacks the history of block 1`).and.contain(refusal.message);
      expect((await historyOfNode(endpoint, 1)).firstBlock).to.equal(KEPT_FROM);
    });
  }

  it("is named with the block if it omits logs without an error", async () => {
    omitBefore(proxy, KEPT_FROM);
    const details = { endpoint: proxy.url, block: FIRST_LOG };
    expect(await failure(catchUp())).to.deep.include({ code: "history-missing", details });
    expect((await historyOfNode(endpoint, 1)).firstBlock).to.equal(KEPT_FROM);
  });

  it("is named in the events that contracts are asked for", async () => {
    refuseBefore(proxy, KEPT_FROM);
    expect((await failure(endpoint.provider.getLogs({ fromBlock: 1 }))).code).to.equal("history-missing");
  });

  it("is told from a node that has not received a block yet, or has dropped only state", async () => {
    proxy.refuse = ({ method }) =>
      ({ eth_getLogs: "Block not found", eth_getProof: "old data not available due to pruning" })[method];
    expect((await failure(newSource().logs([recorder.address], HEAD, HEAD))).code).to.equal("rpc");
    expect((await failure(endpoint.send("eth_getProof", []))).code).to.equal("rpc");
    proxy.refuse = () => undefined;
    proxy.lie = ({ method }, result) => (method === "eth_getBlockByNumber" ? null : result);
    expect((await failure(newSource().block(HEAD))).code).to.equal("behind");
    expect((await failure(newSource().block(FIRST_LOG))).code).to.equal("history-missing");
  });

  it("returns a transaction from its block after its index was pruned, and is named if the block is gone too", async () => {
    omitBefore(proxy, KEPT_FROM);
    expect((await newSource().transaction(oldest, FIRST_LOG)).to).to.equal(recorder.address);
    refuseBefore(proxy, KEPT_FROM);
    const details = { endpoint: proxy.url, block: FIRST_LOG };
    expect(await failure(newSource().transaction(oldest, FIRST_LOG))).to.deep.include({ details });
  });

  it("is not examined again while a reader continues", async () => {
    const source = newSource();
    await source.logs([recorder.address], 30, 40);
    proxy.calls.length = 0;
    await source.logs([recorder.address], 41, 50);
    expect(proxy.calls.map(({ method }) => method)).to.deep.equal(["eth_getLogs"]);
  });
});
