import { expect } from "chai";

import {
  type FailureSources,
  describeFailure,
  firstFailure,
  lifetimesOf,
  newestKnownHead,
} from "../../../src/ca/core/time-left.js";

describe("the time until devices fail", () => {
  const head = { issued: 1_000, expires: 89_200 };
  const first = (more: Partial<FailureSources>) =>
    firstFailure({ head, fleets: [], deadlines: [], isSigning: false, now: 1_600, ...more });

  it("ends with the list, a fleet's certificates or a chain, whichever is first", () => {
    const fleets = [{ fleetId: 2, lifetime: 86_400 }];
    expect(first({})).to.include({ subject: "revocation-head", ends: 89_200 });
    expect(first({ fleets })).to.include({ name: "the oldest certificates of fleet 2", ends: 29_800 });
    expect(first({ fleets, isSigning: true })).to.include({ ends: 30_400 });
    expect(first({ fleets, deadlines: [{ subject: "root-crl", ends: 5_000 }] })).to.include({ ends: 5_000 });
    expect(first({ head: undefined })).to.equal(undefined);
  });

  it("deducts the clients' lag from an outage budget of five hours or more", () => {
    const under = (budget: number) => first({ head: { issued: 0, expires: 1_801 + budget } });
    expect(under(108_000)).to.include({ name: "the revocation list", ends: 1_801 + 86_400 });
    expect(first({ head: { issued: 0, expires: 109_801 }, isOwnList: true })).to.include({ ends: 109_801 });
    expect(under(17_990)).to.include({ name: "the revocation list", ends: 1_801 + 17_990 });
  });

  it("counts the clients' lag for a CRL that is older than the head, but not for a chain", () => {
    const ends = (subject: "crl" | "p256-crl" | "p256-issuer") =>
      first({ head: { issued: 0, expires: 109_801 }, servedEnd: { subject, ends: 80_000 } })?.ends;
    expect([ends("crl"), ends("p256-crl"), ends("p256-issuer")]).to.deep.equal([58_400, 58_400, 80_000]);
  });

  it("says only that clients may be failing, until something has ended for all devices", () => {
    const text = (now: number, more: Partial<FailureSources> = {}): string =>
      describeFailure(first({ head: { issued: 0, expires: 109_801 }, now, ...more })!, now);
    expect(text(88_200)).to.match(/until devices fail .* clients' oldest copies of the revocation list/);
    expect(text(88_201)).to.match(/^clients may be failing since/);
    expect(text(109_801)).to.match(/^devices have been failing since the end of the revocation list/);
    expect(text(90_000, { deadlines: [{ subject: "root-crl", ends: 90_000 }] })).to.match(/^devices have been failing/);
  });

  it("ignores grants, an issuer that is being added, and fleets without devices", () => {
    const fleets = lifetimesOf(new Map([[1n, { fleetId: 1n, policy: { maximumLifetime: 60 }, batches: [] }]]));
    expect(
      first({
        fleets,
        deadlines: [
          { subject: "grant", ends: 5 },
          { subject: "p256-issuer", ends: 0 },
        ],
      }),
    ).to.deep.equal(first({}));
  });

  it("counts a head that is not posted only if more than f members report it", () => {
    const mesh = { f: 1, start: 0, tickSeconds: 10, headLifetimeSeconds: 88_200 };
    expect(newestKnownHead({ ...head, number: 100 }, [999], mesh)).to.deep.equal(head);
    for (const posted of [{ ...head, number: 100 }, undefined])
      expect(newestKnownHead(posted, [160, 999], mesh)).to.deep.equal({ issued: 1_600, expires: 89_800 });
  });

  it("says how long is left, or since when devices fail", () => {
    expect(describeFailure(first({})!, 1_600)).to.match(/^24 h 20 min until devices fail/);
    expect(describeFailure(first({})!, 89_200)).to.match(/^devices have been failing since/);
  });
});
