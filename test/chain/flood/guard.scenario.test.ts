/** The limit for floods with a real geth. The test takes the place of CometBFT. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { type BaseWallet, Wallet, parseEther } from "ethers";

import { makeFolder } from "../../../src/base/runtime/atomic-file.js";
import { pause } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { createBridge } from "../../../src/chain/bridge/bridge.js";
import { Engine } from "../../../src/chain/bridge/engine.js";
import { FLOOD_TIP_WEI, LOWEST_TIP_WEI } from "../../../src/chain/flood/flood.js";
import { FloodGuard } from "../../../src/chain/flood/guard.js";
import { openGethSocket, serveOnLoopback } from "../../../src/chain/geth/geth-socket.js";
import { startGeth } from "../../../src/chain/node/geth.js";
import { Endpoint } from "../../../src/ledger/endpoint.js";
import { TransactionSender } from "../../../src/ledger/sender.js";
import { deployContracts } from "../../../src/operator/mesh/deployment.js";
import { MAXIMUM_FEE, MAXIMUM_GAS } from "../../../src/ledger/transaction-cost.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { APPLICATION } from "../../docs/guides/pages.js";
import { eventually } from "../../e2e/waiting.js";
import { failure } from "../../ledger/support/failure.js";
import { COUNTER, configWith, createProject, hardhatIn } from "../../local/hardhat-project.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { FLOODS, type FloodOptions, type FloodResult, flood } from "../flood-load.js";
import { type Consortium, FOUNDER, consortium, skipWithout } from "../sites.js";

describe("a ledger node in a flood", function () {
  this.timeout(180_000);
  const cleanups: (() => unknown)[] = [];
  let world: Consortium, guard: FloodGuard, endpoint: Endpoint, sender: TransactionSender, rpc: string;
  let restart: () => Promise<void>;
  /** Blocks wait for this many transactions, so that a thief can keep up with them. */
  let leastPending = 0;
  const call = { to: FOUNDER.address, data: "0x", action: "do something" };

  before(async function () {
    skipWithout(this, "geth");
    world = await consortium();
    const [{ folder }, sockets] = [world.sites[0], await scratchFolder()];
    await makeFolder(folder.file("data"));
    const geth = await startGeth(folder, world.chain, sockets, new AbortController().signal);
    const socket = await openGethSocket(join(sockets, "geth"));
    cleanups.push(() => geth.stop(), socket.close);
    const engine = new Engine(socket);
    const bridge = await createBridge({
      engine,
      log: silentLogger,
      admits: () => true,
      wantedChange: () => undefined,
      onRestored: async () => undefined,
      onRoster: async () => undefined,
      onCommitted: (block) => guard.after(block, engine),
    });
    guard = new FloodGuard(silentLogger);
    await serveOnLoopback(engine, folder.settings.rpcPort);
    const stopping = new AbortController();
    const deciding = (async () => {
      for (let height = 1; !stopping.signal.aborted; height++, await pause(50)) {
        const pending = async () => Number(((await engine.send("txpool_status")) as { pending: string }).pending);
        while (!stopping.signal.aborted && (await pending()) < leastPending) await pause(50);
        const request = { txs: [], height, time: world.chain.genesis.time + 2 * height };
        const { txs } = await bridge.prepareProposal(request);
        await bridge.finalizeBlock({ ...request, txs: txs.map((bytes) => Buffer.from(bytes)) });
        await bridge.commit();
      }
    })();
    rpc = `http://127.0.0.1:${folder.settings.rpcPort}`;
    endpoint = new Endpoint({ url: rpc, chainId: BigInt(world.chain.roster.chainId) });
    sender = new TransactionSender({ endpoint, wallet: FOUNDER, pollMs: 50, replaceAfterMs: 500 });
    cleanups.push(
      () => (stopping.abort(), deciding),
      () => (sender.close(), endpoint.close()),
    );
    restart = async () => {
      guard = new FloodGuard(silentLogger);
      await engine.demandTip(LOWEST_TIP_WEI);
    };
  });
  beforeEach(() => restart());
  after(async () => {
    for (const cleanup of cleanups.toReversed()) await cleanup();
    await removeScratchFolders();
  });

  async function tipOf(sending: Promise<{ transactionHash: string }>): Promise<number> {
    const found = await endpoint.send("eth_getTransactionByHash", [(await sending).transactionHash]);
    return Number((found as { maxPriorityFeePerGas: string }).maxPriorityFeePerGas);
  }

  /**
   * Takes all coin from an account. Once a minute, geth submits again the transactions that the high price has dropped
   * (core/txpool/locals), and they must not get into the blocks of a later test.
   */
  async function empty(wallet: BaseWallet): Promise<void> {
    const read = async (method: string) => BigInt((await endpoint.send(method, [wallet.address, "latest"])) as string);
    const [gasLimit, gasPrice, { chainId }] = [21_000n, 4n * BigInt(FLOOD_TIP_WEI), endpoint];
    const value = (await read("eth_getBalance")) - gasLimit * gasPrice;
    const nonce = Number(await read("eth_getTransactionCount"));
    const fields = { type: 0, chainId, nonce, to: FOUNDER.address, value, gasLimit, gasPrice };
    await endpoint.send("eth_sendRawTransaction", [await wallet.signTransaction(fields)]);
    await eventually("the account is empty", async () => (await read("eth_getBalance")) === 0n || undefined);
  }

  /** Starts a thief whose coin was paid before the node began to measure. */
  async function steal(ether: string, options: Omit<FloodOptions, "rpc" | "wallet" | "signal">) {
    const [wallet, stopping] = [Wallet.createRandom(), new AbortController()];
    await sender.send({ ...call, to: wallet.address, value: parseEther(ether) });
    // A block is measured after its receipts appear, but before the next block.
    await sender.send(call);
    await restart();
    const ended = flood({ rpc, wallet, signal: stopping.signal, ...options });
    cleanups.push(() => (stopping.abort(), ended));
    async function stop(): Promise<FloodResult> {
      stopping.abort();
      const result = await ended;
      if (options.isStingy) await Promise.all(result.senders.map(empty));
      return result;
    }
    await eventually("the price rises", async () => guard.measured?.isPriced || undefined, 120);
    return { account: wallet.address.toLowerCase(), ended, stop };
  }

  async function deploy(): Promise<object> {
    const word = (hex: string) => Buffer.from(hex, "hex");
    // The generator of P-256.
    const x = word("6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296");
    const y = word("4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5");
    const request = { rpc: endpoint, chainId: endpoint.chainId, wallet: FOUNDER, root: { x, y }, nonce: x };
    return deployContracts({ ...request, journalFolder: await scratchFolder(), confirmations: 1 });
  }

  it("keeps the low price through a deployment of the contracts", async () => {
    await deploy();
    expect(guard.measured).to.equal(undefined);
    expect(await tipOf(sender.send(call))).to.equal(LOWEST_TIP_WEI);
  });

  // Slow transactions take most of a minute.
  for (const kind of FLOODS.filter((one) => IS_LONG_RUN || one !== "time")) {
    it(`names the source of ${kind} from many accounts, and lets it add no more at the low price`, async () => {
      const thief = await steal("1", { kinds: [kind], accounts: 6, isStingy: true });
      expect(await tipOf(sender.send(call))).to.be.at.least(FLOOD_TIP_WEI);
      expect(guard.measured).to.deep.equal({ account: thief.account, isPriced: true });
      const { blockNumber } = await sender.send(call);
      const block = await endpoint.send("eth_getBlockByNumber", [`0x${blockNumber.toString(16)}`, false]);
      expect(block).to.include({ gasUsed: "0x5208" });
      expect((await thief.stop()).refused).to.be.above(0);
    });
  }

  it("lets a sender outbid a thief that pays the price and fills each block", async () => {
    const thief = await steal("500", { kinds: ["gas"], accounts: 0, pending: 16 });
    leastPending = 12;
    await sender.send(call);
    expect(await tipOf(sender.send(call))).to.be.at.least(2 * FLOOD_TIP_WEI);
    leastPending = 0;
    expect((await thief.stop()).isBroke).to.equal(false);
  });

  it("a ledger node takes a transaction that offers more than geth's default cap of one ether", async () => {
    const nonce = Number(await endpoint.send("eth_getTransactionCount", [FOUNDER.address, "pending"]));
    const fees = { maxFeePerGas: MAXIMUM_FEE, maxPriorityFeePerGas: MAXIMUM_FEE / 2n };
    const request = { type: 2, chainId: endpoint.chainId, nonce, to: FOUNDER.address, gasLimit: MAXIMUM_GAS, ...fees };
    const hash = await endpoint.send("eth_sendRawTransaction", [await FOUNDER.signTransaction(request)]);
    const mined = async () => (await endpoint.send("eth_getTransactionReceipt", [hash])) ?? undefined;
    expect(await eventually("it is mined", mined)).to.include({ status: "0x1" });
  });

  it("deploys the contracts at the high price, and keeps a sender within its own limit", async () => {
    await (await steal("1", { kinds: ["logs"], accounts: 0, isStingy: true })).stop();
    expect(await deploy()).to.have.property("revocations");
    const frugal = new TransactionSender({ endpoint, wallet: FOUNDER, maximumFeePerGas: BigInt(FLOOD_TIP_WEI - 1) });
    expect((await failure(frugal.send(call).finally(() => frugal.close()))).message).to.contain("minimum needed");
  });

  it("follows the price of two voting nodes, but not of one", async () => {
    const report = { flood: { account: FOUNDER.address.toLowerCase(), isPriced: true } };
    const tipAfter = async (...reports: (typeof report)[]): Promise<number> => {
      guard.hear(world.chain.roster, reports);
      await sender.send(call);
      await sender.send(call);
      return tipOf(sender.send(call));
    };
    expect(await tipAfter(report)).to.equal(LOWEST_TIP_WEI);
    expect(await tipAfter(report, report)).to.equal(FLOOD_TIP_WEI);
    expect(guard.measured).to.equal(undefined);
    expect(await tipAfter()).to.equal(LOWEST_TIP_WEI);
  });

  it("refuses Ignition's own tip at the high price, and takes that of the manual", async () => {
    const [, tip] = /`(ignition: \{.*?\})`/.exec(await readFile(APPLICATION.page, "utf8")) ?? [];
    const http = `type: "http", url: "${rpc}", accounts: ["${FOUNDER.privateKey}"]`;
    const project = await createProject({ ...COUNTER, ...configWith(`plain: { ${http} }, high: { ${http}, ${tip} }`) });
    const deployOn = (network: string): Promise<string> =>
      hardhatIn(project, `ignition deploy ignition/modules/Counter.js --network ${network}`, {
        HARDHAT_IGNITION_CONFIRM_DEPLOYMENT: "y",
      });
    const report = { flood: { isPriced: true } };
    guard.hear(world.chain.roster, [report, report]);
    await sender.send(call);
    await sender.send(call);
    expect(await deployOn("plain").catch(String)).to.contain(`minimum needed ${FLOOD_TIP_WEI}`);
    await hardhatIn(project, `ignition wipe chain-${endpoint.chainId} Counter#Counter`);
    expect(await deployOn("high")).to.contain("Executed Counter#Counter.add");
  });
});
