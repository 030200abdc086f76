/** `keys import` of keys that OpenSSH and age have made, and which they keep using. */
import { randomBytes } from "node:crypto";
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { link, mkdir, readFile, readdir, symlink, writeFile } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";

import { bech32 } from "@scure/base";
import { expect } from "chai";

import { x25519Secret } from "../../../src/custody/client/import/secret-key.js";

import { type CustodianServer, startCustodians } from "../../custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { run, withTool } from "../../tools.js";
import { MAIN, PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { KEEPER, KEEPER_IDENTITY } from "../../custody/client/keeper.js";

describe("swarmkeep keys import", () => {
  let folder: string;
  let servers: CustodianServer[];
  let custodians: readonly string[];

  const ofClient = (words: readonly string[]) => ["keys", ...words, "--data", join(folder, "client")];
  const keys = (...words: readonly string[]) => swarmkeepInProcess(ofClient(words));
  /** For a command that has a standard input, or whose whole output matters, including logs. */
  const separately = (...words: readonly string[]) => swarmkeep(ofClient(words));
  const json = async (...words: readonly string[]): Promise<Record<string, unknown>> => {
    const { code, stdout, stderr } = await keys(...words, "--json");
    expect(code, stderr).to.equal(0);
    return JSON.parse(stdout) as Record<string, unknown>;
  };
  const imported = (name: string, file: string, ...words: readonly string[]) =>
    ["import", name, file, ...words, "--yes", "--custodian", ...custodians] as const;

  before(async () => {
    folder = await scratchFolder();
    const { pin } = await json("init", "--fast-keystore", "--recovery-recipient", KEEPER);
    servers = await startCustodians(folder, 3, [String(pin).slice(2)]);
    custodians = servers.map(({ identity, endpoint }) => `${Buffer.from(identity.pin).toString("hex")}@${endpoint}`);
  });
  after(async () => {
    for (const server of servers ?? []) await server.stop();
    await removeScratchFolders();
  });

  it("writes the key to no file, and prints it nowhere", async () => {
    const secret = randomBytes(32);
    const text = bech32.encodeFromBytes("age-secret-key-", secret).toUpperCase();
    await writeFile(join(folder, "secret"), text);
    const { code, stdout, stderr } = await separately(...imported("silent", join(folder, "secret"), "--delete-source"));
    expect(code, stderr).to.equal(0);
    const scalar = Buffer.from(x25519Secret(secret).scalar);
    const traces = [secret, scalar, Buffer.from(scalar).reverse()].flatMap((bytes) => [
      bytes,
      Buffer.from(bytes.toString("hex")),
      Buffer.from(bytes.toString("base64").slice(0, 40)),
    ]);
    traces.push(Buffer.from(text.slice(20, 60)));
    const places = await readdir(folder, { recursive: true, withFileTypes: true });
    const files = places.filter((place) => place.isFile()).map(({ parentPath, name }) => join(parentPath, name));
    expect(files.some((file) => file.includes("custodian-2"))).to.equal(true);
    for (const [where, content] of [
      ["output", Buffer.from(stdout + stderr)],
      ...(await Promise.all(files.map(async (file) => [file, await readFile(file)] as const))),
    ] as const) {
      expect(traces.filter((trace) => content.includes(trace)).length, where).to.equal(0);
    }
  });

  withTool("ssh-keygen", "keys of OpenSSH", () => {
    it("keeps the public key, names other copies, and deletes the file only on request", async () => {
      const file = join(folder, "id");
      const passphrase = join(folder, "passphrase");
      await writeFile(passphrase, "a passphrase\n", { mode: 0o600 });
      const words = ["-q", "-t", "ed25519", "-a", "2", "-N", "a passphrase", "-f", file];
      expect((await run("ssh-keygen", words)).code).to.equal(0);
      await writeFile(`${file}.bak`, "copy");
      await link(file, join(folder, "same"));
      await symlink(file, join(folder, "link"));

      expectSentence(await keys(...imported("me", file)), "usage", "key-passphrase-missing");
      const opened = ["--key-passphrase-file", passphrase, "--allow", "ssh-login"];
      const first = await json(...imported("me", file, ...opened));
      const [type, blob] = (await readFile(`${file}.pub`, "utf8")).split(" ");
      expect(first).to.include({ kind: "ed25519", imported: true, tried: true, ssh: `${type} ${blob} me` });
      const [own, copy, links, ...elsewhere] = first["otherCopies"] as string[];
      expect([own?.startsWith(`${file}: `), copy, links]).to.deep.equal([
        true,
        `${file}.bak`,
        `1 other names (hard links) of ${file}`,
      ]);
      expect(elsewhere.length).to.be.above(0);
      expect(existsSync(file)).to.equal(true);

      // The same command again deals nothing.
      const again = await json(
        ...imported("me", join(folder, "link"), ...opened, "--delete-source", "--give-up", "decryption"),
      );
      expect(again).to.include({ version: 1, tried: true, deleted: join(folder, "link") });
      expect([existsSync(file), existsSync(`${file}.bak`)]).to.deep.equal([false, true]);
      expect((await readFile(join(folder, "same"))).every((byte) => byte === 0)).to.equal(true);
      expect(await json("show", "me")).to.include({ imported: true });
    });

    it("refuses other keys, and another key under a name that is taken", async () => {
      const file = join(folder, "rsa");
      expect((await run("ssh-keygen", ["-q", "-t", "rsa", "-N", "", "-f", file])).code).to.equal(0);
      expectSentence(await keys(...imported("old", file, "--delete-source")), "usage", "key-unsupported");
      expect(existsSync(file)).to.equal(true);
      expect((await run("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(folder, "other")])).code).to.equal(
        0,
      );
      expectSentence(await keys(...imported("me", join(folder, "other"), "--delete-source")), "usage", "key-exists");
      expect(existsSync(join(folder, "other"))).to.equal(true);
      expectSentence(await separately(...imported("me", "-", "--delete-source")), "usage", "no-source");
    });
  });

  withTool("age", "identities of age", () => {
    it("decrypts files that were encrypted before", async () => {
      const identity = join(folder, "identity");
      const { stderr } = await run("age-keygen", ["-o", identity]);
      const recipient = stderr.trim().split(" ").at(-1) as string;
      await writeFile(join(folder, "dump"), "a dump");
      const words = ["-r", recipient, "-o", join(folder, "dump.age"), join(folder, "dump")];
      expect((await run("age", words)).code).to.equal(0);
      expect(await json(...imported("backup", identity))).to.include({ kind: "x25519", recipient, tried: true });
      await json("decrypt", "backup", join(folder, "dump.age"), "--out", join(folder, "opened"));
      expect(await readFile(join(folder, "opened"), "utf8")).to.equal("a dump");
      expectSentence(await keys(...imported("signer", identity, "--kind", "ed25519")), "usage", "import-kind");
    });

    withTool("ssh-keygen", "keys of OpenSSH that age has encrypted to", () => {
      it("keeps the file until custodians both sign and decrypt with the key, and encrypts until its deletion", async () => {
        const [file, letter, bin] = ["both", "letter", "bin"].map((name) => join(folder, name)) as [
          string,
          string,
          string,
        ];
        for (const path of [file, `${file}-other`])
          await run("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", path]);
        await writeFile(letter, "a letter");
        await run("age", ["-R", `${file}-other.pub`, "-R", `${file}.pub`, "-o", `${letter}.age`, letter]);

        expectSentence(await keys(...imported("login", file, "--delete-source")), "refused", "source-needed");
        const stricter = imported("login", file, "--allow", "ssh-login", "--delete-source", "--give-up", "decryption");
        expectSentence(await keys(...stricter), "usage", "key-exists");
        expect(existsSync(file)).to.equal(true);
        await json(...imported("letters", file, "--kind", "x25519", "--delete-source"));
        expect(existsSync(file)).to.equal(false);

        await json("decrypt", "letters", `${letter}.age`, "--out", `${letter}.opened`);
        expect(await readFile(`${letter}.opened`, "utf8")).to.equal("a letter");
        await mkdir(bin);
        const plugin = `#!/bin/sh\nexec "${process.execPath}" "${join(MAIN, "..", "age-plugin.js")}" "$@"\n`;
        await writeFile(join(bin, "age-plugin-swarmkeep"), plugin, { mode: 0o755 });
        const env = {
          PATH: `${bin}${delimiter}${process.env["PATH"]}`,
          SWARMKEEP_DATA: join(folder, "client"),
          SWARMKEEP_PASSPHRASE: PASSPHRASE,
        };
        const { stdout } = await promisify(execFile)("age", ["-d", "-j", "swarmkeep", `${letter}.age`], { env });
        expect(stdout).to.equal("a letter");

        const [approver, keeper] = [
          join(folder, "client", "recovery", "letters.1.recovery.age"),
          join(folder, "keeper.key"),
        ];
        await writeFile(keeper, KEEPER_IDENTITY);
        const recovery = ["--recovery", approver, "--identity-file", keeper];
        expectSentence(await keys("delete", "letters", "--yes"), "refused", "custody-unapproved");
        const [request] = (await json("approve", "letters", ...recovery))["requests"] as { sha256: string }[];
        await json("approve", "letters", "--sha256", String(request?.sha256), ...recovery);
        await json("delete", "letters", "--yes");
        expectSentence(await keys("encrypt", "letters", letter, "--out", `${letter}.lost`), "refused", "key-deleted");
        expect((await keys("list")).stdout.match(/\S+ {2}being deleted$/gm)).to.deep.equal(["letters  being deleted"]);
      });
    });
  });
});
