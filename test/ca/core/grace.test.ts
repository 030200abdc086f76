import { expect } from "chai";

import { MAXIMUM_GRACE_SECONDS, checkedGrace, graceUsed } from "../../../src/ca/core/grace.js";
import { codeOfCall } from "../../errors.js";

describe("a verifier's grace period", () => {
  it("takes only whole seconds from 0 to the maximum", () => {
    for (const seconds of [0, MAXIMUM_GRACE_SECONDS]) expect(checkedGrace(seconds)).to.equal(seconds);
    // Text would be appended to a head's expiry instead of added.
    for (const seconds of [-1, 0.5, MAXIMUM_GRACE_SECONDS + 1, "60" as never]) {
      expect(codeOfCall(() => checkedGrace(seconds))).to.equal("bad-grace");
    }
  });

  it("counts as used from the second in which the head expires", () => {
    expect(graceUsed(100, 99, 60)).to.equal(undefined);
    expect(graceUsed(100, 100, 60)).to.deep.equal({ expiredSeconds: 0, limitSeconds: 60 });
  });
});
