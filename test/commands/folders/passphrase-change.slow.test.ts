import { copyFile, cp, readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { takeLock } from "../../../src/base/runtime/lock.js";
import { openSealer } from "../../../src/base/runtime/sealed-file.js";
import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import type { PassphraseChange } from "../../../src/commands/folders/passphrase-change.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";
import { PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { ROLES, filesOf, json, makeWholeMesh, passphraseFile, makeRegistrar } from "./roles.js";

const NEXT = "ein anderes Sésame";

describe("passphrase change", () => {
  let [top, folder] = ["", ""];
  let words: string[] = [];
  const { validator = expect.fail(), registrar = expect.fail() } = ROLES;
  beforeEach(async () => {
    top = await scratchFolder();
    folder = join(top, "folder");
    words = [
      "passphrase",
      "change",
      "--data",
      folder,
      "--new-passphrase-file",
      await passphraseFile(join(top, "new"), NEXT),
    ];
  });
  afterEach(removeScratchFolders);

  for (const [role, { make, use }] of Object.entries(ROLES)) {
    it(`keeps the keys of the role ${role}, under the new passphrase alone`, async () => {
      await make(folder);
      const before = await use(folder, PASSPHRASE);
      expect((await json<PassphraseChange>(words)).unchanged).to.deep.equal([]);
      expect(await use(folder, NEXT)).to.deep.equal(before);
      const refusal = await use(folder, PASSPHRASE).catch((error: Error) => error.message);
      expect(refusal).to.match(/passphrase does not open/);
    });
  }

  it("replaces the key, so that an old copy opens nothing and a process with the old key seals nothing", async () => {
    await validator.make(folder);
    const running = await openSealer(join(folder, "kdf.json"), PASSPHRASE);
    await running.write(join(folder, "of-a-later-version"), 'a "purpose"', Uint8Array.of(7));
    await copyFile(join(folder, "kdf.json"), join(top, "kdf.json"));
    await json(words);
    const read = async (header: string, passphrase: string): Promise<Uint8Array> =>
      (await openSealer(join(header, "kdf.json"), passphrase)).read(join(folder, "of-a-later-version"), 'a "purpose"');
    expect([...(await read(folder, NEXT))]).to.deep.equal([7]);
    expect(await codeOf(read(top, PASSPHRASE))).to.equal("sealed-file-damaged");
    expect(await codeOf(() => running.seal("a", Uint8Array.of(1)))).to.equal("passphrase-changed");
  });

  it("includes deliveries under the same passphrase, and names those under another one", async () => {
    await registrar.make(folder);
    await json(words);
    await json(["device", "init", join(folder, "batches/lamps/devices/0"), "--data", join(top, "device")], NEXT);
    const other = join(top, "other");
    await makeRegistrar(other, "of the devices");
    const { unchanged } = await json<PassphraseChange>([...words, "--data", other]);
    expect(unchanged).to.include("batches/lamps/devices/0/identity.sealed");
    await json(
      ["device", "init", join(other, "batches/lamps/devices/0"), "--data", join(top, "second")],
      "of the devices",
    );
  });

  it("changes all folders of a whole mesh, and its file with the passphrase", async () => {
    const inner = Object.entries(await makeWholeMesh(folder));
    const uses = (passphrase: string): unknown =>
      Promise.all(inner.map(([role, name]) => ROLES[role]?.use(join(folder, name), passphrase)));
    const before = await uses(PASSPHRASE);
    // As after a crash between two folders.
    await json([...words, "--data", join(folder, "operator")]);
    const { unchanged, former = "" } = await json<PassphraseChange>(words, "not used");
    expect(unchanged).to.deep.equal([]);
    // A second change leaves it, since devices outside the folder may still need it.
    await json(words);
    expect(await readFile(former, "utf8")).to.equal(`${PASSPHRASE}\n`);
    expect(await readFile(join(folder, "passphrase"), "utf8")).to.equal(`${NEXT}\n`);
    expect(await uses(NEXT)).to.deep.equal(before);
  });

  it("changes nothing with a wrong passphrase, without a new one, or in a folder that is in use", async () => {
    await registrar.make(folder);
    const before = await filesOf(folder);
    expectSentence(
      await swarmkeepInProcess(words, { SWARMKEEP_PASSPHRASE: "wrong" }),
      "environment",
      "wrong-passphrase",
    );
    expectSentence(await swarmkeep(words.slice(0, -2)), "usage", "passphrase-missing");
    const running = await openDataFolder(folder, "registrar");
    expectSentence(await swarmkeepInProcess(words), "environment", "folder-locked");
    await running.close();
    await makeFolder(join(folder, "shards/locks/1"));
    const generator = await takeLock(join(folder, "shards/locks/1"));
    expectSentence(await swarmkeepInProcess(words), "environment", "folder-locked");
    await generator.release();
    expect(await filesOf(folder)).to.deep.equal(before);
  });

  for (const [failpoint, valid] of [
    ["reseal.before-commit", PASSPHRASE],
    ["reseal.after-file", NEXT],
    ["reseal.before-erase", NEXT],
  ] as const) {
    it(`leaves one valid passphrase after a crash at ${failpoint}, and can be repeated`, async () => {
      await validator.make(folder);
      const [before, names] = [await validator.use(folder, PASSPHRASE), Object.keys(await filesOf(folder))];
      const killed = await swarmkeep(words, { SWARMKEEP_PASSPHRASE: PASSPHRASE, SWARMKEEP_FAILPOINT: failpoint });
      expect(killed.code, killed.stderr).to.equal(null);
      if (failpoint === "reseal.after-file") {
        expect(await codeOf(openSealer(join(folder, "kdf.json"), NEXT))).to.equal("passphrase-change-unfinished");
        const backup = await swarmkeepInProcess(["backup", "--data", folder, "--out", join(top, "backup")]);
        expectSentence(backup, "environment", "passphrase-change-unfinished");
      }
      await cp(folder, join(top, "started"), { recursive: true, filter: (path) => !path.endsWith(".live") });
      expect(await validator.use(join(top, "started"), valid)).to.deep.equal(before);
      expect(await filesOf(join(top, "started"))).to.have.all.keys(names);
      await json(words);
      expect(await validator.use(folder, NEXT)).to.deep.equal(before);
      expect(await filesOf(folder)).to.have.all.keys(names);
    });
  }
});
