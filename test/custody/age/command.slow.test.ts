/** Files encrypted and decrypted by Debian's age, with X25519 keys that no machine has. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmod, readFile, readdir, stat, truncate, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";

import { expect } from "chai";

import { MAXIMUM_FILE_BYTES } from "../../../src/custody/age/age-files.js";
import { type CustodianServer, startCustodians } from "../client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { type Ran, run, withTool } from "../../tools.js";
import { MAIN, PASSPHRASE, expectSentence, swarmkeep } from "../../cli/command-line.js";
import { KEEPER } from "../client/keeper.js";

const TEXT = "a file for a key that no machine has\n";

describe("X25519 keys in custody", () => {
  let folder: string;
  let servers: CustodianServer[];
  let recipient: string;
  let identity: string;

  const at = (name: string): string => join(folder, name);
  const keys = (...words: readonly string[]) => swarmkeep(["keys", ...words, "--data", at("client")]);
  const json = async (...words: readonly string[]): Promise<Record<string, unknown>> => {
    const { code, stdout, stderr } = await keys(...words, "--json");
    expect(code, stderr).to.equal(0);
    return JSON.parse(stdout) as Record<string, unknown>;
  };
  const age = (...words: readonly string[]): Promise<Ran> =>
    new Promise((resolve) => {
      const env = {
        PATH: `${folder}:${process.env["PATH"]}`,
        HOME: folder,
        SWARMKEEP_DATA: at("client"),
        SWARMKEEP_PASSPHRASE: PASSPHRASE,
      };
      execFile("age", words, { cwd: folder, env, encoding: "utf8", timeout: 120_000 }, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? 1), stdout, stderr }),
      );
    });

  before(async () => {
    folder = await scratchFolder();
    const { pin } = await json("init", "--fast-keystore", "--recovery-recipient", KEEPER);
    servers = await startCustodians(folder, 3, [String(pin).slice(2)]);
    const custodians = servers.map(
      ({ identity: { pin: own }, endpoint }) => `${Buffer.from(own).toString("hex")}@${endpoint}`,
    );
    const created = await json("create", "backup", "--kind", "x25519", "--custodian", ...custodians);
    expect(created).to.include({ name: "backup", kind: "x25519", threshold: 2, shares: 3 });
    recipient = String(created["recipient"]);
    identity = String(created["identity"]);
    await writeFile(at("text"), TEXT);
    await writeFile(at("identity"), `# ${recipient}\n${identity}\n`);
    // Under the name with which npm installs it.
    const plugin = join(dirname(MAIN), "age-plugin.js");
    await writeFile(at("age-plugin-swarmkeep"), `#!/bin/sh\nexec "${process.execPath}" "${plugin}" "$@"\n`);
    await chmod(at("age-plugin-swarmkeep"), 0o755);
  });
  after(async () => {
    for (const server of servers ?? []) await server.stop();
    await removeScratchFolders();
  });

  withTool("age", "decryption by age", () => {
    it("decrypt what age has encrypted, while one custodian is away", async () => {
      // The first two stanzas are for others.
      const other = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";
      const encrypted = await age("-r", other, "-r", other, "-r", recipient, "-o", "text.age", "text");
      expect(encrypted.code, encrypted.stderr).to.equal(0);
      const [away] = servers as [CustodianServer];
      await away.stop();
      for (const how of [
        ["-i", "identity"],
        ["-j", "swarmkeep"],
      ]) {
        const { stdout, stderr } = await age("-d", ...how, "text.age");
        expect(stdout, stderr).to.equal(TEXT);
      }
      await away.start();
    });

    it("are unlocked by a passphrase for which age prompts", async function () {
      if (spawnSync("script", ["--version"]).error !== undefined) this.skip();
      expect((await age("-r", recipient, "-o", "asked.age", "text")).code).to.equal(0);
      // A terminal for age, which echoes what it shows.
      const env = { PATH: `${folder}:${process.env["PATH"]}`, HOME: folder, SWARMKEEP_DATA: at("client") };
      const command = "age -d -j swarmkeep -o asked asked.age";
      const terminal = spawn("script", ["-qec", command, "/dev/null"], { cwd: folder, env });
      let shown = "";
      terminal.stdout.on("data", (part: Buffer) => {
        const isAsked = !shown.includes("Passphrase of");
        shown += part.toString();
        if (isAsked && shown.includes("Passphrase of")) terminal.stdin.write(`${PASSPHRASE}\n`);
      });
      const [code] = (await once(terminal, "close")) as [number];
      expect(code, shown).to.equal(0);
      expect(await readFile(at("asked"), "utf8")).to.equal(TEXT);
    });

    it("report which custodians are unavailable if there are too few, and let age try its next identity", async () => {
      spawnSync("age-keygen", ["-o", at("spare")]);
      expect((await age("-e", "-i", "identity", "-i", "spare", "-o", "few.age", "text")).code).to.equal(0);
      expect((await age("-d", "-i", "identity", "few.age")).stdout).to.equal(TEXT);
      const away = servers.slice(1);
      for (const server of away) await server.stop();
      const { code, stdout, stderr } = await age("-d", "-i", "identity", "few.age");
      expect([code, stdout]).to.deep.equal([1, ""]);
      expect(stderr).to.contain("1 of the 2 shares").and.to.contain("custody-too-few");
      for (const { endpoint } of away) expect(stderr).to.contain(endpoint);
      expect((await age("-d", "-i", "identity", "-i", "spare", "few.age")).stdout).to.equal(TEXT);
      for (const server of away) await server.start();
    });

    it("have recovery files that only their keepers can read", async () => {
      spawnSync("age-keygen", ["-o", at("keeper")]);
      const keeper = spawnSync("age-keygen", ["-y", at("keeper")], { encoding: "utf8" }).stdout.trim();
      const custodians = servers.map(
        ({ identity, endpoint }) => `${Buffer.from(identity.pin).toString("hex")}@${endpoint}`,
      );
      const created = await json("create", "kept", "--recovery-recipient", keeper, "--custodian", ...custodians);
      const [file = ""] = created["recovery"] as string[];
      expect(await readdir(dirname(file)))
        .to.include("kept.2.recovery.age")
        .and.not.to.include("kept.1.recovery");
      expectSentence(await keys("delete", "kept", "--cancel", "--recovery", file), "refused", "wrong-age-key");
      const words = `keys delete kept --cancel --recovery - --data "${at("client")}"`;
      const line = `age -d -i "${at("keeper")}" "${file}" | SWARMKEEP_PASSPHRASE="${PASSPHRASE}" "$0" "${MAIN}" ${words}`;
      expect(await run("sh", ["-c", line, process.execPath], "", 120)).to.include({ stdout: "kept is kept\n" });
    });

    it("do not decrypt files for other recipients", async () => {
      const other = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";
      expect((await age("-r", other, "-o", "other.age", "text")).code).to.equal(0);
      const { code, stderr } = await age("-d", "-i", "identity", "other.age");
      expect(code).to.equal(1);
      expect(stderr).to.contain("no identity matched any of the recipients");
      const refused = await keys("decrypt", "backup", at("other.age"), "--out", at("other"));
      expectSentence(refused, "refused", "age-recipient");
    });

    it("exchange files with age by `keys encrypt` and `keys decrypt`", async () => {
      await json("encrypt", "backup", at("text"), "--out", at("ours.age"));
      expect((await age("-d", "-j", "swarmkeep", "ours.age")).stdout).to.equal(TEXT);
      for (const form of [[], ["--armor"]]) {
        expect((await age(...form, "-r", recipient, "-o", "theirs.age", "text")).code).to.equal(0);
        await json("decrypt", "backup", at("theirs.age"), "--out", at("decrypted"));
        expect(await readFile(at("decrypted"), "utf8")).to.equal(TEXT);
        expect((await stat(at("decrypted"))).mode & 0o777).to.equal(0o600);
      }
      const cut = (await readFile(at("ours.age"))).subarray(0, -1);
      await writeFile(at("cut.age"), cut);
      expectSentence(await keys("decrypt", "backup", at("cut.age"), "--out", at("cut")), "refused", "age-file");
    });
  });

  it("read a ciphertext as long as that of the largest file", async () => {
    await json("encrypt", "backup", at("text"), "--out", at("long.age"));
    const tags = (16 * MAXIMUM_FILE_BYTES) / 65_536;
    await truncate(at("long.age"), (await stat(at("long.age"))).size + MAXIMUM_FILE_BYTES + tags);
    expectSentence(await keys("decrypt", "backup", at("long.age"), "--out", at("long")), "refused", "age-file");
  });

  it("sign nothing", async () => {
    expectSentence(await keys("sign", "backup", at("text")), "refused", "custody-kind");
    expect((await keys("list")).stdout).to.include(`${recipient} backup\n`);
    const pin = "ab".repeat(32);
    const custodians = ["a", "b", "c"].map((host, i) => `${i}${pin.slice(1)}@${host}:1`);
    const created = await keys("create", "x", "--kind", "x25519", "--allow", "ssh-login", "--custodian", ...custodians);
    expectSentence(created, "usage", "custody-plan");
  });
});
