import { expect } from "chai";

import { BlockRanges } from "../../src/ledger/block-ranges.js";
import { CONTRACT_NAMES, type MeshAddresses } from "../../src/ledger/contracts.js";
import type { Endpoint } from "../../src/ledger/endpoint.js";
import { LedgerError } from "../../src/ledger/errors.js";
import { Follower } from "../../src/ledger/follower.js";
import { Places } from "../../src/ledger/places.js";
import { LedgerSource, type LedgerLog } from "../../src/ledger/source.js";
import type { MeshLedger } from "../../src/committee/client/ledger.js";
import { readRotationHistory } from "../../src/operator/mesh/rotation-history.js";
import { deployRecorder, endpointOf, startChain, type Recorder, type TestChain } from "./support/chain.js";
import { failure } from "./support/failure.js";
import { Proxy, type Refusal } from "./support/proxy.js";

const keyOf = (log: LedgerLog): number => Number(BigInt(log.topics[0] ?? "0x0"));
const EVENTS = Array.from({ length: 12 }, (_, index) => index + 1);
/** Maximum number of blocks in a request to the endpoint. */
const LIMIT = 3;

/** Refusals of a range that is too large by nodes, providers and proxies, quoted from their documentation or users. */
const REFUSALS: readonly (readonly [string, Refusal])[] = [
  ["geth", { code: -32002, message: "request timed out" }],
  ["Besu", { code: -32005, message: "Requested range exceeds maximum RPC range limit" }],
  ["Infura", { code: -32005, message: "query returned more than 10000 results" }],
  ["a provider that names no limit", { code: -32005, message: "limit exceeded" }],
  ["Alchemy", { code: -32600, message: "You can make eth_getLogs requests with up to a 500 block range." }],
  ["QuickNode", { code: -32614, message: "eth_getLogs is limited to a 10,000 range" }],
  ["a proxy", { status: 413, body: "<html>Request Entity Too Large</html>" }],
  ["an answer of more than 64 MiB", { status: 200, body: " ".repeat(64 * 1024 * 1024 + 1) }],
  ["a connection that breaks", "hang up"],
  ["a provider that answers with nothing", { status: 200, body: '{"jsonrpc":"2.0","id":1,"result":null}' }],
];

describe("ranges of blocks", () => {
  let chain: TestChain;
  let recorder: Recorder;
  let proxy: Proxy;
  let endpoint: Endpoint;
  let first: number;

  before(async () => {
    chain = await startChain();
    recorder = await deployRecorder(chain);
    first = Number(await chain.rpc("eth_blockNumber")) + 1;
    for (const key of EVENTS) await recorder.record(BigInt(key), 1n);
    proxy = await new Proxy(chain.url).start();
  });

  beforeEach(() => {
    endpoint = endpointOf(proxy.url);
    proxy.calls.length = 0;
  });

  afterEach(() => endpoint.close());

  after(async () => {
    await proxy.stop();
    await chain.close();
  });

  const blocksOf = ({ params }: { params: readonly unknown[] }): number => {
    const { fromBlock, toBlock } = params[0] as { fromBlock: string; toBlock: string };
    return Number(toBlock) - Number(fromBlock) + 1;
  };

  function limit(refusal: Refusal, blocks = LIMIT): void {
    proxy.refuse = (call) => (call.method === "eth_getLogs" && blocksOf(call) > blocks ? refusal : undefined);
  }

  /** Returns the logs of a validator's follower up to the newest block. */
  async function follow(): Promise<number[]> {
    const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
    const cursor = { number: first - 1 };
    const logs = (from: number, to: number) => source.logs([recorder.address], from, to);
    const follower = new Follower({ source, logs, cursor, decode: keyOf, pollMs: 50 });
    const events: number[] = [];
    for await (const batch of follower) {
      events.push(...batch.events);
      if (batch.upToDate) break;
    }
    return events;
  }

  for (const [name, refusal] of REFUSALS) {
    it(`become shorter if they are refused as by ${name}, for followers and for contract events`, async () => {
      limit(refusal);
      expect(await follow()).to.deep.equal(EVENTS);
      const logs = await endpoint.provider.getLogs({ address: recorder.address, fromBlock: first, toBlock: "latest" });
      expect(logs.map(({ topics }) => Number(topics[0]))).to.deep.equal(EVENTS);
    });
  }

  it("are used by commands that show the history of committees", async () => {
    limit({ code: -32600, message: "up to a 3 block range" });
    const addresses = Object.fromEntries(CONTRACT_NAMES.map((name) => [name, `0x${"1".repeat(40)}`]));
    const mesh = { deployedBlock: first } as MeshLedger["mesh"];
    const ledger = { endpoint, places: Places.of(addresses as MeshAddresses), mesh } as MeshLedger;
    // These addresses have no genesis, which shows after all blocks were read.
    expect((await failure(readRotationHistory(ledger))).code).to.equal("history-missing");
    const answered = proxy.calls.filter(({ method }) => method === "eth_getLogs").map(blocksOf);
    expect(answered.filter((blocks) => blocks <= LIMIT).reduce((sum, blocks) => sum + blocks, 0)).to.equal(
      EVENTS.length,
    );
  });

  it("end with an error that names the block if a single one is refused", async () => {
    limit("too many results", 0);
    const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
    const ask = (from: number, to: number): Promise<readonly LedgerLog[]> => source.logs([recorder.address], from, to);
    const reading = new BlockRanges().read(first, first + 11, ask);
    const error = await failure(reading.next());
    expect([error.code, error.message]).to.satisfy(
      ([code, message]: [string, string]) => code === "too-large" && message.includes(`single block ${first}:`),
    );
    expect(proxy.calls.filter(({ method }) => method === "eth_getLogs").map(blocksOf)).to.deep.equal([12, 6, 3, 1]);
  });

  it("are not requested again if a limit is known", async () => {
    const asked: number[] = [];
    const ranges = new BlockRanges();
    const ask = async (from: number, to: number): Promise<void> => {
      asked.push(to - from + 1);
      if (to - from >= 500) throw new LedgerError("rpc", "up to a 500 block range");
    };
    for await (const _ of ranges.read(0, 99_999, ask));
    expect(asked.filter((blocks) => blocks <= 500).reduce((sum, blocks) => sum + blocks, 0)).to.equal(100_000);
    expect(asked.filter((blocks) => blocks > 500).length).to.be.below(12);
  });
});
