/**
 * A process that stores data until it is killed, and reports each confirmed write on its standard output. Arguments:
 * what to test, and the folder. Line n of the output acknowledges step n.
 */
import { writeSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { eraseFile, writeAtomically } from "../../../src/base/runtime/atomic-file.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { openJournal } from "../../../src/base/runtime/journal.js";
import { openPackStore } from "../../../src/shards/store/pack-store.js";
import { SqliteStore } from "../../../src/base/runtime/sqlite-store.js";
import { UseStore } from "../../../src/est/node/use-store.js";

const STEPS = 40;

function acknowledge(step: number): void {
  writeSync(1, `${step}\n`);
}

async function main(what: string | undefined, folder: string): Promise<void> {
  switch (what) {
    case "atomic-file":
      for (let step = 1; step <= STEPS; step++) {
        await writeAtomically(join(folder, "counter"), String(step).padEnd(9000, "."));
        acknowledge(step);
      }
      break;
    case "erase":
      await eraseFile(join(folder, "counter"));
      break;
    case "journal": {
      const journal = await openJournal(join(folder, "journal"), { segmentBytes: 2000 });
      for (let step = journal.nextSequence; step <= STEPS; step += 4) {
        const group = [step, step + 1, step + 2, step + 3];
        for (const sequence of await Promise.all(
          group.map((n) => journal.append(Buffer.from(`record ${n}`.repeat(9)))),
        )) {
          acknowledge(sequence);
        }
        if (step === 37) await journal.prune(step);
      }
      break;
    }
    case "uses": {
      const store = await SqliteStore.open(join(folder, "issued.sqlite"), "");
      const book = await UseStore.open(store, join(folder, "uses"));
      for (let step = 1; step <= STEPS; step++) {
        await book.use(new Uint8Array(32).fill(step), new Uint8Array(32), 1_000, 0);
        acknowledge(step);
      }
      await store.close();
      break;
    }
    case "store": {
      const store = await openPackStore({ folder, quota: 1 << 20 });
      for (let step = 1; step <= STEPS; step++) {
        await store.put("map-1", [
          { id: new Uint8Array(32).fill(step), device: step, bytes: new Uint8Array(64).fill(step) },
        ]);
        acknowledge(step);
      }
      await store.close();
      break;
    }
    case "lock": {
      await openDataFolder(folder, "validator");
      acknowledge(process.pid);
      setInterval(() => undefined, 1000);
      break;
    }
    default:
      throw new Error(`what is ${what}?`);
  }
}

// Mocha loads every file of this folder; only a process that was started for this file runs it.
if (process.argv[1] === fileURLToPath(import.meta.url)) void main(process.argv[2], process.argv[3] ?? "");
