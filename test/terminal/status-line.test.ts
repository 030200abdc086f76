import { expect } from "chai";
import { Command } from "commander";

import { type Report, during } from "../../src/base/runtime/activity.js";
import { action } from "../../src/terminal/command.js";
import { showActivities } from "../../src/terminal/status-line.js";

/** Returns the rows that a terminal shows after `written`. */
function screenOf(written: string): string[] {
  const text = written.replaceAll("\u001b[?7l", "").replaceAll("\u001b[?7h", "");
  return text.split("\n").map((row) => row.split("\r\u001b[K").at(-1) as string);
}

describe("the status line", () => {
  let written: string;
  let time: number;
  let isFree: boolean;
  let stop: () => void;
  const write = (text: string): boolean => Boolean((written += text));
  const [stderr, stdout] = [{ write, columns: 70 }, { write }];

  /** Lets time pass, and reports; returns the screen. */
  function after(milliseconds: number, report: Report, detail = "", share?: number): string[] {
    time += milliseconds;
    report(detail, share);
    return screenOf(written);
  }

  beforeEach(() => {
    [written, time, isFree] = ["", 0, true];
    stop = showActivities({ terminal: stderr, others: [stdout], isFree: () => isFree, now: () => time });
  });
  afterEach(() => stop());

  it("shows no status line for work that takes under a second", async () => {
    await during("quick", async (report) => after(999, report));
    expect(written).to.equal("");
  });

  it("shows elapsed time, progress and the current step only while work is running", async () => {
    const seen: string[] = [];
    await during("mesh deploy", async (outer) => {
      seen.push(...after(1_600, outer));
      await during("deploying", async (report) => seen.push(...after(130_000, report, "2 missing", 0.5)));
      throw new Error("failed");
    }).catch(String);
    expect(seen).to.deep.equal(["| 1 s  mesh deploy", "- 2 min  [##########..........] 50%  deploying: 2 missing"]);
    expect(screenOf(written)).to.deep.equal([""]);
  });

  it("keeps the status line below other output, and hides it during a prompt", async () => {
    await during("work", async (report) => {
      after(1_600, report);
      stdout.write("result\n");
      expect(after(800, report)).to.deep.equal(["result", "| 2 s  work"]);
      stderr.write("Continue? ");
      expect(after(800, report)).to.deep.equal(["result", "Continue? "]);
      stderr.write("y\n");
      expect(after(800, report)).to.deep.equal(["result", "Continue? y", "| 4 s  work"]);
      isFree = false;
      expect(after(800, report)).to.deep.equal(["result", "Continue? y", ""]);
    });
  });

  it("escapes and truncates a user's text to fit the status line", async () => {
    const rows = await during("work", async (report) => after(1_600, report, `a\n\u001b[2J${"b".repeat(99)}`));
    expect(rows).to.have.length(1);
    expect(rows[0])
      .to.have.length(69)
      .and.include(String.raw`a\u000a\u001b[2J`);
  });
});

describe("a command", () => {
  /** Whether the status line has taken over the standard error while the command works. */
  async function shows(isTTY: boolean, description: string, ...words: string[]): Promise<boolean> {
    const { stderr, env } = process;
    const { write, isTTY: before } = stderr;
    let isShown = false;
    const program = new Command().option("--json");
    const command = program.command("work").description(description).option("--watch", "repeat until stopped");
    command.action(action(async () => void (isShown = stderr.write !== write)));
    [stderr.isTTY, process.env] = [isTTY, { ...env, TERM: "xterm" }];
    try {
      await program.parseAsync(["work", ...words], { from: "user" });
    } finally {
      [stderr.isTTY, process.env] = [before, env];
    }
    expect(stderr.write).to.equal(write);
    return isShown;
  }

  it("shows progress on a terminal, but not in a pipe, with --json, or as a daemon", async () => {
    expect(await shows(true, "work once")).to.equal(true);
    expect(await shows(false, "work once")).to.equal(false);
    expect(await shows(true, "work once", "--json")).to.equal(false);
    expect(await shows(true, "work once", "--watch")).to.equal(false);
    expect(await shows(true, "serve until stopped")).to.equal(false);
  });
});
