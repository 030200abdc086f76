import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

import { expect } from "chai";

import { whileSuspended } from "../../src/demo/suspension.js";
import { guarded } from "../e2e/processes.js";
import { eventually } from "../e2e/waiting.js";

const BUILT = pathToFileURL("dist/src/demo/suspension.js");

describe("the demonstration's suspension of a process", () => {
  let child: ReturnType<typeof spawn>;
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

  afterEach(() => void child?.kill("SIGKILL"));

  it("lets the process continue after work that fails", async () => {
    const failing = whileSuspended([pid], () => becomes("suspended").then(() => Promise.reject(new Error("failed"))));
    expect(await failing.catch(String)).to.equal("Error: failed");
    await becomes("running");
  });

  it("lets the process continue if the demonstration is killed", async () => {
    const code = `import { whileSuspended } from "${BUILT.href}"; await whileSuspended([${pid}], () => new Promise(() => {}));`;
    const demonstration = spawn(process.execPath, ["--input-type=module", "--eval", code], { stdio: "ignore" });
    guarded(demonstration);
    await becomes("suspended");
    demonstration.kill("SIGKILL");
    await once(demonstration, "exit");
    await becomes("running");
  });
});
