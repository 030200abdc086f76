import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { expect } from "chai";

import { openSqlite, openWebAssembly } from "../../src/base/runtime/sqlite.js";

const ROWS = [
  [1, "a", new Uint8Array([1, 2]), null],
  [2 ** 40, "", new Uint8Array(), 0.5],
] as const;

describe("SQLite as WebAssembly, for a Node without SQLite", () => {
  const folder = mkdtempSync(join(tmpdir(), "swarmkeep-sqlite-"));
  const path = join(folder, "index.sqlite");

  after(() => rmSync(folder, { recursive: true }));

  it("reads the same values with WebAssembly SQLite as with Node's built-in SQLite", async () => {
    const native = await openSqlite(path);
    native.exec("PRAGMA journal_mode = WAL; CREATE TABLE t (number INTEGER, text TEXT, bytes BLOB, other)");
    const insert = native.prepare("INSERT INTO t VALUES (?, ?, ?, ?)");
    for (const row of ROWS) insert.run(...row);
    const query = "SELECT * FROM t WHERE number >= ? ORDER BY number";
    const expected = native.prepare(query).all(1);
    expect(expected).to.have.length(2);
    native.close();

    const portable = openWebAssembly(path);
    expect(portable.prepare(query).all(1)).to.deep.equal(expected.map((row) => ({ ...(row as object) })));
    expect(portable.prepare(query).get(2)).to.include({ number: 2 ** 40 });
    expect(portable.prepare(query).get(2 ** 41)).to.equal(undefined);
    portable.prepare("INSERT INTO t (number) VALUES (?)").run(3);
    portable.close();

    const again = await openSqlite(path);
    expect(again.prepare("SELECT count(*) AS count FROM t").get()).to.include({ count: 3 });
    again.close();
  });

  it("leaves no statement open after a single-row query that would block VACUUM or DROP", () => {
    const portable = openWebAssembly(join(folder, "other.sqlite"));
    portable.exec("CREATE TABLE t (a); CREATE TABLE u (a); INSERT INTO t VALUES (1), (2)");
    const first = portable.prepare("SELECT a FROM t ORDER BY rowid");
    for (const sql of [`VACUUM INTO '${join(folder, "copy.sqlite")}'`, "DROP TABLE u"]) {
      expect(first.get()).to.include({ a: 1 });
      portable.exec(sql);
    }
    portable.close();
    const copy = openWebAssembly(join(folder, "copy.sqlite"));
    expect(copy.prepare("SELECT a FROM t").all()).to.have.length(2);
    copy.close();
  });

  it("opens a database despite the stale lock of a killed process", () => {
    mkdirSync(`${path}.lock`);
    const database = openWebAssembly(path);
    expect(database.prepare("SELECT 1 AS one").get()).to.deep.equal({ one: 1 });
    database.close();
  });
});
