/**
 * Makes Hardhat's networks report the gas that geth charges under Amsterdam. Hardhat 3.18 has a draft of that fork, in
 * which a write to storage costs 7,200 gas less. The fixtures need Hardhat's control of time and accounts, so they run
 * there, and geth repeats each transaction as a traced call on a copy of the state.
 */
import { execFileSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { MaxInt256, toQuantity } from "ethers";
import hre from "hardhat";
import type { EthereumProvider } from "hardhat/types/providers";

import { GETH, gethEnvironment } from "../../src/chain/geth/geth-program.js";
import { type GethSocket, openGethSocket } from "../../src/chain/geth/geth-socket.js";
import { LOCAL_CHAIN_ID } from "../../src/ledger/local-node.js";
import { startNodeProcess } from "../../src/ledger/node-process.js";
import { ALONE, NO_PEER_PORT } from "../../src/local/geth/geth-node.js";

/** geth's limit for a call. */
const GAS = toQuantity(200_000_000);

type Transaction = Record<"hash" | "from" | "nonce" | "input" | "value", string> & { to: string | null };
type Block = Record<"number" | "timestamp" | "mixHash", string> & { transactions: Transaction[] };
type Account = { balance?: string; nonce?: number; code?: string; storage?: Record<string, string> };
interface Trace {
  callTracer: { gasUsed: string; error?: string };
  prestateTracer: Record<"pre" | "post", Record<string, Account>>;
}

/** The state of one of Hardhat's networks, as geth has computed it. */
class Replica {
  /** By the hash of a transaction, and by the number of a block. */
  readonly gas = new Map<string, bigint>();
  readonly #accounts = new Map<string, Account>();
  readonly #geth: GethSocket;
  #newest = 0;
  #following = Promise.resolve();

  constructor(geth: GethSocket) {
    this.#geth = geth;
  }

  /** Repeats the blocks that are new. */
  follow(hardhat: EthereumProvider): Promise<void> {
    return (this.#following = this.#following.then(async () => {
      const last = Number(await hardhat.request({ method: "eth_blockNumber" }));
      while (this.#newest < last) {
        const params = [toQuantity(++this.#newest), true];
        const block = (await hardhat.request({ method: "eth_getBlockByNumber", params })) as Block;
        let sum = 0n;
        for (const transaction of block.transactions) sum += await this.#repeat(transaction, block);
        this.gas.set(block.number, sum);
      }
    }));
  }

  async #repeat({ hash, from, to, nonce, input, value }: Transaction, block: Block): Promise<bigint> {
    this.#accounts.set(from, { balance: toQuantity(MaxInt256), nonce: Number(nonce) });
    const overrides = [...this.#accounts].map(([address, { storage, nonce: count = 0, ...account }]) => [
      address,
      { ...account, nonce: toQuantity(count), state: storage },
    ]);
    const options = {
      tracer: "muxTracer",
      tracerConfig: { callTracer: { onlyTopCall: true }, prestateTracer: { diffMode: true } },
      stateOverrides: Object.fromEntries(overrides) as object,
      blockOverrides: { number: block.number, time: block.timestamp, prevRandao: block.mixHash },
      timeout: "60s",
    };
    const call = { from, to, input, value, gas: GAS };
    const trace = (await this.#geth.send("debug_traceCall", call, "latest", options)) as Trace;
    if (trace.callTracer.error !== undefined) throw new Error(`geth cannot repeat ${hash}: ${trace.callTracer.error}`);
    const { pre, post } = trace.prestateTracer;
    for (const [address, changed] of Object.entries(post)) {
      const before = this.#accounts.get(address);
      const storage = { ...before?.storage };
      // A cleared slot appears only in `pre`.
      for (const slot of Object.keys(pre[address]?.storage ?? {})) delete storage[slot];
      const { balance, nonce: count, code } = { ...before, ...changed };
      const account = { balance, nonce: count, code, storage: { ...storage, ...changed.storage } };
      this.#accounts.set(address, account as Account);
    }
    this.gas.set(hash, BigInt(trace.callTracer.gasUsed));
    return BigInt(trace.callTracer.gasUsed);
  }
}

/** Runs `measure` while the receipts and blocks of all networks have geth's gas. */
export async function withGasOfAmsterdam<T>(measure: () => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(tmpdir(), "swarmkeep-gas-"));
  const [genesisFile, socket] = [join(folder, "genesis.json"), join(folder, "ipc")];
  // The development chain has all forks that geth knows, and Bogota follows Amsterdam.
  const dumped = execFileSync(GETH, ["--dev", "dumpgenesis"], { encoding: "utf8", stdio: "pipe" });
  const genesis = JSON.parse(dumped) as { config: Record<string, unknown> };
  const { bogotaTime: _later, ...config } = genesis.config;
  await writeFile(genesisFile, JSON.stringify({ ...genesis, config: { ...config, chainId: Number(LOCAL_CHAIN_ID) } }));
  await writeFile(join(folder, "settings.toml"), NO_PEER_PORT);
  const files = [`--config=${join(folder, "settings.toml")}`, `--override.genesis=${genesisFile}`];
  const node = await startNodeProcess({
    kind: GETH,
    program: GETH,
    words: [...files, `--datadir=${folder}`, `--ipcpath=${socket}`, "--authrpc.port=0", ...ALONE],
    env: gethEnvironment(),
    ready: /IPC endpoint opened/,
    explain: () => undefined,
  });
  const geth = await openGethSocket(socket);
  const replicas = new Map<number, Replica>();
  hre.hooks.registerHandlers("network", {
    async onRequest(context, connection, request, next) {
      const response = await next(context, connection, request);
      const [, isFull] = (request.params ?? []) as unknown[];
      const isReceipt = request.method === "eth_getTransactionReceipt";
      const isHeader = request.method === "eth_getBlockByNumber" && isFull === false;
      if (!(isReceipt || isHeader) || !("result" in response) || response.result === null) return response;
      const replica = replicas.get(connection.id) ?? new Replica(geth);
      replicas.set(connection.id, replica);
      await replica.follow(connection.provider);
      const result = response.result as Record<"transactionHash" | "number", string>;
      const gas = replica.gas.get(isReceipt ? result.transactionHash : result.number) ?? 0n;
      return { ...response, result: { ...result, gasUsed: toQuantity(gas) } };
    },
  });
  try {
    return await measure();
  } finally {
    geth.close();
    await node.stop();
    await rm(folder, { recursive: true, force: true });
  }
}
