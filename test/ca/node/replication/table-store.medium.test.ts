/** Records in a database: what a reading, a start and a sweep cost, and which records a reader must not miss. */
import { cp, readdir, truncate, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

import { expect } from "chai";

import { malformed } from "../../../../src/base/encoding/refusal.js";
import { markAsRestored } from "../../../../src/base/runtime/data-folder.js";
import { refused } from "../../../../src/base/statements/errors.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import * as messages from "../../../../src/ca/core/replication.js";
import { migrateFiles } from "../../../../src/ca/node/replication/file-migration.js";
import { hasCarried } from "../../../../src/ca/node/replication/carrying.js";
import { type Ask, Intake, readRecords } from "../../../../src/ca/node/replication/reading.js";
import { openRecordDatabase } from "../../../../src/ca/node/replication/record-database.js";
import { RecordStore } from "../../../../src/ca/node/replication/record-store.js";
import type { ReplicatedStore } from "../../../../src/ca/node/replication/replicated-store.js";
import { replicationRoutes } from "../../../../src/ca/node/replication/serving.js";
import { type TableKind, TableStore } from "../../../../src/ca/node/replication/table-store.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { withoutDiskSynchronisation } from "../../../savings.js";
import { callRoute } from "../four-members.js";

type Store = ReplicatedStore<string[]>;

/** More than a page of a listing. */
const MANY = 1_100;
const note = (key: number | string, precedence = 1, end = 9) => Buffer.from(`${key} ${precedence} ${end}`);
const notes = (length: number) => Array.from({ length }, (_, key) => note(key));

describe("replicated records in a database", () => {
  const closing = new Map<string, () => Promise<void>>();
  let [decoded, rested, refusedKey] = [0, 0, ""];
  withoutDiskSynchronisation();
  afterEach(async () => {
    for (const close of closing.values()) await close();
    closing.clear();
    refusedKey = "";
  });
  after(removeScratchFolders);

  /** A record is the text "key precedence end". */
  const kind: TableKind<string[]> = {
    name: "notes",
    decode(encoded) {
      decoded++;
      if (encoded.length < 5) throw malformed("note", "is too short");
      return Buffer.from(encoded).toString().split(" ");
    },
    keyOf: ([key = ""]) => key,
    precedenceOf: ([, precedence]) => [Number(precedence), 2 ** 53 - 1],
    check([key]) {
      if (key === refusedKey) throw malformed("note", "is not valid yet");
    },
    hasEnded: ([, , end], time) => Number(end) <= time,
    dueAt: ([, , end]) => Number(end),
  };

  async function open(given?: string) {
    const folder = given ?? (await scratchFolder());
    await closing.get(folder)?.();
    const database = await openRecordDatabase(folder, "notes");
    closing.set(folder, () => database.store.close());
    const store = new TableStore(kind, database, ".note");
    await store.open();
    return Object.assign(store, { folder, database });
  }

  function serving(store: Store, now = 0): Ask {
    const state = () => ({ term: 1, readyTerm: 1, isRestored: false });
    const routes = replicationRoutes([store], state, () => now);
    return (path, body) => callRoute(routes, body ? "POST" : "GET", path, body);
  }

  /** Returns the length of each answer after the summary. */
  async function read(own: Store, source: Ask): Promise<number[]> {
    const answers: number[] = [];
    const ask: Ask = (path, body) => source(path, body).then((answer) => (answers.push(answer.length), answer));
    const summary = messages.decodeRecordSummary(await source(CA_PATH.replicationSummary));
    const rest = async () => void rested++;
    await readRecords(ask, summary, [new Intake(own, () => 0, rest, 5)], "other");
    return answers;
  }

  it("exchanges only the new records, also after both validators have restarted", async () => {
    let [own, other] = [await open(), await open()];
    await other.put(notes(MANY));
    await read(own, serving(other));
    expect([own.inserted, await read(own, serving(other))]).to.deep.equal([MANY, []]);
    await other.put([note(7, 2), note("new")]);
    decoded = 0;
    [own, other] = [await open(own.folder), await open(other.folder)];
    const answers = await read(own, serving(other));
    expect([own.find("7")?.precedence[0], own.find("new")?.precedence[0], answers.length]).to.deep.equal([2, 1, 2]);
    expect(Math.max(decoded, ...answers)).to.be.below(100);
  });

  it("misses nothing that a validator stores after it has gone back to a copy of its database", async () => {
    const [own, other, copy] = [await open(), await open(), await scratchFolder()];
    await other.put([note("a")]);
    await cp(other.folder, copy, { recursive: true });
    await other.put([note("b"), note("c")]);
    await read(own, serving(other));
    const [restored, empty] = [await open(copy), await open()];
    await restored.put([note("d"), note("e")]);
    await empty.put([note("f")]);
    for (const source of [restored, empty]) await read(own, serving(source));
    expect([..."abcdef"].filter((key) => own.find(key) === undefined)).to.deep.equal([]);
  });

  it("returns to a record that was invalid or left out, and meanwhile gets new ones", async () => {
    const [own, other] = [await open(), await open()];
    await other.put([note("early"), ...notes(MANY)]);
    refusedKey = "early";
    await read(own, serving(other));
    await other.put([note("new"), note("short", 1, 5)]);
    // The other validator's clock is ahead.
    await read(own, serving(other, 5));
    const found = () => ["new", "early", "short"].filter((key) => own.find(key) !== undefined);
    expect(found()).to.deep.equal(["new"]);
    refusedKey = "";
    await read(own, serving(other, 5));
    expect(found()).to.deep.equal(["new", "early"]);
    await read(own, serving(other));
    expect([found().length, await read(own, serving(other))]).to.deep.equal([3, []]);
  });

  it("reads the same pages again if it could not read the table on which they depend", async () => {
    const [own, other] = [await open(), await open()];
    const first = ({ database }: typeof own) => new TableStore({ ...kind, name: "first" }, database, ".first");
    const [ownFirst, otherFirst] = [first(own), first(other)];
    for (const store of [ownFirst, otherFirst]) await store.open();
    await otherFirst.put([note("code")]);
    await other.put([note("use")]);
    const routes = replicationRoutes(
      [otherFirst, other],
      () => ({ term: 1, readyTerm: 1, isRestored: false }),
      () => 0,
    );
    const summary = messages.decodeRecordSummary(await callRoute(routes, "GET", CA_PATH.replicationSummary));
    const readBoth = (failing: number) => {
      const ask: Ask = async (path, body) =>
        failing-- > 0 ? Promise.reject("late") : callRoute(routes, "POST", path, body);
      return readRecords(
        ask,
        summary,
        [ownFirst, own].map(
          (store) =>
            new Intake(
              store,
              () => 0,
              async () => {},
            ),
        ),
        "other",
      );
    };
    const start = own.progressAt("other").read;
    expect(await readBoth(1).catch(String)).to.equal("late");
    expect([own.find("use")?.key, own.progressAt("other").read]).to.deep.equal(["use", start]);
    await readBoth(0);
    expect(own.progressAt("other").read).to.deep.equal(other.digest());
  });

  it("lists records in a database only by position, and those in files only by groups", async () => {
    const files = { path: "", list: async () => [], read: async () => [], write: async () => undefined };
    const changes = messages.encodeChangesRequest({ kind: "notes", after: messages.FIRST_POSITION });
    expect(await codeOf(serving(new RecordStore(kind, files))(CA_PATH.replicationChanges, changes))).to.equal(
      "malformed",
    );
    const digests = new Uint8Array(messages.GROUP_COUNT * messages.ID_LENGTH);
    const listing = messages.encodeListingRequest({ kind: "notes", digests, after: null });
    expect(await codeOf(serving(await open())(CA_PATH.replicationListing, listing))).to.equal("malformed");
  });

  it("fails the reading of a validator that poses as a version without positions", async () => {
    const [own, other] = [await open(), await open()];
    await other.put([note("a")]);
    const posing: Ask = async (path, body) => {
      if (path === CA_PATH.replicationChanges) throw refused("not-found", "there is no such route", "Check the path.");
      return body ? messages.encodeRecordListing([]) : serving(other)(path);
    };
    expect(await codeOf(read(own, posing))).to.equal("not-found");
  });

  it("pauses if a validator lists more pages than there are records", async () => {
    const [own, other] = [await open(), await open()];
    let pages = 0;
    const page = { entries: [], position: other.digest(), isWhole: true };
    rested = 0;
    await read(own, async (path, body) =>
      body ? messages.encodeRecordChanges({ ...page, isLast: ++pages === 10 }) : serving(other)(path),
    );
    expect(rested).to.equal(9);
  });

  it("repeats only the page of a record that stays invalid, and pauses for it", async () => {
    const [own, other] = [await open(), await open()];
    await other.put([note("early"), ...notes(2 * MANY)]);
    refusedKey = "early";
    await read(own, serving(other));
    rested = 0;
    expect(await read(own, serving(other)), "a page and a record").to.have.length(2);
    expect(rested).to.be.above(0);
  });

  it("limits the pages that a validator can make it repeat, and takes them in turn", async () => {
    const [own, other] = [await open(), await open()];
    await own.put(notes(MANY));
    const asked: number[] = [];
    const dishonest: Ask = async (path, body) => {
      if (body === undefined) return serving(other)(path);
      const page = messages.decodeChangesRequest(body).after[0] as number;
      asked.push(page);
      const position = page === 11 ? other.digest() : new Uint8Array(16).fill(page + 1);
      return messages.encodeRecordChanges({ entries: [], position, isWhole: false, isLast: page === 11 });
    };
    for (let i = 0; i < 3; i++) await read(own, dishonest);
    expect(asked.slice(12)).to.deep.equal([11, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0, 11, 10, 9, 8]);
  });

  it("pauses if a validator lists the same records in every reading", async () => {
    const [own, other] = [await open(), await open()];
    await own.put(notes(MANY));
    let pages = 0;
    const page = { entries: [], position: messages.FIRST_POSITION, isWhole: true };
    const dishonest: Ask = async (path, body) =>
      body ? messages.encodeRecordChanges({ ...page, isLast: ++pages % 2 === 0 }) : serving(other)(path);
    rested = 0;
    for (let i = 0; i < 3; i++) await read(own, dishonest);
    expect(rested).to.equal(2);
  });

  it("examines only the records that are due in a sweep", async () => {
    const own = await open();
    await own.put([...notes(300), note("short", 1, 5)]);
    decoded = 0;
    await own.sweep(5);
    expect([decoded, own.find("short"), own.find("0")?.key]).to.deep.equal([1, undefined, "0"]);
    await own.sweep(9);
    expect(notes(300).filter((_, key) => own.find(`${key}`))).to.deep.equal([]);
  });

  it("sweeps while a due record is listed again", async () => {
    const own = await open();
    await own.put([note("short", 1, 5), note("other")]);
    // After this transaction, further writes wait for the next turn of the event loop, while the sweep selects its rows.
    await new Promise<void>((resolve) => void own.database.store.writeUnsynced(resolve));
    await Promise.all([own.database.store.write(() => own.listAgain("short")), own.sweep(5)]);
    expect([own.find("short"), own.find("other")?.key]).to.deep.equal([undefined, "other"]);
  });

  it("sets its database aside at the next start once it has met a damaged row", async () => {
    let own = await open();
    for (const content of ["zeroblob(5)", "x'00'"]) {
      await own.put([note("a")]);
      const { store } = own.database;
      await store.write(() => store.statement(`UPDATE notes SET encoded = ${content}`).run());
      expect([await codeOf(own.sweep(9)), store.failure?.code]).to.deep.equal(["database-failed", "database-failed"]);
      own = await open(own.folder);
      expect([own.inserted, hasCarried(own.folder)]).to.deep.equal([0, true]);
    }
    await own.put([note("a")]);
    expect((await open(own.folder)).inserted).to.equal(1);
  });

  for (const [when, cause] of [
    ["after a restore", (folder: string) => markAsRestored(folder, 1)],
    ["on doctor's advice", (folder: string) => writeFile(join(folder, "notes", "notes.sqlite.suspect"), "")],
  ] as const) {
    it(`checks a large database ${when}`, async () => {
      const { folder, database } = await open();
      const run = (sql: string) => database.store.write(() => database.store.statement(sql).run());
      await run("CREATE TABLE other (value CHECK (value > 0))");
      await run("PRAGMA ignore_check_constraints = ON");
      await run("INSERT INTO other VALUES (0)");
      await database.store.close();
      await truncate(database.path, 65 << 20);
      await cause(folder);
      await open(folder);
      expect(hasCarried(folder)).to.equal(true);
    });
  }

  it("migrates files in slices, and deletes none whose record is not stored", async () => {
    const own = await open();
    const [folder, filler] = [dirname(own.database.path), ` ${"x".repeat(100_000)}`];
    for (const [key, content] of notes(9).entries()) await writeFile(join(folder, `${key}.note`), content + filler);
    const slices: number[] = [];
    const write = async (entries: readonly unknown[]) => {
      if (slices.push(entries.length) === 2) throw new Error("disk");
    };
    await migrateFiles(folder, ".note", "notes", { decode: kind.decode, write }).catch(String);
    const left = async () => (await readdir(folder)).filter((name) => name.endsWith(".note")).length;
    expect([slices, await left()]).to.deep.equal([[3, 3], 6]);
    expect([(await open(own.folder)).inserted, await left()]).to.deep.equal([6, 0]);
  });
});
