/** A backup opens without the machine that it insures. */
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readFile, readdir, rename, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";

import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { expect } from "chai";

import { readIdentityFile } from "../../../src/base/runtime/age.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { backUp } from "../../../src/commands/folders/backup.js";
import { restore } from "../../../src/commands/folders/restore.js";
import { type Person, askedLock, keySource } from "../../../src/commands/shared/age-keys.js";
import { expectOtherPassphrase } from "../../../src/commands/shared/backup-lock.js";
import type { FirstKey } from "../../../src/local/local-custody.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { reportReady } from "../../../src/local/up-report.js";
import { openOperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { sparePassphrase } from "../../../src/operator/roots/spare-folder.js";
import type { CommandContext } from "../../../src/terminal/command.js";
import { NO_BACKUP_KEYS } from "../../backup-key.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { codeOf } from "../../errors.js";
import { expectNoSecretInFolder } from "../../secrets.js";
import { withTool } from "../../tools.js";
import { filesOf, passphraseFile } from "./roles.js";

const TYPED = "pear window seventy comet drill";

describe("a founder's backup", () => {
  let [disk, safe, founder, file, keyFile, recipient, target] = ["", "", "", "", "", "", ""];
  let root: Uint8Array;

  /** Runs a command on a machine that has only these variables. */
  const run = (words: readonly string[], variables = {}) =>
    swarmkeepInProcess(words, { ...NO_BACKUP_KEYS, ...variables });
  const onDisk = (...words: string[]) => run([...words, "--data", founder], { SWARMKEEP_PASSPHRASE: PASSPHRASE });
  const restoring = (...words: string[]) => ["restore", file, "--identity-file", keyFile, "--data", target, ...words];
  async function succeeds(command: ReturnType<typeof run>): Promise<string> {
    const { code, stdout, stderr } = await command;
    expect(code, stderr).to.equal(0);
    return stdout;
  }
  /** Returns the root of a folder that has its private key. */
  async function rootOf(folder: string, passphrase: string): Promise<Uint8Array> {
    const operator = await openOperatorFolder(folder, passphrase);
    await operator.root.sign("test", Uint8Array.of(1)).finally(() => operator.close());
    return operator.root.certificate;
  }
  const person = (answer: string, hidden: string): Person => ({
    write: () => undefined,
    ask: async () => answer,
    askHidden: async () => hidden,
  });

  beforeEach(async () => {
    [disk, safe] = [await scratchFolder(), await scratchFolder()];
    [founder, file, keyFile] = [join(disk, "founder"), join(safe, "founder.backup"), join(safe, "backup.key")];
    target = join(await scratchFolder(), "founder");
    const identity = await generateX25519Identity();
    recipient = await identityToRecipient(identity);
    await writeFile(keyFile, `# public key: ${recipient}\n${identity}\n`);
    await succeeds(onDisk("mesh", "init", "--local", "--fast-keystore", "--recipient", recipient));
    root = await rootOf(founder, PASSPHRASE);
    await succeeds(onDisk("backup", "--out", file));
  });
  afterEach(removeScratchFolders);

  it("a founder whose disk is gone restores from the backup and its recipient's key alone", async () => {
    await rm(disk, { recursive: true });
    const checked = await succeeds(run(["restore", "--check", file, "--identity-file", keyFile]));
    expect(checked).to.contain("is good").and.to.contain("4 opened with the passphrase in the backup");
    expect(await succeeds(run(restoring()))).to.contain(`${target}.passphrase`);
    expect((await stat(`${target}.passphrase`)).mode & 0o777).to.equal(0o600);
    expect(await rootOf(target, (await readFile(`${target}.passphrase`, "utf8")).trim())).to.deep.equal(root);
    const spare = join(target, "spare-root");
    const passphrase = await sparePassphrase(spare, () => readIdentityFile(keyFile));
    expect(await rootOf(spare, passphrase ?? "")).not.to.deep.equal(root);
    const again = ["backup", "--data", target, "--out", file, "--passphrase-file", `${target}.passphrase`];
    expect(await succeeds(run(again))).to.contain(`encrypted to ${recipient}`);
  });

  it("a restored folder gets the passphrase that the new machine has, and its spare key does not", async () => {
    const spare = await filesOf(join(founder, "spare-root"));
    const given = await passphraseFile(join(safe, "new"), "of the new machine");
    expect(await succeeds(run(restoring("--passphrase-file", given)))).to.contain("sealed again");
    expect(await rootOf(target, "of the new machine")).to.deep.equal(root);
    expect(await codeOf(rootOf(target, PASSPHRASE))).to.equal("wrong-passphrase");
    expect(await filesOf(join(target, "spare-root"))).to.include(spare);
    expect(existsSync(`${target}.passphrase`)).to.equal(false);
  });

  it("a passphrase file that was lost with the disk is written again, also inside the folder", async () => {
    for (const lost of [join(safe, "lost"), join(target, "own.passphrase")]) {
      await rm(target, { recursive: true, force: true });
      const variables = { SWARMKEEP_PASSPHRASE_FILE: lost, SWARMKEEP_BACKUP_IDENTITY_FILE: keyFile };
      await succeeds(run(["restore", file, "--data", target], variables));
      expect(await readFile(lost, "utf8")).to.equal(`${PASSPHRASE}\n`);
    }
  });

  it("nothing on the founder's disk opens the spare root key", async () => {
    const spare = join(founder, "spare-root");
    expect(await codeOf(rootOf(spare, PASSPHRASE))).to.equal("wrong-passphrase");
    await expectNoSecretInFolder(disk, [(await sparePassphrase(spare, () => readIdentityFile(keyFile))) ?? ""]);
  });

  it("doctor accepts a spare key that it cannot open, and warns a founder who has none", async () => {
    expect((await onDisk("doctor")).stdout)
      .to.match(/^ok +root-key/m)
      .and.not.match(/^[A-Z]+ +(passphrase|files)/m);
    await rm(join(founder, "spare-root"), { recursive: true });
    expect((await onDisk("doctor")).stdout).to.match(/^WARNING +root-key.*\n.*`swarmkeep mesh root spare`/m);
  });

  it("a backup restores nothing without its key, with another key, or if it is cut or extended", async () => {
    expectSentence(await run(["restore", file, "--data", target]), "usage", "identity-missing");
    const other = { SWARMKEEP_BACKUP_IDENTITY: await generateX25519Identity() };
    expectSentence(await run(["restore", file, "--data", target], other), "refused", "wrong-age-key");
    const whole = await readFile(file);
    const cut = [30, 150, whole.length >> 1, whole.length - 1].map((length) => whole.subarray(0, length));
    for (const content of [...cut, Buffer.concat([whole, Buffer.of(0)])]) {
      await writeFile(file, content);
      expectSentence(await run(restoring()), "refused", "bad-backup");
    }
    expect(await readdir(join(target, ".."))).to.deep.equal([]);
  });

  it("a backup is refused without a recipient, with a mistyped one, and with a wrong passphrase", async () => {
    const out = join(safe, "second");
    const backup = ["backup", "--data", founder, "--out", out];
    expectSentence(await run(backup), "usage", "passphrase-missing");
    expectSentence(await run(backup, { SWARMKEEP_PASSPHRASE: "another" }), "environment", "wrong-passphrase");
    expectSentence(await onDisk("backup", "--out", out, "--recipient", `${recipient}q`), "usage", "bad-age-recipient");
    await rm(join(founder, "backup-recipient"));
    expectSentence(await onDisk("backup", "--out", out), "usage", "recipient-missing");
    expect(await readdir(safe)).to.have.members(["founder.backup", "backup.key"]);
  });

  it("a backup is refused while its key lies in the folder that it copies", async () => {
    await mkdir(join(founder, "notes"));
    await writeFile(join(founder, "notes", "other"), await generateX25519Identity());
    await succeeds(onDisk("backup", "--out", file));
    await writeFile(join(founder, "notes", "key"), `\ufeff${await readFile(keyFile, "utf8")}`, "utf16le");
    expectSentence(await onDisk("backup", "--out", file), "usage", "backup-key-inside");
  });

  it("a folder remembers a new recipient, and the check names the spare key that is left with the old one", async () => {
    const identity = await generateX25519Identity();
    const next = await identityToRecipient(identity);
    const changed = await succeeds(onDisk("backup", "--out", file, "--recipient", next));
    expect(changed).to.contain(`still need the key of ${recipient}`);
    const check = () => succeeds(run(["restore", "--check", file], { SWARMKEEP_BACKUP_IDENTITY: identity }));
    expect(await check()).to.match(/checked only in part[^]*not opened.*: spare-root\n/);
    const { previous } = JSON.parse(await succeeds(onDisk("mesh", "root", "spare", "--fast-keystore", "--json")));
    await rm(previous, { recursive: true });
    await succeeds(onDisk("backup", "--out", file));
    expect(await check()).to.contain("is good");
  });

  it("after a spare key for a new recipient, the next backup opens with that key and not with the old one", async () => {
    const identity = await generateX25519Identity();
    const next = await identityToRecipient(identity);
    const { previous } = JSON.parse(
      await succeeds(onDisk("mesh", "root", "spare", "--recipient", next, "--fast-keystore", "--json")),
    );
    await rm(previous, { recursive: true });
    await succeeds(onDisk("backup", "--out", file));
    expectSentence(await run(restoring()), "refused", "wrong-age-key");
    const checked = await succeeds(run(["restore", "--check", file], { SWARMKEEP_BACKUP_IDENTITY: identity }));
    expect(checked).to.contain("is good");
  });

  it("the suggested backup commands keep or name the role", async () => {
    await rm(join(founder, "backup-recipient"));
    const variables = { SWARMKEEP_PASSPHRASE: PASSPHRASE, SWARMKEEP_DATA: founder };
    const { stderr } = await run(["backup", "--role", "founder", "--with-shares", "--out", file], variables);
    expect(stderr).to.contain(`swarmkeep backup --role founder --with-shares --out ${file} --recipient age1...`);
    const spare = run(["mesh", "root", "spare", "--recipient", recipient, "--fast-keystore"], variables);
    expect(await succeeds(spare)).to.contain("swarmkeep backup --role founder --out founder.backup");
  });

  describe("within a mesh of up", () => {
    let mesh = "";
    beforeEach(async () => {
      mesh = join(disk, "mesh");
      await (await openDataFolder(mesh, "own-mesh")).close();
      await rename(founder, join(mesh, "operator"));
      founder = join(mesh, "operator");
    });

    it("the spare key and the backup of the whole mesh have one recipient", async () => {
      const spare = (...words: string[]) => succeeds(onDisk("mesh", "root", "spare", "--fast-keystore", ...words));
      const backup = (...words: string[]) => succeeds(run(["backup", "--data", mesh, "--out", file, ...words]));
      const printed = await spare("--recipient", recipient);
      expect(await backup()).to.contain(`encrypted to ${recipient}`);
      expect(printed).to.contain(`swarmkeep backup --out own-mesh.backup --data ${mesh}\n`);
      const next = await identityToRecipient(await generateX25519Identity());
      await backup("--recipient", next);
      await spare();
      expect(await backup()).to.contain(`encrypted to ${next}`);
    });

    it("up mentions the spare key only while there is none", async () => {
      let printed = "";
      const context = { print: (_: unknown, text: string) => void (printed = text) } as unknown as CommandContext;
      const local = {
        workspace: { folder: { path: mesh, file: (...names: string[]) => join(mesh, ...names) } },
        mesh: { rpc: [] },
        ledger: { addresses: {} },
        running: { validators: [] },
      } as unknown as LocalMesh;
      const report = () => reportReady(context, local, [], { next: [] } as unknown as FirstKey, undefined, undefined);
      await report();
      expect(printed).to.contain("mesh file").and.not.contain("spare");
      await rm(join(founder, "spare-root"), { recursive: true });
      await report();
      expect(printed).to.contain("mesh root spare");
    });
  });

  it("a typed passphrase is refused if it is weak, or that of the folder", async () => {
    for (const weak of ["", "Summer-2027", "ab".repeat(20)])
      expect(await codeOf(askedLock("the backup", person("", weak)))).to.equal("passphrase-weak");
    expect(await askedLock("the backup", person(` ${recipient}`, ""))).to.deep.equal({ recipients: [recipient] });
    expect(await askedLock("the backup", person("", TYPED))).to.deep.equal({ passphrase: TYPED });
    expect(await codeOf(() => expectOtherPassphrase({ passphrase: TYPED }, TYPED))).to.equal("passphrase-reused");
  });

  it("a backup under a typed passphrase restores with that passphrase", async () => {
    await backUp(founder, file, { lock: { passphrase: TYPED }, passphrase: PASSPHRASE });
    expectSentence(await run(restoring()), "usage", "identity-missing");
    const key = keySource({}, "the backup", person("", TYPED));
    await restore(Readable.from([await readFile(file)]), target, { name: file, key, replace: false });
    expect(await rootOf(target, PASSPHRASE)).to.deep.equal(root);
    expect(JSON.parse(await succeeds(onDisk("backup", "--out", file, "--json")))).to.have.property("previous");
  });

  withTool("age", "a backup and the program age", () => {
    it("the programs age and tar open a backup and its spare key, and their output restores", async () => {
      const decrypted = (path: string): Buffer => execFileSync("age", ["-d", "-i", keyFile, path]);
      const input = decrypted(file);
      execFileSync("tar", ["-xz", "-C", safe], { input });
      expect(await readFile(join(safe, "passphrase"), "utf8")).to.equal(`${PASSPHRASE}\n`);
      expect(await filesOf(join(safe, "data"))).to.deep.equal(await filesOf(founder));
      const spare = join(safe, "data", "spare-root");
      await rootOf(spare, decrypted(join(spare, "passphrase.age")).toString().trim());
      await writeFile(file, input);
      await succeeds(run(["restore", file, "--data", target]));
    });
  });
});
