import { chmod, link, mkdir, open, readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { makeFolder, replaceErasing, writeAtomically } from "../../../src/base/runtime/atomic-file.js";
import { setAside } from "../../../src/base/runtime/data-folder.js";
import { replaceTogether, syncAll } from "../../../src/base/runtime/file-group.js";
import { takeLock } from "../../../src/base/runtime/lock.js";
import { readPassphrase } from "../../../src/base/runtime/passphrase.js";
import { openHeadMemory } from "../../../src/device/revocation/head-file.js";
import { openEntryFile } from "../../../src/shards/client/registrar/shard-folder.js";
import { openPackStore } from "../../../src/shards/store/pack-store.js";
import { codeOf } from "../../errors.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";
import { type WindowsRules, imposeWindowsRules } from "./windows-rules.js";

describe("files under the rules of Windows", () => {
  let [folder, file] = ["", ""];
  let windows: WindowsRules;
  beforeEach(async () => {
    folder = await scratchFolder();
    file = join(folder, "file");
    await writeFile(file, "old");
    windows = imposeWindowsRules();
  });
  afterEach(() => windows.restore());
  after(removeScratchFolders);

  const WRITERS = {
    alone: () => writeAtomically(file, "new"),
    "in a group": () => replaceTogether([{ folder, files: [{ name: "file", content: "new" }] }]),
  };
  for (const [how, write] of Object.entries(WRITERS)) {
    it(`are replaced ${how} once a reader has closed them, and their folder is synchronised`, async () => {
      const reader = await open(file, "r");
      windows.onRefusal = () => void reader.close();
      await write();
      expect(await readFile(file, "utf8")).to.equal("new");
      expect(windows.synchronised).to.include(folder);
    });
  }

  it("have each new folder synchronised in its parent", async () => {
    await makeFolder(join(folder, "keys", "1"));
    await makeFolder(join(folder, "keys", "1"));
    expect(windows.synchronised).to.deep.equal([folder, join(folder, "keys")]);
    await replaceTogether([{ folder: join(folder, "keys", "1", "2"), files: [{ name: "file", content: "new" }] }]);
    expect(windows.synchronised).to.include(join(folder, "keys", "1"));
  });

  it("must be synchronised, while a folder may decline", async () => {
    windows.readOnly.add(folder).add(file);
    await syncAll([folder]);
    expect(await codeOf(syncAll([file]))).to.equal("file-forbidden");
  });

  it("store a revocation head", async () => {
    const [path, mark] = [join(folder, "head.json"), { number: 2, issued: 5 }];
    (await openHeadMemory(path)).remember(mark, new Uint8Array(1));
    expect((await openHeadMemory(path)).mark).to.deep.equal(mark);
    expect(windows.synchronised).to.include(folder);
  });

  it("have their previous secret overwritten", async () => {
    await link(file, join(folder, "witness"));
    for (const path of [file, join(folder, "first")]) await replaceErasing(path, Buffer.from("new"));
    expect(await readFile(file, "utf8")).to.equal("new");
    expect(await readFile(join(folder, "witness"), "utf8")).to.equal("\0\0\0");
    expect(await readdir(folder)).to.have.members(["file", "first", "witness"]);
  });

  it("keep their secret if a reader never closes them", async () => {
    const reader = await open(file, "r");
    const code = await codeOf(replaceErasing(file, Buffer.from("new")));
    await reader.close();
    expect(code).to.equal("file-forbidden");
    expect(await readFile(file, "utf8")).to.equal("old");
    expect(await readdir(folder)).to.deep.equal(["file"]);
  });

  it("lock a folder and release it", async () => {
    const lock = await takeLock(folder);
    expect(await codeOf(takeLock(folder))).to.equal("folder-locked");
    await lock.release();
    await takeLock(folder);
  });

  it("give a passphrase whatever their mode", async () => {
    await chmod(file, 0o666);
    expect(await readPassphrase({ file, environment: {} })).to.equal("old");
  });

  it("are set aside twice within a second", async () => {
    const [path, now] = [join(folder, "data"), new Date()];
    await mkdir(path);
    const first = await setAside(path, now);
    await mkdir(path);
    expect(await setAside(path, now)).to.equal(`${first}.1`);
  });

  it("of shards lose a partially written end", async () => {
    const pack = join(folder, "1-0-1.pack");
    await writeFile(pack, "part");
    await openPackStore({ folder, quota: 1 << 20 });
    expect(await readFile(pack, "utf8")).to.equal("");
    await (await openEntryFile(folder, { shards: 3, generated: 0 })).close();
  });
});
