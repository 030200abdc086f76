/** The suite of `npm test` covers every part, stays short, and is the same on every machine. */
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { canShiftClock } from "../scripts/tooling/test-clock.mjs";
// @ts-expect-error scripts have no types
import { machineNeeds, suiteFiles } from "../scripts/tooling/test-suite.mjs";
import { removeScratchFolders, scratchFolder } from "./base/runtime/scratch.js";
import { folderWith, projectWith } from "./runner-project.js";

/**
 * Recorded processor time of the suite's files, with their loading and child processes. On a Xeon at 2 GHz, 160 s of it
 * took 107 s, so this much takes 160 s of the README's 180.
 */
const BUDGET_SECONDS = 240;
const SCREEN_LINES = 24;

describe("the suite of npm test", () => {
  after(removeScratchFolders);
  const files: string[] = suiteFiles();

  it("has tests of the contracts and of every part, and one scenario", () => {
    // The folder `api` only exports, and the scenario runs the daemon.
    const parts = readdirSync("src").filter((part) => !["api", "daemon"].includes(part));
    expect(files.map((path) => path.split("/")[1])).to.include.members(["contracts", ...parts]);
    expect(files.filter((path) => path.startsWith("test/e2e/"))).to.have.length(1);
    expect(files).to.deep.equal([...new Set(files)]);
  });

  it("stays within its budget of recorded processor time", () => {
    const durations = JSON.parse(readFileSync("test/durations.json", "utf8"));
    expect(durations, "run `.ci/run --next-landing`").to.include.all.keys(files);
    expect(files.reduce((sum, path) => sum + durations[path][1], 0)).to.be.at.most(BUDGET_SECONDS);
  });

  for (const [line, need] of [
    ['withTool("nginx", "a server", define);', "another program"],
    ['existsSync("/usr/include/mbedtls");', "another program"],
    ["await startLocalNode();", "anvil"],
    ['process.env["SWARMKEEP_VECTORS"];', "published vectors"],
    ['new URL("../../shared/vectors/bls", base);', "a folder beside the checkout"],
    ['readdirSync("/proc");', "/proc"],
    ['server.listen(0, "127.0.0.2");', "a second loopback address"],
    ['server.listen(0, "::1");', "a second loopback address"],
    ["process.getuid?.() === 0;", "a certain user"],
    ['process.platform === "linux";', "a certain platform"],
    ["this.skip();", "a condition"],
  ]) {
    it(`finds ${line} in a fixture of a fixture`, async () => {
      const folder = await folderWith({
        "some.test.ts": 'import { some } from "./near.js";\nserver.listen(0, "127.0.0.1");',
        "near.ts": 'import "./some.test.js";\nawait import("./deep/far.js");',
        "deep/far.ts": 'fork(new URL("child.mjs", import.meta.url));',
        "deep/child.mjs": `// ${line}\n${line}`,
      });
      const needs = machineNeeds(join(folder, "some.test.ts"));
      expect(needs).to.have.length(1);
      expect(needs[0]).to.contain(`depends on ${need}`).and.to.contain("deep/child.mjs:2");
    });
  }

  it("is refused before it starts if a file depends on the machine", async () => {
    const { status, stderr } = (await projectWith('it("reads", () => read("/proc/self/stat"));'))();
    expect(status).to.equal(2);
    expect(stderr).to.contain("test/chosen.test.ts depends on /proc");
  });

  it("runs without the user's programs, settings and home", async () => {
    const run = await projectWith(`
      import assert from "node:assert";
      import { readdirSync, writeFileSync } from "node:fs";
      import { homedir } from "node:os";
      it("is alone", () => {
        assert.deepEqual(readdirSync(process.env.PATH), []);
        assert.equal(process.env.SWARMKEEP_CONTEXT, undefined);
        writeFileSync(homedir() + "/written", "");
      });`);
    const { status, lines, cwd } = run();
    expect([status, lines.at(-1)], lines.join("\n")).to.deep.equal([0, "1 passed, 0 failed"]);
    expect(existsSync(join(cwd, "written"))).to.equal(false);
  });

  it("fails if a file throws while it loads", async () => {
    const { status, lines } = (await projectWith('it("passes", () => {}); throw Error("too early");'))();
    expect([status, lines.at(-1)]).to.deep.equal([1, "0 passed, 1 failed"]);
  });

  it("fails if a test excludes the others", async () => {
    const { status, stdout } = (await projectWith('it["only"]("is alone", () => {});'))();
    expect(status, stdout).to.equal(1);
  });

  it("fails if a test is skipped", async () => {
    const { status, lines } = (await projectWith('it("has no body");'))();
    expect([status, lines.at(-1)]).to.deep.equal([1, "0 passed, 1 failed"]);
    expect(lines).to.include("error: skipped, but in test/suite.txt: test/chosen.test.ts: has no body");
  });

  for (const call of ['spawnSync("absent")', 'execFile("absent", () => {})']) {
    it(`fails if a file looks for a program by ${call}`, async () => {
      const run = await projectWith(`import { execFile, spawnSync } from "node:child_process"; ${call};`);
      const { status, stdout } = run();
      expect(status).to.equal(1);
      expect(stdout).to.match(/may start absent at .*chosen\.test\.ts/);
    });
  }

  it("reports many failures on one screen, and all of them in a file", async () => {
    const run = await projectWith(
      'for (let i = 0; i < 30; i++) it("case " + i, () => { throw Error("wrong " + i); });',
    );
    const { status, lines, cwd } = run();
    expect([status, lines.at(-1)]).to.deep.equal([1, "0 passed, 30 failed"]);
    expect(lines).to.include.members(["failed: case 0", "  Error: wrong 0", "and 26 more"]);
    expect(lines.length).to.be.at.most(SCREEN_LINES);
    expect(readFileSync(join(cwd, "cache/test-failures.log"), "utf8")).to.contain("wrong 29");
  });

  it("does not limit the tests that are named by file or title", async () => {
    const run = await projectWith('it("fails", () => { throw Error(); });');
    for (const { status, stdout } of [run("test/other.test.ts"), run("--grep", "outside")]) {
      expect(status).to.equal(0);
      expect(stdout).to.contain("1 passing");
    }
    expect(run("--grep", "no such title").status).to.equal(1);
  });
});

describe("skipped tests in CI", () => {
  after(removeScratchFolders);

  async function totalsOf(code: string, folder: string): Promise<string | undefined> {
    const copies = ["test/allowed-skips.json", "test/vectors.ts"].map((path) => [path, readFileSync(path, "utf8")]);
    const files = { ...Object.fromEntries(copies), "test/part/some.test.ts": code };
    const run = await projectWith("", files, { SWARMKEEP_SKIPS: "fail", SWARMKEEP_VECTORS: folder });
    return run("part").lines.at(-1);
  }

  it("allows only the skips of published vectors if their folder is absent", async () => {
    const code = 'import { withVectors } from "../vectors.js"; withVectors("BLS", () => it("verifies", () => {}));';
    expect(await totalsOf(code, "")).to.equal("0 passed, 0 failed");
    expect(await totalsOf(`${code} it("has no body");`, "")).to.equal("0 passed, 1 failed");
  });

  it("refuses a skip of published vectors if their folder is present", async () => {
    const code = 'it("BLS: set SWARMKEEP_VECTORS to the folder of published vectors to run these");';
    expect(await totalsOf(code, await scratchFolder())).to.equal("0 passed, 1 failed");
  });
});

describe("npm test -- --days-ahead", () => {
  after(removeScratchFolders);

  it("sets the clock of child processes ahead, in the suite and for named files", async function () {
    if (!canShiftClock()) this.skip();
    // Node's diagnostic report reads the clock in C, as TLS does.
    const run = await projectWith(`
      import assert from "node:assert";
      import { execFileSync } from "node:child_process";
      it("is ahead", () => {
        const words = ["--report-exclude-network", "-p", "process.report.getReport().header.dumpEventTimeStamp"];
        for (const time of [Date.now(), Number(execFileSync(process.execPath, words))]) {
          assert.equal(Math.round((time - ${Date.now()}) / 86_400_000), 730);
        }
      });`);
    for (const files of [[], ["test/chosen.test.ts"]]) {
      const { status, stdout } = run("--days-ahead", "730", ...files);
      expect(status, stdout).to.equal(0);
    }
  });

  it("refuses a value that is not a number of days", async () => {
    const { status, stderr } = (await projectWith(""))("--days-ahead", "2y");
    expect(status).to.equal(2);
    expect(stderr).to.contain("such as 730, not 2y");
  });
});
