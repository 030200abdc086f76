/** The real follower, source and quorum, on three endpoints in memory and a shifted clock. */
import { expect } from "chai";
import { toQuantity } from "ethers";

import { FakeClock, seconds } from "../../src/base/runtime/clock.js";
import { EndpointGroup } from "../../src/ledger/endpoints/group.js";
import { EndpointPool } from "../../src/ledger/endpoints/pool.js";
import { Follower } from "../../src/ledger/follower.js";
import { LedgerSource } from "../../src/ledger/source.js";
import { HEADERS } from "./support/headers.js";
import { type Block, rehashed } from "./support/made-up-blocks.js";

const EPOCH = 96;
const chain: Block[] = [HEADERS["Frontier (mainnet, genesis)"]!];

function blockAt(number: number): Block {
  for (let n = chain.length; n <= number; n++) {
    chain.push(rehashed({ ...chain[0], number: toQuantity(n), parentHash: chain[n - 1]!["hash"] }));
  }
  return chain[number]!;
}

interface Scenario {
  /** The seconds at which further blocks become final. */
  readonly steps: readonly number[];
  readonly blocksAStep?: number;
  readonly finalityBlocks?: number;
  /** Whether the endpoints announce a block every second. */
  readonly announces?: boolean;
  /** The first endpoint's final block, given the true one of any second. */
  readonly lie?: (second: number, finalAt: (second: number) => number) => Block;
}

/** Returns the seconds by which each step was seen late, and the requests for the final block since the previous. */
async function follow({ steps, blocksAStep = 8, finalityBlocks = 0, announces, lie }: Scenario) {
  const clock = new FakeClock(0);
  const finalAt = (second: number): number => blocksAStep * steps.filter((at) => at <= second).length;
  const listeners: ((number: number) => void)[] = [];
  const looks: number[] = [];
  const node = (index: number) => ({
    label: `node ${index}`,
    chainId: 1n,
    async send(method: string, [tag]: unknown[] = []) {
      const now = seconds(clock);
      if (method === "eth_blockNumber") return toQuantity(finalAt(now) + finalityBlocks);
      if (tag !== "finalized") return blockAt(Number(tag));
      if (index === 1) looks.push(now);
      return index === 0 && lie !== undefined ? lie(now, finalAt) : blockAt(finalAt(now));
    },
    newestBlock: async () => 0,
    subscribeHeads: async (onHead: (number: number) => void) =>
      announces && (listeners.push(onHead), { closed: new Promise(() => undefined) }),
  });
  const group = new EndpointGroup(new EndpointPool([0, 1, 2].map(node) as never, { quorum: 2, clock }));
  const source = new LedgerSource({ endpoints: [group], ownNode: false, finalityBlocks });
  const stop = new AbortController();
  const options = { source, logs: async () => [], cursor: { number: 0 }, decode: String, clock, signal: stop.signal };
  const delays: number[] = [];
  const run = async (): Promise<void> => {
    for await (const { through } of new Follower(options)) {
      while (delays.length < through.number / blocksAStep) delays.push(seconds(clock) - steps[delays.length]!);
    }
  };
  const ended = run();
  while (seconds(clock) < steps.at(-1)! + 12) {
    await clock.advance(1_000);
    for (const onHead of listeners) onHead(seconds(clock));
    await new Promise(setImmediate);
  }
  stop.abort();
  await ended;
  expect(delays).to.have.length(steps.length);
  const requests = steps.map((at, i) => looks.filter((one) => (steps[i - 1] ?? 0) < one && one <= at).length);
  return { delays, requests };
}

const epochs = (...times: number[]): number[] => times.map((time) => time * EPOCH);
/** The usual interval of polling. */
const PROMPT = 1;

describe("the pace at which a follower asks", () => {
  for (const announces of [undefined, true]) {
    it(`is slow between checkpoints, and delays none, ${announces ? "with" : "without"} subscriptions`, async () => {
      const { delays, requests } = await follow({ steps: epochs(1, 2, 3, 4, 5), ...(announces && { announces }) });
      expect(Math.max(...delays)).to.be.at.most(PROMPT);
      expect(Math.min(...requests.slice(0, 3))).to.be.at.least(EPOCH);
      expect(Math.max(...requests.slice(3))).to.be.within(EPOCH / 10, EPOCH / 4);
    });
  }

  it("delays no checkpoint after a late one, or after finality has stalled", async () => {
    const { delays } = await follow({ steps: epochs(1, 2, 3, 4.5, 5, 7, 8) });
    expect(Math.max(...delays)).to.be.at.most(PROMPT);
  });

  it("finds an unexpected block within 10 s, and is fast again from then on", async () => {
    const { delays } = await follow({ steps: [...epochs(1, 2, 3), 3 * EPOCH + 1, 3 * EPOCH + 13, 3 * EPOCH + 15] });
    expect(delays[3]).to.be.within(2, 10);
    expect(Math.max(...delays.slice(4))).to.be.at.most(PROMPT);
  });

  const unpredicted: Record<string, Scenario> = {
    "is idle with regular blocks, and then busy": { steps: [40, 80, 120, 160, 163, 164, 170], blocksAStep: 1 },
    "mines many blocks at once on demand": { steps: [15, 30, 45, 60, 62], blocksAStep: 20 },
    "counts a fixed depth": { steps: [40, 80, 120, 160, 163], finalityBlocks: 1 },
  };
  for (const [name, scenario] of Object.entries(unpredicted)) {
    it(`stays fast on a chain that ${name}`, async () => {
      expect(Math.max(...(await follow(scenario)).delays)).to.be.at.most(PROMPT);
    });
  }

  const lies: Record<string, Required<Scenario>["lie"]> = {
    "finalises at half the pace": (second, finalAt) => blockAt(finalAt(second - (second % 80))),
    "is early": (second, finalAt) => blockAt(finalAt(second + 35)),
    "states times a year ahead": (second, finalAt) =>
      rehashed({ ...blockAt(finalAt(second)), timestamp: toQuantity(31_536_000 * (1 + finalAt(second))) }),
  };
  for (const [name, lie] of Object.entries(lies)) {
    it(`is not slowed by an endpoint that ${name}`, async () => {
      const { delays } = await follow({ steps: [40, 80, 120, 160, 200], lie });
      expect(Math.max(...delays)).to.be.at.most(PROMPT);
    });
  }
});
