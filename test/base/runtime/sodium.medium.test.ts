import { expect } from "chai";

import { nobleEdwards } from "../../../src/base/crypto/edwards.js";
import { loadSodiumEdwards } from "../../../src/base/runtime/sodium.js";

const sodiumEdwards = loadSodiumEdwards();

describe("edwards25519 by libsodium", () => {
  it("leaves the points that it adds unchanged, also in a Buffer", function () {
    if (sodiumEdwards === undefined) return this.skip();
    const points = [2n, 3n].map((scalar) => Buffer.from(nobleEdwards.multiplyBase(scalar)));
    const before = points.map((point) => point.toString("hex"));
    expect(sodiumEdwards.combine(points, [], [])).to.deep.equal(nobleEdwards.multiplyBase(5n));
    expect(points.map((point) => point.toString("hex"))).to.deep.equal(before);
  });
});
