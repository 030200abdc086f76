/**
 * Floods of a ledger with four voting nodes and a reader, with real engines and no mesh. It prints the growth of a site's
 * disk, which docs/design/measurements.md quotes. It takes minutes, so only `npm run soak -- --floods` runs it.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet, parseEther, toQuantity } from "ethers";

import { foundChain } from "../../../src/chain/founding.js";
import { chainStatus } from "../../../src/chain/operation.js";
import { CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { Endpoint } from "../../../src/ledger/endpoint.js";
import { TransactionSender } from "../../../src/ledger/sender.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { MAIN } from "../../cli/command-line.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { guarded } from "../../e2e/processes.js";
import { ARM_RELEASE, releasedProgram } from "../../e2e/released-program.js";
import { eventually } from "../../e2e/waiting.js";
import { run } from "../../tools.js";
import { type FloodOptions, flood } from "../flood-load.js";
import { FOUNDER, type Site, rpc, site, skipWithout } from "../sites.js";

const STORED = ["logs", "calldata", "storage"] as const;
/** Each starts with 100 ETH. */
const REGISTRARS = Array.from({ length: 2 }, () => Wallet.createRandom());

describe("a flooded ledger of a consortium", function () {
  this.timeout(900_000);
  this.bail(true);
  const running = new Map<Site, () => Promise<unknown>>();
  const cleanups: (() => unknown)[] = [];
  let a: Site, b: Site, c: Site, d: Site, reader: Site;
  let path: string, honest: TransactionSender;

  const urlOf = ({ folder }: Site): string => `http://127.0.0.1:${folder.settings.rpcPort}`;
  const height = async (): Promise<number> => Number(await rpc(a, "eth_blockNumber"));
  const blockOn = (one: Site, number: number) =>
    eventually(
      "the block",
      async () =>
        ((await rpc(one, "eth_getBlockByNumber", toQuantity(number), false)) ?? undefined) as
          { hash: string; gasUsed: string } | undefined,
    );
  const until = (what: string, holds: () => Promise<boolean>) =>
    eventually(what, async () => (await holds()) || undefined, 400);

  async function start(one: Site, program = MAIN): Promise<void> {
    await running.get(one)?.();
    const words = [program, "chain", "run", "--chain-file", path, "--data", one.data];
    const child = spawn(process.execPath, words, { stdio: "ignore" });
    guarded(child);
    const ended = once(child, "exit");
    running.set(one, () => (child.kill(), ended));
    await eventually(`${one.node.name} serves`, () => rpc(one, "eth_blockNumber"), 400);
  }

  function steal(at: Site, options: Omit<FloodOptions, "rpc" | "wallet" | "signal">, wallet = REGISTRARS.pop()!) {
    const stopping = new AbortController();
    const ended = flood({ rpc: urlOf(at), wallet, signal: stopping.signal, ...options });
    const stop = () => (stopping.abort(), ended);
    cleanups.push(stop);
    return { account: wallet.address, ended, stop };
  }

  /** Returns the megabytes of a site's geth and of CometBFT's blocks. CometBFT's log has a limit of its own. */
  async function disk(): Promise<number[]> {
    const folders = [a.folder.file("data", "geth"), a.folder.file("data", "comet", "data", "blockstore.db")];
    const { stdout } = await run("du", ["--summarize", "--bytes", ...folders]);
    return stdout
      .trim()
      .split("\n")
      .map((line) => Number.parseInt(line) / 1e6);
  }

  /** Prints the megabytes that the disk gains during `work`, and returns its gas. The disk also changes when geth tidies up. */
  async function growth(what: string, work: () => Promise<unknown>): Promise<number> {
    const [before, first, begun] = [await disk(), await height(), performance.now()];
    await work();
    const [geth = 0, comet = 0] = (await disk()).map((size, i) => size - (before[i] ?? 0));
    const time = `${(await height()) - first} blocks in ${Math.round((performance.now() - begun) / 1_000)} s`;
    console.log(`      ${what}: geth ${geth.toFixed(1)} MB, CometBFT ${comet.toFixed(1)} MB, ${time}`);
    let gas = 0;
    for (let number = await height(); number > first; number--) gas += Number((await blockOn(a, number)).gasUsed);
    return gas;
  }

  async function expectOneChain(): Promise<void> {
    const number = await height();
    const hashOn = async (one: Site): Promise<string> => (await blockOn(one, number)).hash;
    expect(new Set(await Promise.all([a, b, c, d, reader].map(hashOn)))).to.have.length(1);
  }

  const transact = () => honest.send({ to: FOUNDER.address, data: "0x", action: "do something" });
  const blocks = async (count: number): Promise<unknown> => {
    const last = (await height()) + count;
    return until(`${count} blocks`, async () => (await height()) >= last);
  };

  before(async function () {
    skipWithout(this, "geth", "cometbft");
    // The node of that release has no limit on floods, so it does all that a thief's node can.
    const unlimited = await releasedProgram(ARM_RELEASE);
    [a, b, c, d, reader] = [await site("a"), await site("b"), await site("c"), await site("d"), await site("reader")];
    path = join(await scratchFolder(), "chain.json");
    const { roster } = await foundChain(path, {
      founder: FOUNDER.address,
      nodes: [a, b, c, d].map(({ node }) => node),
      readers: [reader.node],
      members: [],
      registrars: REGISTRARS.map(({ address }) => ({ account: address })) as never,
      parameters: CHAIN_PARAMETERS.consortium,
    });
    await Promise.all([...[a, b, c].map((one) => start(one)), start(d, unlimited), start(reader, unlimited)]);
    const endpoint = new Endpoint({ url: urlOf(b), chainId: BigInt(roster.chainId) });
    honest = new TransactionSender({ endpoint, wallet: FOUNDER });
    cleanups.push(() => (honest.close(), endpoint.close()));
  });
  after(async () => {
    for (const cleanup of cleanups) await cleanup();
    await Promise.all([...running.values()].map((stop) => stop()));
    await removeScratchFolders();
  });

  it("names the source of a flood by a voting node without the limit, which stays on the same chain", async () => {
    const wallet = REGISTRARS.pop();
    for (const kind of STORED) {
      const thief = steal(d, { kinds: [kind], accounts: 0, isStingy: true }, wallet);
      await until("the thief is named", async () => {
        const { stdout } = await swarmkeepInProcess(["chain", "status", "--data", a.data]);
        return new RegExp(`^flood .*${thief.account}.*50 gwei`, "m").test(stdout);
      });
      await growth(`${kind} of a voting node`, () => blocks(40));
      await transact();
      await thief.stop();
    }
    await expectOneChain();
  });

  it("takes nothing from a reader at the low price, also at a node that has started in the flood", async () => {
    await start(d);
    await until("all vote", async () => (await chainStatus(a.folder)).ledgerNodes.voting === 4);
    await blocks(4);
    const wallet = REGISTRARS.pop()!;
    const thief = steal(reader, { kinds: STORED, accounts: 0, isStingy: true }, wallet);
    await blocks(8);
    expect((await thief.stop()).sent).to.be.above(0);
    expect(await rpc(a, "eth_getTransactionCount", wallet.address, "latest")).to.equal("0x0");
    await start(reader);
    await blocks(3);
  });

  it("lets a reader that pays use no more than 20 million gas for each ETH, and others transact meanwhile", async () => {
    for (const kind of STORED) {
      const [wallet, ether] = [Wallet.createRandom(), 30];
      await honest.send({ to: wallet.address, data: "0x", value: parseEther(`${ether}`), action: "fund the thief" });
      const gas = await growth(`${kind} for ${ether} ETH`, async () => {
        const thief = steal(reader, { kinds: [kind], accounts: 3 }, wallet);
        await blocks(5);
        await transact();
        expect((await thief.ended).isBroke).to.equal(true);
      });
      expect(gas).to.be.within(5e6 * ether, 20e6 * ether);
    }
    await expectOneChain();
  });
});
