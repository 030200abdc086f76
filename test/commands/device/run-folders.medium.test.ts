/** The folders of the agent when a boot has emptied the places above them, or behind their links. */
import { existsSync } from "node:fs";
import { lchown, mkdir, readdir, rm, symlink } from "node:fs/promises";

import { expect } from "chai";

import { makeLinkedFolder } from "../../../src/base/runtime/linked-folder.js";
import { realPath } from "../../../src/device/tls/issuer-folders.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { JoiningMachine, succeeded } from "./joining-machine.js";

const NOBODY = 65_534;

describe("the folders of the agent", () => {
  let machine: JoiningMachine;
  const link = (name: string, target: string): Promise<void> => symlink(target, machine.file(name));
  const failure = (name: string): Promise<unknown> =>
    makeLinkedFolder(machine.file(name)).catch((error: { code: string }) => error.code);

  beforeEach(async () => (machine = await JoiningMachine.start()));
  afterEach(() => machine.tls.close());
  after(removeScratchFolders);

  it("an agent creates the targets of links to its data and its files, and knows its forms after a boot", async () => {
    await rm(machine.file("device"), { recursive: true });
    await link("device", "flash/swarmkeep");
    await link("tls", "run/swarmkeep/tls");
    await succeeded(machine.join());
    await succeeded(machine.runOnce("--form", "combined"));
    const files = await readdir(machine.file("run/swarmkeep/tls"));
    expect(files).to.include("tls.crt").and.to.have.length.above(4);
    await rm(machine.file("run"), { recursive: true });
    await succeeded(machine.runOnce());
    expect(await readdir(machine.file("tls"))).to.deep.equal(files);
  });

  it("a folder is created behind relative, absolute and chained links, also in the middle of its path", async () => {
    await mkdir(machine.file("etc"));
    const links = { "etc/a": "../run/a/", "etc/b": "c", "etc/c": machine.file("run/b/c"), "etc/d": "../run/d" };
    for (const [name, target] of Object.entries(links)) await link(name, target);
    for (const [given, real] of Object.entries({ "etc/a/": "run/a", "etc/b": "run/b/c", "etc/d/e/f": "run/d/e/f" })) {
      expect(realPath(machine.file(given))).to.equal(realPath(machine.file(real)));
      await makeLinkedFolder(machine.file(given));
      expect(existsSync(machine.file(real)), real).to.equal(true);
    }
  });

  it("a loop of links is an error", async () => {
    await link("loop", "loop");
    await link("detour", "missing/../detour");
    expect([await failure("loop/tls"), await failure("detour")]).to.deep.equal(["file-error", "file-error"]);
  });

  it("the target of another user's link is not created", async function () {
    if (process.getuid?.() !== 0) this.skip();
    await link("tls", "chosen");
    await lchown(machine.file("tls"), NOBODY, NOBODY);
    expect([await failure("tls"), existsSync(machine.file("chosen"))]).to.deep.equal(["file-forbidden", false]);
  });
});
