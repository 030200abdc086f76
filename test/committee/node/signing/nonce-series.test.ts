import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { NonceSeries } from "../../../../src/committee/node/signing/nonce-series.js";

describe("nonces of commitments in advance", () => {
  let now: number;
  const series = (): NonceSeries => new NonceSeries({ capacity: 16, lifetimeSeconds: 100, nowMilliseconds: () => now });
  beforeEach(() => void (now = 0));

  it("derives unique nonces for each session, and the same ones in both FROST rounds", () => {
    const drawn = [series(), series()].flatMap((own) =>
      [own.open(), own.open()].flatMap(({ session, random }) => {
        const [first, again] = [[random(32), random(32)], own.take(session)];
        expect([again?.(32), again?.(32)]).to.deep.equal(first);
        return first.map((bytes) => bytesToHex(bytes));
      }),
    );
    expect(new Set(drawn).size).to.equal(8);
  });

  it("returns a session's nonces only once, even after its slot was reused", () => {
    const own = series();
    const [used, unused] = [own.open().session, own.open().session];
    expect([own.take(used) !== undefined, own.take(used)]).to.deep.equal([true, undefined]);
    const newer = Array.from({ length: 16 }, () => own.open().session);
    expect([own.take(used), own.take(unused)]).to.deep.equal([undefined, undefined]);
    expect(newer.filter((session) => own.take(session) !== undefined)).to.have.length(16);
  });

  it("refuses an altered session id without closing the real session", () => {
    const own = series();
    const [{ session }] = [own.open(), own.open()];
    for (const [i, byte] of session.entries()) expect(own.take(session.with(i, byte ^ 1)), `${i}`).to.equal(undefined);
    expect(own.take(session.subarray(1))).to.equal(undefined);
    expect(own.take(session)).not.to.equal(undefined);
  });

  it("invalidates nonces when they expire or their secret is renewed", () => {
    const own = series();
    const [early, late] = [own.open().session, own.open().session];
    now = 99_999;
    expect(own.take(early)).not.to.equal(undefined);
    now = 100_000;
    const { session } = own.open();
    expect(own.take(late)).to.equal(undefined);
    own.renew();
    expect(own.take(session)).to.equal(undefined);
  });
});
