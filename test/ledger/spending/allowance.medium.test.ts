import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Transaction, Wallet, parseEther, toQuantity } from "ethers";

import { type AnyContractName, INTERFACES } from "../../../src/ledger/contracts.js";
import type { Endpoint } from "../../../src/ledger/endpoint.js";
import { type Call, TransactionSender } from "../../../src/ledger/sender.js";
import { Allowance, type AllowanceOptions, type Ration } from "../../../src/ledger/spending/allowance.js";
import { codeOf } from "../../errors.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type TestChain, endpointOf, startChain } from "../support/chain.js";
import { failure } from "../support/failure.js";
import { Proxy } from "../support/proxy.js";

const [ETHER, HOUR] = [parseEther("1"), 3_600_000];
const address = (digit: number): string => `0x${String(digit).repeat(40)}`;
/** An address without code accepts every call and keeps its value, as a hostile contract would. */
const callOf = (contract: AnyContractName, name: string): Call => ({
  to: address(2),
  data: INTERFACES[contract].getFunction(name)?.selector ?? "",
  action: name,
});
const [DEAL, REVOKE] = [callOf("ceremony", "deal"), callOf("revocations", "revoke")];
const stakeAt = (digit: number, value = ETHER): Call => ({
  ...callOf("registry", "register"),
  to: address(digit),
  value,
});

describe("the allowance of a daemon", () => {
  let folder: string;
  let now: number;
  beforeEach(async () => void ([folder, now] = [await scratchFolder(), 500_000 * HOUR]));
  after(removeScratchFolders);

  /** Each one stands for a new start of the daemon. */
  const started = (options: Partial<AllowanceOptions> = {}): Allowance =>
    new Allowance({ daemon: "validator run", folder, stake: async () => ETHER, clock: { now: () => now }, ...options });

  describe("with a limit for fees", () => {
    let next = 0;
    function accepts(
      { data }: Call,
      ether: string,
      { nonce = next++, isReplacement = false, ration = undefined as Ration | undefined } = {},
    ) {
      const transaction = Transaction.from({ data, nonce, gasLimit: 1, maxFeePerGas: parseEther(ether) });
      return started({ dailyFees: 2n * ETHER })
        .charge(transaction, "test", isReplacement, ration)
        .then(
          () => true,
          (error) => (error.code === "spending-limit" ? false : Promise.reject(error)),
        );
    }

    it("allows 2 ether in any 24 hours, and any amount without the limit", async () => {
      now += HOUR - 1;
      expect(await accepts(DEAL, "2")).to.equal(true);
      now += 24 * HOUR;
      expect(await accepts(DEAL, "0.001")).to.equal(false);
      await started().charge(Transaction.from({ data: DEAL.data, gasLimit: 9, maxFeePerGas: ETHER }), "test", false);
      now += 1;
      expect(await accepts(DEAL, "2")).to.equal(true);
    });

    it("counts the most expensive transaction of a nonce", async () => {
      for (const ether of ["1", "1.5", "0.1"]) expect(await accepts(DEAL, ether, { nonce: 999 })).to.equal(true);
      expect([await accepts(DEAL, "0.6"), await accepts(DEAL, "0.5")]).to.deep.equal([false, true]);
    });

    it("keeps fees for other purposes during a flood, and for a stuck transaction that holds them up", async () => {
      expect([await accepts(REVOKE, "0.75", { nonce: 999 }), await accepts(REVOKE, "0.001")]).to.deep.equal([
        true,
        false,
      ]);
      expect(await accepts(callOf("revocations", "postHead"), "0.375")).to.equal(true);
      expect(await accepts(REVOKE, "1.1", { nonce: 999, isReplacement: true })).to.equal(true);
      expect(await accepts(REVOKE, "1.2", { nonce: 999, isReplacement: true })).to.equal(false);
      const head = () => accepts(callOf("revocations", "postHead"), "0.125");
      expect([await head(), await head(), await accepts(DEAL, "0.4")]).to.deep.equal([true, false, true]);
    });

    it("lets no registrar use up the revocations of another, or the repetition of lost ones", async () => {
      const of = (registrar: string, ether: string) => accepts(REVOKE, ether, { ration: { registrar } });
      expect([await of("a", "0.75"), await of("a", "0.01"), await of("b", "0.25")]).to.deep.equal([true, false, true]);
      expect(await accepts(REVOKE, "1", { ration: "none" })).to.equal(true);
    });

    it("is shared by daemons of one folder", async () => {
      const results = await Promise.all(Array.from({ length: 5 }, () => accepts(DEAL, "1")));
      expect(results.filter(Boolean)).to.have.length(2);
    });

    it("recovers a day after a clock that was a year ahead is corrected", async () => {
      await accepts(DEAL, "2");
      now -= 365 * 24 * HOUR;
      expect(await accepts(DEAL, "1")).to.equal(false);
      now += 25 * HOUR;
      expect(await accepts(DEAL, "1")).to.equal(true);
    });

    it("allows nothing while its record is damaged", async () => {
      await writeFile(join(folder, "spent.json"), '{"fees":[{}]}');
      expect(await codeOf(accepts(DEAL, "1"))).to.equal("spending-damaged");
    });
  });

  describe("in a sender", () => {
    const wallet = new Wallet(`0x${"42".repeat(32)}`);
    let chain: TestChain;
    let proxy: Proxy;
    let endpoint: Endpoint;
    const fund = (wei: bigint) => chain.rpc("hardhat_setBalance", wallet.address, toQuantity(wei));
    beforeEach(async () => {
      chain = await startChain();
      proxy = await new Proxy(chain.url).start();
      endpoint = endpointOf(proxy.url);
      await fund(100n * ETHER);
    });
    afterEach(async () => {
      endpoint.close();
      await proxy.stop();
      await chain.close();
    });

    function send(call: Call, allowance = started(), replaceAfterMs = HOUR) {
      const sender = new TransactionSender({ endpoint, wallet, allowance, pollMs: 20, replaceAfterMs });
      return sender.send(call).finally(() => sender.close());
    }
    const broadcast = (): Transaction[] =>
      proxy.calls
        .filter(({ method }) => method === "eth_sendRawTransaction")
        .map(({ params }) => Transaction.from(String(params[0])));

    it("refuses functions that are not the daemon's, and any value but the stake", async () => {
      const calls = [
        { ...callOf("registry", "addStake"), value: 1n },
        callOf("shards", "rotate"),
        { ...DEAL, value: 1n },
        { data: DEAL.data, action: "deploy" },
      ];
      for (const call of calls) expect(await codeOf(send(call)), call.action).to.equal("spending-limit");
      expect(broadcast()).to.deep.equal([]);
    });

    it("refuses a higher stake, logs the remedy once, and warns for an hour", async () => {
      const lines: unknown[] = [];
      const allowance = started({ log: { error: (_: unknown, text?: unknown) => void lines.push(text) } });
      for (let i = 0; i < 2; i++) await failure(send(stakeAt(2, 9_000n * ETHER), allowance));
      expect(allowance.warnings.join()).to.include("limit of 1.0 ETH").and.include("validator init --stake 9000.0ETH");
      expect([lines, broadcast()]).to.deep.equal([allowance.warnings, []]);
      now += HOUR;
      expect(allowance.warnings).to.deep.equal([]);
    });

    it("pays a registry once, unless the chain has lost the payment", async () => {
      const snapshot = await chain.rpc("evm_snapshot");
      await send(stakeAt(2));
      now += 365 * 24 * HOUR;
      await send(stakeAt(3));
      expect((await failure(send(stakeAt(2)))).message).to.include("has paid the stake");
      await chain.rpc("evm_revert", snapshot);
      await send(stakeAt(2));
    });

    it("pays three stakes in 30 days, and counts none for which the account lacked funds", async () => {
      await fund(ETHER);
      expect(await codeOf(send(stakeAt(2)))).to.equal("unsendable");
      await send(DEAL);
      await fund(100n * ETHER);
      for (const registry of [2, 3, 4]) await send(stakeAt(registry));
      now += 30 * 24 * HOUR;
      expect((await failure(send(stakeAt(5)))).advice).to.include("--monthly-stakes 4");
      await send(stakeAt(5), started({ monthlyStakes: 4 }));
      now += HOUR;
      await send(stakeAt(6));
    });

    it("holds against a node that inflates gas and price, and understates receipts", async () => {
      proxy.lie = ({ method }, result) => {
        if (method === "eth_estimateGas") return toQuantity(1_000_000);
        if (method === "eth_maxPriorityFeePerGas") return toQuantity(ETHER);
        return method === "eth_getTransactionReceipt" && result ? { ...result, gasUsed: "0x0" } : result;
      };
      await send(DEAL, started({ dailyFees: ETHER }));
      expect((await failure(send(DEAL, started({ dailyFees: ETHER })))).advice).to.include("--daily-fees");
      expect(broadcast()).to.have.length(1);
    });

    it("raises the fee of a stuck transaction up to the limit, and then repeats it unchanged", async () => {
      const dailyFees = parseEther("0.0001");
      await chain.rpc("evm_setAutomine", false);
      let mining: Promise<unknown> | undefined;
      proxy.lie = (_, result) => {
        const [previous, last] = broadcast().slice(-2);
        if (last !== undefined && last.hash === previous?.hash) mining ??= chain.rpc("evm_mine");
        return result;
      };
      await send(REVOKE, started({ dailyFees: (8n * dailyFees) / 3n }), 5);
      const last = broadcast().at(-1) as Transaction;
      expect(Number(last.gasLimit * (last.maxFeePerGas ?? 0n)) / Number(dailyFees)).to.be.within(1.7, 2);
    });
  });
});
