/** Scenario: the demonstration, as a user runs it after cloning the project. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { processesOf } from "./process-list.js";
import { command } from "./processes.js";
import { eventually } from "./waiting.js";
import { IS_LONG_RUN } from "../long-run.js";

/**
 * A folder with the `output` of `npm start -- --once --persist --data FOLDER/mesh`, which ended with 0. `.ci/run` has
 * such a run, and it counts as the first one here.
 */
const STARTED = process.env["SWARMKEEP_STARTED"];

describe("swarmkeep start", () => {
  after(removeScratchFolders);

  before(function () {
    if (spawnSync("ls", ["/proc/self/cmdline"]).status !== 0) this.skip();
  });

  // In a short run, stored-mesh.test.ts shows that the demonstration continues a mesh.
  const starts = IS_LONG_RUN ? 2 : 1;
  it(`completes the demonstration ${IS_LONG_RUN ? "twice on one mesh" : "once"}, and leaves no process`, async () => {
    const folder = join(STARTED ?? (await scratchFolder()), "mesh");
    const meshes: string[] = [];
    for (let i = 0; i < starts; i++) {
      const { code, stdout, stderr } =
        i === 0 && STARTED !== undefined
          ? { code: 0, stdout: readFileSync(join(STARTED, "output"), "utf8"), stderr: "" }
          : await command(["start", "--once", "--persist", "--data", folder]).ended;
      expect(code, `${stdout}\n${stderr}`).to.equal(0);
      expect(processesOf(folder)).to.deep.equal([]);
      meshes.push(readFileSync(join(folder, "operator", "mesh.json"), "utf8"));
      expect(stdout).to.match(/✓ EST +curl|✓ EST +Node/);
      expect(stdout).to.match(/✓ mutual TLS +the (gate|meter) connects to the lamp in TLSv1.3/);
      expect(stdout).to.match(/✓ mutual TLS +the gate is refused with the next revocation list/);
      expect(stdout).to.match(/✓ candidate +the gateway runs a validator/);
      expect(stdout).to.match(/✓ joint key .*5 of 7[^]+✓ joint sign[^]+"23.5 degrees".*origin proven[^]+✓ rebuild/);
      expect(stdout).to.match(/✓ rotation +epoch \d+: .*; the gateway has seat \d/);
      expect(stdout).to.match(
        /✓ attested +the kiosk gets certificate and shards[^]+✓ repaired +it boots the approved one/,
      );
      if (i === 0) expect(stdout).to.match(/✓ mbed TLS +version \S+ accepts the gate's P-256 twin/);
      if (i === 1) expect(stdout).to.match(/✓ P-256 issuer +experimental; as before/);
      if (i === 1) expect(stdout).to.contain("Continuing the mesh of the last start");
    }
    for (const later of meshes.slice(1)) expect(later).to.equal(meshes[0]);
  });

  it("stops in order at ^C, and leaves no process", async () => {
    const folder = await scratchFolder();
    const { child, ended } = command(["start", "--once", "--data", folder]);
    await eventually(
      "a validator runs",
      async () => (processesOf(join(folder, "validators")).length > 0 ? true : undefined),
      120,
    );
    // Suspended, like a validator that is not ready when the mesh has to stop.
    for (const pid of processesOf(join(folder, "validators"))) process.kill(Number(pid), "SIGSTOP");
    child.kill("SIGINT");
    const { code, stdout, stderr } = await ended;
    expect(stdout).to.contain("stopped").and.not.to.contain("failed");
    expect(stderr).to.contain("(interrupted)");
    expect(code).to.equal(3);
    expect(processesOf(folder)).to.deep.equal([]);
  });
});
