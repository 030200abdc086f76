import { open, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { writeOpened } from "../../src/commands/sealing/sealed-files.js";
import type { OpenedData } from "../../src/sealing/keys/sealed-data.js";
import { errorOf } from "../errors.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { run } from "../tools.js";

const unchanged = async (pieces: AsyncIterable<Uint8Array>): Promise<OpenedData> =>
  ({ fleetId: 1, device: 256, version: 1, pieces }) as OpenedData;

describe("sealed data from a pipe", () => {
  afterEach(removeScratchFolders);

  it("is opened into a file, and refused for a stream, which needs a second reading", async () => {
    const folder = await scratchFolder();
    const [pipe, file] = [join(folder, "pipe"), join(folder, "file")];
    await run("mkfifo", [pipe]);
    await Promise.all([writeFile(pipe, "first"), writeOpened(pipe, file, unchanged)]);
    expect(await readFile(file, "utf8")).to.equal("first");

    const stream = await open(file, "r");
    const refused = errorOf(writeOpened(pipe, `/dev/fd/${stream.fd}`, unchanged));
    await writeFile(pipe, "second");
    expect(await refused).to.have.property("code", "not-a-file");
    expect(await stream.readFile("utf8")).to.equal("first");
    await stream.close();
  });
});
