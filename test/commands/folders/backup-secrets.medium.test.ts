/** What the thief of a backup gets without its passphrase, for every role that `backup` offers. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

import { expect } from "chai";
import { Command } from "commander";
import { packTar, unpackTar } from "modern-tar";

import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { openNodeFolder } from "../../../src/chain/node-folder.js";
import { startComet } from "../../../src/chain/node/comet.js";
import { startGeth } from "../../../src/chain/node/geth.js";
import { writeGatewayKeys } from "../../../src/coap/folder.js";
import { rolesWithin } from "../../../src/commands/folders/nested.js";
import { withRoleOption } from "../../../src/commands/folders/chosen-folder.js";
import { openKeys, prepareBackups } from "../../../src/custody/client/key-folder.js";
import { newRecoveryFile } from "../../../src/custody/client/recovery-files.js";
import { prepareTokens } from "../../../src/custody/vault/tokens.js";
import { openKeys as openValidatorKeys } from "../../../src/daemon/settings.js";
import { makeCode } from "../../../src/fleet/enrolment-code.js";
import { announceReady } from "../../../src/local/ready-file.js";
import { storedRole } from "../../../src/terminal/founder-role.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { consortium } from "../../chain/sites.js";
import { PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { VERSIONS, unpacked } from "../../releases/archives.js";
import { expectNoSecret, expectNoSecretInFolder } from "../../secrets.js";
import { withTool } from "../../tools.js";
import { isClassified, secretsOf, unsealedOf } from "./folder-secrets.js";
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

  const given = (passphrase?: string) => (passphrase === undefined ? {} : { SWARMKEEP_PASSPHRASE: passphrase });
  const backUp = (words: readonly string[] = [], passphrase?: string) =>
    swarmkeepInProcess(["--json", "backup", "--data", folder, "--out", file, ...words], given(passphrase));
  const restore = (passphrase?: string) => swarmkeepInProcess(["restore", file, "--data", target], given(passphrase));
  const plainOf = async (...words: Parameters<typeof backUp>) => JSON.parse((await backUp(...words)).stdout).plain;

  /** Gives the folder's salt the form of version 0.4.0. */
  async function asReleased(): Promise<void> {
    const { recipient: _, ...released } = JSON.parse(await readFile(join(folder, "kdf.json"), "utf8"));
    await writeFile(join(folder, "kdf.json"), JSON.stringify(released));
  }

  /** Searches a backup as its thief would, and restores it as its owner would. */
  async function expectSafe(passphrase: string, words: readonly string[], atBackup?: string): Promise<void> {
    const secrets = [passphrase, ...(await secretsOf(folder, passphrase))];
    const { code, stdout, stderr } = await backUp(words, atBackup);
    expect([code, stderr]).to.deep.equal([0, ""]);
    const tar = gunzipSync(await readFile(file));
    expectNoSecret(tar, secrets, `the backup of ${folder}`);
    const roles = [...(await rolesWithin(folder))];
    const unknown = (await unpackTar(tar)).slice(1).filter(({ header, data }) => {
      const path = header.name.replace("data/", "");
      const [inner = "", role = ""] = roles.findLast(([one]) => one === "" || path.startsWith(`${one}/`)) ?? [];
      const within = inner === "" ? path : path.slice(inner.length + 1);
      return header.type === "file" && !isClassified(role, within, data ?? new Uint8Array());
    });
    expect(unknown.map(({ header }) => header.name)).to.deep.equal([]);

    await rm(target, { recursive: true, force: true });
    expect((await restore(passphrase)).stderr).to.equal("");
    const leftOut = (JSON.parse(stdout).leftOut as { path: string }[]).map(({ path }) => `${path}/`);
    const kept = async (path: string) =>
      Object.entries(await filesOf(path)).filter(
        ([name]) => !name.endsWith("restored.json") && !leftOut.some((one) => name.startsWith(one)),
      );
    expect(await kept(target)).to.include.deep.members(await kept(folder));
    expect(Object.keys(await filesOf(target)).filter((name) => /for-restore|backup-seal/.test(name))).to.deep.equal([]);
  }

  it("reveals no secret of a new folder of any role, although it was made without the passphrase", async () => {
    expect(FOLDERS).to.have.all.keys(OFFERED);
    for (const role of OFFERED) {
      folder = join(top, role);
      await FOLDERS[role]?.make(folder);
      if (role === "own-mesh") await expectSafe(`${PASSPHRASE} of the mesh`, ["--seal-all"]);
      else await expectSafe(PASSPHRASE, []);
    }
  });

  withTool("xz", "a released mesh", () => {
    let [mesh, passphrase] = ["", ""];
    before(async () => {
      mesh = join(await unpacked(VERSIONS.at(-1) ?? expect.fail("no release"), "up"), "up");
      passphrase = (await readFile(join(mesh, "passphrase"), "utf8")).trim();
    });

    it("has no share of the group keys or the P-256 issuer, and no recovery file, even for a thief of its passphrase", async () => {
      const omitted = { "validators/1": /^ceremonies\/|\.share$/, customer: /\.recovery$/ };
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
        await expectSafe(passphrase, path === "" ? ["--seal-all"] : ["--with-shares"], passphrase);
      }
    });
  });

  it("restores a sealed secret only with the passphrase of its time, and otherwise nothing", async () => {
    await FOLDERS["keys"]?.make(folder);
    const next = await passphraseFile(join(top, "next"), "the next passphrase");
    await json(["passphrase", "change", "--data", folder, "--new-passphrase-file", next]);
    await backUp();
    expectSentence(await restore(), "usage", "passphrase-missing");
    expectSentence(await restore(PASSPHRASE), "environment", "wrong-passphrase");
    expect(await readdir(top)).to.have.members(["folder", "backup", "next"]);
    await expectSafe("the next passphrase", []);
  });

  it("names each secret that it leaves unencrypted, and is not written at all with --seal-all", async () => {
    await FOLDERS["validator"]?.make(folder);
    await asReleased();
    expectSentence(
      await swarmkeepInProcess(["backup", "--data", folder, "--out", file, "--seal-all"], {}),
      "usage",
      "backup-unsealed",
    );
    expect(existsSync(file)).to.equal(false);
    expect((await backUp()).stderr)
      .to.contain("backup-unsealed")
      .and.to.contain("chain/keys.json");
    expect(await plainOf([], "the passphrase of another folder")).to.deep.equal(["chain/keys.json"]);
    expect((await restore()).code).to.equal(0);
    await expectSafe(PASSPHRASE, [], PASSPHRASE);
  });

  it("reveals no secret of an earlier version's folder once its daemon has started", async () => {
    const starts = {
      async validator() {
        const opened = await openDataFolder(folder, "validator");
        await openValidatorKeys(opened, PASSPHRASE).finally(() => opened.close());
      },
      keys: async () => prepareBackups(await openKeys(folder, PASSPHRASE), PASSPHRASE),
    };
    for (const [role, start] of Object.entries(starts)) {
      folder = join(top, role);
      await FOLDERS[role]?.make(folder);
      await asReleased();
      await start();
      await expectSafe(PASSPHRASE, []);
    }
  });

  it("reveals no token of a copy that an editor or a person has made of the token file", async () => {
    await make("keys", folder);
    const names = ["vault-tokens~", "vault-tokens.bak", ".vault-tokens.swp", "#vault-tokens#", "old-vault-tokens"];
    const token = randomBytes(32).toString("hex");
    for (const name of names) await writeFile(join(folder, name), token, { mode: 0o600 });
    expect(await plainOf()).to.deep.equal([]);
    expectNoSecret(gunzipSync(await readFile(file)), [token]);
    expect((await restore(PASSPHRASE)).code).to.equal(0);
    for (const name of names) expect(await readFile(join(target, name), "utf8")).to.equal(token);
  });

  it("reveals no token or password in a URL, and no one-time code", async () => {
    await make("registrar", folder);
    const [token, code] = [randomBytes(16).toString("hex"), makeCode()];
    const mesh = JSON.parse(await readFile(join(folder, "mesh.json"), "utf8"));
    const meshWith = (url: string): string => JSON.stringify({ ...mesh, rpc: [...mesh.rpc, url] }, undefined, 2);
    const files = {
      "mesh.json": meshWith(`https://node.example/v2/${token}`),
      "query.json": meshWith(`wss://[2001:db8::1]:8546?key=${token}`),
      "user.json": meshWith(`https://${token}@node.example`),
      "host.json": meshWith(`https://${token}.eth.node.example`),
      "webhook.json": JSON.stringify({ "head-overdue": true, webhook: `https://chat.example/${token}` }),
      "alertmanager.json": JSON.stringify({ alertmanager: `https://alerts.example/?key=${token}` }),
      "state.json": JSON.stringify({ rpc: { url: `https://node.example/${token}` } }),
      environment: `HTTPS_PROXY=http://swarmkeep:${token}@proxy.example:3128\n`,
      "codes.csv": `serial,index,code\nA1,256,${code}\n`,
    };
    expect(JSON.parse((await backUp()).stdout).sealed, "a URL without a secret").to.deep.equal([]);
    for (const [name, content] of Object.entries(files)) await writeFile(join(folder, name), content);
    expect(JSON.parse((await backUp()).stdout).sealed).to.have.members(Object.keys(files));
    expectNoSecret(gunzipSync(await readFile(file)), [token, code]);
    expect((await restore(PASSPHRASE)).code).to.equal(0);
    for (const [name, content] of Object.entries(files))
      expect(await readFile(join(target, name), "utf8")).to.equal(content);
  });

  it("reveals no token or key of an edited file, whatever its encoding, layout, escapes and comments", async () => {
    await make("registrar", folder);
    const token = randomBytes(16).toString("hex");
    const [url, own] = [`https://node.example/v2/${token}`, '"http://127.0.0.1:8545"'];
    const { rpc: _, ...mesh } = JSON.parse(await readFile(join(folder, "mesh.json"), "utf8"));
    const meshWith = (field: string): string => `{${field},\n${JSON.stringify(mesh).slice(1)}`;
    const texts = {
      usual: meshWith(`"rpc": ["${url}"]`),
      comment: meshWith(`"rpc": [ // provider's 19" rack\n"${url}"]`),
      nul: meshWith(`"rpc": [ /* \0 */ "${url}"]`),
      space: meshWith(`"rpc" : ["${url}"]`),
      slashes: meshWith(`"rpc": ["${url.replaceAll("/", "\\/")}"]`),
      escapes: meshWith(`"\\u0072pc": ["\\u0068${url.slice(1).replaceAll("/", "\\u002f")}"]`),
      backslash: meshWith(`"rpc": ["HTTPS://node.example\\\\${token}"]`),
      disabled: meshWith(`"rpc": [${own} /* , "${url}" */]`),
      noted: meshWith(`// before: ${url}\n"rpc": [${own}]`),
      twice: meshWith(`"rpc": [${own}], "rpc" : ["${url}"]`),
      alerts: `{"head-overdue": true, "webhook" /* chat */ : " ${url}"}`,
      key: `-----BEGIN PRIVATE KEY-----\n${token}\n-----END PRIVATE KEY-----\n`,
    };
    const encodings: Record<string, (text: string) => Buffer> = {
      utf8: (text) => Buffer.from(text),
      marked: (text) => Buffer.from(`\ufeff${text}`),
      little: (text) => Buffer.from(`\ufeff${text}`, "utf16le"),
      big: (text) => Buffer.from(text, "utf16le").swap16(),
    };
    const files = new Map<string, Buffer>();
    for (const [encoding, encode] of Object.entries(encodings)) {
      for (const [name, text] of Object.entries(texts)) files.set(`${name}.${encoding}`, encode(text));
      await writeFile(join(folder, `public.${encoding}`), encode(meshWith(`"rpc" : [ // own\n${own}, "ws://[::1]/"]`)));
    }
    for (const [name, content] of files) await writeFile(join(folder, name), content);
    expect(JSON.parse((await backUp(["--seal-all"])).stdout).sealed).to.have.members([...files.keys()]);
    expectNoSecret(gunzipSync(await readFile(file)), [token]);
    expect((await restore(PASSPHRASE)).code).to.equal(0);
    for (const [name, content] of files) expect(await readFile(join(target, name))).to.deep.equal(content);
  });

  it("reveals no TLS key that a killed agent has left staged", async () => {
    await make("device", folder);
    const key = randomBytes(64);
    await writeFile(join(folder, ".tls.p12.next"), key, { mode: 0o600 });
    expect(await plainOf()).to.deep.equal([]);
    expectNoSecret(gunzipSync(await readFile(file)), [key]);
    expect((await restore(PASSPHRASE)).code).to.equal(0);
  });

  it("is refused if its encrypted secrets were swapped", async () => {
    await FOLDERS["keys"]?.make(folder);
    await backUp();
    const entries = await unpackTar(gunzipSync(await readFile(file)));
    const sealed = entries.map(({ header }) => header).filter(({ name }) => name.endsWith(".sealed-for-restore"));
    const names = sealed.map(({ name }) => name).toReversed();
    for (const [i, header] of sealed.entries()) header.name = names[i] as string;
    await writeFile(file, gzipSync(await packTar(entries)));
    const refused = await restore(PASSPHRASE);
    expectSentence(refused, "refused", "bad-backup");
    expect(refused.stderr).to.contain("was modified");
  });

  it("keeps the passphrase of a whole mesh readable unless told otherwise, since nobody else may know it", async () => {
    await makeWholeMesh(folder);
    expect((await backUp([], PASSPHRASE)).stderr).to.contain("backup-unsealed");
    expect(await plainOf()).to.deep.equal(["passphrase"]);
    expect((await restore()).code).to.equal(0);
  });
});
