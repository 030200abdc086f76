/** Scenario: the README's commands of the Hardhat plugin, each typed in a terminal of its own. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";

import { expect } from "chai";
import { JsonRpcProvider } from "ethers";

import { type MeshContracts, addressesOf, contractsAt } from "../../src/api/contracts.js";
import { openLocalMesh } from "../../src/api/local.js";
import { areFree } from "../../src/base/net/free-ports.js";
import { codeOf } from "../errors.js";
import { lastingPort } from "../ports.js";
import { linksIn } from "./hardhat-pages.js";
import { type Terminal, Terminals, commandWith, outputOf, partsOf, withoutNpx } from "./hardhat-terminals.js";
import { eventually } from "./waiting.js";

const [SWARM = "", ADD = "", REVOKE = "", ROTATE = "", STATUS = ""] = ["", "add", "revoke", "rotate", "status"].map(
  (word) => commandWith(word, "README.md"),
);

describe("hardhat swarm", function () {
  this.timeout(1_200_000);
  let terminals: Terminals;
  let port: number;
  let swarm: Terminal;
  let provider: JsonRpcProvider | undefined;
  let contracts: MeshContracts;
  let [ready, added] = ["", ""];

  const succeeds = (line: string): Promise<string> => outputOf(terminals.type(line));
  const processesOfMesh = (): string[] =>
    execFileSync("ps", ["-A", "-o", "pid,args"], { encoding: "utf8" })
      .split("\n")
      .filter((line) => line.includes(terminals.folder));

  before(async () => {
    port = await lastingPort();
    terminals = new Terminals(port);
    swarm = terminals.type(withoutNpx(SWARM));
    await swarm.prints("root CA");
    // A task waits for the mesh that is still starting.
    added = await succeeds(ADD);
    ready = await swarm.prints("mesh status");
    const [rpc, anchor = ""] = partsOf(ready, /^network +swarm, at (\S+)\nanchor +(\w+)$/m);
    provider = new JsonRpcProvider(rpc, undefined, { staticNetwork: true, cacheTimeout: -1 });
    contracts = contractsAt(await addressesOf(anchor, provider), provider);
  });
  after(async () => {
    provider?.destroy();
    await terminals.remove();
  });

  it("is the README's first command, and prints the explorer's link and the other commands", async () => {
    expect(SWARM).to.equal("npx hardhat swarm");
    for (const line of [ADD, REVOKE, ROTATE, STATUS]) expect(ready).to.contain(`  ${line}\n`);
    const [link = ""] = partsOf(ready, /^explorer +(\S+#key=\S+)$/m);
    expect((await fetch(link)).status).to.equal(200);
    expect(ready).to.match(/✓ certified[^]*^explorer +http[^]*✓ grant/m);
    expect(ready).not.to.match(/compil|Private Key|eth_/i);
  });

  it("adds a device that the explorer knows by its name, and revokes it", async () => {
    const [index = ""] = partsOf(added, /lamp-1 has joined as device (\d+), with a certificate for grp:local\/devices/);
    const { origin, hash } = new URL(linksIn(added)[0] ?? "");
    const headers = { authorization: hash.replace("#key=", "Bearer ") };
    expect(await (await fetch(`${origin}/api/inventory/devices/${index}`, { headers })).text()).to.contain("lamp-1");
    expect(await contracts.revocations.isRevoked(index)).to.equal(false);

    const [transaction = ""] = partsOf(await succeeds(REVOKE), /lamp-1 is revoked[^]*\/tx\/(\w+)/);
    expect(await contracts.revocations.isRevoked(index)).to.equal(true);
    expect((await provider?.getTransactionReceipt(transaction))?.status).to.equal(1);
    expect(await terminals.type(ADD).ended)
      .to.have.property("output")
      .that.contains("is revoked (revoked)");
  });

  it("keeps a name in one fleet", async () => {
    const [index] = partsOf(await succeeds("npx hardhat swarm add meter-1 --fleet meters"), /as device (\d+)/);
    const mesh = await openLocalMesh(terminals.folder);
    const known = { index: Number(index), scope: "grp:local/meters", isNew: false };
    expect(await mesh.addDevice("meter-1")).to.include(known);
    expect(await codeOf(mesh.addDevice("meter-1", "pumps"))).to.equal("name-in-other-fleet");
    expect(await codeOf(mesh.addDevice(" "))).to.equal("bad-name");
  });

  it("rotates the committee on request, and keeps the key", async () => {
    const { groupKeys, rotation } = contracts;
    const [key, requests] = [
      await groupKeys.blsKey(),
      () => rotation.queryFilter(rotation.filters.HandoverRequested()),
    ];
    // The task sends nothing if the epoch is ending anyway. The next epoch has then just begun.
    let output = await succeeds(ROTATE);
    for (let tries = 0; tries < 3 && (await requests()).length === 0; tries++) output = await succeeds(ROTATE);
    const [epoch = "", joined, left] = partsOf(output, /epoch (\d+) is in office[^]*joined +(\w+)\nleft +(\w+)/);
    expect((await requests()).map(({ args }) => args.epoch)).to.deep.equal([BigInt(epoch) - 1n]);
    const offices = (await groupKeys.queryFilter(groupKeys.filters.OfficeTaken())).map(({ args }) => args);
    const [before = [], now = []] = [-1n, 0n].map((step) => [
      ...(offices.find((one) => one.epoch === BigInt(epoch) + step)?.committee ?? []),
    ]);
    expect(joined).to.equal(now.find((one) => !before.includes(one)) ?? "nobody");
    expect(left).to.equal(before.find((one) => !now.includes(one)) ?? "nobody");
    expect(await groupKeys.blsKey()).to.deep.equal(key);
  });

  it("runs fifty devices, and shows them in the state", async () => {
    await swarm.prints(/2\. 50 devices[^]*4\. All 17 neighbours refuse it/);
    expect(await succeeds(STATUS))
      .to.match(/epoch \d+ signs: [^]*seat 4 +0x\w{40}[^]*spare +0x\w{40}/)
      .and.match(/grp:local\/harbour +1 revoked, /)
      .and.match(/grp:local\/devices +1 revoked\n/);
    const second = await terminals.type("npx hardhat run scripts/swarm.ts").ended;
    expect(second.output).to.contain("(swarm-running)");
  });

  it("starts all validators again when their process is killed", async () => {
    const hosts = (): string[] => processesOfMesh().filter((line) => line.includes("host-main.js"));
    process.kill(Number.parseInt(hosts()[0] ?? expect.fail("no process runs the validators"), 10), "SIGKILL");
    await swarm.prints("validator 1 ended: the process of the validators ended with SIGKILL; starting it again");
    for (const number of [1, 2, 3, 4, 5]) await swarm.prints(`validator ${number} runs again`);
    expect(hosts()).to.have.length(1);
    await eventually("the committee signs", async () => (await terminals.type(STATUS).ended).code === 0 || undefined);
  });

  it("reports a committee that cannot sign while the validators are paused", async () => {
    const listed = execFileSync("ps", ["-A", "-o", "pid,args"], { encoding: "utf8" }).split("\n");
    const host = listed.find((line) => line.includes("host-main.js") && line.includes(terminals.folder));
    const pid = Number.parseInt(host ?? expect.fail("the validators have no process"), 10);
    process.kill(pid, "SIGSTOP");
    const { code, output } = await terminals.type(STATUS).ended.finally(() => process.kill(pid, "SIGCONT"));
    expect(code, output).to.equal(1);
    expect(output).to.contain("cannot sign: 0 validators are ready").and.not.contain("Devices");
  });

  it("keeps its keys out of git, and stops everything on Ctrl-C, also beside an open WebSocket", async () => {
    execFileSync("git", ["init", "-q", terminals.cwd]);
    const untracked = execFileSync("git", ["-C", terminals.cwd, "status", "--porcelain"], { encoding: "utf8" });
    expect(untracked).to.contain("hardhat.config.ts").and.not.contain(".swarmkeep");
    await once(new WebSocket(`ws://127.0.0.1:${port}`), "open");
    // The validators, the explorer and the devices.
    expect(processesOfMesh()).to.have.length(3);

    const { code, output } = await swarm.interrupt();
    expect(code, output).to.equal(0);
    expect(output).to.match(/Stopping \.\.\.\s*$/);
    expect(processesOfMesh()).to.deep.equal([]);
    expect(await areFree([port])).to.equal(true);
  });

  it("leaves no earlier folder at the next start, and no process if it is killed", async () => {
    const again = terminals.type(withoutNpx(`${SWARM} --devices 0`));
    expect(await again.prints("genesis of mesh")).not.to.match(/Continuing|earlier data/);
    expect(readdirSync(terminals.cwd).filter((name) => name.startsWith(".swarmkeep"))).to.have.length(1);
    expect(readdirSync(terminals.folder), "before the start is complete").to.include(".gitignore");
    await eventually("validators start", async () => processesOfMesh().length > 0 || undefined);
    await again.interrupt("SIGKILL");
    await eventually("all processes end", async () => processesOfMesh().length === 0 || undefined);
  });
});
