import { expect } from "chai";
import { Transaction, Wallet } from "ethers";

import type { Endpoint } from "../../src/ledger/endpoint.js";
import { TransactionSender } from "../../src/ledger/sender.js";
import { eventually } from "../e2e/waiting.js";
import { endpointOf, startChain, type TestChain } from "./support/chain.js";
import { failure } from "./support/failure.js";
import { type Call, Proxy } from "./support/proxy.js";

describe("the sender of transactions", () => {
  let chain: TestChain;
  let proxy: Proxy;
  let endpoint: Endpoint;
  let sender: TransactionSender;

  beforeEach(async () => {
    chain = await startChain();
    proxy = await new Proxy(chain.url).start();
    endpoint = endpointOf(proxy.url);
    const wallet = new Wallet(`0x${"42".repeat(32)}`);
    await chain.rpc("hardhat_setBalance", wallet.address, `0x${(10n ** 20n).toString(16)}`);
    sender = new TransactionSender({ endpoint, wallet, pollMs: 50 });
  });
  afterEach(async () => {
    sender.close();
    endpoint.close();
    await proxy.stop();
    await chain.close();
  });

  const call = { to: `0x${"22".repeat(20)}`, data: "0x", action: "do something" };

  it("requests more than 2^24 gas only if new state is counted separately (EIP-8037)", async () => {
    const estimate = 25_000_000;
    proxy.lie = ({ method }, result) => (method === "eth_estimateGas" ? `0x${estimate.toString(16)}` : result);
    expect((await failure(sender.send(call))).code).to.equal("unsendable");

    const amsterdam = { slotNumber: "0x1", gasLimit: "0xbebc200" };
    proxy.lie = ({ method }, result) => {
      if (method === "eth_estimateGas") return `0x${estimate.toString(16)}`;
      return method === "eth_getBlockByNumber" ? { ...(result as object), ...amsterdam } : result;
    };
    // The chain of the test has the rules of Osaka.
    await failure(sender.send(call));
    const sent = proxy.calls.find(({ method }) => method === "eth_sendRawTransaction");
    expect(Transaction.from(String(sent?.params[0])).gasLimit).to.equal(BigInt(estimate * 1.2));
  });

  for (const [where, isNested] of [
    ["its contract", false],
    ["a contract that its contract calls", true],
  ] as const) {
    it(`reports that a transaction has run out of gas in ${where}`, async () => {
      const costly = `0x${"33".repeat(20)}`;
      // The first code writes to a distant word of memory. The second one calls it, and reverts without data if it fails.
      await chain.rpc("hardhat_setCode", costly, "0x5f620f000052");
      await chain.rpc("hardhat_setCode", call.to, `0x5f5f5f5f5f73${costly.slice(2)}5af16022575f5ffd5b`);
      proxy.lie = ({ method }, result) => (method === "eth_estimateGas" ? "0x186a0" : result);
      const { code, message, details } = await failure(sender.send(isNested ? call : { ...call, to: costly }));
      expect([code, message, details["isOutOfGas"]]).to.deep.equal([
        "reverted",
        "the ledger refused to do something: it ran out of 120000 gas",
        true,
      ]);
    });
  }

  it("repeats all late transactions that a node has dropped, without waiting for the first to be mined", async () => {
    await chain.rpc("evm_setAutomine", false);
    const hasty = new TransactionSender({ endpoint, wallet: new Wallet(`0x${"42".repeat(32)}`), replaceAfterMs: 50 });
    const done = Promise.all([hasty.send(call), hasty.send(call)]);
    const seconds = (): Transaction[] =>
      proxy.calls
        .filter(({ method }) => method === "eth_sendRawTransaction")
        .map(({ params }) => Transaction.from(String(params[0])))
        .filter(({ nonce }) => nonce === 1);
    await eventually("the second is repeated", async () => seconds()[1], 10);
    expect(seconds()[1]?.hash).to.equal(seconds()[0]?.hash);
    await chain.mine();
    await done.finally(() => hasty.close());
  });

  describe("behind a node with a cap on fees", () => {
    const REFUSAL = "tx fee (1.20 ether) exceeds the configured cap (1.00 ether)";
    const feeOf = ({ params }: Call): bigint => Transaction.from(String(params[0])).maxFeePerGas ?? 0n;
    const isSending = ({ method }: Call): boolean => method === "eth_sendRawTransaction";

    it("a sender names the node's option if its first offer is above the cap", async () => {
      proxy.refuse = (asked) => (isSending(asked) ? REFUSAL : undefined);
      const { code, message, advice } = await failure(sender.send(call));
      expect([code, message]).to.deep.equal(["unsendable", `the node refuses to do something: ${REFUSAL}`]);
      expect(advice).to.contain("--rpc.txfeecap=0");
    });

    it("a sender repeats its last accepted offer once higher ones are above the cap", async () => {
      await chain.rpc("evm_setAutomine", false);
      const offers = (): bigint[] => proxy.calls.filter(isSending).map(feeOf);
      proxy.refuse = (asked) =>
        isSending(asked) && feeOf(asked) > (offers()[0] ?? feeOf(asked)) ? REFUSAL : undefined;
      const hasty = new TransactionSender({ endpoint, wallet: new Wallet(`0x${"42".repeat(32)}`), replaceAfterMs: 20 });
      const done = hasty.send(call);
      await eventually("five offers are made", async () => offers()[4], 10);
      await chain.mine();
      await done.finally(() => hasty.close());
      const [accepted, refused] = offers();
      expect(offers().slice(0, 5)).to.deep.equal([accepted, refused, accepted, refused, accepted]);
    });
  });

  it("cancels a pending transaction of an earlier process without raising the fee of the next one", async () => {
    await chain.rpc("evm_setAutomine", false);
    const wallet = new Wallet(`0x${"42".repeat(32)}`);
    const sent = (): Transaction[] =>
      proxy.calls
        .filter(({ method }) => method === "eth_sendRawTransaction")
        .map(({ params }) => Transaction.from(String(params[0])));
    const earlier = new TransactionSender({ endpoint, wallet, pollMs: 20 });
    const lost = failure(earlier.send({ ...call, action: "do something first" }));
    while (sent().length === 0) await endpoint.send("eth_blockNumber");
    earlier.close();
    expect((await lost).code).to.equal("outcome-unknown");

    const later = new TransactionSender({ endpoint, wallet, pollMs: 20, replaceAfterMs: 50 });
    const done = later.send({ ...call, action: "do something else" });
    const cancelled = (): Transaction | undefined => sent().find(({ to }) => to === wallet.address);
    while (cancelled() === undefined) await endpoint.send("eth_blockNumber");
    expect(cancelled()).to.include({ nonce: 0, data: "0x" });
    await chain.mine();
    const { transactionHash } = await done;
    const own = sent().filter(({ nonce }) => nonce === 1);
    expect(own.map(({ hash }) => hash)).to.include(transactionHash);
    expect(new Set(own.map(({ maxFeePerGas }) => maxFeePerGas)).size).to.equal(1);
    later.close();
  });
});
