/** Where the recovery files of new keys go, and how plain ones of earlier versions are mended. */
import { spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import { readIdentityFile } from "../../../src/base/runtime/age.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { openCustodyKeys } from "../../../src/custody/client/library.js";
import { readRecoveryFile } from "../../../src/custody/client/recovery-files.js";
import { createCustomer, customerFolder, localCustomer } from "../../../src/local/local-custody.js";
import { openWorkspace } from "../../../src/local/workspace.js";
import { NO_BACKUP_KEYS } from "../../backup-key.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { MAIN, PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import {
  type CustodianServer,
  codeOf,
  newKey,
  openKeysClient,
  startCustodians,
} from "../../custody/client/custodian-servers.js";
import { KEEPER, KEEPER_IDENTITY, KEEPER_KEY } from "../../custody/client/keeper.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { expectNoSecretInFolder, expectOverwritten } from "../../secrets.js";

const CLIENTS = ["undecided", "backed-up", "earlier", "lost", "heir", "typist"] as const;
type Client = (typeof CLIENTS)[number];

describe("the recovery files of a new key", () => {
  withoutDiskSynchronisation();
  const clock = new FakeClock(Date.now());
  const pins = new Map<Client, string>();
  let folder: string;
  let servers: CustodianServer[] = [];
  let named: string[];
  let identity: string[];

  const at = (...names: string[]): string => join(folder, ...names);
  const on = (client: Client, words: readonly string[], variables = {}) =>
    swarmkeepInProcess([...words, "--data", at(client)], {
      SWARMKEEP_PASSPHRASE: PASSPHRASE,
      ...NO_BACKUP_KEYS,
      ...variables,
    });
  async function done(client: Client, words: readonly string[], variables = {}): Promise<string> {
    const { code, stdout, stderr } = await on(client, words, variables);
    expect(code, stderr).to.equal(0);
    return stdout;
  }
  const create = (name: string, ...words: string[]) => ["keys", "create", name, ...words, "--custodian", ...named];
  const approverIn = async (path: string) => (await readRecoveryFile(path, undefined, KEEPER_KEY)).identity.key;

  before(async () => {
    folder = await scratchFolder();
    for (const client of CLIENTS) {
      const created = await done(client, ["keys", "init", "--fast-keystore", "--json"]);
      pins.set(client, (JSON.parse(created) as { pin: string }).pin.slice(2));
    }
    servers = await startCustodians(folder, 3, [...pins.values()], clock);
    named = servers.map(({ identity: { pin }, endpoint }) => `${Buffer.from(pin).toString("hex")}@${endpoint}`);
    await writeFile(at("keeper.key"), KEEPER_IDENTITY, { mode: 0o600 });
    identity = ["--identity-file", at("keeper.key")];
  });
  after(async () => {
    for (const server of servers) await server.stop();
    await removeScratchFolders();
  });

  it("are refused by the commands and the library unless each has a recipient or a folder", async () => {
    const stick = await scratchFolder();
    const pem = generateKeyPairSync("ed25519").privateKey.export({ format: "pem", type: "pkcs8" });
    await writeFile(at("key.pem"), pem, { mode: 0o600 });
    const importing = ["keys", "import", "a", at("key.pem"), "--custodian", ...named];
    for (const words of [create("a"), create("a", "--recovery-to", stick), importing])
      expectSentence(await on("undecided", words), "usage", "recovery-unprotected");
    const keys = await openCustodyKeys(at("undecided"), PASSPHRASE);
    const creating = keys.create("a", { custodians: named }).finally(() => keys.close());
    expect(await codeOf(creating)).to.equal("recovery-unprotected");
    expect([existsSync(at("undecided", "recovery")), await readdir(stick)]).to.deep.equal([false, []]);

    await done("undecided", create("a", "--recovery-to", stick, stick));
    expect(await readdir(stick)).to.have.members(["a.1.recovery", "a.2.recovery"]);
  });

  it("stop only the creation of transit keys, with a warning at the start, while they have no recipient", async () => {
    const words = ["keys", "run", "--json", "--vault", "0", "--socket", at("agent.sock"), "--custodian", ...named];
    const child = spawn(process.execPath, [MAIN, ...words, "--data", at("undecided")], {
      env: { PATH: process.env["PATH"], SWARMKEEP_PASSPHRASE: PASSPHRASE },
      stdio: ["ignore", "pipe", "pipe"],
    });
    let warnings = "";
    child.stderr.on("data", (text: Buffer) => (warnings += text.toString()));
    try {
      const [line] = (await once(child.stdout, "data")) as [Buffer];
      const { vault } = JSON.parse(line.toString()) as { vault: { address: string; tokens: string } };
      const headers = { "x-vault-token": (await readFile(vault.tokens, "utf8")).trim() };
      const created = await fetch(`${vault.address}/v1/transit/keys/orders`, { method: "POST", headers });
      expect(created.status).to.equal(400);
      expect(await created.text()).to.contain("keys init --recovery-recipient");
    } finally {
      child.kill("SIGTERM");
      await once(child, "close");
    }
    expect(warnings).to.contain('{"warning":{"code":"recovery-unprotected"');
  });

  it("are encrypted to the recipient of backups, so that a copy of the client's folder has no approver's key", async () => {
    await done("backed-up", create("b"), { SWARMKEEP_BACKUP_RECIPIENT: KEEPER });
    const files = [1, 2].map((number) => at("backed-up", "recovery", `b.${number}.recovery.age`));
    await expectNoSecretInFolder(at("backed-up"), await Promise.all(files.map(approverIn)));
    const adding = ["keys", "add", "copy", files[0] as string];
    expectSentence(await on("heir", adding), "usage", "identity-missing");
    await done("heir", [...adding, ...identity]);
  });

  it("are reported by doctor if they lie plain beside the client, and its command encrypts them", async () => {
    const recovery = at("earlier", "recovery");
    const [first, second] = [join(recovery, "c.1.recovery"), join(recovery, "c.2.recovery")];
    await mkdir(recovery, { mode: 0o700 });
    await done("earlier", create("c", "--recovery-to", recovery, recovery));
    await done("earlier", ["keys", "approve", "c", "--recovery", first]);
    const approvers = await Promise.all([first, second].map(approverIn));
    await writeFile(`${second}.age`, "of another key", { mode: 0o600 });

    const { stdout } = await on("earlier", ["doctor"]);
    const [, line = ""] = /^WARNING +recovery-files .*2 unencrypted.*\n.*`swarmkeep (.*?) --data/m.exec(stdout) ?? [];
    const mend = (recipient: string) => line.replace("RECIPIENT", recipient).split(" ");
    expectSentence(await on("earlier", mend(KEEPER.slice(0, -1))), "usage", "bad-age-recipient");
    await expectOverwritten(first, () => done("earlier", mend(KEEPER)));

    expect((await on("earlier", ["doctor"])).stdout).to.match(/^ok +recovery-files/im);
    await expectNoSecretInFolder(at("earlier"), approvers);
    expect(await readFile(`${second}.age`, "utf8")).to.equal("of another key");
    const aside = (await readdir(recovery, { recursive: true })).filter((name) => /^previous-.*\.age$/.test(name));
    for (const file of [`${first}.age`, join(recovery, aside.join())])
      await done("earlier", ["keys", "approve", "c", "--recovery", file, ...identity]);
    await done("earlier", create("later"));
  });

  it("are in a backup, and hand the key over after the loss of the client's disk", async () => {
    await done("lost", ["keys", "init", "--recovery-recipient", KEEPER]);
    const { ssh } = JSON.parse(await done("lost", create("d", "--json"))) as { ssh: string };
    await done("lost", ["backup", "--out", at("lost.backup"), "--recipient", KEEPER]);
    await rm(at("lost"), { recursive: true });
    await done("lost", ["restore", at("lost.backup"), ...identity]);
    const handover = ["keys", "rotate", "d", "--customer", pins.get("heir") as string];
    for (const number of [1, 2])
      await done("heir", [...handover, "--recovery", at("lost", "recovery", `d.${number}.recovery.age`), ...identity]);
    await clock.advance(7 * 86_400_000);
    expect(await done("heir", handover)).to.contain(ssh);
  });

  it("open with the passphrase that was typed last, if an interrupted creation is repeated", async function () {
    // Each use of a passphrase takes the time of scrypt.
    this.timeout(300_000);
    const client = await openKeysClient(at("typist"), PASSPHRASE);
    const key = { ...newKey(servers, 2, client.folder.identity.pin), recoveryTo: [await scratchFolder()] };
    const typing = (passphrase: string, more = {}) =>
      createKey({ ...client, recoveryLock: async () => ({ passphrase }), ...more }, "e", key);
    try {
      const directory = { list: () => Promise.reject({ code: "away" }) };
      expect(await codeOf(typing("the first passphrase", { directory }))).to.equal("away");
      const { plan } = await typing("the second passphrase");
      const path = at("typist", "recovery", "e.2.recovery.age");
      const file = await readRecoveryFile(path, undefined, { passphrase: "the second passphrase" });
      expect(file.identity.pin).to.deep.equal(plan.policy.approvers?.[1]);
    } finally {
      client.close();
    }
  });

  it("have a key outside the client's folder in a local mesh, also in one of an earlier version", async () => {
    const workspace = await openWorkspace(at("mesh"), { role: "own-mesh", persist: true, fresh: false, validators: 4 });
    const [client, path] = [customerFolder(workspace), at("mesh", "recovery.key")];
    const settings = () => readFile(join(client, "client.json"), "utf8");
    try {
      await createCustomer(workspace);
      const [first, key] = [await settings(), await readIdentityFile(path)];
      expect(first).to.match(/"recoveryRecipient":"age1/);
      await expectNoSecretInFolder(client, key.identities);

      await writeFile(join(client, "candidates"), "");
      await rm(join(client, "client.json"));
      await localCustomer(workspace);
      expect(await settings()).to.equal(first);
      await rm(path);
      await localCustomer(workspace);
      expect([await settings(), existsSync(path)], "after the user has taken the key away").to.deep.equal([
        first,
        false,
      ]);
    } finally {
      await workspace.folder.close();
    }
  });
});
