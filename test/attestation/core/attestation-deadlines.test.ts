import { expect } from "chai";

import {
  DeadlineTable,
  type Heartbeat,
  PAGE_WORDS,
  encodeDeadlineWords,
  readDeadlineTable,
} from "../../../src/attestation/core/attestation-deadlines.js";
import { codeOf } from "../../errors.js";
import { numbers } from "../../fuzz-inputs.js";

const DUTY = { fleetId: 1, term: 1 };
const tableOf = (words: number): DeadlineTable =>
  new DeadlineTable().after(
    Array.from({ length: words }, (_, i) => ({ ...DUTY, index: 256 * i, issued: 1, deadline: 9 })),
  );

describe("the table of deadlines", () => {
  it("keeps the deadline of each device's newest attestation record, in any order of arrival", () => {
    const below = numbers(7);
    for (let run = 0; run < 20; run++) {
      const beats = Array.from({ length: 60 }, (): Heartbeat => {
        const issued = 1 + below(4);
        return { ...DUTY, index: 127 * below(6), issued, deadline: issued + 100 * below(2) };
      });
      const table = new DeadlineTable().after(beats);
      const cut = below(beats.length);
      const other = new DeadlineTable().after(beats.slice(cut).toReversed()).after(beats.slice(0, cut));
      expect(other.root).to.deep.equal(table.root);
      for (const { index } of beats) {
        const [newest] = beats
          .filter((one) => one.index === index)
          .toSorted((a, b) => b.issued - a.issued || a.deadline - b.deadline);
        expect(table.deadlineOf(index, DUTY)).to.equal(newest?.deadline);
      }
    }
  });

  it("starts a new policy term without deadlines, leaving the previous table unchanged", () => {
    const first = tableOf(1);
    const later = { fleetId: 1, term: 3 };
    const second = first.after([{ ...later, index: 1, issued: 1, deadline: 5 }]);
    expect([0, 1].map((index) => second.deadlineOf(index, later))).to.deep.equal([0, 5]);
    expect([first.deadlineOf(0, DUTY), first.deadlineOf(0, later)]).to.deep.equal([9, 0]);
  });

  it("reads the deadline table in pages, and refuses more entries than expected", async () => {
    for (const words of [1, PAGE_WORDS, PAGE_WORDS + 1]) {
      const { root, words: all } = tableOf(words);
      const page = async (from: number) => encodeDeadlineWords(all.slice(from, from + PAGE_WORDS));
      expect((await readDeadlineTable(root, words, page)).words).to.deep.equal(all);
    }
    let pages = 0;
    const full = tableOf(PAGE_WORDS);
    const endless = async (): Promise<Uint8Array> => (pages++, encodeDeadlineWords(full.words));
    expect(await codeOf(readDeadlineTable(full.root, PAGE_WORDS, endless))).to.equal("malformed");
    expect(pages).to.equal(2);
  });
});
