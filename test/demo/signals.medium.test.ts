import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

import { expect } from "chai";

import { whileSuspended } from "../../src/demo/signals.js";
import { missingForTpm } from "../../src/demo/software-tpm.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { processesOf } from "../e2e/process-list.js";
import { guarded } from "../e2e/processes.js";
import { eventually } from "../e2e/waiting.js";

/** Runs `code` in a process of its own, with the exports of a built file of the demonstration as `demo`. */
function demonstrate(file: string, code: string): ChildProcess {
  const program = `import * as demo from "${pathToFileURL(`dist/src/demo/${file}`).href}"; ${code}`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program]);
  guarded(child);
  return child;
}

describe("the demonstration's signals to a process", () => {
  let child: ChildProcess;
  let pid: number;

  function becomes(state: "suspended" | "running"): Promise<true> {
    const isSuspended = (): boolean => readFileSync(`/proc/${pid}/status`, "utf8").includes("T (stopped)");
    return eventually(`it is ${state}`, async () => isSuspended() === (state === "suspended") || undefined, 20);
  }

  beforeEach(function () {
    if (!existsSync("/proc/self/status")) this.skip();
    child = spawn("cat", { detached: true });
    guarded(child);
    pid = child.pid as number;
  });

  after(removeScratchFolders);
  afterEach(() => void child?.kill("SIGKILL"));

  it("lets the process continue after work that fails", async () => {
    const failing = whileSuspended([pid], () => becomes("suspended").then(() => Promise.reject(new Error("failed"))));
    expect(await failing.catch(String)).to.equal("Error: failed");
    await becomes("running");
  });

  it("lets the process continue if the demonstration is killed", async () => {
    const demonstration = demonstrate(
      "signals.js",
      `await demo.whileSuspended([${pid}], () => new Promise(() => {}));`,
    );
    await becomes("suspended");
    demonstration.kill("SIGKILL");
    await once(demonstration, "exit");
    await becomes("running");
  });

  it("ends the software TPM if the demonstration is killed", async function () {
    if ((await missingForTpm()) !== undefined) this.skip();
    const folder = await scratchFolder();
    const boot = `await (await demo.SoftwareTpm.create(${JSON.stringify(folder)})).boot({});`;
    const demonstration = demonstrate("software-tpm.js", `${boot} process.kill(process.pid, "SIGKILL");`);
    expect(await once(demonstration, "exit")).to.deep.equal([null, "SIGKILL"]);
    await eventually("swtpm has ended", async () => processesOf(folder).length === 0 || undefined, 20);
  });
});
