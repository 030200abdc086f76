/** The options for evidence of `device` commands: missing ones, and which of them are stored. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { createInterface } from "node:readline";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { MAIN, PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { JoiningMachine, succeeded } from "./joining-machine.js";

describe("a device's options for evidence", () => {
  withoutDiskSynchronisation();
  let machine: JoiningMachine;
  let kernel: string;
  let other: string;
  const setPolicy = (): void => machine.setPolicy(SOFTWARE.number, { [kernel]: sha256(Buffer.from("kernel 1")) });

  beforeEach(async () => {
    machine = await JoiningMachine.start();
    [kernel, other] = [machine.file("kernel"), machine.file("other")];
    for (const file of [kernel, other]) await writeFile(file, "kernel 1");
  });
  afterEach(() => machine.tls.close());
  after(removeScratchFolders);

  it("names the option that a join lacks, sends no evidence, and joins with the same token and that option", async () => {
    setPolicy();
    for (const options of [[], ["--evidence", "nitro"], ["--evidence", "tdx"], ["--file", other]]) {
      const failed = await machine.join(...options);
      expectSentence(failed, "usage", "evidence-option-missing");
      expect(failed.stderr).to.contain(`needs --evidence software --file ${kernel}`);
    }
    expectSentence(await machine.swarmkeep("device", "enroll"), "usage", "evidence-option-missing");
    expectSentence(await machine.runOnce(), "usage", "evidence-option-missing");
    expect(machine.hasSentEvidence).to.equal(false);
    await succeeded(machine.join("--file", kernel));
    await succeeded(machine.renew());
    expect((await machine.show()).key).to.deep.equal({ place: "file", name: machine.file("device/identity.sealed") });
  });

  it("names the option that a joined device lacks under a new policy, and takes it at a renewal", async () => {
    await succeeded(machine.join());
    setPolicy();
    expectSentence(await machine.renew(), "usage", "evidence-option-missing");
    expect(machine.hasSentEvidence).to.equal(false);
    await succeeded(machine.renew("--file", kernel));
    await succeeded(machine.swarmkeep("attest"));
    expectSentence(await machine.swarmkeep("attest", "--file", other), "usage", "evidence-option-missing");
  });

  it("stores no option of a command that has failed", async () => {
    setPolicy();
    await writeFile(kernel, "kernel 2");
    for (const command of [["join", "--token-file", machine.file("token")], ["enroll"]]) {
      expectSentence(await machine.swarmkeep("device", ...command, "--file", kernel), "refused", "not-attested");
      expectSentence(await machine.runOnce(), "usage", "evidence-option-missing");
    }
    await writeFile(kernel, "kernel 1");
    machine.tls.mesh.lastHeadTime = Math.floor(Date.now() / 1_000) + 1;
    await succeeded(machine.join("--file", kernel));
    const stored = await readFile(machine.file("device/evidence.json"), "utf8");
    await writeFile(kernel, "kernel 2");
    expectSentence(await machine.renew("--file", kernel, other), "refused", "not-attested");
    expectSentence(await machine.swarmkeep("attest", "--file", kernel, other), "refused", "not-attested");
    expectSentence(await machine.swarmkeep("device", "enroll", "--file", other), "refused", "code-needed");
    expect(await readFile(machine.file("device/evidence.json"), "utf8")).to.equal(stored);
    expect(machine.has("device/unfinished-evidence.json")).to.equal(false);
  });

  it("has `device run` wait for the release of a join that ended on hold, and finish it with that join's options", async () => {
    setPolicy();
    machine.tls.mesh.unattested = 0b10n;
    expectSentence(await machine.join("--file", kernel), "refused", "on-hold");
    expectSentence(await machine.runOnce(), "refused", "on-hold");
    const words = ["device", "run", "--out", machine.file("tls"), "--data", machine.file("device")];
    const env = { ...process.env, SWARMKEEP_PASSPHRASE: PASSPHRASE };
    const agent = spawn(process.execPath, [MAIN, ...words], { env, stdio: ["ignore", "ignore", "pipe"] });
    const ended = once(agent, "exit");
    for await (const line of createInterface(agent.stderr)) if (line.includes("(on-hold)")) break;
    agent.kill("SIGTERM");
    expect(await ended).to.deep.equal([0, null]);
    expect(machine.has("device/evidence.json")).to.equal(false);
    machine.tls.mesh.unattested = 0n;
    await succeeded(machine.runOnce());
    expect(await readFile(machine.file("device/evidence.json"), "utf8")).to.contain(kernel);
  });
});
