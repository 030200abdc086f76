import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";

import { expect } from "chai";

import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { shellWord } from "../../src/base/statements/shell.js";
import { typedPassphrase } from "../../src/terminal/typed-passphrase.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { withTool } from "../tools.js";
import { MAIN, expectSentence, swarmkeep } from "./command-line.js";
import { expectNoSecret } from "../secrets.js";

describe("a passphrase at a terminal", () => {
  after(removeScratchFolders);

  async function typed(keys: string, isNew: boolean): Promise<readonly [outcome: unknown, shown: string]> {
    let shown = "";
    const input = new PassThrough();
    const asked = typedPassphrase("f", isNew, { input, write: (text) => (shown += text) });
    input.write(keys);
    return [await asked.catch((error: unknown) => (error as { code: string }).code), shown];
  }

  it("is asked for once, and a new one twice, also if both are typed ahead", async () => {
    expect(await typed("sésame\r", false)).to.deep.equal(["sésame", "Passphrase for f: \n"]);
    expect(await typed("one\rone\r", true)).to.deep.equal(["one", "New passphrase for f: \nRepeat it: \n"]);
  });

  it("is refused if its repetition differs, or if the question is cancelled", async () => {
    expect((await typed("one\rtwo\r", true))[0]).to.equal("passphrase-differs");
    for (const keys of ["\u0004", "on\u0003", "one\r\u0003"]) {
      expect((await typed(keys, true))[0]).to.equal("passphrase-cancelled");
    }
  });

  it("is not asked for without a terminal", async () => {
    const folder = join(await scratchFolder(), "keys");
    expectSentence(await swarmkeep(["keys", "init", "--data", folder], {}), "usage", "passphrase-missing");
  });

  withTool("script", "a real terminal", () => {
    /** Runs the program at a pseudo-terminal, and types each answer after its question. */
    async function atTerminal(words: readonly string[], answers: readonly string[], variables = {}) {
      const line = [process.execPath, MAIN, ...words].map(shellWord).join(" ");
      const env = { PATH: process.env["PATH"], TERM: "xterm", ...variables };
      const child = spawn("script", ["-qec", line, "/dev/null"], { env, stdio: ["pipe", "pipe", "inherit"] });
      let [shown, asked] = ["", 0];
      child.stdout.setEncoding("utf8").on("data", (text: string) => {
        shown += text;
        const questions = shown.match(/[Pp]assphrase for \S+: |Repeat it: /g)?.length ?? 0;
        while (asked < questions) child.stdin.write(answers[asked++] ?? "\u0003");
      });
      const [code] = (await once(child, "close")) as [number];
      return { code, shown, asked };
    }

    it("seals a new folder and opens it, without echo, and only if no passphrase is given", async () => {
      const folder = join(await scratchFolder(), "keys");
      const init = ["keys", "init", "--fast-keystore", "--data", folder];
      expect(await atTerminal(init, ["sesame\r", "sesam\r"])).to.include({ code: 2, asked: 2 });
      expect(existsSync(folder)).to.equal(false);
      const made = await atTerminal(init, ["sesamx\u007fe\r", "sesame\r"]);
      expect(made, made.shown).to.include({ code: 0, asked: 2 });
      expectNoSecret(made.shown, ["sesam"]);
      expect(await atTerminal(init, ["sesame\r"])).to.include({ code: 0, asked: 1 });
      expect(await atTerminal(init, [], { SWARMKEEP_PASSPHRASE: "sesame" })).to.include({ code: 0, asked: 0 });
    });

    it("asks for no passphrase of a missing default folder if a context has such a folder", async () => {
      const [HOME, folder] = [await scratchFolder(), await openDataFolder(await scratchFolder(), "registrar")];
      await folder.close();
      await atTerminal(["context", "set", "plant", "--data", folder.path], [], { HOME });
      const listed = await atTerminal(["fleet", "list"], [], { HOME });
      expect(listed).to.include({ code: 2, asked: 0 });
      expect(listed.shown).to.contain("Add --context plant,");
    });
  });
});
