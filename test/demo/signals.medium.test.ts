import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { type HeadMark, encodeBundle, makePresentation } from "../../src/api/verify.js";
import { whileSuspended } from "../../src/demo/signals.js";
import { missingForTpm } from "../../src/demo/software-tpm.js";
import type * as Verifier from "../../src/demo/verifier.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import * as fixtures from "../ca/core/fixtures.js";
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

describe("the demonstration's verifier in its own process", () => {
  it("the demonstration's verifier refuses a proof that is older than the newest head it has seen", async () => {
    // Only the built file can start itself. Its process reads the machine's clock, so all dates follow that.
    const { askVerifier } = (await import(pathToFileURL("dist/src/demo/verifier.js").href)) as typeof Verifier;
    const now = Math.floor(Date.now() / 1_000);
    const times = { notBefore: now - 86_400, notAfter: now + 86_400 };
    const root = await fixtures.makeRoot(fixtures.rootHolder, times);
    const crossCertificates = [await fixtures.makeCrossCertificate(root, {}, times)];
    const bundle = encodeBundle({ root, crossCertificates, committeeList: undefined });
    const asked = { challenge: fixtures.seed("challenge"), audience: "lamp" };
    const presentation = await makePresentation({
      ...asked,
      ...fixtures.ed25519Holder(),
      certificate: fixtures.issue({ notBefore: now - 600, expires: now + 3_000 }),
      drlProof: fixtures.listProof({ head: { number: 7, issued: now - 300, expires: now + 900 } }),
      externalAad: fixtures.externalAad,
    });
    const verdictAfter = (seen: HeadMark) =>
      askVerifier({ ...asked, rootFingerprint: sha256(root), bundle, presentation, scope: "geo:u33d", seen });
    expect(await verdictAfter({ number: 6, issued: now - 600 })).to.include({ accepted: true });
    expect(await verdictAfter({ number: 8, issued: now })).to.include({ accepted: false, code: "head-rollback" });
  });
});
