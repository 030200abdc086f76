/** `npm run soak -- --crowd`: small agents behind one address all join validators that are short of processor time. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { pause } from "../../src/base/runtime/clock.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { hostAgent } from "../embedded/built-agent.js";
import { run } from "../tools.js";
import { succeed } from "./processes.js";
import { stopEveryUp, up } from "./up-process.js";
import { eventually } from "./waiting.js";

const AGENTS = 300;
const CORES = 0.5;
/** Processor time that may be saved up. Without it, late timers and the coarse ticks would take much of the share. */
const CREDIT_MILLISECONDS = 500;
/** `join` begins no request after five minutes. */
const JOIN_SECONDS = 360;
/** The unit of the times in /proc/PID/stat, and the positions of utime and stime after the command's name: proc(5). */
const TICK = { milliseconds: 10, fields: [11, 12] } as const;

function usedMilliseconds(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)?.split(" ") ?? [];
  return TICK.milliseconds * TICK.fields.reduce((sum: number, at) => sum + Number(fields[at]), 0);
}

/**
 * Stops the processes whenever they have used more than their cores, as a quota would. This needs no privileges.
 * @returns the cores that they have used on average
 */
async function throttle(pids: readonly number[], signal: AbortSignal): Promise<number> {
  const used = (): number => pids.reduce((sum, pid) => sum + usedMilliseconds(pid), 0);
  const send = (name: string): void => pids.forEach((pid) => process.kill(pid, name));
  const [first, begun] = [used(), performance.now()];
  for (let [before, since, debt] = [first, begun, 0]; !signal.aborted;) {
    await pause(25, signal);
    const [after, now] = [used(), performance.now()];
    debt = Math.max(-CREDIT_MILLISECONDS, debt + after - before - CORES * (now - since));
    [before, since] = [after, now];
    if (debt <= 0) continue;
    send("SIGSTOP");
    await pause(debt / CORES, signal);
    send("SIGCONT");
  }
  return (used() - first) / (performance.now() - begun);
}

describe("a crowd of small devices", function () {
  this.timeout(1_800_000);
  after(stopEveryUp);
  after(removeScratchFolders);

  it(`${AGENTS} agents at once all join four validators that share half a core, and these keep their leases`, async () => {
    const [program, work] = [hostAgent(), await scratchFolder()];
    const [mesh = "", list = "", file = ""] = ["mesh", "list.csv", "tokens.csv"].map((name) => join(work, name));
    await up(["--data", mesh]);
    writeFileSync(list, ["Serial number", ...Array.from({ length: AGENTS + 1 }, (_, i) => `device-${i}`)].join("\n"));
    const fleet = ["fleet", "add", "crowd", "--scope=grp:local/crowd", `--inventory=${list}`, `--out=${file}`];
    await succeed([...fleet, `--data=${join(mesh, "registrar")}`, `--passphrase-file=${join(mesh, "passphrase")}`]);
    const [first = "", ...tokens] = readFileSync(file, "utf8").trim().split("\n").slice(1);
    const joining = (token: string, name: number | string) =>
      run(program, ["join", "--token-file=-", `--data=${join(work, `device-${name}`)}`], token, JOIN_SECONDS);
    await eventually("the mesh knows the fleet", async () => (await joining(first, "first")).code === 0 || undefined);

    const logs = (): string[] => [1, 2, 3, 4].map((n) => readFileSync(join(mesh, `logs/validator-${n}.log`), "utf8"));
    const before = logs();
    const pids = before.map((log) => Number([...log.matchAll(/"pid":(\d+)/g)].at(-1)?.[1]));
    const [done, begun] = [new AbortController(), performance.now()];
    const throttled = throttle(pids, done.signal);
    const ended = await Promise.all(tokens.map(joining)).finally(() => (done.abort(), throttled));

    const failed = ended.filter(({ code }) => code !== 0).map(({ stderr }) => stderr);
    const waited = ended.filter(({ stderr }) => stderr.includes("trying again")).length;
    const seconds = Math.round((performance.now() - begun) / 1000);
    const cores = Number((await throttled).toFixed(2));
    console.log(JSON.stringify({ joined: ended.length - failed.length, waited, seconds, cores }));
    expect(ended.length - failed.length, [...new Set(failed)].join("\n")).to.equal(AGENTS);
    for (const [i, log] of logs().entries())
      expect(log.slice(before[i]?.length)).not.to.match(/instance lease had run out|the committee cannot sign/);
  });
});
