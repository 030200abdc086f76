/**
 * The installed package, outside the checkout. The long run builds it from a git address: as a project's dependency,
 * and as the tarball for the other tests. That installs all tools of development several times, so the short run packs
 * the checkout's build.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, readFileSync, readdirSync, symlinkSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { OWN_CONTEXTS, guarded } from "../e2e/processes.js";
import { withMbedTls } from "../coap/clients.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { ON_ONE_MACHINE, TUTORIAL } from "../docs/guides/pages.js";
import { type TutorialMesh, startTutorial } from "../docs/guides/tutorial.js";
import { IS_LONG_RUN } from "../long-run.js";
import { withTool } from "../tools.js";
import { gitAddress, packBuild } from "./built-package.js";
import { missingTargets } from "./targets.js";
import { LIBRARY_EXPORTS } from "./library-exports.js";

const CHECKOUT = fileURLToPath(new URL("../../", import.meta.url));
/** Folders to search for programs: that of the running Node, and none of this checkout. */
const SYSTEM_PATH = [dirname(process.execPath), ...(process.env["PATH"] ?? "").split(delimiter)].filter(
  (folder) => !folder.includes("node_modules"),
);
const INSTALL = "npm install --no-audit --no-fund --prefer-offline --loglevel=error";

interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

function start(line: string, cwd: string, path: readonly string[]): ChildProcess {
  // Without the variables that npm and the test runner set for this project.
  const own = /^(npm_|INIT_CWD|NODE$|NODE_ENV$|NODE_OPTIONS$|HARDHAT_|HH_|SWARMKEEP_(?!BACKUP_))/i;
  const inherited = Object.entries(process.env).filter(([name]) => !own.test(name));
  const env = { ...Object.fromEntries(inherited), ...OWN_CONTEXTS, PATH: path.join(delimiter) };
  const child = spawn("/bin/sh", ["-c", `exec ${line}`], { cwd, env, stdio: ["ignore", "pipe", "pipe"] });
  guarded(child);
  return child;
}

async function outcomeOf(line: string, cwd: string, path = SYSTEM_PATH): Promise<Outcome> {
  const child = start(line, cwd, path);
  let [stdout, stderr] = ["", ""];
  child.stdout?.on("data", (part: Buffer) => (stdout += part.toString()));
  child.stderr?.on("data", (part: Buffer) => (stderr += part.toString()));
  const [code] = (await once(child, "close")) as [number | null];
  return { code, stdout, stderr };
}

/**
 * Returns the output of a command.
 * @throws Error with the complete output if the exit code is not 0
 */
async function run(line: string, cwd: string, path = SYSTEM_PATH): Promise<string> {
  const { code, stdout, stderr } = await outcomeOf(line, cwd, path);
  if (code !== 0) throw new Error(`${line} ended with ${code}:\n${stdout}\n${stderr}`);
  return stdout.trim();
}

async function project(name: string, manifest: object = {}): Promise<string> {
  const folder = join(await scratchFolder(), name);
  await mkdir(folder);
  await writeFile(join(folder, "package.json"), JSON.stringify({ name, private: true, ...manifest }));
  return folder;
}

const programs = (folder: string): string => join(folder, "node_modules", ".bin");

describe("the package", function () {
  this.timeout(2_700_000);
  let fromGit: string;
  let tarball: string;
  let address: string;
  /** Of the global installation. */
  let prefix: string;
  /** Of the attempt to install the git address globally. */
  let refusal: Outcome;
  /** Installed with all optional packages, and with other versions of optional peers. */
  let full: string;
  /** Installed with `--omit=optional`, as on a device. */
  let device: string;

  async function installFromGit(): Promise<void> {
    fromGit = await project("from-git");
    address = await gitAddress();
    await run(`${INSTALL} ${address}`, fromGit);

    // The global installation is made by the commands that the refusal of a git address prints.
    refusal = await outcomeOf(`${INSTALL} --global --prefix ${prefix} ${address}`, prefix);
    const { stderr } = refusal;
    const [, pack, install, file = ""] = /(npm pack .*) && (npm install --global (\S+))$/m.exec(stderr) ?? [];
    expect(pack, stderr).to.be.a("string");
    await run(`${pack} --prefer-offline`, prefix);
    await run(`${install} --prefer-offline --no-audit --prefix ${prefix}`, prefix);
    tarball = join(prefix, file);
  }

  async function installFull(): Promise<void> {
    full = await project("full", { scripts: { which: "node -p process.execPath" } });
    const peer = join(full, "libp2p");
    await mkdir(peer);
    await writeFile(join(peer, "package.json"), JSON.stringify({ name: "libp2p", version: "0.1.0" }));
    await run(`${INSTALL} ./libp2p`, full);
    await run(`${INSTALL} ${tarball}`, full);
  }

  before(async () => {
    [prefix, device] = [await scratchFolder(), await project("device")];
    if (IS_LONG_RUN) await installFromGit();
    else tarball = await packBuild(prefix);
    // Side by side, since npm waits for the disk and the registry most of the time.
    await Promise.all([
      IS_LONG_RUN || run(`${INSTALL} --global --prefix ${prefix} ${tarball}`, prefix),
      installFull(),
      run(`${INSTALL} --omit=optional ${tarball}`, device),
    ]);
  });

  after(removeScratchFolders);

  it("has a program that runs however it was installed", async () => {
    const { version } = JSON.parse(readFileSync(join(CHECKOUT, "package.json"), "utf8")) as { version: string };
    for (const folder of [...(IS_LONG_RUN ? [fromGit] : []), full, device]) {
      const at = [programs(folder), ...SYSTEM_PATH];
      expect(await run("swarmkeep --version", folder, at)).to.equal(version);
      expect(await run("swarmkeep --help", folder, at)).to.match(/^Usage: swarmkeep/);
    }
  });

  if (IS_LONG_RUN) {
    it("refuses a global installation from git, and prints the commands that build the package first", () => {
      expect(refusal.code, refusal.stderr).to.equal(1);
      expect(refusal.stderr).to.contain(`npm pack --allow-git=all "${address}#`);
    });
  }

  it("has a program after a global installation", async () => {
    expect(await run("bin/swarmkeep --help", prefix)).to.match(/^Usage: swarmkeep/);
  });

  it("does not change the Node that a project's scripts use", async () => {
    const before = await run("node -p process.execPath", full);
    expect(await run("npm run --silent which", full)).to.equal(before);
  });

  withMbedTls(() => {
    it("builds the DTLS program of a CoAP gateway", async () => {
      await run(`${join(programs(full), "swarmkeep")} coap build --out dtls`, full);
      expect(existsSync(join(full, "dtls"))).to.equal(true);
    });
  });

  it("contains the files in use, and the documents that messages refer to", () => {
    const folder = join(full, "node_modules", "swarmkeep");
    const files = readdirSync(folder, { recursive: true }).map(String);
    // A checkout that is built after its tests has the types of their contracts, which the script `prepack` removes.
    const packed = IS_LONG_RUN ? files : files.filter((name) => !name.startsWith("dist/typechain-types/"));
    // The only tests in the package are those of the example project, which users copy.
    expect(packed.filter((name) => /harness|stand-?in(?!g)|\btest\b|\.t\.sol$/i.test(name))).to.have.members([
      "examples/hardhat/test",
      "examples/hardhat/test/Readings.t.sol",
      "examples/hardhat/test/Readings.ts",
    ]);
    const programs = files
      .filter((name) => name.endsWith(".js"))
      .map((name) => readFileSync(join(folder, name), "utf8"));
    const named = new Set(programs.flatMap((code) => code.match(/docs\/[a-z/-]+\.md/g) ?? []));
    expect([...named].filter((name) => !files.includes(name))).to.deep.equal([]);
    expect(
      missingTargets(
        folder,
        files.filter((name) => !name.startsWith("node_modules")),
      ),
    ).to.deep.equal([]);
  });

  it("has types for every export", async () => {
    const names = LIBRARY_EXPORTS.filter((name) => !/\.(json|sol)$/.test(name));
    expect(names).to.include("./verify");
    const lines = names.map(
      (name, i) => `import * as e${i} from "swarmkeep${name.slice(1)}";\nexport const n${i}: object = e${i};`,
    );
    await writeFile(join(full, "exports.ts"), lines.join("\n"));
    const settings = "--noEmit --strict --module nodenext --target es2025 --types node --typeRoots";
    await run(`${programs(CHECKOUT)}/tsc ${settings} ${join(CHECKOUT, "node_modules", "@types")} exports.ts`, full);
    await writeFile(
      join(full, "exports.mjs"),
      names.map((name) => `await import("swarmkeep${name.slice(1)}");`).join("\n"),
    );
    await run("node exports.mjs", full);
  });

  it("has its contracts compiled by a fresh Hardhat project", async () => {
    const folder = await project("contracts", { type: "module" });
    await mkdir(join(folder, "node_modules", "@openzeppelin"), { recursive: true });
    const installed = join(full, "node_modules", "swarmkeep");
    for (const name of ["package.json", "contracts"])
      cpSync(join(installed, name), join(folder, "node_modules", "swarmkeep", name), { recursive: true });
    for (const name of ["hardhat", "@openzeppelin/contracts"]) {
      symlinkSync(join(CHECKOUT, "node_modules", name), join(folder, "node_modules", name));
    }
    const solc = { version: "0.8.37", path: join(CHECKOUT, "node_modules", "solc", "soljson.js") };
    await writeFile(join(folder, "hardhat.config.ts"), `export default { solidity: ${JSON.stringify(solc)} };`);
    cpSync(join(CHECKOUT, "examples", "contracts"), join(folder, "contracts"), { recursive: true });
    const manual = readFileSync(join(installed, "docs", "options", "anonymous-credentials.md"), "utf8");
    await writeFile(join(folder, "contracts", "Readings.sol"), /^```solidity\n(.*?)^```/ms.exec(manual)?.[1] ?? "");
    await run(`${programs(CHECKOUT)}/hardhat build`, folder);
    for (const name of ["MeterReadings", "Readings"]) {
      const artifact = join(folder, "artifacts", "contracts", `${name}.sol`, `${name}.json`);
      expect(JSON.parse(readFileSync(artifact, "utf8"))).to.have.property("contractName", name);
    }
  });

  describe("with the mesh of the tutorial", () => {
    let mesh: TutorialMesh;

    before(async () => {
      mesh = await startTutorial(
        [programs(full), ...SYSTEM_PATH].join(delimiter),
        join(full, "node_modules", "swarmkeep"),
      );
    });
    after(() => mesh?.close());

    withTool(
      "nginx",
      "the tutorial",
      () => {
        it("gives the results of the tutorial, and of the guides for one machine", async () => {
          for (const page of [TUTORIAL, ...ON_ONE_MACHINE]) await mesh.follow(page);
        });
      },
      "-v",
    );

    it("certifies a device that has no optional packages", async () => {
      const name = "lean-device";
      const at = [programs(device), ...SYSTEM_PATH];
      const said: string[] = [];
      const steps = mesh.printed.replaceAll("device-1", name).match(/(?<=^ {2})\S+ (fleet|device|cert) .*$/gm) ?? [];
      expect(steps).to.have.length(6);
      for (const line of steps) {
        const isOfDevice = /^\S+ (device|cert) /.test(line);
        said.push(await run(line, device, isOfDevice ? at : [programs(full), ...SYSTEM_PATH]));
        if (line.includes(" device enroll ")) said.push(await run(line.replace("enroll", "renew"), device, at));
      }
      expect(said.at(-1)).to.match(/^accepted$/m);
    });

    it("deploys another mesh from a global installation", async () => {
      const at = [join(prefix, "bin"), ...SYSTEM_PATH];
      const operator = join(prefix, "operator");
      const [, rpc = ""] = /^chain +(http:[^,]+),/m.exec(mesh.printed) ?? [];
      await writeFile(join(prefix, "passphrase"), "correct horse battery staple\n", { mode: 0o600 });
      const forOperator = `--data ${operator} --passphrase-file ${join(prefix, "passphrase")}`;
      await run(`swarmkeep mesh init --local --fast-keystore ${forOperator}`, prefix, at);
      const parameters = join(operator, "mesh-parameters.json");
      const standard = readFileSync(parameters, "utf8");
      await writeFile(parameters, standard.replace(/"committeeSize": \d+/, '"committeeSize": 4'));
      const { address } = JSON.parse(readFileSync(join(operator, "account.json"), "utf8")) as { address: string };
      const params = [`0x${address.replace(/^0x/, "")}`, `0x${(10n ** 20n).toString(16)}`];
      const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method: "anvil_setBalance", params });
      await fetch(rpc, { method: "POST", headers: { "content-type": "application/json" }, body });
      const members = [1, 2, 3, 4].map((number) => join(mesh.folder, "validators", String(number), "member.json"));
      const network = `--rpc ${rpc} --chain-id 31337 --own-node --confirmations 1`;
      await run(`swarmkeep mesh deploy ${forOperator} ${network} --member ${members.join(" ")}`, prefix, at);
      const made = JSON.parse(readFileSync(join(operator, "mesh.json"), "utf8")) as { anchor: string };
      const code = JSON.stringify({ jsonrpc: "2.0", id: 1, method: "eth_getCode", params: [made.anchor, "latest"] });
      const answer = await fetch(rpc, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: code,
      });
      expect(((await answer.json()) as { result: string }).result.length).to.be.above(1_000);
    });
  });
});
