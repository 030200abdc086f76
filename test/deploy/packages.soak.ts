/**
 * Scenario: the built Debian packages. Each minimal Debian under systemd gets the agent, changes to the server, and loses both.
 * Features that need further programs run from unpacked packages. It takes minutes, and needs root and the programs in
 * `NEEDED`, so only `npm run soak -- --packages` runs it.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

import { expect } from "chai";

import { NODE_VERSION } from "../../scripts/tooling/packages/downloads.js";
import { bytesIn, filesIn, readSource } from "../../scripts/tooling/packages/files.js";
import { packageVersion } from "../../src/base/runtime/version.js";
import { SoftwareTpm } from "../../src/demo/software-tpm.js";
import { IDENTITY, RECIPIENT } from "../backup-key.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { eventually } from "../e2e/waiting.js";
import { TYPESCRIPT, run } from "../tools.js";
import { LAST_RELEASE } from "../e2e/released-program.js";
import { MinimalDebian, type Release } from "./minimal-debian.js";
import { releasedPackages } from "./released-packages.js";

const NEEDED = "go g++ debootstrap systemd-nspawn qemu-aarch64-static softhsm2-util swtpm tpm2_quote openssl";
const FILES = {
  server: `swarmkeep_${packageVersion()}_amd64.deb`,
  engines: `swarmkeep-engines_${packageVersion()}_amd64.deb`,
  agent: `swarmkeep-agent_${packageVersion()}_amd64.deb`,
  arm: `swarmkeep-agent_${packageVersion()}_arm64.deb`,
};
const RELEASES: readonly Release[] = [12, 13];
const PARTS = ["server", "engines", "agent", "agent-arm64"];
const FORMER = {
  server: `former/swarmkeep_${LAST_RELEASE.version}_amd64.deb`,
  agent: `former/swarmkeep-agent_${LAST_RELEASE.version}_amd64.deb`,
};
const SITE = "swarmkeep-validator swarmkeep-chain";
const AGENT_BYTES = 6_000_000;
const HOME = "usr/lib/swarmkeep";
const CERTIFICATE = "sha256sum /var/lib/swarmkeep-tls/tls.crt";
const SECRETS = "find /var/lib/swarmkeep-* /etc/swarmkeep -type f -printf '%p %u %m ' -exec sha256sum {} ';' | sort";

/** Shell functions: the registrar of the mesh, and a device with each unpacked agent. */
const FUNCTIONS = `
  export HOME=$PWD SWARMKEEP_CONTEXTS=$PWD/contexts
  registrar() { "${process.execPath}" "${resolve("dist/src/cli/main.js")}" --context local "$@"; }
  device() { SWARMKEEP_DATA=$PWD/$NAME SWARMKEEP_PASSPHRASE="a long passphrase" "$@"; }
  agent() { device agent/${HOME}/bin/node agent/${HOME}/dist/src/cli/main.js "$@"; }
  emulated() { qemu-aarch64-static -L /usr/aarch64-linux-gnu arm/${HOME}/bin/node "$@"; }
  arm() { device emulated arm/${HOME}/dist/src/cli/main.js "$@"; }`;

describe("the Debian packages, as built", function () {
  this.timeout(1_800_000);
  let folder: string;
  let mesh: ChildProcess | undefined;

  /** Runs a script in the scenario's folder on this machine. @returns its output */
  async function shell(script: string): Promise<string> {
    const words = ["--norc", "-euo", "pipefail", "-c", `cd "${folder}"${FUNCTIONS}\n${script}`];
    const { code, stdout, stderr } = await run("bash", words, undefined, 900);
    if (code !== 0) throw new Error(`exit code ${code} of:\n${script}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  before(async () => {
    const { code, stdout } = await run("which", NEEDED.split(" "));
    expect(code, `some of ${NEEDED} are missing: ${stdout}`).to.equal(0);
    expect(process.getuid?.(), "a container needs root").to.equal(0);
    folder = await scratchFolder();
    chmodSync(folder, 0o755);
    const given = process.env["SWARMKEEP_PACKAGES"];
    const builder = [...TYPESCRIPT, "scripts/tooling/packages/main.ts", "--out", folder, ...PARTS];
    const built = given
      ? await run("cp", [...Object.values(FILES).map((file) => join(given, file)), folder])
      : await run(process.execPath, builder, undefined, 1_500);
    expect(built.code, built.stderr).to.equal(0);
    for (const [name, file] of Object.entries(FILES)) await shell(`dpkg-deb --extract ${file} ${name}`);
    await shell(`cp --recursive "${await releasedPackages()}" former`);

    const env = { ...process.env, HOME: folder, SWARMKEEP_CONTEXTS: join(folder, "contexts") };
    mesh = spawn(process.execPath, ["dist/src/cli/main.js", "up"], { env, stdio: ["ignore", "pipe", "inherit"] });
    let printed = "";
    mesh.stdout?.on("data", (chunk) => (printed += String(chunk)));
    await eventually("the mesh runs", async () => /The mesh runs/.exec(printed) ?? undefined, 400);
    const devices = [...RELEASES.map((release) => `unit${release}`), "plain", "token", "emulated"];
    writeFileSync(
      join(folder, "devices.csv"),
      ["Serial number", ...devices.map((name) => `SN-${name}`), ""].join("\n"),
    );
    await shell(`registrar fleet add first --inventory devices.csv --out tokens.csv
      for name in ${devices.join(" ")}; do (umask 077; grep SN-$name tokens.csv > $name.token); done`);
  });

  after(async () => {
    if (mesh?.exitCode === null && mesh.kill("SIGTERM")) await once(mesh, "exit");
    await removeScratchFolders();
  });

  it("keep the agent within 6 MB beside Node", () => {
    for (const name of ["agent", "arm"]) {
      const bytes = bytesIn(join(folder, name)) - statSync(join(folder, name, HOME, "bin/node")).size;
      console.log(`      ${name}: ${bytes} bytes`);
      expect(bytes, name).to.be.at.most(AGENT_BYTES);
    }
  });

  it("have completion, manual pages, licences and the engines' sources", () => {
    for (const [name, title] of Object.entries({
      server: "swarmkeep",
      agent: "swarmkeep-agent",
      arm: "swarmkeep-agent",
    })) {
      expect(filesIn(join(folder, name, "usr/share")), name).to.include.members([
        "bash-completion/completions/swarmkeep",
        "zsh/vendor-completions/_swarmkeep",
        "fish/vendor_completions.d/swarmkeep.fish",
        "man/man1/swarmkeep-device-join.1.gz",
        "swarmkeep/drop-ins/token.conf",
        "swarmkeep/monitoring/alerts.yml",
        "swarmkeep/nginx/gateway.conf",
        `doc/${title}/node-license.txt`,
      ]);
      expect(readFileSync(join(folder, name, HOME, "dist/licenses.md"), "utf8")).to.contain("## valibot");
    }
    // The program omits the pages of a group that it cannot load.
    expect(existsSync(join(folder, "server/usr/share/man/man1/swarmkeep-validator-run.1.gz"))).to.equal(true);
    const document = (name: string): string =>
      readFileSync(join(folder, "engines/usr/share/doc/swarmkeep-engines", name), "utf8");
    expect(document("copyright")).to.match(/Source: \S+go-ethereum\/tree\/v1\./);
    expect(document("geth-licenses.txt")).to.contain("GNU LESSER GENERAL PUBLIC LICENSE");
    expect(document("cometbft-licenses.txt")).to.match(/cometbft@v\S+: NOTICE/);
  });

  it("have only files below /usr, which root owns and only root can change", async () => {
    for (const file of Object.values(FILES)) {
      const entries = (await shell(`dpkg-deb --contents ${file}`)).split("\n");
      const usual = /^(drwxr-xr-x|-rwxr-xr-x|-rw-r--r--) root\/root .* \.\/($|usr\/(?!local))/;
      expect(
        entries.filter((entry) => !usual.test(entry)),
        file,
      ).to.deep.equal([]);
    }
  });

  describe("the unpacked agent", () => {
    const plain = (script: string): Promise<string> => shell(`NAME=plain\n${script}`);

    before(() => plain("agent device join --token-file plain.token"));

    it("renews, writes PKCS#12, signs a message, and checks its folder", async () => {
      await plain(`agent device renew
        SWARMKEEP_PKCS12_PASSWORD=secret agent device run --once --out tls --form pkcs12
        openssl verify -CAfile tls/ca.crt -CRLfile tls/crl.pem -crl_check tls/tls.crt
        openssl pkcs12 -in tls/tls.p12 -passin pass:secret -noout
        agent cert show tls/tls.crt
        agent message sign devices.csv --audience plant --out message.cbor
        agent doctor`);
    });

    it("backs its folder up, restores it, and changes its passphrase", async () => {
      await plain(`agent backup --recipient ${RECIPIENT} --out plain.backup
        NAME=restored
        SWARMKEEP_BACKUP_IDENTITY=${IDENTITY} agent restore plain.backup
        (umask 077; echo "another long passphrase" > new.passphrase)
        agent passphrase change --new-passphrase-file new.passphrase`);
    });

    it("seals and opens a file with its shards", async () => {
      const owner = JSON.parse(await plain("registrar shards owner-key --out owner.key --json")) as {
        publicKey: string;
      };
      await plain(`registrar shards generate --joint --fleet 1 --owner ${owner.publicKey}`);
      await eventually("the device has its key", () => plain("agent device reconstruct"));
      await plain(`agent device seal devices.csv --out sealed
        agent device open sealed --out opened
        cmp devices.csv opened`);
    });

    it("collects evidence from a TPM, and makes a policy of it", async () => {
      const tpm = await SoftwareTpm.create(await scratchFolder());
      try {
        await tpm.boot({ 0: new Uint8Array(32).fill(1) });
        await plain(`export TPM2TOOLS_TCTI=${tpm.tcti}
          agent attest evidence --out good.evidence
          agent attest policy init --from good.evidence --out policy.json`);
      } finally {
        await tpm.off();
      }
    });

    it("joins with a key in a PKCS#11 token", async () => {
      mkdirSync(join(folder, "slots"));
      await shell(`NAME=token
        export SOFTHSM2_CONF=$PWD/softhsm.conf SWARMKEEP_PIN=2468
        echo "directories.tokendir = $PWD/slots" > softhsm.conf
        softhsm2-util --init-token --free --label lamp --pin 2468 --so-pin 1357
        agent device join --token-file token.token --pkcs11 /usr/lib/softhsm/libsofthsm2.so --token lamp`);
    });

    it("names the server's package for a command that it lacks", async () => {
      for (const command of ["mesh status", "holder run", "device new lamp"]) {
        const printed = await plain(`agent ${command} 2>&1 || echo "exit $?"`);
        expect(printed).to.match(/\(package-missing\)\n.*apt install \.\/swarmkeep_\*\.deb\nexit 3$/);
      }
    });

    it("loads blst on both architectures", async () => {
      const script = `-p 'require("@chainsafe/blst").PUBLIC_KEY_LENGTH_COMPRESSED + process.arch + process.version'`;
      const printed = await shell(`NODE_PATH=agent/${HOME}/node_modules agent/${HOME}/bin/node ${script}
        NODE_PATH=arm/${HOME}/node_modules emulated ${script}`);
      expect(printed).to.equal(`48x64v${NODE_VERSION}\n48arm64v${NODE_VERSION}`);
    });

    it("joins, renews and writes its files on arm64, under emulation", async () => {
      await shell(`NAME=emulated
        arm device join --token-file emulated.token
        arm device renew
        arm device run --once --out arm-tls
        openssl verify -CAfile arm-tls/ca.crt -CRLfile arm-tls/crl.pem -crl_check arm-tls/tls.crt`);
    });
  });

  for (const release of RELEASES) describe(`on a minimal Debian ${release}`, () => onMinimalDebian(release));

  function onMinimalDebian(release: Release): void {
    let machine: MinimalDebian;
    const install = (...files: string[]): Promise<string> =>
      machine.run(`apt-get install --yes --reinstall ${files.map((file) => `/mnt/${file}`).join(" ")}`);
    const show = (unit: string, property: string): Promise<string> =>
      machine.run(`systemctl show --value --property ${property} swarmkeep-${unit}`);
    const running = (): Promise<string> =>
      machine.run("systemctl list-units --plain --no-legend --state=active,activating 'swarmkeep-*'");

    /** Expects that a step leaves the device's unit enabled, and working in a new process. */
    async function expectDeviceRestarted(step: () => Promise<unknown>): Promise<void> {
      const previous = await show("device", "InvocationID");
      await machine.until("rm /var/lib/swarmkeep-tls/updated");
      await step();
      expect([await show("device", "ActiveState"), await show("device", "UnitFileState")]).to.deep.equal([
        "active",
        "enabled",
      ]);
      expect(await show("device", "InvocationID")).not.to.equal(previous);
      await machine.until("test -e /var/lib/swarmkeep-tls/updated");
    }

    /** Expects that no way of installing an agent changes the site's package or its processes. */
    async function expectRefused(...agents: string[]): Promise<void> {
      const state = `dpkg-query --show --showformat '\${db:Status-Status} \${Version}\n' swarmkeep; dpkg --verify swarmkeep; dpkg --audit
        systemctl is-active ${SITE}; systemctl show --property InvocationID ${SITE}`;
      const previous = await machine.run(state);
      for (const command of agents.flatMap((file) => [`apt install -y /mnt/${file}`, `dpkg --install /mnt/${file}`])) {
        const { code, stdout, stderr } = await machine.attempt(command);
        expect(code, command).not.to.equal(0);
        expect(stdout + stderr, command).to.contain("first run: dpkg --remove swarmkeep");
        expect(await machine.run(state), command).to.equal(previous);
      }
    }

    before(async () => {
      machine = await MinimalDebian.boot(release, folder);
    });

    afterEach(async function () {
      if (this.currentTest?.state === "failed") console.log(await machine.run("journalctl --lines 60 | cut -c 1-400"));
    });

    after(() => machine?.stop());

    it("install the agent without other packages, and start nothing", async () => {
      await install(FILES.agent);
      expect(await running()).to.equal("");
      expect(await show("device", "UnitFileState")).to.equal("disabled");
      expect(await machine.run("getent passwd | grep -o '^swarmkeep[^:]*'")).to.equal("swarmkeep-device");
      expect((await machine.attempt("command -v node npm go cc")).stdout).to.equal("");
    });

    it("run the device's unit, and restart it in an upgrade", async () => {
      await machine.run(`swarmkeep-as device device join --token-file - < /mnt/unit${release}.token
        systemctl enable --now swarmkeep-device`);
      await expectDeviceRestarted(() => install(FILES.agent));
    });

    it("keep the device running when the server replaces the agent, and after the agent's purge", async () => {
      const certificate = await machine.run(CERTIFICATE);
      await expectDeviceRestarted(async () => {
        await install(FILES.server, FILES.engines);
        await machine.run("dpkg --purge swarmkeep-agent");
      });
      expect(await machine.run(CERTIFICATE)).to.equal(certificate);
    });

    it("run a mesh on the packaged geth, and say that anvil is absent", async () => {
      expect((await machine.attempt("swarmkeep up")).stderr).to.match(/has no anvil.*\n.*up --node geth/);
      await machine.run("systemctl enable --now swarmkeep-up");
      await machine.until("journalctl -q -u swarmkeep-up | grep 'The mesh runs'");
      await machine.until("swarmkeep-as own-mesh mesh status --check");
      await machine.run("swarmkeep-as own-mesh device new lamp");
    });

    it("stop all units in a removal, and keep every key, passphrase and user through a purge", async () => {
      await machine.run("systemctl stop swarmkeep-up");
      const state = `${SECRETS}; getent passwd`;
      const previous = await machine.run(state);
      expect(previous).to.contain("/etc/swarmkeep/device.passphrase").and.contain("/own-mesh/operator/");
      // The running device changes its lock and its lists.
      const lasting = (listing: string): string[] =>
        listing.split("\n").filter((line) => !/^\/var\/lib\/swarmkeep-(device|tls)\/(?!\S*key)/.test(line));
      for (const action of ["remove", "purge"]) {
        await machine.run(`dpkg --${action} swarmkeep swarmkeep-engines`);
        expect(await running(), action).to.equal("");
        expect(lasting(await machine.run(state)), action).to.deep.equal(lasting(previous));
      }
      expect(await machine.run("find /usr /etc/systemd -name '*swarmkeep*'")).to.equal("");
    });

    it("start nothing in a new installation, whose device then continues", async () => {
      await install(FILES.agent);
      expect(await running()).to.equal("");
      await machine.run("swarmkeep-as device device renew");
    });

    it("keep the device running in an upgrade from the agent of the last release", async () => {
      await machine.run("dpkg --purge swarmkeep-agent");
      await install(FORMER.agent);
      await machine.run("systemctl enable --now swarmkeep-device");
      await expectDeviceRestarted(() => install(FILES.agent));
      expect(await machine.run("dpkg --status swarmkeep-agent")).to.contain(`\nVersion: ${packageVersion()}\n`);
      await machine.run("apt remove -y swarmkeep-agent");
      expect(await running()).to.equal("");
    });

    it("restart a site in an upgrade from the server of the last release", async () => {
      await install(FORMER.server);
      // A site's units, with their sandboxes, but without a consortium.
      await machine.run(`for unit in ${SITE}; do
          mkdir /etc/systemd/system/$unit.service.d
          printf '%s\\n' [Unit] AssertPathExists= [Service] Type=exec LoadCredential= ExecStart= 'ExecStart=sleep infinity' \\
            > /etc/systemd/system/$unit.service.d/test.conf
        done
        systemctl daemon-reload
        systemctl start ${SITE}`);
      const previous = await show("validator", "InvocationID");
      await install(FILES.server);
      expect(await show("validator", "InvocationID")).not.to.equal(previous);
    });

    it("refuse the agent of either version on that site", () => expectRefused(FILES.agent, FORMER.agent));

    it("keep a ledger node's sockets when systemd cleans /tmp", async () => {
      const prefix = /tmpdir\(\), "(.+?)"/.exec(readSource("src/chain/node/supervisor.ts"))?.[1];
      const listen = `for (const name of ["${prefix}", "other-"]) net.createServer().listen(fs.mkdtempSync("/tmp/" + name) + "/abci")`;
      await machine.run(`printf '%s\\n' ExecStart= 'ExecStart=/${HOME}/bin/node -e \${LISTEN}' \\
          'Environment='"'"'LISTEN=${listen}'"'" >> /etc/systemd/system/swarmkeep-chain.service.d/test.conf
        systemctl daemon-reload
        systemctl restart swarmkeep-chain`);
      const sockets = "find /tmp -type s -name abci";
      await machine.until(`[ $(${sockets} | wc -l) = 2 ]`);
      // Debian 13's rule, with a millisecond in place of ten days.
      await machine.run(`echo 'q /tmp 1777 root root 1ms' > /etc/tmpfiles.d/tmp.conf
        systemctl start systemd-tmpfiles-clean`);
      expect(await machine.run(sockets)).to.match(new RegExp(`^\\S+/${prefix}\\w+/abci$`));
    });

    it("stop a site that apt is told to remove, and then admit the agent", async () => {
      await machine.run("apt remove -y swarmkeep");
      expect(await running()).to.equal("");
      await install(FILES.agent);
    });

    it("let apt remove the server when its history is absent, empty, or ends with a refused agent", async () => {
      const history = "/var/log/apt/history.log";
      for (const step of [`! apt install -y /mnt/${FILES.agent}`, `: > ${history}`, `rm ${history}`]) {
        await install(FILES.server);
        await machine.run(step);
        await machine.run("apt remove -y -o Dir::Log::History=/root/other.log swarmkeep");
        expect((await machine.attempt("test -e /usr/bin/swarmkeep")).code, step).to.equal(1);
      }
    });
  }
});
