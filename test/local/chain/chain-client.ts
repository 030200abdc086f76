/** A client of a kept chain that writes to the recorder contract, and reads as a validator of `up` does. */
import { Endpoint } from "../../../src/ledger/endpoint.js";
import { LOCAL_CHAIN_ID } from "../../../src/ledger/local-node.js";
import { LedgerSource } from "../../../src/ledger/source.js";
import { LOCAL_PARAMETERS } from "../../../src/committee/client/parameters.js";

const word = (value: bigint): string => value.toString(16).padStart(64, "0");

export class ChainClient {
  readonly source: LedgerSource;
  readonly #endpoint: Endpoint;

  constructor(url: string) {
    const webSocketUrl = url.replace("http", "ws");
    this.#endpoint = new Endpoint({ url, webSocketUrl, chainId: LOCAL_CHAIN_ID, timeoutMs: 300_000 });
    const { finalityBlocks } = LOCAL_PARAMETERS;
    this.source = new LedgerSource({ endpoints: [this.#endpoint], ownNode: true, finalityBlocks });
  }

  readonly rpc = (method: string, ...params: unknown[]): Promise<unknown> => this.#endpoint.send(method, params);

  /** Logs the key as topic, and stores the value under it. Returns the transaction's hash. */
  async record(to: string, key: bigint, value: bigint, sender = 0): Promise<string> {
    const from = ((await this.rpc("eth_accounts")) as string[])[sender];
    const call = { from, to, data: `0x${word(key)}${word(value)}`, gas: "0x30000" };
    return (await this.rpc("eth_sendTransaction", call)) as string;
  }

  async mine(blocks: number): Promise<void> {
    for (let i = 0; i < blocks; i++) await this.rpc("evm_mine");
  }

  /** Returns the value under `key` in the final block, from a state proof. */
  async proven(address: string, key: bigint): Promise<bigint | undefined> {
    return (await this.source.storage(address, [key], await this.source.finalised()))[0];
  }

  close(): void {
    this.source.close();
  }
}
