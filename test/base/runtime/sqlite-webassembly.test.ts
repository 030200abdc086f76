/** Versions up to 0.6.0 wrote their databases with `node-sqlite3-wasm` if Node had no SQLite. These have to open whole. */
import { spawnSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { SqliteStore } from "../../../src/base/runtime/sqlite-store.js";
import { Database } from "../../../src/explorer/database.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

const SCHEMA = "CREATE TABLE IF NOT EXISTS t (number INTEGER, text TEXT, bytes BLOB, other)";
const ROWS = [
  { number: 1, text: "a", bytes: new Uint8Array([1, 2]), other: null },
  { number: 2 ** 40, text: "", bytes: new Uint8Array(), other: 0.5 },
];
const QUERY = "SELECT * FROM t ORDER BY number";

/**
 * Writes with the settings of those versions. The first row is in the database file and the second only in the log. The
 * third is never committed, and is so large that the cache spills it into the log.
 */
const WRITER = `
  const database = new (require("node-sqlite3-wasm").Database)(process.argv[1]);
  database.exec(\`PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0;
    PRAGMA synchronous = OFF; PRAGMA cache_size = 10; ${SCHEMA};
    INSERT INTO t VALUES (1, 'a', x'0102', NULL); PRAGMA wal_checkpoint(TRUNCATE);
    INSERT INTO t VALUES (1 << 40, '', x'', 0.5);
    BEGIN; INSERT INTO t (bytes) VALUES (zeroblob(1 << 20))\`);`;

async function written(isKilled: boolean): Promise<string> {
  const path = join(await scratchFolder(), "test.sqlite");
  const end = isKilled ? 'process.kill(process.pid, "SIGKILL")' : "database.close()";
  const { status, signal, stderr } = spawnSync(process.execPath, ["--eval", WRITER + end, path], { encoding: "utf8" });
  expect(signal ?? status, stderr).to.equal(isKilled ? "SIGKILL" : 0);
  // That engine locks by creating a folder.
  expect(existsSync(`${path}.lock`)).to.equal(isKilled);
  if (isKilled) expect(statSync(`${path}-wal`).size).to.be.above(1 << 19);
  return path;
}

const plain = (rows: unknown[]): object[] => rows.map((row) => ({ ...(row as object) }));

for (const isKilled of [false, true]) {
  describe(`a database that SQLite in WebAssembly has left ${isKilled ? "at a kill" : "closed"}`, () => {
    after(removeScratchFolders);

    it("gives a daemon exactly the committed rows, and takes further ones", async () => {
      const store = await SqliteStore.open(await written(isKilled), SCHEMA);
      store.expectIntact();
      expect(plain(store.statement(QUERY).all())).to.deep.equal(ROWS);
      await store.write(() => store.statement("INSERT INTO t (number) VALUES (3)").run());
      expect(store.statement(QUERY).all()).to.have.length(3);
      await store.close();
    });

    it("gives the explorer exactly the committed rows, and takes further ones", async () => {
      const database = await Database.open(await written(isKilled));
      expect(plain(database.all(QUERY))).to.deep.equal(ROWS);
      database.run("INSERT INTO t (number) VALUES (3)");
      expect(database.all(QUERY)).to.have.length(3);
      database.close();
    });
  });
}
