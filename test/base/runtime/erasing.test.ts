import { type FileHandle, link, mkdir, open, readFile, readdir, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { eraseFile, replaceErasing, sweepTemporaries, writeAtomically } from "../../../src/base/runtime/atomic-file.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { codeOf } from "../../errors.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

describe("erased secrets", () => {
  after(removeScratchFolders);

  it("overwrites a secret with zeros when its file is replaced or erased", async () => {
    const folder = await scratchFolder();
    const path = join(folder, "3.sealed");
    await replaceErasing(path, Buffer.from("the first share"));
    // A second link to the same blocks of the disk, which an attacker with the disk could read.
    await link(path, join(folder, "first"));
    await replaceErasing(path, Buffer.from("the second share"));
    await link(path, join(folder, "second"));
    expect((await readFile(path)).toString()).to.equal("the second share");
    expect(new Set(await readFile(join(folder, "first")))).to.deep.equal(new Set([0]));
    await eraseFile(path);
    expect(new Set(await readFile(join(folder, "second")))).to.deep.equal(new Set([0]));
    expect(await readdir(folder)).to.have.members(["first", "second"]);
  });

  it("overwrites the temporary file that a killed process has left", async () => {
    const folder = await scratchFolder();
    const path = join(folder, ".3.sealed.0123456789ab.tmp");
    await writeFile(path, "a share");
    // An open file shows the blocks of the disk after their last name is gone.
    const blocks = await open(path);
    await sweepTemporaries(folder);
    expect(new Set(await blocks.readFile().finally(() => blocks.close()))).to.deep.equal(new Set([0]));
    expect(await readdir(folder)).to.deep.equal([]);
  });

  it("overwrites the temporary file of a failed write", async () => {
    const folder = await scratchFolder();
    let blocks: FileHandle | undefined;
    async function* failing(): AsyncIterable<Uint8Array> {
      yield Buffer.from("a share");
      blocks = await open(join(folder, ...(await readdir(folder))));
      throw Object.assign(new Error("no space left"), { code: "ENOSPC" });
    }
    expect(await codeOf(writeAtomically(join(folder, "3.sealed"), failing()))).to.equal("disk-full");
    expect(new Set(await blocks?.readFile().finally(() => blocks?.close()))).to.deep.equal(new Set([0]));
    expect(await readdir(folder)).to.deep.equal([]);
  });

  it("overwrites the copies that a change of the passphrase has made, whether or not it took effect", async () => {
    for (const [left, kept] of [
      ["resealed.draft", "old share"],
      ["resealed", "new share"],
    ] as const) {
      const folder = await scratchFolder();
      for (const path of ["shares", `${left}/files/shares`]) await mkdir(join(folder, path), { recursive: true });
      await writeFile(join(folder, "shares/3.sealed"), "old share");
      await writeFile(join(folder, left, "files/shares/3.sealed"), "new share");
      const blocks = await open(join(folder, left, "files/shares/3.sealed"));
      await (await openDataFolder(folder, "validator")).close();
      expect(new Set(await blocks.readFile().finally(() => blocks.close())), left).to.deep.equal(new Set([0]));
      expect(await readFile(join(folder, "shares/3.sealed"), "utf8")).to.equal(kept);
      expect((await readdir(folder)).filter((name) => name.startsWith("resealed"))).to.deep.equal([]);
    }
  });

  it("keeps a key that is linked to such a copy", async () => {
    const folder = await scratchFolder();
    await mkdir(join(folder, "resealed.draft"));
    await writeFile(join(folder, "key"), "the key");
    await link(join(folder, "key"), join(folder, "resealed.draft/key"));
    await (await openDataFolder(folder, "validator")).close();
    expect(await readFile(join(folder, "key"), "utf8")).to.equal("the key");
    expect(await readdir(folder)).to.not.include("resealed.draft");
  });

  it("keeps the files of a folder to which a link with the name of such a copy leads", async () => {
    const [folder, other] = [await scratchFolder(), await scratchFolder()];
    await writeFile(join(other, "key"), "the key");
    await symlink(other, join(folder, "resealed.draft"), "junction");
    await (await openDataFolder(folder, "validator")).close();
    expect(await readFile(join(other, "key"), "utf8")).to.equal("the key");
  });

  it("keeps a file to which another process has linked the temporary file of a failing write", async () => {
    const [folder, key] = [await scratchFolder(), join(await scratchFolder(), "key")];
    await writeFile(key, "the key");
    async function* swapped(): AsyncIterable<Uint8Array> {
      yield Buffer.from("an approval");
      const temporary = join(folder, ...(await readdir(folder)));
      await rm(temporary);
      await symlink(key, temporary);
      await mkdir(join(folder, "approval"));
    }
    expect(await codeOf(writeAtomically(join(folder, "approval"), swapped()))).to.equal("not-a-file");
    expect(await readFile(key, "utf8")).to.equal("the key");
    expect(await readdir(folder)).to.deep.equal(["approval"]);
  });

  it("keeps a key to which a killed process has left a temporary link", async () => {
    const folder = await scratchFolder();
    await writeFile(join(folder, "key"), "the key");
    await link(join(folder, "key"), join(folder, ".key.0123456789ab.tmp"));
    await sweepTemporaries(folder);
    expect(await readFile(join(folder, "key"), "utf8")).to.equal("the key");
    expect(await readdir(folder)).to.deep.equal(["key"]);
  });
});
