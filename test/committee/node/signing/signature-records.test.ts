import { join } from "node:path";

import { expect } from "chai";

import { VoteRecord } from "../../../../src/committee/node/signing/voting.js";
import { removeScratchFolders, scratchFolder, scratchJournal } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";

describe("records of a validator's signatures", () => {
  after(removeScratchFolders);

  describe("votes", () => {
    const one = new Uint8Array(32).fill(1);
    const other = new Uint8Array(32).fill(2);

    it("refuses a conflicting vote for the same kind and number, also after a restart", async () => {
      const folder = join(await scratchFolder(), "votes");
      const journal = await scratchJournal(folder);
      const record = await VoteRecord.open(journal);
      await record.claim(1, 10, one);
      await record.claim(1, 10, one);
      await record.claim(2, 10, other);
      expect(await codeOf(record.claim(1, 10, other))).to.equal("already-voted");
      await journal.close();
      const again = await VoteRecord.open(await scratchJournal(folder));
      expect(await codeOf(again.claim(1, 10, other))).to.equal("already-voted");
      expect(await codeOf(again.claim(1, 10, one))).to.equal("done");
    });

    it("refuses a vote that it could not store, also when it is repeated", async () => {
      const journal = await scratchJournal(join(await scratchFolder(), "votes"));
      const record = await VoteRecord.open(journal);
      await journal.close();
      const outcomes = await Promise.all([1, 2].map(() => codeOf(record.claim(1, 10, one))));
      expect(outcomes).to.deep.equal(["journal-closed", "journal-closed"]);
      expect(await codeOf(record.claim(1, 10, one))).to.equal("journal-closed");
    });
  });
});
