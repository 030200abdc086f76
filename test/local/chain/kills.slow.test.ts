/** The kept chain under `kill -9` of all its processes, with a writer and a validator's follower at work. */
import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { type Cursor, Follower } from "../../../src/ledger/follower.js";
import { availableKinds } from "../../../src/ledger/local-node.js";
import type { LedgerLog } from "../../../src/ledger/source.js";
import { pause } from "../../../src/base/runtime/clock.js";
import { SEGMENT, SUPERSEDED_TOPICS } from "../../../src/local/chain/chain-store.js";
import { deployRecorder } from "../../ledger/support/chain.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { ChainClient } from "./chain-client.js";
import { IS_LONG_RUN } from "../../long-run.js";

const KILLS = IS_LONG_RUN ? 200 : 25;
const SEED = process.env["SWARMKEEP_SEED"] ?? "1";
const HEAD = BigInt(SUPERSEDED_TOPICS[0] as string);
/** From this block on, a start drops the old heads of the first segment: chain-process.mjs keeps 8 whole blocks. */
const THINNED_AT = SEGMENT + 8;
const pathOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** Returns a number below `limit` that depends only on the seed and the names. */
function drawn(limit: number, ...names: readonly unknown[]): number {
  return (
    createHash("sha256")
      .update([SEED, ...names].join())
      .digest()
      .readUInt32BE() % limit
  );
}

/** Kills a process with its children. It is stopped first, so that it starts no further one. */
async function killAll(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, "exit");
  child.kill("SIGSTOP");
  const children = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8").split(" ").filter(Boolean);
  for (const pid of children) {
    try {
      process.kill(Number(pid), "SIGKILL");
    } catch {
      // It ended before the signal had stopped its parent.
    }
  }
  child.kill("SIGKILL");
  await exited;
}

describe("a kept chain that is killed", function () {
  this.timeout(1_800_000);
  let child: ChildProcess | undefined;

  after(async () => {
    if (child !== undefined) await killAll(child);
    await removeScratchFolders();
  });

  it(`loses no block that a validator took as final, in ${KILLS} kills`, async function () {
    if (!availableKinds().includes("anvil") || process.platform !== "linux") this.skip();
    const folder = await scratchFolder();
    const start = (): Promise<string> => {
      const started = spawn(process.execPath, [pathOf("chain-process.mjs"), folder], {
        stdio: ["ignore", "pipe", "inherit"],
      });
      child = started;
      return new Promise((resolve, reject) => {
        started.stdout.once("data", (line) => resolve(String(line).trim()));
        started.once("exit", (code) => reject(new Error(`the chain ended with ${code}`)));
      });
    };
    const first = new ChainClient(await start());
    const { address } = await deployRecorder(first);
    // Only a head that has a block to itself is dropped, and the writer's heads seldom have one.
    await first.record(address, HEAD, 0n, 1);
    first.close();
    // An orderly exit leaves compiled code for the other starts.
    child?.kill("SIGTERM");
    await once(child as ChildProcess, "exit");

    const final = new Map<number, string>();
    const taken: LedgerLog[] = [];
    let cursor: Cursor = { number: 0 };
    /** The newest value whose transaction was answered. */
    let value = 0n;
    for (let kill = 0; kill < KILLS; kill++) {
      const starting = start();
      if (drawn(5, kill, "during the start") === 0) {
        await Promise.race([starting, pause(drawn(250, kill, "delay"))]);
        await killAll(child as ChildProcess);
        continue;
      }
      const client = new ChainClient(await starting);
      const { source } = client;
      if (cursor.hash !== undefined) expect((await source.block(cursor.number)).hash).to.equal(cursor.hash);
      expect(Number(await client.proven(address, 1n)), `the state before kill ${kill}`).to.be.at.least(Number(value));

      const stop = new AbortController();
      const unlessKilled = (error: unknown): void => {
        if (!stop.signal.aborted) throw error;
      };
      // Some runs are long enough to be killed while anvil is replaced, or after that.
      const blocks = drawn(10, kill, "long") === 0 ? 16 + drawn(40, kill, "blocks") : 1 + drawn(3, kill, "blocks");
      // The runs of some seeds add up to less than a segment, so the second half begins above the first one.
      const goal = Math.max((await source.finalised()).number + blocks, kill >= KILLS / 2 ? THINNED_AT : 0);
      let reached: () => void;
      const isDue = new Promise<void>((resolve) => (reached = resolve));
      const follow = async (): Promise<void> => {
        const logs = (from: number, to: number) => source.logs([address], from, to);
        const follower = new Follower({ source, logs, cursor, decode: (log) => log, signal: stop.signal });
        for await (const { events, through } of follower) {
          taken.push(...events);
          final.set(through.number, through.hash);
          cursor = through;
          if (through.number >= goal) reached();
        }
      };
      const write = async (): Promise<void> => {
        for (let step = 0; !stop.signal.aborted; step++) {
          const head = drawn(2, kill, step) === 0 ? client.record(address, HEAD, value, 1) : undefined;
          await Promise.all([client.record(address, 1n, value + 1n), head]);
          value++;
        }
      };
      const working = Promise.all([follow().catch(unlessKilled), write().catch(unlessKilled)]);
      try {
        await Promise.race([working, isDue.then(() => pause(drawn(12, kill, "delay")))]);
      } finally {
        stop.abort();
        await killAll(child as ChildProcess);
        client.close();
      }
      await working;
    }

    const last = new ChainClient(await start());
    try {
      for (const [number, hash] of final) expect((await last.source.block(number)).hash).to.equal(hash);
      const lasting = (logs: readonly LedgerLog[]) => logs.filter(({ topics }) => BigInt(topics[0] ?? 0) !== HEAD);
      const kept = await last.source.logs([address], 0, cursor.number);
      expect(lasting(kept)).to.deep.equal(lasting(taken));
      expect(kept.length, "old heads were dropped between the kills").to.be.below(taken.length);
    } finally {
      last.close();
    }
  });
});
