/** A user's shell command, and the programs that it starts. Named pipes order the steps. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { open, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";

import { expect } from "chai";

import { failureOf } from "../../../src/base/runtime/programs.js";
import { runShell } from "../../../src/base/runtime/shell.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

const outcome = (command: string, timeout = 60_000): Promise<string> =>
  runShell(command, { timeout }).then(
    () => "done",
    (error: unknown) => failureOf(error).exit,
  );

/** Runs the commands in turn from a process without a terminal, which SIGTERM stops. */
function startCaller(...commands: string[]) {
  const script = `const { runShell } = await import("./src/base/runtime/shell.ts"), stop = new AbortController();
    process.on("SIGTERM", () => stop.abort());
    for (const command of process.argv.slice(1))
      await runShell(command, { timeout: 600000, signal: stop.signal }).catch(() => (process.exitCode = 3));`;
  return spawn(process.execPath, ["--import", "tsx", "--input-type=module", "-e", script, ...commands]);
}

describe("a user's shell command", () => {
  let pipe: string;
  beforeEach(async () => {
    pipe = join(await scratchFolder(), "pipe");
    execFileSync("mkfifo", [pipe, `${pipe}.back`]);
  });
  after(removeScratchFolders);

  it("leaves a background program that outlives a stopped command and the caller, without the caller's streams", async () => {
    const server = `(read go < ${pipe}; seq 99999 && seq 99999 >&2; echo $? > ${pipe}.back) &`;
    const caller = startCaller(server, "kill $PPID; exec sleep 600");
    const ended = await Promise.all([text(caller.stdout), text(caller.stderr), once(caller, "exit")]);
    expect(ended).to.deep.equal(["", "", [3, null]]);
    await writeFile(pipe, "\n");
    expect(await readFile(`${pipe}.back`, "utf8")).to.equal("0\n");
  });

  it("stops an unfinished command with its children, also if they ignore SIGTERM", async () => {
    const caller = startCaller(`(trap "" TERM; sleep 600 > ${pipe}); true`);
    const [exit, held] = [once(caller, "exit"), await open(pipe)];
    caller.kill();
    await held.readFile().finally(() => held.close());
    expect(await exit).to.deep.equal([3, null]);
  });

  it("reports the last line of any amount of output, and the time limit", async () => {
    expect(await outcome("cat; seq 400000; seq 400000 >&2; exit 5")).to.equal("5: 400000");
    expect(await outcome("exec sleep 600", 10)).to.equal("SIGTERM at its time limit of 0.01 s");
  });
});
