import { expect } from "chai";

import { agreedByMoreThan } from "../../../src/base/statements/quorum.js";

describe("the answers on which more than f members agree", () => {
  it("exclude those of exactly f, and keep their order", () => {
    expect([0, 1, 2, 3].map((f) => agreedByMoreThan(f, "cabbab").join(""))).to.deep.equal(["cab", "ab", "b", ""]);
  });

  it("are compared by their key, and the first stands for its group", () => {
    expect(agreedByMoreThan(1, ["b1", "a2", "a3"], (answer) => answer[0])).to.deep.equal(["a2"]);
  });
});
