/** `validator tighten` and `validator replace-tls-key` on a data folder. */
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { isValidatorTightened } from "../../../src/committee/node/office/repair-approvals.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";

describe("the commands that protect a validator from old copies", () => {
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

  it("create no folder for a mistyped path", async () => {
    for (const name of ["tighten", "replace-tls-key"])
      expectSentence(await attempt("validator", name), "usage", "no-validator");
    expect(existsSync(data)).to.equal(false);
  });

  it("tighten a validator whose folder is in use, as `doctor` advises", async () => {
    await init();
    expect(await run("doctor")).to.match(/^ADVICE +share-repair .*\n.*swarmkeep validator tighten --data/m);
    const folder = await openDataFolder(data, "validator");
    await run("validator", "tighten").finally(() => folder.close());
    expect(await run("doctor")).to.contain("only with your approval");
  });

  it("keep a validator tightened through a restore, also of an earlier backup with --replace", async () => {
    const [earlier, later] = [`${data}-1.backup`, `${data}-2.backup`];
    await init();
    await run("backup", "--out", earlier);
    await init("--tighten");
    await run("restore", earlier, "--replace");
    await run("backup", "--out", later);
    data = `${data}-elsewhere`;
    await run("restore", later);
    expect(await isValidatorTightened(data)).to.equal(true);
  });

  it("replace a custodian's TLS key only with --force, and keep its account", async () => {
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
