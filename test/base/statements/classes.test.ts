import { expect } from "chai";
import * as fc from "fast-check";

import { packClasses, unpackClasses } from "../../../src/base/statements/classes.js";

describe("packed ratings", () => {
  it("packs ratings into four bits each, lowest bits first, like the contracts", async () => {
    expect(packClasses([1, 15, 0, 7])).to.equal(0x70f1n);
    await fc.assert(
      fc.property(fc.array(fc.nat(15), { maxLength: 64 }), (classes) => {
        expect(unpackClasses(packClasses(classes), classes.length)).to.deep.equal(classes);
      }),
    );
  });

  it("refuses to pack a rating outside 0 to 15, or more than 64 ratings", () => {
    for (const bad of [-1, 16, 1.5, NaN]) expect(() => packClasses([3, bad])).to.throw(RangeError, `not ${bad}`);
    expect(() => packClasses(Array.from({ length: 65 }, () => 1))).to.throw(RangeError, "65");
  });
});
