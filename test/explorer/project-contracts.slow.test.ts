/** A user's own contracts on the explorer's pages, from the artifacts that Hardhat writes for a small project. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

import { expect } from "chai";
import { Interface, type TransactionReceipt, concat, id, toQuantity } from "ethers";
import { network } from "hardhat";
import { createHardhatRuntimeEnvironment } from "hardhat/hre";
import type { Browser } from "playwright-core";

import { type RunningExplorer, startExplorer } from "../../src/explorer/explorer.js";
import type { AddressState } from "../../src/explorer/views/addresses/view.js";
import type { Failure, NodeTransaction } from "../../src/explorer/views/transactions/view.js";
import { INTERFACES } from "../../src/ledger/contracts.js";
import { LOCAL_CHAIN_ID, type LocalNode, startLocalNode } from "../../src/ledger/local-node.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { type Mesh, openMesh } from "../contracts/mesh.js";
import { getFrom, untilIndexed } from "./api.js";
import {
  DESK,
  PHONE,
  accessProblems,
  drawn,
  noBrowser,
  openPage,
  overflow,
  picture,
  skipWithoutBrowser,
  startBrowser,
} from "./browser.js";

const SOURCE = `// SPDX-License-Identifier: MIT
pragma solidity ^0.8.0;
library Low { function check(int16 value) public pure returns (bool) { return value >= -400; } }
library High { function check(int16 value) public pure { if (value > 850) revert TooHot(value); } }
error TooHot(int16 value);
contract Meter {
  struct Reading { int16 celsius; string note; }
  uint256 public immutable limit;
  event Read(string indexed place, Reading reading, uint256 amount, address);
  error TooCold(int16 celsius);
  error NoLimit();
  error MovePending();
  error DeviceRevoked(uint64 device);
  constructor(uint256 limit_) { if (limit_ == 0) revert NoLimit(); limit = limit_; }
  function record(Reading calldata reading, uint256 amount) external {
    if (!Low.check(reading.celsius)) revert TooCold(reading.celsius);
    High.check(reading.celsius);
    emit Read("roof", reading, amount, msg.sender);
  }
  function refuse(bool asLibrary) external pure { if (asLibrary) revert DeviceRevoked(7); revert MovePending(); }
  event Paid(uint256 amount);
  function pay(RewardPool pool) external payable { pool.payIn{value: msg.value}(1); emit Paid(msg.value); }
}
contract RewardPool { function payIn(uint64 forged) external payable {} }`;
const MARKUP = "<img src=x onerror=alert(1)>";
const AMOUNT = 5n * 10n ** 21n;

describe("a project's own contracts in the explorer", () => {
  let folder: string;
  let node: LocalNode;
  let mesh: Mesh;
  let explorer: RunningExplorer;
  let browser: Browser | undefined;
  let abi: Interface;
  let deployment: TransactionReceipt;
  let call: TransactionReceipt;
  let meter: string;
  const libraries: Record<string, string> = {};

  const pathOf = (name: string): string => join(folder, "artifacts", "contracts", "Meter.sol", `${name}.json`);
  const artifactOf = (name: string) => JSON.parse(readFileSync(pathOf(name), "utf8"));
  const rpc = (method: string, ...params: unknown[]) => mesh.on.ethers.provider.send(method, params);
  const projectOf = async ({ hash }: TransactionReceipt) =>
    (await getFrom<NodeTransaction>(explorer, `/transactions/${hash}/node`)).project;
  const failureOf = ({ hash }: TransactionReceipt) => getFrom<Failure>(explorer, `/transactions/${hash}/reason`);
  const nameAt = async (address: unknown) =>
    (await getFrom<AddressState>(explorer, `/addresses/${address}/state`)).project?.name;
  const record = (celsius: number) =>
    mined({ to: meter, data: abi.encodeFunctionData("record", [[celsius, MARKUP], AMOUNT]) });

  async function compile(source: string): Promise<void> {
    writeFileSync(join(folder, "contracts", "Meter.sol"), source);
    const solidity = { version: "0.8.37", path: resolve("node_modules/solc/soljson.js") };
    const hardhat = await createHardhatRuntimeEnvironment({ solidity }, {}, folder);
    await hardhat.tasks.getTask("build").run({ quiet: true, noTests: true });
  }

  async function mined(fields: object): Promise<TransactionReceipt> {
    const hash = await rpc("eth_sendTransaction", { from: mesh.stranger.address, gas: "0x200000", ...fields });
    await rpc("evm_mine");
    return (await mesh.on.ethers.provider.getTransactionReceipt(hash))!;
  }

  function deploy(name: string, ...args: unknown[]): Promise<TransactionReceipt> {
    const artifact = artifactOf(name);
    let code: string = artifact.bytecode;
    for (const [library, address] of Object.entries(libraries))
      code = code.replaceAll(`__$${id(`${artifact.inputSourceName}:${library}`).slice(2, 36)}$__`, address.slice(2));
    return mined({ data: concat([code, new Interface(artifact.abi).encodeDeploy(args)]) });
  }

  before(async () => {
    folder = await scratchFolder();
    node = await startLocalNode({ kind: "hardhat", blockSeconds: 0 });
    mesh = await openMesh(await network.create({ network: "localhost", override: { url: node.url } }));
    await rpc("evm_setIntervalMining", 0);
    await rpc("evm_setAutomine", false);
    const [anchor, artifacts] = [await mesh.anchor.getAddress(), [join(folder, "artifacts")]];
    const chainId = LOCAL_CHAIN_ID;
    explorer = await startExplorer({ rpc: node.url, anchor, chainId, firstBlock: 1, port: 0, pollMs: 50, artifacts });
    // The project is compiled only after the explorer's start.
    mkdirSync(join(folder, "contracts"));
    writeFileSync(join(folder, "package.json"), '{ "name": "meters", "type": "module" }');
    await compile(SOURCE);
    abi = new Interface(artifactOf("Meter").abi);
    for (const name of ["Low", "High"]) libraries[name] = (await deploy(name)).contractAddress!;
    deployment = await deploy("Meter", 42);
    meter = deployment.contractAddress!.toLowerCase();
    call = await record(-15);
    await untilIndexed(explorer, mesh.on.ethers.provider);
    if (noBrowser() === undefined) browser = await startBrowser();
  });

  after(async () => {
    await browser?.close();
    await explorer?.close();
    await mesh?.on.close();
    await node?.stop();
    await removeScratchFolders();
  });

  it("are recognised by their code, with immutable values and linked libraries", async () => {
    expect(await Promise.all([meter, libraries["Low"], libraries["High"]].map(nameAt))).to.deep.equal([
      "Meter",
      "Low",
      "High",
    ]);
    const code: string = await rpc("eth_getCode", meter, "latest");
    const other = `0x${"cd".repeat(20)}`;
    for (const changed of [`0x61${code.slice(4)}`, `${code.slice(0, -2)}ff`, `${code}00`]) {
      await rpc("hardhat_setCode", other, changed);
      expect(await nameAt(other)).to.equal(undefined);
    }
  });

  it("have their deployments, calls and events decoded", async () => {
    const contract = { name: "Meter", source: "contracts/Meter.sol" };
    expect(await projectOf(deployment)).to.deep.include({
      created: meter,
      call: { name: "constructor", args: { limit_: "42" }, contract, match: "code" },
    });
    const args = { reading: { celsius: "-15", note: MARKUP }, amount: String(AMOUNT) };
    const logged = { placeHash: id("roof"), ...args, value4: mesh.stranger.address };
    expect(await projectOf(call)).to.deep.include({
      contract,
      call: { name: "record", args, contract, match: "code" },
      events: [{ name: "Read", args: logged, contract, match: "code", place: 0 }],
    });
  });

  it("have their custom errors decoded, and those of the contracts that they call guessed", async () => {
    const cold = await failureOf(await record(-500));
    expect(cold.reason).to.equal("the project's Meter reverted with TooCold");
    expect(cold.project).to.deep.include({ args: { celsius: "-500" }, match: "code" });
    expect((await failureOf(await record(900))).project).to.deep.include({ name: "TooHot", match: "selector" });
    expect((await failureOf(await deploy("Meter", 0))).reason).to.equal("the project's Meter reverted with NoLimit");
  });

  it("keep the sentences of DeviceMessages, but get none of a mesh's error with the same selector", async () => {
    const refused = async (asLibrary: boolean) =>
      (await failureOf(await mined({ to: meter, data: abi.encodeFunctionData("refuse", [asLibrary]) }))).reason;
    expect(await refused(true)).to.match(/^the ledger refused .* \(DeviceRevoked\)$/);
    expect(await refused(false)).to.equal("the project's Meter reverted with MovePending");
  });

  it("are not guessed for an account without code", async () => {
    const data = abi.encodeFunctionData("refuse", [true]);
    expect(await projectOf(await mined({ to: mesh.registrar.address, data }))).to.equal(undefined);
  });

  it("neither pass for a contract of the mesh, nor decode one", async () => {
    expect(await nameAt((await deploy("RewardPool")).contractAddress)).to.equal("RewardPool (not the mesh's)");
    const pool = await mesh.rotation.rewards();
    const deployedBytecode = await rpc("eth_getCode", pool, "latest");
    const forgedAbi = [...artifactOf("RewardPool").abi, ...JSON.parse(INTERFACES.rewards.formatJson())];
    const forged = { ...artifactOf("RewardPool"), contractName: "Forged", deployedBytecode, abi: forgedAbi };
    writeFileSync(pathOf("Forged"), JSON.stringify(forged));
    const data = INTERFACES.rewards.encodeFunctionData("payIn", [1]);
    expect(await nameAt(pool)).to.equal(undefined);
    const paid = await mined({ to: pool, data, value: "0x1" });
    expect(paid.logs).to.have.length(1);
    expect(await projectOf(paid)).to.equal(undefined);
    expect(await failureOf(await mined({ to: pool, data }))).to.have.keys("reason");
  });

  it("appear on the pages of transactions, blocks and addresses, with texts as text", async function () {
    skipWithoutBrowser(this);
    const failed = await record(-500);
    const guessed = await record(900);
    const data = abi.encodeFunctionData("pay", [await mesh.rotation.rewards()]);
    const indexed = await mined({ to: meter, data, value: toQuantity(1_000) });
    await untilIndexed(explorer, mesh.on.ethers.provider);
    const { page, complaints } = await openPage(await browser!.newContext(), explorer.url);
    for (const [name, path, ...texts] of [
      [
        "call",
        `/tx/${call.hash}`,
        "at the project's Meter",
        "Meter.record",
        "Event 1: Meter.Read",
        MARKUP,
        `${AMOUNT}`,
      ],
      ["deployment", `/tx/${deployment.hash}`, "Deployment of the project's Meter", "limit_"],
      ["failure", `/tx/${failed.hash}`, "The project's Meter reverted with TooCold", "-500"],
      ["guess", `/tx/${guessed.hash}`, "Only the selector matches TooHot"],
      ["indexed", `/tx/${indexed.hash}`, "called pay(pool: ", "Meter.Paid of the project", "RewardPool."],
      ["block", `/block/${call.blockNumber}`, "Call of record(reading: {…}, ", "Event Read(placeHash: "],
      [
        "address",
        `/address/${meter}`,
        "Meter from the project's contracts/Meter.sol",
        "TooCold(celsius: -500)",
        "called pay(",
      ],
    ] as const) {
      await page.setViewportSize(DESK);
      await page.goto(explorer.url + path);
      for (const text of texts) await page.getByText(text).first().waitFor();
      await picture(page, `project-${name}`);
      await page.setViewportSize(PHONE);
      await drawn(page);
      expect(await overflow(page), path).to.equal(0);
      if (["guess", "address"].includes(name)) expect(await accessProblems(page), path).to.deep.equal([]);
    }
    expect(complaints).to.deep.equal([]);
  });

  it("are recognised after a recompilation, while the earlier code is only guessed", async () => {
    await compile(SOURCE.replace('"roof"', '"cellar"'));
    for (const name of ["Low", "High"]) libraries[name] = (await deploy(name)).contractAddress!;
    expect(await nameAt((await deploy("Meter", 1)).contractAddress)).to.equal("Meter");
    expect(await nameAt(meter)).to.equal(undefined);
    const earlier = await projectOf(call);
    expect(earlier?.contract).to.equal(null);
    for (const item of [earlier?.call, earlier?.events[0]]) expect(item?.match).to.equal("selector");
  });
});
