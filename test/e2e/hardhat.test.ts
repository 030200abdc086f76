/** Scenario: the Hardhat commands of the README and of docs/begin/hardhat.md, each typed in a terminal of its own. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";

import { expect } from "chai";

import * as local from "../../src/api/local.js";
import { examplesOf, runExample } from "../docs/api-examples.js";
import { OWN_CONTEXTS, forgetPid, watchPid } from "./processes.js";
import { eventually } from "./waiting.js";

const commandsOf = (page: string): string[] =>
  readFileSync(page, "utf8").match(/^npx hardhat (node|run)\b[^#\n]*/gm) ?? [];
const [NODE = "", DEPLOY = "", AGENT = ""] = commandsOf("README.md");
const WITH_IGNITION = commandsOf("docs/begin/hardhat.md").find((line) => line.includes("ignition")) ?? "";

describe("the Hardhat workflow", function () {
  this.timeout(1_200_000);
  const terminals: { interrupt(): Promise<unknown> }[] = [];
  /** Within the project, so that Hardhat finds its configuration, but apart from a mesh of the developer. */
  let cwd: string;
  let journal: string | undefined;

  function type(line: string) {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(npm_|HARDHAT_|SWARMKEEP_)/.test(name));
    const env = { ...Object.fromEntries(inherited), ...OWN_CONTEXTS };
    const child = spawn("/bin/sh", ["-c", `exec ${line} 2>&1`], { cwd, env, detached: true });
    const group = -(child.pid as number);
    watchPid(group);
    let [output, hasEnded] = ["", false];
    child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
    const ended = once(child, "close").then(([code]) => {
      hasEnded = true;
      forgetPid(group);
      return { code: code as number | null, output };
    });
    const terminal = {
      ended,
      async prints(text: string) {
        await eventually(`${line} prints ${text}`, async () => hasEnded || output.includes(text) || undefined, 500);
        expect(output).to.contain(text);
        return output;
      },
      interrupt() {
        if (!hasEnded) process.kill(group, "SIGINT");
        return ended;
      },
    };
    terminals.push(terminal);
    return terminal;
  }

  async function startNode() {
    const node = type(NODE);
    await node.prints("JSON-RPC server at http://127.0.0.1:8545");
    return node;
  }

  /** Runs the agent's script, and asks the explorer for the data of each page that it names. */
  async function expectLifeOfDevice() {
    const { code, output } = await type(AGENT).ended;
    expect(code, output).to.equal(0);
    expect(output).to.match(/1\. Device 0 is enrolled[^]*2\..*BLS[^]*3\..*3 of 5 shards[^]*4\..*revoked/);
    expect(output).not.to.match(/compil/i);
    const pages = (output.match(/http:\S+/g) ?? []).map((text) => new URL(text));
    const shown = ['"revoked":true', /GroupKeys, 0x(\w+)/.exec(output)?.[1] ?? "no key", '"threshold":3', "Revoked"];
    expect(pages).to.have.length(shown.length);
    for (const [i, page] of pages.entries()) {
      expect((await fetch(page)).status, page.href).to.equal(200);
      const path = page.pathname.replace("/tx/", "/transactions/").replace("/certificates", "/trust");
      await eventually(`the explorer has ${path}`, async () =>
        expect(await (await fetch(`${page.origin}/api${path}`)).text()).to.contain(shown[i]),
      );
    }
  }

  before(() => {
    mkdirSync("cache", { recursive: true });
    cwd = mkdtempSync(resolve("cache", "workflow-"));
    symlinkSync(resolve("scripts"), join(cwd, "scripts"));
  });
  after(async () => {
    for (const terminal of terminals.toReversed()) await terminal.interrupt();
    for (const folder of [cwd, journal]) if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });

  it("names the missing step if the agent's script comes first, or the network is left out", async () => {
    const early = await type(AGENT).ended;
    expect(early.code).to.equal(3);
    expect(early.output).to.contain("(mesh-not-running)").and.contain(DEPLOY.trim());
    const inProcess = await type(DEPLOY.replace("--network localhost", "")).ended;
    expect(inProcess.code).to.equal(2);
    expect(inProcess.output).to.contain("add --network localhost");
  });

  it("runs a device's life, and again with Ignition after a restart of the node", async () => {
    const folder = join(cwd, ".swarmkeep.hardhat");
    const node = await startNode();
    const deploy = type(DEPLOY);
    await deploy.prints("root CA");
    // The agent's script waits for a mesh that is still starting.
    await expectLifeOfDevice();
    const printed = await deploy.prints("mesh status");
    expect(printed).not.to.match(/compil/i);
    const status = await type(/^.* mesh status .*$/m.exec(printed)?.[0] ?? "").ended;
    expect(status.code, status.output).to.equal(0);
    await runExample(examplesOf(resolve("src/api/local.ts")).get("openLocalMesh") ?? "missing", { ...local, folder });

    await node.interrupt();
    const { code, output } = await deploy.ended;
    expect(code).to.equal(3);
    expect(output).to.contain("no longer answers (node-ended)");

    await startNode();
    const again = type(WITH_IGNITION);
    expect(await again.prints("runs until Ctrl-C")).to.contain("The node was restarted without its chain");
    const { nonce } = JSON.parse(readFileSync(join(folder, "operator", "deployment.json"), "utf8"));
    journal = `deploy/deployments/mesh-${nonce.slice(2, 10)}`;
    const deployed = JSON.parse(readFileSync(join(journal, "deployed_addresses.json"), "utf8"));
    expect(BigInt(deployed["Mesh#TrustAnchor"])).to.equal(BigInt((await local.openLocalMesh(folder)).anchor));
    await expectLifeOfDevice();
    expect((await again.interrupt()).output).to.match(/Stopping \.\.\.\s*$/);
  });
});
