import { readFile, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { id } from "ethers";

import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { CHAIN_FILE, writeChainFile } from "../../src/chain/chain-file.js";
import { localNode, reviewNodeChange } from "../../src/chain/member-change.js";
import { readOwnApproval } from "../../src/chain/node-folder.js";
import { type Roster, nextRoster } from "../../src/chain/roster.js";
import { ADMISSION } from "../../src/operator/proposals/kinds/admission.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { codeOf } from "../errors.js";
import { type Consortium, type Site, answerAsNode, consortium } from "./sites.js";

const ACCOUNT = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8";
const COIN = 1_010n * 10n ** 18n;

describe("the node in an admission or a removal", () => {
  let world: Consortium;
  let [own, newcomer] = [] as unknown as [Site, Site];
  let statement: string;
  let link: { close(): unknown } | undefined;

  const approve = (...more: string[]) =>
    swarmkeepInProcess(["validator", "approve", "--statement", statement, "--data", own.data, ...more]);
  const statementApprovals = () => readdir(join(own.data, "approvals")).catch(() => []);
  const know = (roster: Roster) => writeChainFile(own.folder.file(CHAIN_FILE), { ...world.chain, roster });
  const local = () => localNode(own.data, BigInt(world.chain.roster.chainId));

  async function startNode(): Promise<void> {
    link = await answerAsNode(own, world.chain.roster);
  }

  async function approvedRoster(): Promise<Roster | undefined> {
    const change = await readOwnApproval(own.folder);
    return change && nextRoster(change.from, change);
  }

  beforeEach(async () => {
    world = await consortium();
    [own, newcomer] = [world.sites[0], world.sites[4]];
    await (await openDataFolder(own.data, "validator")).close();
    await know(world.chain.roster);
    statement = join(newcomer.data, "admission.json");
    const place = { meshId: id("mesh"), chainId: BigInt(world.chain.roster.chainId), registry: ACCOUNT };
    const member = {
      account: ACCOUNT,
      operator: id("e"),
      name: "e",
      joining: { node: { ...newcomer.node }, coin: COIN },
    };
    await writeFile(statement, ADMISSION.format({ ...place, ...member, expiry: 5_000_000_000n }));
  });
  afterEach(async () => {
    await link?.close();
    link = undefined;
  });
  after(removeScratchFolders);

  it("approves the validator, the node and the coin that it shows, in one command", async () => {
    await startNode();
    const shown = new RegExp(`votes +"e" at ${newcomer.node.endpoint}.*\n +new coin +1010 ETH for ${ACCOUNT}\n`);
    expect((await approve()).stdout)
      .to.match(shown)
      .and.include("Not approved yet");
    expect([await approvedRoster(), await statementApprovals()]).to.deep.equal([undefined, []]);

    expect((await approve("--yes")).stdout)
      .to.match(shown)
      .and.include("1 of the 3");
    expect(await approvedRoster()).to.deep.include({
      nodes: world.sites.map(({ node }) => node),
      coin: [{ account: ACCOUNT.toLowerCase(), gwei: 1_010e9 }],
    });
    expect(await statementApprovals()).to.have.length(1);
    expect((await approve()).stdout).to.match(/^Approved\.$/m);

    // The committee's statement is the same for another amount.
    await writeFile(statement, (await readFile(statement, "utf8")).replace('"1010', '"9010'));
    expect((await approve()).stdout)
      .to.include("takes the place of your approval")
      .and.include("Not approved yet");
  });

  it("approves nothing while the operator's node does not run", async () => {
    expect((await approve("--yes")).stderr).to.include("your node does not run");
    expect([await approvedRoster(), await statementApprovals()]).to.deep.equal([undefined, []]);
  });

  it("creates no coin by an approval that comes after the node has joined, even after later changes", async () => {
    await startNode();
    await know({ ...world.chain.roster, serial: 2, nodes: world.sites.map(({ node }) => node) });
    expect((await approve("--yes")).stdout).to.include("no coin is created");
    expect(await approvedRoster()).to.equal(undefined);
    expect(await statementApprovals()).to.have.length(1);
  });

  it("refuses a node under another operator's name, and a malformed one", async () => {
    await startNode();
    const file = JSON.parse(await readFile(statement, "utf8")) as { joining: object };
    for (const [change, problem] of [
      [{ name: "x" }, 'belongs to "x", not to the operator "e"'],
      [{ voteKey: "00" }, "voteKey"],
    ] as const) {
      const joining = { ...file.joining, node: { ...newcomer.node, ...change } };
      await writeFile(statement, JSON.stringify({ ...file, joining }));
      expect((await approve("--yes")).stderr).to.include(problem);
    }
    expect([await approvedRoster(), await statementApprovals()]).to.deep.equal([undefined, []]);
  });

  it("changes no node by a proposal that has expired", async () => {
    await startNode();
    const file = JSON.parse(await readFile(statement, "utf8")) as object;
    await writeFile(statement, JSON.stringify({ ...file, expiry: 1_000_000_000 }));
    expect((await approve("--yes")).stderr).to.include("it expired at 2001");
    expect([await approvedRoster(), await statementApprovals()]).to.deep.equal([undefined, []]);
  });

  it("leaves the node of another chain alone", async () => {
    await know({ ...world.chain.roster, serial: 1, chainId: 5 });
    expect((await approve("--yes")).stdout).to.include("If the ledger is a consortium's");
    expect(await approvedRoster()).to.equal(undefined);
  });

  it("removes or replaces another operator's node, but leaves no fewer than four", async () => {
    await startNode();
    const leaving = { name: "d", leaves: true };
    expect(await codeOf(reviewNodeChange(leaving, await local(), true))).to.equal("bad-chain-data");

    const node = { ...newcomer.node, name: "d" };
    await reviewNodeChange({ ...leaving, joins: { node, account: ACCOUNT, coin: COIN } }, await local(), true);
    expect((await approvedRoster())?.nodes).to.deep.equal(world.chain.roster.nodes.with(3, node));

    await know({ ...world.chain.roster, serial: 1, nodes: world.sites.map((site) => site.node) });
    const ofItself = await reviewNodeChange({ name: "a", leaves: true }, await local(), true);
    expect(ofItself.lines.at(-1)).to.include("Only the nodes that vote before and after");
    await reviewNodeChange(leaving, await local(), true);
    expect((await approvedRoster())?.nodes.map(({ name }) => name)).to.deep.equal(["a", "b", "c", "e"]);
  });
});
