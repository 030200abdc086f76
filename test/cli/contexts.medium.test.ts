import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { contextOf } from "../../src/terminal/command.js";
import { findContext, readContext, writeContext } from "../../src/terminal/contexts.js";
import { provideContext } from "../../src/local/local-context.js";
import { openWorkspace } from "../../src/local/workspace.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { expectSentence } from "./command-line.js";
import { swarmkeepInProcess } from "./in-process.js";
import { parsed } from "./parsed.js";

describe("named contexts", () => {
  const { env } = process;
  let home: string;
  const file = (...names: string[]): string => join(home, ...names);
  const swarmkeep = (line: string, more = {}) =>
    swarmkeepInProcess(line.split(" "), { SWARMKEEP_CONTEXTS: file("contexts"), ...more });

  /** Returns the folder and the mesh file that a command would get. */
  async function pathsOf(line: string, role: string, variables = {}) {
    const before = process.env;
    process.env = { ...before, ...variables };
    try {
      const { command, options } = await parsed(line.split(" "));
      return { folder: contextOf(command.optsWithGlobals()).dataFolder(role), mesh: options["mesh"] as unknown };
    } finally {
      process.env = before;
    }
  }

  beforeEach(async () => {
    home = await scratchFolder();
    const others = Object.entries(env).filter(([name]) => !name.startsWith("SWARMKEEP_"));
    process.env = { ...Object.fromEntries(others), SWARMKEEP_CONTEXTS: file("contexts") };
    await writeFile(file("passphrase"), "sesame\n", { mode: 0o600 });
    await writeContext({ name: "plant", folder: file("plant"), mesh: file("mesh.json") });
  });
  afterEach(() => void (process.env = env));
  after(removeScratchFolders);

  it("gives folder and mesh file, also a required one, by flag or by variable", async () => {
    const paths = { folder: file("plant"), mesh: file("mesh.json") };
    expect(await pathsOf("validator run --context plant", "validator")).to.deep.equal(paths);
    expect(await pathsOf("mesh issuer show", "operator", { SWARMKEEP_CONTEXT: "plant" })).to.deep.equal(paths);
    expect(await pathsOf("--context plant explorer", "explorer", { SWARMKEEP_CONTEXT: "gone" })).to.deep.equal(paths);
  });

  it("changes nothing for a command that names none, also with the context of `up`", async () => {
    await writeContext({ name: "local", folder: file("local"), mesh: file("mesh.json") });
    const { folder, mesh } = await pathsOf("mesh status", "operator");
    expect(folder).to.equal(contextOf({}).dataFolder("operator")).and.not.to.contain(home);
    expect(mesh).to.equal(undefined);
  });

  it("yields to flags and variables, and that of the environment stays out of a command with its own folder", async () => {
    const [inShell, own] = [{ SWARMKEEP_CONTEXT: "plant" }, { folder: "x", mesh: undefined }];
    expect(await pathsOf("mesh status --context plant --data x --mesh y", "operator")).to.deep.equal({
      folder: "x",
      mesh: "y",
    });
    expect(await pathsOf("mesh status --data x", "operator", inShell)).to.deep.equal(own);
    expect(await pathsOf("mesh status", "operator", { ...inShell, SWARMKEEP_DATA: "x" })).to.deep.equal(own);
  });

  it("wins by its flag over SWARMKEEP_DATA, for the roles whose folder it names", async () => {
    await writeContext({ name: "trial", folders: { registrar: file("trial") } });
    const folderOf = async (line: string, role: string) => (await pathsOf(line, role, { SWARMKEEP_DATA: "x" })).folder;
    expect(await folderOf("revoke --device index:1 --context plant", "registrar")).to.equal(file("plant"));
    expect(await folderOf("revoke --device index:1 --context trial", "registrar")).to.equal(file("trial"));
    expect(await folderOf("device show --context trial", "device")).to.equal("x");
  });

  it("keeps its mesh file from a command that is given another source", async () => {
    const { stderr } = await swarmkeep(`beacon verify --context plant --file ${file("beacons")}`);
    expect(stderr).to.contain(`${file("beacons")} does not exist`);
  });

  it("takes the founder's role under both of its names", async () => {
    await swarmkeep(`context set mine --data ${file("root")} --role founder`);
    expect((await pathsOf("mesh status --context mine", "operator")).folder).to.equal(file("root"));
    for (const role of ["founder", "operator"]) {
      expect((await swarmkeep(`doctor --context mine --role ${role}`)).stderr).to.contain(file("root"));
    }
  });

  it("gives the passphrase unless a flag or a variable does", async () => {
    await swarmkeep(`context set mine --data ${file("keys")} --role keys --passphrase-file ${file("passphrase")}`);
    const init = "keys init --fast-keystore --context mine";
    expect(await swarmkeep(init)).to.include({ code: 0 });
    expect(await swarmkeep(`keys list --data ${file("keys")}`, { SWARMKEEP_PASSPHRASE: "sesame" })).to.include({
      code: 0,
    });
    expectSentence(await swarmkeep(init, { SWARMKEEP_PASSPHRASE: "other" }), "environment", "wrong-passphrase");
    expect((await pathsOf("fleet keys b --context mine", "registrar")).folder).to.equal(
      file("contexts", "mine.data", "registrar"),
    );
  });

  it("is set in parts with absolute paths, listed, and deleted without its folder", async () => {
    await swarmkeep("context set plant --mesh other.json");
    const { stdout } = await swarmkeep("context list --json");
    expect(JSON.parse(stdout)).to.deep.equal({
      contexts: [{ name: "plant", folder: file("plant"), mesh: join(process.cwd(), "other.json") }],
    });
    await mkdir(file("plant"));
    expect(await swarmkeep("context delete plant")).to.include({ code: 0 });
    expect([await findContext("plant"), existsSync(file("plant"))]).to.deep.equal([undefined, true]);
  });

  it("is an error if it is missing, damaged or badly named, except for the help", async () => {
    expectSentence(await swarmkeep("device show", { SWARMKEEP_CONTEXT: "plan" }), "usage", "no-context");
    expectSentence(await swarmkeep("device new lamp"), "usage", "no-context");
    expectSentence(await swarmkeep("device new plant --context plant"), "usage", "device-exists");
    expectSentence(await swarmkeep("context set ../plant --mesh m"), "usage", "bad-context-name");
    expectSentence(await swarmkeep("context set empty"), "usage", "option-missing");
    expect(await swarmkeep("device show --help", { SWARMKEEP_CONTEXT: "plan" })).to.include({ code: 0 });
    for (const content of ["{", '{"folder":"relative"}', '{"folders":{"keys":7}}']) {
      await writeFile(file("contexts", "plant.json"), content);
      expectSentence(await swarmkeep("device show --context plant"), "environment", "context-damaged");
    }
    expect(await swarmkeep("context delete plant")).to.include({ code: 0 });
  });

  describe("that are forgotten", () => {
    const adviceOf = async (line: string, code: string, more = {}): Promise<string> => {
      const outcome = await swarmkeep(line, more);
      expectSentence(outcome, "usage", code);
      return outcome.stderr.split("\n")[1]?.trim() ?? "";
    };
    const { HOME } = env;

    beforeEach(async () => {
      // The default folders follow the real environment, which a replaced `process.env` does not change.
      env["HOME"] = home;
      for (const role of ["own-mesh", "operator", "registrar", "device"]) {
        await (await openDataFolder(file(role), role)).close();
      }
      await writeFile(file("mesh.json"), "{}");
      const folders = Object.fromEntries(["own-mesh", "operator", "registrar"].map((role) => [role, file(role)]));
      await writeContext({ name: "local-2", folders, mesh: file("mesh.json") });
      await writeContext({ name: "lamp", folder: file("device"), mesh: file("mesh.json") });
      await writeFile(file("contexts", "plant.json"), "{");
    });
    afterEach(() => void (env["HOME"] = HOME));

    it("advises the contexts that have a command's missing folder or mesh file, and creates nothing", async () => {
      const passphrase = { SWARMKEEP_PASSPHRASE: "sesame" };
      for (const [line, code, flags, more] of [
        ["fleet list", "passphrase-missing", "--context local-2"],
        ["fleet provision lamps --identity-keys 1 --scope grp:a", "passphrase-missing", "--context local-2"],
        ["fleet list", "no-registrar", "--context local-2", passphrase],
        ["mesh status", "no-mesh-file", "--context local-2"],
        ["mesh certify", "no-operator", "--context local-2"],
        ["explorer", "option-missing", "--context local-2"],
        ["doctor", "option-missing", "--context lamp or --context local-2"],
        ["device show", "no-device", "--context lamp"],
      ] as const) {
        expect(await adviceOf(line, code, more), line).to.match(new RegExp(`^Add ${flags}, or set SWARMKEEP_CONTEXT`));
      }
      expect(existsSync(file(".swarmkeep"))).to.equal(false);
    });

    it("advises no context if none fits, a folder was chosen, or the command creates one", async () => {
      const usual = file(".swarmkeep", "registrar");
      for (const [line, code, more] of [
        ["keys list", "passphrase-missing"],
        [`fleet list --data ${usual}`, "passphrase-missing"],
        ["mesh status", "no-mesh-file", { SWARMKEEP_DATA: file("other") }],
        ["fleet init --scope grp:a --indexes 1", "passphrase-missing"],
      ] as const) {
        expect(await adviceOf(line, code, more), line).not.to.contain("--context");
      }
      await (await openDataFolder(usual, "registrar")).close();
      expect(await adviceOf("fleet list", "passphrase-missing")).not.to.contain("--context");
    });
  });

  it("is written by `up` under a name that no user and no other mesh has", async () => {
    const provided = async (name: string, wanted = "local"): Promise<string> => {
      const workspace = await openWorkspace(file(name), {
        role: "own-mesh",
        persist: true,
        fresh: false,
        validators: 4,
      });
      return provideContext(workspace, wanted).finally(() => workspace.folder.close());
    };
    expect([await provided("a"), await provided("b"), await provided("a")]).to.deep.equal([
      "local",
      "local-2",
      "local",
    ]);
    expect(await provided("a", "plant")).to.equal("plant-2");
    expect((await readContext("plant")).folder).to.equal(file("plant"));
    expect((await pathsOf("up --context local-2", "own-mesh")).folder).to.equal(file("b"));
    expect((await pathsOf("up --context plant", "own-mesh")).folder).not.to.contain(home);
    await rm(file("a"), { recursive: true });
    expect(await provided("c")).to.equal("local");
  });
});
