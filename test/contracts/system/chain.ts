/**
 * Hardhat's in-process network, where time passes only on request and gas is free, so that a seed repeats a run and
 * balances change only by payments. Accounts are addresses without keys.
 */
import { type ContractRunner, type TransactionRequest, toQuantity } from "ethers";
import { network } from "hardhat";

import { INTERFACES } from "../../../src/ledger/contracts.js";
import type { Connection } from "../mesh.js";

const START = 1_800_000_000;
/** The most that a transaction may use (EIP-7825). */
const GAS = toQuantity(2 ** 24);
const SUCCESS = "0x1";

export interface Transaction {
  readonly from: string;
  readonly to?: string;
  readonly data: string;
  readonly value?: bigint;
}

interface Receipt {
  readonly status: string;
  readonly contractAddress: string;
}

/** A view has reverted. */
export class Reverted extends Error {}

export class Chain {
  /** Time of the newest block, and of the next one. */
  now = START;
  /** Reads for ethers' contract handles. */
  readonly runner: ContractRunner = {
    provider: null,
    call: ({ to, data }: TransactionRequest) => this.#call(to as string, data as string),
  };
  readonly connection: Connection;
  /** Answers since the last change of state. */
  readonly #answers = new Map<string, Promise<string>>();

  private constructor(connection: Connection) {
    this.connection = connection;
  }

  static async create(): Promise<Chain> {
    const override = {
      accounts: [],
      allowBlocksWithSameTimestamp: true,
      initialBaseFeePerGas: 0,
      // For each error that it throws, Hardhat would run the transaction again to get a stack trace.
      throwOnCallFailures: false,
      throwOnTransactionFailures: false,
      initialDate: new Date((START - 86_400) * 1000),
    };
    const chain = new Chain(await network.create({ override }));
    await chain.wait(0);
    return chain;
  }

  #request<T>(method: string, ...params: unknown[]): Promise<T> {
    return this.connection.provider.request({ method, params });
  }

  async open(account: string, balance: bigint): Promise<void> {
    await this.#request("hardhat_impersonateAccount", account);
    await this.#request("hardhat_setBalance", account, toQuantity(balance));
  }

  async balanceOf(account: string): Promise<bigint> {
    return BigInt(await this.#request<string>("eth_getBalance", account, "latest"));
  }

  async blockNumber(): Promise<bigint> {
    return BigInt(await this.#request<string>("eth_blockNumber"));
  }

  /** Returns the answer of a view, or the data with which it reverts. */
  ask(to: string, data: string): Promise<string> {
    const answer = this.#answers.get(to + data) ?? this.#request<string>("eth_call", { to, data }, "latest");
    this.#answers.set(to + data, answer);
    return answer;
  }

  async #call(to: string, data: string): Promise<string> {
    const answer = await this.ask(to, data);
    // An answer consists of words. An error has a selector before them, and is empty if the release lacks the view.
    if (answer === "0x" || answer.length % 64 === 10) throw new Reverted(errorName(answer));
    return answer;
  }

  async #mine(transaction: Transaction): Promise<Receipt> {
    await this.#request("evm_setNextBlockTimestamp", this.now);
    const hash = await this.#request<string>("eth_sendTransaction", requestOf(transaction));
    const receipt = await this.#request<Receipt>("eth_getTransactionReceipt", hash);
    if (receipt.status === SUCCESS) this.#answers.clear();
    return receipt;
  }

  /** Returns whether the transaction succeeded. */
  async send(transaction: Transaction): Promise<boolean> {
    return (await this.#mine(transaction)).status === SUCCESS;
  }

  /** Returns the name of the error with which a transaction has just failed. */
  async errorOf(transaction: Transaction): Promise<string> {
    return errorName(await this.#request<string>("eth_call", requestOf(transaction), "latest"));
  }

  async deploy(from: string, data: string): Promise<string> {
    const { status, contractAddress } = await this.#mine({ from, data });
    if (status !== SUCCESS) throw new Error(`a deployment failed with ${await this.errorOf({ from, data })}`);
    return contractAddress;
  }

  /** Mines one block, `seconds` after the newest. */
  async wait(seconds: number): Promise<void> {
    this.now += seconds;
    await this.#request("evm_mine", this.now);
    this.#answers.clear();
  }

  /** Returns the result of `trial`, and undoes its transactions and waits. */
  async suppose<T>(trial: () => Promise<T>): Promise<T> {
    const [snapshot, now] = [await this.#request<string>("evm_snapshot"), this.now];
    const result = await trial();
    await this.#request("evm_revert", snapshot);
    this.now = now;
    this.#answers.clear();
    return result;
  }
}

function requestOf({ from, to, data, value = 0n }: Transaction) {
  return { from, to, data, value: toQuantity(value), gas: GAS, gasPrice: "0x0" };
}

const ERROR_NAMES = new Map<string, string>();
for (const abi of Object.values(INTERFACES)) abi.forEachError(({ selector, name }) => ERROR_NAMES.set(selector, name));

const errorName = (data: string): string => ERROR_NAMES.get(data.slice(0, 10)) ?? `revert ${data.slice(0, 10)}`;
