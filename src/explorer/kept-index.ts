/**
 * Backs up an index before it is emptied or truncated. Nodes prune old blocks, so the index may be the only remaining
 * record of that history. The index is the explorer's SQLite database of the mesh's blocks, transactions and events.
 */
import { existsSync, renameSync, rmSync } from "node:fs";

import { SwarmkeepError } from "../base/runtime/errors.js";
import { type Database, IN_MEMORY } from "./database.js";
import { readMeta } from "./schema.js";

/**
 * Writes `index-<anchor>-<day>.sqlite` beside an index that has events. Only the first copy of a day is made, which is the most
 * complete one, so that a node that alternates between two chains cannot fill the disk.
 * @throws SwarmkeepError `index-not-kept`
 */
export function keepCopy(database: Database): void {
  if (database.path === IN_MEMORY || database.get("SELECT id FROM events LIMIT 1") === undefined) return;
  const anchor = /0x[0-9a-f]{8}/.exec(readMeta(database, "identity") ?? "")?.[0] ?? "0x";
  const stem = database.path.replace(/\.sqlite$/, "");
  const path = `${stem}-${anchor}-${new Date().toISOString().slice(0, 10)}.sqlite`;
  if (existsSync(path)) return;
  const draft = `${stem}.draft`;
  try {
    rmSync(draft, { force: true });
    database.exec(`VACUUM INTO '${draft.replaceAll("'", "''")}'`);
    renameSync(draft, path);
  } catch (cause) {
    rmSync(draft, { force: true, recursive: true });
    throw new SwarmkeepError(`the index has to be built again, but its copy ${path} cannot be written`, {
      kind: "environment",
      code: "index-not-kept",
      advice: "Free as much space as the index takes, or stop the explorer and move the index to another disk.",
      details: { path },
      cause,
    });
  }
}
