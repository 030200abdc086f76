/** Reports of certificates that outlast a CA above them. */
import { expect } from "chai";

import { toHex0x } from "../../../src/base/encoding/hex.js";
import { fitsStanding, standingOf } from "../../../src/fleet/answers/device-state.js";
import { ValidatorsRecord } from "../../../src/fleet/answers/validators-record.js";
import { certificateEntry, twinEndMark } from "../../../src/ca/record/entries.js";
import { type IssuedCertificate, certificatesIn } from "../../../src/fleet/record-merging.js";
import { NOW, meshId } from "../../ca/core/fixtures.js";
import { madeChain } from "../../issuer/core/made-chain.js";

const DAY = 86_400;
const pagesOf = <Item>(...items: Item[]) =>
  async function* () {
    yield { from: 0, to: 1, items, missing: [], begins: 0 };
  };

describe("the reported end of a year-long certificate", () => {
  async function reported(
    changes: Partial<IssuedCertificate>,
    { day = 0, companyDays = Infinity, rootDays = 1_000, isRevoked = false, revokedOn = NaN, renewed = "" } = {},
  ) {
    const now = NOW + day * DAY;
    const made = await madeChain({ meshId, now: NOW, ...(isRevoked && { keys: [] }) });
    const entry = { serial: new Uint8Array(16), revoked: NOW + revokedOn * DAY, reason: "compromised" } as const;
    const chain = {
      ...made.chain,
      rootCrl: { ...made.chain.rootCrl, entries: Number.isNaN(revokedOn) ? [] : [entry] },
    };
    const one = { index: 0, serial: "01", way: "est", notBefore: NOW, expires: NOW + 365 * DAY, ...changes };
    const old = { until: NOW + DAY, notAfter: NOW + 30 * DAY };
    const served = [{ until: Infinity, notAfter: NOW + companyDays * DAY }, ...(renewed === "chain" ? [old] : [])];
    const projection = { certifications: new Map([[1n, [toHex0x(chain.root.encoded)]]]) };
    const certifiedAt = async () => (renewed === "root" ? old.until : undefined);
    const record = new ValidatorsRecord(
      { fleets: [{ fleetId: 1n }], longestFromPeriod: () => 0, projection, certifiedAt } as never,
      () => ({ lastCertificates: pagesOf(one), refusals: pagesOf() }) as never,
      {
        now,
        root: NOW + rootDays * DAY,
        company: async () => ({ served, unknownUntil: renewed === "unknown chain" ? old.until : 0 }),
        earlierRoots: renewed.endsWith("root") ? [old.notAfter] : [],
        issuerChain: async () => chain,
      },
    );
    const standing = standingOf(undefined, (await record.read(1)).get(0), now);
    const days = Math.round(((standing.certificate?.expires ?? 0) - NOW) / DAY);
    return [days, standing.state, fitsStanding({ expiresWithin: 100 * DAY }, standing, now), ...record.warnings()];
  }

  it("is the earliest end in its chain", async () => {
    expect(await reported({})).to.deep.equal([365, "active", false]);
    expect(await reported({}, { rootDays: 30 })).to.deep.equal([30, "active", true]);
    expect(await reported({}, { companyDays: 40 })).to.deep.equal([40, "active", true]);
    expect(await reported({}, { companyDays: -1 }), "after the company's chain").to.deep.equal([365, "active", false]);
    expect(await reported({ hasTwin: true })).to.deep.equal([90, "active", true]);
    expect(await reported({ hasTwin: true }, { day: 70 })).to.deep.equal([90, "overdue", true]);
    expect(await reported({ hasTwin: true }, { day: 5, isRevoked: true })).to.deep.equal([5, "expired", false]);
  });

  it("stays that of a renewed company chain or root until the device renews, or has a warning", async () => {
    for (const renewed of ["chain", "root"]) {
      for (const way of ["est", "coap", "acme", "own"] as const)
        expect(await reported({ way }, { renewed, day: 31 })).to.deep.equal([30, "expired", false]);
      expect(await reported({ notBefore: NOW + 2 * DAY }, { renewed, day: 31 })).to.deep.equal([365, "active", false]);
      expect((await reported({}, { renewed: `unknown ${renewed}` }))[3]).to.contain(renewed);
    }
  });

  it("is the revocation of its twin's issuer, for an agent and for a short twin too", async () => {
    const { chain } = await madeChain({ meshId, now: NOW });
    const twinEnd = (chain.issuers[0]?.certificate.notAfter as number) + 1;
    const endOf = async (changes: Partial<IssuedCertificate>, revokedOn: number, isRevoked = true) =>
      (await reported({ hasTwin: true, ...changes }, { day: 5, revokedOn, isRevoked })).slice(0, 2);
    for (const changes of [{ way: "own" }, { way: "own", twinEnd }, { twinEnd }, {}] as const)
      expect(await endOf(changes, 3), JSON.stringify(changes)).to.deep.equal([3, "expired"]);
    // The revoked issuer is another one.
    expect(await endOf({ way: "own", twinEnd }, 3, false)).to.deep.equal([90, "active"]);
    expect(await endOf({ way: "own" }, 3, false)).to.deep.equal([365, "active"]);
    expect(await endOf({ way: "own" }, -3)).to.deep.equal([365, "active"]);
  });

  it("follows an agent's newest twin, if more than f members have recorded its issuer's end", async () => {
    const fields = { index: 0, notBefore: NOW, expires: NOW + 365 * DAY, serial: "1".repeat(32), key: "e".repeat(64) };
    const entry = certificateEntry({ ...fields, way: "own" });
    const daysBy = async (...members: number[][]) => {
      const marksOf = (days: number[]) => days.map((day) => twinEndMark(entry, NOW + day * DAY));
      const reports = members.map((days) => ({
        entries: [entry, certificateEntry({ ...fields, way: "twin" }), ...marksOf(days)],
      }));
      return (await reported(certificatesIn(reports as never, 1, 3)[0] ?? expect.fail()))[0];
    };
    expect(await daysBy([], [], [1])).to.equal(365);
    expect(await daysBy([90], [90], [90, 143])).to.equal(90);
    expect(await daysBy([90], [90, 143], [90, 143])).to.equal(143);
    expect(await daysBy([90], [90, 400], [400])).to.equal(365);
  });
});
