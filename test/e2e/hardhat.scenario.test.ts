/** Scenario: the Hardhat commands of the README and of docs/begin/hardhat.md, each typed in a terminal of its own. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";

import { expect } from "chai";
import { JsonRpcProvider } from "ethers";

import { type MeshContracts, addressesOf, contractsAt } from "../../src/api/contracts.js";
import * as local from "../../src/api/local.js";
import { openWorkspace } from "../../src/local/workspace.js";
import { OWN_MESH } from "../../src/terminal/contexts.js";
import { examplesOf, runExample } from "../docs/api-examples.js";
import { codeOf } from "../errors.js";
import { skipWithoutBrowser, startBrowser } from "../explorer/browser.js";
import { expectLinks, expectMenu, linksIn, visit } from "./hardhat-pages.js";
import { OWN_CONTEXTS, forgetPid, succeed, watchPid } from "./processes.js";
import { eventually } from "./waiting.js";
import { IS_LONG_RUN } from "../long-run.js";

const commandsOf = (page: string): string[] =>
  readFileSync(page, "utf8").match(/^npx hardhat (node|run)\b[^#\n]*/gm) ?? [];
const commandWith = (word: string, page = "README.md"): string =>
  commandsOf(page).find((line) => line.includes(word)) ?? expect.fail(`${page} has no command with ${word}`);
const NODE = commandWith("node");
const DEPLOY = commandWith("deploy.ts");
const AGENT = commandWith("device-agent.ts");
const ROTATION = commandWith("rotation.ts");
const WITH_IGNITION = commandWith("ignition", "docs/begin/hardhat.md");
const SWARM = commandWith("swarm.ts", "docs/begin/hardhat.md");
/** After Ctrl-C, npx exits with 130 whatever the script's code is. */
const withoutNpx = (line: string): string => line.replace("npx ", `${resolve("node_modules/.bin")}/`);
const RPC = "http://127.0.0.1:8545";
const CHANGE = /3\. In epoch (\d+)[^]*4\. In epoch (\d+), (0x\w+) joined and (0x\w+) left/;

const partsOf = (output: string, pattern: RegExp): string[] => pattern.exec(output)?.slice(1) ?? expect.fail(output);

/** Prints the duration, whose goal is two minutes. An assertion would depend on the load of the machine. */
async function timed<T>(work: () => Promise<T>): Promise<T> {
  const began = performance.now();
  const result = await work();
  console.log(`      ${Math.round((performance.now() - began) / 1_000)} s (goal: 120 s)`);
  return result;
}

describe("the Hardhat workflow", function () {
  this.timeout(1_200_000);
  const terminals: { interrupt(): Promise<unknown> }[] = [];
  /** Within the project, so that Hardhat finds its configuration, but apart from a mesh of the developer. */
  let cwd: string;
  let folder: string;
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
      async prints(text: string | RegExp) {
        const isPrinted = (): boolean => (typeof text === "string" ? output.includes(text) : text.test(output));
        await eventually(`${line} prints ${text}`, async () => hasEnded || isPrinted() || undefined, 500);
        expect(isPrinted(), `${text} in ${output}`).to.equal(true);
        return output;
      },
      interrupt(signal = "SIGINT") {
        if (!hasEnded) process.kill(group, signal);
        return ended;
      },
    };
    terminals.push(terminal);
    return terminal;
  }

  async function startNode() {
    const node = type(NODE);
    await node.prints(`JSON-RPC server at ${RPC}`);
    return node;
  }

  async function outputOf(terminal: ReturnType<typeof type>): Promise<string> {
    const { code, output } = await terminal.ended;
    expect(code, output).to.equal(0);
    expect(output).not.to.match(/compil/i);
    return output;
  }

  async function lifeOfDevice(): Promise<string> {
    const output = await outputOf(type(AGENT));
    expect(output).to.match(/1\. Device \d+ is enrolled[^]*2\..*BLS[^]*3\..*3 of 4 joint shards[^]*4\..*revoked/);
    return output;
  }

  async function interruptAll(): Promise<void> {
    for (const terminal of terminals.splice(0).reverse()) await terminal.interrupt();
  }

  before(() => {
    mkdirSync("cache", { recursive: true });
    cwd = mkdtempSync(resolve("cache", "workflow-"));
    folder = join(cwd, ".swarmkeep.hardhat");
    symlinkSync(resolve("scripts"), join(cwd, "scripts"));
  });
  after(async () => {
    await interruptAll();
    for (const made of [cwd, journal]) if (made !== undefined) rmSync(made, { recursive: true, force: true });
  });

  it("names the missing step if a script comes too early, or the network is left out", async () => {
    for (const [line, code, ...texts] of [
      [AGENT, 3, "(mesh-not-running)", DEPLOY.trim()],
      [ROTATION, 3, "(mesh-not-running)", DEPLOY.trim()],
      [SWARM, 3, "(mesh-not-running)", DEPLOY.trim()],
      [DEPLOY.replace("--network localhost", ""), 2, "add --network localhost"],
    ] as const) {
      const ended = await type(line).ended;
      expect(ended.code, ended.output).to.equal(code);
      for (const text of texts) expect(ended.output).to.contain(text);
    }
  });

  it("keeps the settings of a folder that was created without rotation, and says so", async () => {
    try {
      await startNode();
      const earlier = await openWorkspace(folder, {
        role: OWN_MESH,
        persist: true,
        fresh: true,
        validators: 4,
        rpc: RPC,
      });
      await earlier.folder.close();
      expect(await type(DEPLOY).prints("keys for 4;")).to.match(/created with --rotate never.*restart the node/);
    } finally {
      await interruptAll();
      rmSync(folder, { recursive: true, force: true });
    }
  });

  describe("with a running mesh", () => {
    let node: ReturnType<typeof type>;
    let deploy: ReturnType<typeof type>;
    let provider: JsonRpcProvider | undefined;
    let contracts: MeshContracts;
    /** Outputs of the scripts. The tests run while that of the rotation waits. */
    let [deployed, life] = ["", ""];
    let rotating: Promise<string>;
    let swarm: ReturnType<typeof type>;

    const untilRotation = () =>
      eventually("a rotation begins", async () => (await contracts.rotation.isFrozen()) || undefined, 300);

    /** Raises the stake of the validator without a seat. Otherwise one draw in five would cost another epoch. */
    async function favourSpare(output: string): Promise<void> {
      const [all = "", members = ""] = partsOf(output, /validators: (.*)\.[^]*has the committee (.*)\./);
      const number = 1 + all.split(", ").findIndex((one) => !members.includes(one));
      const data = join(folder, "validators", String(number));
      const files = ["--data", data, "--mesh", join(folder, "operator", "mesh.json")];
      const passphrase = readFileSync(join(folder, "passphrase"), "utf8").trim();
      await succeed(["validator", "stake", "--amount", "30ETH", ...files], { SWARMKEEP_PASSPHRASE: passphrase });
    }

    before(async () => {
      node = await startNode();
      deploy = type(DEPLOY);
      await deploy.prints("root CA");
      // Both scripts wait for the mesh that is still starting, and then use the registrar's folder at the same time.
      const rotation = type(ROTATION);
      rotating = outputOf(rotation);
      rotating.catch(() => undefined);
      life = await lifeOfDevice();
      deployed = await deploy.prints("mesh status");
      provider = new JsonRpcProvider(RPC, undefined, { staticNetwork: true, cacheTimeout: -1 });
      contracts = contractsAt(await addressesOf((await local.openLocalMesh(folder)).anchor, provider), provider);
      await favourSpare(await rotation.prints("Waiting"));
      // The swarm runs beside the following tests. It continues a run that was killed halfway.
      const killed = type(SWARM);
      await killed.prints(/harbour +18 devices/);
      await killed.interrupt("SIGKILL");
      swarm = type(withoutNpx(SWARM));
    });
    after(() => provider?.destroy());

    it("runs a device's life while the committee changes", async () => {
      await untilRotation();
      const epoch = await contracts.groupKeys.epoch();
      // One run follows the other, so the handover falls into the last one.
      do await timed(lifeOfDevice);
      while ((await contracts.groupKeys.epoch()) === epoch);
    });

    it("prints the commands that come next", async () => {
      expect(deployed)
        .to.contain(AGENT.trim())
        .and.contain(ROTATION.trim())
        .and.contain(SWARM.trim())
        .and.not.match(/compil/i);
      await outputOf(type(/^.* mesh status .*$/m.exec(deployed)?.[0] ?? "false"));
    });

    it("runs the example of openLocalMesh", async () => {
      await runExample(examplesOf(resolve("src/api/local.ts")).get("openLocalMesh") ?? "missing", { ...local, folder });
    });

    it("reports the change of members that the contracts have recorded", async () => {
      const [first, next, joined, left] = partsOf(await rotating, CHANGE);
      const { groupKeys } = contracts;
      const offices = await groupKeys.queryFilter(groupKeys.filters.OfficeTaken());
      const membersIn = (epoch = ""): string =>
        String(offices.find(({ args }) => args.epoch === BigInt(epoch))?.args.committee).toLowerCase();
      expect(membersIn(first)).to.contain(left).and.not.contain(joined);
      expect(membersIn(next)).to.contain(joined).and.not.contain(left);
    });

    it("refuses the inventory to a request without the key of the links", async () => {
      const { explorer } = await local.openLocalMesh(folder);
      for (const path of ["inventory", "inventory/devices/0"])
        expect((await fetch(`${explorer}/api/${path}`)).status, path).to.equal(403);
    });

    it("shows each step at its printed link, and opens every entry of the menu", async function () {
      skipWithoutBrowser(this);
      const rotated = await rotating;
      const [device, serial = "", key = ""] = partsOf(life, /Device (\d+) .* certificate (\w+)[^]*GroupKeys, 0x(\w+)/);
      const [validators = "", earlier = "", members = ""] = partsOf(
        rotated,
        /5 validators: (.*)\.[^]*has the certificate (\w+)[^]*has the committee (.*)\./,
      );
      const [first, next, joined, left] = partsOf(rotated, CHANGE);
      const browser = await startBrowser();
      try {
        await expectLinks(browser, "deploy", deployed, [
          ["Committee in office"],
          [/\d+ devices in \d+ fleets/],
          ["deployed the contract TrustAnchor"],
        ]);
        await expectLinks(browser, "agent", life, [
          [`Device ${device}`, serial],
          [/passed:\s+Signature/, serial, key],
          ["joint: each device combines its key"],
          [`revocation of device ${device}`, /ordered by the registrar .*, signed by the committee/],
        ]);
        await expectLinks(browser, "rotation", rotated, [
          validators.split(", "),
          [earlier, "not revoked"],
          [`Epoch ${first}`, ...members.split(", ")],
          [`Epoch ${next}`, "unchanged", new RegExp(`Joined\\s+${joined}.*\\s+Left\\s+${left}`)],
          ["Valid: signed by the committee", earlier, key],
        ]);
        await visit(browser, linksIn(deployed)[0] ?? "", expectMenu);
      } finally {
        await browser.close();
      }
    });

    it("runs a swarm of named devices that renew and refuse a revoked neighbour, until Ctrl-C", async () => {
      const printed = await swarm.prints(/\d{3,} authentications, [1-9]\d* renewals/);
      const { code, output } = await swarm.interrupt();
      expect(code, output).to.equal(0);
      expect(output).to.match(/2\. 50 devices[^]*3\. harbour-lamp-03 is stolen[^]*4\. All 17 neighbours refuse it/);
      const [index = ""] = partsOf(printed, /\/devices\/(\d+)/);
      expect(await contracts.revocations.isRevoked(index)).to.equal(true);
      const { origin, hash } = new URL(linksIn(printed)[0] ?? "");
      const headers = { authorization: hash.replace("#key=", "Bearer ") };
      const shown = await (await fetch(`${origin}/api/inventory/devices/${index}`, { headers })).text();
      expect(shown).to.contain("harbour-lamp-03");

      const again = type(withoutNpx(SWARM));
      expect(await again.prints("2. 50 devices")).to.contain("such as harbour-lamp-04");
      expect((await again.interrupt()).code).to.equal(0);
    });

    if (IS_LONG_RUN) {
      it("continues after it was stopped during a rotation", async () => {
        await rotating;
        await untilRotation();
        const epoch = await contracts.groupKeys.epoch();
        const mesh = await local.openLocalMesh(folder);
        const waiting = codeOf(mesh.awaitCommitteeAfter(epoch + 1n));
        await deploy.interrupt();
        expect(await waiting).to.equal("mesh-not-running");
        deploy = type(DEPLOY);
        expect(await timed(() => deploy.prints("mesh status"))).to.contain("Continuing the mesh");
        await mesh.awaitCommitteeAfter(epoch);
        await lifeOfDevice();
      });
    }

    it("stops with the node", async () => {
      await node.interrupt();
      const { code, output } = await deploy.ended;
      expect(code).to.equal(3);
      expect(output).to.contain("no longer answers (node-ended)");
    });

    // In a short run, test/contracts/Mesh.test.ts deploys the module.
    if (!IS_LONG_RUN) return;

    it("founds a new mesh with Ignition after the node's restart", async () => {
      await startNode();
      const again = type(WITH_IGNITION);
      expect(await again.prints("runs until Ctrl-C")).to.contain("The node was restarted without its chain");
      const { nonce } = JSON.parse(readFileSync(join(folder, "operator", "deployment.json"), "utf8"));
      journal = `deploy/deployments/mesh-${nonce.slice(2, 10)}`;
      const addresses = JSON.parse(readFileSync(join(journal, "deployed_addresses.json"), "utf8"));
      expect(BigInt(addresses["Mesh#TrustAnchor"])).to.equal(BigInt((await local.openLocalMesh(folder)).anchor));
      const { origin, hash } = new URL(linksIn(await again.prints("#key="))[0] ?? "");
      const headers = { authorization: hash.replace("#key=", "Bearer ") };
      expect(await (await fetch(`${origin}/api/inventory`, { headers })).json()).to.include({ devices: 0 });
      expect(await lifeOfDevice()).to.contain("Device 0 is enrolled");
      expect((await again.interrupt()).output).to.match(/Stopping \.\.\.\s*$/);
    });
  });
});
