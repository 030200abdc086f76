/** A development chain, on which the fixture can send transactions from any address. */
import { BrowserProvider, JsonRpcSigner, parseEther, toQuantity } from "ethers";

import * as v from "../base/encoding/schema.js";
import { QUANTITY, readAnswer } from "../ledger/answers.js";
import { expectDevelopmentChain } from "../ledger/development-chain.js";
import { missingPrecompiles } from "../ledger/precompiles.js";
import { SwarmkeepError } from "../base/statements/errors.js";

/** An EIP-1193 provider, such as the `provider` of a Hardhat network connection. */
export interface TestProvider {
  request(call: { readonly method: string; readonly params?: unknown[] | object }): Promise<unknown>;
}

const FUNDS = parseEther("10000");

export class TestChain implements TestProvider {
  readonly chainId: bigint;
  readonly ethers: BrowserProvider;
  readonly #provider: TestProvider;

  private constructor(provider: TestProvider, chainId: bigint) {
    this.#provider = provider;
    this.chainId = chainId;
    // Disable the cache, whose responses would be stale after a test reverts to a snapshot.
    this.ethers = new BrowserProvider(this, chainId, { cacheTimeout: -1, staticNetwork: true });
  }

  /** Only reads from the chain. @throws SwarmkeepError `bad-provider`, `not-development-chain`, `hardfork-too-old` */
  static async open(provider: TestProvider): Promise<TestChain> {
    if (typeof provider?.request !== "function") {
      throw new SwarmkeepError("the provider has no method `request`", {
        kind: "usage",
        code: "bad-provider",
        advice: "Pass `provider` of `await network.create()`, not the connection itself or `ethers.provider`.",
      });
    }
    const chain = new TestChain(provider, BigInt(String(await provider.request({ method: "eth_chainId" }))));
    await expectDevelopmentChain(chain);
    await chain.#expectPrecompiles();
    return chain;
  }

  /** Forwards a request. A transaction is mined at once, also if a test has turned automatic mining off. */
  async request(call: Parameters<TestProvider["request"]>[0]): Promise<unknown> {
    const answer = await this.#provider.request(call);
    if (call.method === "eth_sendTransaction" && (await this.send("eth_getTransactionReceipt", [answer])) === null) {
      await this.send("evm_mine");
    }
    return answer;
  }

  send(method: string, params: readonly unknown[] = []): Promise<unknown> {
    return this.request({ method, params: [...params] });
  }

  /** Returns the time of the newest block, in seconds since 1970. */
  async now(): Promise<number> {
    const block = await this.send("eth_getBlockByNumber", ["latest", false]);
    const { timestamp } = readAnswer(v.object({ timestamp: QUANTITY }), block, "the test network");
    return Number(timestamp);
  }

  /** Returns whether the chain has the hardfork Amsterdam, which adds `slotNumber` to headers (EIP-7843). */
  async isAmsterdam(): Promise<boolean> {
    return typeof v.fieldsOf(await this.send("eth_getBlockByNumber", ["latest", false]))["slotNumber"] === "string";
  }

  /** Funds and impersonates an address for the duration of `work`. */
  async impersonate<T>(address: string, work: (signer: JsonRpcSigner) => Promise<T>): Promise<T> {
    await this.send("hardhat_impersonateAccount", [address]);
    try {
      await this.send("hardhat_setBalance", [address, toQuantity(FUNDS)]);
      return await work(new JsonRpcSigner(this.ethers, address));
    } finally {
      await this.send("hardhat_setBalance", [address, "0x0"]);
      await this.send("hardhat_stopImpersonatingAccount", [address]);
    }
  }

  async #expectPrecompiles(): Promise<void> {
    const missing = await missingPrecompiles(this);
    if (missing.length === 0) return;
    throw new SwarmkeepError(`the network lacks the precompiles ${missing.join(", ")}`, {
      kind: "environment",
      code: "hardfork-too-old",
      advice: "Set the network's `hardfork` to osaka or a later one in hardhat.config.ts.",
      details: { missing },
    });
  }
}
