/** Small projects with the real runner of tests. */
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { cp, mkdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";

import { scratchFolder } from "./base/runtime/scratch.js";

const OWN_VARIABLES = { SWARMKEEP_CONTEXT: "mine", SWARMKEEP_LONG_RUN: "", SWARMKEEP_SEED: undefined };

export async function folderWith(files: Record<string, string>): Promise<string> {
  const folder = await scratchFolder();
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), text);
  }
  return folder;
}

/** Creates a project with the real runner, whose suite is one file with `code`, and returns a function that runs it. */
export async function projectWith(
  code: string,
  files: Record<string, string> = {},
  variables: Record<string, string> = {},
) {
  const cwd = await folderWith({
    "package.json": '{ "type": "module" }',
    "scripts/tooling/contracts.mjs": "",
    "test/suite.txt": "# A comment\n\ntest/chosen.test.ts\n",
    "test/chosen.test.ts": code,
    "test/other.test.ts": 'it("is outside the suite", () => {});',
    "test/durations.json": "{}",
    "test/needs.json": "{}",
    "test/allowed-skips.json": '[{ "file": "test/chosen.test.ts", "title": "", "reason": "only in test:all" }]',
    ...files,
  });
  const scripts = readdirSync("scripts/tooling").filter((name) => /\.[cm]js$/.test(name));
  const hooks = ["only-node", "property-seed", "exit-check"].map((name) => `test/${name}.ts`);
  for (const path of [...scripts.map((name) => `scripts/tooling/${name}`), ...hooks, "test/cached-scrypt.cjs"]) {
    await cp(path, join(cwd, path), { force: false });
  }
  await symlink(resolve("node_modules"), join(cwd, "node_modules"));
  const run = (...words: string[]) => {
    const env = { ...process.env, ...OWN_VARIABLES, HOME: cwd, ...variables };
    const ended = spawnSync(process.execPath, ["scripts/tooling/test.mjs", ...words], { cwd, env, encoding: "utf8" });
    return { ...ended, cwd, lines: ended.stdout.trimEnd().split("\n") };
  };
  return Object.assign(run, { cwd });
}
