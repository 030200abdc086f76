import { expect } from "chai";

import { type ServedEnd, agreedEnd, formatServedEnd, parseServedEnd } from "../../src/ca/core/served-end.js";
import { type ServedState, firstServedEnd } from "../../src/daemon/first-end.js";

const FAR = 1e9;
const issuer = (number: number) => ({
  number,
  generation: 1,
  leavesFrom: 0,
  certificate: { notBefore: 0, notAfter: FAR },
});
const chain = { issuers: [issuer(1), issuer(2)], root: { notAfter: FAR }, rootCrl: { thisUpdate: 0, nextUpdate: FAR } };
const company = { time: 0, path: [{ notAfter: FAR }], links: [{ notAfter: 8_000 }] };

function first(documents: object, more: Partial<ServedState> = {}): string | undefined {
  const end = firstServedEnd({
    documents: documents as never,
    generation: 1,
    headEnd: 9_000,
    crlEnd: 9_000,
    twinCrlEnd: () => 9_000,
    companyVersions: [],
    overlapUntil: () => 4_000,
    longestLifetime: () => 500,
    now: 1_000,
    ...more,
  });
  return end && formatServedEnd(end);
}

describe("the first end of what a validator serves", () => {
  const withTwins = (...ends: number[]) => first({ chain }, { twinCrlEnd: (number) => ends[number - 1] });

  it("counts a CRL of either issuer that ends before the head", () => {
    expect(first({})).to.equal(undefined);
    expect(first({}, { crlEnd: 2_000 })).to.equal("crl 2000");
    expect([withTwins(2_000, 9_000), withTwins(9_000, 500)]).to.deep.equal(["p256-crl 2000", "p256-crl 500"]);
  });

  it("ignores the expired CRL of a replaced issuer", () => {
    expect(withTwins(500, 9_000)).to.equal(`p256-issuer ${FAR}`);
  });

  it("counts an earlier company chain while devices may have it", () => {
    const after = (until: number, notAfter: number) => first({ company }, { companyVersions: [{ until, notAfter }] });
    expect(after(900, 3_000)).to.equal("former-company-chain 3000");
    expect([after(400, 3_000), after(900, 950)]).to.deep.equal(Array(2).fill("company-chain 8000"));
  });

  it("ends the company chain of a replaced root with the overlap", () => {
    expect(first({ company: { ...company, isReplaced: true } })).to.equal("company-chain 4000");
  });

  it("takes no early end from f members against the others", () => {
    const [early, late] = [5, 9].map((ends): ServedEnd => ({ subject: "crl", ends }));
    const cases = [[early, undefined, undefined], [late, early, undefined], [early], []];
    expect(cases.map((one) => agreedEnd(1, one))).to.deep.equal([undefined, late, early, undefined]);
  });

  it("ignores a malformed report", () => {
    for (const text of [7, "", "crl", "crl 0", "crl -1", "toString 5", `crl ${"9".repeat(12)}`])
      expect(parseServedEnd(text), String(text)).to.equal(undefined);
  });
});
