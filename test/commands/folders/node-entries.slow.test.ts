/** What the commands of a role do with the files that its compromised ledger node has put into the folder `chain`. */
import { existsSync, writeFileSync } from "node:fs";
import { copyFile, mkdir, readFile, readdir, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { RESEALED } from "../../../src/base/runtime/resealed.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { json, passphraseFile } from "./roles.js";

const INIT = "validator init --operator north --scope geo:u33 --listen 127.0.0.1:7401 --chain-listen 127.0.0.1:7410";

describe("a role whose ledger node has planted files", () => {
  let [top, data, secret] = ["", "", ""];
  const inNode = (...names: string[]): string => join(data, "chain", ...names);

  beforeEach(async () => {
    top = await scratchFolder();
    [data, secret] = [join(top, "validator"), join(top, "secret")];
    await json([...INIT.split(" "), "--fast-keystore", "--data", data]);
    await writeFile(secret, "of the role");
  });
  after(removeScratchFolders);

  it("backs up the node's own files, and neither links nor other files", async () => {
    await symlink(secret, inNode("approval.json"));
    await symlink(data, inNode("loop"));
    await writeFile(inNode("passphrase"), "planted");
    const { leftOut } = await json(["backup", "--data", data, "--out", join(top, "backup")]);
    const paths = (leftOut as { path: string }[]).map(({ path }) => path);
    expect(paths).to.have.members(["chain/approval.json", "chain/loop", "chain/passphrase"]);
    await json(["restore", join(top, "backup"), "--data", join(top, "restored")]);
    expect(await readdir(join(top, "restored", "chain"))).to.have.members(["keys.json", "node.json"]);
  });

  it("writes a backup that restores, however many files there are", async () => {
    for (let i = 0; i <= 10_000; i++) writeFileSync(inNode(`stray-${i}`), "");
    const { leftOut } = await json(["backup", "--data", data, "--out", join(top, "backup")]);
    expect(leftOut).to.have.length(101).and.deep.include({ path: "...", reason: "9901 more" });
    await json(["restore", join(top, "backup"), "--data", join(top, "restored")]);
  });

  for (const command of ["backup", "doctor"]) {
    it(`empties no file in \`${command}\` through the mark of a database`, async () => {
      await writeFile(inNode("a.sqlite"), "");
      await symlink(secret, inNode("a.sqlite.copying"));
      const options = command === "backup" ? ["--out", join(top, "backup")] : [];
      expect((await swarmkeepInProcess([command, "--data", data, ...options])).stdout).to.match(/files/);
      expect(await readFile(secret, "utf8")).to.equal("of the role");
    });
  }

  for (const folder of [".", "data"]) {
    it(`completes no change of a passphrase that is planted in chain/${folder}`, async () => {
      await mkdir(inNode(folder, RESEALED.decided, RESEALED.files), { recursive: true });
      await copyFile(join(data, "folder.json"), inNode(folder, "folder.json"));
      await symlink(secret, inNode(folder, RESEALED.decided, RESEALED.files, "copy"));
      const next = await passphraseFile(join(top, "next"), "the next passphrase of the role");
      await json(["passphrase", "change", "--data", data, "--new-passphrase-file", next]);
      expect(existsSync(inNode(folder, "copy"))).to.equal(false);
    });
  }
});
