/** The gate of `.ci/run` gives each slow file its turn, and ends at the first failure. */
import { execFileSync } from "node:child_process";
import { appendFileSync, chmodSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders } from "./base/runtime/scratch.js";
import { folderWith, projectWith } from "./runner-project.js";

/** Returns a test that notes its title and its seed in the file `ran`. */
const noting = (title: string): string =>
  `it("${title}", () => process.getBuiltinModule("fs").appendFileSync("ran", "${title} " + process.env.SWARMKEEP_SEED + "\\n"));`;

/** Creates a repository with the slow files a to e, one in each turn, of which e has a test of a promise. */
async function gateWith(more: Record<string, string> = {}) {
  const programs = await folderWith({ hardhat: "#!/bin/sh\necho 1 passing\n" });
  chmodSync(join(programs, "hardhat"), 0o755);
  const slow = [..."abcde"];
  const files = {
    ...Object.fromEntries(slow.map((name) => [`test/${name}.test.ts`, noting(name)])),
    "test/e.test.ts": noting("e") + noting("promise (of 4)"),
    "test/promise-tests.md": "- `test/e.test.ts`\n  - promise (of ${n})\n",
    "test/turns.json": JSON.stringify({ landing: 0, always: {}, turns: slow.map((name) => [`test/${name}.test.ts`]) }),
    ...more,
  };
  const names = [...Object.keys(files), "test/chosen.test.ts", "test/other.test.ts", "test/e.test.ts#promises"];
  const durations = Object.fromEntries(names.filter((name) => name.includes(".test.")).map((name) => [name, [1, 1]]));
  const run = await projectWith(
    noting("quick"),
    { ...files, "test/durations.json": JSON.stringify(durations) },
    {
      PATH: programs + delimiter + process.env["PATH"],
      SWARMKEEP_SEED: "77",
    },
  );
  const at = (path: string): string => join(run.cwd, path);
  const git = (words: string) =>
    execFileSync("git", `-c user.name=a -c user.email=a@example.com -c commit.gpgsign=false ${words}`.split(" "), {
      cwd: run.cwd,
    });
  const commit = (): void => ["add test scripts", "commit -qm change --allow-empty"].forEach(git);
  /** Lands the present files, and begins the next change. */
  const land = (): void => {
    commit();
    git("update-ref refs/remotes/origin/main HEAD");
    commit();
  };
  const ran = (...words: string[]) => {
    writeFileSync(at("ran"), "");
    return { ...run(...words), titles: readFileSync(at("ran"), "utf8").split("\n").slice(0, -1) };
  };
  git("init -q -b main");
  land();
  run("--next-landing");
  return { ran, land, at };
}

describe("a run of the gate", () => {
  after(removeScratchFolders);

  it("five landings run each slow file once, and always the quick files and promises, with one seed", async () => {
    const { ran, land } = await gateWith();
    for (const [i, name] of [..."abcdea"].entries()) {
      const { titles, lines } = ran("--gate");
      expect(titles).to.have.members([name, "quick", "promise (of 4)"].map((title) => `${title} 1`));
      expect(lines.slice(-7)).to.include(`  until landing ${i + 2}: ${"bcdeab"[i]}`);
      // The first turn also has the test in Solidity.
      expect(lines.at(-1)).to.equal(`${name === "a" ? 5 : 4} passed, 0 failed`);
      land();
      ran("--next-landing");
    }
  });

  it("runs the tests in Solidity outside their turn once a contract changes", async () => {
    const { ran, land, at } = await gateWith();
    land();
    ran("--next-landing");
    expect(ran("--gate").stdout).to.contain("the tests in Solidity wait for turn 1");
    writeFileSync(at("test/New.sol"), "");
    expect(ran("--gate").stdout).to.match(/passed in \d+ s: tests in Solidity/);
  });

  it("the gate lists the programs that its files and their fixtures check for, and runs no test for that", async () => {
    const { ran } = await gateWith({
      "test/a.test.ts": `import "./engines.js"; () => with${"Tool"}("pebble", "orders", define); ${noting("a")}`,
      "test/engines.ts": `() => skip${"Without"}(this, "geth", "cometbft");`,
      "test/b.test.ts": `() => with${"Tool"}("step-ca", "moves", define);`,
    });
    expect(ran("--programs", "--gate")).to.deep.include({ lines: ["cometbft", "geth", "pebble"], titles: [] });
    expect(ran("--programs", "--all").lines).to.include("step-ca");
  });

  it("refuses a change that would repeat the turn of the last landing", async () => {
    const { ran, land } = await gateWith();
    land();
    expect(ran("--gate")).to.include({ status: 2 }).and.to.have.property("stderr").that.contains("--next-landing");
    for (let i = 0; i < 2; i++) expect(ran("--next-landing").stdout).to.contain("Landing 2 begins");
  });

  it("one command times the new and changed files of a landing, and gives a slow one a turn", async () => {
    const { ran, at } = await gateWith();
    const read = (name: string) => JSON.parse(readFileSync(at(`test/${name}.json`), "utf8"));
    // The runner takes its times from this clock.
    const slow = "after(() => { const real = process.uptime; process.uptime = () => real() + 60; });";
    writeFileSync(at("test/new.test.ts"), `describe("new", () => { ${noting("new")} ${noting("cited")} ${slow} });`);
    appendFileSync(at("test/promise-tests.md"), "- `test/new.test.ts`\n  - cited\n");
    appendFileSync(at("test/c.test.ts"), "\n");
    const { titles, status } = ran("--next-landing");
    expect([status, titles]).to.deep.equal([0, ["c 1", "new 1", "cited 1", "cited 1"]]);
    expect(read("turns").turns.flat()).to.include("test/new.test.ts");
    expect(read("durations")).to.include.keys("test/new.test.ts", "test/new.test.ts#promises");
    expect(read("durations")["test/a.test.ts"]).to.deep.equal([1, 1]);

    appendFileSync(at("test/c.test.ts"), 'it("breaks", () => { throw Error(); });');
    expect(ran("--next-landing")).to.include({ status: 1 }).and.to.have.property("stdout").not.to.contain("Commit");
  });

  it("the command of a landing checks the schedule after it has timed the other files", async () => {
    const check = `import { readFileSync } from "node:fs";
      it("finds the duration", () => { if (!readFileSync("test/durations.json").includes("new.test")) throw Error(); });`;
    const { ran, at } = await gateWith({ "test/turns.test.ts": check });
    expect(ran("--next-landing")).to.include({ status: 1 }).and.to.have.property("stdout").not.to.contain("Commit");

    writeFileSync(at("test/new.test.ts"), noting("new"));
    appendFileSync(at("test/turns.test.ts"), noting("check"));
    expect(ran("--next-landing")).to.deep.include({ status: 0, titles: ["new 1", "check 1"] });
  });

  it("the command of a landing times no file while the check of the declared needs fails", async () => {
    const { ran, at } = await gateWith({ "test/needs.test.ts": 'it("refuses", () => { throw Error(); });' });
    writeFileSync(at("test/new.test.ts"), noting("new"));
    expect(ran("--next-landing")).to.deep.include({ status: 1, titles: [] });
  });

  it("a file keeps its duration if one of its tests lacks a program", async () => {
    const { ran, at } = await gateWith();
    appendFileSync(at("test/c.test.ts"), 'it.skip("install geth");');
    expect(ran("--next-landing").status).to.equal(1);
    ran("--record", "test/c.test.ts");
    expect(JSON.parse(readFileSync(at("test/durations.json"), "utf8"))["test/c.test.ts"]).to.deep.equal([1, 1]);
  });

  it("runs changed files first, also outside their turn, and counts them once", async () => {
    const { ran, at } = await gateWith();
    appendFileSync(at("test/c.test.ts"), "\n");
    writeFileSync(at("test/new.test.ts"), noting("new"));
    expect(ran("--changed").titles).to.have.members(["c 1", "new 1"]);
    const { titles, lines } = ran("--gate", "--rest");
    expect(titles).to.have.members(["a 1", "quick 1", "promise (of 4) 1"]);
    expect(lines.at(-1)).to.equal("7 passed, 0 failed");
  });

  it("fails if a cited test of a promise is missing, or if a process exits before its end", async () => {
    for (const code of [noting("renamed"), 'it("promise (of 4)", () => process.exit(0));']) {
      const { status, lines } = (await gateWith({ "test/e.test.ts": code })).ran("--gate");
      expect(status).to.equal(1);
      expect(lines.at(-1)).not.to.contain(" 0 failed");
    }
  });

  it("prints the first failure at once, ends the other processes, and repeats only that file with its seed", async () => {
    // The failing file's hook ends only when the scenario's process has been ended.
    const { ran, at } = await gateWith({
      "test/e2e/endless.test.ts": `import { createServer } from "node:net";
        it("never ends", () => new Promise(() => createServer().listen("socket")));`,
      "test/broken.test.ts": `import { existsSync } from "node:fs"; import { once } from "node:events"; import { connect } from "node:net";
        let closed;
        ${noting("broken")}
        it("breaks", async () => {
          if (existsSync("mended")) return;
          while (!existsSync("socket")) await new Promise((resolve) => setTimeout(resolve, 20));
          closed = once(connect("socket").resume(), "close").catch(() => {});
          throw Error("the cause");
        });
        after(() => closed);`,
    });
    const first = ran("--gate", "--bail");
    expect(first.status).to.equal(1);
    expect(first.stdout).to.contain("FAILED: test/broken.test.ts: breaks\nError: the cause");
    expect(first.titles).to.deep.equal(["a 1", "broken 1"]);
    expect(first.lines.at(-1)).to.match(/ 1 failed$/);

    writeFileSync(at("mended"), "");
    expect(ran("--failed")).to.deep.include({ status: 0, titles: ["broken 1"] });
    expect(ran("--failed").stderr).to.contain("no test has failed");
    rmSync(at("test/e2e"), { recursive: true });
    expect(ran("--gate", "--rest").titles).to.have.members(["quick 1", "promise (of 4) 1"]);
  });

  it("records the processor time of a child process that still runs for the file that has used it", async function () {
    if (!existsSync("/proc")) this.skip();
    const busy = "while (process.cpuUsage().user < 1e6); console.log(); process.stdin.resume()";
    const { ran, at } = await gateWith({
      "test/a.test.ts": `import { spawn } from "node:child_process"; import { once } from "node:events";
        let child;
        it("computes", () => once((child = spawn(process.execPath, ["-e", "${busy}"])).stdout, "data"));
        after(() => child.kill());`,
    });
    ran("--record", "test/a.test.ts", "test/b.test.ts");
    const durations = JSON.parse(readFileSync(at("test/durations.json"), "utf8"));
    expect(durations["test/a.test.ts"][1] - durations["test/b.test.ts"][1]).to.be.above(0.7);
  });
});

describe("wrong input to the runner", () => {
  after(removeScratchFolders);

  it("the runner refuses a seed that is not a number", async () => {
    const { status, stderr } = (await projectWith("", {}, { SWARMKEEP_SEED: "abc" }))();
    expect(status).to.equal(2);
    expect(stderr).to.contain('such as 2, not "abc"');
  });

  it("the runner names a file of settings that is not JSON", async () => {
    const { status, stderr } = (await projectWith("", { "test/needs.json": '{ "cores": all }' }))();
    expect(status).to.equal(1);
    expect(stderr).to.contain("test/needs.json is not valid JSON");
  });
});

describe("the long run", () => {
  after(removeScratchFolders);

  it("only the long run draws a new seed for the properties, and prints it", async () => {
    const code =
      'import * as fc from "fast-check"; it("has a seed", () => console.log("seed=" + fc.readConfigureGlobal().seed));';
    const seedsOf = async (variables: Record<string, string>): Promise<string[]> => {
      const run = await projectWith("", { "test/part/some.test.ts": code }, variables);
      return ["part", "test/part/some.test.ts"].map((word) => {
        const { stdout } = run(word);
        const seed = /seed=(\d+)/.exec(stdout)?.[1] ?? expect.fail(stdout);
        expect(stdout.includes(`has the seed ${seed};`)).to.equal("SWARMKEEP_LONG_RUN" in variables);
        return seed;
      });
    };
    expect(await seedsOf({})).to.deep.equal(["1", "1"]);
    expect(new Set(["1", ...(await seedsOf({ SWARMKEEP_LONG_RUN: "1" }))]).size).to.equal(3);
    expect(await seedsOf({ SWARMKEEP_LONG_RUN: "1", SWARMKEEP_SEED: "7" })).to.deep.equal(["7", "7"]);
  });

  it("has none of the substitutes for cryptography that other runs have", async () => {
    const files = {
      "test/fast-cryptography.ts":
        'export const startFastCryptography = () => console.log("substitute"), endFastCryptography = () => {};',
      "test/part/some.test.ts": 'describe("a part", () => it("reports", () => console.log(process.env.NODE_OPTIONS)));',
    };
    const outputOf = async (SWARMKEEP_LONG_RUN: string) =>
      (await projectWith("", files, { SWARMKEEP_LONG_RUN, NODE_OPTIONS: "" }))("part").stdout;
    expect(await outputOf(""))
      .to.contain("substitute")
      .and.contain("cached-scrypt");
    expect(await outputOf("1"))
      .to.contain("1 passed")
      .and.not.match(/substitute|cached-scrypt/);
  });
});
