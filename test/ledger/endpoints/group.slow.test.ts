import { expect } from "chai";
import { toBeHex, toQuantity } from "ethers";

import { sendAll } from "../../../src/ledger/batch.js";
import {
  type EndpointGroup,
  type Trust,
  openCommandEndpoints,
  openEndpoints,
} from "../../../src/ledger/endpoints/group.js";
import { isTransientLedgerError } from "../../../src/ledger/errors.js";
import { expectFitNodes } from "../../../src/ledger/node-check.js";
import { TransactionSender } from "../../../src/ledger/sender.js";
import { LedgerSource } from "../../../src/ledger/source.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import { retry } from "../../../src/base/runtime/retry.js";
import { CHAIN_ID, type Recorder, type TestChain, deployRecorder, startChain } from "../support/chain.js";
import { failure } from "../support/failure.js";
import { walletOf } from "../support/moving-mesh.js";
import { Proxy } from "../support/proxy.js";

describe("a group of endpoints", () => {
  let chain: TestChain;
  let recorder: Recorder;
  let proxies: [Proxy, Proxy, Proxy, Proxy];
  let group: EndpointGroup;
  let source: LedgerSource;
  let logged: string[];
  let [now, key] = [0, 0n];

  before(async () => {
    chain = await startChain();
    recorder = await deployRecorder(chain);
    for (let i = 0; i < 70; i++) await chain.rpc("evm_mine");
  });
  beforeEach(async () => {
    proxies = (await Promise.all([0, 1, 2, 3].map(() => new Proxy(chain.url).start()))) as typeof proxies;
  });
  afterEach(async () => {
    group.close();
    for (const proxy of proxies) await proxy.stop();
  });
  after(() => chain.close());

  function open(count: number, trust: Trust = {}, opener = openEndpoints): void {
    group?.close();
    logged = [];
    const note = (_: unknown, message: string): void => void logged.push(message);
    const rpc = proxies.slice(0, count).map(({ url }) => url);
    const clock = { ...systemClock, now: () => now };
    group = opener({ rpc, chainId: CHAIN_ID, ...trust }, { log: { warn: note, info: note }, clock });
    source = new LedgerSource({ endpoints: [group], ownNode: false, finalityBlocks: 1 });
  }

  /** Sends a transaction, and reads its effect in each way. */
  async function use(): Promise<void> {
    const { address } = recorder;
    const sender = new TransactionSender({ endpoint: group, wallet: walletOf(1), pollMs: 20 });
    const data = toBeHex(++key, 32) + toBeHex(7, 32).slice(2);
    const sent = await sender.send({ to: address, data, action: "record" }).finally(() => sender.close());
    expect(await group.provider.getStorage(address, key)).to.equal(toBeHex(7, 32));
    expect((await group.provider.getBlock("latest", true))?.prefetchedTransactions[0]?.data).to.equal(data);
    await chain.rpc("evm_mine");
    const final = await source.finalised();
    expect(final.number).to.equal(sent.blockNumber);
    expect(await source.storage(address, [key], final)).to.deep.equal([7n]);
    expect(await source.logs([address], final.number, final.number)).to.have.length(1);
    expect(await group.provider.getLogs({ address, fromBlock: final.number })).to.have.length(1);
    expect((await source.transaction(sent.transactionHash)).input).to.equal(data);
    const lists = [0, 1, 2].map((i) => [toQuantity(final.number + i), false]);
    expect((await sendAll(group, "eth_getBlockByNumber", lists)).map(Boolean)).to.deep.equal([true, true, false]);
  }

  const untilFirstIs = (state: string): Promise<void> =>
    retry(
      async () => {
        await Promise.all([source.finalised(), group.newestBlock()]);
        expect(group.pool.states()[0]?.state).to.equal(state);
      },
      { attempts: 200, delayAfter: () => 100 },
    );
  const answer = (proxy: Proxy, results: Record<string, unknown>): void =>
    void (proxy.lie = ({ method }, result) => (method in results ? results[method] : result));
  const kill = (proxy: Proxy): void => void (proxy.plain = { status: 503, body: "" });

  const faults: readonly [name: string, state: string, cause: (proxy: Proxy) => void][] = [
    ["is down", "unreachable", kill],
    ["is paused", "slow", (proxy) => (proxy.silent = true)],
    ["has fallen back", "lagging", (proxy) => answer(proxy, { eth_blockNumber: "0x3", eth_getLogs: [] })],
    ["serves another chain", "wrong", (proxy) => answer(proxy, { eth_chainId: "0x1" })],
    ["omits logs", "wrong", (proxy) => answer(proxy, { eth_getLogs: [] })],
    ["forges state", "wrong", (proxy) => answer(proxy, { eth_getStorageAt: toBeHex(8, 32), eth_getProof: {} })],
    [
      "forges numbers and receipts",
      "wrong",
      (proxy) =>
        answer(proxy, {
          eth_estimateGas: "0x5208",
          eth_getTransactionCount: "0x999",
          eth_getTransactionReceipt: { status: "0x0", blockNumber: "0x1" },
        }),
    ],
  ];
  for (const [name, state, cause] of faults) {
    it(`reads and sends while the first of three ${name}, and reports that once`, async () => {
      cause(proxies[0]);
      open(3, { ownNode: true });
      await use();
      await untilFirstIs(state);
      expect(logged.filter((line) => line.includes(`${proxies[0].url} is`))).to.have.length(1);
    });
  }

  it("asks an endpoint that was set aside only when its time has come, and takes it back", async () => {
    kill(proxies[0]);
    open(4);
    await expectFitNodes([group], 1);
    const { requests } = proxies[0];
    proxies[0].plain = undefined;
    await source.finalised();
    expect(proxies[0].requests).to.equal(requests);
    now += 15_000;
    await untilFirstIs("ok");
    expect(logged).to.include(`the ledger endpoint ${proxies[0].url} works again`);
  });

  it("falls back on endpoints that were set aside as soon as others fail", async () => {
    kill(proxies[0]);
    open(3);
    await untilFirstIs("unreachable");
    proxies[0].plain = undefined;
    kill(proxies[1]);
    await use();
  });

  it("sets aside an endpoint that stays a few blocks behind", async () => {
    answer(proxies[0], { eth_blockNumber: toQuantity(Number(await chain.rpc("eth_blockNumber")) - 2) });
    open(3);
    await untilFirstIs("ok");
    await use();
    now += 11_000;
    await untilFirstIs("lagging");
  });

  it("is not stopped by one endpoint that claims a great height and refuses transactions", async () => {
    answer(proxies[0], { eth_blockNumber: "0xffffff" });
    proxies[0].refuse = ({ method }) =>
      ({ eth_estimateGas: "execution reverted", eth_sendRawTransaction: "nonce too low" })[method];
    open(3);
    await use();
  });

  it("passes on a revert that a quorum reports", async () => {
    open(3);
    const sender = new TransactionSender({ endpoint: group, wallet: walletOf(1) });
    const { code } = await failure(sender.send({ data: "0x5f5ffd", action: "revert" }).finally(() => sender.close()));
    expect(code).to.equal("reverted");
  });

  it("needs the stated number of endpoints, or the reader's own node", async () => {
    proxies.slice(2).forEach(kill);
    open(4);
    await source.finalised();
    open(4, { rpcQuorum: 3, ownNode: true });
    expect(await failure(source.finalised())).to.satisfy(isTransientLedgerError);
    kill(proxies[1]);
    for (const opener of [openEndpoints, openCommandEndpoints]) {
      open(4, {}, opener);
      expect(await failure(group.send("eth_getCode", [recorder.address, "latest"]))).to.satisfy(isTransientLedgerError);
    }
    open(4, { ownNode: true });
    await use();
  });

  it("gives an endpoint that is listed twice one vote", async () => {
    const [liar, honest] = proxies.map(({ url }) => url) as [string, string];
    const rpc = [liar, liar.replace("http", "HTTP"), `${liar}/#2`, honest];
    answer(proxies[0], { eth_getCode: "0x1234" });
    for (const opener of [openEndpoints, openCommandEndpoints]) {
      group = opener({ rpc, chainId: CHAIN_ID });
      expect((await failure(group.send("eth_getCode", [recorder.address, "0x1"]))).code).to.equal("endpoints-disagree");
      group.close();
    }
  });

  it("reads and sends with a list that reaches its quorum only by repeating an endpoint", async () => {
    const [first, second] = proxies.map(({ url }) => url) as [string, string];
    for (const list of [
      { rpc: [first, first] },
      { rpc: [first, first], rpcQuorum: 2 },
      { rpc: [first, first, second], rpcQuorum: 3 },
    ]) {
      group = openEndpoints({ ...list, chainId: CHAIN_ID });
      source = new LedgerSource({ endpoints: [group], ownNode: false, finalityBlocks: 1 });
      await use().finally(() => group.close());
    }
  });

  it("lets neither of two endpoints choose an old state, or end a process", async () => {
    open(2, {}, openCommandEndpoints);
    answer(proxies[0], { eth_blockNumber: "0x1" });
    expect((await failure(group.newestBlock())).code).to.equal("behind");
    answer(proxies[0], { eth_getBlockByNumber: { hash: "0x1" } });
    expect(await failure(source.finalised())).to.satisfy(isTransientLedgerError);
  });
});
