import { expect } from "chai";
import { ZeroAddress } from "ethers";

import type { Grant } from "../../src/ledger/projection.js";
import { scopeOfNameSpace } from "../../src/ca/core/names/name-grants.js";
import { LASTING_EXPIRY } from "../../src/base/statements/grant-term.js";
import { BUDGET, planGrant } from "../../src/local/grant-plan.js";

const [ADDRESS, OTHER] = [`0x${"aB".repeat(20)}`, `0x${"cd".repeat(20)}`];
const NOW = 1_000;
const SCOPES = ["grp:local", "geo:u33"];
const [VALID, EXPIRED, CANCELLED] = [{ expiry: BigInt(LASTING_EXPIRY) }, {}, { registrar: ZeroAddress }];

function plan(changes: readonly object[], isNew = false) {
  const usual = { registrar: ADDRESS.toLowerCase(), scopes: SCOPES.toReversed(), ...BUDGET, expiry: BigInt(NOW - 1) };
  const grants = changes.map((change, i) => ({ grantId: BigInt(i + 1), ...usual, ...change }) as Grant);
  return planGrant(grants, { address: ADDRESS, scopes: SCOPES, isNew }, NOW);
}

describe("the grant at a start of the local mesh", () => {
  it("gives the local registrar a grant if it has none or its grant has expired", () => {
    expect(plan([]).action).to.equal("give");
    expect(plan([{ ...VALID, registrar: OTHER }]).action).to.equal("give");
    expect(plan([VALID])).to.deep.equal({ action: "none", dated: [], lasting: 1n });
    expect(plan([EXPIRED])).to.deep.equal({ action: "give", dated: [1n], lasting: undefined });
    expect(plan([EXPIRED, { ...VALID, scopes: [scopeOfNameSpace("example.test")] }]).action).to.equal("give");
    expect(plan([EXPIRED, VALID])).to.deep.equal({ action: "none", dated: [1n], lasting: 2n });
  });

  it("does not renew or override a grant with custom terms", () => {
    for (const other of [{ scopes: ["grp:guests"] }, { indexes: 10n }, { candidates: 0n }]) {
      expect(plan([other])).to.deep.equal({ action: "none", dated: [], lasting: undefined });
      expect(plan([EXPIRED, other]).action).to.equal("none");
      expect(plan([other, EXPIRED]).action).to.equal("give");
      expect(plan([{ ...VALID, ...other }, EXPIRED]).action).to.equal("none");
      expect(plan([EXPIRED, { ...VALID, ...other }])).to.deep.equal({
        action: "none",
        dated: [1n],
        lasting: undefined,
      });
    }
  });

  it("the local mesh replaces a default grant that has a date once, long before it expires", () => {
    const year = { expiry: BigInt(NOW + 365 * 86_400) };
    expect(plan([year])).to.deep.equal({ action: "give", dated: [1n], lasting: undefined });
    expect(plan([year, VALID])).to.deep.equal({ action: "none", dated: [1n], lasting: 2n });
    expect(plan([{ ...year, indexes: 10n }, year]).action).to.equal("none");
  });

  it("gives no new grant after a cancellation, unless the registrar's key is new", () => {
    expect(plan([CANCELLED]).action).to.equal("withheld");
    expect(plan([EXPIRED, CANCELLED]).action).to.equal("withheld");
    expect(plan([CANCELLED], true).action).to.equal("give");
  });
});
