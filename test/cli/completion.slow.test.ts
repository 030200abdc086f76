/** Completion and manual pages, judged by the real shells and formatters. */
import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { commandsFrom } from "../../src/cli/help/help.js";
import { wholeProgram } from "../../src/cli/program.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { run, withTool } from "../tools.js";
import { expectSentence } from "./command-line.js";
import { swarmkeepInProcess } from "./in-process.js";

/** Lines before and after the key Tab, in a folder with `mesh.json` and `messages/`. */
const COMPLETED: readonly (readonly [typed: string, completed: string])[] = [
  ["valid", "validator"],
  ["mesh issuer rev", "mesh issuer revoke"],
  ["--data mesh fle", "--data mesh fleet"],
  ["mesh --json dep", "mesh --json deploy"],
  ["mesh deploy --chain-", "mesh deploy --chain-id"],
  ["device show --passp", "device show --passphrase-file"],
  ["mesh status --mesh mesh.", "mesh status --mesh mesh.json"],
  ["mesh status --mesh=mesh.", "mesh status --mesh=mesh.json"],
  ["device show --data mes", "device show --data messages"],
  ["cert show mesh.", "cert show mesh.json"],
  ["fleet append lamps --fleet mesh.", "fleet append lamps --fleet mesh."],
  ["coap run --issuer p", "coap run --issuer p256"],
  ["device show --context pl", "device show --context plant"],
  ["completion z", "completion zsh"],
];

/**
 * Types each line with a Tab into an interactive shell at a pseudo-terminal of zsh's module zpty. The function
 * `swarmkeep` prints the completed words.
 */
const TYPIST = String.raw`
zmodload zsh/zpty
zpty shell "$1"
zpty -w shell "$2; swarmkeep() { echo \"<\"\"got \$*>\"; }; swarmkeep ready"
zpty -r shell said '*<got ready>*'
for line in "$@[3,-1]"; do
  zpty -w shell "swarmkeep $line"$'\t'
  zpty -r shell said '*<got *>*'
  print -r -- "$said" | grep -ao '<got [^>]*>'
done
zpty -d shell`;

const SECONDS = 300;

describe("completion and manual pages", () => {
  let folder: string;

  before(async () => {
    folder = await scratchFolder();
    await mkdir(join(folder, "messages"));
    await writeFile(join(folder, "mesh.json"), "");
    await mkdir(join(folder, ".swarmkeep", "contexts"), { recursive: true });
    // Only the first is the name of a context.
    for (const name of ["plant", "pl;echo", "pl$(echo)", "pl x"]) {
      await writeFile(join(folder, ".swarmkeep", "contexts", `${name}.json`), "{}");
    }
    await mkdir(join(folder, "scripts"));
    for (const [shell, name] of Object.entries({ bash: "bash", zsh: "_swarmkeep", fish: "fish" })) {
      await writeFile(join(folder, "scripts", name), (await swarmkeepInProcess(["completion", shell])).stdout);
    }
  });
  after(removeScratchFolders);

  const inFolder = (...words: string[]) =>
    run(
      "env",
      ["-i", "-C", folder, `HOME=${folder}`, `PATH=${process.env["PATH"]}`, "TERM=vt100", ...words],
      "",
      SECONDS,
    );
  const expected = COMPLETED.map(([, completed]) => completed);

  withTool("zsh", "completion in bash and zsh", () => {
    const shells = {
      bash: ["bash --norc --noprofile", "source scripts/bash"],
      "zsh, from fpath": ["zsh -f", "fpath=($PWD/scripts $fpath); autoload compinit; compinit -u -D"],
      "zsh, by source": ["zsh -f", "autoload compinit; compinit -u -D; source scripts/_swarmkeep"],
    };
    for (const [name, words] of Object.entries(shells)) {
      it(`completes in ${name}`, async () => {
        const { stdout } = await inFolder(
          "zsh",
          "-fc",
          TYPIST,
          "typist",
          ...words,
          ...COMPLETED.map(([typed]) => typed),
        );
        expect([...stdout.matchAll(/<got (.*?)[=/]?>/g)].map(([, line]) => line)).to.deep.equal(expected);
      });
    }
  });

  withTool("fish", "completion in fish", () => {
    it("completes in fish", async () => {
      const script = 'source scripts/fish; for line in $argv; echo (complete -C "swarmkeep $line")[1]; end';
      const lines = COMPLETED.map(([typed]) => typed);
      const { stdout, stderr } = await inFolder("fish", "--no-config", "-c", script, "--", ...lines);
      expect(stderr).to.equal("");
      const offers = stdout.split("\n").map((line) => line.replace(/\/?(\t.*)?$/, ""));
      expect(lines.map((line, i) => line.replace(/\S+$/, (word) => offers[i] || word))).to.deep.equal(expected);
    });
  });

  it("names the shells if another one is asked for", async () => {
    const outcome = await swarmkeepInProcess(["completion", "csh"]);
    expectSentence(outcome, "usage", "invalid-argument");
    expect(outcome.stderr).to.contain("bash, zsh, fish");
  });

  withTool("mandoc", "manual pages", () => {
    it("has a page for each command, which mandoc formats without a warning", async () => {
      const out = join(folder, "pages", "man1");
      expect(await swarmkeepInProcess(["man", "--out", out])).to.include({ code: 0 });
      const pages = (await readdir(out)).map((name) => join(out, name));
      expect(pages).to.have.length(commandsFrom(await wholeProgram()).length);
      expect(await run("mandoc", ["-Tlint", "-Wwarning", ...pages], "", SECONDS)).to.include({ code: 0, stdout: "" });
      const { stdout } = await run("mandoc", ["-Tascii", join(out, "swarmkeep-mesh-deploy.1")], "", SECONDS);
      // Bold type is each letter, a backspace, and the letter again.
      const text = stdout.split("\b").reduce((all, part) => all.slice(0, -1) + part);
      expect(text).to.match(/--chain-id <number>\s+id of the endpoints' chain \(required\)/);
      expect(text).to.match(/^EXAMPLES\n +swarmkeep mesh deploy --rpc /m);
    });
  });
});
