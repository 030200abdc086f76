import { expect } from "chai";
import * as fc from "fast-check";

import { VoteStore, type VoteStoreOptions } from "../../../src/committee/core/votes.js";

const message = Uint8Array.of(1, 2, 3);
const good = (seat: number): Uint8Array => Uint8Array.of(seat, ...message);

const isGood = (seat: number, bytes: Uint8Array, partial: Uint8Array): boolean =>
  Buffer.from(partial).equals(Buffer.from([seat, ...bytes]));

function book(changes: Partial<VoteStoreOptions> = {}): VoteStore {
  return new VoteStore({
    threshold: 5,
    seats: [1, 2, 3, 4, 5, 6, 7],
    verify: isGood,
    combine: (bytes, partials) =>
      [...partials].every(([seat, partial]) => isGood(seat, bytes, partial))
        ? Uint8Array.from([...partials.keys()].toSorted())
        : undefined,
    ...changes,
  });
}

describe("the store of votes", () => {
  it("completes a signature at the threshold, in any order of votes", async () => {
    await fc.assert(
      fc.property(fc.shuffledSubarray([1, 2, 3, 4, 5, 6, 7], { minLength: 5 }), (order) => {
        const votes = book();
        votes.propose("head:1", message);
        for (const seat of order) votes.add("head:1", seat, good(seat));
        expect(votes.signature("head:1")).to.have.length(5);
      }),
    );
  });

  it("refuses votes on a statement that it has not built", () => {
    expect(book().add("x", 3, good(3))).to.deep.equal({ kind: "refused", reason: "unknown-statement" });
  });

  it("verifies no partial signature if their sum is valid", () => {
    let verified = 0;
    const votes = book({ verify: () => ++verified > 0 });
    votes.propose("x", message);
    for (const seat of [1, 2, 3, 4, 5]) votes.add("x", seat, good(seat));
    expect(votes.signature("x")).to.have.length(5);
    expect(verified).to.equal(0);
  });

  it("completes a signature despite forged votes for any seats", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ seat: fc.integer({ min: 1, max: 7 }), forged: fc.boolean() }), { maxLength: 30 }),
        (sent) => {
          const invalid: number[] = [];
          const votes = book({ onInvalid: (_, seat) => invalid.push(seat) });
          votes.propose("x", message);
          for (const { seat, forged } of sent) votes.add("x", seat, forged ? Uint8Array.of(9) : good(seat));
          const honest = new Set(sent.filter(({ forged }) => !forged).map(({ seat }) => seat));
          expect(votes.signature("x") !== undefined).to.equal(honest.size >= 5);
          const forgers = new Set(sent.filter(({ forged }) => forged).map(({ seat }) => seat));
          for (const seat of invalid) expect(forgers.has(seat)).to.equal(true);
        },
      ),
    );
  });

  it("verifies each partial signature on arrival after one was invalid", () => {
    const invalid: number[] = [];
    const votes = book({ onInvalid: (_, seat) => invalid.push(seat) });
    votes.propose("x", message);
    expect(votes.add("x", 4, Uint8Array.of(9)).kind).to.equal("waiting");
    for (const seat of [1, 2, 3]) votes.add("x", seat, good(seat));
    expect(votes.add("x", 5, good(5))).to.deep.equal({ kind: "waiting", votes: 4 });
    expect(invalid).to.deep.equal([4]);
    expect(votes.add("x", 4, Uint8Array.of(9))).to.deep.equal({ kind: "refused", reason: "bad-partial" });
    expect(votes.add("x", 4, good(4)).kind).to.equal("complete");
  });

  it("counts one vote per seat, and none for unknown seats", () => {
    const votes = book();
    votes.propose("x", message);
    votes.add("x", 1, good(1));
    expect(votes.add("x", 1, good(1))).to.deep.equal({ kind: "waiting", votes: 1 });
    expect(votes.add("x", 8, good(8))).to.deep.equal({ kind: "refused", reason: "not-a-seat" });
  });

  it("forgets the oldest statement when the store of votes is full", () => {
    const votes = book({ capacity: 2 });
    for (const id of ["a", "b", "c"]) votes.propose(id, message);
    for (const seat of [1, 2, 3, 4, 5]) votes.add("a", seat, good(seat));
    expect(votes.signature("a")).to.equal(undefined);
  });
});
