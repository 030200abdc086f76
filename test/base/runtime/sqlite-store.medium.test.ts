import { type FileHandle, copyFile, open, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { SqliteStore } from "../../../src/base/runtime/sqlite-store.js";
import { typed } from "../../../src/base/net/server-errors.js";
import { refused } from "../../../src/base/statements/errors.js";
import { codeOf } from "../../errors.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

const SCHEMA = "CREATE TABLE IF NOT EXISTS rows (n INTEGER PRIMARY KEY, content BLOB)";

const add = (store: SqliteStore, n: number, bytes = 1): unknown =>
  store.statement("INSERT INTO rows VALUES (?, zeroblob(?))").run(n, bytes);
const numbers = (store: SqliteStore): number[] =>
  (store.statement("SELECT n FROM rows").all() as { n: number }[]).map(({ n }) => n);

describe("a daemon's database", () => {
  after(removeScratchFolders);
  const fresh = async () => {
    const path = join(await scratchFolder(), "test.sqlite");
    return { path, store: await SqliteStore.open(path, SCHEMA) };
  };

  it("has each resolved write in its files as a killed process leaves them, also across checkpoints", async () => {
    const { path, store } = await fresh();
    for (let n = 1; n <= 7; n++) {
      await store.write(() => add(store, n, 1 << 20));
      // A query that stayed open after its first row would block the checkpoints.
      store.statement("SELECT n FROM rows").get();
    }
    await store.write(() => add(store, 8));
    const copy = join(await scratchFolder(), "copy.sqlite");
    for (const suffix of ["", "-wal"]) await copyFile(path + suffix, copy + suffix);
    expect((await stat(`${path}-wal`)).size, "the log was emptied").to.be.below(4 << 20);
    expect([(await stat(path)).mode & 0o077, (await stat(`${path}-wal`)).mode & 0o077]).to.deep.equal([0, 0]);
    await store.close();
    const again = await SqliteStore.open(copy, SCHEMA);
    expect(numbers(again)).to.deep.equal([1, 2, 3, 4, 5, 6, 7, 8]);
    await again.close();
  });

  it("synchronises an unsynced write only with a durable write, or before a checkpoint", async () => {
    const { path, store } = await fresh();
    const handle = await open(`${path}.probe`, "w");
    await handle.close();
    const prototype = Object.getPrototypeOf(handle) as FileHandle;
    const { datasync } = prototype;
    const names = new Map([
      [(await stat(path)).ino, "database"],
      [(await stat(`${path}-wal`)).ino, "log"],
    ]);
    const synced: string[] = [];
    prototype.datasync = async function (this: FileHandle) {
      const name = names.get((await this.stat()).ino);
      if (name !== undefined) synced.push(name);
      return datasync.call(this);
    };
    try {
      await store.writeUnsynced(() => add(store, 1));
      expect([numbers(store), synced]).to.deep.equal([[1], []]);
      await Promise.all([store.writeUnsynced(() => add(store, 2)), store.write(() => add(store, 3))]);
      expect(synced.splice(0)).to.deep.equal(["log"]);
      await store.writeUnsynced(() => add(store, 4, 5 << 20));
      await store.close();
      expect(synced).to.deep.equal(["log", "database", "log"]);
    } finally {
      prototype.datasync = datasync;
    }
  });

  it("passes on a refusal to its writer alone, and undoes a write that fails", async () => {
    const { store } = await fresh();
    const refuse = (): never => {
      throw refused("no", "the row is not wanted", "Write another row instead.");
    };
    const outcomes = [() => add(store, 1), refuse, () => add(store, 2)].map((work) => codeOf(store.write(work)));
    expect(await Promise.all(outcomes)).to.deep.equal(["done", "no", "done"]);
    expect(await codeOf(store.write(() => [add(store, 3), add(store, 1)]))).to.equal("database-statement");
    await store.write(() => add(store, 4));
    expect(numbers(store)).to.deep.equal([1, 2, 4]);
    await store.close();
    expect(await codeOf(store.write(() => add(store, 5)))).to.equal("database-closed");
  });

  it("blames the program for a wrong statement, and the machine for a database that cannot be written", async () => {
    const { store } = await fresh();
    const failureOf = (work: () => unknown) => store.write(work).catch((error: unknown) => error);
    for (const sql of ["SELECT ?", "SELECT absent FROM rows", "SELEKT"]) {
      const failure = await failureOf(() => store.statement(sql).all(1, 2));
      expect(failure, sql).to.include({ kind: "internal", code: "database-statement" });
      expect(failure).to.have.property("advice").that.contains("report").and.not.contains("disk");
      expect(typed(failure).message, "as a client gets it").to.contain("the database test.sqlite failed");
    }
    store.statement("PRAGMA query_only = ON").all();
    expect(await failureOf(() => add(store, 1))).to.include({ kind: "environment", code: "database-failed" });
    await store.close();
  });

  it("reports a full disk, and continues when there is room", async () => {
    const { store } = await fresh();
    store.statement("PRAGMA max_page_count = 16").all();
    expect(await codeOf(store.write(() => add(store, 1, 1 << 20)))).to.equal("disk-full");
    await store.write(() => add(store, 2));
    expect(numbers(store)).to.deep.equal([2]);
    await store.close();
  });

  it("checks a large database at a start only after a statement has found damage", async () => {
    const path = join(await scratchFolder(), "large.sqlite");
    const filled = await SqliteStore.open(path, SCHEMA);
    await filled.write(() => [1, 2, 3, 4].map((n) => add(filled, n, 3_000)));
    await filled.close();
    await writeFile(path, (await readFile(path)).fill(7, 3 * 4_096, 4 * 4_096));
    const unchecked = await SqliteStore.open(path, SCHEMA);
    unchecked.expectIntact(4_096);
    expect(() => numbers(unchecked)).to.throw(/malformed/);
    expect(unchecked.failure?.code).to.equal("database-failed");
    await unchecked.close();
    const checked = await SqliteStore.open(path, SCHEMA);
    expect(() => checked.expectIntact(4_096)).to.throw(/malformed/);
    await checked.close();
  });

  it("refuses a file that is not a database, and leaves it as it is", async () => {
    const path = join(await scratchFolder(), "test.sqlite");
    const content = "not a database ".repeat(100);
    await writeFile(path, content);
    expect(await codeOf(SqliteStore.open(path, SCHEMA))).to.equal("database-failed");
    expect(await readFile(path, "utf8")).to.equal(content);
  });
});
