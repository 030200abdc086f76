/**
 * Scenario: administrators follow "Go to production" by its literal commands, at terminals of clean Debian containers. It
 * takes minutes, and needs root, debootstrap, systemd-nspawn, swtpm and the packages, so only
 * `npm run soak -- --production` runs it.
 */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import type { Finding } from "../../src/commands/doctor/finding.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { eventually } from "../e2e/waiting.js";
import { expectNoSecretInFolder } from "../secrets.js";
import { run } from "../tools.js";
import type { Container } from "./container.js";
import { ContainerTpm } from "./container-tpm.js";
import { SYSTEMD, stepsOf } from "./instructions.js";
import { Machines } from "./production-machines.js";
import { COMMANDS, MACHINES, PAGE_TEXT, type PageCommand, SITES, blockIn } from "./production-page.js";
import { CTRL_C, type TerminalSession } from "./terminal-session.js";

const SERVER = ["swarmkeep", "swarmkeep-engines"];
const GUESTS = [...SITES, "registrar"];
const FIFTH = "harbour";
/** The site that seals its passphrase. */
const SEALED = "west";
const FOUNDERS_FOLDER = "/var/lib/swarmkeep-operator/operator";
const PASSPHRASE_FILE = "/etc/swarmkeep/validator.passphrase";
const FINGERPRINT = /^fingerprint +([0-9a-f]{32})$/m;

const ROLES: Readonly<Record<string, string>> = {
  founder: "operator",
  registrar: "registrar",
  gateway: "device",
  device: "device",
};
const roleOf = (name: string): string => ROLES[name] ?? "validator";

describe('the page "Go to production", on clean Debian machines', function () {
  this.timeout(1_800_000);
  this.bail(true);
  let machines: Machines;
  const tpms: ContainerTpm[] = [];
  /** The commands that have been run, in order. */
  const followed: PageCommand[] = [];
  const sessions: [string, TerminalSession][] = [];
  /** The name in the gateway's certificate. */
  let NAME = "";
  let keptPassphrase = "";

  const on = (name: string): Container => machines.get(name);
  const pathOn = (name: string, path: string): string => join(on(name).root, path);
  const read = (name: string, path: string): string => readFileSync(pathOn(name, path), "utf8");

  function start(name: string, line: string): TerminalSession {
    const session = on(name).atTerminal(line, { NAME });
    sessions.push([name, session]);
    return session;
  }

  /** Returns the page's next command, which has to contain `text`. */
  function next(text: string): PageCommand {
    const command = COMMANDS[followed.length];
    if (!command?.text.includes(text)) throw new Error(`the page continues with ${command?.text}, not ${text}`);
    followed.push(command);
    return command;
  }

  /** Runs a command on each of its machines, and checks the results that the page shows. */
  function follow({ text, prints, isRepeated, machines: names }: PageCommand): Promise<string[]> {
    const once = async (name: string): Promise<string> => {
      const screen = await start(name, text).endsWith(0);
      for (const pattern of prints) expect(screen, `${name}: ${text}`).to.match(pattern);
      return screen;
    };
    return Promise.all(names.map((name) => (isRepeated ? eventually(text, () => once(name), 120) : once(name))));
  }

  const earlier = (text: string): PageCommand[] => followed.filter((command) => command.text.includes(text));
  /** Returns a command from the page's running text. */
  const quoted = (text: string): string => new RegExp(`\`(swarmkeep-as [^\`]*${text}.*?)\``).exec(PAGE_TEXT)?.[1] ?? "";

  async function doctorsRemarks(name: string): Promise<string[]> {
    const { stdout } = await on(name).attempt(`swarmkeep-as ${roleOf(name)} doctor --json`);
    return (JSON.parse(stdout) as { findings: Finding[] }).findings
      .filter(({ level, advice }) => level !== "ok" || advice !== undefined)
      .map(({ check, message }) => `${name}: ${check}: ${message}`);
  }

  /** Waits until the validator and the node of each site take part. */
  async function expectAllSitesWorking(): Promise<void> {
    for (const name of SITES) {
      await on(name).until("curl -sS --fail http://127.0.0.1:9464/health");
      await on("north").until(`swarmkeep-as validator chain status | grep -E '^voting +${name}'`);
    }
    await on("registrar").until("swarmkeep-as registrar mesh status --check");
  }

  /** Has the mesh issue a certificate to a new device on the device's machine. @returns a call of the gateway by it */
  async function enrol(serial: string): Promise<() => Promise<string>> {
    const TOKEN = await on("registrar").run(`tokens=/var/lib/swarmkeep-registrar/tokens.csv
      printf 'Serial number\\n${serial}\\n' | swarmkeep-as registrar fleet add plant --inventory - --out $tokens >&2
      grep ${serial} $tokens`);
    await on("device").run(
      `echo "$TOKEN" | swarmkeep device join --token-file -; swarmkeep device run --once --out /root/${serial}-tls`,
      { TOKEN, SWARMKEEP_DATA: `/root/${serial}`, SWARMKEEP_PASSPHRASE: "of a further device" },
    );
    const call = (earlier("curl")[0] as PageCommand).text.replaceAll("/var/lib/swarmkeep-tls", `/root/${serial}-tls`);
    return () => on("device").run(call, { NAME });
  }

  async function expectIssuanceAndRevocation(serial: string): Promise<void> {
    const call = await enrol(serial);
    expect(await call()).to.contain("welcome");
    await on("registrar").run(`swarmkeep-as registrar revoke --device ${serial} --yes`);
    await eventually("nginx refuses", async () => /SSL certificate error/.exec(await call()) ?? undefined, 120);
  }

  const seal = (machine: Container, file: string): Promise<string> =>
    machine.run(`cd /usr/share/swarmkeep/drop-ins\n${stepsOf("drop-ins/tpm.conf").join("")}`, {
      ROLE: "validator",
      UNIT: "swarmkeep-validator",
      PASSPHRASE_FILE: file,
    });

  before(async () => {
    const { code, stdout } = await run("which", ["debootstrap", "systemd-nspawn", "swtpm", "ip"]);
    expect(code, `some of debootstrap, systemd-nspawn, swtpm and ip are missing: ${stdout}`).to.equal(0);
    expect(process.getuid?.(), "a container needs root").to.equal(0);
    machines = await Machines.create([...MACHINES, FIFTH]);
    for (const name of MACHINES)
      await machines.addClean(name, roleOf(name) === "device" ? ["swarmkeep-agent"] : SERVER);
    await on(SEALED).stop();
    tpms.push(await ContainerTpm.attach(on(SEALED)));
    await on(SEALED).boot();
  });

  afterEach(async function () {
    const latest = new Map(sessions.splice(0));
    if (this.currentTest?.state !== "failed") return;
    for (const [name, { screen }] of latest) console.log(`--- terminal of ${name}\n${screen}`);
    for (const [name, machine] of machines.all) {
      const { stdout } = await machine.attempt("journalctl -n 25 --no-hostname -u 'swarmkeep-*' | cut -c 1-400");
      console.log(`--- journal of ${name}\n${stdout}`);
    }
  });

  after(async () => {
    await machines?.close();
    for (const tpm of tpms) await tpm.stop();
    await removeScratchFolders();
  });

  it("installs the packages on machines without Node, npm, Go or a compiler", async () => {
    for (const name of ["swarmkeep-engines", "nginx", "swarmkeep-agent"]) await follow(next(name));
    for (const [name, machine] of machines.all)
      expect((await machine.attempt("command -v node npm go cc gcc clang make")).stdout, name).to.equal("");
  });

  it("founds the mesh when the founder has compared the fingerprints, although a site interrupts its command", async () => {
    const founder = start("founder", next("mesh create").text);
    await founder.shows(/^waiting/m);
    for (const name of GUESTS)
      copyFileSync(
        pathOn("founder", `${FOUNDERS_FOLDER}/invitations/${name}.txt`),
        pathOn(name, "root/invitation.txt"),
      );
    const joins = [next("validator join"), next("fleet join")];
    const interrupted = start("north", (joins[0] as PageCommand).text);
    const first = await interrupted.shows(FINGERPRINT);
    interrupted.type(CTRL_C);
    await interrupted.endsWith(130);
    expect((await on("north").attempt("pgrep -a -u swarmkeep-validator")).stdout).to.equal("");

    const guests = new Map(
      joins.flatMap(({ text, machines: names }) => names.map((name) => [name, start(name, text)])),
    );
    const all = Promise.all([founder, ...guests.values()].map((session) => session.endsWith(0)));
    await Promise.race([founder.shows(/\[y\/N\]/), all]);
    for (const [name, guest] of guests) {
      const fingerprint = await guest.shows(FINGERPRINT);
      expect(founder.screen).to.match(new RegExp(`${name} +${fingerprint}|${fingerprint} +${name} `));
    }
    expect(founder.screen).to.contain(first);
    founder.type("y\r");
    const roots = (await all).map((screen) => /SHA-256 ([0-9a-f]{64})/.exec(screen)?.[1] ?? screen);
    expect(new Set(roots)).to.have.length(1);
    await follow(next("mesh status"));
    const rosters = (await follow(next("chain status"))).map((screen) => /^roster.*/m.exec(screen)?.[0] ?? screen);
    expect(new Set(rosters)).to.have.length(1);
    for (const text of ["validator doctor", "registrar doctor"]) await follow(next(text));
  });

  it("has the gateway's nginx accept the device", async () => {
    writeFileSync(pathOn("registrar", "root/devices.csv"), blockIn("csv"));
    await follow(next("fleet add"));
    const rows = read("registrar", "var/lib/swarmkeep-registrar/tokens.csv").split("\n");
    for (const [name, serial] of Object.entries({ gateway: "GW-1", device: "M-001" }))
      writeFileSync(pathOn(name, "root/token.txt"), `${rows.find((row) => row.includes(serial))}\n`);
    await follow(next("device join"));
    writeFileSync(pathOn("gateway", /\/etc\/nginx\/[\w./]+/.exec(PAGE_TEXT)?.[0] ?? ""), blockIn("nginx"));
    await on("gateway").run('sed -i "1i $LINE" /etc/nginx/nginx.conf', {
      LINE: /`(worker_shutdown_timeout .*?)`/.exec(PAGE_TEXT)?.[1] ?? "",
    });
    for (const unit of ["swarmkeep-reload", "swarmkeep-device"]) await follow(next(unit));
    NAME = /[\w.]+\.swarm\.internal/.exec((await follow(next("device show"))).join())?.[0] ?? "";
    await follow(next("curl"));
  });

  it("leaves doctor nothing to remark but the spare root key", async () => {
    const remarks = (await Promise.all(MACHINES.map(doctorsRemarks))).flat();
    expect(remarks.join("\n")).to.match(/^founder: root-key: the spare key is still on this machine.*$/);
  });

  it("has nginx refuse the device after its revocation", async () => {
    for (const text of ["revoke", "curl"]) await follow(next(text));
  });

  it("makes the backups, and has then run all commands of the page", async () => {
    for (const role of ["operator", "validator", "registrar"]) await follow(next(`${role} backup`));
    expect(followed).to.deep.equal(COMMANDS);
    const count = followed.flatMap((command) => (command.isCheck ? [] : command.machines)).length;
    expect(count).to.be.at.most(30);
    expect(PAGE_TEXT).to.contain(`with ${count} commands`);
  });

  it("has given each machine its own passphrase, and serves metrics", async () => {
    const passphrases = MACHINES.map((name) => read(name, `etc/swarmkeep/${roleOf(name)}.passphrase`));
    expect(new Set(passphrases)).to.have.length(MACHINES.length);
    for (const name of [...GUESTS, "gateway"]) {
      const port = { registrar: 9470, gateway: 9472 }[name] ?? 9464;
      expect(await on(name).run(`curl -sS --fail http://127.0.0.1:${port}/metrics`), name).to.match(/^swarmkeep_/m);
    }
  });

  it("has recorded each guest's joining in the words that swarmkeep-as looks for", () => {
    const words = /grep -q '(.*)' "\$data\/invited\.json"/.exec(readFileSync(join(SYSTEMD, "swarmkeep-as"), "utf8"));
    for (const name of GUESTS)
      expect(read(name, `var/lib/swarmkeep-${roleOf(name)}/${roleOf(name)}/invited.json`)).to.contain(words?.[1]);
  });

  it("changes nothing when a command of the founding is repeated without a terminal", async () => {
    const state = `systemctl show -p Id,MainPID,NRestarts,UnitFileState 'swarmkeep-*' | sort
      find /etc/swarmkeep -type f -printf '%p %i %T@\\n' | sort`;
    for (const { text, machines: names } of ["mesh create", "validator join", "fleet join"].flatMap(earlier)) {
      for (const name of names) {
        const before = await on(name).run(state);
        expect(JSON.parse(await on(name).run(`cd; ${text} --json`)), name).to.include({ changed: false });
        expect(await on(name).run(state), name).to.equal(before);
        expect(before, name).not.to.match(/NRestarts=[1-9]/);
      }
    }
  });

  it("runs a validator and its commands with a passphrase that is sealed to the TPM", async () => {
    keptPassphrase = read(SEALED, PASSPHRASE_FILE).trim();
    await on(SEALED).run("apt-get install -y tpm2-tools");
    await seal(on(SEALED), PASSPHRASE_FILE);
    await expectAllSitesWorking();
    expect(await doctorsRemarks(SEALED)).to.deep.equal([]);
    expect(await on(SEALED).run("swarmkeep-as validator doctor")).to.match(/passphrase +it opens the folder/);
    expect(await on(SEALED).run("ls /etc/swarmkeep")).to.equal("chain.json\nmesh.json\nvalidator.cred");
  });

  it("keeps that site working through a new installation of its packages", async () => {
    const pids = (): Promise<string> => on(SEALED).run("systemctl show --value -p MainPID swarmkeep-{chain,validator}");
    const before = (await pids()).split(/\s+/);
    await on(SEALED).run("cd; apt-get install -y --reinstall ./swarmkeep*.deb");
    await expectAllSitesWorking();
    expect((await pids()).split(/\s+/)).not.to.contain.oneOf(before);
  });

  it("works without a command after all machines have restarted, the sites last", async () => {
    await Promise.all(MACHINES.map((name) => on(name).stop()));
    await machines.addCopy("copy", SEALED);
    for (const name of ["device", "gateway", "registrar", "founder"]) await on(name).boot();
    for (const name of SITES) {
      await on(name).boot();
      // Its validator has to outlast a ledger without a quorum.
      await on(name).until("journalctl -q -b -u swarmkeep-validator -t env | grep .");
    }
    await expectAllSitesWorking();
    await follow(earlier("curl")[1] as PageCommand);
    await expectIssuanceAndRevocation("M-002");
    await on("registrar").until("curl -sS --fail http://127.0.0.1:9470/health");
    await on("founder").until("swarmkeep-as operator mesh status --check");
    for (const name of MACHINES)
      expect(await on(name).run("systemctl list-units -q --failed 'swarmkeep-*' 'nginx*'"), name).to.equal("");
  });

  it("has the passphrase nowhere on a copy of the sealed site's disk", async () => {
    for (const folder of ["etc/swarmkeep", "etc/systemd/system/swarmkeep-validator.service.d"])
      await expectNoSecretInFolder(pathOn("copy", folder), [keptPassphrase]);
    const search = (name: string, text: string) => run("grep", ["-rlF", "-D", "skip", "-f", "-", on(name).root], text);
    expect(await search("copy", keptPassphrase)).to.include({ code: 1, stdout: "" });
    expect((await search("east", read("east", PASSPHRASE_FILE))).stdout).to.contain(PASSPHRASE_FILE);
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

  it("restores that site's backup with the kept passphrase, sealed to another TPM", async () => {
    const copy = on("copy");
    await copy.run('rm -r /var/lib/swarmkeep-validator/validator; umask 077; echo "$KEPT" > /run/kept', {
      KEPT: keptPassphrase,
    });
    await seal(copy, "/run/kept");
    await copy.run("swarmkeep-as validator restore - < /root/validator.backup");
    const { stdout } = await copy.attempt("swarmkeep-as validator doctor");
    expect(stdout).to.match(/passphrase +it opens the folder/);
    const member = "var/lib/swarmkeep-validator/validator/member.json";
    expect(read("copy", member)).to.equal(read(SEALED, member));
  });

  it("starts the restored site's units when its command of the founding is repeated", async () => {
    await on("copy").run(`systemctl -q disable --now swarmkeep-{chain,validator}; rm /etc/swarmkeep/*.json
      cd; ${earlier("validator join")[0]?.text}
      systemctl is-enabled swarmkeep-chain; systemctl is-enabled swarmkeep-validator`);
    await on("copy").stop();
  });

  it("admits a fifth site", async () => {
    const [install, joining] = [...earlier("swarmkeep-engines"), ...earlier("validator join")] as PageCommand[];
    await machines.addClean(FIFTH, SERVER);
    await start(FIFTH, install?.text ?? "").endsWith(0);
    const founder = start("founder", quoted("mesh invite"));
    await founder.shows(/^waiting/m);
    copyFileSync(
      pathOn("founder", `${FOUNDERS_FOLDER}/invitations/${FIFTH}.txt`),
      pathOn(FIFTH, "root/invitation.txt"),
    );
    const guest = start(FIFTH, joining?.text ?? "");
    const all = Promise.all([founder, guest].map((session) => session.endsWith(0)));
    await Promise.race([founder.shows(/admission-harbour\.json/), all]);
    for (const name of SITES) {
      writeFileSync(
        pathOn(name, `root/admission-${FIFTH}.json`),
        read("founder", `${FOUNDERS_FOLDER}/admission-${FIFTH}.json`),
      );
      const shown = await start(name, quoted("validator approve")).endsWith(0);
      for (const value of [/^account +(\S+)/m, /^node +(\S+)/m]) expect(shown).to.contain(await guest.shows(value));
    }
    for (const name of SITES) await start(name, `${quoted("validator approve")} --yes`).endsWith(0);
    await all;
    await on("north").until(`swarmkeep-as validator chain status | grep -E '^voting +${FIFTH}'`);
    expect(await doctorsRemarks(FIFTH)).to.deep.equal([]);
  });

  it("issues and revokes without a remark of doctor when the root keys are offline", async () => {
    await on("founder").run(`mv ${/\/var\/lib\/\S+\/spare-root/.exec(PAGE_TEXT)?.[0]} /media`);
    expect(await doctorsRemarks("founder")).to.deep.equal([]);
    await on("founder").stop();
    await expectIssuanceAndRevocation("M-003");
    expect((await Promise.all([...GUESTS, "gateway"].map(doctorsRemarks))).flat()).to.deep.equal([]);
  });

  it("stops a site's units, and keeps its keys, when its packages are purged", async () => {
    const keys =
      "find /etc/swarmkeep /var/lib/swarmkeep-validator/validator -maxdepth 1 -type f ! -name 'lock*' | sort";
    const before = await on("east").run(keys);
    await on("east").run(`apt-get purge -y ${SERVER.join(" ")}`);
    expect(await on("east").run(keys)).to.equal(before);
    expect((await on("east").attempt("pgrep -a -u swarmkeep-validator")).stdout).to.equal("");
  });
});
