/** Copies of a folder whose files change at chosen moments of the copy. */
import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { openSqlite } from "../../../src/base/runtime/sqlite.js";
import { COPYING_SUFFIX, SqliteStore } from "../../../src/base/runtime/sqlite-store.js";
import { isTransient } from "../../../src/commands/folders/roles.js";
import { takeSnapshot } from "../../../src/commands/folders/snapshot.js";
import { closedLater, removeScratchFolders, scratchFolder, scratchJournal } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";

const SCHEMA = "CREATE TABLE IF NOT EXISTS rows (value BLOB)";

describe("a snapshot of a folder in use", () => {
  let [root, copy] = ["", ""];
  beforeEach(async () => ([root, copy] = [await scratchFolder(), await scratchFolder()]));
  afterEach(removeScratchFolders);

  const snapshot = (onCopied: (path: string) => void, areIndependent = false): Promise<string[]> =>
    takeSnapshot(root, copy, { isWanted: ({ name }) => !isTransient(name), areIndependent, onCopied });
  const copied = (name: string): string => readFileSync(join(copy, name), "utf8");
  function replace(name: string, content: string): void {
    writeFileSync(join(root, "next"), content);
    renameSync(join(root, "next"), join(root, name));
  }
  /** Returns a function that calls `change` when `path` is copied for the first time. */
  function once(path: string, change: () => void): (copiedPath: string) => void {
    let isDone = false;
    return (one) => {
      if (one === path && !isDone) change();
      isDone ||= one === path;
    };
  }

  it("has files of one moment, also if some are replaced, added and removed after they were copied", async () => {
    for (const name of ["a", "b", "c", "d"]) replace(name, "old");
    const change = (): void => {
      for (const name of ["a", "c", "added"]) replace(name, "newer");
      for (const name of ["b", "d"]) rmSync(join(root, name));
    };
    expect(await snapshot(once("b", change))).to.deep.equal([]);
    expect(await readdir(copy)).to.deep.equal(["a", "added", "c"]);
    expect(["a", "added", "c"].map(copied)).to.deep.equal(["newer", "newer", "newer"]);
  });

  it("has a whole database although a checkpoint falls between its two files", async () => {
    const sqlite = await openSqlite(join(root, "a.sqlite"));
    closedLater({ close: async () => sqlite.close() });
    sqlite.exec(`PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; ${SCHEMA}`);
    const insert = (): void => sqlite.exec("INSERT INTO rows VALUES (zeroblob(9000))");
    insert();
    const checkpoint = once("a.sqlite", () => sqlite.exec("PRAGMA wal_checkpoint(TRUNCATE)"));
    await snapshot((path) => {
      checkpoint(path);
      insert();
    });
    const store = closedLater(await SqliteStore.open(join(copy, "a.sqlite"), SCHEMA));
    expect(store.statement("PRAGMA integrity_check").all()).to.deep.equal([{ integrity_check: "ok" }]);
    expect((store.statement("SELECT count(*) AS count FROM rows").get() as { count: number }).count).to.be.above(2);
    expect(await readdir(root)).not.to.include(`a.sqlite${COPYING_SUFFIX}`);
  });

  it("has a whole database although its log is used again, and so does not grow", async () => {
    const sqlite = await openSqlite(join(root, "a.sqlite"));
    closedLater({ close: async () => sqlite.close() });
    sqlite.exec(`PRAGMA journal_mode = WAL; ${SCHEMA}`);
    const insert = (bytes: number): void => sqlite.exec(`INSERT INTO rows VALUES (zeroblob(${bytes}))`);
    insert(200_000);
    sqlite.exec("PRAGMA wal_checkpoint(RESTART)");
    insert(9_000);
    const checkpoint = (): void => {
      insert(9_000);
      sqlite.exec("PRAGMA wal_checkpoint(PASSIVE)");
    };
    await snapshot(once("a.sqlite-wal", checkpoint));
    const store = closedLater(await SqliteStore.open(join(copy, "a.sqlite"), SCHEMA));
    expect(store.statement("PRAGMA integrity_check").all()).to.deep.equal([{ integrity_check: "ok" }]);
    expect(store.statement("SELECT count(*) AS count FROM rows").all()).to.deep.equal([{ count: 3 }]);
  });

  it("postpones the checkpoints of a database, but not for a backup that was killed", async () => {
    const path = join(root, "a.sqlite");
    const store = closedLater(await SqliteStore.open(path, SCHEMA));
    const logAfter = async (bytes: number): Promise<number> => {
      await store.write(() => store.statement("INSERT INTO rows VALUES (zeroblob(?))").run(bytes));
      await store.write(() => undefined);
      return statSync(`${path}-wal`).size;
    };
    let isMarked = false;
    await snapshot(() => (isMarked = statSync(path + COPYING_SUFFIX).isFile()));
    expect(isMarked).to.equal(true);
    writeFileSync(path + COPYING_SUFFIX, "");
    expect(await logAfter(5 << 20)).to.be.above(5 << 20);
    utimesSync(path + COPYING_SUFFIX, 1, 1);
    expect(await logAfter(1)).to.be.below(1 << 20);
  });

  it("has a journal without a gap although a segment ends meanwhile, and ends although the last one grows", async () => {
    const source = await scratchFolder();
    const journal = await scratchJournal(source, { segmentBytes: 1 });
    for (const value of [1, 2]) await journal.append(Uint8Array.of(value));
    const [first = "", second = ""] = (await readdir(source)).sort().slice(-2);
    const whole = readFileSync(join(source, first));
    mkdirSync(join(root, "votes"));
    writeFileSync(join(root, "votes", first), whole.subarray(0, -3));
    const next = once(`votes/${first}`, () => {
      appendFileSync(join(root, "votes", first), whole.subarray(-3));
      writeFileSync(join(root, "votes", second), readFileSync(join(source, second)));
    });
    await snapshot((path) => {
      next(path);
      if (path.endsWith(second)) appendFileSync(join(root, path), Uint8Array.of(0));
    });
    const payloads: number[] = [];
    for await (const { payload } of (await scratchJournal(join(copy, "votes"))).replay()) payloads.push(...payload);
    expect(payloads).to.deep.equal([1, 2]);
  });

  it("names files that keep changing if they are independent, and fails otherwise", async () => {
    let content = "";
    const grow = (path: string): void => {
      content += "x";
      if (path !== "a") for (const name of ["a", `z${content.length}`]) replace(name, content);
    };
    grow("z");
    expect(await snapshot(grow, true)).to.include("a");
    expect(await codeOf(snapshot((path) => path === "a" && replace("a", (content += "x")), true))).to.equal(
      "folder-busy",
    );
  });
});
