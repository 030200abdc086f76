/** The plugin's settings, and what its tasks do without a mesh. test/e2e/hardhat-swarm.scenario.test.ts runs one. */
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { dirname, join } from "node:path";

import { expect } from "chai";
import { HardhatPluginError } from "hardhat/plugins";

import { areFree } from "../../src/base/net/free-ports.js";
import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { markAsDisposable, renewFolder } from "../../src/hardhat/tasks/disposable-folder.js";
import { districtsOf } from "../../src/local/sample-districts.js";
import { openWorkspace } from "../../src/local/workspace.js";
import { OWN_MESH } from "../../src/terminal/contexts.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { codeOf } from "../errors.js";
import { lastingPort } from "../ports.js";
import { projectWith } from "./served-mesh.js";

const failureOf = (work: Promise<unknown>): Promise<Error> =>
  work.then(
    () => expect.fail("it succeeded"),
    (error: Error) => error,
  );

describe("the Hardhat plugin", () => {
  after(removeScratchFolders);

  it("has defaults, a folder in the project's root, and a network at the port", async () => {
    const { config } = await projectWith({ swarmkeep: { port: 9_545, devices: 0 } });
    const folder = join(config.paths.root, ".swarmkeep.hardhat");
    const settings = { port: 9_545, devices: 0, folder, validators: 4, spares: 1, epochSeconds: 60 };
    expect(config.swarmkeep).to.deep.equal(settings);
    const network = config.networks["swarm"];
    expect(network?.type === "http" && (await network.url.getUrl())).to.equal("http://127.0.0.1:9545");
  });

  it("names each invalid setting", async () => {
    for (const [config, text] of [
      [{ swarmkeep: { validators: 3 } }, /swarmkeep\.validators.*from 4 to 32/],
      [{ swarmkeep: { devices: "50" } }, /swarmkeep\.devices.*from 0 to 200/],
      [{ swarmkeep: { port: 80.5 } }, /swarmkeep\.port/],
      [{ swarmkeep: { folder: "" } }, /swarmkeep\.folder/],
      [{ swarmkeep: { device: 5 } }, /swarmkeep\.device\b.*Unknown setting/],
      [{ swarmkeep: null }, /swarmkeep.*Expected an object/],
      [{ networks: { swarm: { type: "http", url: "http://127.0.0.1:1" } } }, /networks\.swarm.*Rename your network/],
    ] as const)
      expect((await failureOf(projectWith(config as never))).message).to.match(text);
  });

  it("reports the errors of its tasks as a plugin's, with the next step", async () => {
    const port = await lastingPort();
    const { tasks, config } = await projectWith({ swarmkeep: { port, folder: "contracts" } });
    const expectFailure = async (id: string[], given: Record<string, string>, text: RegExp): Promise<void> => {
      const error = await failureOf(tasks.getTask(id).run(given));
      expect(HardhatPluginError.isHardhatPluginError(error), error.stack).to.equal(true);
      expect(error.message).to.match(text);
    };
    await expectFailure(["swarm", "add"], { name: "lamp-1" }, /\(mesh-not-running\)\n.*npx hardhat swarm/);
    await expectFailure(["swarm"], { devices: "201" }, /--devices must be .* from 0 to 200/);

    const other = createServer().listen(port, "127.0.0.1");
    await once(other, "listening");
    await expectFailure(["swarm"], {}, /\(port-taken\)\n.*swarmkeep\.port/).finally(() => other.close());

    mkdirSync(config.swarmkeep.folder);
    writeFileSync(join(config.swarmkeep.folder, "Mine.sol"), "");
    await expectFailure(["swarm"], {}, /\(folder-not-empty\)\n.*swarmkeep\.folder/);
    expect(readdirSync(config.swarmkeep.folder)).to.deep.equal(["Mine.sol"]);
    expect(await areFree([port])).to.equal(true);
  });

  it("leaves a mesh of another chain in its folder, and names the setting to change", async () => {
    const { tasks, config } = await projectWith({ swarmkeep: { port: await lastingPort() } });
    const lasting = { role: OWN_MESH, persist: true, fresh: false, validators: 4, node: "geth" } as const;
    const { folder, passphrase, passphraseFile } = await openWorkspace(config.swarmkeep.folder, lasting);
    await folder.close();
    const { message } = await failureOf(tasks.getTask("swarm").run({}));
    expect(message).to.match(/\(mesh-differs\)\n.*swarmkeep\.folder/);
    expect(readFileSync(passphraseFile, "utf8")).to.contain(passphrase);
  });

  it("deletes only a folder that it has marked, and that no mesh is using", async () => {
    const path = join(await scratchFolder(), "mesh");
    const folder = await openDataFolder(path, OWN_MESH);
    await folder.close();
    writeFileSync(join(path, ".gitignore"), "*\n");
    writeFileSync(join(path, "passphrase"), "");
    writeFileSync(join(path, "start.json"), JSON.stringify({ rpc: { url: "http://127.0.0.1:8545" } }));
    await renewFolder(path);
    expect(existsSync(join(path, "passphrase"))).to.equal(true);

    markAsDisposable(path);
    const running = await openDataFolder(path, OWN_MESH);
    expect(await codeOf(renewFolder(path)).finally(() => running.close())).to.equal("folder-locked");
    await renewFolder(path);
    expect(readdirSync(dirname(path))).to.deep.equal(["mesh"]);
    expect(readdirSync(path)).to.include(".gitignore").and.not.include("passphrase");
  });

  it("keeps a mesh that `up` has founded after the task failed early, on a node or with its own chain", async () => {
    for (const state of [{ rpc: { url: "http://127.0.0.1:8545" } }, { persist: true }]) {
      const path = join(await scratchFolder(), "mesh");
      await renewFolder(path);
      writeFileSync(join(path, "passphrase"), "");
      writeFileSync(join(path, "start.json"), JSON.stringify(state));
      await renewFolder(path);
      expect(readdirSync(path), JSON.stringify(state)).to.include("passphrase");
    }
  });

  it("deletes the keys behind a linked folder, and keeps the link", async () => {
    const [target, link] = [join(await scratchFolder(), "mesh"), join(await scratchFolder(), "link")];
    await renewFolder(target);
    writeFileSync(join(target, "passphrase"), "");
    symlinkSync(target, link);
    await renewFolder(link);
    expect(readdirSync(target)).to.include(".gitignore").and.not.include("passphrase");
    expect(readlinkSync(link)).to.equal(target);
  });

  it("takes over the folder of a failed `up` only if it has no other files", async () => {
    const path = await scratchFolder();
    await (await openDataFolder(path, OWN_MESH)).close();
    writeFileSync(join(path, "Mine.sol"), "");
    expect(await codeOf(renewFolder(path))).to.equal("folder-not-empty");
    rmSync(join(path, "Mine.sol"));
    await renewFolder(path);
    expect(readdirSync(path)).to.include(".gitignore");
  });

  it("creates a link's target again, which is missing after a kill during the deletion", async () => {
    const [target, link] = [join(await scratchFolder(), "mesh"), join(await scratchFolder(), "link")];
    symlinkSync(target, link);
    await renewFolder(link);
    expect(readdirSync(target)).to.include(".gitignore");
  });

  it("divides any number of sample devices among the districts, filling one after the other", () => {
    expect(Object.fromEntries(districtsOf(50))).to.deep.equal({ harbour: 18, market: 14, station: 11, park: 7 });
    expect(Object.fromEntries(districtsOf(20))).to.deep.equal({ harbour: 18, market: 2 });
    for (let devices = 0; devices <= 200; devices++)
      expect(districtsOf(devices).reduce((sum, [, size]) => sum + size, 0)).to.equal(devices);
  });
});
