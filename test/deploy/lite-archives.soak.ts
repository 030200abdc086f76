/**
 * Scenario: a user unpacks the archives of swarmkeep-lite. It takes minutes, and needs root, qemu-user-static and
 * systemd-nspawn, so only `npm run soak -- --packages` runs it. SWARMKEEP_PACKAGES may name a folder with the archives.
 */
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

import { expect } from "chai";

import manifest from "../../package.json" with { type: "json" };
import { PROCESSORS, type Processor } from "../../scripts/tooling/packages/lite-programs.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { KEY, TOKEN, meshWithoutDriver, proxyTo } from "../embedded/simulated-proxy.js";
import { TYPESCRIPT, run } from "../tools.js";
import { Container } from "./container.js";

const EMULATORS: Record<Processor, string> = {
  "x86-64": "x86_64",
  arm64: "aarch64",
  armv7: "arm",
  mips: "mips",
  mipsel: "mipsel",
};
const BUILD_TOOLS = "cmake make cc as ld ar ranlib sh uname";
const nameOf = (kind: string): string => `swarmkeep-lite-${manifest.version}-${kind}`;

async function succeed(program: string, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(program, words, undefined, 1_500);
  expect(code, stdout + stderr).to.equal(0);
  return stdout;
}

async function expectWorking(...command: [string, ...string[]]): Promise<void> {
  const [work, mesh] = [await scratchFolder(), meshWithoutDriver()];
  const { server, proxy } = await proxyTo(() => mesh);
  try {
    writeFileSync(join(work, "token"), TOKEN);
    writeFileSync(join(work, "key"), KEY);
    const common = [`--data=${work}/data`, `--proxy=${proxy}`];
    await succeed(...command, "join", `--token-file=${work}/token`, `--key=${work}/key`, ...common);
    const printed = await succeed(...command, "run", "--once", `--out=${work}/tls`, "--hook=echo hooked", ...common);
    expect(printed).to.equal("wrote tls.key ca.crt crl.pem tls.crt\nhooked\n");
    expect(readFileSync(join(work, "tls/tls.key"), "utf8")).to.contain("PRIVATE KEY");
  } finally {
    server.close();
  }
}

describe("the archives of swarmkeep-lite", function () {
  this.timeout(1_800_000);
  let folder = "";
  const rootOf = (kind: string): string => join(folder, nameOf(kind));
  const licensed = (kind: string): string[] =>
    readdirSync(join(rootOf(kind), "licenses")).map((file) => file.replace(/[-.].*/, ""));

  before(async () => {
    folder = await scratchFolder();
    const given = process.env["SWARMKEEP_PACKAGES"];
    if (!given)
      await succeed(process.execPath, ...TYPESCRIPT, "scripts/tooling/packages/main.ts", "lite", "--out", folder);
    for (const kind of [...Object.keys(PROCESSORS), "source"])
      await succeed(
        "tar",
        "--extract",
        "--file",
        resolve(given || folder, `${nameOf(kind)}.tar.gz`),
        "--directory",
        folder,
      );
  });
  after(removeScratchFolders);

  for (const [processor, emulator] of Object.entries(EMULATORS)) {
    it(`have a program for ${processor} that joins and writes its files, with service files and licences`, async () => {
      await expectWorking(`qemu-${emulator}-static`, join(rootOf(processor), "swarmkeep-lite"));
      expect(readdirSync(rootOf(processor))).to.include.members(["swarmkeep-lite.service", "swarmkeep-lite.init"]);
      expect(licensed(processor)).to.have.members(["blst", "libsodium", "mbedtls", "musl", "zig"]);
    });
  }

  it("have sources that build with CMake and a C compiler, without a network or a cache", async () => {
    const tools = join(folder, "tools");
    mkdirSync(tools);
    await succeed("sh", "-c", `ln -s $(which ${BUILD_TOOLS}) "$0"`, tools);
    const bare = ["env", "-i", `--chdir=${rootOf("source")}`, `PATH=${tools}`];
    await succeed("unshare", "--net", ...bare, "sh", "-c", "cmake -S embedded -B build && cmake --build build");
    await expectWorking(join(rootOf("source"), "build/swarmkeep-lite"));
    expect(licensed("source")).to.have.members(["blst", "libsodium", "mbedtls"]);
  });

  it("have a unit that keeps the files current, runs its hook, and keeps the owner of the key", async () => {
    const machine = await Container.create([join(rootOf("x86-64"), "swarmkeep-lite")]);
    machine.options.push(`--bind-ro=${rootOf("x86-64")}:/opt/lite`);
    await machine.boot();
    try {
      await machine.run("systemd-run -q --unit mesh -E HOME -E PATH swarmkeep up --data /root/mesh");
      await machine.until("journalctl -q -u mesh | grep 'The mesh runs'");
      await machine.run(`cd; printf 'Serial number\\nR-1\\n' > list.csv
        SWARMKEEP_CONTEXT=local swarmkeep fleet add routers --scope grp:local/routers --inventory list.csv --out token`);
      await machine.until("cd; swarmkeep-lite join --token-file token --data /var/lib/swarmkeep-lite");
      await machine.run(`cd /etc/systemd/system; cp /opt/lite/swarmkeep-lite.service .; mkdir swarmkeep-lite.service.d
        printf '[Service]\\nEnvironment="HOOK=systemctl is-active mesh" "OPTIONS=--interval 2s"\\n' > swarmkeep-lite.service.d/own.conf
        systemd-analyze verify swarmkeep-lite.service; systemctl enable --now swarmkeep-lite`);
      await machine.until("journalctl -q -o cat -u swarmkeep-lite | grep -x active");
      await machine.run("cd /run/swarmkeep-tls; openssl verify -crl_check -CAfile ca.crt -CRLfile crl.pem tls.crt");
      await machine.run("cd /run/swarmkeep-tls; chown 12:34 tls.key; chmod 640 tls.key; echo other > tls.key");
      await machine.until("grep -q PRIVATE /run/swarmkeep-tls/tls.key");
      expect(await machine.run("stat -c %u:%g:%a /run/swarmkeep-tls/tls.key")).to.equal("12:34:640");
      const stopped = "systemctl stop swarmkeep-lite; systemctl show --value -p Result -p NRestarts swarmkeep-lite";
      expect(await machine.run(`${stopped}; ls /run/swarmkeep-tls/tls.crt > /dev/null`)).to.equal("success\n0");
    } finally {
      await machine.stop();
    }
  });
});
