import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { writeTogether } from "../../../src/base/runtime/file-group.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

describe("files that are stored together", () => {
  const path = process.env["PATH"];
  afterEach(async () => {
    process.env["PATH"] = path;
    await removeScratchFolders();
  });

  it("are synchronised one by one if the program for all of them does not report failed writes", async () => {
    const folder = await scratchFolder();
    const programs = join(folder, "programs");
    await mkdir(programs);
    const script = `#!/bin/sh
if [ "$1" = --version ]; then echo "sync (uutils coreutils) 0.2.2"; else touch "${join(folder, "called")}"; fi
`;
    await writeFile(join(programs, "sync"), script, { mode: 0o755 });
    process.env["PATH"] = `${programs}:${path}`;
    const files = Array.from({ length: 40 }, (_, i) => ({ name: String(i), content: "content" }));
    await writeTogether([{ folder: join(folder, "batch"), files }]);
    expect(await readdir(join(folder, "batch"))).to.have.length(files.length);
    expect(await readdir(folder)).not.to.include("called");
  });
});
