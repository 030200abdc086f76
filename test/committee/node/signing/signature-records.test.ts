import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import type { DeviceSerial } from "../../../../src/ca/core/issuance-rules.js";
import type { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { IssuedBook } from "../../../../src/ca/node/issuing/issued-book.js";
import { VoteRecord } from "../../../../src/committee/node/signing/voting.js";
import { removeScratchFolders, scratchFolder, scratchJournal } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";

const serial: DeviceSerial = { index: 5, period: 7, k: 0 };
const message = (text: string): Uint8Array => new TextEncoder().encode(text);

describe("records of a validator's signatures", () => {
  after(removeScratchFolders);

  describe("certificates", () => {
    it("allow one for each serial, and the same one again", async () => {
      const book = await IssuedBook.open(await scratchJournal(join(await scratchFolder(), "issued")));
      await book.claim(serial, message("first"));
      await book.claim(serial, message("first"));
      expect(book.count).to.equal(1);
      expect(await codeOf(book.claim(serial, message("second")))).to.equal("serial-taken");
      await book.claim({ ...serial, k: 1 }, message("second"));
    });

    it("return the next free serial", async () => {
      const book = await IssuedBook.open(await scratchJournal(join(await scratchFolder(), "issued")));
      for (const k of [0, 1, 4]) await book.claim({ ...serial, k }, message(`${k}`));
      const error = await book.claim(serial, message("other")).catch((reason: unknown) => reason as SwarmkeepError);
      expect((error as SwarmkeepError).details).to.deep.equal({ next: 5 });
    });

    it("give a serial to one of two concurrent requests", async () => {
      const book = await IssuedBook.open(await scratchJournal(join(await scratchFolder(), "issued")));
      const outcomes = await Promise.all(["a", "b", "a", "b"].map((text) => codeOf(book.claim(serial, message(text)))));
      expect(outcomes).to.deep.equal(["done", "serial-taken", "done", "serial-taken"]);
    });

    it("are kept after a restart", async () => {
      const folder = join(await scratchFolder(), "issued");
      const journal = await scratchJournal(folder);
      await (await IssuedBook.open(journal)).claim(serial, message("first"));
      await journal.close();
      const book = await IssuedBook.open(await scratchJournal(folder));
      expect(await codeOf(book.claim(serial, message("second")))).to.equal("serial-taken");
      expect(await codeOf(book.claim(serial, message("first")))).to.equal("done");
    });

    it("are found by device and content, also after a restart, until their period is deleted", async () => {
      const folder = join(await scratchFolder(), "issued");
      const journal = await scratchJournal(folder);
      await (await IssuedBook.open(journal)).claim(serial, message("first"));
      await journal.close();
      const book = await IssuedBook.open(await scratchJournal(folder));
      expect(book.hasSigned(serial.index, message("first"))).to.equal(true);
      expect(book.hasSigned(serial.index, message("other"))).to.equal(false);
      expect(book.hasSigned(serial.index + 1, message("first"))).to.equal(false);
      await book.forgetBefore(serial.period + 1);
      expect(book.hasSigned(serial.index, message("first"))).to.equal(false);
    });

    it("of the previous committee block their serials, also after a restart, and do not count as own signatures", async () => {
      const folder = join(await scratchFolder(), "issued");
      const journal = await scratchJournal(folder);
      const before = await IssuedBook.open(journal);
      await before.claim(serial, message("own"));
      const digest = sha256(message("theirs"));
      await before.inherit([
        { ...serial, digest },
        { ...serial, k: 1, digest },
      ]);
      await journal.close();
      const book = await IssuedBook.open(await scratchJournal(folder));
      expect(await codeOf(book.claim(serial, message("own")))).to.equal("done");
      expect(await codeOf(book.claim({ ...serial, k: 1 }, message("other")))).to.equal("serial-taken");
      expect(await codeOf(book.claim({ ...serial, k: 1 }, message("theirs")))).to.equal("done");
      expect([book.count, book.digests(7).length, book.records.length]).to.deep.equal([1, 1, 2]);
      expect(book.records.slice(1)).to.deep.equal([{ ...serial, k: 1, digest }]);
      await book.forgetBefore(8);
      expect(book.records).to.deep.equal([]);
    });

    it("are listed by period in the order of device and serial, with one root", async () => {
      const [first, second] = await Promise.all(
        [1, 2].map(async () => IssuedBook.open(await scratchJournal(join(await scratchFolder(), "issued")))),
      );
      const serials = [3, 1, 2].map((index) => ({ ...serial, index }));
      for (const one of serials) await first?.claim(one, message(`${one.index}`));
      for (const one of serials.toReversed()) await second?.claim(one, message(`${one.index}`));
      expect(first?.digests(7)).to.deep.equal(second?.digests(7)).and.to.have.length(3);
      await first?.forgetBefore(8);
      expect(first?.digests(7)).to.deep.equal([]);
    });
  });

  describe("votes", () => {
    const one = new Uint8Array(32).fill(1);
    const other = new Uint8Array(32).fill(2);

    it("allow one for each kind and number, the same again, and no other after a restart", async () => {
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

    it("contain no vote that could not be stored, also when it is repeated", async () => {
      const journal = await scratchJournal(join(await scratchFolder(), "votes"));
      const record = await VoteRecord.open(journal);
      await journal.close();
      const outcomes = await Promise.all([1, 2].map(() => codeOf(record.claim(1, 10, one))));
      expect(outcomes).to.deep.equal(["journal-closed", "journal-closed"]);
      expect(await codeOf(record.claim(1, 10, one))).to.equal("journal-closed");
    });
  });
});
