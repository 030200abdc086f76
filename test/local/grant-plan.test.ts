import { expect } from "chai";
import { ZeroAddress } from "ethers";

import type { Grant } from "../../src/ledger/projection.js";
import { scopeOfNameSpace } from "../../src/ca/core/names/name-grants.js";
import { BUDGET, planGrant } from "../../src/local/grant-plan.js";

const [ADDRESS, OTHER] = [`0x${"aB".repeat(20)}`, `0x${"cd".repeat(20)}`];
const NOW = 1_000;
const SCOPES = ["grp:local", "geo:u33"];
const [VALID, EXPIRED, CANCELLED] = [{ expiry: BigInt(NOW) }, {}, { registrar: ZeroAddress }];

function plan(changes: readonly object[], isNew = false, ahead = 0) {
  const usual = { registrar: ADDRESS.toLowerCase(), scopes: SCOPES.toReversed(), ...BUDGET, expiry: BigInt(NOW - 1) };
  const grants = changes.map((change, i) => ({ grantId: BigInt(i + 1), ...usual, ...change }) as Grant);
  return planGrant(grants, { address: ADDRESS, scopes: SCOPES, isNew }, NOW, ahead);
}

describe("the grant at a start of the local mesh", () => {
  it("gives the local registrar a grant if it has none or its grant has expired", () => {
    expect(plan([]).action).to.equal("give");
    expect(plan([{ ...VALID, registrar: OTHER }]).action).to.equal("give");
    expect(plan([VALID])).to.deep.equal({ action: "none", expired: [], valid: 1n });
    expect(plan([EXPIRED])).to.deep.equal({ action: "give", expired: [1n], valid: undefined });
    expect(plan([EXPIRED, { ...VALID, scopes: [scopeOfNameSpace("example.test")] }]).action).to.equal("give");
    expect(plan([EXPIRED, VALID])).to.deep.equal({ action: "none", expired: [1n], valid: 2n });
  });

  it("does not renew or override a grant with custom terms", () => {
    for (const other of [{ scopes: ["grp:guests"] }, { indexes: 10n }, { candidates: 0n }]) {
      expect(plan([other])).to.deep.equal({ action: "none", expired: [], valid: undefined });
      expect(plan([EXPIRED, other]).action).to.equal("none");
      expect(plan([other, EXPIRED]).action).to.equal("give");
      expect(plan([{ ...VALID, ...other }, EXPIRED]).action).to.equal("none");
      expect(plan([EXPIRED, { ...VALID, ...other }])).to.deep.equal({
        action: "none",
        expired: [1n],
        valid: undefined,
      });
    }
  });

  it("renews the default grant once, shortly before it expires", () => {
    expect(plan([VALID], false, 10)).to.deep.equal({ action: "give", expired: [1n], valid: undefined });
    expect(plan([VALID, { expiry: 2_000n }], false, 10)).to.deep.equal({ action: "none", expired: [1n], valid: 2n });
    expect(plan([{ ...VALID, indexes: 10n }, VALID], false, 10).action).to.equal("none");
  });

  it("gives no new grant after a cancellation, unless the registrar's key is new", () => {
    expect(plan([CANCELLED]).action).to.equal("withheld");
    expect(plan([EXPIRED, CANCELLED]).action).to.equal("withheld");
    expect(plan([CANCELLED], true).action).to.equal("give");
  });
});
