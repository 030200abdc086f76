/** A validator's mark in the ledger's history, across restarts. */
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { LedgerError } from "../../../../src/ledger/errors.js";
import type { LedgerSource } from "../../../../src/ledger/source.js";
import { HistoryMark } from "../../../../src/committee/node/chain/history-mark.js";
import type { FinalisedBlock } from "../../../../src/committee/node/signing-status.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { errorOf } from "../../../errors.js";

const block = (number: number, history = "a"): FinalisedBlock =>
  ({ number, hash: `${history}${number}` }) as FinalisedBlock;
const ledger = (history: string, fork = 0): LedgerSource =>
  ({ block: async (number: number) => block(number, number < fork ? "a" : history) }) as unknown as LedgerSource;

describe("a validator's mark of the last finalised block", () => {
  after(removeScratchFolders);

  it("refuses to start on a chain that contradicts the last recorded final block", async () => {
    const path = join(await scratchFolder(), "finalised.json");
    const mark = new HistoryMark(path);
    await mark.check(ledger("b"));
    for (let number = 1; number < 40; number++) await mark.move(block(number));
    expect(JSON.parse(await readFile(path, "utf8"))).to.deep.equal({ number: 32, hash: "a32" });
    await new HistoryMark(path).check(ledger("a"));
    expect(await errorOf(new HistoryMark(path).check(ledger("b")))).to.include({ code: "reorganised" });
  });

  it("refuses to start after a reorganisation until the block is back or its record is removed", async () => {
    const path = join(await scratchFolder(), "finalised.json");
    const mark = new HistoryMark(path);
    await mark.move(block(32));
    const fork = ledger("b", 40);
    await new HistoryMark(path).check(fork);
    await mark.keepContradicted(new LedgerError("refused", "the node is away"));
    await new HistoryMark(path).check(fork);

    const details = { number: 45, before: "a45", now: "b45" };
    await mark.keepContradicted(new LedgerError("reorganised", "block 45 was final", details));
    for (let start = 0; start < 2; start++) {
      const error = await errorOf(new HistoryMark(path).check(fork));
      expect(error).to.include({ code: "reorganised" });
      expect(error.message).to.include(path);
    }
    await new HistoryMark(path).check(ledger("a"));
    await rm(path);
    await new HistoryMark(path).check(fork);
  });

  it("refuses earlier blocks after a restart, although the node has the recorded one", async () => {
    const path = join(await scratchFolder(), "finalised.json");
    await new HistoryMark(path).move(block(59));
    for (let start = 0; start < 2; start++) {
      const mark = new HistoryMark(path);
      await mark.check(ledger("a"));
      expect(await errorOf(mark.move(block(58)))).to.include({ code: "behind" });
      if (start > 0) await mark.move(block(59));
      await mark.close();
    }
  });

  it("records the first block with a new ceremony at once", async () => {
    const path = join(await scratchFolder(), "finalised.json");
    const mark = new HistoryMark(path);
    for (let number = 32; number < 40; number++) await mark.move(block(number), number < 35 ? 1n : 2n);
    expect(JSON.parse(await readFile(path, "utf8"))).to.include({ number: 35 });
  });

  it("refuses to start if the record of the last final block is damaged", async () => {
    const path = join(await scratchFolder(), "finalised.json");
    await writeFile(path, "{");
    expect(await errorOf(new HistoryMark(path).check(ledger("a")))).to.include({ code: "history-mark-damaged" });
  });
});
