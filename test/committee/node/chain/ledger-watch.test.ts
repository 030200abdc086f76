/** When a validator's view of the ledger is not sufficient to sign, and how this is reported. */
import { expect } from "chai";

import { LedgerError } from "../../../../src/ledger/errors.js";
import type { FollowerHealth } from "../../../../src/ledger/follower.js";
import type { Projection } from "../../../../src/ledger/projection.js";
import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { LedgerWatch } from "../../../../src/committee/node/chain/ledger-watch.js";

const START = 1_900_000_000;
const LIFETIME = 40;
const PHASE = 20;
const parameters = { headLifetimeSeconds: BigInt(LIFETIME), phaseSeconds: BigInt(PHASE) };
const projection = { genesis: { parameters } } as unknown as Projection;

/** A clock that is `skew` seconds ahead of the ledger, and a ledger watch that uses it. */
function world(skew = 0): {
  watch: LedgerWatch;
  clock: FakeClock;
  look: (number: number, time?: number) => string | undefined;
  fail: (code: ConstructorParameters<typeof LedgerError>[0]) => string | undefined;
} {
  const clock = new FakeClock(1000 * (START + skew));
  const watch = new LedgerWatch(projection, clock);
  let finalised: FollowerHealth["finalised"];
  return {
    watch,
    clock,
    look: (number, time = Math.floor(clock.now() / 1000) - skew) => {
      finalised = { number, timestamp: time } as FollowerHealth["finalised"];
      return watch.look({ ok: true, finalised, error: undefined });
    },
    fail: (code) => watch.look({ ok: false, finalised, error: new LedgerError(code, `it is ${code}`) }),
  };
}

describe("a validator's check of the ledger", () => {
  it("allows signing while blocks arrive, with up to a minute of clock skew", async () => {
    for (const skew of [0, 60, -60]) {
      const { clock, look } = world(skew);
      for (let number = 1; number < 200; number++) {
        expect(look(number), `skew ${skew}, block ${number}`).to.equal(undefined);
        await clock.advance(1_000);
      }
    }
  });

  it("reports by how much the clock and the ledger's time differ beyond the tolerance", () => {
    expect(world(LIFETIME + 60).look(1)).to.equal(undefined);
    expect(world(LIFETIME + 61).look(1)).to.equal(
      "the newest final block is 101 s old according to this machine's clock: the clock is fast, or the ledger's node is behind",
    );
    expect(world(-60).look(1)).to.equal(undefined);
    expect(world(-61).look(1)).to.equal("this machine's clock is 61 s behind the time of the newest block: correct it");
  });

  it("warns if the clock differs from the newest block's time by over a minute", () => {
    // Final a quarter of an hour later.
    const { watch, look } = world();
    for (const [skew, warning, silence] of [
      [0, undefined, undefined],
      [59, undefined, undefined],
      [-59, undefined, undefined],
      [90, /^the newest block is 90 s old according to this machine's clock/, undefined],
      [-90, /^this machine's clock is 90 s behind/, /^this machine's clock is 90 s behind/],
    ] as const) {
      watch.compare(START - skew);
      const silent = look(1, START - skew - LIFETIME / 2);
      expect(watch.clockAhead).to.equal(skew);
      for (const [text, expected] of [
        [watch.clockWarning, warning],
        [silent, skew === 90 ? /./ : silence],
      ] as const) {
        if (expected === undefined) expect(text, `${skew}`).to.equal(undefined);
        else expect(text, `${skew}`).to.match(expected);
      }
    }
    watch.compare(undefined);
    expect(watch.clockAhead, "a node that does not answer changes nothing").to.equal(-90);
  });

  it("compares the clock with the ledger every 10 s, and at once if it jumps or seems wrong", async () => {
    const { watch, clock } = world();
    watch.compare(undefined);
    expect(watch.isComparisonDue, "before the first answer").to.equal(true);
    watch.compare(START);
    await clock.advance(9_000);
    expect(watch.isComparisonDue).to.equal(false);
    await clock.advance(1_000);
    expect(watch.isComparisonDue).to.equal(true);
    clock.set(1000 * (START - 90));
    expect(watch.isComparisonDue, "set back").to.equal(true);
    watch.compare(START);
    expect(watch.isComparisonDue, "wrong").to.equal(true);
  });

  it("warns if the ledger finalises blocks more slowly than a phase lasts", async () => {
    for (const skew of [0, 50]) {
      const { watch, clock, look } = world(skew);
      watch.compare(START);
      // Ten blocks are final at once, each ten seconds.
      for (const [passed, warning] of [
        [PHASE - 1, undefined],
        [PHASE, undefined],
        [PHASE, /takes 20 s to finalise a block, but a phase of this mesh's key ceremonies lasts only 20 s/],
        [PHASE - 1, undefined],
      ] as const) {
        look(clock.now());
        await clock.advance(1000 * passed);
        look(clock.now());
        if (warning === undefined) expect(watch.finalityWarning).to.equal(undefined);
        else expect(watch.finalityWarning).to.match(warning);
      }
    }
  });

  it("does not mistake a halt of the chain for slow finality", async () => {
    const { watch, clock, look } = world();
    look(1, START);
    await clock.advance(600_000);
    for (const [number, time] of [
      [2, 1],
      [3, 2],
      [4, 600],
      [5, 601],
    ] as const) {
      look(number, START + time);
      expect(watch.finalityWarning, `block ${number}`).to.equal(undefined);
      await clock.advance(1_000);
    }
  });

  it("reports the second failed ledger request in a row without suspending signing", () => {
    const { watch, look, fail } = world();
    look(1);
    expect([fail("behind"), watch.failure]).to.deep.equal([undefined, undefined]);
    expect([fail("behind"), watch.failure]).to.deep.equal([undefined, "it is behind"]);
    expect([look(2), watch.failure]).to.deep.equal([undefined, undefined]);
  });

  it("suspends signing if no block arrives for a revocation head's lifetime", async () => {
    const { clock, look } = world();
    look(1, START);
    await clock.advance(1000 * LIFETIME);
    expect(look(1, START)).to.equal(undefined);
    await clock.advance(1_000);
    expect(look(1, START)).to.equal("the ledger produces no blocks");
    expect(look(2)).to.equal(undefined);
  });

  it("suspends signing after a long ledger outage, and at once if the ledger's data is unreliable", async () => {
    const { clock, look, fail } = world();
    look(1);
    await clock.advance(1000 * LIFETIME);
    look(2);
    expect(fail("refused")).to.equal(undefined);
    await clock.advance(1000 * LIFETIME + 1_000);
    expect(fail("refused")).to.equal("it is refused");
    expect(look(3)).to.equal(undefined);
    for (const code of ["endpoints-disagree", "bad-proof", "logs-incomplete", "history-missing"] as const)
      expect(fail(code)).to.equal(`it is ${code}`);
  });
});
