/** Follows the section of docs/options/consortium.md that deploys an application, on a running ledger. */
import { copyFile, readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, id, parseEther, toBeHex } from "ethers";

import { toHex0x } from "../../src/base/encoding/hex.js";
import type { MeshFile } from "../../src/base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { CHAIN_PARAMETERS } from "../../src/committee/client/chains.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { Endpoint } from "../../src/ledger/endpoint.js";
import { foundMesh } from "../../src/operator/mesh/founding.js";
import { createOperatorFolder } from "../../src/operator/mesh/operator-folder.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { PASSPHRASE } from "../cli/command-line.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { follow } from "../docs/guides/follow.js";
import { APPLICATION } from "../docs/guides/pages.js";
import { pathWithProgram } from "../docs/guides/participants.js";
import { stepsOf } from "../docs/guides/steps.js";
import { Terminal } from "../docs/guides/terminal.js";
import { configWith, createProject } from "../local/hardhat-project.js";
import { type Consortium, FOUNDER, type Site, rpc } from "./sites.js";

/** The port of the page's tunnel. The test uses a node's own port instead. */
const TUNNEL = "8601";
const FILES = {
  "contracts/Readings.sol": `
    // SPDX-License-Identifier: MIT
    pragma solidity ^0.8.0;
    interface Anchor { function meshId() external view returns (bytes32); }
    contract Readings {
      bytes32 public immutable meshId;
      constructor(Anchor anchor) { meshId = anchor.meshId(); }
    }`,
  "ignition/modules/Readings.ts": `
    import { buildModule } from "@nomicfoundation/hardhat-ignition/modules";
    import Swarmkeep from "swarmkeep/ignition";
    export default buildModule("Readings", (m) => ({
      readings: m.contract("Readings", [m.useModule(Swarmkeep).anchor]),
    }));`,
};

/** Founds a mesh whose validators never run, and gives the first one a funded account and the mesh file. */
async function foundIdleMesh({ sites: [site], chain }: Consortium, validator: string): Promise<MeshFile> {
  const init =
    "validator init --fast-keystore --operator a --scope geo:u33 --listen 127.0.0.1:7401 --endpoint 127.0.0.1:7401 --data";
  const { code, stderr } = await swarmkeepInProcess([...init.split(" "), validator]);
  expect(code, stderr).to.equal(0);
  const { account } = JSON.parse(await readFile(join(validator, "member.json"), "utf8")) as { account: string };
  const operator = await createOperatorFolder(join(await scratchFolder(), "operator"), PASSPHRASE, {
    rootName: "Test root CA",
    parameters: CHAIN_PARAMETERS.consortium,
    now: Math.floor(Date.now() / 1000),
    cost: LIGHT_KDF,
  });
  const [url, chainId] = [`http://127.0.0.1:${site.folder.settings.rpcPort}`, BigInt(chain.roster.chainId)];
  const endpoint = new Endpoint({ url, chainId });
  try {
    const payment = { data: "0x", value: parseEther("20"), action: "fund" };
    await withSender(endpoint, FOUNDER, (sender) =>
      Promise.all([operator.address, account].map((to) => sender.send({ ...payment, to }))),
    );
    const accounts = [account, ...[1, 2, 3].map(() => Wallet.createRandom().address)];
    const members = accounts.map((one, i) => ({ account: one, operator: toBeHex(i + 1, 32) }));
    const options = { rpc: [url], chainId, ownNode: true, members, registrars: [], confirmations: 1 };
    const { mesh } = await foundMesh(operator, options);
    await copyFile(operator.folder.file("mesh.json"), join(validator, "mesh.json"));
    return mesh;
  } finally {
    endpoint.close();
    await operator.close();
  }
}

/** The first site pays. The project reaches the node of `reached`, which its mesh file does not name. */
export async function deployApplication(world: Consortium, reached: Site): Promise<void> {
  const [HOME, PATH, deployer] = [await scratchFolder(), await pathWithProgram(), Wallet.createRandom()];
  const validator = join(HOME, ".swarmkeep", "validator");
  const mesh = await foundIdleMesh(world, validator);
  const [network = ""] = /^ *ledger: \{$.*?^ *\},$/ms.exec(await readFile(APPLICATION.page, "utf8")) ?? [];
  const config = configWith(network.replace(TUNNEL, String(reached.folder.settings.rpcPort)), true);
  const project = await createProject({ ...FILES, ...config });
  await copyFile(join(validator, "mesh.json"), join(project, "mesh.json"));

  const site = new Terminal(HOME, { HOME, PATH, SWARMKEEP_PASSPHRASE: PASSPHRASE, ACCOUNT: deployer.address });
  // The variable answers Ignition's question.
  const own = new Terminal(project, { DEPLOYER_KEY: deployer.privateKey, HARDHAT_IGNITION_CONFIRM_DEPLOYMENT: "y" });
  try {
    const steps = stepsOf(APPLICATION.page).filter(({ section }) => section === APPLICATION.section);
    // A site's commands find this file in /etc/swarmkeep.
    const replaced = { "chain pay": "chain pay --mesh .swarmkeep/validator/mesh.json" };
    const printed = (await follow(steps, { own, validators: [site], replaced }))?.output() ?? "";
    const [, to] = /^Readings#Readings - (0x\w+)$/m.exec(printed) ?? [];
    const meshId = await rpc(reached, "eth_call", { to, data: id("meshId()").slice(0, 10) }, "finalized");
    expect(meshId, printed).to.equal(toHex0x(mesh.meshId));
  } finally {
    await Promise.all([site.close(), own.close()]);
  }
}
