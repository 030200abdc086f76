import { expect } from "chai";

import type { Holder } from "../../../src/shards/core/shard-map.js";
import { combinedFetch } from "../../../src/device/shards/combined-fetch.js";
import { MAXIMUM_IDS } from "../../../src/shards/core/messages.js";

const holder = (name: string): Holder => ({ tlsPin: new Uint8Array(32), endpoint: `${name}.example:7443` });
const id = (value: number): Uint8Array => new Uint8Array(32).fill(value);

describe("requests to holders", () => {
  it("batches concurrent shard requests into one for each holder", async () => {
    const requests: [string, number][] = [];
    const fetch = combinedFetch(async ({ endpoint }, ids) => {
      requests.push([endpoint, ids.length]);
      return ids.map((one) => (one[0] === 3 ? null : Uint8Array.of(one[0] as number)));
    });
    const [first, second] = [holder("a"), holder("b")];
    const answers = await Promise.all([
      fetch(first, id(1)),
      fetch(second, id(2)),
      fetch(first, id(3)),
      fetch(first, id(4)),
    ]);
    expect(answers).to.deep.equal([Uint8Array.of(1), Uint8Array.of(2), undefined, Uint8Array.of(4)]);
    expect(await fetch(first, id(5))).to.deep.equal(Uint8Array.of(5));
    expect(requests).to.deep.equal([
      [first.endpoint, 3],
      [second.endpoint, 1],
      [first.endpoint, 1],
    ]);
  });

  it("splits shard requests at the size limit into batches that fail independently", async () => {
    const sizes: number[] = [];
    const fetch = combinedFetch(async (_, ids) => {
      sizes.push(ids.length);
      if (ids.length < MAXIMUM_IDS) throw new Error("refused");
      return ids.map((one) => one);
    });
    const only = holder("a");
    const ends = await Promise.allSettled(Array.from({ length: MAXIMUM_IDS + 2 }, (_, i) => fetch(only, id(i))));
    expect(sizes).to.deep.equal([MAXIMUM_IDS, 2]);
    expect(ends.map(({ status }) => status).lastIndexOf("fulfilled")).to.equal(MAXIMUM_IDS - 1);
    expect(ends.at(-1)?.status).to.equal("rejected");
  });
});
