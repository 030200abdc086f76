/** What the thief of a backup gets without its key, for every role that `backup` offers. */
import { randomBytes } from "node:crypto";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";

import { expect } from "chai";
import { Command } from "commander";

import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { openNodeFolder } from "../../../src/chain/node-folder.js";
import { startComet } from "../../../src/chain/node/comet.js";
import { startGeth } from "../../../src/chain/node/geth.js";
import { writeGatewayKeys } from "../../../src/coap/folder.js";
import { withRoleOption } from "../../../src/commands/folders/chosen-folder.js";
import { newRecoveryFile } from "../../../src/custody/client/recovery-files.js";
import { prepareTokens } from "../../../src/custody/vault/tokens.js";
import { announceReady } from "../../../src/local/ready-file.js";
import { storedRole } from "../../../src/terminal/founder-role.js";
import { NO_BACKUP_KEYS } from "../../backup-key.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { consortium } from "../../chain/sites.js";
import { PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { VERSIONS, unpacked } from "../../releases/archives.js";
import { expectNoSecret, expectNoSecretInFolder } from "../../secrets.js";
import { withTool } from "../../tools.js";
import { secretsOf, unsealedOf } from "./folder-secrets.js";
import { ROLES, filesOf, json, makeWholeMesh, passphraseFile } from "./roles.js";

const OFFERED = [...new Set(withRoleOption(new Command()).options[0]?.argChoices?.map(storedRole))];
const INIT_NODE = ["validator", "init", "--operator", "north", "--chain-listen", "127.0.0.1:7410"];

/** Has both engines' key files written, which happens before the engines are looked for. */
async function writeEngineKeys(data: string): Promise<void> {
  const [node, { chain }, path] = [await openNodeFolder(data), await consortium(), process.env["PATH"]];
  const { signal } = new AbortController();
  await mkdir(node.file("data"));
  // Only geth itself could make its genesis.
  await writeFile(node.file("data", "geth.json"), JSON.stringify({ config: { blobSchedule: {} } }));
  process.env["PATH"] = data;
  await Promise.allSettled([startGeth(node, chain, data, signal), startComet(node, chain, data, undefined, signal)]);
  process.env["PATH"] = path;
  expect(await filesOf(node.file("data"))).to.include.keys("geth.key", "comet/config/priv_validator_key.json");
}

const make = (role: string, folder: string): unknown => (ROLES[role] ?? expect.fail(role)).make(folder);

/** Makes a new folder of each role. `stored` are the role's folders in a released mesh, which have seen more use. */
const FOLDERS: Readonly<Record<string, { stored: readonly string[]; make(folder: string): unknown }>> = {
  operator: { stored: ["operator"], make: (folder) => make("operator", folder) },
  validator: {
    stored: ["validators/1"],
    async make(folder) {
      await make("validator", folder);
      await json([...INIT_NODE, "--data", folder]);
      await writeEngineKeys(folder);
    },
  },
  registrar: { stored: ["registrar"], make: (folder) => make("registrar", folder) },
  holder: { stored: ["custodian"], make: (folder) => make("holder", folder) },
  keys: {
    stored: ["customer"],
    async make(folder) {
      await make("keys", folder);
      await prepareTokens(join(folder, "vault-tokens"));
      await mkdir(join(folder, "recovery"));
      for (const name of ["recovery/a.1.recovery", "added.recovery"]) await newRecoveryFile(join(folder, name));
    },
  },
  device: { stored: ["devices/lamp", "devices/meter", "devices/pump"], make: (folder) => make("device", folder) },
  "coap-gateway": {
    stored: [],
    make(folder) {
      const facts = { name: "hall", meshId: randomBytes(32), rootCertificate: randomBytes(8) };
      const keys = new Map([[256, randomBytes(32)]]);
      return writeGatewayKeys(folder, PASSPHRASE, facts, { base: 256, keys }, LIGHT_KDF);
    },
  },
  explorer: { stored: ["explorer"], make: async (folder) => (await openDataFolder(folder, "explorer")).close() },
  "own-mesh": {
    // Searching the whole mesh for all of its secrets takes as long as the other roles together, several times over.
    stored: IS_LONG_RUN ? [""] : [],
    async make(folder) {
      await makeWholeMesh(folder);
      await rm(join(folder, "registrar.csv"));
      const next = await passphraseFile(`${folder}.next`, `${PASSPHRASE} of the mesh`);
      await json(["passphrase", "change", "--data", folder, "--new-passphrase-file", next]);
      await announceReady(folder, { url: "http://127.0.0.1:1", key: randomBytes(16).toString("hex") });
      // geth writes these two itself.
      await mkdir(join(folder, "geth/data/geth"), { recursive: true });
      for (const name of ["nodekey", "jwtsecret"])
        await writeFile(join(folder, "geth/data/geth", name), randomBytes(32).toString("hex"), { mode: 0o600 });
    },
  },
};

describe("a stolen backup", function () {
  this.timeout(300_000);
  let [top, folder, file, target] = ["", "", "", ""];
  beforeEach(async () => {
    top = await scratchFolder();
    [folder, file, target] = [join(top, "folder"), join(top, "backup"), join(top, "restored")];
  });
  after(removeScratchFolders);

  const backUp = (words: readonly string[], passphrase: string) =>
    json(["backup", "--data", folder, "--out", file, ...words], passphrase);
  const restore = (passphrase: string) => json(["restore", file, "--data", target], passphrase);

  /** Searches a backup as its thief would, and restores it as its owner would. */
  async function expectSafe(passphrase: string, words: readonly string[] = []): Promise<void> {
    const { leftOut } = await backUp(words, passphrase);
    const stolen = await readFile(file);
    expectNoSecret(stolen, [passphrase, ...(await secretsOf(folder, passphrase))], `the backup of ${folder}`);
    expect(() => gunzipSync(stolen)).to.throw();
    const asThief = { ...NO_BACKUP_KEYS, SWARMKEEP_PASSPHRASE: passphrase };
    await rm(target, { recursive: true, force: true });
    expectSentence(await swarmkeepInProcess(["restore", file, "--data", target], asThief), "usage", "identity-missing");

    await restore(passphrase);
    const omitted = (leftOut as { path: string }[]).map(({ path }) => `${path}/`);
    const kept = async (path: string) =>
      Object.entries(await filesOf(path)).filter(
        ([name]) => !name.endsWith("restored.json") && !omitted.some((one) => name.startsWith(one)),
      );
    expect(await kept(target)).to.include.deep.members(await kept(folder));
  }

  it("a backup reveals no secret of a new folder of any role, even to a thief of its passphrase", async () => {
    expect(FOLDERS).to.have.all.keys(OFFERED);
    for (const role of OFFERED) {
      folder = join(top, role);
      await FOLDERS[role]?.make(folder);
      await expectSafe(role === "own-mesh" ? `${PASSPHRASE} of the mesh` : PASSPHRASE);
    }
  });

  withTool("xz", "a released mesh", () => {
    let [mesh, passphrase] = ["", ""];
    before(async () => {
      mesh = join(await unpacked(VERSIONS.at(-1) ?? expect.fail("no release"), "up"), "up");
      passphrase = (await readFile(join(mesh, "passphrase"), "utf8")).trim();
    });

    it("has no share of the group keys or the P-256 issuer, even for a thief of its passphrase", async () => {
      const omitted = { "validators/1": /^ceremonies\/|\.share$/ };
      for (const [role, files] of Object.entries(omitted)) {
        folder = join(mesh, role);
        const secrets = await secretsOf(folder, passphrase, (path) => files.test(path));
        const all = await unsealedOf(folder, passphrase);
        for (const secret of secrets) expect(() => expectNoSecret(all, [secret])).to.throw("contains secret");
        await backUp([], passphrase);
        await rm(target, { recursive: true, force: true });
        await restore(passphrase);
        await expectNoSecretInFolder(target, secrets);
        expectNoSecret(await unsealedOf(target, passphrase), secrets);
      }
    });

    it("reveals no secret of any folder of a mesh that the newest release has used", async () => {
      for (const path of OFFERED.flatMap((role) => FOLDERS[role]?.stored ?? [])) {
        folder = join(mesh, path);
        await expectSafe(passphrase, ["--with-shares"]);
      }
    });
  });

  it("a killed backup leaves no readable file of the folder beside the archive", async () => {
    await makeWholeMesh(folder);
    await writeFile(join(folder, "notes"), "a secret that no rule recognises");
    const out = await scratchFolder();
    const words = ["backup", "--data", folder, "--out", join(out, "backup")];
    expect((await swarmkeep(words, { SWARMKEEP_FAILPOINT: "backup.copied" })).code).to.equal(null);
    expect(Object.keys(await filesOf(out)).join()).to.contain("notes");
    await expectNoSecretInFolder(out, [PASSPHRASE, "a secret that no rule recognises"]);
  });
});
