/** `device run` waits for changes of the list, at the real routes of validators and through nginx. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import { httpRequest } from "../../../src/base/net/http-request.js";
import { fileSettings } from "../../../src/commands/device/file-options.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { MIRROR, Programs } from "../../e2e/tls-programs.js";
import { eventually } from "../../e2e/waiting.js";
import { endSavings, skipDiskSynchronisation } from "../../savings.js";
import { withTool } from "../../tools.js";
import { type ListServer, ListServers } from "./list-servers.js";

describe("waiting for a change of the revocation list", () => {
  const programs = new Programs();
  let all: ListServers;

  const isCurrent = (): boolean => readFileSync(join(all.folder, "crl.pem"), "utf8") === pem("X509 CRL", all.list);
  const holding = (): ListServer[] => all.servers.filter(({ held }) => held > 0);
  /** Returns the numbers of requests since the last call that may wait, and of the others. */
  function requests(): [waits: number, checks: number] {
    const asked = all.servers.flatMap((one) => one.asked.splice(0));
    const waits = asked.filter((query) => query.has("wait")).length;
    return [waits, asked.length - waits];
  }
  async function publish(): Promise<void> {
    await all.pass(1);
    await all.publish();
  }
  /** Runs the device until it relies on its waits. */
  async function runWaiting(): Promise<void> {
    await all.run();
    await publish();
    await all.pass(1);
    requests();
  }

  before(async () => {
    await skipDiskSynchronisation();
  });
  beforeEach(async () => {
    all = await ListServers.start();
    await all.publish();
  });
  afterEach(async () => {
    await all.close();
    await programs.stop();
    expect(all.problems).to.deep.equal([]);
  });
  after(endSavings);
  after(removeScratchFolders);

  it("makes three requests to each of two members for a list, and has each list within a second", async () => {
    await runWaiting();
    await all.pass(598, 90);
    await publish();
    await all.pass(1);
    expect([isCurrent(), requests()]).to.deep.equal([true, [6, 0]]);
  });

  it("is not delayed by a member that withholds the list, and replaces that member", async () => {
    await runWaiting();
    const [liar] = holding() as [ListServer];
    liar.withholds = true;
    await publish();
    await all.pass(1);
    expect(isCurrent()).to.equal(true);
    await all.pass(360, 90);
    expect([holding().length, liar.held]).to.deep.equal([2, 0]);
  });

  it("asks f + 1 members after a sixth of the lifetime if its waits stay unanswered", async () => {
    await all.run();
    for (const server of all.servers) server.conduct = "silent";
    await publish();
    await all.pass(1);
    await publish();
    await all.pass(270, 270);
    expect(isCurrent()).to.equal(false);
    requests();
    await all.pass(60, 30);
    expect([isCurrent(), requests()[1]], "two checks, and a confirmation by two members").to.deep.equal([true, 4]);
  });

  it("asks within five seconds if it loses all connections, and waits again later", async () => {
    await runWaiting();
    await publish();
    await all.loseConnections();
    await all.pass(4, 1);
    expect(isCurrent()).to.equal(true);
    await all.pass(60);
    expect(holding()).to.have.length(2);
  });

  it("does not delay a validator's shutdown, and moves to another one", async () => {
    await runWaiting();
    const [leaving] = holding() as [ListServer];
    await leaving.tls.close(1e9);
    await all.pass(70);
    expect([holding().length, leaving.held]).to.deep.equal([2, 0]);
  });

  it("hears of a new root at once", async () => {
    await runWaiting();
    const bundles = (): number =>
      all.mesh.validators.flatMap(({ calls }) => calls).filter((path) => path === CA_PATH.bundle).length;
    const before = bundles();
    for (const { roots } of all.servers) roots.signed = { sequence: 1 };
    await all.pass(6, 1);
    expect(bundles()).to.be.above(before);
  });

  it("follows replaced group keys", async () => {
    await runWaiting();
    await all.mesh.rekey();
    await publish();
    await all.pass(6, 1);
    expect([isCurrent(), all.device.agent.trust?.generation]).to.deep.equal([true, 2]);
    all.problems.length = 0;
  });

  it("checks every 30 s, and rarely tries to wait, if validators answer at once", async () => {
    for (const server of all.servers) server.conduct = "hasty";
    await all.run();
    await all.pass(120, 30);
    expect(requests()).to.deep.equal([4, 5]);
    await publish();
    await all.pass(30);
    expect(isCurrent()).to.equal(true);
  });

  it("checks at the interval that the user has given, without waiting", async () => {
    await all.run(fileSettings({ interval: "1m" }));
    await all.pass(120, 30);
    expect(requests()).to.deep.equal([0, 3]);
  });

  withTool("nginx", "through a mirror", () => {
    const ports = (): number[] => all.servers.map(({ plain }) => plain.port);
    const until = (what: string, isSo: () => boolean): Promise<true> =>
      eventually(what, () => all.pass(0.25).then(() => isSo() || undefined), 30);

    it("has each list without a further check", async () => {
      await all.run({}, [await programs.mirror(ports())]);
      requests();
      for (let head = 0; head < 2; head++) {
        await until("the mirror waits", () => all.held === 1);
        if (head > 0) await all.pass(40, 30);
        await publish();
        await until("the list has arrived", isCurrent);
      }
      expect(requests()[1]).to.equal(0);
    });

    it("is not delayed by one of two mirrors that hangs", async () => {
      const [first, second] = all.servers as [ListServer, ListServer];
      await all.run({}, [await programs.mirror(first.plain.port), await programs.mirror(second.plain.port)]);
      await until("the first mirror waits", () => first.held === 1);
      // It hangs in its next wait, when the device has begun to rely on it.
      first.conduct = "silent";
      for (let head = 0; head < 2; head++) {
        await until("both mirrors wait", () => first.held === 1 && second.held === 1);
        requests();
        await publish();
        await until("the list has arrived", isCurrent);
      }
      expect([first.held, requests()[1]]).to.deep.equal([1, 0]);
    });

    it("lets devices share a request, which passes from silent validators to the next and ends with the usual answer", async () => {
      // One round for the whole test, and a shorter turn for each validator.
      const example = MIRROR.replace("timeout 10s", "timeout 300ms").replace("$tens;", "1;");
      const mirror = await programs.mirror(ports(), "", example);
      const since = all.servers[0]?.files.get("crl")?.history?.name;
      const asking = { headers: { prefer: "wait=270" }, maximumBytes: 1_000, milliseconds: 30_000 };
      const answers = await Promise.all(
        Array.from({ length: 50 }, () => httpRequest(`${mirror}${CA_PATH.crl}?since=${since}`, asking)),
      );
      expect([...new Set(answers.map(({ status, body }) => `${status} ${body.length}`))]).to.deep.equal(["200 0"]);
      expect(all.servers.map(({ asked }) => asked.filter((query) => query.has("wait")).length)).to.deep.equal([
        1, 1, 1, 1,
      ]);
      expect(requests()[1]).to.equal(1);
    });

    it("checks every 30 s at a mirror that holds nothing", async () => {
      const released = readFileSync(new URL("nginx-mirror-0.4.0.conf", import.meta.url), "utf8");
      // The cache's time is real, and would hide the requests.
      await all.run({}, [await programs.mirror(ports(), "proxy_no_cache 1;", released)]);
      await eventually(
        "the device has tried to wait",
        async () => all.servers.flatMap(({ asked }) => asked).length === 4 || undefined,
      );
      await publish();
      await all.pass(30);
      expect([isCurrent(), requests()]).to.deep.equal([true, [0, 5]]);
    });
  });
});
