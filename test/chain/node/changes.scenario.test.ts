/**
 * A ledger changes its nodes and rules by the manual's commands. It has real engines and no mesh. It takes minutes, so it
 * has only a long form.
 */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { createLogger } from "../../../src/base/runtime/log.js";
import { packageVersion } from "../../../src/base/runtime/version.js";
import { when } from "../../../src/base/statements/time.js";
import { runNode } from "../../../src/chain/node/supervisor.js";
import { chainStatus } from "../../../src/chain/operation.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { eventually } from "../../e2e/waiting.js";
import { type Consortium, FOUNDER, type Site, consortium, rpc, site, skipWithout } from "../sites.js";

const ACCOUNT = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8";

function scenario(this: Mocha.Suite): void {
  this.timeout(1_800_000);
  this.bail(true);
  const running = new Map<Site, () => Promise<unknown>>();
  const lines: string[] = [];
  let world: Consortium;
  let a: Site, b: Site, c: Site, d: Site, e: Site, f: Site, g: Site;
  let nonce = 0;

  function start(one: Site, chainFile = world.path): void {
    const stopping = new AbortController();
    const log = createLogger({
      name: one.node.name,
      level: "info",
      destination: { write: (line) => lines.push(line) },
    });
    const ended = runNode({ folder: one.folder, chainFile, log, signal: stopping.signal, onServing() {} });
    running.set(one, () => (stopping.abort(), ended));
  }

  const stop = (one: Site) => running.get(one)?.();
  const memberOf = ({ data }: Site): string => join(data, "member.json");
  const command = ({ data }: Site, line: string) => swarmkeepInProcess(["chain", ...line.split(" "), "--data", data]);
  const until = (what: string, holds: () => Promise<boolean>) =>
    eventually(what, async () => (await holds()) || undefined, 300);
  const voting = (names: string) =>
    until(`votes of ${names}`, async () => {
      const { nodes } = await chainStatus(b.folder);
      return nodes.map(({ name, state }) => (state === "voting" ? name : "-")).join("") === names;
    });

  /** Repeats a command while its node restarts, and returns its output. */
  const output = (one: Site, line: string, expected = "") =>
    eventually(`${one.node.name}: ${line}`, async () => {
      const { stdout, stderr } = await command(one, line);
      expect(expected === "" ? stderr : stdout + stderr).to.match(new RegExp(expected || "^$"));
      return stdout;
    });

  async function approve(line: string, ...sites: Site[]): Promise<void> {
    for (const one of sites) await output(one, `${line} --yes`);
  }

  async function transact(one: Site): Promise<void> {
    const { chainId } = world.chain.roster;
    const fields = { chainId, to: FOUNDER.address, nonce: nonce++, gasLimit: 21_000, gasPrice: 2e9 };
    const signed = await FOUNDER.signTransaction(fields);
    await until(`transaction ${nonce}`, async () => {
      await rpc(one, "eth_sendRawTransaction", signed);
      return Number(await rpc(one, "eth_getTransactionCount", FOUNDER.address, "finalized")) === nonce;
    });
  }

  before(async function () {
    skipWithout(this, "geth", "cometbft");
    world = await consortium();
    [a, b, c, d, e, f, g] = [...world.sites, await site("f"), await site("g")];
    for (const one of [e, f, g]) await writeFile(memberOf(one), JSON.stringify({ node: one.node }));
  });
  afterEach(function () {
    if (this.currentTest?.state === "failed") for (const line of lines) console.log(line.trim());
    lines.length = 0;
  });
  after(async () => {
    await Promise.all([...running.keys()].map(stop));
    await removeScratchFolders();
  });

  it("shows the versions that each node runs", async () => {
    for (const one of [a, b, c, d]) start(one);
    await transact(d);
    await voting("abcd");
    await output(a, "status", `"b".* swarmkeep ${packageVersion()}, geth 1\\.\\S+ cometbft 0\\.`);
  });

  it("replaces a node", async () => {
    await stop(d);
    start(e);
    await approve(`replace d --member ${memberOf(e)}`, a, b, c);
    await voting("abce");
    await transact(e);
  });

  it("admits a reader, which replays all blocks and serves them, but cannot approve", async () => {
    start(f, a.folder.file("chain.json"));
    await approve(`add --reader --member ${memberOf(f)}`, a, b, c);
    await transact(f);
    await output(f, "status", 'reading .*"f"');
    await output(f, `mint ${ACCOUNT} 5ETH --yes`, "only the nodes that vote");
    await voting("abce");
  });

  it("adds a fifth node only when four can vote", async () => {
    await stop(e);
    const line = `add --member ${memberOf(g)}`;
    await approve(line, a, b);
    await output(c, `${line} --yes`, '3 of the 3 .*\nwaits .*"e", "g" cannot vote');
    const height = async () => Number(await rpc(a, "eth_blockNumber"));
    const first = await eventually("a height", height);
    await until("each node has proposed twice", async () => (await height()) > first + 8);
    await voting("abc-");
    start(e);
    await voting("abce-");
    await transact(a);
    start(g, a.folder.file("chain.json"));
    await voting("abceg");
  });

  it("creates coin once, also if an operator approves late", async () => {
    const balance = async () => BigInt(String(await rpc(f, "eth_getBalance", ACCOUNT, "latest")));
    await output(a, `mint ${ACCOUNT} 5ETH`, `new coin +5 ETH for ${ACCOUNT}\n.*not-confirmed`);
    await approve(`mint ${ACCOUNT} 5ETH`, a, b, c, g);
    await until("the coin", async () => (await balance()) > 0n);
    await transact(e);
    await output(e, `mint ${ACCOUNT} 5ETH --yes`, "in force");
    await output(e, "status", `created +5 ETH for ${ACCOUNT}`);
    expect(await eventually("a balance", balance)).to.equal(5n * 10n ** 18n);
  });

  it("gives a fork's time to every geth", async () => {
    await output(a, `fork bpo1 ${when(Math.floor(Date.now() / 1000) + 60)} --yes`, "must both be after");
    const time = Math.floor(Date.now() / 1000) + 86_400;
    await approve(`fork bpo1 ${when(time)}`, a, b, c, e);
    for (const one of [a, b, c, e, f, g]) {
      await until("the fork's time", async () => Object(await rpc(one, "eth_config")).next.activationTime === time);
    }
    await output(a, "status", `fork +bpo1 from ${when(time)}`);
  });

  it("lets the first node leave, and counts the votes of a former reader", async () => {
    await approve("remove a", b, c, e, g);
    await voting("bceg");
    await transact(g);
    await until(
      "geth has all other nodes as peers, but not the first",
      async () => Number(await rpc(b, "net_peerCount")) === 4,
    );
    await stop(a);
    await approve(`replace g --member ${memberOf(f)}`, b, c, e);
    await voting("bcef");
    // The block after the change still needs all three former voters that stay.
    await transact(f);
    await stop(c);
    await transact(f);
  });
}

describe("changes of a consortium's ledger", scenario);
