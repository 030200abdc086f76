/** Hardhat's commands in a copy of the checkout that has no generated files. Only small contracts are compiled. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, cpSync, existsSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

import { p256 } from "@noble/curves/nist.js";
import { expect } from "chai";
import { toBeHex } from "ethers";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

const HARDHAT = "node_modules/hardhat/dist/src/cli.js";
const COPIED = ["package.json", "hardhat.config.ts", "scripts/tooling", "deploy", "test/contracts/fixtures"];
const HEADER = "// SPDX-License-Identifier: MIT\npragma solidity ^0.8.0;\n";
const SMALL = "contracts/libraries/Quorum.sol";
const SMALL_ARTIFACT = `artifacts/${SMALL}/Quorum.json`;
const SCRIPT = `
  import { network } from "hardhat";
  import { GroupKeys__factory } from "./typechain-types/index.js";
  const { ethers } = await network.create();
  const keys = await ethers.getContractAt("GroupKeys", ethers.ZeroAddress);
  console.log("same ABI:", keys.interface.formatJson() === GroupKeys__factory.createInterface().formatJson());`;
const OWN = `${HEADER}import "./GroupKeys.sol"; contract Own { function fail() public pure { revert("no"); } }`;
const MODULE = `
  import { buildModule } from "@nomicfoundation/ignition-core";
  export default buildModule("Own", (m) => ({ library: m.library("Ed25519") }));`;

let folder = "";
const write = (path: string, text: string): void => writeFileSync(join(folder, path), text);
const read = (path: string): string => readFileSync(join(folder, path), "utf8");
const has = (path: string): boolean => existsSync(join(folder, path));
const smallCode = (): string => (JSON.parse(read(SMALL_ARTIFACT)) as { bytecode: string }).bytecode;

async function copyCheckout(contracts: string): Promise<void> {
  folder = await scratchFolder();
  for (const path of [...COPIED, contracts]) {
    cpSync(path, join(folder, path), { recursive: true, filter: (name) => !name.endsWith("node_modules") });
  }
  symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
  write("empty.ts", "");
}

function start(...words: string[]): { child: ChildProcessWithoutNullStreams; output: () => string } {
  // `hardhat test` passes its own options on in the environment.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("HARDHAT_")));
  const child = spawn(process.execPath, words, { cwd: folder, env: { ...env, FORCE_COLOR: "0" } });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (piece: Buffer) => (output += piece));
  child.stdin.end();
  return { child, output: () => output };
}

async function node(...words: string[]): Promise<string> {
  const { child, output } = start(...words);
  const [code] = await once(child, "close");
  expect(code, output()).to.equal(0);
  return output();
}

const hardhat = (command: string): Promise<string> => node(HARDHAT, ...command.split(" "));

describe("Hardhat's commands in a fresh checkout", () => {
  after(removeScratchFolders);

  it("need no compiler, also at the same time and with a further network", async () => {
    await copyCheckout("contracts");
    const network = 'networks: { own: { type: "edr-simulated" },';
    write("hardhat.config.ts", read("hardhat.config.ts").replace("networks: {", network));
    write("script.ts", SCRIPT);
    write("deploy/modules/Own.ts", MODULE);
    const commands = ["run script.ts --network own", "ignition deploy deploy/modules/Own.ts", "console"];
    const outputs = (await Promise.all(commands.map(hardhat))).join("\n");
    expect(outputs).to.contain("same ABI: true").and.contain("Own#Ed25519 - 0x");
    expect(outputs).not.to.match(/Compiling|has changed/);
    expect(has("cache/compile-cache.json")).to.equal(false);
  });

  it("name the script that deploys a mesh, only if the module Mesh lacks its parameters", async () => {
    await copyCheckout("contracts");
    write(
      "deploy/modules/Own.ts",
      MODULE.replace('library("Ed25519")', 'contract("GroupKeys", [m.getParameter("a")])'),
    );
    const { x, y } = p256.Point.BASE.toAffine();
    const Mesh = { rootX: toBeHex(x, 32), rootY: toBeHex(y, 32), nonce: toBeHex(1, 32) };
    write("parameters.json", JSON.stringify({ Mesh }));
    const refused = async (module: string): Promise<string> => {
      const { child, output } = start(HARDHAT, "ignition", "deploy", `deploy/modules/${module}.ts`);
      expect(await once(child, "close"), output()).to.include(1);
      return output();
    };
    const [mesh, own, complete] = await Promise.all([
      refused("Mesh"),
      refused("Own"),
      hardhat("ignition deploy deploy/modules/Mesh.ts --parameters parameters.json"),
    ]);
    const [advised] = /^npx hardhat run .*ignition.*$/m.exec(readFileSync("docs/begin/hardhat.md", "utf8")) ?? [];
    expect(mesh).to.contain(advised);
    expect(own).to.contain("HHE10725").and.not.contain(advised);
    expect(complete).to.contain("Mesh#TrustAnchor - 0x").and.not.contain(advised);
  });

  it("compile an added contract alone, and keep the types that the program imports", async () => {
    await copyCheckout("contracts");
    write("contracts/Own.sol", OWN);
    write("script.ts", `${SCRIPT} await (await ethers.deployContract("Own")).fail().catch(console.log);`);
    expect(await hardhat("run script.ts"))
      .to.contain("Compiling 1 Solidity file.")
      .and.contain("at Own.fail (");
    const { buildInfoId } = JSON.parse(read("artifacts/contracts/Own.sol/Own.json"));
    const { output } = JSON.parse(read(`artifacts/build-info/${buildInfoId}.output.json`));
    expect(output.contracts["project/contracts/GroupKeys.sol"].GroupKeys.evm.bytecode.object).to.equal("");

    await hardhat("compile contracts/Own.sol");
    expect(await node("scripts/tooling/contracts.mjs")).to.equal("");
    expect(read("typechain-types/index.ts")).to.contain("Own__factory").and.contain("CustodyAccount__factory");
    expect(has("typechain-types/factories/Ed25519__factory.ts")).to.equal(true);

    rmSync(join(folder, "contracts/Own.sol"));
    await node("scripts/tooling/contracts.mjs");
    expect(has("typechain-types/Own.ts")).to.equal(false);
  });

  it("take a contract for changed if a file that it imports has changed", async () => {
    await copyCheckout("contracts");
    appendFileSync(join(folder, "contracts/interfaces/IMeshContract.sol"), "// edited\n");
    const code =
      'import("./scripts/tooling/test-artifacts.mjs").then((m) => console.log(...m.unpackArchive().changed))';
    expect(await node("-e", code))
      .to.contain("contracts/GroupKeys.sol")
      .and.not.contain(SMALL);
  });

  it("follow a contract that is edited, restored and edited again", async () => {
    await copyCheckout(SMALL);
    const original = read(SMALL);
    const codes = [];
    for (const edit of ["// edited\n", "", "// edited\n"]) {
      write(SMALL, original + edit);
      expect((await hardhat("run empty.ts")).includes("Compiling")).to.equal(edit !== "");
      codes.push(smallCode());
    }
    expect(codes[0]).to.equal(codes[2]).and.not.equal(codes[1]);
  });

  it("compile if the configuration has other settings", async () => {
    await copyCheckout(SMALL);
    const profile = "default: { ...PROFILE.compilers[0], settings: {} }";
    write("hardhat.config.ts", read("hardhat.config.ts").replace("default: PROFILE", profile));
    expect(await hardhat("run empty.ts")).to.contain("Compiling 1 Solidity file.");
  });

  it("run only the contracts' tests, and announce the compiler before those in Solidity", async () => {
    await copyCheckout(SMALL);
    write("test/other.test.ts", 'throw new Error("not a test of contracts");');
    write("test/contracts/Own.test.ts", 'it("in TypeScript", () => undefined);');
    for (const name of "ABCDE") {
      write(`test/contracts/${name}.t.sol`, `${HEADER}contract ${name} { function testInSolidity() public {} }`);
    }
    const order = /in TypeScript[^]*Compiling 6 Solidity files. This will take minutes[^]*testInSolidity[^]*6 passing/;
    expect(await hardhat("test")).to.match(order);
  });

  it("run the tests in Solidity without the compiler, until a contract changes", async () => {
    await copyCheckout("contracts");
    cpSync("test/contracts", join(folder, "test/contracts"), { recursive: true });
    expect(await hardhat("test solidity test/contracts/Scope.t.sol"))
      .to.match(/[1-9] passing/)
      .and.not.contain("Compiling");

    const edited = "contracts/test/StatementsHarness.sol";
    appendFileSync(join(folder, edited), "not Solidity");
    const { child, output } = start(HARDHAT, "test", "solidity");
    expect(await once(child, "close")).to.include(1);
    expect(output()).to.contain("ParserError").and.contain(edited);
  });

  it("fail if a file of tests throws while it loads, in one process and in several", async () => {
    await copyCheckout(SMALL);
    write("test/contracts/Own.test.ts", 'it("passes", () => undefined); throw new Error("too early");');
    for (const files of [["test/contracts/Own.test.ts"], []]) {
      const { child, output } = start(HARDHAT, "test", "mocha", ...files);
      expect(await once(child, "close"), output()).to.include(1);
      expect(output()).to.contain("too early");
    }
  });

  it("start a node on loopback that prints transactions and no polling", async () => {
    await copyCheckout(SMALL);
    const { child, output } = start(HARDHAT, "node", "--port", "0");
    const ended = once(child, "close");
    const printed = async (text: string): Promise<void> => {
      while (!output().includes(text) && child.stdout.readable) await Promise.race([once(child.stdout, "data"), ended]);
    };
    try {
      await printed("Account #19");
      const url = /http:\/\/127\.0\.0\.1:\d+/.exec(output())?.[0] ?? expect.fail(output());
      const call = async (method: string, ...params: unknown[]): Promise<string> => {
        const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method, params });
        return ((await (await fetch(url, { method: "POST", body })).json()) as { result: string }).result;
      };
      await call("eth_blockNumber");
      const hash = await call("eth_sendTransaction", { to: `0x${"12".repeat(20)}` });
      await printed(hash);
      expect(output()).to.contain(`Transaction ${hash}`).and.not.contain("eth_blockNumber");
    } finally {
      child.kill();
      await ended;
    }
  });
});
