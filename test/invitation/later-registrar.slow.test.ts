/** The commands that bring a registrar into a running consortium, as far as they need no running node. */
import { existsSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { Wallet } from "ethers";

import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { writeMeshFile } from "../../src/base/runtime/mesh-file.js";
import { CHAIN_FILE, writeChainFile } from "../../src/chain/chain-file.js";
import { requestedRoster } from "../../src/chain/change-request.js";
import type { Roster } from "../../src/chain/roster.js";
import { claimFolder, markAsJoined, storeChain } from "../../src/invitation/guest-folder.js";
import { parseInvitation } from "../../src/invitation/invitation.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { TEST_MESH } from "../base/runtime/test-mesh-file.js";
import { type Consortium, type Site, consortium, site, skipWithout } from "../chain/sites.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { codeOf } from "../errors.js";

describe("a later registrar", () => {
  let world: Consortium, host: Site, home: string;

  const know = (roster: Roster) => writeChainFile(host.folder.file(CHAIN_FILE), { ...world.chain, roster });
  const invitationFile = (): string => join(host.data, "invitations", "registrar.txt");
  const invite = (...more: string[]) =>
    swarmkeepInProcess(["mesh", "invite", "--no-wait", "--endpoint=127.0.0.1:7400", `--data=${host.data}`, ...more]);
  const fleet = (folder: string, ...words: string[]) =>
    swarmkeepInProcess([
      "fleet",
      ...words,
      "--json",
      "--fast-keystore",
      `--data=${join(home, folder)}`,
      `--passphrase-file=${join(home, "passphrase")}`,
    ]);
  const joinIn = (folder: string, ...more: string[]) =>
    fleet(folder, "join", "--no-wait", `--invitation-file=${invitationFile()}`, ...more);

  beforeEach(async () => {
    [world, home] = [await consortium(), await scratchFolder()];
    host = world.sites[0];
    await (await openDataFolder(host.data, "validator")).close();
    await know(world.chain.roster);
    await writeMeshFile(join(host.data, "mesh.json"), TEST_MESH);
    await writeFile(join(home, "passphrase"), "the registrar's passphrase", { mode: 0o600 });
  });
  after(removeScratchFolders);

  it("gets its coin together with its reading node, and only once", async () => {
    const registrar = { account: Wallet.createRandom().address, node: (await site("depot")).node };
    const next = requestedRoster(world.chain.roster, { registrar }) as Roster;
    expect(next.nodes).to.deep.equal(world.chain.roster.nodes);
    expect(next.readers).to.deep.equal([registrar.node]);
    expect(next.coin).to.deep.equal([{ account: registrar.account.toLowerCase(), gwei: 100e9 }]);
    const later = requestedRoster(next, { readers: [(await site("auditor")).node] }) as Roster;
    expect(requestedRoster(later, { registrar })).to.equal(undefined);
  });

  it("refuses an invitation under the name of a node in the roster, and names the removal", async () => {
    await know({ ...world.chain.roster, serial: 1, readers: [(await site("registrar")).node] });
    expect((await invite("--registrar")).stderr).to.match(/\(bad-site\)[^]*chain remove registrar/);
    expect((await invite("--registrar", "depot")).stdout).to.contain("depot.txt");
    expect((await invite("--registrar", "../depot")).stderr).to.contain("(bad-site)");
  });

  it("refuses a host whose node has left the roster", async () => {
    await know({ ...world.chain.roster, serial: 1, nodes: world.chain.roster.nodes.with(0, world.sites[4].node) });
    expect((await invite("--registrar")).stderr).to.contain("(no-chain-node)");
  });

  it("refuses the restored folder of a predecessor with the same host and name", async () => {
    await invite("--registrar");
    const [invitation, data] = [parseInvitation(await readFile(invitationFile(), "utf8"), "file"), join(home, "old")];
    const first = {
      ...invitation,
      part: { kind: "registrar", name: "registrar", scope: "grp:a", devices: 1 },
    } as const;
    await claimFolder(data, "registrar", first);
    await storeChain(data, world.chain);
    for (const earlier of [first, { ...invitation, secret: "ab".repeat(32) }]) {
      await markAsJoined(data, earlier);
      expect(await codeOf(claimFolder(data, "registrar", invitation))).to.equal("folder-in-use");
    }
  });

  it("copies its predecessor's batches but no keys, and neither ignores nor half keeps a copy", async function () {
    skipWithout(this, "geth", "cometbft");
    await invite("--registrar");
    const [old, copyOf] = [JSON.parse((await joinIn("old")).stdout), `--copy-of=${join(home, "old")}`];
    await mkdir(join(home, "old", "batches", "plant"), { recursive: true });
    await writeFile(join(home, "old", "batches", "plant", "batch.json"), "{}");

    const copy = JSON.parse((await joinIn("new", copyOf)).stdout);
    expect(existsSync(join(home, "new", "batches", "plant", "batch.json"))).to.equal(true);
    expect(copy.account).not.to.equal(old.account);
    const keysOf = (folder: string) => readFile(join(home, folder, "chain", "keys.json"), "utf8");
    expect(await keysOf("new")).not.to.equal(await keysOf("old"));
    expect(JSON.parse((await joinIn("new", copyOf)).stdout)).to.deep.equal({ ...copy, changed: false });

    expect((await joinIn("old", `--copy-of=${join(home, "new")}`)).stderr).to.contain('"bad-copy"');
    await rm(join(home, "new", "account.json"));
    expect((await joinIn("new")).stderr).to.contain('"bad-copy"');
  });
});
