/**
 * Scenario: administrators follow "Go to production" by its literal commands, at terminals of clean Debian containers. It
 * takes minutes, and needs root, debootstrap, systemd-nspawn, nft, swtpm, openssl and the packages, so only
 * `npm run soak -- --production` runs it.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { expectNoSecretInFolder } from "../secrets.js";
import { run } from "../tools.js";
import type { Container } from "./container.js";
import { ContainerTpm } from "./container-tpm.js";
import { SYSTEMD, stepsOf } from "./instructions.js";
import { COMMANDS, MACHINES, PAGE_TEXT, type PageCommand, SITES, pageCommand } from "./production-page.js";
import { doctorsRemarks, expectNobodyUnreachable, expectSitesWorking } from "./production/checks.js";
import { expectIssuanceAndRevocation } from "./production/devices.js";
import { FINGERPRINT, FOUNDERS_FOLDER, Founding, GUESTS, installOn } from "./production/founding.js";
import { Guide } from "./production/guide.js";
import { ProductionMesh } from "./production/mesh.js";
import { packagesOf, roleOf } from "./production/roles.js";
import { CTRL_C } from "./terminal-session.js";

const FIFTH = "harbour";
/** The site that seals its passphrase. */
const SEALED = "west";
const PASSPHRASE_FILE = "/etc/swarmkeep/validator.passphrase";

describe('the page "Go to production", on clean Debian machines', function () {
  this.timeout(1_800_000);
  this.bail(true);
  let mesh: ProductionMesh;
  let founding: Founding;
  const tpms: ContainerTpm[] = [];
  let keptPassphrase = "";

  const on = (name: string): Container => mesh.on(name);
  /** Returns a command from the page's running text. */
  const quoted = (text: string): string => new RegExp(`\`(swarmkeep-as [^\`]*${text}.*?)\``).exec(PAGE_TEXT)?.[1] ?? "";
  const remarksOn = async (...names: string[]): Promise<string[]> =>
    (await Promise.all(names.map((name) => doctorsRemarks(mesh, name)))).flat();

  const seal = (machine: Container, file: string): Promise<string> =>
    machine.run(`cd /usr/share/swarmkeep/drop-ins\n${stepsOf("drop-ins/tpm.conf").join("")}`, {
      ROLE: "validator",
      UNIT: "swarmkeep-validator",
      PASSPHRASE_FILE: file,
    });

  before(async () => {
    expect((await run("which", ["swtpm"])).code, "swtpm is missing").to.equal(0);
    mesh = await ProductionMesh.create([...MACHINES, FIFTH]);
    founding = new Founding(mesh);
    for (const name of MACHINES) await mesh.machines.addClean(name);
    await on(SEALED).stop();
    tpms.push(await ContainerTpm.attach(on(SEALED)));
    await on(SEALED).boot();
  });

  afterEach(function () {
    return mesh.report(this.currentTest);
  });

  after(async () => {
    await mesh?.machines.close();
    for (const tpm of tpms) await tpm.stop();
    await mesh?.close();
  });

  it("installs the packages on machines without Node, npm, Go or a compiler", async () => {
    await founding.install();
    for (const [name, machine] of mesh.machines.all)
      expect((await machine.attempt("command -v node npm go cc gcc clang make")).stdout, name).to.equal("");
  });

  it("founds the mesh when the founder has compared the fingerprints, although a site interrupts its command", async () => {
    let first = "no fingerprint";
    const screen = await founding.found(async (joining) => {
      const interrupted = mesh.start("north", joining);
      first = await interrupted.shows(FINGERPRINT);
      interrupted.type(CTRL_C);
      await interrupted.endsWith(130);
      expect((await on("north").attempt("pgrep -a -u swarmkeep-validator")).stdout).to.equal("");
    });
    expect(screen).to.contain(first);
  });

  it("has the gateway's nginx accept the device", () => founding.addGatewayAndDevice());

  it("lets the device pass only as a client, and the gateway only as a server", async () => {
    const verdict = async (name: string, purpose: string): Promise<string> => {
      const file = (base: string): string => mesh.pathOn(name, `/var/lib/swarmkeep-tls/${base}`);
      const words = ["verify", "-purpose", purpose, "-CAfile", file("ca.crt"), file("tls.crt")];
      const { code, stderr } = await run("openssl", words);
      return code === 0 ? "accepted" : stderr;
    };
    expect(await verdict("device", "sslclient")).to.equal("accepted");
    expect(await verdict("device", "sslserver")).to.contain("certificate purpose");
    expect(await verdict("gateway", "sslserver")).to.equal("accepted");
    expect(await verdict("gateway", "sslclient")).to.contain("certificate purpose");
  });

  it("shows nobody as unreachable behind the page's firewalls", () =>
    expectNobodyUnreachable(mesh, ["founder", ...GUESTS]));

  it("leaves doctor nothing to remark", async () => {
    expect(await remarksOn(...MACHINES)).to.deep.equal([]);
  });

  it("has nginx refuse the device after its revocation", () => founding.revokeDevice());

  it("makes the backups, and has then run all commands of the page", async () => {
    await founding.backUp();
    expect(founding.followed).to.deep.equal(COMMANDS);
    const count = COMMANDS.flatMap((command) => (command.isCheck ? [] : command.machines)).length;
    expect(count).to.be.at.most(30);
    expect(PAGE_TEXT).to.contain(`with ${count} commands`);
  });

  it("has given each machine its own passphrase, and serves metrics", async () => {
    const passphrases = MACHINES.map((name) => mesh.read(name, `/etc/swarmkeep/${roleOf(name)}.passphrase`));
    expect(new Set(passphrases)).to.have.length(MACHINES.length);
    for (const name of [...GUESTS, "gateway"]) {
      const port = { registrar: 9470, gateway: 9472 }[name] ?? 9464;
      expect(await on(name).run(`curl -sS --fail http://127.0.0.1:${port}/metrics`), name).to.match(/^swarmkeep_/m);
    }
  });

  it("has recorded each guest's joining in the words that swarmkeep-as looks for", () => {
    const words = /grep -q '(.*)' "\$data\/invited\.json"/.exec(readFileSync(join(SYSTEMD, "swarmkeep-as"), "utf8"));
    for (const name of GUESTS)
      expect(mesh.read(name, `/var/lib/swarmkeep-${roleOf(name)}/${roleOf(name)}/invited.json`)).to.contain(words?.[1]);
  });

  it("changes nothing when a command of the founding is repeated without a terminal", async () => {
    const state = `systemctl show -p Id,MainPID,NRestarts,UnitFileState 'swarmkeep-*' | sort
      find /etc/swarmkeep -type f -printf '%p %i %T@\\n' | sort`;
    for (const { text, machines: names } of ["mesh create", "validator join", "fleet join"].map(pageCommand)) {
      for (const name of names) {
        const before = await on(name).run(state);
        expect(JSON.parse(await on(name).run(`cd; ${text} --json`)), name).to.include({ changed: false });
        expect(await on(name).run(state), name).to.equal(before);
        expect(before, name).not.to.match(/NRestarts=[1-9]/);
      }
    }
  });

  it("runs a validator and its commands with a passphrase that is sealed to the TPM", async () => {
    keptPassphrase = mesh.read(SEALED, PASSPHRASE_FILE).trim();
    await on(SEALED).run("apt-get install -y tpm2-tools");
    await seal(on(SEALED), PASSPHRASE_FILE);
    await expectSitesWorking(mesh);
    expect(await remarksOn(SEALED)).to.deep.equal([]);
    expect(await on(SEALED).run("swarmkeep-as validator doctor")).to.match(/passphrase +it opens the folder/);
    expect(await on(SEALED).run("ls /etc/swarmkeep")).to.equal("chain.json\nmesh.json\nvalidator.cred");
  });

  it("keeps that site working through a new installation of its packages", async () => {
    const pids = (): Promise<string> => on(SEALED).run("systemctl show --value -p MainPID swarmkeep-{chain,validator}");
    const before = (await pids()).split(/\s+/);
    await on(SEALED).run("cd; apt-get install -y --reinstall ./swarmkeep*.deb");
    await expectSitesWorking(mesh);
    expect((await pids()).split(/\s+/)).not.to.contain.oneOf(before);
  });

  it("works without a command after all machines have restarted, the sites last", async () => {
    await Promise.all(MACHINES.map((name) => on(name).stop()));
    await mesh.machines.addCopy("copy", SEALED);
    for (const name of ["device", "gateway", "registrar", "founder"]) await on(name).boot();
    for (const name of SITES) {
      await on(name).boot();
      // Its validator has to outlast a ledger without a quorum.
      await on(name).until("journalctl -q -b -u swarmkeep-validator -t env | grep .");
    }
    await expectSitesWorking(mesh);
    await on("registrar").until("swarmkeep-as registrar mesh status --check");
    await mesh.follow(COMMANDS.findLast(({ text }) => text.includes("curl")) as PageCommand, ["device"]);
    await expectIssuanceAndRevocation(mesh, "M-002");
    await on("registrar").until("curl -sS --fail http://127.0.0.1:9470/health");
    await on("founder").until("swarmkeep-as operator mesh status --check");
    for (const name of MACHINES)
      expect(await on(name).run("systemctl list-units -q --failed 'swarmkeep-*' 'nginx*'"), name).to.equal("");
  });

  it("has the passphrase nowhere on a copy of the sealed site's disk", async () => {
    for (const folder of ["/etc/swarmkeep", "/etc/systemd/system/swarmkeep-validator.service.d"])
      await expectNoSecretInFolder(mesh.pathOn("copy", folder), [keptPassphrase]);
    const search = (name: string, text: string) => run("grep", ["-rlF", "-D", "skip", "-f", "-", on(name).root], text);
    expect(await search("copy", keptPassphrase)).to.include({ code: 1, stdout: "" });
    expect((await search("east", mesh.read("east", PASSPHRASE_FILE))).stdout).to.contain(PASSPHRASE_FILE);
  });

  for (const tpm of ["no", "another"]) {
    it(`opens no share on that copy with ${tpm} TPM`, async () => {
      const copy = on("copy");
      await copy.stop();
      if (tpm === "another") tpms.push(await ContainerTpm.attach(copy));
      await copy.boot();
      await copy.until("journalctl -q -b -u swarmkeep-validator | grep 243/CREDENTIALS");
      const { code, stderr } = await copy.attempt(`systemctl stop swarmkeep-{chain,validator}
        swarmkeep-as validator validator run --mesh /etc/swarmkeep/mesh.json`);
      expect(stderr).to.contain("TPM does not open").and.contain("no passphrase was given");
      expect(code).to.equal(2);
    });
  }

  it("restores that site's backup with its key alone, and seals its passphrase to another TPM", async () => {
    const copy = on("copy");
    mesh.bringBackupKey("copy");
    await copy.run(`cd; rm -r /var/lib/swarmkeep-validator/validator
      swarmkeep-as validator restore --identity-file backup.key - < validator.backup`);
    expect(mesh.read("copy", PASSPHRASE_FILE).trim()).to.equal(keptPassphrase);
    await seal(copy, PASSPHRASE_FILE);
    const { stdout } = await copy.attempt("swarmkeep-as validator doctor");
    expect(stdout).to.match(/passphrase +it opens the folder/);
    const member = "/var/lib/swarmkeep-validator/validator/member.json";
    expect(mesh.read("copy", member)).to.equal(mesh.read(SEALED, member));
  });

  it("starts the restored site's units when its command of the founding is repeated", async () => {
    await on("copy").run(`systemctl -q disable --now swarmkeep-{chain,validator}; rm /etc/swarmkeep/*.json
      cd; ${pageCommand("validator join").text}
      systemctl is-enabled swarmkeep-chain; systemctl is-enabled swarmkeep-validator`);
    await on("copy").stop();
  });

  it("admits a fifth site", async () => {
    await mesh.machines.addClean(FIFTH);
    await installOn(mesh, FIFTH);
    const founder = mesh.start("founder", quoted("mesh invite"));
    await founder.shows(/^waiting/m);
    mesh.carry(`${FOUNDERS_FOLDER}/invitations/${FIFTH}.txt`, "founder", [FIFTH], "invitation.txt");
    const guest = mesh.start(FIFTH, pageCommand("validator join").text);
    const all = Promise.all([founder, guest].map((session) => session.endsWith(0)));
    await Promise.race([founder.shows(/admission-harbour\.json/), all]);
    mesh.carry(`${FOUNDERS_FOLDER}/admission-${FIFTH}.json`, "founder", SITES, `admission-${FIFTH}.json`);
    for (const name of SITES) {
      const shown = await mesh.start(name, quoted("validator approve")).endsWith(0);
      for (const value of [/^account +(\S+)/m, /^node +(\S+)/m]) expect(shown).to.contain(await guest.shows(value));
    }
    for (const name of SITES) await mesh.start(name, `${quoted("validator approve")} --yes`).endsWith(0);
    await all;
    await on("north").until(`swarmkeep-as validator chain status | grep -E '^voting +${FIFTH}'`);
    expect(await remarksOn(FIFTH)).to.deep.equal([]);
  });

  it("issues and revokes without a remark of doctor when the root key is offline", async () => {
    await mesh.follow(pageCommand("operator backup"), ["founder"]);
    expect(await remarksOn("founder")).to.deep.equal([]);
    await on("founder").stop();
    await expectIssuanceAndRevocation(mesh, "M-003");
    expect(await remarksOn(...GUESTS, "gateway")).to.deep.equal([]);
  });

  it("a founder whose disk is gone restores from the backup and its recipient's key alone", async () => {
    const root = mesh.read("founder", `${FOUNDERS_FOLDER}/root.pem`);
    mesh.carry("operator.backup", "founder", ["north"]);
    await mesh.machines.erase("founder");
    mesh.bringBackupKey("north");
    await new Guide(mesh, "backups", "Check a backup", { "your computer": ["north"] }).followThrough();

    await mesh.machines.addClean("founder");
    await installOn(mesh, "founder");
    mesh.carry("operator.backup", "north", ["founder"]);
    mesh.bringBackupKey("founder");
    await new Guide(mesh, "recover", "The founder's folder").followThrough();
    expect(mesh.read("founder", `${FOUNDERS_FOLDER}/root.pem`)).to.equal(root);
    // The spare key opens with the same key, and the root key signs for a new one.
    const asFounder = (words: string): Promise<string> => on("founder").until(`cd; swarmkeep-as operator ${words}`);
    const spare = `--spare ${FOUNDERS_FOLDER}/spare-root --identity-file backup.key`;
    expect(JSON.parse(await asFounder(`mesh root replace ${spare} --out -`))).to.be.an("object");
    expect(await asFounder("mesh root spare")).to.match(/^spare key +SHA-256/m);
  });

  it("stops a site's units, and keeps its keys, when its packages are purged", async () => {
    const keys =
      "find /etc/swarmkeep /var/lib/swarmkeep-validator/validator -maxdepth 1 -type f ! -name 'lock*' | sort";
    const before = await on("east").run(keys);
    await on("east").run(`apt-get purge -y ${packagesOf("east").join(" ")}`);
    expect(await on("east").run(keys)).to.equal(before);
    expect((await on("east").attempt("pgrep -a -u swarmkeep-validator")).stdout).to.equal("");
  });
});
