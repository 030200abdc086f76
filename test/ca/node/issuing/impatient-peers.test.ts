/** A coordinator's patience with its signers, with a fake clock. */
import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { withPatience } from "../../../../src/ca/node/issuing/impatient-peers.js";
import type { FrostSigning } from "../../../../src/committee/node/published.js";

/** Asks seats 2 and 3 in rounds, in which they take the given seconds. Returns when each seat was given up. */
async function givenUp(...rounds: (readonly [number, number])[]): Promise<Record<number, number>> {
  const clock = new FakeClock(0);
  const post = (_: number, seconds: string): Promise<void> => clock.sleep(1000 * Number(seconds));
  const signing = { clock, committee: { quorum: { f: 1 } }, peers: { post } } as unknown as FrostSigning;
  const { peers } = withPatience(signing, 4_000);
  const ends: Record<number, number> = {};
  const ask = (seconds: number, i: number): Promise<unknown> =>
    peers.post(2 + i, String(seconds), new Uint8Array()).catch(() => (ends[2 + i] ??= clock.now() / 1000));
  const asked = (async () => {
    for (const round of rounds) await Promise.all(round.map(ask));
  })();
  await nextTurn();
  await clock.advance(100_000);
  await asked;
  return ends;
}

describe("a coordinator's patience", () => {
  it("a coordinator gives up no signer while more than f are slow together", async () => {
    expect(await givenUp([3, 3.5], [3.5, 3], [3, 3], [4.5, 4.5])).to.deep.equal({});
  });

  it("a coordinator gives up a silent signer 4 s after the others have answered", async () => {
    expect(await givenUp([0.5, 1_000])).to.deep.equal({ 3: 4.5 });
  });

  it("a coordinator gives up a signer whose delays add up to 4 s", async () => {
    expect(await givenUp([0.5, 2], [0.5, 2], [0.5, 2])).to.deep.equal({ 3: 5.5 });
  });
});
