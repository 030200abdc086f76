import { existsSync } from "node:fs";
import { chmod, mkdir, readFile, readdir, stat, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

import { expect } from "chai";
import { type TarEntry, packTar } from "modern-tar";

import { decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import type { Backup } from "../../../src/commands/folders/backup.js";
import type { Restored } from "../../../src/commands/folders/restore.js";
import { LeaseStore } from "../../../src/committee/node/signing/lease-store.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { run } from "../../tools.js";
import { MAIN, PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { ROLES, filesOf, json, makeWholeMesh } from "./roles.js";

describe("backup and restore", () => {
  let [top, folder, file, target] = ["", "", "", ""];
  beforeEach(async () => {
    top = await scratchFolder();
    [folder, file, target] = [join(top, "folder"), join(top, "backup"), join(top, "restored")];
  });
  afterEach(removeScratchFolders);

  const backUp = (...words: string[]): Promise<Backup> => json(["backup", "--data", folder, "--out", file, ...words]);
  const restoring = (...words: string[]): string[] => ["restore", file, "--data", target, ...words];
  const modeOf = async (...path: string[]): Promise<string> => ((await stat(join(...path))).mode & 0o7777).toString(8);
  async function plant(role: string, files: readonly string[], path = folder): Promise<void> {
    await (await openDataFolder(path, role)).close();
    for (const name of files) {
      await mkdir(join(path, name, ".."), { recursive: true });
      await writeFile(join(path, name), name, { mode: 0o600 });
    }
  }

  for (const [role, { make, use }] of Object.entries(ROLES)) {
    it(`give a folder of the role ${role} back, which then works`, async () => {
      await make(folder);
      const before = await use(folder, PASSPHRASE);
      expect(await backUp()).to.deep.include({ role, leftOut: [], changing: [] });
      const files = await filesOf(folder);
      expect(await modeOf(file)).to.equal("600");
      expect((await json<Restored>(restoring())).role).to.equal(role);
      const { "restored.json": mark, "spare-root/restored.json": _, ...restored } = await filesOf(target);
      expect(mark).to.be.a("string");
      expect(restored).to.deep.equal(files);
      expect(await use(target, PASSPHRASE)).to.deep.equal(before);
    });
  }

  it("leave out shares and say so, and take every file that they do not know", async () => {
    const shares = ["ceremonies/3.sealed", "issuer-keys/a.share"];
    const others = [
      "custody/keys/a.sealed",
      "later/version.bin",
      `${"ä".repeat(100)}/${"n".repeat(200)}`,
      "folder.json",
      "backup-recipient",
    ];
    await plant("validator", [
      ...shares,
      ...others.slice(0, -2),
      "custody/approvals/a.sealed",
      "custody/runs/a.sealed",
      ".a.0123456789ab.tmp",
    ]);
    await symlink("nowhere", join(folder, "dangling"));
    const { leftOut } = await backUp();
    const named = ["ceremonies", "custody/approvals", "custody/runs", "dangling", "issuer-keys"];
    expect(leftOut.map(({ path }) => path)).to.deep.equal(named);
    expect((await swarmkeepInProcess(restoring())).stdout).to.contain("left out: ceremonies (shares");
    expect(await filesOf(target)).to.have.all.keys([...others, "restored.json"]);
    await backUp("--with-shares");
    await json(restoring("--replace"));
    expect(await filesOf(target)).to.have.all.keys([...others, ...shares, "restored.json"]);
  });

  it("keep all shares of a whole mesh, and the lease of its validators", async () => {
    const inner = await makeWholeMesh(folder);
    await plant("validator", ["ceremonies/1.sealed"], join(folder, "validators/1"));
    await plant("own-mesh", ["logs/validator-1.log", "chain.json"]);
    await (await LeaseStore.open(join(folder, "validators/1/presence.cbor"))).next();
    const running = await openDataFolder(join(folder, "validators/1"), "validator");
    const { stdout } = await swarmkeepInProcess(["backup", "--data", folder, "--out", file]).finally(() =>
      running.close(),
    );
    expect(stdout).to.contain("left out: logs");
    await json(restoring());
    const { "logs/validator-1.log": _, ...kept } = await filesOf(folder);
    expect(await filesOf(target))
      .to.include(kept)
      .and.to.include.keys("validators/1/restored.json");
    for (const [role, name] of Object.entries(inner)) {
      const use = (path: string): unknown => ROLES[role]?.use(join(path, name), PASSPHRASE);
      expect(await use(target)).to.deep.equal(await use(folder));
    }
  });

  it("include an explorer's index, which a node without history cannot give back", async () => {
    await plant("explorer", ["index.sqlite"]);
    await backUp();
    await json(restoring());
    expect(await filesOf(target)).to.include.keys("index.sqlite");
  });

  it("keep the revocations that the validators of a replaced mesh have seen since the backup", async () => {
    const word = (fill: number): Uint8Array => new Uint8Array(32).fill(fill);
    const sighting = (block: number) => [block, word(block), [[1, 256, word(9), word(block), word(0)]]] as const;
    const record = (number: number): string => join(folder, `validators/${number}/revocations.cbor`);
    await plant("own-mesh", []);
    for (const number of [1, 2]) {
      await plant("validator", [], join(record(number), ".."));
      await writeFile(record(number), encodeCbor([sighting(1)]));
    }
    await backUp();
    await writeFile(record(1), encodeCbor([sighting(3)]));
    await writeFile(record(2), "damaged");
    await json(["restore", file, "--data", folder, "--replace"]);
    const blocks = async (number: number): Promise<unknown> => {
      const limits = { maximumLength: 4_096, maximumDepth: 4 };
      return (decodeCbor(await readFile(record(number)), "record", limits) as [number][]).map(([block]) => block);
    };
    expect([await blocks(1), await blocks(2)]).to.deep.equal([[1, 3], [1]]);
  });

  it("mark the folder of a validator as old if it was running, and only then", async () => {
    await plant("validator", []);
    const book = await LeaseStore.open(join(folder, "presence.cbor"));
    for (let i = 0; i < 5; i++) await book.next();
    const restoredNumber = async (): Promise<number> => {
      await backUp();
      await json(restoring("--replace"));
      return (await LeaseStore.open(join(target, "presence.cbor"))).number;
    };
    const running = await openDataFolder(folder, "validator");
    expect(await restoredNumber().finally(() => running.close())).to.equal(3);
    expect(await restoredNumber()).to.equal(5);
  });

  it("set modes whatever the originals have, and store the content of links", async () => {
    await plant("device", ["certificate.pem", "identity.sealed", "private.json", "run.sh"]);
    await writeFile(join(top, "elsewhere"), "linked", { mode: 0o600 });
    await symlink(join(top, "elsewhere"), join(folder, "link"));
    for (const name of ["certificate.pem", "identity.sealed"]) await chmod(join(folder, name), 0o666);
    await chmod(join(folder, "run.sh"), 0o4700);
    await backUp();
    await mkdir(target, 0o755);
    await json(restoring());
    const names = ["", "certificate.pem", "identity.sealed", "private.json", "run.sh"];
    expect(await Promise.all(names.map((name) => modeOf(target, name)))).to.deep.equal([
      "700",
      "644",
      "600",
      "600",
      "600",
    ]);
    expect(await filesOf(target)).to.include({ link: Buffer.from("linked").toString("base64") });
  });

  it("never overwrite a folder, and move one aside only if it is unused and of the same role", async () => {
    await plant("keys", ["new"]);
    const { sha256 } = await backUp();
    await plant("device", ["old"], target);
    expectSentence(await swarmkeepInProcess(restoring()), "usage", "folder-exists");
    expectSentence(await swarmkeepInProcess(restoring("--replace")), "usage", "folder-role");
    await writeFile(join(target, "folder.json"), '{"format":1,"role":"keys"}');
    const running = await openDataFolder(target, "keys");
    expectSentence(await swarmkeepInProcess(restoring("--replace")), "environment", "folder-locked");
    await running.close();
    expectSentence(
      await swarmkeepInProcess(restoring("--replace", "--sha256", "0".repeat(64))),
      "refused",
      "bad-backup",
    );
    const { setAside = "" } = await json<Restored>(restoring("--replace", "--sha256", sha256));
    expect([existsSync(join(setAside, "old")), existsSync(join(target, "new"))]).to.deep.equal([true, true]);
    expectSentence(await swarmkeepInProcess(["restore", file, "--data", top, "--replace"]), "usage", "folder-exists");
  });

  it("refuse a missing folder, and an archive inside the folder", async () => {
    expectSentence(await swarmkeepInProcess(["backup", "--out", file]), "usage", "option-missing");
    expectSentence(await swarmkeepInProcess(["backup", "--data", top, "--out", file]), "usage", "no-data-folder");
    await plant("keys", []);
    const inside = await swarmkeepInProcess(["backup", "--data", folder, "--out", join(folder, "backup")]);
    expectSentence(inside, "usage", "backup-inside");
    expectSentence(await swarmkeepInProcess(restoring()), "environment", "file-missing");
  });

  it("pass a backup through a pipe", async () => {
    await plant("keys", ["a"]);
    const script = '"$0" "$1" backup --data "$2" --out - | "$0" "$1" restore - --data "$3"';
    const { code, stderr } = await run("sh", ["-c", script, process.execPath, MAIN, folder, target]);
    expect(code, stderr).to.equal(0);
    expect(await filesOf(target)).to.include.keys("a");
  });

  it("leave no folder after a crash, so that the restore can be repeated", async () => {
    await plant("keys", ["a"]);
    await backUp();
    expect((await swarmkeep(restoring(), { SWARMKEEP_FAILPOINT: "restore.before-rename" })).code).to.equal(null);
    expect(existsSync(target)).to.equal(false);
    const drafts = async (): Promise<string[]> =>
      (await readdir(join(target, ".."))).filter((name) => name.startsWith(".swarmkeep-restore-"));
    expect(await drafts()).to.have.length(1);
    await json(restoring());
    expect(await drafts()).to.deep.equal([]);
  });

  describe("of an invalid archive", () => {
    const ROLE = '{"format":1,"role":"keys"}';
    const entry = (name: string, body = "", more = {}): TarEntry => ({
      header: { name, size: body.length, ...more },
      body,
    });
    const bodiless = (name: string, type: "symlink" | "link" | "fifo" | "directory", linkname = ""): TarEntry => ({
      header: { name, type, size: 0, linkname },
    });
    async function archive(entries: readonly TarEntry[], declared = {}): Promise<Buffer> {
      const bytes = entries.reduce((sum, { header }) => sum + header.size, ROLE.length);
      const manifest = {
        format: 1,
        role: "keys",
        createdAt: 1,
        entries: entries.length + 1,
        bytes,
        leftOut: [],
        ...declared,
      };
      const first = [entry("swarmkeep-backup.json", JSON.stringify(manifest)), entry("data/folder.json", ROLE)];
      return gzipSync(await packTar([...first, ...entries]));
    }
    async function expectRefused(content: Uint8Array, why: string, code = "bad-backup"): Promise<void> {
      await writeFile(file, content);
      const outcome = await swarmkeepInProcess(restoring());
      expect(outcome.stderr).to.contain(why);
      expectSentence(outcome, code === "bad-backup" ? "refused" : "environment", code);
      expect(await readdir(top)).to.deep.equal(["backup"]);
    }

    it("write nothing outside the folder, and no link or special file", async () => {
      for (const name of [
        "data/../out",
        "../out",
        join(top, "out"),
        "data//a",
        "data/a\\b",
        "data/none/a",
        "data/lock.9",
      ]) {
        await expectRefused(await archive([entry(name, "x")]), "not a path in a data folder");
      }
      for (const type of ["symlink", "link", "fifo"] as const) {
        await expectRefused(await archive([bodiless("data/a", type, top), entry("data/a/out", "x")]), "neither a file");
      }
      await expectRefused(await archive([entry("data/a"), entry("data/a")]), "a path twice");
      await writeFile(
        file,
        await archive([bodiless("data/d/", "directory"), entry("data/d/a", "x", { mode: 0o6777 })]),
      );
      await json(restoring());
      expect(await modeOf(target, "d", "a")).to.equal("644");
    });

    it("refuse one that differs from its manifest, or does not fit", async () => {
      const one = [entry("data/a", "abc")];
      await expectRefused(await archive(one, { bytes: 28 }), "more than it declares");
      await expectRefused(await archive(one, { entries: 3 }), "files are missing");
      await expectRefused(await archive(one, { role: "device" }), "no data folder of the role device");
      await expectRefused(await archive(one, { leftOut: [{ path: "\u001b[2J", reason: "a" }] }), "a line of text");
      await expectRefused(await archive(one, { format: 4 }), "has format 4", "backup-newer");
      await expectRefused(await archive(one, { bytes: 2 ** 52 }), "the disk has", "disk-full");
      await expectRefused(gzipSync(await packTar(one)), "does not begin with");
      const padded = Buffer.concat([gunzipSync(await archive(one)), Buffer.alloc(20 << 20)]);
      await expectRefused(gzipSync(padded), "longer than it declares");
    });

    it("refuse one that is cut or changed", async () => {
      const whole = await archive([entry("data/a", "abc")]);
      for (const length of [0, 5, whole.length >> 1, whole.length - 1])
        await expectRefused(whole.subarray(0, length), "not a valid");
      const changed = Buffer.from(whole);
      changed[whole.length - 6] = (whole[whole.length - 6] ?? 0) ^ 1;
      await expectRefused(changed, "damaged");
      await expectRefused(await readFile("package.json"), "damaged");
    });
  });
});
