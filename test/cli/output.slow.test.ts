import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { expectSentence, swarmkeep } from "./command-line.js";

describe("the option --out", () => {
  after(removeScratchFolders);

  it("takes the standard output by - or its path, and leaves the result to the standard error", async () => {
    const folder = await scratchFolder();
    const [evidence, policy] = [join(folder, "evidence"), join(folder, "policy")];
    const made = await swarmkeep([
      "attest",
      "evidence",
      "--evidence",
      "software",
      "--file",
      "package.json",
      "--out",
      evidence,
    ]);
    expect(made.code, made.stderr).to.equal(0);
    const words = ["attest", "policy", "init", "--from", evidence, "--json", "--out"];
    await swarmkeep([...words, policy]);
    // The second is a socket in this test, which cannot be opened by its path.
    for (const out of ["-", "/dev/fd/1"]) {
      const { stdout, stderr } = await swarmkeep([...words, out]);
      expect(stdout).to.equal(await readFile(policy, "utf8"));
      expect(JSON.parse(stderr)).to.include({ file: out });
    }
  });

  it("refuses the standard output in place of a folder", async () => {
    expectSentence(await swarmkeep(["device", "run", "--out", "-"]), "usage", "not-a-folder");
  });

  it("is never written by a function that replaces links and devices", async () => {
    const files = (await readdir("src", { recursive: true })).filter((name) => name.endsWith(".ts"));
    const direct = /\b(writeAtomically|writeFile|createWriteStream|rename)\([^()]*\bout\b/;
    const texts = await Promise.all(files.map((name) => readFile(join("src", name), "utf8")));
    expect(files.filter((_, i) => direct.test(texts[i] ?? ""))).to.deep.equal([]);
  });
});
