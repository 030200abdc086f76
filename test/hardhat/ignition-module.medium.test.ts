/** `swarmkeep/ignition` under the task `ignition deploy` and under `ignition.deploy`. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { pathToFileURL } from "node:url";

import ignitionEthers from "@nomicfoundation/hardhat-ignition-ethers";
import { buildModule } from "@nomicfoundation/hardhat-ignition/modules";
import { expect } from "chai";
import { HardhatPluginError } from "hardhat/plugins";
import type { HardhatRuntimeEnvironment } from "hardhat/types/hre";

import type Swarmkeep from "../../src/api/ignition.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { codeOf } from "../errors.js";
import { lastingPort } from "../ports.js";
import { type ServedMesh, projectWith, serveMesh, swarmFileOf, writeMesh } from "./served-mesh.js";

const PAYEE = `0x${"12".repeat(20)}`;
const OTHER = `0x${"34".repeat(20)}`;

/** A user's module. The payment shows how often it was executed, and with which parameter. */
const MODULE = `
import { buildModule } from ${JSON.stringify(import.meta.resolve("@nomicfoundation/hardhat-ignition/modules"))};
import Swarmkeep from ${JSON.stringify(new URL("../../src/api/ignition.ts", import.meta.url).href)};
const inner = buildModule("Inner", (m) => m.useModule(Swarmkeep));
export default buildModule("Paying", (m) => {
  m.send("payment", "${PAYEE}", m.getParameter("wei", 1n));
  return m.useModule(inner);
});`;

describe("the Ignition module Swarmkeep", () => {
  let port: number;
  let served: ServedMesh;
  let hre: HardhatRuntimeEnvironment;
  let modulePath: string;
  let Paying: typeof Swarmkeep;

  before(async () => {
    port = await lastingPort();
    served = await serveMesh(port);
  });
  beforeEach(async () => {
    hre = await projectWith({ plugins: [ignitionEthers], swarmkeep: { port } }, { network: "swarm" });
    await writeMesh(swarmFileOf(hre), served.file);
    mkdirSync(join(hre.config.paths.ignition, "modules"), { recursive: true });
    modulePath = join(hre.config.paths.ignition, "modules", "Paying.js");
    writeFileSync(modulePath, MODULE);
    ({ default: Paying } = await import(pathToFileURL(modulePath).href));
  });
  after(() => served.close());
  after(removeScratchFolders);

  const balance = async (): Promise<bigint> => (await hre.network.create()).ethers.provider.getBalance(PAYEE);

  /** Runs a deployment. @returns its anchor, and the wei that it paid */
  async function outcomeOf(deploy: () => Promise<unknown>): Promise<unknown[]> {
    const before = await balance();
    return [await deploy(), (await balance()) - before];
  }

  const byTask = (options: object = {}) =>
    outcomeOf(async () => {
      const log = mock.method(console, "log", () => undefined);
      const running = hre.tasks.getTask(["ignition", "deploy"]).run({ modulePath, ...options });
      return (await running.finally(() => log.mock.restore())).contracts["Swarmkeep#TrustAnchor"].address;
    });

  const byScript = (options: object = {}) =>
    outcomeOf(async () => (await (await hre.network.create()).ignition.deploy(Paying, options)).anchor.target);

  it("gets the anchor from the task, which keeps the user's parameters in each form", async () => {
    const { anchor } = served.file;
    const file = join(hre.config.paths.root, "parameters.json5");
    writeFileSync(file, "{ Paying: { wei: '3n' } }");
    expect(await byTask()).to.deep.equal([anchor, 1n]);
    expect(await byTask({ reset: true, parameters: "{ $global: { wei: '2n', anchor: 0 } }" })).to.deep.equal([
      anchor,
      2n,
    ]);
    expect(await byTask({ reset: true, parameters: file })).to.deep.equal([anchor, 3n]);
    writeFileSync(join(hre.config.paths.ignition, "Paying.config.json"), '{ "Paying": { "wei": "4n" } }');
    expect(await byTask({ reset: true })).to.deep.equal([anchor, 4n]);
    expect(await byScript({ deploymentId: "second", parameters: file })).to.deep.equal([anchor, 3n]);
  });

  it("prefers the parameter anchor, and then needs no mesh", async () => {
    await writeMesh(swarmFileOf(hre), { ...served.file, chainId: 5n });
    const parameters = { Swarmkeep: { anchor: OTHER } };
    expect(await byTask({ parameters: JSON.stringify(parameters) })).to.deep.equal([OTHER, 1n]);
    expect(await byScript({ parameters, deploymentId: "second" })).to.deep.equal([OTHER, 1n]);
  });

  it("sends nothing without a mesh, and lets other modules deploy", async () => {
    await writeMesh(swarmFileOf(hre), { ...served.file, anchor: OTHER });
    const before = await balance();
    const error: unknown = await byTask().catch((thrown: unknown) => thrown);
    expect(HardhatPluginError.isHardhatPluginError(error)).to.equal(true);
    expect(String(error)).to.contain("npx hardhat swarm");
    expect(await codeOf(byScript())).to.equal("mesh-not-on-chain");
    const plain = buildModule("Plain", (m) => (m.send("payment", PAYEE, 7n), {}));
    await (await hre.network.create()).ignition.deploy(plain);
    expect(await balance()).to.equal(before + 7n);
  });

  it("gets the anchor of a test's fixture", async () => {
    const { swarmkeep, ignition } = await hre.network.create("default");
    const { anchor } = await swarmkeep.deployTestMesh();
    expect((await ignition.deploy(Paying)).anchor.target).to.equal(anchor);
  });

  it("keeps the journal of another chain when a script uses its deployment id on the development node", async () => {
    const folder = join(hre.config.paths.ignition, "deployments", "production");
    const [path, journal] = [join(folder, "journal.jsonl"), '\n{"chainId":100,"type":"DEPLOYMENT_INITIALIZE"}'];
    mkdirSync(folder, { recursive: true });
    writeFileSync(path, journal);
    const outcome = await byScript({ deploymentId: "production" }).catch(String);
    expect(readFileSync(path, "utf8")).to.equal(journal);
    expect(outcome).to.match(/100.*31337/);
  });

  it("resumes a deployment on the same chain, and repeats it on a new one", async () => {
    expect(await byTask()).to.deep.equal([served.file.anchor, 1n]);
    expect(await byScript()).to.deep.equal([served.file.anchor, 0n]);
    await served.close();
    served = await serveMesh(port);
    await writeMesh(swarmFileOf(hre), served.file);
    expect(await byScript()).to.deep.equal([served.file.anchor, 1n]);
    expect(await byTask()).to.deep.equal([served.file.anchor, 0n]);
  });
});
