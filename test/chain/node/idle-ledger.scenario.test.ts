/**
 * Four nodes with real engines that wait between empty blocks. The test gives the validators' consent. It takes minutes,
 * so it has only a long form.
 */
import { expect } from "chai";

import { pause } from "../../../src/base/runtime/clock.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import { IDLE_SECONDS } from "../../../src/chain/node/idling.js";
import { LinkClient } from "../../../src/chain/node/link.js";
import { runNode } from "../../../src/chain/node/supervisor.js";
import { chainStatus, consentToIdling } from "../../../src/chain/operation.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { eventually } from "../../e2e/waiting.js";
import { type Consortium, FOUNDER, type Site, consortium, rpc, skipWithout } from "../sites.js";

describe("an idle ledger of a consortium", function () {
  this.timeout(900_000);
  this.bail(true);
  const running = new Map<Site, () => Promise<unknown>>();
  const lines: Record<string, unknown>[] = [];
  const consenting = new AbortController();
  let world: Consortium, a: Site, b: Site, c: Site, d: Site;
  let nonce = 0;

  function start(site: Site): void {
    const stopping = new AbortController();
    const write = (line: string): void => void lines.push(JSON.parse(line));
    const log = createLogger({ name: site.node.name, level: "info", destination: { write } });
    const ended = runNode({ folder: site.folder, chainFile: world.path, log, signal: stopping.signal, onServing() {} });
    running.set(site, () => (stopping.abort(), ended));
  }

  async function keepConsenting({ folder }: Site): Promise<void> {
    const link = new LinkClient(folder);
    for (; !consenting.signal.aborted; await pause(5_000, consenting.signal)) await consentToIdling(folder, link, 600);
    link.close();
  }

  const height = () => eventually("a height", async () => Number(await rpc(a, "eth_blockNumber")));

  /** Returns the seconds until `holds` does. */
  async function secondsUntil(holds: () => Promise<boolean>): Promise<number> {
    const begun = performance.now();
    while (!(await holds().catch(() => false))) await pause(50);
    return (performance.now() - begun) / 1_000;
  }

  async function untilBlock(): Promise<number> {
    const before = await height();
    return secondsUntil(async () => (await height()) > before);
  }

  /** Resolves two seconds into a wait. Under load, a single interval can be long for other reasons. */
  async function untilIdle(): Promise<void> {
    for (let long = 0; long < 2;) long = (await untilBlock()) > IDLE_SECONDS - 1 ? long + 1 : 0;
    await pause(2_000);
  }

  /** Returns the seconds until a transaction is final. */
  async function transact(site: Site): Promise<number> {
    const fields = { chainId: world.chain.roster.chainId, to: FOUNDER.address, gasLimit: 21_000, gasPrice: 2e9 };
    const signed = await FOUNDER.signTransaction({ ...fields, nonce: nonce++ });
    return secondsUntil(async () => {
      await rpc(site, "eth_sendRawTransaction", signed);
      return Number(await rpc(site, "eth_getTransactionCount", FOUNDER.address, "finalized")) === nonce;
    });
  }

  const allVote = () =>
    eventually("four votes", async () => (await chainStatus(a.folder)).ledgerNodes.voting === 4 || undefined, 240);

  before(async function () {
    skipWithout(this, "geth", "cometbft");
    world = await consortium();
    [a, b, c, d] = world.sites;
    for (const site of [a, b, c, d]) {
      start(site);
      void keepConsenting(site);
    }
  });
  afterEach(function () {
    if (this.currentTest?.state === "failed") for (const line of lines) console.log(JSON.stringify(line));
  });
  after(async () => {
    consenting.abort();
    await Promise.all([...running.values()].map((stop) => stop()));
    await removeScratchFolders();
  });

  it("counts all votes, and ends its wait for a transaction", async () => {
    await untilIdle();
    expect((await chainStatus(a.folder)).ledgerNodes).to.deep.include({ voting: 4, isHalted: false });
    await untilIdle();
    const idle = await transact(d);
    const busy = [await transact(b), await transact(c)];
    console.log(`      final after ${idle.toFixed(1)} s when idle, then ${busy.map((one) => one.toFixed(1))} s`);
    expect(idle, "less than the rest of the wait").to.be.below(IDLE_SECONDS - 2);
  });

  it("goes on after all engines were killed in a wait", async () => {
    await untilIdle();
    const before = await height();
    for (const { engine, enginePid } of lines.splice(0)) if (engine) process.kill(Number(enginePid), "SIGKILL");
    await transact(c);
    await allVote();
    expect(await height()).to.be.above(before);
  });
});
