import { cp, readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import type { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import type { DeviceSerial } from "../../../../src/ca/core/issuance-rules.js";
import { FORM, IssuedStore, MEMBER_SERIALS } from "../../../../src/ca/node/issuing/issued-store.js";
import { bytesOf, certificateOf, claimEntry, hexOf } from "../../../../src/ca/record/entries.js";
import { closedLater, removeScratchFolders, scratchFolder, scratchJournal } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { PERIOD_SECONDS, RULES, factsOf } from "../record/record-mesh.js";

const serial: DeviceSerial = { index: 5, period: 7, k: 0 };
const message = (text: string): Uint8Array => new TextEncoder().encode(text);
const entryOf = (one: DeviceSerial, text: string): string => claimEntry({ ...one, digest: sha256(message(text)) });
const open = async (folder?: string) => closedLater(await IssuedStore.open(folder ?? (await scratchFolder())));

describe("records of a validator's certificates", () => {
  after(removeScratchFolders);

  it("reserves a serial for only one certificate in each form", async () => {
    const book = await open();
    await book.claim(serial, message("first"));
    await book.claim(serial, message("first"));
    expect(book.count).to.equal(1);
    expect(await codeOf(book.claim(serial, message("second")))).to.equal("serial-taken");
    expect(() => book.expectFree(serial, message("second")))
      .to.throw()
      .with.property("code", "serial-taken");
    book.expectFree(serial, message("second"), FORM.x509);
    await book.claim(serial, message("third"), FORM.x509);
    await book.claim({ ...serial, k: 1 }, message("second"));
  });

  it("returns the next serial that is free in both forms, counting claims not yet on disk", async () => {
    const book = await open();
    for (const k of [0, 1, 4]) await book.claim({ ...serial, k }, message(`${k}`));
    await book.claim({ ...serial, k: 2 }, message("x509"), FORM.x509);
    const error = await book.claim(serial, message("other")).catch((reason: unknown) => reason as SwarmkeepError);
    expect((error as SwarmkeepError).details).to.deep.equal({ next: 5 });
    const waiting = book.claim({ ...serial, k: 300 }, message("late"), FORM.x509);
    const next = (): number[] => [book.nextSerial(5, 7), book.nextSerial(5, 8), book.nextSerial(4, 7)];
    expect(next()).to.deep.equal([301, 0, 0]);
    await waiting;
    expect(next()).to.deep.equal([301, 0, 0]);
  });

  it("gives a serial to only one of two concurrent requests", async () => {
    const book = await open();
    const claim = (text: string) =>
      book.claim(serial, message(text), FORM.compact, factsOf(5, 0, text === "a" ? 1 : 2));
    const outcomes = await Promise.all(["a", "b", "a", "b"].map((text) => codeOf(claim(text))));
    expect(outcomes).to.deep.equal(["done", "serial-taken", "done", "serial-taken"]);
    expect(book.certificates.ofDevice(5).map((entry) => certificateOf(entry).notBefore)).to.deep.equal([1]);
  });

  it("remembers signed certificates across a restart, until their period ends", async () => {
    const folder = await scratchFolder();
    const before = await open(folder);
    await before.claim(serial, message("first"));
    await before.claim({ ...serial, period: 8 }, message("later"));
    await before.close();
    const book = await open(folder);
    expect(await codeOf(book.claim(serial, message("second")))).to.equal("serial-taken");
    expect(await codeOf(book.claim(serial, message("first")))).to.equal("done");
    const found = [
      book.hasSigned(5, message("first")),
      book.hasSigned(5, message("other")),
      book.hasSigned(4, message("first")),
    ];
    expect(found).to.deep.equal([true, false, false]);
    await book.forgetBefore(8);
    expect([book.hasSigned(5, message("first")), book.hasSigned(5, message("later")), book.count]).to.deep.equal([
      false,
      true,
      1,
    ]);
    // The ledger has ended the period, but the witnessed time has not.
    await book.tidy(8 * PERIOD_SECONDS, RULES);
    expect(await codeOf(book.claim(serial, message("second")))).to.equal("serial-taken");
    await book.tidy(20 * PERIOD_SECONDS, RULES);
    expect(book.store.statement("SELECT 1 FROM claims").all()).to.have.length(1);
  });

  it("signs no rival request that it has claimed once it has taken over another claim for the serial", async () => {
    const book = await open();
    await book.claim(serial, message("rival"));
    for (let i = 0; i < 2; i++) await book.inherit([entryOf(serial, "signed")]);
    for (const text of ["rival", "signed"])
      expect(await codeOf(book.claim(serial, message(text)))).to.equal("serial-taken");
    expect([book.count, book.after("", 9, 0).length, book.nextSerial(serial.index, serial.period)]).to.deep.equal([
      1, 2, 1,
    ]);
  });

  it("blocks serials inherited from the previous committee without counting them as its own", async () => {
    const book = await open();
    await book.claim(serial, message("own"));
    const second = { ...serial, k: 1 };
    await book.inherit([entryOf(serial, "own"), entryOf(second, "rival")]);
    expect(book.after("", 9, 0)).to.deep.equal([entryOf(serial, "own"), entryOf(second, "rival")]);
    expect(await codeOf(book.claim(second, message("other")))).to.equal("serial-taken");
    expect([book.count, book.hasSigned(5, message("theirs")), book.hasSigned(5, message("rival"))]).to.deep.equal([
      1,
      false,
      false,
    ]);
  });

  describe("the journal of an older version", () => {
    /** Returns a folder with an own record of each form, one that was taken over, and that of a member. */
    async function released(): Promise<string> {
      const folder = await scratchFolder();
      const journal = await scratchJournal(folder, { segmentBytes: 100 });
      await journal.append(bytesOf(entryOf(serial, "own")));
      await journal.append(bytesOf(entryOf({ ...serial, k: 2 ** 31 }, "x509")));
      await journal.append(bytesOf(`${entryOf({ ...serial, k: 1 }, "theirs")}00`));
      await journal.append(bytesOf(entryOf({ ...serial, index: MEMBER_SERIALS }, "member")));
      await journal.close();
      return folder;
    }

    async function expectMigrated(folder: string): Promise<void> {
      const book = await open(folder);
      const codes = [
        book.claim(serial, message("new")),
        book.claim(serial, message("new"), FORM.x509),
        book.claim({ ...serial, k: 1 }, message("new")),
      ];
      expect(await Promise.all(codes.map(codeOf))).to.deep.equal(["serial-taken", "serial-taken", "serial-taken"]);
      expect([book.count, book.hasSigned(5, message("own")), book.hasSigned(5, message("theirs"))]).to.deep.equal([
        3,
        true,
        false,
      ]);
      await book.tidy(7 * PERIOD_SECONDS, RULES);
      const serials = [0, 1].map((k) => hexOf(factsOf(5, k, 7 * PERIOD_SECONDS).serial));
      expect(book.certificates.ofDevice(5).map((entry) => certificateOf(entry).serial)).to.have.members(serials);
      await book.close();
      const lengths: number[] = [];
      const journal = await scratchJournal(folder);
      for await (const { payload } of journal.replay()) lengths.push(payload.length);
      expect(lengths, "one record, on which an older version stops").to.deep.equal([21]);
    }

    it("migrates an older version's journal of serials once", async () => {
      const folder = await released();
      await expectMigrated(folder);
      await expectMigrated(folder);
    });

    it("completes the journal's migration after a crash", async () => {
      for (const keepsMark of [false, true]) {
        const [folder, old] = [await released(), await released()];
        await (await open(folder)).close();
        const segments = (await readdir(folder)).filter((name) => name.endsWith(".journal"));
        if (!keepsMark) for (const name of segments) await rm(join(folder, name));
        await cp(old, folder, { recursive: true });
        await expectMigrated(folder);
      }
    });

    it("refuses to open if the migrated database is missing or a journal record is damaged", async () => {
      const folder = await released();
      await (await open(folder)).close();
      await rm(join(folder, "issued.sqlite"));
      for (const _ of [1, 2]) expect(await codeOf(IssuedStore.open(folder))).to.equal("journal-damaged");
      const other = await scratchFolder();
      await (await scratchJournal(other)).append(new Uint8Array(47));
      expect(await codeOf(IssuedStore.open(other))).to.equal("journal-damaged");
    });
  });
});
