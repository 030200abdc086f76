/** A device of the profile `client` fetches the list with its regular checks, and the others wait for it. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { parsePem, pem } from "../../../src/base/encoding/pem.js";
import { withOutageBudget } from "../../../src/base/statements/mesh-times.js";
import { presetWithBudget } from "../../../src/ca/core/outage-budget.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { splitList } from "../../../src/ca/core/x509/list-changes.js";
import { type FileOptions, fileSettings } from "../../../src/commands/device/file-options.js";
import { LOCAL_PARAMETERS, PUBLIC_PARAMETERS } from "../../../src/committee/client/parameters.js";
import { clientPause } from "../../../src/device/tls/client-checks.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { endSavings, skipDiskSynchronisation } from "../../savings.js";
import { ListServers } from "../revocation/list-servers.js";

const HOUR = 3_600;

describe("following the revocation list by role", () => {
  let all: ListServers;
  const isCurrent = (): boolean => readFileSync(join(all.folder, "crl.pem"), "utf8") === pem("X509 CRL", all.list);
  const issued = (): number => splitList(parsePem(readFileSync(join(all.folder, "crl.pem"), "utf8"))[0]!.der).issued;
  /** Returns for each validator the requests for proofs and for lists since the last call. */
  const requests = (): [proofs: number, lists: number][] =>
    all.servers.map(({ asked }, i) => [
      all.mesh.validators[i]!.calls.splice(0).filter((path) => path.startsWith(CA_PATH.drlProof)).length,
      asked.splice(0).length,
    ]);
  const lists = (): number => requests().reduce((sum, [, count]) => sum + count, 0);

  async function run(
    profile: "client" | "server" | "peer",
    budget: number,
    flags: FileOptions = {},
    hook?: string,
  ): Promise<void> {
    if (budget > 0) all.lifetimeSeconds = withOutageBudget(PUBLIC_PARAMETERS, budget).headLifetimeSeconds;
    all.setProfile(profile);
    await all.publish();
    await all.run({ ...fileSettings(flags), hook });
    await all.pass(1);
    requests();
  }
  /** Lets time pass in a mesh that signs lists, each of which is ten minutes old when the device can see it. */
  async function pass(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left -= 600) {
      await all.publish();
      await all.pass(600, 600);
    }
  }

  before(skipDiskSynchronisation);
  beforeEach(async () => void (all = await ListServers.start()));
  afterEach(() => all.close());
  after(endSavings);
  after(removeScratchFolders);

  it("asks one member for a client's standing and list, every three hours, and holds no request", async () => {
    await run("client", 30 * HOUR);
    await pass(12 * HOUR);
    const counts = requests();
    expect(counts.map(([proofs]) => proofs)).to.deep.equal(counts.map(([, asked]) => asked));
    expect(counts.reduce((sum, [proofs]) => sum + proofs, 0)).to.equal(4);
    expect(counts.filter(([proofs]) => proofs > 0).length, "members take turns").to.be.at.least(3);
    expect([all.held, all.problems]).to.deep.equal([0, []]);
  });

  it("checks within a fifth of a short budget", async () => {
    await run("client", 5 * HOUR);
    await pass(HOUR / 2);
    for (let hour = 0; hour < 3; hour++) {
      await pass(HOUR);
      expect([isCurrent(), all.held]).to.deep.equal([true, 0]);
    }
  });

  it("asks f + 1 members if the first one withholds the list", async () => {
    await run("client", 5 * HOUR);
    for (const server of all.servers.slice(0, 1)) server.withholds = true;
    all.servers[0]!.asked.length = 0;
    await pass(HOUR / 2);
    for (let hour = 0; hour < 24 && all.servers[0]!.asked.length === 0; hour++) {
      await pass(HOUR);
      expect(isCurrent()).to.equal(true);
    }
    expect(all.servers[0]!.asked).not.to.have.length(0);
  });

  it("restores a deleted file within half a minute, without a request, and runs the hook", async () => {
    await run("client", 30 * HOUR, {}, 'echo "$SWARMKEEP_CHANGED" > "$SWARMKEEP_FOLDER/changed"');
    for (const name of ["crl.pem", "tls.crt", "tls.key", "ca.crt"]) {
      const path = join(all.folder, name);
      const content = readFileSync(path, "utf8");
      rmSync(path);
      await all.pass(30, 30);
      expect(readFileSync(path, "utf8")).to.equal(content);
      expect(readFileSync(join(all.folder, "changed"), "utf8").trim()).to.equal(name);
    }
    expect([requests().flat().filter(Boolean), all.problems]).to.deep.equal([[], []]);
  });

  it("repeats a check that leaves an overdue list, at one member and ever more rarely", async () => {
    await run("client", 30 * HOUR);
    while (lists() === 0) await all.pass(600, 600);
    // The pauses are 30, 60, 120, 240, 480, 900 and 900 s.
    await all.pass(2_730, 30);
    expect(lists()).to.equal(7);
    all.servers[0]!.withholds = true;
    for (let retry = 0; retry < 2; retry++) {
      await all.pass(870, 870);
      await all.publish();
      await all.pass(30, 30);
    }
    expect(all.now - issued()).to.be.below(1_000);
    requests();
    await pass(HOUR);
    expect([lists(), all.problems]).to.deep.equal([0, []]);
  });

  for (const [name, profile, budget, flags] of [
    ["a server", "server", 30 * HOUR, {}],
    ["a peer", "peer", 30 * HOUR, {}],
    ["a client in a mesh without a budget", "client", 0, {}],
    ["a client under a budget of less than five hours", "client", 5 * HOUR - 60, {}],
    ["a client with --wait-for-list", "client", 30 * HOUR, { waitForList: true }],
  ] as const) {
    it(`lets ${name} wait`, async () => {
      await run(profile, budget, flags);
      await all.publish();
      await all.pass(1);
      expect([isCurrent(), all.held]).to.deep.equal([true, 2]);
    });
  }

  it("a client of `up` waits for the list, although the mesh survives a day", async () => {
    all.lifetimeSeconds = presetWithBudget(LOCAL_PARAMETERS).headLifetimeSeconds;
    await run("client", 0);
    await all.publish();
    await all.pass(1);
    expect([isCurrent(), all.held]).to.deep.equal([true, 2]);
  });

  it("follows the lists of the P-256 issuer at the same pace", async () => {
    await all.issuer.publish([1]);
    await run("client", 5 * HOUR, { issuer: "p256" });
    const first = issued();
    await pass(1_200);
    expect([lists(), issued()]).to.deep.equal([0, first]);
    await pass(600);
    expect(issued()).to.equal(splitList(all.list).issued).and.be.above(first);
    expect([lists() > 0, all.held, all.problems]).to.deep.equal([true, 0, []]);
  });

  it("keeps a client's --interval", async () => {
    await run("client", 30 * HOUR, { interval: "1m" });
    await all.pass(120, 30);
    expect([lists(), all.held]).to.deep.equal([2, 0]);
  });

  it("begins and ends the waiting when a renewal changes the profile", async () => {
    await run("client", 30 * HOUR);
    for (const [profile, held] of [
      ["peer", 2],
      ["client", 0],
    ] as const) {
      all.setProfile(profile);
      await all.device.agent.renew();
      await all.pass(31, 30);
      await all.untilHeld(held);
    }
    requests();
    await all.pass(600, 60);
    expect(lists()).to.be.at.most(1);
  });

  it("repeats a failed check after half a minute", async () => {
    await run("client", 5 * HOUR);
    const { agent } = all.device;
    const crl = agent.crl;
    agent.crl = () => Promise.reject(new Error("lost"));
    await pass(HOUR / 2);
    expect([isCurrent(), all.problems.length]).to.deep.equal([false, 1]);
    agent.crl = crl;
    await all.pass(30, 30);
    expect(isCurrent()).to.equal(true);
  });

  it("spreads the first pause over the whole interval, backs off after failures, and hurries before an expiry", () => {
    const agent = { trust: undefined, now: () => 0 };
    const pause = (more: object, random: number): number =>
      clientPause(agent, { lag: HOUR, crlEnds: [], failures: 0, isFirst: false, ...more }, random);
    expect([0, 0.5].map((random) => pause({}, random))).to.deep.equal([3_600, 3_510]);
    expect([0, 0.75].map((random) => pause({ isFirst: true }, random))).to.deep.equal([3_600, 900]);
    expect([1, 2, 3, 2_000].map((failures) => pause({ failures }, 0.5))).to.deep.equal([30, 60, 120, 900]);
    expect([4_000, 10].map((end) => pause({ crlEnds: [end] }, 0))).to.deep.equal([2_000, 900]);
  });
});
