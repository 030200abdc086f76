/**
 * The folder of `swarmkeep up` after an idle month. Each part's growth is measured for some minutes, and extended to the month,
 * or to the time or size at which that part drops its old data.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readdir, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { openSqlite } from "../../src/base/runtime/sqlite.js";
import { LOCAL_PARAMETERS } from "../../src/committee/client/parameters.js";
import { VOTE_SEGMENT_BYTES } from "../../src/committee/node/index.js";
import { ChainStore, PARTS, SEGMENT } from "../../src/local/chain/chain-store.js";
import { RETENTION } from "../../src/local/chain/kept-chain.js";
import { RETAINED } from "../../src/local/explorer-process.js";
import { MAXIMUM_LOG_BYTES } from "../../src/local/log-rotation.js";
import type { OffchainFigure } from "../figure.js";

const MAIN = fileURLToPath(new URL("../../src/cli/main.js", import.meta.url));
const MONTH = 30 * 86_400;
const IDLE_SECONDS = 300;
/** Copies of the measured rows, so that whole pages of the database do not distort their size. */
const COPIES = 100;

type Sizes = ReadonlyMap<string, number>;

async function sizesIn(folder: string): Promise<Sizes> {
  const sizes = new Map<string, number>();
  for (const name of await readdir(folder, { recursive: true })) {
    // Temporary files disappear.
    const found = await stat(join(folder, name)).catch(() => undefined);
    if (found?.isFile()) sizes.set(name, found.size);
  }
  return sizes;
}

/** Runs the mesh for `seconds` after it is ready. Returns the sizes before it stops, and after. */
async function run(home: string, folder: string, seconds: number): Promise<{ running: Sizes; stopped: Sizes }> {
  const child = spawn(process.execPath, [MAIN, "up", "--json", "--data", folder], {
    stdio: ["ignore", "pipe", "inherit"],
    env: { ...process.env, HOME: home },
  });
  const ended = once(child, "close");
  let running: Sizes | undefined;
  try {
    for await (const line of createInterface({ input: child.stdout })) {
      if (!line.includes('"ready":true')) continue;
      await sleep(1_000 * seconds);
      running = await sizesIn(folder);
      break;
    }
  } finally {
    child.kill("SIGINT");
    child.stdout.resume();
    await ended;
  }
  if (running === undefined) throw new Error("the mesh did not start");
  return { running, stopped: await sizesIn(folder) };
}

/** Returns the bytes for each second that stay when the chain has thinned the last `seconds` of its blocks. */
async function lastingRate(path: string, seconds: number): Promise<number> {
  const store = await ChainStore.open(path);
  const timeOf = (number: number): number => Number(store.block(number)?.block.timestamp);
  // The newest head and checkpoint are not superseded.
  const end = Math.floor((store.newest - 2 * LOCAL_PARAMETERS.headSeconds) / SEGMENT);
  let first = end - 1;
  while (timeOf((first - 1) * SEGMENT) >= timeOf(store.newest) - seconds) first--;
  const passed = timeOf(end * SEGMENT) - timeOf(first * SEGMENT);
  while (await store.thin(end * SEGMENT));
  await store.close();
  const sqlite = await openSqlite(path);
  try {
    const pages = (name: string): number => Number(Object.values(sqlite.prepare(`PRAGMA ${name}`).get() as object)[0]);
    const used = (): number => (pages("page_count") - pages("freelist_count")) * pages("page_size");
    const before = used();
    const blocks = `number >= ${first * SEGMENT} AND number < ${end * SEGMENT}`;
    for (let offset = 1e9; offset <= COPIES * 1e9; offset += 1e9) {
      sqlite.exec(`INSERT INTO headers SELECT id + ${offset}, content FROM headers WHERE id >= ${first * PARTS} AND id < ${end * PARTS};
        INSERT INTO blocks SELECT number + ${offset}, hash, content FROM blocks WHERE ${blocks}`);
    }
    return (used() - before) / COPIES / passed;
  } finally {
    sqlite.close();
  }
}

/** Returns the bytes by which a file grows in a month, at `rate` bytes a second. */
function growthOf(name: string, rate: number): number {
  const { whole, saveEvery, states } = RETENTION;
  if (name.startsWith("chain/")) return rate * (whole + saveEvery + states + SEGMENT);
  // The index exceeds its limit by up to an eighth between trims.
  if (name === "explorer/index.sqlite") return rate * RETAINED * LOCAL_PARAMETERS.headSeconds * (9 / 8);
  if (name.startsWith("logs/")) return Math.min(rate * MONTH, 2 * MAXIMUM_LOG_BYTES);
  if (name.includes("/votes/")) return Math.min(rate * MONTH, 2 * VOTE_SEGMENT_BYTES);
  // Other files are replaced as a whole; their lengths vary by some bytes.
  return /\.(sqlite|journal)$/.test(name) ? rate * MONTH : 0;
}

export const upIdle: readonly OffchainFigure[] = [
  {
    operation: "upIdleMegabytesPerMonth",
    unit: `MB of the whole folder of \`up\` after 30 idle days, from its growth in ${IDLE_SECONDS / 60} minutes`,
    goal: 200,
    best: undefined,
    source: undefined,

    async measure(seconds = IDLE_SECONDS) {
      const home = await mkdtemp(join(tmpdir(), "swarmkeep-bench-"));
      const folder = join(home, "mesh");
      try {
        // Databases have their true size only when they are closed. The first heads create files.
        const before = (await run(home, folder, 2 * LOCAL_PARAMETERS.headSeconds)).stopped;
        const { running, stopped } = await run(home, folder, seconds);
        const parts = new Map([
          ["lasting", MONTH * (await lastingRate(join(folder, "chain", "chain.sqlite"), seconds))],
        ]);
        for (const [name, size] of stopped) {
          parts.set(name, size + growthOf(name, Math.max(0, size - (before.get(name) ?? 0)) / seconds));
        }
        // SQLite reuses a write-ahead log once it reaches 4 MB; the index's log is reused after each trim.
        for (const [name, size] of running) if (name.endsWith("-wal")) parts.set(name, Math.max(size, 4.2e6));
        for (const [name, size] of parts) if (size > 1e6) console.error(`${(size / 1e6).toFixed(1)} MB ${name}`);
        return [...parts.values()].reduce((sum, size) => sum + size) / 1e6;
      } finally {
        await rm(home, { recursive: true, force: true });
      }
    },
  },
];
