import { expect } from "chai";

import { Recent } from "../../../src/base/runtime/recent.js";

describe("recent results", () => {
  it("are made once while they are in use, and the least recently used one is dropped first", () => {
    const made: number[] = [];
    const recent = new Recent<string>(2);
    const of = (byte: number): string =>
      recent.of(Uint8Array.of(byte, 200), () => {
        made.push(byte);
        return `result ${byte}`;
      });
    for (const byte of [1, 2, 1, 3, 1, 2]) expect(of(byte)).to.equal(`result ${byte}`);
    expect(made).to.deep.equal([1, 2, 3, 2]);
  });

  it("depend on all bytes, not on the array, and errors are not stored", () => {
    const recent = new Recent<number>(4);
    const bytes = Uint8Array.of(1, 2);
    expect(() => recent.of(bytes, () => expect.fail("not made"))).to.throw("not made");
    expect(recent.of(bytes, () => 1)).to.equal(1);
    bytes[1] = 3;
    expect(recent.of(bytes, () => 2)).to.equal(2);
    expect(recent.of(Uint8Array.of(1, 2), () => 3)).to.equal(1);
    expect(recent.of(Uint8Array.of(0, 1, 2).subarray(1), () => 4)).to.equal(1);
  });
});
