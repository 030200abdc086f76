import { execFileSync } from "node:child_process";
import { chmod, mkdir, readFile, readdir, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { setImmediate } from "node:timers/promises";

import { expect } from "chai";

import {
  PUBLIC_FILE,
  PUBLIC_FOLDER,
  makeFolder,
  readLimited,
  writeAtomically,
} from "../../../src/base/runtime/atomic-file.js";
import { hasDataFolder, openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { openJournal } from "../../../src/base/runtime/journal.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";
import { errorOf } from "../../errors.js";

describe("files for other programs", () => {
  after(removeScratchFolders);

  it("are readable for them whatever the umask, and secrets only for their owner", async () => {
    const folder = await scratchFolder();
    const modeOf = async (...names: string[]): Promise<string> =>
      ((await stat(join(folder, ...names))).mode & 0o777).toString(8);
    const umask = process.umask(0o077);
    try {
      await makeFolder(join(folder, "public", "inner"), PUBLIC_FOLDER);
      await writeAtomically(join(folder, "public", "ca.crt"), "certificate", PUBLIC_FILE);
      await writeAtomically(join(folder, "public", "ca.crt"), "the next one", PUBLIC_FILE);
      await writeAtomically(join(folder, "public", "tls.key"), "key");
    } finally {
      process.umask(umask);
    }
    expect([await modeOf("public"), await modeOf("public", "inner")]).to.deep.equal(["755", "755"]);
    expect([await modeOf("public", "ca.crt"), await modeOf("public", "tls.key")]).to.deep.equal(["644", "600"]);
  });
});

describe("a data folder", () => {
  let folder = "";
  beforeEach(async () => {
    folder = join(await scratchFolder(), "data");
  });
  after(removeScratchFolders);

  it("is created for its owner only, and can be opened again once closed", async () => {
    expect(await hasDataFolder(folder)).to.equal(false);
    const first = await openDataFolder(folder, "validator");
    expect((await stat(folder)).mode & 0o777).to.equal(0o700);
    expect((await stat(first.file("folder.json"))).mode & 0o777).to.equal(0o600);
    expect((await errorOf(openDataFolder(folder, "validator"))).code).to.equal("folder-locked");
    await first.close();
    await (await openDataFolder(folder, "validator")).close();
    expect(await hasDataFolder(folder)).to.equal(true);
  });

  it("is given to one of several concurrent requests, also with a stale lock", async () => {
    await (await openDataFolder(folder, "validator")).close();
    await writeFile(join(folder, "lock.7"), JSON.stringify({ pid: process.pid, started: "1", boot: "another" }));
    const outcomes = await Promise.allSettled(Array.from({ length: 12 }, () => openDataFolder(folder, "validator")));
    expect(outcomes.filter(({ status }) => status === "fulfilled").length).to.equal(1);
  });

  it("refuses another role, a newer format and a damaged version file", async () => {
    await (await openDataFolder(folder, "validator")).close();
    expect((await errorOf(openDataFolder(folder, "device"))).code).to.equal("folder-role");
    await writeFile(join(folder, "folder.json"), '{"format":2,"role":"validator"}');
    expect((await errorOf(openDataFolder(folder, "validator"))).code).to.equal("folder-newer");
    await writeFile(join(folder, "folder.json"), "{");
    expect((await errorOf(openDataFolder(folder, "validator"))).code).to.equal("folder-damaged");
  });

  it("is moved aside under another name with all its content", async () => {
    const data = await openDataFolder(folder, "validator");
    await writeAtomically(data.file("kept"), "kept");
    const aside = await data.setAside();
    expect(basename(aside)).to.match(/^data\.\d{8}-\d{6}$/);
    expect(await readFile(join(aside, "kept"), "utf8")).to.equal("kept");
    expect(await readdir(dirname(folder))).to.deep.equal([basename(aside)]);
  });
});

describe("file errors", () => {
  let folder = "";
  beforeEach(async () => {
    folder = await scratchFolder();
  });
  after(removeScratchFolders);

  it("name a file that is missing or too large, and a path that is not a folder", async () => {
    expect((await errorOf(readLimited(join(folder, "none")))).code).to.equal("file-missing");
    await writeFile(join(folder, "large"), new Uint8Array(11));
    expect((await errorOf(readLimited(join(folder, "large"), 10))).code).to.equal("file-too-large");
    expect((await errorOf(writeAtomically(join(folder, "none", "file"), "x"))).code).to.equal("file-missing");
    expect((await errorOf(readLimited(folder))).code).to.equal("not-a-file");
    const error = await errorOf(writeAtomically(join(folder, "large", "file"), "x"));
    expect(error.code).to.equal("not-a-folder");
    expect(error.advice).to.not.equal("");
  });

  it("allow nested folders to be created, and end on a file system without folders", async () => {
    const inner = join(folder, "a", "b", "c");
    expect(await makeFolder(inner)).to.equal(join(folder, "a"));
    expect((await stat(inner)).mode & 0o777).to.equal(0o700);
    expect(await makeFolder(inner)).to.equal(undefined);
    await writeFile(join(inner, "file"), "");
    expect((await errorOf(makeFolder(join(inner, "file", "d")))).code).to.equal("not-a-folder");
    expect((await errorOf(makeFolder(join(inner, "file")))).code).to.equal("not-a-folder");
    expect((await errorOf(makeFolder("/proc/swarmkeep/data"))).code).to.equal("file-missing");
  });

  it("are created side by side in a parent that does not exist yet", async () => {
    for (let round = 0; round < 60; round++) {
      const paths = Array.from({ length: 16 }, (_, i) => join(folder, `parent-${round}`, String(i)));
      const made: Promise<unknown>[] = [];
      for (const path of paths) {
        made.push(makeFolder(path).then(() => "made", String));
        // So that each call is at another step.
        await setImmediate();
      }
      expect(await Promise.all(made)).to.deep.equal(paths.map(() => "made"));
    }
  });

  // The superuser may write everywhere.
  if (process.getuid?.() !== 0)
    it("name a file that cannot be written", async () => {
      await mkdir(join(folder, "closed"));
      await chmod(join(folder, "closed"), 0o500);
      expect((await errorOf(writeAtomically(join(folder, "closed", "file"), "x"))).code).to.equal("file-forbidden");
    });

  it("keep stored data when the disk is full, and allow writing afterwards", async function () {
    const disk = join(folder, "disk");
    await mkdir(disk);
    try {
      execFileSync("mount", ["-t", "tmpfs", "-o", "size=64k", "tmpfs", disk], { stdio: "ignore" });
    } catch {
      process.stdout.write("      skipped: a small file system cannot be mounted here\n");
      this.skip();
    }
    try {
      await writeAtomically(join(disk, "file"), "before");
      const journal = await openJournal(join(disk, "journal"));
      expect(await journal.append(Buffer.from("first"))).to.equal(1);
      expect((await errorOf(writeAtomically(join(disk, "file"), new Uint8Array(100_000)))).code).to.equal("disk-full");
      expect(await readFile(join(disk, "file"), "utf8")).to.equal("before");

      const outcomes = await Promise.allSettled([
        journal.append(new Uint8Array(100_000)),
        journal.append(Buffer.from("behind it")),
      ]);
      expect(outcomes.map((outcome) => outcome.status === "rejected" && outcome.reason.code)).to.deep.equal([
        "disk-full",
        "disk-full",
      ]);
      expect(await journal.append(Buffer.from("second"))).to.equal(2);
      await journal.close();
      const reopened = await openJournal(join(disk, "journal"));
      expect(reopened.nextSequence).to.equal(3);
      await reopened.close();
    } finally {
      execFileSync("umount", [disk]);
    }
  });
});
