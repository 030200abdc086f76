/** The heads that a validator with `postEvery: "auto"` posts in a simulated day. */
import { expect } from "chai";

import { isDailyCheckpoint, isHeadNeeded } from "../../../../src/ca/node/revocation/posting.js";
import { CHAINS, CHAIN_PARAMETERS } from "../../../../src/committee/client/chains.js";
import { postingDelay, postingInterval } from "../../../../src/committee/client/running-costs.js";

const START = 1_000_007;

describe("posting heads as needed", () => {
  const meshOn = (chain: keyof typeof CHAINS, chainId: bigint = CHAINS[chain].chainId) => ({
    chainId,
    seats: 7,
    parameters: CHAIN_PARAMETERS[chain],
    start: START,
  });

  /** Returns the times of the posted heads. Each arrives after `delay`, before its predecessor may expire. */
  function day(mesh: ReturnType<typeof meshOn>, age: number, delay: number, changes: readonly number[] = []): number[] {
    const { headSeconds, headLifetimeSeconds } = mesh.parameters;
    const scheduled = Array.from({ length: 86_400 / headSeconds }, (_, i) => (i + 1) * headSeconds);
    let posted = { root: Uint8Array.of(0), words: 1, expires: START + headLifetimeSeconds };
    const times: number[] = [];
    for (const time of [...scheduled, ...changes].toSorted((a, b) => a - b)) {
      const head = { root: Uint8Array.of(changes.filter((at) => at <= time).length), words: 1, issued: START + time };
      if (!isHeadNeeded(head, posted, mesh, age)) continue;
      expect(head.issued + delay, `the head of ${time} s`).to.be.at.most(posted.expires);
      posted = { ...head, expires: head.issued + headLifetimeSeconds };
      times.push(time);
    }
    return times;
  }

  for (const chain of Object.keys(CHAINS) as (keyof typeof CHAINS)[]) {
    it(`posts just enough revocation heads that the one on ${chain} never expires`, () => {
      const mesh = meshOn(chain);
      const { headSeconds, headLifetimeSeconds } = mesh.parameters;
      const interval = postingInterval(mesh, "auto");
      expect(day(mesh, CHAINS[chain].pace.finalitySeconds, postingDelay(mesh))).to.have.length(
        Math.floor(144 / interval),
      );
      expect((interval + 1) * headSeconds + postingDelay(mesh)).to.be.above(headLifetimeSeconds);
    });
  }

  it("posts a changed revocation list at once, and restarts the interval from there", () => {
    expect(day(meshOn("ethereum"), 1_152, 1_350, [2_430]).slice(0, 4)).to.deep.equal([1_800, 2_430, 4_200, 6_000]);
    const same = { root: Uint8Array.of(0), words: 1, expires: START + 3_600 };
    expect(isHeadNeeded({ ...same, words: 2, issued: START + 30 }, same, meshOn("ethereum"), 0)).to.equal(true);
  });

  it("posts heads more often while finality is slow or the chain is unknown", () => {
    expect(day(meshOn("ethereum"), 2_000, 2_030)).to.have.length(72);
    expect(day(meshOn("gnosis", 777n), 10, 900)).to.have.length(144);
  });

  it("posts one checkpoint a day", () => {
    const ticks = Array.from({ length: 2 * 144 }, (_, i) => 20 * (i + 1));
    expect(ticks.filter((tick) => isDailyCheckpoint(tick, { tickSeconds: 30, headSeconds: 600 }))).to.deep.equal([
      2_880, 5_760,
    ]);
  });
});
