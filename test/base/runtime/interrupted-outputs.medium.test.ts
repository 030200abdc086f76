import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { open, readFile, readdir, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Readable } from "node:stream";

import { expect } from "chai";

import { writeOutput } from "../../../src/base/runtime/output.js";
import { makeTemporaryFolder, removeTemporaryFolder } from "../../../src/base/runtime/temporaries.js";
import { openUnnamed } from "../../../src/base/runtime/unnamed-file.js";
import { MAIN } from "../../cli/command-line.js";
import { TYPESCRIPT, run } from "../../tools.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

const moduleOf = (name: string): string =>
  JSON.stringify(new URL(`../../../src/base/runtime/${name}.ts`, import.meta.url).href);
const PROGRAM = "eraseTemporariesOnSignals();";
/** Without `ln`, a temporary file has a name, as on other systems. */
const NAMED = 'process.env.PATH = "/nowhere";';

describe("an output whose writer is interrupted", () => {
  let [folder, out] = ["", ""];
  const children: ChildProcess[] = [];

  /** Starts a process that has written a part of `out`, and finishes it at the end of its input. */
  async function writer(before: string): Promise<ChildProcess> {
    const program = `
      import { writeOutput } from ${moduleOf("output")};
      import { eraseTemporariesOnSignals, makeTemporaryFolder } from ${moduleOf("temporaries")};
      ${before}
      await writeOutput(process.argv[1], (async function* () {
        yield Buffer.from("plaintext");
        console.log(["SIGINT", "SIGTERM", "SIGHUP"].flatMap((name) => process.listeners(name)).length);
        yield* process.stdin;
      })());
    `;
    const child = spawn(
      process.execPath,
      [...TYPESCRIPT, "--no-warnings", "--input-type=module", "--eval", program, out],
      {
        stdio: ["pipe", "pipe", "inherit"],
      },
    );
    children.push(child);
    const [listeners] = await once(child.stdout, "data");
    if (!before.includes(PROGRAM)) expect(Number(listeners), "listeners in a library's host").to.equal(0);
    return child;
  }
  const stop = (child: ChildProcess, signal: NodeJS.Signals): Promise<unknown[]> => {
    child.kill(signal);
    return once(child, "exit");
  };

  beforeEach(async () => {
    folder = await scratchFolder();
    out = join(folder, "out");
  });
  afterEach(() => children.splice(0).forEach((child) => child.kill("SIGKILL")));
  after(removeScratchFolders);

  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    it(`a program that ${signal} ends overwrites its temporary file, and removes its temporary folder`, async () => {
      const child = await writer(`${NAMED} ${PROGRAM} await makeTemporaryFolder(process.argv[1] + "-");`);
      const names = (await readdir(folder)).sort();
      expect(names).to.have.length(2);
      const blocks = await open(join(folder, names[0] as string));
      expect(await stop(child, signal)).to.deep.equal([null, signal]);
      expect(new Set(await blocks.readFile().finally(() => blocks.close()))).to.deep.equal(new Set([0]));
      expect(await readdir(folder)).to.deep.equal([]);
    });
  }

  it("a program that stops in order finishes its output", async () => {
    const child = await writer(`${NAMED} ${PROGRAM} process.once("SIGINT", () => console.log("stopping"));`);
    child.kill("SIGINT");
    await once(child.stdout as Readable, "data");
    child.stdin?.end();
    expect(await once(child, "exit")).to.deep.equal([0, null]);
    expect(await readFile(out, "utf8")).to.equal("plaintext");
  });

  it("a library's host that exits by itself leaves no temporary file", async () => {
    const child = await writer(`${NAMED} process.once("SIGUSR2", () => process.exit(7));`);
    expect(await stop(child, "SIGUSR2")).to.deep.equal([7, null]);
    expect(await readdir(folder)).to.deep.equal([]);
  });

  it("a killed writer leaves nothing where files can be without a name", async function () {
    const unnamed = await openUnnamed(folder, 0o600);
    if (unnamed === undefined) return this.skip();
    await unnamed.close();
    await writeOutput(out, "earlier");
    await stop(await writer(""), "SIGKILL");
    expect([await readdir(folder), await readFile(out, "utf8")]).to.deep.equal([["out"], "earlier"]);
  });

  it("an output is complete if its file cannot be given a name", async () => {
    const child = await writer(`process.stdin.once("end", () => { ${NAMED} });`);
    child.stdin?.end(" and more");
    await once(child, "exit");
    expect([await readdir(folder), await readFile(out, "utf8")]).to.deep.equal([["out"], "plaintext and more"]);
  });

  it("the next write erases what a killed writer has left, but not the file of a running one", async () => {
    const running = await writer(NAMED);
    const kept = await readdir(folder);
    await stop(await writer(`${NAMED} await makeTemporaryFolder(process.argv[1] + "-");`), "SIGKILL");
    await writeFile(join(folder, ".out.0123456789ab.tmp"), "of an earlier version");
    expect(await readdir(folder)).to.have.length(4);
    await writeOutput(out, "next");
    await removeTemporaryFolder(await makeTemporaryFolder(`${out}-`));
    expect(await readdir(folder)).to.have.members([...kept, "out"]);
    running.stdin?.end();
    await once(running, "exit");
    expect([await readdir(folder), await readFile(out, "utf8")]).to.deep.equal([["out"], "plaintext"]);
  });

  it("the temporary file of another machine is erased only after a day without a write", async () => {
    const [fresh, idle] = [".out.00000000-7-1.0123456789ab.tmp", ".out.00000000-8-1.0123456789ab.tmp"] as const;
    for (const name of [fresh, idle]) await writeFile(join(folder, name), "plaintext");
    await utimes(join(folder, idle), 1, 1);
    await writeOutput(out, "next");
    expect(await readdir(folder)).to.have.members([fresh, "out"]);
  });

  it("a command whose standard output is on a full disk fails, and says so", async function () {
    if (!existsSync("/dev/full")) return this.skip();
    const { code, stderr } = await run("sh", ["-c", '"$0" "$1" completion bash > /dev/full', process.execPath, MAIN]);
    expect(code, stderr).to.equal(3);
    expect(stderr).to.contain("the standard output cannot be written");
  });

  it("an output can have a name of the greatest length", async () => {
    const path = join(folder, "n".repeat(255));
    for (const content of ["first", "second"]) await writeOutput(path, content);
    expect(await readFile(path, "utf8")).to.equal("second");
  });
});
