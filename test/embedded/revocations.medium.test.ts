/** When a device of the C library asks for its standing and for the list, at a mesh that signs a head every ten minutes. */
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { proof } from "../../scripts/tooling/docs/vectors/device-objects.js";
import { DAY, FIRST, MESH, NOW, seed } from "../../scripts/tooling/docs/vectors/keys.js";
import { LISTED, listing, tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import { entriesHeaders } from "../../src/ca/core/listing-news.js";
import { PROFILES } from "../../src/ca/core/profiles/profile.js";
import { contentTag, splitList } from "../../src/ca/core/x509/list-changes.js";
import { meshAuthority, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { crlToSign } from "../../src/ca/core/x509/x509-crl.js";
import { withDriver } from "./driver.js";
import { LOST, type Request, SimulatedMesh, ok } from "./simulated-mesh.js";

const [MINUTE, HOUR] = [60, 3_600];
const [PROOF, LIST] = ["/v1/drl/proof/", "/crl/mesh.crl"];
/** The lifetimes of `mesh create` and of `up`: an outage budget of a day, six hours of lag, and the freshness limit. */
const [PRODUCTION, LOCAL] = [109_801, 108_044];
const HEAD_SECONDS = 10 * MINUTE;
/** Devices in another word of the list than the device under test. */
const [PEER, OTHER_PEER] = [600, 601];

describe("the checks of a small device", () => {
  withDriver((call) => {
    let mesh: SimulatedMesh;
    /** The urgent heads, with the devices that each lists. */
    let changes: { issued: number; revoked: number[] }[];
    /** Returns how many seconds an answer is behind. */
    let lagOf: (request: Request) => number;

    const count = (path: string) => mesh.requests.filter((one) => one.path.startsWith(path)).length;
    const change = (...revoked: number[]) => changes.push({ issued: mesh.now, revoked });
    const listDate = async () => (await call("notes")).numbers[2] as number;

    function headAt(time: number) {
      const { issued, revoked } = changes.findLast((one) => one.issued <= time) ?? { issued: 0, revoked: [] };
      return { issued: Math.max(issued, time - ((time - NOW + DAY) % HEAD_SECONDS)), revoked };
    }

    function listOf({ issued, revoked }: ReturnType<typeof headAt>): Uint8Array {
      const entries = revoked.map((index) => {
        return { serial: seed(`serial ${index}`).slice(0, 16).fill(64, 0, 1), revoked: NOW, reason: undefined };
      });
      const dates = { number: issued, base: undefined, thisUpdate: issued, nextUpdate: issued + mesh.headLifetime };
      const keys = { bls: FIRST.bls.publicKey, ed25519: FIRST.ed25519.publicKey };
      const tbs = crlToSign({ ...dates, entries }, meshAuthority({ meshId: MESH.meshId, keys }));
      return signedBySwarm(tbs, FIRST.ed25519.sign(tbs));
    }

    async function joined(profile: keyof typeof PROFILES, headLifetime = PRODUCTION): Promise<void> {
      [mesh, changes, lagOf] = [new SimulatedMesh(call), [], () => 0];
      Object.assign(mesh, { headLifetime, profile: PROFILES[profile] });
      mesh.relay = (request, honest) => {
        const lag = lagOf(request);
        if (lag === Infinity) return LOST;
        // The heads of `up` are ten seconds apart.
        const head = { ...headAt(mesh.now - lag), ...(headLifetime === LOCAL && { issued: mesh.now }) };
        if (request.path === LIST) return ok(listOf(head));
        return request.path.startsWith(PROOF) ? ok(proof({ ...head, expires: head.issued + headLifetime })) : honest();
      };
      await call("forget");
      await call("key", 65, seed("listed device"));
      await call("open", true, 6_144);
      await call("join", tokenWith(listing(LISTED.p256)));
      expect(await mesh.run(1)).to.equal("ok");
      mesh.requests.length = 0;
    }

    /** Changes the list, and expects the device to have a list with that change after some seconds. */
    async function expectLearnt(seconds: number, ...revoked: number[]): Promise<void> {
      const since = mesh.now;
      change(...revoked);
      expect(await mesh.run(seconds)).to.equal("ok");
      expect(await listDate()).to.be.at.least(since);
    }

    for (const profile of ["server", "peer"] as const) {
      it(`a small ${profile} has each changed list within four minutes, and fetches it once`, async () => {
        await joined(profile);
        for (let round = 0; round < 8; round++) {
          await mesh.run(1 + 97 * round);
          await expectLearnt(4 * MINUTE, PEER + round);
        }
        expect(count(LIST)).to.equal(8);
      });
    }

    it("a small server fetches an unchanged list only when the rest would not cover the outage budget", async () => {
      await joined("server");
      for (let elapsed = 0; elapsed < DAY; elapsed += HOUR / 2) {
        await mesh.run(HOUR / 2);
        expect((await listDate()) + PRODUCTION - mesh.now).to.be.at.least(DAY);
      }
      expect(count(LIST)).to.equal(4);
      expect(count(PROOF)).to.be.within(360, 380);
    });

    it("a small client checks about eight times a day, and fetches a changed list with its next check", async () => {
      await joined("client");
      await mesh.run(DAY);
      expect(count(PROOF)).to.equal(8);
      expect(count(LIST)).to.be.within(4, 8);
      await expectLearnt(3 * HOUR, PEER);
    });

    it("a small client checks like a server from the renewal that makes it one", async () => {
      await joined("client");
      mesh.profile = PROFILES.server;
      while (mesh.issued.size < 2) await mesh.run(MINUTE);
      await mesh.run(1);
      await expectLearnt(4 * MINUTE, PEER);
    });

    it("a small device of `up` checks every half minute, and fetches only a changed list", async () => {
      await joined("client", LOCAL);
      await mesh.run(5 * MINUTE);
      expect([count(PROOF), count(LIST)]).to.deep.equal([10, 0]);
      await expectLearnt(30, PEER);
    });

    it("a small server asks again within seconds if the list is signed later than its head", async () => {
      await joined("server");
      const since = mesh.now;
      change(PEER);
      lagOf = ({ path }) => (path === LIST && count(LIST) === 0 ? mesh.now - since + 1 : 0);
      while (count(LIST) === 0) await mesh.run(1);
      expect(await listDate()).to.be.below(since);
      await mesh.run(10);
      expect(await listDate()).to.equal(since);
    });

    it("a small server fetches ever more rarely a list that stays behind its head", async () => {
      await joined("server");
      const since = mesh.now;
      change(PEER);
      lagOf = ({ path }) => (path === LIST ? mesh.now - since + 1 : 0);
      await mesh.run(14 * MINUTE);
      expect(count(LIST)).to.be.within(5, 9);
    });

    it("one member that withholds a revocation delays a small server by one check", async () => {
      await joined("server");
      for (let round = 0; round < 12; round++) {
        await mesh.run(1 + 61 * round);
        const since = mesh.now;
        lagOf = ({ seat }) => (seat === 1 ? mesh.now - since + 1 : 0);
        await expectLearnt(8 * MINUTE + 30, PEER + round);
      }
    });

    it("a small server does not take a list that is later than its head for one of that head's root", async () => {
      await joined("server");
      change(PEER, OTHER_PEER);
      // A hold ends between the device's two requests, and begins again before its next check.
      lagOf = ({ path }) => {
        if (path === LIST && changes.length === 1) [(mesh.milliseconds += 1_000), change(OTHER_PEER)];
        return 0;
      };
      while (count(LIST) === 0) await mesh.run(10);
      await mesh.run(1);
      await expectLearnt(4 * MINUTE, PEER, OTHER_PEER);
    });

    it("a small server replaces the list of an outage with its next check after it", async () => {
      await joined("server");
      const since = mesh.now;
      lagOf = () => mesh.now - since;
      while (count(LIST) === 0) await mesh.run(HOUR / 2);
      await mesh.run(HOUR / 2);
      lagOf = () => 0;
      await mesh.run(4 * MINUTE);
      expect(await listDate()).to.be.above(mesh.now - HOUR);
    });

    it("a small server replaces its list from the future once the mesh has gone back after a jump", async () => {
      await joined("server");
      let jump = 2 * DAY;
      Object.defineProperty(mesh, "now", { get: () => NOW + jump + Math.floor(mesh.milliseconds / 1_000) });
      await mesh.run(10 * MINUTE);
      expect(await listDate()).to.be.above(NOW + DAY);
      jump = 0;
      await mesh.run(10 * MINUTE);
      expect(await listDate()).to.be.at.most(mesh.now);
    });

    it("a small server has a list with a single certificate within four minutes of its head, and fetches it once", async () => {
      await joined("server");
      const [since, usual] = [mesh.now + HEAD_SECONDS - 1, mesh.relay];
      mesh.relay = (request, honest) => {
        const { issued } = headAt(mesh.now);
        const list = listOf({ issued, revoked: issued < since ? [] : [PEER] });
        if (request.path === LIST) return ok(list);
        const headers = Object.entries(entriesHeaders(contentTag(splitList(list).entries, sha256)));
        return { ...usual(request, honest), headers: headers.map((one) => `${one.join(": ")}\r\n`).join("") };
      };
      await mesh.run(HEAD_SECONDS + 4 * MINUTE);
      expect(await listDate()).to.equal(since);
      await mesh.run(HOUR);
      expect(count(LIST)).to.equal(1);
    });

    it("a small server renews its list although it gets no proof", async () => {
      await joined("server");
      lagOf = ({ path }) => (path.startsWith(PROOF) ? Infinity : 0);
      await mesh.run(6 * HOUR);
      expect(await listDate()).to.be.above(mesh.now - HOUR);
    });
  });
});
