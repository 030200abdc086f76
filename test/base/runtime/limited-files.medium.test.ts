/** Limits on the size of files that report none. */
import { execFileSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { readLimited } from "../../../src/base/runtime/atomic-file.js";
import { importInventory } from "../../../src/fleet/inventory/import.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { codeOf, errorOf } from "../../errors.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

describe("the limit on a file's size", () => {
  after(removeScratchFolders);

  it("holds for a pipe, up to the last byte", async () => {
    const pipe = join(await scratchFolder(), "pipe");
    execFileSync("mkfifo", [pipe]);
    const through = async (content: string) => (await Promise.all([readLimited(pipe, 4), writeFile(pipe, content)]))[0];
    expect(Buffer.from(await through("four")).toString()).to.equal("four");
    expect(await through("")).to.have.length(0);
    expect(await codeOf(through("four+"))).to.equal("file-too-large");
  });

  it("holds for a device without an end", async () => {
    expect((await errorOf(readLimited("/dev/zero", 100_000))).message).to.contain("limit of 100000");
    expect((await errorOf(importInventory({ path: "/dev/urandom" }))).message).to.contain("a pipe or a device");
    const words = ["device", "join", "--token-file", "/dev/zero", "--data", join(await scratchFolder(), "device")];
    expect((await swarmkeepInProcess(words)).stderr).to.contain("(file-too-large)");
  });
});
