/** A validator fetches heads and CRLs from four members, which answer through their real routes. */
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";

import { expect } from "chai";

import { FakeClock } from "../../../../src/base/runtime/clock.js";
import type { DataFolder } from "../../../../src/base/runtime/data-folder.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import { drlHeadToSign } from "../../../../src/ca/core/drl.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { revocationRoutes } from "../../../../src/ca/node/public-routes.js";
import { meshLists } from "../../../../src/ca/node/revocation/followed-lists.js";
import { Following } from "../../../../src/ca/node/revocation/follower.js";
import { HeadStore } from "../../../../src/ca/node/revocation/head-store.js";
import { X509Files } from "../../../../src/ca/node/revocation/x509-files.js";
import { TWIN_PATH, crlTwinPath } from "../../../../src/issuer/core/twin-api.js";
import { followedTwins } from "../../../../src/issuer/node/twins/followed-twins.js";
import { ListFiles } from "../../../../src/issuer/node/twins/list-files.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { crlTwinOf, madeTwins } from "../../../issuer/core/made-twins.js";
import { NOW, checks, externalAad, groupSign, meshId, revocations, seed, trust } from "../../core/fixtures.js";

const LISTS = [CA_PATH.crl, CA_PATH.deltaCrl, crlTwinPath(1), crlTwinPath(1, true), TWIN_PATH.allLists];
const projection = { genesis: { parameters: { tickSeconds: 1n, headSeconds: 1n } }, listDiffers: () => true } as never;
const unsigned = (list: Uint8Array): Uint8Array => Uint8Array.from(list).fill(0, -64);

describe("the lists that a validator serves", () => {
  type Validator = Awaited<ReturnType<typeof start>>;
  let made: Awaited<ReturnType<typeof madeTwins>>, clock: FakeClock, following: Following;
  let own: Validator, member: Validator, asked: string[];
  /** Returns undefined for a member that hangs. */
  let answer: (seat: number, url: string) => Promise<Uint8Array> | undefined;
  /** Whether the validator waits only for the clock. */
  let isResting: boolean;
  const chain = { current: () => made.chain };

  async function start(path: string) {
    const files = await X509Files.open({ file: (name: string) => join(path, name) } as DataFolder);
    const heads = await HeadStore.open(join(path, "head"), projection);
    const twins = await ListFiles.open(join(path, "twins"), chain, clock);
    const routes = [...revocationRoutes({ files, heads, roots: {} } as never, clock), ...twins.routes];
    async function get(url: string): Promise<Uint8Array> {
      const [wanted = "", search] = url.split("?");
      const route = routes.find((one) => one.path === wanted) ?? routes.at(-1);
      const parameters = { name: wanted.slice(TWIN_PATH.list.length) };
      const request = { parameters, query: new Map(new URLSearchParams(search)) };
      return Uint8Array.from((await route?.handle(request as never))?.body ?? []);
    }
    return { path, files, heads, twins, get, served: () => Promise.all([CA_PATH.drlHead, ...LISTS].map(get)) };
  }

  async function sign(number: number, { heads, files, twins } = member): Promise<void> {
    const head = { number, root: seed("root"), words: 1, issued: NOW + number, expires: NOW + 900, blockNumber: 1 };
    const by = (algorithm: Parameters<typeof groupSign>[0]) =>
      groupSign(algorithm, drlHeadToSign(algorithm, head, trust));
    await heads.put({ head, bls: by(COSE_ALG.bls), ed25519: by(COSE_ALG.eddsa) }, trust, checks);
    const entries = [{ serial: seed(`${number}`).slice(0, 16), revoked: NOW, reason: undefined }];
    for (const isDelta of [false, true]) {
      const list = made.list({ number, thisUpdate: head.issued, entries, base: isDelta ? 1 : undefined });
      await files.put(isDelta ? "deltaCrl" : "crl", list);
      await twins.put({ issuer: 1, isDelta }, crlTwinOf(list, made.older));
    }
  }

  function follow(isInOffice = true): void {
    const get = (seat: number, url: string): Promise<Uint8Array> => {
      asked.push(url);
      const body = answer(seat, url);
      isResting = body === undefined;
      return body ?? new Promise(() => undefined);
    };
    const sleep = (milliseconds: number, signal: AbortSignal): Promise<void> => {
      isResting ||= milliseconds === 2_000;
      return clock.sleep(milliseconds, signal);
    };
    following = new Following({
      context: { meshId, separators: { anchor: externalAad, revocations } },
      projection,
      committee: { generation: 1, keys: trust.keys },
      heads: own.heads,
      lists: [meshLists(own.files, () => undefined), followedTwins(own.twins, chain)],
      isInOffice,
      peers: { seats: [1, 2, 3, 4], get, close: () => undefined },
      clock: { now: () => clock.now(), steady: () => clock.steady(), sleep },
      start: NOW,
      checks,
      log: silentLogger,
    } as never);
    void following.run();
  }

  async function pass(seconds: number): Promise<void> {
    const isBusy = (): boolean => !isResting;
    for (let i = 0; i <= seconds; i++) {
      if (i > 0) await clock.advance(1_000);
      while (isBusy()) await setImmediate();
    }
  }

  before(async () => (made = await madeTwins(NOW)));
  beforeEach(async () => {
    [clock, asked, answer] = [new FakeClock(1_000 * NOW), [], (_, url) => member.get(url)];
    [own, member] = [await start(await scratchFolder()), await start(await scratchFolder())];
    await sign(7);
  });
  afterEach(() => following.close());
  after(removeScratchFolders);

  it("follows the members' head and CRLs of both issuers by their changes, without any block", async () => {
    follow();
    await pass(0);
    expect(await own.served()).to.deep.equal(await member.served());
    await sign(8);
    asked = [];
    await pass(10);
    expect(await own.served()).to.deep.equal(await member.served());
    expect(asked).not.to.include(CA_PATH.crl).and.not.to.include(crlTwinPath(1));
    asked = [];
    await pass(30);
    expect(asked.filter((url) => url !== crlTwinPath(2))).to.deep.equal(Array(3).fill(CA_PATH.drlHead));
  });

  it("asks for no delta CRL before the seventh scheduled head, which has the first", async () => {
    member = await start(await scratchFolder());
    await sign(6);
    follow();
    await pass(30);
    expect(asked).to.include.members([CA_PATH.crl, crlTwinPath(1)]);
    expect(asked.filter((url) => url.includes("delta"))).to.deep.equal([]);
    await sign(7);
    await pass(10);
    expect(await own.served()).to.deep.equal(await member.served());
  });

  it("has a revocation within seconds at a validator without a seat", async () => {
    follow(false);
    await pass(73);
    for (const number of [1, 2]) following.advance({ number, timestamp: NOW } as never);
    for (const number of [8, 9]) {
      await sign(number);
      await pass(2);
      expect(await own.served()).to.deep.equal(await member.served());
    }
  });

  it("has the newest lists within a minute although one member hangs and two serve older ones", async () => {
    const behind = await start(await scratchFolder());
    await sign(6, behind);
    answer = (seat, url) => (seat === 1 ? undefined : (seat === 4 ? member : behind).get(url));
    follow();
    await pass(60);
    expect(await own.served()).to.deep.equal(await member.served());
  });

  it("takes no CRL that is forged, numbered ahead of the time, of the other kind or of another issuer", async () => {
    await sign(6, own);
    const before = await Promise.all(LISTS.map(own.get));
    follow();
    const delta = made.list({ base: 1 });
    for (const list of [
      unsigned(made.list()),
      made.list({ number: 1e9 }),
      crlTwinOf(made.list({ number: 1e9 }), made.older),
      delta,
      crlTwinOf(delta, made.older),
      crlTwinOf(made.list(), made.newer),
    ]) {
      answer = async (_, url) => (url.includes("since") ? list : member.get(url));
      await pass(10);
      expect(await Promise.all(LISTS.map(own.get))).to.deep.equal(before);
    }
  });

  it("replaces a CRL of earlier group keys whatever its number", async () => {
    await own.files.put("crl", unsigned(made.list({ number: 1e9 })));
    follow();
    await pass(0);
    expect(await own.served()).to.deep.equal(await member.served());
  });

  it("keeps the last CRLs across a restart while it is cut off, and refuses them once they have expired", async () => {
    follow();
    await pass(0);
    following.close();
    [own, answer] = [await start(own.path), () => Promise.reject(new Error("cut off"))];
    follow();
    await pass(899);
    expect(await own.served()).to.deep.equal(await member.served());
    await pass(1);
    for (const path of LISTS) expect(await codeOf(own.get(path)), path).to.equal("head-stale");
  });
});
