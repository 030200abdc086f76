import { expect } from "chai";

import { BoundedMap } from "../../../src/base/collections/bounded-map.js";

describe("a bounded map", () => {
  it("evicts the entry that was set longest ago, even if it was read since", () => {
    const evicted: number[] = [];
    const map = new BoundedMap<string, number>(2, (value) => evicted.push(value));
    map.set("a", 1).set("b", 2).set("a", 3);
    expect([map.get("b"), evicted]).to.deep.equal([2, []]);
    map.set("c", 4);
    expect([[...map.keys()], evicted]).to.deep.equal([["a", "c"], [2]]);
  });

  it("caches computed values, evicting the least recently used one", () => {
    const made: number[] = [];
    const map = new BoundedMap<number, string>(2);
    const of = (key: number): string =>
      map.remember(key, () => {
        made.push(key);
        return `result ${key}`;
      });
    for (const key of [1, 2, 1, 3, 1, 2]) expect(of(key)).to.equal(`result ${key}`);
    expect(made).to.deep.equal([1, 2, 3, 2]);
  });

  it("caches a result of undefined, but not an error", () => {
    const map = new BoundedMap<string, number | undefined>(4);
    expect(() => map.remember("a", () => expect.fail("not made"))).to.throw("not made");
    expect(map.size).to.equal(0);
    map.remember("a", () => undefined);
    expect(map.remember("a", () => 1)).to.equal(undefined);
  });
});
