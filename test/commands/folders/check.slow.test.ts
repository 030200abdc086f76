/** `swarmkeep restore --check`. */
import { mkdir, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

import { expect } from "chai";

import { ageDecrypt } from "../../../src/base/runtime/age.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { openJournal } from "../../../src/base/runtime/journal.js";
import { SqliteStore } from "../../../src/base/runtime/sqlite-store.js";
import type { Backup } from "../../../src/commands/folders/backup.js";
import type { CheckedBackup } from "../../../src/commands/folders/check.js";
import { backupKey } from "../../backup-key.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { MAIN, PASSPHRASE, expectSentence } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { VERSIONS, unpacked } from "../../releases/archives.js";
import { run } from "../../tools.js";
import { ROLES, filesOf, json, makeRegistrar, makeWholeMesh } from "./roles.js";

describe("the check of a backup", () => {
  let [top, folder, file] = ["", "", ""];
  beforeEach(async () => {
    top = await scratchFolder();
    [folder, file] = [join(top, "folder"), join(top, "backup")];
  });
  afterEach(removeScratchFolders);

  const backUp = (...words: string[]): Promise<Backup> => json(["backup", "--data", folder, "--out", file, ...words]);
  const checked = (passphrase?: string): Promise<CheckedBackup> => json(["restore", "--check", file], passphrase);
  const attempt = (passphrase = PASSPHRASE, ...words: string[]) =>
    swarmkeepInProcess(["restore", "--check", file, ...words], { SWARMKEEP_PASSPHRASE: passphrase });
  const make = (role: string): unknown => ROLES[role]?.make(folder);

  /** Adds a journal of three segments, and two databases, of which one has its rows only in its log. */
  async function addStores(): Promise<void> {
    const journal = await openJournal(join(folder, "votes"), { segmentBytes: 64 });
    for (let i = 0; i < 3; i++) await journal.append(Buffer.alloc(64, "vote"));
    await journal.close();
    const path = join(top, "records.sqlite");
    const store = await SqliteStore.open(path, "CREATE TABLE rows (text)");
    await store.write(() => store.statement("INSERT INTO rows VALUES (?)").run("row"));
    for (const end of ["", "-wal"]) await writeFile(join(folder, `records.sqlite${end}`), await readFile(path + end));
    await store.close();
    await writeFile(join(folder, "closed.sqlite"), await readFile(path));
  }

  for (const role of Object.keys(ROLES))
    it(`accepts that of the role ${role} without its passphrase, while the folder is locked`, async () => {
      await make(role);
      const { createdAt, sha256 } = await backUp();
      const running = await openDataFolder(folder, role);
      const before = await filesOf(top);
      const result = await json<CheckedBackup>(["restore", "--check", file, "--data", folder]);
      expect(result).to.deep.include({ role, createdAt, sha256, unopened: [] });
      expect(result.keys).to.be.above(0);
      expect((await attempt("another passphrase")).stdout).to.contain("is good");
      expect(await filesOf(top).finally(() => running.close())).to.deep.equal(before);
    });

  it("reads the standard input, and leaves nothing in the temporary folder", async () => {
    await make("validator");
    await addStores();
    await writeFile(join(folder, "mesh.json"), JSON.stringify({ meshId: `0x${"ab".repeat(32)}` }));
    const { createdAt } = await backUp();
    const empty = join(top, "empty");
    await mkdir(empty);
    const script = 'cd "$3"; HOME=$3 TMPDIR=$3 exec "$0" "$1" restore --check - < "$2"';
    const { stdout, stderr } = await run("sh", ["-c", script, process.execPath, MAIN, file, empty]);
    expect(stdout, stderr).to.match(/^The backup is good.*\n +role +validator\n +mesh +0x(ab){32}\n/);
    expect(stdout).to.contain(new Date(createdAt * 1_000).toISOString());
    expect(stdout).to.match(/keys +3 opened .*\n +stores +3 read/);
    expect((await readdir(empty)).filter((name) => !/cache/.test(name))).to.deep.equal([]);
  });

  it("refuses an archive that is cut or changed, or has another digest", async () => {
    await make("keys");
    await backUp();
    expectSentence(await attempt(PASSPHRASE, "--sha256", "0".repeat(64)), "refused", "bad-backup");
    const whole = await readFile(file);
    const stored = gzipSync(gunzipSync(await ageDecrypt(whole, backupKey, file)), { level: 0 });
    stored.write("x", stored.indexOf('"format":1,"role":"keys"}'));
    for (const content of [whole.subarray(0, 0), whole.subarray(0, whole.length >> 1), whole.subarray(0, -1), stored]) {
      await writeFile(file, content);
      expectSentence(await attempt(), "refused", "bad-backup");
    }
  });

  it("names a key, store or setting that was already damaged or missing in the folder", async () => {
    await make("validator");
    await addStores();
    const other = join(top, "other");
    await json(["keys", "init", "--fast-keystore", "--data", other]);
    const segment = "votes/0000000000000002.journal";
    const edit = (pattern: RegExp, text: string) => (content: Buffer) =>
      Buffer.from(content.toString("latin1").replace(pattern, text), "latin1");
    const changes: [string, (content: Buffer) => Promise<Buffer> | Buffer | undefined, string?][] = [
      ["tls.sealed", () => readFile(join(other, "tls.sealed"))],
      ["tls.sealed", (content) => content.subarray(9)],
      ["tls.sealed", () => undefined],
      ["account.json", edit(/"ciphertext":"..../, '"ciphertext":"0000')],
      ["identity.json", edit(/("salt": ?")..../, "$10000")],
      ["identity.json", edit(/"crypto"/, '"cryptn"')],
      ["account.json", () => Buffer.from("{}")],
      ["validator.json", (content) => content.subarray(0, 9)],
      [segment, edit(/vote/, "veto")],
      [segment, () => undefined, "records 2 to 2 are missing"],
      ["closed.sqlite", (content) => Buffer.from(content).fill(7, 4_096)],
      ["closed.sqlite", () => Buffer.alloc(0)],
    ];
    for (const [name, change, named = name] of changes) {
      const path = join(folder, name);
      const original = await readFile(path);
      const changed = await change(original);
      await (changed === undefined ? rm(path) : writeFile(path, changed));
      await backUp();
      const outcome = await attempt();
      expect(outcome.stderr, name).to.contain(named);
      expectSentence(outcome, "refused", "backup-damaged");
      await writeFile(path, original);
    }
  });

  it("takes no folder in place of a file that the role needs", async () => {
    await make("validator");
    await rm(join(folder, "account.json"));
    await mkdir(join(folder, "account.json"));
    await backUp();
    const result = await attempt();
    expectSentence(result, "refused", "backup-damaged");
    expect(result.stderr).to.contain("lacks account.json");
  });

  it("the check finds a spare root key whose encrypted passphrase is damaged", async () => {
    await make("operator");
    const path = join(folder, "spare-root", "passphrase.age");
    await writeFile(path, (await readFile(path)).subarray(0, -1));
    await backUp();
    expectSentence(await attempt(), "refused", "backup-damaged");
  });

  it("names deliveries that have a passphrase of their own", async () => {
    await makeRegistrar(folder, "the factory's passphrase");
    await backUp();
    expect((await checked()).unopened).to.deep.equal(["batches/lamps/devices/0", "batches/lamps/devices/1"]);
    expect((await attempt()).stdout)
      .to.contain("was checked only in part")
      .and.not.contain("is good");
  });

  it("opens a whole mesh with the passphrase in it", async () => {
    await makeWholeMesh(folder);
    await writeFile(join(folder, "start.json"), "{}");
    await backUp();
    expect(await checked("another passphrase")).to.deep.include({ hasPassphrase: true, unopened: [] });
  });

  it("asks for no passphrase if the backup has no keys, and refuses --replace", async () => {
    await (await openDataFolder(folder, "explorer")).close();
    await backUp();
    expect((await swarmkeepInProcess(["restore", "--check", file], {})).stdout).to.contain("no passphrase is needed");
    expect((await attempt(PASSPHRASE, "--replace")).code).to.equal(2);
  });

  for (const version of VERSIONS.slice(2))
    it(`accepts the backups that version ${version} wrote`, async () => {
      const stored = await unpacked(version, "samples", "up/passphrase", "up/registrar/mesh.json");
      const passphrase = await readFile(join(stored, "up/passphrase"), "utf8");
      const { meshId } = JSON.parse(await readFile(join(stored, "up/registrar/mesh.json"), "utf8")) as CheckedBackup;
      for (const [name, role] of Object.entries({ registrar: "registrar", customer: "keys" })) {
        file = join(stored, `samples/${name}.backup`);
        expect(await checked(passphrase)).to.deep.include({ role, meshId, unopened: [] });
        expectSentence(await attempt("another passphrase"), "environment", "wrong-passphrase");
        const restored = join(top, name);
        const { stdout } = await swarmkeepInProcess(["restore", file, "--data", restored], {
          SWARMKEEP_PASSPHRASE: passphrase,
        });
        expect(stdout).to.contain("This backup has no passphrase");
        expect(Object.keys(await filesOf(restored)).join()).not.to.match(/for-restore|backup-seal/);
      }
    });
});
