import { join } from "node:path";

import { expect } from "chai";

import { ReputationStore } from "../../src/custody/client/reputation-store.js";
import { selectCustodians } from "../../src/custody/core/selection.js";
import { PreferringReputationStore } from "../../src/demo/damaged-custodian.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

describe("the demonstration's damaged custodian", () => {
  after(removeScratchFolders);

  it("is asked to sign although it was the slowest, which an ordinary client leaves out", async () => {
    const pinOf = (i: number): Uint8Array => new Uint8Array(32).fill(i);
    const pins = [0, 1, 2, 3, 4].map(pinOf);
    const plan = { threshold: 3, custodians: pins.map((pin) => ({ pin, endpoint: "", shares: 1 })) };
    const signersOf = async (book: ReputationStore): Promise<number[]> => {
      for (const [i, pin] of pins.entries()) book.note(pin, { kind: "correct", milliseconds: 10 * (i + 1) });
      const { order, chosen, spare } = selectCustodians(plan, await book.standings(pins), 32);
      return order.slice(0, chosen + spare);
    };
    const path = join(await scratchFolder(), "trust.cbor");
    expect(await signersOf(new ReputationStore(path, pinOf(9)))).to.deep.equal([0, 1, 2]);
    expect(await signersOf(new PreferringReputationStore(path, pinOf(9), pinOf(4)))).to.deep.equal([4, 0, 1]);
  });
});
