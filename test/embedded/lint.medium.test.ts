/** Clang's formatter, its warnings and clang-tidy, on all C files in embedded/. */
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";

import { expect } from "chai";

import { CHECKOUT, filesIn, output, write } from "../../scripts/tooling/packages/files.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { IS_LONG_RUN } from "../long-run.js";
import { run, withTool } from "../tools.js";

const FILES = filesIn(join(CHECKOUT, "embedded"))
  .filter((file) => /\.[ch]$/.test(file) && !file.startsWith("vendor/"))
  .map((file) => `embedded/${file}`);

/** The projects of CMake, with the flags that Clang needs beyond theirs. A file is checked in the first that has it. */
const PROJECTS: Readonly<Record<string, string>> = {
  embedded: "",
  "embedded/sample": "--target=arm-none-eabi -isystem /usr/include/newlib -Qunused-arguments",
};

/** The deep analysis takes several times as long. */
const DEPTH = ["-Xclang", "-analyzer-config", "-Xclang", `mode=${IS_LONG_RUN ? "deep" : "shallow"}`];

interface CompileCommand {
  readonly file: string;
  readonly command: string;
}

describe("the C files for small devices", function () {
  this.timeout(1_200_000);

  after(removeScratchFolders);

  withTool("clang-format-22", "their format", () => {
    it("have the format of clang-format", async () => {
      const { code, stderr } = await run("clang-format-22", ["--dry-run", "-Werror", ...FILES]);
      expect(code, `Run clang-format-22 -i on these files:\n${stderr}`).to.equal(0);
    });
  });

  withTool("clang-tidy-22", "their analysis", () => {
    it("get no warning from Clang or clang-tidy", async () => {
      const [folder, commands] = [await scratchFolder(), new Map<string, CompileCommand>()];
      for (const [project, flags] of Object.entries(PROJECTS)) {
        const build = join(folder, project);
        output("cmake", ["-S", project, "-B", build, "-DSWARMKEEP_TESTS=ON", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON"]);
        for (const one of JSON.parse(readFileSync(join(build, "compile_commands.json"), "utf8")) as CompileCommand[]) {
          const file = relative(CHECKOUT, one.file);
          if (!commands.has(file)) commands.set(file, { ...one, command: `${one.command} ${flags}` });
        }
      }
      const sources = FILES.filter((file) => file.endsWith(".c"));
      expect(
        sources.filter((file) => !commands.has(file)),
        "files that no project compiles",
      ).to.deep.equal([]);

      write(join(folder, "compile_commands.json"), JSON.stringify([...commands.values()]));
      const options = ["--quiet", "-p", folder, ...DEPTH.map((flag) => `--extra-arg=${flag}`)];
      const { code, stdout } = await run("clang-tidy-22", [...options, ...sources], "", 600);
      expect(code, stdout).to.equal(0);
    });
  });
});
