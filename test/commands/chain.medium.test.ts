import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { readChainFile, writeChainFile } from "../../src/chain/chain-file.js";
import { openNodeFolder } from "../../src/chain/node-folder.js";
import { expectComet } from "../../src/chain/node/comet.js";
import { chainOf } from "../../src/chain/node/supervisor.js";
import { serveNodeState } from "../../src/commands/chain.js";
import { omissionOf } from "../../src/commands/folders/roles.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../cli/in-process.js";

describe("the commands of a consortium's ledger", function () {
  this.timeout(120_000);
  let root: string;
  const run = (data: string, line: string, ...more: string[]) =>
    swarmkeepInProcess([
      ...line.split(" "),
      ...more,
      "--data",
      join(root, data),
      "--passphrase-file",
      join(root, "passphrase"),
    ]);
  const member = (name: string): string => join(root, name, "member.json");

  before(async () => {
    root = await scratchFolder();
    await writeFile(join(root, "passphrase"), "a passphrase for this test", { mode: 0o600 });
    for (const [i, name] of ["a", "b", "c", "d"].entries()) {
      await run(
        name,
        `validator init --operator ${name} --scope geo:u33 --listen 127.0.0.1:740${i} --chain-listen 0.0.0.0:75${i}0 --fast-keystore`,
      );
    }
  });
  after(removeScratchFolders);

  it("publish the node in the member file, and keep its keys in a second run and in backups", async () => {
    const first = await readFile(member("a"), "utf8");
    expect(JSON.parse(first).node).to.include({ name: "a", endpoint: "127.0.0.1:7500" });
    expect((await run("a", "validator init --operator a --chain-listen 127.0.0.1:65535")).stderr).to.contain("65533");
    expect((await run("a", "validator init --operator a")).stderr).to.equal("");
    expect(await readFile(member("a"), "utf8")).to.equal(first);
    expect(omissionOf("validator", "chain/keys.json", false)).to.equal(undefined);
    expect(omissionOf("validator", "chain/data", true)).to.be.a("string");
  });

  it("write one chain file that funds everybody, and keep a node on its genesis", async () => {
    await run("founder", "mesh init --chain consortium --fast-keystore");
    const [port] = await freePorts(1);
    const found = () =>
      run(
        "founder",
        `mesh found --yes --wait 1s --own-node --rpc http://127.0.0.1:${port} --member`,
        ...["a", "b", "c", "d"].map(member),
      );
    expect((await found()).stderr).to.contain("Have every operator run");
    const path = join(root, "founder", "chain.json");
    const chain = await readChainFile(path);
    expect(chain.genesis.balances).to.have.length(5);
    await found();
    const folder = await openNodeFolder(join(root, "a"));
    expect(await chainOf(folder, path)).to.deep.equal(chain);
    await writeChainFile(path, { ...chain, genesis: { ...chain.genesis, balances: [] } });
    expect(await chainOf(folder, path).catch(String)).to.contain("a different genesis");
  });

  it("refuse a change that is malformed, or that no running node would pass on", async () => {
    const account = `0x${"11".repeat(20)}`;
    for (const [line, message] of Object.entries({
      "fork bpo1 tomorrow": "is not a time in UTC",
      "fork bpo1 2031-02-30T00:00:00Z": "is not a time in UTC",
      "fork amsterdam 2031-05-31T12:00:00Z": "Name bpo1 or bpo2",
      [`mint ${account} 1000001ETH`]: "at most 1000000 ETH",
      [`mint ${account} 1ETH --yes`]: "your node does not run",
      "remove b": "needs 4 to 32 nodes",
      "remove x": "no node belongs to",
    })) {
      expect((await run("a", `chain ${line}`)).stderr, line).to.contain(message);
    }
    expect((await run("a", "chain fork bpo1 tomorrow")).code).to.equal(2);
    expect((await run("a", "chain add --member", member("b"))).stdout).to.contain("has this change already");
  });

  it("move the node's address with the validator's, unless it has a host of its own", async () => {
    const init = async (options: string) => {
      const { stdout } = await run("d", `validator init --operator d --listen 0.0.0.0:7403 ${options}`);
      return [JSON.parse(await readFile(member("d"), "utf8")).node.endpoint, stdout];
    };
    const [moved, news] = await init("--endpoint new.example:7403 --chain-listen 0.0.0.0:7530");
    expect(moved).to.equal("new.example:7530");
    expect(news).to.contain("from 127.0.0.1:7530 to new.example:7530").and.contain("chain replace");
    await init("--endpoint new.example:7403 --chain-endpoint ledger.example:7530");
    const [kept, notice] = await init("--endpoint other.example:7403");
    expect(kept).to.equal("ledger.example:7530");
    expect(notice).to.contain("keeps the address ledger.example:7530");
  });

  it("report the free space of a node's folder at the address of --listen", async () => {
    const listen = `127.0.0.1:${(await freePorts(1))[0]}`;
    const server = await serveNodeState(listen, join(root, "a"), 1);
    try {
      const text = await (await fetch(`http://${listen}/metrics`)).text();
      expect(text).to.match(/^swarmkeep_disk_free_bytes\{role="ledger node",folder="chain"\} \d+$/m);
      expect((await run("a", `chain run --listen ${listen}`)).stderr).to.contain("port-in-use");
    } finally {
      await server.close();
    }
  });

  it("name the command that installs a missing engine", async () => {
    const before = process.env["PATH"];
    process.env["PATH"] = root;
    try {
      expect((await run("a", "chain run")).stderr).to.contain("go install github.com/ethereum/go-ethereum/cmd/geth@");
      expect(await expectComet().catch(({ advice }) => advice)).to.contain("go install github.com/cometbft/");
    } finally {
      process.env["PATH"] = before;
    }
  });
});
