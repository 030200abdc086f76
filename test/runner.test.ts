/** The scripts that choose, watch and report runs of tests. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";

import { expect } from "chai";

// @ts-expect-error scripts have no types
import { runJobs } from "../scripts/tooling/job-pool.mjs";
// @ts-expect-error scripts have no types
import { batchesOf, shardFiles, unexpectedSkips } from "../scripts/tooling/test-plan.mjs";
// @ts-expect-error scripts have no types
import { runWatched } from "../scripts/tooling/watched-process.mjs";
import { removeScratchFolders, scratchFolder } from "./base/runtime/scratch.js";

const node = (code: string, silenceSeconds = 60): Promise<{ ok: boolean; text: string }> =>
  runWatched(process.execPath, ["--no-warnings", "--input-type=module", "-e", code], { silenceSeconds });

/** Runs `code` as the tests of a run with the exit check. */
const checked = (code: string) =>
  node(`
    process.env.SWARMKEEP_EXIT_GRACE_SECONDS = "0.2";
    globalThis.after = (_title, hook) => hook();
    ${code}
    await import(${JSON.stringify(new URL("exit-check.ts", import.meta.url).href)});`);

describe("the runner of tests", () => {
  it("kills a process that prints nothing", async () => {
    const { ok, text } = await node("for (;;);", 0.2);
    expect(ok).to.equal(false);
    expect(text).to.contain("printed nothing for 0.2 s");
  });

  it("fails a run that leaves a server open, and names it", async () => {
    const { ok, text } = await checked(`(await import("node:net")).createServer().listen(0, "127.0.0.1");`);
    expect(ok).to.equal(false);
    expect(text).to.contain("TCPServerWrap").and.to.contain('"type":"tcp"');
  });

  it("passes a run that leaves nothing open", async () => {
    expect(await checked(`console.log("done");`)).to.include({ ok: true, text: "done\n" });
  });
});

describe("the pool of jobs", () => {
  /** Runs jobs on two cores. @returns a function that ends a job, and returns those that have started since its last call */
  function poolOf(needs: Record<string, number>): (ended?: string) => Promise<string[]> {
    const started: string[] = [];
    const ends = new Map<string, (value?: unknown) => void>();
    const jobs = Object.entries(needs).map(([name, cores]) => ({
      cores,
      run: () => new Promise((resolve) => void (started.push(name), ends.set(name, resolve))),
    }));
    void runJobs(jobs, 2, () => undefined);
    return async (ended = "") => {
      ends.get(ended)?.();
      await setImmediate();
      return started.splice(0);
    };
  }

  it("a scenario has one core to itself, and two other processes share the second", async () => {
    const startedAfter = poolOf({ a: 0.5, b: 0.5, c: 0.5, first: 1, second: 1, third: 1 });
    expect(await startedAfter()).to.deep.equal(["first", "a", "b"]);
    expect(await startedAfter("first")).to.deep.equal(["second"]);
    expect(await startedAfter("a")).to.deep.equal(["c"]);
    expect(await startedAfter("b"), "half a core is free").to.deep.equal([]);
    expect(await startedAfter("c")).to.deep.equal(["third"]);
  });

  it("scenarios leave half of the cores to other processes that wait, which get all once no scenario is left", async () => {
    const startedAfter = poolOf({ a: 0.5, b: 0.5, c: 0.5, d: 0.5, e: 0.5, scenario: 1 });
    expect(await startedAfter()).to.deep.equal(["scenario", "a", "b"]);
    expect(await startedAfter("scenario")).to.deep.equal(["c", "d"]);
  });

  it("a job that needs all cores runs first, and beside no other", async () => {
    const startedAfter = poolOf({ other: 0.5, scenario: 1, campaign: 2, stored: 2 });
    expect(await startedAfter()).to.deep.equal(["campaign"]);
    expect(await startedAfter("campaign")).to.deep.equal(["stored"]);
    expect(await startedAfter("stored")).to.deep.equal(["scenario", "other"]);
  });
});

describe("the plan of a run", () => {
  after(removeScratchFolders);

  const durations = { "test/a": [90, 2], "test/b": [12, 11], "test/c": [50, 10], "test/e2e/slow.test.ts": [40, 1] };
  const files = [...Object.keys(durations), "test/e2e/up.test.ts", "test/new"];

  it("gives each file to one shard, and each shard about the same time", () => {
    expect(shardFiles(files, durations, 1, 2)).to.deep.equal(["test/a", "test/b"]);
    for (const count of [1, 2, 3, 9]) {
      const shards = Array.from({ length: count }, (_, i) => shardFiles(files, durations, i + 1, count));
      expect(shards.flat()).to.have.members(files);
    }
  });

  it("a file that needs a core gets its own process, unless it shares a mesh", () => {
    const shared = ["test/e2e/one.test.ts", "test/e2e/two.test.ts#promises"];
    const declared = {
      "test/b": { cores: 1 },
      "test/e2e/one.test.ts": { mesh: "four" },
      "test/e2e/two.test.ts": { mesh: "four" },
    };
    const names = ["test/b", "test/new", "test/e2e/slow.test.ts", "test/e2e/up.test.ts", ...shared];
    expect(batchesOf(names, durations, declared, 4)).to.deep.equal([
      ["test/e2e/slow.test.ts"],
      ["test/b"],
      shared,
      ["test/e2e/up.test.ts"],
      ["test/new"],
    ]);
  });

  it("gives neighbours one process, the first for 400 s at most and the last ones for 30 s", () => {
    const many = Array.from({ length: 200 }, (_, i) => `test/${i}`);
    const batches = batchesOf(many, Object.fromEntries(many.map((path) => [path, [10, 1]])), {}, 2);
    expect(batches.flat()).to.deep.equal(many);
    expect(batches.map((batch: string[]) => batch.length)).to.deep.equal([40, 40, 40, 26, 18, 12, 8, 5, 3, 3, 3, 2]);
  });

  it("finds tests that are skipped in any way, unless a list names them with a reason", async () => {
    const folder = await scratchFolder();
    const [file, path] = [join(folder, "some.test.mjs"), join(folder, "report.json")];
    await writeFile(
      file,
      `it("runs", () => {});
      it.skip("by its definition");
      it("by itself", function () { this.skip(); });
      describe("by", () => {
        before(function () { this.skip(); });
        describe("an outer", () => it("hook", () => {}));
      });`,
    );
    const words = ["scripts/tooling/mocha.mjs", file, `--report=${path}`];
    await runWatched(process.execPath, words, { silenceSeconds: 60, env: {} });
    const results = JSON.parse(await readFile(path, "utf8"));
    expect(results).to.have.all.keys(file);
    const skipped = results[file].skipped.map((title: string) => ({ file, title }));
    const allowed = [
      { file, title: "definition", reason: "it takes hours" },
      { file, title: "itself" },
      { file: "test/other", title: "hook", reason: "it takes hours" },
    ];
    const titles = unexpectedSkips(skipped, allowed).map(({ title }: { title: string }) => title);
    expect(titles).to.deep.equal(["by itself", "by an outer hook"]);
  });
});
