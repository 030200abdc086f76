/** The settings that the local mesh gives its validators. */
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";

import { expect } from "chai";

import { SETTINGS_FILE, readSettings } from "../../src/daemon/settings.js";
import { Absences } from "../../src/local/absences.js";
import { initialiseAll, validatorFolder } from "../../src/local/validator-folders.js";
import { type Workspace, openWorkspace } from "../../src/local/workspace.js";
import type { Progress } from "../../src/terminal/progress.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

const QUIET = {
  step: async (_: string, work: () => Promise<{ value: unknown }>) => (await work()).value,
} as unknown as Progress;

describe("the side ports of a local mesh's validators", () => {
  let workspace: Workspace;

  /** Prepares the folders as a start does, and returns the side ports in their settings. */
  async function start(): Promise<(number | undefined)[]> {
    await initialiseAll(workspace, [], { name: undefined }, new Absences(), QUIET);
    return Promise.all([1, 2].map(async (number) => (await readSettings(validatorFolder(workspace, number))).sidePort));
  }

  beforeEach(async () => {
    const options = { role: "demonstration", persist: false, fresh: false, validators: 4 };
    workspace = await openWorkspace(await scratchFolder(), options);
  });
  afterEach(() => workspace.folder.close());
  after(removeScratchFolders);

  it("are in their settings, so that the explorer finds a validator that the user has restarted", async () => {
    const ports = await start();
    expect(Math.min(...ports.map(Number))).to.be.above(0);
    expect(new Set(ports).size).to.equal(2);
    expect(await start()).to.deep.equal(ports);
  });

  it("replace the port 0 of an earlier release", async () => {
    await start();
    const folder = validatorFolder(workspace, 1);
    await writeFile(join(folder, SETTINGS_FILE), JSON.stringify({ ...(await readSettings(folder)), sidePort: 0 }));
    expect((await start())[0]).to.be.above(0);
  });

  it("change if another program has taken one", async () => {
    const [first, second] = await start();
    const other = createServer().listen(first, "127.0.0.1");
    await once(other, "listening");
    const next = await start().finally(() => other.close());
    expect(next[0]).to.be.above(0).and.not.equal(first);
    expect(next[1]).to.equal(second);
  });
});
