/** The parts of the Debian packages that need no build. test/deploy/packages.soak.ts installs the built ones. */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

import { expect } from "chai";

import { serverModules } from "../../scripts/tooling/packages/agent-bundle.js";
import { NODE, PKCS11, unpack } from "../../scripts/tooling/packages/downloads.js";
import { ENGINES, type Engine, modulesOf } from "../../scripts/tooling/packages/engines.js";
import { readSource } from "../../scripts/tooling/packages/files.js";
import { dependenciesOf } from "../../scripts/tooling/packages/libraries.js";
import { programControl } from "../../scripts/tooling/packages/program.js";
import { engineScripts, filled, programScripts, systemdFiles } from "../../scripts/tooling/packages/services.js";
import { PKCS11_PACKAGE } from "../../src/base/runtime/pkcs11.js";
import { isSupportedNode } from "../../src/cli/node-versions.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { run } from "../tools.js";

const PROGRAMS = ["swarmkeep", "swarmkeep-agent"] as const;
const SCRIPTS = [...PROGRAMS.map(programScripts), engineScripts()].flatMap((scripts) => Object.values(scripts));
/** No event says that the debugger stays closed, so the program waits; it opens within milliseconds. */
const SIGNALS_ITSELF = `process.debugPort = 0;
process.kill(process.pid, "SIGUSR1");
setTimeout(() => console.log(require("node:inspector").url() ?? "no debugger"), 300);`;

describe("the Debian packages", () => {
  after(removeScratchFolders);

  it("give the server every unit, and a person's unit to the user's systemd", () => {
    const paths = Object.keys(systemdFiles("swarmkeep"));
    const units = readdirSync("deploy/systemd").filter((name) => /\.(service|timer|path)$/.test(name));
    expect(paths.map((path) => basename(path))).to.include.members(units);
    expect(paths).to.include("usr/lib/systemd/user/swarmkeep-keys-agent.service");
  });

  it("suggest tpm2-tools for the agent, which attests with them", () => {
    expect(programControl("swarmkeep-agent", "arm64", []).relations).to.include({ Suggests: "tpm2-tools" });
  });

  it("keep all modules of the commands `swarmkeep device` in the agent", async () => {
    const omitted = [...(await serverModules())];
    expect(omitted.join()).to.contain("/src/commands/mesh/");
    expect(omitted.filter((path) => path.includes("/src/commands/device/"))).to.deep.equal([]);
  });

  it("give the agent only the units, the user and the folders of a device", () => {
    const files = systemdFiles("swarmkeep-agent");
    expect(Object.keys(files).map((path) => basename(path))).to.have.members([
      "swarmkeep-device.service",
      "swarmkeep-reload@.path",
      "swarmkeep-reload@.service",
      "swarmkeep.conf",
      "swarmkeep.conf",
    ]);
    const namesIn = (kind: string): unknown => files[`usr/lib/${kind}.d/swarmkeep.conf`]?.match(/(?<=^\S+ )\S+/gm);
    expect(namesIn("sysusers")).to.deep.equal(["swarmkeep-device", "swarmkeep-tls"]);
    expect(namesIn("tmpfiles")).to.deep.equal([
      "/etc/swarmkeep",
      "/var/lib/swarmkeep-device",
      "/var/lib/swarmkeep-tls",
      "/var/lib/swarmkeep-tls-p256",
    ]);
  });

  it("restart and stop the instances of template units too", () => {
    const { postinst, prerm } = programScripts("swarmkeep");
    for (const script of [postinst, prerm]) expect(script).to.contain("'swarmkeep-shards@*.service'");
    expect(engineScripts()["postinst"]).to.contain("'swarmkeep-chain.service'").and.not.contain("swarmkeep-validator");
  });

  it("have scripts that sh can parse, and that delete files only in /run", async () => {
    for (const script of SCRIPTS) {
      expect(await run("sh", ["-n"], script)).to.include({ code: 0, stderr: "" });
      expect(script.replace(/^#.*/gm, "")).not.to.match(/\b(userdel|deluser|rmdir|rm(?! -f( \/run\/\S+)+$))\b/m);
    }
  });

  it("start the program so that no signal opens Node's debugger", async () => {
    const home = await scratchFolder();
    for (const folder of ["bin", "dist/src/cli"]) mkdirSync(join(home, folder), { recursive: true });
    symlinkSync(process.execPath, join(home, "bin/node"));
    writeFileSync(join(home, "dist/src/cli/main.js"), SIGNALS_ITSELF);
    const launcher = filled("launcher", { ENTRY: "main" }).replaceAll("/usr/lib/swarmkeep/", `${home}/`);
    expect(await run("sh", ["-s"], launcher)).to.include({ code: 0, stdout: "no debugger\n", stderr: "" });
  });

  it("pin the versions that the program supports and the gate tests", () => {
    for (const { version } of Object.values(NODE)) expect(isSupportedNode(version)).to.equal(true);
    expect(`${PKCS11.name}@${PKCS11.version}`).to.equal(PKCS11_PACKAGE);
    for (const { module, command, version } of ENGINES)
      expect(readSource(".ci/run")).to.contain(`install_engine ${module}/cmd/${command} ${version.slice(1)}\n`);
  });

  it("depend on the libraries that their binaries need, and refuse one that Ubuntu 22.04 cannot load", () => {
    const needing = (...versions: string[]): string => versions.map((name) => ` Name: ${name}  Flags: none\n`).join("");
    const reports = { node: needing("GLIBC_2.28", "GLIBCXX_3.4.21"), "a.node": needing("GLIBC_2.34", "GLIBC_2.4") };
    expect(dependenciesOf(reports)).to.deep.equal(["libc6 (>= 2.34)", "libstdc++6 (>= 5)"]);
    for (const name of ["GLIBC_2.36", "GLIBC_ABI_DT_RELR", "GLIBCXX_3.4.31", "CXXABI_1.3.14", "GCC_13.0.0"])
      expect(() => dependenciesOf({ node: needing(name) })).to.throw(`node needs ${name}, which Ubuntu 22.04 lacks`);
    expect(dependenciesOf({ node: "(NEEDED) Shared library: [libatomic.so.1]" })).to.deep.equal(["libatomic1"]);
    expect(() => dependenciesOf({ node: "(NEEDED) Shared library: [libz.so.1]" })).to.throw("libz.so.1");
  });

  it("refuse and remove a download that lacks its pinned hash", async () => {
    const cache = await scratchFolder();
    const archive = join(cache, "a-b-1.0.0.tgz");
    writeFileSync(archive, "changed");
    const integrity = `sha512-${createHash("sha512").update("published").digest("base64")}`;
    expect(() => unpack({ name: "@a/b", version: "1.0.0", integrity }, join(cache, "out"), cache)).to.throw(
      "pinned hash",
    );
    expect(existsSync(archive)).to.equal(false);
  });

  it("refuse a prebuilt engine of another version, source or architecture", () => {
    const geth = ENGINES[0] as Engine;
    const report = `geth: go1.26.8
      path\t${geth.module}/cmd/geth
      mod\t${geth.module}\t${geth.version}\t${geth.sum}
      dep\texample.org/a\tv1.0.0\th1:a=
      build\tGOARCH=amd64
      build\tGOOS=linux`;
    expect(modulesOf(geth, report)).to.deep.equal([`${geth.module}@${geth.version}`, "example.org/a@v1.0.0"]);
    for (const part of [geth.version, geth.sum, "amd64"])
      expect(() => modulesOf(geth, report.replace(part, "other"))).to.throw(part);
  });
});
