import { readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";
import { network } from "hardhat";

import { startLocalNode } from "../../src/ledger/local-node.js";
import { attachNode, checkedNodeUrl, markNode } from "../../src/local/development-node.js";
import { openWorkspace } from "../../src/local/workspace.js";
import { endpointOf } from "../ledger/support/chain.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { eventually } from "../e2e/waiting.js";
import { codeOf, codeOfCall, errorOf } from "../errors.js";

describe("a development node under a local mesh", () => {
  const closers: (() => unknown)[] = [];
  afterEach(async () => {
    for (const close of closers.splice(0).reverse()) await close();
    await removeScratchFolders();
  });

  function client(url: string, stop: () => Promise<void>) {
    const endpoint = endpointOf(url);
    let stopped: Promise<void> | undefined;
    const close = () => (endpoint.close(), (stopped ??= stop()));
    closers.push(close);
    const rpc = (method: string, ...params: unknown[]) => endpoint.send(method, params);
    const height = () => endpoint.newestBlock();
    return {
      url,
      rpc,
      close,
      async transfer(times: number) {
        const [from] = (await rpc("eth_accounts")) as string[];
        for (let i = 0; i < times; i++) await rpc("eth_sendTransaction", { from, to: from, gas: "0x5208" });
      },
      async blocks(count: number) {
        const goal = (await height()) + count;
        await eventually("blocks are mined", async () => (await height()) >= goal || undefined);
      },
      async lead() {
        const { timestamp } = (await rpc("eth_getBlockByNumber", "latest", false)) as { timestamp: string };
        return Number(timestamp) - Date.now() / 1000;
      },
    };
  }

  async function hardhat(override = {}, port = 0) {
    const server = await network.createServer({ override }, "127.0.0.1", port);
    return client(`http://127.0.0.1:${(await server.listen()).port}`, () => server.close());
  }

  async function anvil() {
    const node = await startLocalNode({ kind: "anvil", blockSeconds: 0 });
    return client(node.url, node.stop);
  }

  async function attach(url: string, said: string[] = []) {
    const attached = await attachNode(url, (text) => said.push(text));
    closers.push(attached.stop);
    return attached;
  }

  for (const [name, start, keepsAutomine] of [
    ["Hardhat at its defaults", () => hardhat(), false],
    ["Hardhat with repeated timestamps", () => hardhat({ allowBlocksWithSameTimestamp: true }), true],
    ["anvil at its defaults", anvil, true],
  ] as const) {
    it(`gets blocks without transactions, and keeps its clock after many: ${name}`, async () => {
      const node = await start();
      const said: string[] = [];
      const attached = await attach(node.url, said);
      expect(await node.rpc("hardhat_getAutomine")).to.equal(keepsAutomine);
      expect(said.length === 0).to.equal(keepsAutomine);
      await node.transfer(50);
      await node.blocks(2);
      expect(await node.lead()).to.be.below(5);
      await attached.stop();
      expect(await attached.ended).to.equal(undefined);
      expect(await node.rpc("hardhat_getAutomine")).to.equal(true);
    });
  }

  it("gets blocks after another program has switched its timer off", async () => {
    const node = await hardhat();
    await attach(node.url);
    await node.rpc("evm_setIntervalMining", 0);
    await node.blocks(2);
  });

  it("gets the real time if its clock is behind", async () => {
    const node = await hardhat({ initialDate: "2020-01-01" });
    await attach(node.url);
    await node.blocks(1);
    expect(await node.lead()).to.be.above(-600);
  });

  it("ends the mesh, and is refused afterwards, if its time is moved ahead", async () => {
    const node = await hardhat();
    const { ended } = await attach(node.url);
    await node.rpc("evm_increaseTime", 86_400);
    expect((await ended)?.code).to.equal("chain-clock-ahead");
    expect(await codeOf(markNode(node.url))).to.equal("chain-clock-ahead");
  });

  it("ends the mesh if it is rewound", async () => {
    const node = await hardhat();
    const snapshot = await node.rpc("evm_snapshot");
    const { ended } = await attach(node.url);
    await node.rpc("evm_revert", snapshot);
    expect((await ended)?.code).to.equal("reorganised");
  });

  it("has its mesh moved aside after a restart, but not while it is only stopped", async () => {
    const node = await hardhat();
    const path = join(await scratchFolder(), "mesh");
    const open = async (validators: number) => {
      const opened = await openWorkspace(path, {
        role: "mesh",
        persist: true,
        fresh: false,
        validators,
        rpc: node.url,
      });
      await opened.folder.close();
      return opened;
    };
    const first = await open(5);
    expect((await open(4)).continues).to.equal(true);
    await node.close();
    expect((await errorOf(open(4))).advice).to.contain("npx hardhat node");

    // The new chain is longer than the old one, so only the hash of the mark differs.
    await (await hardhat({}, Number(new URL(node.url).port))).transfer(2);
    const next = await open(4);
    expect(next).to.deep.include({ continues: false, nodeWasReset: true });
    expect(next.validatorPorts).to.have.length(4);
    expect(readFileSync(join(next.setAside as string, "passphrase"), "utf8").trim()).to.equal(first.passphrase);
    expect((await open(4)).continues).to.equal(true);
  });

  it("is refused with the id of another chain", async () => {
    expect(await codeOf(markNode((await hardhat({ chainId: 1 })).url))).to.equal("not-development-chain");
  });

  it("has an HTTP address without credentials", async () => {
    expect(checkedNodeUrl("http://localhost:8545/")).to.equal("http://127.0.0.1:8545");
    for (const text of ["", "localhost:8545", "ws://localhost", `http://localhost/${"a".repeat(256)}`]) {
      expect(
        codeOfCall(() => checkedNodeUrl(text)),
        text,
      ).to.equal("bad-rpc");
    }
    expect(() => checkedNodeUrl("http://me:secret@localhost")).to.throw('not "http://...@localhost"');
  });
});
