/** Four nodes with real engines and without validators. Their supervisors share this process. */
import { rm } from "node:fs/promises";

import { expect } from "chai";

import { createLogger } from "../../../src/base/runtime/log.js";
import { LinkClient } from "../../../src/chain/node/link.js";
import { type RunOptions, runNode } from "../../../src/chain/node/supervisor.js";
import { approveReplacement, chainStatus } from "../../../src/chain/operation.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { eventually } from "../../e2e/waiting.js";
import { deployApplication } from "../application.js";
import { type Consortium, FOUNDER, type Site, consortium, rpc, skipWithout } from "../sites.js";

describe("a consortium's ledger", function () {
  this.timeout(900_000);
  const running = new Map<Site, () => Promise<void>>();
  const lines: Record<string, unknown>[] = [];
  let world: Consortium;
  let nonce = 0;

  function start(site: Site, options: Partial<RunOptions> = {}): void {
    const stopping = new AbortController();
    const write = (line: string): void => void lines.push(JSON.parse(line));
    const log = createLogger({ name: site.node.name, level: "info", destination: { write } });
    const ended = runNode({
      folder: site.folder,
      chainFile: world.path,
      ...options,
      log,
      signal: stopping.signal,
      onServing() {},
    });
    running.set(site, () => (stopping.abort(), ended));
  }

  function crash({ node }: Site): void {
    for (const engine of ["geth", "cometbft"]) {
      const started = lines.findLast((line) => line["name"] === node.name && line["engine"] === engine);
      process.kill(Number(started?.["enginePid"]), "SIGKILL");
    }
  }

  async function loseDisk(site: Site): Promise<void> {
    await running.get(site)?.();
    await rm(site.folder.file("data"), { recursive: true });
  }

  const until = (what: string, holds: () => Promise<boolean>) =>
    eventually(what, async () => (await holds()) || undefined, 240);
  const nodes = async () => (await chainStatus(world.sites[0].folder)).nodes;
  /** A node does not answer while its supervisor restarts the engines, which it may do on a busy machine. */
  const heightOf = (site: Site) =>
    eventually(`${site.node.name} tells its height`, async () => Number(await rpc(site, "eth_blockNumber")));
  const voting = (names: string) =>
    until(
      `votes of ${names}`,
      async () => (await nodes()).map(({ name, state }) => (state === "voting" ? name : "")).join("") === names,
    );

  /** Its nonce makes each transaction depend on all earlier ones. */
  async function transact(site: Site): Promise<void> {
    const signed = await FOUNDER.signTransaction({
      chainId: world.chain.roster.chainId,
      to: FOUNDER.address,
      nonce: nonce++,
      gasLimit: 21_000,
      gasPrice: 2e9,
    });
    await until(`transaction ${nonce}`, async () => {
      await rpc(site, "eth_sendRawTransaction", signed);
      return Number(await rpc(site, "eth_getTransactionCount", FOUNDER.address, "finalized")) === nonce;
    });
  }

  before(async function () {
    skipWithout(this, "geth", "cometbft");
    world = await consortium();
    for (const site of world.sites.slice(0, 4)) start(site, { retainedBlocks: 20 });
  });
  afterEach(function () {
    if (this.currentTest?.state === "failed") for (const line of lines) console.log(JSON.stringify(line));
  });
  after(async () => {
    await Promise.all([...running.values()].map((stop) => stop()));
    await removeScratchFolders();
  });

  it("takes an application from Ignition, as the manual says", async () => {
    await voting("abcd");
    await transact(world.sites[0]);
    await deployApplication(world, world.sites[1]);
  });

  it("prunes, and survives a lost disk, a crash, a repair, a replacement, and two lost disks", async () => {
    const [a, b, c, d, e] = world.sites;
    await voting("abcd");
    nonce = await eventually("the founder's nonce", async () =>
      Number(await rpc(a, "eth_getTransactionCount", FOUNDER.address, "latest")),
    );
    await transact(d);
    await until("pruning", async () => (await nodes()).every(({ oldest = 0 }) => oldest > 1));

    const lastVote = (await heightOf(c)) + 1;
    await loseDisk(c);
    start(c);
    await transact(a);
    await voting("abcd");
    expect(lines.find(({ name, start: how }) => name === "c" && how === "snapshot")?.["firstVote"]).to.be.above(
      lastVote,
    );

    // From here on, each block needs the vote of the node that has rejoined.
    await loseDisk(d);
    crash(c);
    await transact(c);

    // The manual's repair of geth, on a pruned node that the chain needs.
    await running.get(b)?.();
    await rm(b.folder.file("data", "geth"), { recursive: true });
    start(b);
    await transact(b);

    await voting("abc");
    const { ledgerNodes } = await eventually("a count", async () => {
      const status = await chainStatus(d.folder);
      return status.ledgerNodes.voting === 3 ? status : undefined;
    });
    expect(ledgerNodes, "as seen beside the missing node").to.deep.include({ needed: 3, missing: ["d"] });
    start(e);
    const beforeChange = lines.length;
    for (const { folder } of [a, b, c]) await eventually("an approval", () => approveReplacement(folder, "d", e.node));
    await voting("abce");
    const since = () => lines.slice(beforeChange).filter(({ name }) => name !== "e");
    const withNewComet = () => new Set(since().flatMap(({ engine, name }) => (engine === "cometbft" ? name : [])));
    await until("the restarts of CometBFT", async () => withNewComet().size === 3);
    const reasons = since().flatMap(({ msg, reason }) => (msg === "the node restarts" ? String(reason) : []));
    expect(
      reasons.filter((reason) => !reason.includes("no new block")),
      "geth keeps answering",
    ).to.deep.equal([]);
    const [former, member] = [new LinkClient(d.folder), new LinkClient(e.folder)];
    expect(await former.reports([a.node])).to.deep.equal([]);
    const reports = await eventually("a report", async () => {
      const found = await member.reports([a.node, { ...a.node, certificate: b.node.certificate }]);
      return found.length > 0 ? found : undefined;
    });
    expect(reports).to.have.length(1);
    expect(await member.ask(a.node, { id: 1, method: "net_info" }).catch(() => "refused")).to.equal("refused");
    for (const link of [former, member]) link.close();

    await loseDisk(b);
    await transact(e);
    await loseDisk(c);
    const seen = lines.length;
    start(c);
    await until("the refusal to vote", async () =>
      lines.slice(seen).some(({ msg }) => String(msg).includes("no record of its votes")),
    );
    await loseDisk(c);
    expect((await chainStatus(a.folder)).ledgerNodes).to.deep.include({ isHalted: true, voting: 0 });
    start(c, { voteFrom: Math.max(await heightOf(a), await heightOf(e)) + 1 });
    await transact(c);
  });
});
