import { expect } from "chai";
import { ZeroHash, encodeRlp, keccak256, toBeArray, toQuantity, zeroPadValue } from "ethers";

import type { Endpoint } from "../../../src/ledger/endpoint.js";
import { LedgerError } from "../../../src/ledger/errors.js";
import { CHAINS, CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { expectDeployable } from "../../../src/operator/mesh/deployment-checks.js";
import { type MeshParameters, PUBLIC_PARAMETERS } from "../../../src/committee/client/parameters.js";
import type { SwarmkeepError } from "../../../src/base/runtime/errors.js";

const NEWEST = 100_000;
const EMPTY_TRIE = keccak256("0x80");

interface Simulated {
  readonly chainId: bigint;
  readonly blockSeconds: number;
  /** The number of blocks by which the final block is behind. */
  readonly lag: number;
}

function header(number: number, timestamp: number): object {
  const roots = { stateRoot: EMPTY_TRIE, transactionsRoot: EMPTY_TRIE, receiptsRoot: EMPTY_TRIE };
  const first = { parentHash: ZeroHash, sha3Uncles: ZeroHash, miner: zeroPadValue("0x", 20), ...roots };
  const logsBloom = zeroPadValue("0x", 256);
  const numbers = { difficulty: 0, number, gasLimit: 0, gasUsed: 0, timestamp };
  const last = { extraData: "0x", mixHash: ZeroHash, nonce: zeroPadValue("0x", 8) };
  const items = [...Object.values(first), logsBloom, ...Object.values(numbers).map((one) => toBeArray(one))];
  const quantities = Object.fromEntries(Object.entries(numbers).map(([name, value]) => [name, toQuantity(value)]));
  const hash = keccak256(encodeRlp([...items, ...Object.values(last)]));
  return { ...first, logsBloom, ...quantities, ...last, hash, transactions: [] };
}

/** Returns the verdict on a chain without accounts, the depth of the proof that was requested, and what was said. */
async function checked({ chainId, blockSeconds, lag }: Simulated, parameters: MeshParameters) {
  let [now, depth] = [0, 0];
  const clock = { now: () => now, sleep: async (milliseconds: number) => void (now += milliseconds) };
  const newest = (): number => NEWEST + Math.floor(now / 1_000 / blockSeconds);
  const send = async (method: string, params: readonly unknown[] = []): Promise<unknown> => {
    if (method === "eth_getProof") {
      depth = newest() - Number(params[2]);
      const account = { address: params[0], nonce: "0x0", balance: "0x0", storageHash: ZeroHash, codeHash: ZeroHash };
      return { ...account, accountProof: [], storageProof: [] };
    }
    if (method !== "eth_getBlockByNumber") throw new LedgerError("rpc", "no such method");
    const number = { latest: newest(), finalized: newest() - lag }[String(params[0])] ?? Number(params[0]);
    return header(number, Math.floor(number * blockSeconds));
  };
  const endpoint = { chainId, label: "a node", send, newestBlock: async () => newest() } as unknown as Endpoint;
  const said: string[] = [];
  const plan = { parameters, path: "mesh-parameters.json", clock, onWait: (what: string) => said.push(what) };
  const { code, message } = await expectDeployable(endpoint, plan).then(
    () => ({ code: "deployable", message: "" }),
    (error: unknown) => error as SwarmkeepError,
  );
  return { code, message, depth, said };
}

const sepolia = (lag: number, blockSeconds = 12): Simulated => ({ chainId: CHAINS.sepolia.chainId, blockSeconds, lag });

describe("a deployment on a known chain", () => {
  it("refuses to deploy with times that are too short for the chain's worst-case finality", async () => {
    for (const lag of [64, 95]) {
      expect(await checked(sepolia(lag), CHAIN_PARAMETERS.sepolia)).to.deep.include({
        code: "deployable",
        depth: 96,
        said: [],
      });
      const { code, message } = await checked(sepolia(lag), PUBLIC_PARAMETERS);
      expect(code).to.equal("bad-parameters");
      expect(message)
        .to.include("phaseSeconds is 600 but must be at least 2352")
        .and.to.include("headLifetimeSeconds is 1800 but must be at least 1806");
    }
  });

  it("refuses to deploy while the chain's finality is stalled, or too slow for the preset's times", async () => {
    const { code, message } = await checked(sepolia(250), CHAIN_PARAMETERS.sepolia);
    expect(code).to.equal("behind");
    expect(message).to.include("the newest final block of sepolia is 3000 s old, but normally at most 1152 s");
    expect((await checked(sepolia(180), CHAIN_PARAMETERS.sepolia)).code).to.equal("bad-parameters");
  });

  it("asks a node of Base for state that is 9,000 blocks old", async () => {
    const base = { chainId: CHAINS.base.chainId, blockSeconds: 0.2, lag: 4_500 };
    expect(await checked(base, CHAIN_PARAMETERS.base)).to.deep.include({ code: "deployable", depth: 9_000, said: [] });
  });

  it("tests the measured depth of a chain that has become faster than its preset, or is unknown", async () => {
    const faster = { chainId: CHAINS.optimism.chainId, blockSeconds: 1, lag: 1_500 };
    const found = await checked(faster, CHAIN_PARAMETERS.optimism);
    expect(found).to.deep.include({
      depth: 1_501,
      said: ["optimism makes a block every 1 s, but its preset assumes 2 s"],
    });
    expect((await checked({ ...faster, chainId: 77n }, CHAIN_PARAMETERS.optimism)).depth).to.equal(1_501);
  });

  it("refuses the preset of a chain that has become slower", async () => {
    const { code, message } = await checked(sepolia(95, 15), CHAIN_PARAMETERS.sepolia);
    expect(code).to.equal("preset-outdated");
    expect(message).to.include(
      "every 15 s, but its preset assumes 12 s; a block takes 1440 s to become final, not 1152 s",
    );
  });
});
