/** Scenario: the example scripts of docs/begin/hardhat.md on a separate node, each typed in a terminal of its own. */
import { readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";

import { expect } from "chai";
import { JsonRpcProvider } from "ethers";

import { type MeshContracts, addressesOf, contractsAt } from "../../src/api/contracts.js";
import * as local from "../../src/api/local.js";
import { lockHolder } from "../../src/base/runtime/lock.js";
import { openWorkspace } from "../../src/local/workspace.js";
import { OWN_MESH } from "../../src/terminal/contexts.js";
import { examplesOf, runExample } from "../docs/api-examples.js";
import { codeOf } from "../errors.js";
import { skipWithoutBrowser, startBrowser } from "../explorer/browser.js";
import { expectLinks, expectMenu, linksIn, visit } from "./hardhat-pages.js";
import { type Terminal, Terminals, commandWith, outputOf, partsOf, withoutNpx } from "./hardhat-terminals.js";
import { succeed } from "./processes.js";
import { eventually } from "./waiting.js";
import { IS_LONG_RUN } from "../long-run.js";

const PAGE = "docs/begin/hardhat.md";
const NODE = commandWith("node", PAGE);
const DEPLOY = commandWith("deploy.ts", PAGE);
const AGENT = commandWith("device-agent.ts", PAGE);
const ROTATION = commandWith("rotation.ts", PAGE);
const WITH_IGNITION = commandWith("deploy-with-ignition.ts", PAGE);
const SWARM = commandWith("swarm.ts", PAGE);
const RPC = "http://127.0.0.1:8545";
const CHANGE = /3\. In epoch (\d+)[^]*4\. In epoch (\d+), (0x\w+) joined and (0x\w+) left/;

/** Prints the duration, whose goal is two minutes. An assertion would depend on the load of the machine. */
async function timed<T>(work: () => Promise<T>): Promise<T> {
  const began = performance.now();
  const result = await work();
  console.log(`      ${Math.round((performance.now() - began) / 1_000)} s (goal: 120 s)`);
  return result;
}

describe("the Hardhat workflow", function () {
  this.timeout(1_200_000);
  let terminals: Terminals;
  let folder: string;
  let journal: string | undefined;

  const type = (line: string): Terminal => terminals.type(line);

  async function startNode() {
    const node = type(NODE);
    await node.prints(`JSON-RPC server at ${RPC}`);
    return node;
  }

  async function lifeOfDevice(): Promise<string> {
    const output = await outputOf(type(AGENT));
    expect(output).to.match(/1\. Device \d+ is enrolled[^]*2\..*BLS[^]*3\..*3 of 4 joint shards[^]*4\..*revoked/);
    return output;
  }

  before(() => {
    terminals = new Terminals();
    ({ folder } = terminals);
  });
  after(async () => {
    await terminals.remove();
    if (journal !== undefined) rmSync(journal, { recursive: true, force: true });
  });

  it("names the missing step if a script comes too early, or the network is left out", async () => {
    for (const [line, code, ...texts] of [
      [AGENT, 3, "(mesh-not-running)", "`npx hardhat swarm`"],
      [ROTATION, 3, "(mesh-not-running)", "`npx hardhat swarm`"],
      [SWARM, 3, "(mesh-not-running)", "`npx hardhat swarm`"],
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
      await terminals.interruptAll();
      rmSync(folder, { recursive: true, force: true });
    }
  });

  describe("with a running mesh", () => {
    let node: Terminal;
    let deploy: Terminal;
    let provider: JsonRpcProvider | undefined;
    let contracts: MeshContracts;
    /** Outputs of the scripts. The tests run while that of the rotation waits. */
    let [deployed, life] = ["", ""];
    let rotating: Promise<string>;
    let swarm: Terminal;

    const untilRotation = () =>
      eventually("a rotation begins", async () => (await contracts.rotation.isFrozen()) || undefined, 300);

    /** Runs a command of the registrar. */
    const asRegistrar = (...words: string[]): Promise<unknown> =>
      succeed([...words, "--data", join(folder, "registrar"), "--passphrase-file", join(folder, "passphrase")]);

    before(async () => {
      node = await startNode();
      deploy = type(DEPLOY);
      await deploy.prints("root CA");
      // Both scripts wait for the mesh that is still starting, and then use the registrar's folder at the same time.
      rotating = outputOf(type(ROTATION));
      rotating.catch(() => undefined);
      life = await lifeOfDevice();
      deployed = await deploy.prints("mesh status");
      provider = new JsonRpcProvider(RPC, undefined, { staticNetwork: true, cacheTimeout: -1 });
      contracts = contractsAt(await addressesOf((await local.openLocalMesh(folder)).anchor, provider), provider);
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
        .to.contain(AGENT)
        .and.contain(ROTATION)
        .and.contain(SWARM)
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
    });

    it("continues the swarm beside a held device", async () => {
      await asRegistrar("revoke", "--hold", "--device", "harbour-meter-01");
      const again = type(withoutNpx(SWARM));
      const printed = await again.prints(/harbour-meter-01 is revoked or on hold[^]*3\. .* is stolen/);
      expect(printed).to.contain("such as harbour-lamp-04");
      expect(printed.match(/harbour-meter-01/g)).to.have.length(1);
      if (IS_LONG_RUN) {
        await asRegistrar("revoke", "--release", "--device", "harbour-meter-01");
        await again.prints("harbour-meter-01 is released");
      }
      expect((await again.interrupt()).code).to.equal(0);
    });

    it("runs the example of runSampleSwarm", async () => {
      const example = examplesOf(resolve("src/api/local.ts")).get("runSampleSwarm") ?? "missing";
      await runExample(example, { ...local, folder });
      expect(await lockHolder(join(folder, "sample-swarm"))).to.equal(undefined);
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
