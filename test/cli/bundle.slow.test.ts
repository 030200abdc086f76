/** The bundled program loads few files, has readable stack traces, and runs on a device that has few packages. */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { run } from "../tools.js";
import { swarmkeep } from "./command-line.js";

const LIST_FILES = `import { registerHooks } from "node:module";
  registerHooks({ load: (url, context, next) => (console.error(url), next(url, context)) });`;

describe("the bundled program", () => {
  after(removeScratchFolders);

  for (const [words, most] of [
    ["device show", 25],
    ["mesh status", 100],
  ] as const) {
    it(`loads at most ${most} files for ${words}`, async () => {
      const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(LIST_FILES)}`;
      const { code, stderr } = await swarmkeep([...words.split(" "), "--help"], { NODE_OPTIONS });
      expect(code, stderr).to.equal(0);
      expect(stderr.match(/^file:/gm)).to.have.length.within(2, most);
    });
  }

  it("has stack traces that name the function, and lead to its source file", async () => {
    const { stderr } = await swarmkeep(["cert", "show", join(await scratchFolder(), "absent")], {
      SWARMKEEP_DEBUG: "1",
    });
    const [, name, url = "", line] =
      /^ +at (\w{4,}) \((file:.*\/program\/.*):(\d+):\d+\)/m.exec(stderr) ?? expect.fail(stderr);
    const above = readFileSync(fileURLToPath(url), "utf8").split("\n").slice(0, Number(line));
    const source = above.findLast((one) => one.startsWith("// "))?.split(" ")[1] ?? "";
    expect(source).to.match(/^src\/.*\.ts$/);
    expect(readFileSync(source, "utf8")).to.match(new RegExp(`(function|const) ${name}\\b`));
  });

  it("serves swarmkeep/local past other loaders, with the error class of the other libraries", async () => {
    const script = `${LIST_FILES}
      const { openLocalMesh } = await import("swarmkeep/local");
      const { SwarmkeepError } = await import("./dist/src/base/statements/errors.js");
      const error = await openLocalMesh(${JSON.stringify(await scratchFolder())}).catch((error) => error);
      console.log(error instanceof SwarmkeepError, error.code);`;
    const { stdout, stderr } = await run(process.execPath, ["--input-type=module", "--eval", script]);
    expect(stdout, stderr).to.equal("true mesh-not-running\n");
    expect(stderr).not.to.contain("/dist/src/program/");
    expect(stderr.match(/^file:.*\/dist\//gm)).to.have.length.within(2, 30);
  });

  it("loads a device's commands without blst and the optional packages, and refuses those of servers", async () => {
    const folder = await scratchFolder();
    for (const path of ["package.json", "dist/src/cli", "dist/src/program", "dist/src/base/statements/errors.js"])
      cpSync(path, join(folder, path), { recursive: true });
    const helpOf = (group: string) => run(process.execPath, [join(folder, "dist/src/cli/main.js"), group, "--help"]);
    for (const group of ["device", "cert", "message", "drl", "anonymous", "context"])
      expect(await helpOf(group), group).to.include({ code: 0, stderr: "" });
    for (const group of ["mesh", "fleet"]) expect((await helpOf(group)).stderr).to.contain("(package-missing)");
  });
});
