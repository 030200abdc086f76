import { lstat, mkdir, open, readFile, readdir, stat, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { readReplaced, writeCheckedOutput, writeOutput } from "../../../src/base/runtime/output.js";
import { errorOf } from "../../errors.js";
import { run } from "../../tools.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

async function* failingPieces(): AsyncGenerator<Uint8Array> {
  yield Buffer.from("not authentic");
  throw new Error("the tag is wrong");
}

describe("output to a path that a user names", () => {
  let folder: string;
  const at = (...names: string[]): string => join(folder, ...names);

  beforeEach(async () => {
    folder = await scratchFolder();
  });
  afterEach(removeScratchFolders);

  it("replaces a file, with the given permissions", async () => {
    await writeFile(at("file"), "older and longer", { mode: 0o666 });
    await writeOutput(at("file"), "new");
    expect(await readFile(at("file"), "utf8")).to.equal("new");
    expect((await stat(at("file"))).mode & 0o777).to.equal(0o600);
  });

  it("follows a chain of links, also to a file that does not exist yet", async () => {
    await mkdir(at("deep", "inner"), { recursive: true });
    await symlink("deep/inner", at("short"));
    await symlink("short/../target", at("second"));
    await symlink(at("second"), at("first"));
    for (const content of ["created", "replaced"]) {
      await writeOutput(at("first"), content);
      expect(await readFile(at("deep", "target"), "utf8")).to.equal(content);
    }
    for (const name of ["first", "second"]) expect((await lstat(at(name))).isSymbolicLink()).to.equal(true);
  });

  it("refuses a loop of links and a folder, and leaves them", async () => {
    await symlink("loop", at("loop"));
    expect((await errorOf(writeOutput(at("loop"), "x"))).message).to.contain("ELOOP");
    expect((await errorOf(writeOutput(folder, "x"))).message).to.contain("is a folder, not a file");
    expect((await lstat(at("loop"))).isSymbolicLink()).to.equal(true);
  });

  it("writes to a pipe without reading or replacing it", async () => {
    await run("mkfifo", [at("pipe")]);
    await symlink("pipe", at("link"));
    expect(await readReplaced(at("link"))).to.equal(undefined);
    const [read] = await Promise.all([run("cat", [at("pipe")]), writeOutput(at("link"), "secret")]);
    expect(read.stdout).to.equal("secret");
    expect((await stat(at("pipe"))).isFIFO()).to.equal(true);
  });

  it("writes to a device without replacing it", async function () {
    // A null device of the test's own, which only root can make.
    if ((await run("mknod", [at("null"), "c", "1", "3"])).code !== 0) this.skip();
    await writeOutput(at("null"), "secret");
    expect((await stat(at("null"))).isCharacterDevice()).to.equal(true);
    expect(await readdir(folder)).to.deep.equal(["null"]);
  });

  it("appends to the file behind an open descriptor", async () => {
    await writeFile(at("log"), "first, ");
    const log = await open(at("log"), "r");
    await writeOutput(`/dev/fd/${log.fd}`, "second");
    expect(await log.readFile("utf8")).to.equal("first, second");
    await log.close();
  });

  it("gives neither a file nor a stream any piece of content that fails its check", async () => {
    await writeFile(at("file"), "kept");
    const file = await open(at("file"), "r");
    for (const path of [at("file"), `/dev/fd/${file.fd}`]) {
      expect((await errorOf(writeCheckedOutput(path, failingPieces))).message).to.contain("the tag is wrong");
    }
    await file.close();
    expect(await readFile(at("file"), "utf8")).to.equal("kept");
    expect(await readdir(folder)).to.deep.equal(["file"]);
  });
});
