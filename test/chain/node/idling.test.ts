/** The wait between empty blocks, on a simulated clock. `idle-ledger.scenario.test.ts` has real engines. */
import { expect } from "chai";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import type { CommittedBlock } from "../../../src/chain/bridge/bridge.js";
import { BUSY_BLOCKS, IDLE_SECONDS, IdleConsent, Idling, MISSED_COMMITS } from "../../../src/chain/node/idling.js";

const FULL = 1_000 * IDLE_SECONDS;

/** Returns a node among idle ones, whose chain has been empty for a while. */
async function idleNode() {
  const [clock, ending] = [new FakeClock(0), new AbortController()];
  const consent = new IdleConsent(clock);
  const idling = new Idling(consent, clock, ending.signal);
  const world = { number: 100, pool: async () => false, readers: [] as { height: number }[] };
  const see = (third: object = {}, isFree = true): void => {
    const peer = { height: world.number - 1, isIdle: true };
    idling.surroundings = { isFree, peers: [peer, peer, { ...peer, ...third }] };
  };

  /** Returns the milliseconds that the node waits after a block. `event` happens after the first second. */
  async function waitAfter(block: Partial<CommittedBlock> = {}, event = (): unknown => undefined): Promise<number> {
    const [start, number] = [clock.now(), ++world.number];
    see();
    consent.give(600);
    const sources = { hasTransactions: () => world.pool(), readers: async () => world.readers };
    const waited = idling
      .after({ number, isEmpty: true, votes: [true, true, true, true], ...block }, sources)
      .then(() => clock.now() - start);
    await new Promise(setImmediate);
    await clock.advance(1_000);
    event();
    await new Promise(setImmediate);
    await clock.advance(FULL);
    return waited;
  }

  const first: number[] = [];
  for (let i = 0; i < BUSY_BLOCKS; i++) first.push(await waitAfter());
  return { clock, ending, consent, idling, world, see, waitAfter, first };
}
type Node = Awaited<ReturnType<typeof idleNode>>;

describe("a consortium's node between empty blocks", () => {
  it("waits only after ten of them, since its start or a transaction", async () => {
    const { first, waitAfter } = await idleNode();
    expect(first).to.deep.equal([...Array<number>(BUSY_BLOCKS - 1).fill(0), FULL]);
    const later = [await waitAfter({ isEmpty: false })];
    for (let i = 0; i < BUSY_BLOCKS; i++) later.push(await waitAfter());
    expect(later).to.deep.equal([0, ...first]);
  });

  const events: Record<string, (node: Node) => unknown> = {
    "a transaction arrives": ({ world }) => (world.pool = async () => true),
    "its geth fails": ({ world }) => (world.pool = () => Promise.reject(new Error("ended"))),
    "its session ends": ({ ending }) => ending.abort(),
    "its validator withdraws its consent": ({ consent }) => consent.give(0),
    "it has a change to propose": ({ see }) => see({}, false),
    "another node does not answer": ({ idling }) => (idling.surroundings = { isFree: true, peers: undefined }),
    "another node has work": ({ see }) => see({ isIdle: false }),
    "another node is too old to wait": ({ see }) => see({ isIdle: undefined }),
    "another node is ahead": ({ see, world }) => see({ height: world.number + 1 }),
    "another node is behind": ({ see, world }) => see({ height: world.number - 3 }),
  };
  for (const [name, event] of Object.entries(events)) {
    it(`goes on within 100 ms when ${name}`, async () => {
      const node = await idleNode();
      expect(await node.waitAfter({}, () => event(node))).to.be.within(1_000, 1_100);
    });
  }

  it("does not wait while a node's votes are missing, whatever that node reports", async () => {
    const { waitAfter } = await idleNode();
    const missing = { votes: [true, true, false, true] };
    for (let i = 1; i < MISSED_COMMITS; i++) expect(await waitAfter(missing)).to.equal(FULL);
    expect([await waitAfter(missing), await waitAfter(missing), await waitAfter()]).to.deep.equal([0, 0, FULL]);
  });

  it("does not wait while a reader is behind", async () => {
    const { world, waitAfter } = await idleNode();
    world.readers = [{ height: world.number }];
    expect(await waitAfter()).to.equal(FULL);
    expect(await waitAfter()).to.be.at.most(100);
  });

  it("goes on when the consent ends, as it does for a scheduled head", async () => {
    const { consent, waitAfter } = await idleNode();
    expect(await waitAfter({}, () => consent.give(3))).to.equal(4_000);
  });

  it("reports no idleness once its validator has been silent for 25 s", async () => {
    const { clock, consent, idling } = await idleNode();
    consent.give(600);
    await clock.advance(24_000);
    expect(idling.isIdle).to.equal(true);
    await clock.advance(1_000);
    expect(idling.isIdle).to.equal(false);
  });
});
