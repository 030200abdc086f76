/** `validator replace-tls-key` on a data folder. */
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";

describe("`validator replace-tls-key`", () => {
  let data: string;
  beforeEach(async () => {
    data = join(await scratchFolder(), "validator");
  });
  after(removeScratchFolders);

  const attempt = (...words: string[]) => swarmkeepInProcess([...words, "--data", data]);
  async function run(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await attempt(...words);
    expect(code, stderr).to.equal(0);
    return stdout;
  }
  const init = (...words: string[]) =>
    run("validator", "init", "--listen", "127.0.0.1:7000", "--scope", "geo:u33", "--fast-keystore", ...words);

  it("creates no folder for a mistyped path", async () => {
    expectSentence(await attempt("validator", "replace-tls-key"), "usage", "no-validator");
    expect(existsSync(data)).to.equal(false);
  });

  it("replaces a custodian's TLS key only with --force, and keeps its account", async () => {
    const identity = async () => JSON.parse(await init("--json", "--customer", "ab".repeat(32))) as { pin: string };
    const before = await identity();
    await mkdir(join(data, "custody", "keys"), { recursive: true });
    await writeFile(join(data, "custody", "keys", "aa.sealed"), "");
    expectSentence(await attempt("validator", "replace-tls-key"), "refused", "custodian-in-use");
    expect(await identity()).to.deep.equal(before);
    const { pin } = JSON.parse(await run("validator", "replace-tls-key", "--force", "--yes", "--json")) as {
      pin: string;
    };
    expect(pin).not.to.equal(before.pin);
    expect(await identity()).to.deep.equal({ ...before, pin });
  });
});
