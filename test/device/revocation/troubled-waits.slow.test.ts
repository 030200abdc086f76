/** Waits at former members, at full ones, behind a proxy, for large lists and for those of the P-256 issuer. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { parsePem } from "../../../src/base/encoding/pem.js";
import { createClient } from "../../../src/base/net/client.js";
import { httpRequest } from "../../../src/base/net/http-request.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { ownTurn } from "../../../src/base/runtime/pace.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { splitList } from "../../../src/ca/core/x509/list-changes.js";
import type { CrlEntry } from "../../../src/ca/core/x509/x509-crl.js";
import { ListDownloads } from "../../../src/device/revocation/list-downloads.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { Programs } from "../../e2e/tls-programs.js";
import { eventually } from "../../e2e/waiting.js";
import { endSavings, skipDiskSynchronisation } from "../../savings.js";
import { withTool } from "../../tools.js";
import { type ListServer, ListServers } from "./list-servers.js";

describe("waiting for a list under difficulties", () => {
  const [programs, environment] = [new Programs(), process.env];
  let all: ListServers;
  let first: ListServer;

  const written = (name: string) => parsePem(readFileSync(join(all.folder, name), "utf8"));
  const isCurrent = () => splitList(written("crl.pem")[0]?.der as Uint8Array).issued === splitList(all.list).issued;
  const requests = (): number => all.servers.flatMap(({ asked }) => asked.splice(0)).length;
  const since = (): string => `${CA_PATH.crl}?since=${first.files.get("crl")?.history?.name}`;
  async function publish(entries?: CrlEntry[]): Promise<void> {
    await all.pass(1);
    await all.publish(entries);
    await all.pass(1);
  }

  before(async () => {
    await skipDiskSynchronisation();
  });
  beforeEach(async () => {
    all = await ListServers.start();
    first = all.servers[0] as ListServer;
    await all.publish();
  });
  afterEach(async () => {
    process.env = environment;
    await all.close();
    await programs.stop();
    expect(all.problems).to.deep.equal([]);
  });
  after(endSavings);
  after(removeScratchFolders);

  it("has a list within a minute if a proxy loses its waits", async () => {
    // The fixture's connections ignore the proxy.
    process.env = { ...environment, https_proxy: "http://127.0.0.1:1", no_proxy: "<-loopback>" };
    await all.run();
    for (const server of all.servers) server.conduct = "silent";
    await publish();
    await publish();
    await all.pass(50);
    expect(isCurrent()).to.equal(true);
  });

  for (const [asked, least, most] of [
    [0, 5, 6],
    [100, 100, 120],
    [999_999, 200, 240],
  ] as const) {
    it(`asks again after ${least} to ${most} s if members send a Retry-After of ${asked}`, async () => {
      for (const server of all.servers) server.putsOff = asked;
      await all.run();
      requests();
      await publish();
      await all.pass(least - 3, 60);
      expect(requests()).to.equal(0);
      await all.pass(most - least + 1, 60);
      expect([isCurrent(), requests()]).to.deep.equal([true, 2]);
    });
  }

  it("keeps no connection to a member that has put it off", async () => {
    first.putsOff = 100;
    const client = createClient({ endpoint: first.tls, trust: { kind: "unverified" } });
    const ask = () => client.request({ method: "GET", path: `${since()}&wait=9`, isHeld: true });
    expect((await ask()).channelBinding).to.not.deep.equal((await ask()).channelBinding);
  });

  it("is held by a member with another signature of its list", async () => {
    const url = `http://127.0.0.1:${first.plain.port}${since().slice(0, -32)}${"0".repeat(32)}&wait=9`;
    const answer = httpRequest(url, { maximumBytes: 1_000, milliseconds: 60_000 });
    await eventually("the request is held", async () => first.held === 1 || undefined, 30);
    await all.pass(10);
    await answer;
  });

  it("downloads large changes once", async () => {
    await all.run();
    const serials = Array.from({ length: 500 }, () => Buffer.concat([Buffer.of(1), randomBytes(15)])).sort(
      Buffer.compare,
    );
    await publish(serials.map((serial) => ({ serial, revoked: all.now - 100, reason: undefined })));
    expect([isCurrent(), all.held]).to.deep.equal([true, 2]);
    expect(all.servers.reduce((sum, one) => sum + one.sentBytes, 0)).to.be.below(1.2 * all.list.length);
  });

  for (const [conduct, milliseconds] of [
    ["is silent", 1_500],
    ["stalls", 20_000],
  ] as const) {
    it(`downloads from a second server after ${milliseconds} ms if the first ${conduct}`, async () => {
      const clock = new FakeClock();
      const [start, question] = [clock.now(), new ListDownloads(CA_PATH.crl, clock).question(undefined, () => true)];
      let askedAt: number | undefined;
      void question((_, onBegun) => new Promise(() => conduct === "stalls" && onBegun?.()));
      void question(async () => ((askedAt = clock.now()), all.list));
      for (let i = 0; i < 50; i++) await Promise.resolve(clock.advance(500)).then(ownTurn);
      expect(askedAt).to.equal(start + milliseconds);
    });
  }

  it("waits for the lists and the chain of the P-256 issuer, and asks for nothing else", async () => {
    await all.issuer.publish([1, 2]);
    await publish();
    await all.run({ issuer: "p256" });
    await publish();
    expect([isCurrent(), all.held, written("ca.crt").length]).to.deep.equal([true, 4, 3]);
    requests();
    all.issuer.requests.length = 0;
    await all.pass(120, 60);
    expect([requests(), all.issuer.requests]).to.deep.equal([0, []]);
    await all.issuer.publish([1, 2]);
    await all.pass(1);
    expect(all.issuer.requests, "f + 1 requests for the new chain").to.have.length(2);
    await all.pass(25, 25);
    await all.issuer.publish([2]);
    await all.pass(1);
    expect([all.held, written("ca.crt").length]).to.deep.equal([2, 2]);
  });

  withTool("nginx", "the example mirror", () => {
    const statusOf = async (url: string) =>
      (await httpRequest(url, { maximumBytes: 1_000, milliseconds: 30_000 })).status;

    it("passes over validators that are behind the device", async () => {
      const behind = all.servers.slice(2);
      for (const server of behind) server.withholds = true;
      await publish();
      const mirror = await programs.mirror([...behind, first].map(({ plain }) => plain.port));
      expect(await statusOf(mirror + since())).to.equal(200);
    });

    it("keeps its whole list when it is cut off, but does not call a device's list the newest", async () => {
      // A mirror keeps only a list that is valid by this machine's clock.
      all.clock.step(Math.max(0, Math.ceil(Date.now() / 1000) - all.now));
      await publish();
      const mirror = await programs.mirror(first.plain.port);
      // The whole list is fetched first, so its max-age has ended when that of the changes has.
      for (const path of [CA_PATH.crl, since()]) expect(await statusOf(mirror + path)).to.equal(200);
      await first.plain.close();
      await eventually("the cache has expired", async () => (await statusOf(mirror + since())) === 502 || undefined);
      expect(await statusOf(mirror + CA_PATH.crl)).to.equal(200);
    });
  });
});
