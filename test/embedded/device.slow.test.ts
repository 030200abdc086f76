/** The C library's public interface, against a simulated mesh and a relay that drops, repeats and alters messages. */
import { expect } from "chai";

import {
  DAY,
  FIRST,
  MESH,
  NOW,
  SECOND,
  THIRD,
  altered,
  p256Signer,
  seed,
} from "../../scripts/tooling/docs/vectors/keys.js";
import { withHighS } from "../../scripts/tooling/docs/vectors/signatures.js";
import { LISTED, listing, tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import {
  CROSS_1,
  CROSS_2,
  CROSS_ENDS,
  FOUNDED,
  MEMBERS,
  RECOVERED,
  ROOT,
  bundle,
  committee,
  committeeAt,
  cross,
  history,
  member,
  renewal,
  replacement,
  root,
  succession,
} from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { edited } from "../../scripts/tooling/docs/vectors/x509-objects.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../src/base/encoding/cbor.js";
import { extension } from "../../src/base/encoding/x509/x509.js";
import { decodeCertificate } from "../../src/ca/core/certificate.js";
import { decodeRequest } from "../../src/ca/core/request.js";
import { decodeDeviceCertificate } from "../../src/ca/core/x509/x509-leaf.js";
import { type Driver, withDriver } from "./driver.js";
import { LOST, type Response, SimulatedMesh, ok, refusal } from "./simulated-mesh.js";

const HOUR = 3_600;
const [GOOD, REVOKED_OR_HELD] = [1, 2];
const [BY_CODE, BY_KEY] = [tokenWith(), tokenWith(listing(LISTED.p256))];
/** The size that swarmkeep.h names for a usual token. */
const WORK_BYTES = 6_144;
const [CERTIFICATE, BUNDLE] = ["/v1/certificate", "/v1/bundle"];

describe("a device of the C library", () => {
  withDriver((call) => {
    let mesh: SimulatedMesh;

    const restart = async () => expect((await call("open", true, WORK_BYTES)).code).to.equal("accepted");
    const join = async (token: string) => (await call("join", token)).code;
    const writes = async () => (await call("storage")).numbers[0] as number;
    const results = (path: string) => mesh.requests.filter((one) => one.path.startsWith(path)).map((one) => one.result);
    const replacing = (path: string, response: Response) => {
      mesh.relay = (request, honest) => (request.path.startsWith(path) ? response : honest());
    };

    async function identity() {
      const { numbers, values } = await call("identity");
      const [generation, standing, , count = 0] = numbers;
      const [leaf, ...above] = values.slice(4, 4 + count).map((one) => Uint8Array.from(one));
      const anchors = values.slice(4 + count).map((one) => Uint8Array.from(one));
      return { generation, standing, leaf: leaf && decodeDeviceCertificate(leaf), above, anchors };
    }

    /** Returns the port's costly calls since the last time. */
    async function costs() {
      const [bls = 0, p256 = 0, ed25519 = 0, sign = 0, publicKey = 0] = (await call("costs")).numbers;
      return { bls, p256, ed25519, sign, publicKey };
    }

    async function notes() {
      const { numbers, values } = await call("notes");
      return { isEnrolled: numbers[0] === 1, expectsTwins: numbers[1] === 1, list: numbers[2], entries: values[3] };
    }

    /** Lets a head pass, and makes the device fetch a bundle with that head's committee list. */
    async function offer(parts: Parameters<typeof bundle>[0] = {}): Promise<string> {
      mesh.milliseconds += 10_000;
      mesh.bundle = bundle({ list: committeeAt(mesh.keys, mesh.now), ...parts });
      await restart();
      return mesh.run();
    }

    async function blank(driver: Driver = call): Promise<void> {
      mesh = new SimulatedMesh(driver);
      await call("forget");
      await call("key", 65, seed("listed device"));
      await restart();
    }

    async function joined(token = BY_CODE): Promise<void> {
      expect(await join(token)).to.equal("accepted");
      expect(await mesh.run()).to.equal("ok");
    }

    function rekey(crosses = [CROSS_1, CROSS_2]): void {
      const [since, list] = [mesh.now, committeeAt(SECOND, mesh.now)];
      Object.assign(mesh, { keys: SECOND, cross: crosses.at(-1), former: { keys: FIRST, since } });
      mesh.bundle = bundle({ crosses, list, successions: [succession(FIRST, SECOND, since)] });
    }

    beforeEach(() => blank());

    it("joins by a code, and erases it from both slots", async () => {
      const hasCode = async () => Buffer.concat((await call("storage")).values).includes("260.7k2m9");
      await join(BY_CODE);
      expect(await hasCode()).to.equal(true);
      expect(await mesh.run()).to.equal("ok");
      expect(await identity()).to.deep.include({ standing: GOOD, above: [CROSS_1], anchors: [mesh.authority] });
      expect(await hasCode()).to.equal(false);
    });

    it("takes its token again without a write, and refuses another device's or another key's", async () => {
      expect(await join(tokenWith(listing(LISTED.ed25519)))).to.equal("wrong-key");
      await joined();
      const before = await writes();
      expect([await join(BY_CODE), await join(tokenWith({ index: 259 }))]).to.deep.equal(["accepted", "token-foreign"]);
      await restart();
      expect(await mesh.run()).to.equal("ok");
      expect(await writes()).to.equal(before);
    });

    it("survives a power cut in each write of a join, and uses one serial", async () => {
      await joined();
      const count = await writes();
      for (let cut = 1; cut <= count; cut++) {
        await blank();
        await call("cut", cut, 150 + 100 * cut);
        await join(BY_CODE);
        if (cut > 1) await mesh.run();
        expect(await writes()).to.be.at.least(cut);
        await call("cut", 1_000, 0);
        await restart();
        await joined();
        expect((await identity()).leaf, `write ${cut}`).not.to.equal(undefined);
        expect(mesh.issued.size).to.equal(1);
      }
    });

    it("renews for three days with at most three writes a day, although each head has a newer committee list", async () => {
      await joined();
      const before = await writes();
      mesh.relay = (request, honest) => {
        mesh.bundle = bundle({ list: committeeAt(FIRST, mesh.now) });
        return { ...honest(), headers: request.seat === 1 ? "Swarmkeep-Roots: 7\r\nswarmkeep-company: 9\r\n" : "" };
      };
      for (let day = 0; day < 3; day++) expect(await mesh.run(DAY)).to.equal("ok");
      expect(mesh.issued.size).to.be.within(5, 6);
      expect((await identity()).leaf?.expires).to.be.above(mesh.now + 8 * HOUR - 1);
      expect((await writes()) - before).to.be.at.most(9);
    });

    it("joins with one serial although every first answer is lost and every second altered", async () => {
      const counts = new Map<string, number>();
      mesh.relay = ({ path }, honest) => {
        const [response, count] = [honest(), counts.get(path) ?? 0];
        counts.set(path, count + 1);
        if (count % 4 === 0) return LOST;
        const at = response.body.length >> 1;
        return count === 1 ? ok(response.body.with(at, (response.body[at] as number) ^ 1)) : response;
      };
      await join(BY_CODE);
      expect(await mesh.run(60)).to.equal("ok");
      expect(await identity()).to.deep.include({ standing: GOOD, above: [CROSS_1], anchors: [mesh.authority] });
      expect(mesh.issued.size).to.equal(1);
    });

    it("follows a re-key through a relay that cuts or changes three of four answers", async () => {
      let count = 0;
      mesh.headers = "swarmkeep-company: 1\r\n";
      mesh.relay = (_, honest) => {
        const [response, random] = [honest(), Buffer.from(seed(`fault ${count++}`))];
        const [{ body }, kind] = [response, random.readUInt8(0) % 4];
        const at = random.readUInt16BE(1) % body.length;
        if (kind === 0) return response;
        return { ...response, body: kind === 1 ? body.subarray(0, at) : body.with(at, random.readUInt8(3)) };
      };
      await join(BY_CODE);
      await mesh.run(12 * HOUR);
      rekey();
      await mesh.run(12 * HOUR);
      expect(await identity()).to.deep.include({ above: [CROSS_2], anchors: [mesh.authority, mesh.link] });
      expect(mesh.issued.size).to.equal(2);
    });

    it("gets no time from fewer than t members", async () => {
      mesh.relay = ({ path, seat }, honest) => (path === "/v1/time" && seat > 2 ? LOST : honest());
      await join(BY_KEY);
      expect(await mesh.run(60)).to.equal("no-time");
      expect(results(CERTIFICATE)).to.deep.equal([]);
    });

    it("stores nothing for forged refusals, and never has two requests for a serial valid at once", async () => {
      const codes = ["code-used", "revoked", "serial-spent", "grace-over", "clock-skew", "not-in-office"];
      replacing(CERTIFICATE, refusal("wrong-code"));
      await join(BY_CODE);
      expect(await mesh.run()).to.equal("refused wrong-code");
      const before = await writes();
      for (const code of codes) {
        replacing(CERTIFICATE, refusal(code));
        await mesh.run(200);
      }
      expect(await writes()).to.equal(before);
      const sent = mesh.requests.filter(({ path }) => path === CERTIFICATE).map(({ body }) => decodeRequest(body));
      const starts = [...new Set(sent.map(({ request }) => request.notBefore))];
      expect(starts.length).to.be.above(1);
      expect(starts.every((start, i) => start - (starts[i - 1] ?? 0) > 120)).to.equal(true);
      expect(sent.every(({ request }) => request.k === 0)).to.equal(true);
    });

    it("takes the next serial only after f + 1 members have signed that one is spent", async () => {
      let witnesses = 1;
      mesh.relay = (request, honest) => {
        if (request.path !== CERTIFICATE || decodeRequest(request.body).request.k > 0) return honest();
        return request.seat <= witnesses ? mesh.spent(request) : mesh.spent({ ...request, seat: 1 });
      };
      await join(BY_KEY);
      expect(await mesh.run(30)).to.equal("refused serial-spent");
      witnesses = 2;
      expect(await mesh.run(300)).to.equal("ok");
      expect([...mesh.issued.keys()].map((serial) => serial.split("/")[1])).to.deep.equal(["1"]);
    });

    it("takes neither a replayed answer nor one without the X.509 form", async () => {
      let first = LOST;
      mesh.relay = ({ path }, honest) => (path === CERTIFICATE ? (first = honest()) : honest());
      await joined();
      replacing(CERTIFICATE, first);
      expect(await mesh.run(17 * HOUR)).to.equal("wrong-certificate");
      await blank();
      const items = decodeCbor(first.body, "answer") as CborValue[];
      replacing(CERTIFICATE, ok(encodeCbor(items.with(3, null))));
      await join(BY_CODE);
      expect(await mesh.run()).to.equal("wrong-certificate");
    });

    it("follows a re-key, and has the link only during the handover, also after a restart", async () => {
      await joined();
      rekey();
      expect(await mesh.run(3 * HOUR)).to.equal("ok");
      const during = await identity();
      expect(during).to.deep.include({ generation: 2, above: [CROSS_2], anchors: [mesh.authority, mesh.link] });
      expect(during.leaf?.generation).to.equal(2);
      await mesh.run(21 * HOUR + 1);
      await restart();
      expect((await identity()).anchors).to.deep.equal([mesh.authority]);
    });

    it("trusts no peer once its only CA certificate has retired keys", async () => {
      await joined();
      const before = mesh.authority;
      rekey([CROSS_1]);
      replacing(CERTIFICATE, refusal("keys-not-certified"));
      await mesh.run(3 * HOUR);
      expect(await identity()).to.deep.include({ generation: 2, above: [CROSS_1], anchors: [before] });
      await mesh.run(21 * HOUR + 1);
      const { anchors, leaf } = await identity();
      expect(anchors).to.deep.equal([leaf?.x509.encoded]);
    });

    for (const hasRestarted of [true, false]) {
      it(`joins again by its listed key after it has been ${hasRestarted ? "off" : "asleep"} during a re-key and the day after it`, async () => {
        await joined(BY_KEY);
        rekey();
        mesh.milliseconds += 2_000 * DAY;
        mesh.relay = ({ path, body }, honest) =>
          path === CERTIFICATE && decodeRequest(body).request.kind === 2 ? refusal("generation-old") : honest();
        if (hasRestarted) await restart();
        expect(await mesh.run()).to.equal("ok");
        const { leaf, ...rest } = await identity();
        expect(leaf?.generation).to.equal(2);
        expect(rest).to.deep.include({ standing: GOOD, above: [CROSS_2], anchors: [mesh.authority] });
      });
    }

    for (const hasRestarted of [true, false]) {
      it(`a device that joined by a code renews after it has been ${hasRestarted ? "off" : "asleep"} for months and two re-keys`, async () => {
        await joined();
        const successions = [succession(FIRST, SECOND, mesh.now + DAY), succession(SECOND, THIRD, mesh.now + 50 * DAY)];
        mesh.milliseconds += 100_000 * DAY;
        Object.assign(mesh, { keys: THIRD, cross: cross(ROOT, THIRD) });
        mesh.bundle = bundle({ crosses: [CROSS_1, mesh.cross], list: committeeAt(THIRD, mesh.now), successions });
        if (hasRestarted) await restart();
        expect(await mesh.run(60)).to.equal("ok");
        const { request } = decodeRequest(mesh.requests.findLast(({ path }) => path === CERTIFICATE)!.body);
        expect("certificate" in request && decodeCertificate(request.certificate).generation).to.equal(1);
        const { leaf, ...rest } = await identity();
        expect(leaf?.generation).to.equal(3);
        expect(rest).to.deep.include({ standing: GOOD, above: [mesh.cross], anchors: [mesh.authority] });
      });
    }

    it("takes recovered keys only with a new token", async () => {
      await joined();
      Object.assign(mesh, { keys: SECOND, cross: CROSS_2, bundle: RECOVERED });
      expect(await mesh.run(3 * HOUR)).to.equal("wrong-mesh");
      await joined(tokenWith({ generation: 2, keys: [SECOND.bls.publicKey, SECOND.ed25519.publicKey] }));
      expect(await identity()).to.deep.include({ generation: 2, above: [CROSS_2], anchors: [mesh.authority] });
    });

    it("follows a replacement of the root without a renewal", async () => {
      await joined();
      const next = root(p256Signer("second root"));
      mesh.cross = cross(next, FIRST);
      mesh.bundle = bundle({ crosses: [mesh.cross], history: history(FIRST, [replacement(1, ROOT, next)]) });
      mesh.headers = "swarmkeep-roots: 2\r\n";
      expect(await mesh.run(3 * HOUR)).to.equal("ok");
      expect(await identity()).to.deep.include({ above: [mesh.cross], anchors: [mesh.authority] });
      expect(mesh.issued.size).to.equal(1);
    });

    it("keeps its chain against a root thief's cross-certificate", async () => {
      await joined();
      expect(await offer({ crosses: [cross(ROOT, FIRST, { notAfter: CROSS_ENDS + DAY })] })).to.equal("wrong-mesh");
      expect(await identity()).to.deep.include({ above: [CROSS_1], anchors: [mesh.authority] });
    });

    it("takes no earlier cross-certificate back, and spends no write on it", async () => {
      await joined();
      const later = (mesh.cross = cross(ROOT, FIRST, { notBefore: FOUNDED + DAY + 1 }));
      expect(await offer({ crosses: [later] })).to.equal("ok");
      const [kept, before] = [{ above: [later], anchors: [mesh.authority] }, await writes()];
      for (const earlier of [CROSS_1, cross(ROOT, FIRST, { notBefore: FOUNDED + 2 * DAY, notAfter: CROSS_ENDS - 1 })]) {
        mesh.cross = earlier;
        expect(await offer({ crosses: [earlier] })).to.equal("root-old");
      }
      expect(await writes()).to.equal(before);
      // Other members make the bundle worth writing, but the pair stays.
      const list = committee(FIRST, { tick: 5_000, members: MEMBERS.map((row) => row.with(4, "grp:new")) });
      mesh.cross = CROSS_1;
      expect(await offer({ list })).to.equal("root-old");
      expect(await identity()).to.deep.include(kept);
    });

    it("spends no write on its cross-certificate with a negated signature, and replaces such a one", async () => {
      const negated = edited(CROSS_1, altered(ROOT.key, withHighS), {});
      mesh.bundle = bundle({ crosses: [negated] });
      await join(BY_KEY);
      expect(await mesh.run()).to.equal("wrong-mesh");
      expect(await offer()).to.equal("ok");
      const before = await writes();
      expect([await offer({ crosses: [negated] }), await offer()]).to.deep.equal(["ok", "ok"]);
      expect([await writes(), (await identity()).above]).to.deep.equal([before, [CROSS_1]]);
    });

    it("gives no chain for new keys until the mesh has confirmed their cross-certificate", async () => {
      await joined();
      rekey();
      replacing("/x509/mesh.crt", LOST);
      await mesh.run(17 * HOUR);
      expect(mesh.issued.size).to.equal(2);
      expect(await identity()).to.deep.include({ leaf: undefined, above: [] });
      mesh.relay = (_, honest) => honest();
      await mesh.run(HOUR);
      expect((await identity()).above).to.deep.equal([CROSS_2]);
    });

    for (const [problem, dates] of [
      ["expired", { notAfter: NOW - 1 }],
      ["not-yet-valid", { notBefore: NOW + HOUR }],
    ] as const) {
      it(`requests no certificate under a bundle that is ${problem}`, async () => {
        mesh.cross = cross(ROOT, FIRST, dates);
        mesh.bundle = bundle({ crosses: [mesh.cross] });
        await join(BY_KEY);
        expect(await mesh.run(10)).to.equal(problem);
        expect(results(CERTIFICATE)).to.deep.equal([]);
      });
    }

    it("replaces a padded bundle that leaves no room for its certificates", async () => {
      const earlier = Array.from({ length: 8 }, (_, generation) => cross(ROOT, { ...FIRST, generation }));
      const keys = { ...FIRST, generation: earlier.length };
      Object.assign(mesh, { keys, cross: cross(ROOT, keys) });
      mesh.bundle = bundle({ crosses: [...earlier.slice(1), mesh.cross], list: committee(keys) });
      await join(tokenWith({ generation: keys.generation }));
      expect(await mesh.run()).to.equal("no-room");
      expect(results(CERTIFICATE)).to.include("no-room");
      mesh.bundle = bundle({ crosses: [mesh.cross], list: committeeAt(keys, mesh.now) });
      expect(await mesh.run(60)).to.equal("ok");
      expect((await identity()).above).to.deep.equal([mesh.cross]);
    });

    it("erases its code also when a forged refusal has turned the join into a renewal", async () => {
      await joined(BY_KEY);
      expect(await join(BY_CODE)).to.equal("accepted");
      expect((await notes()).isEnrolled).to.equal(false);
      mesh.relay = ({ path, body }, honest) =>
        path === CERTIFICATE && decodeRequest(body).request.kind === 1 ? refusal("code-used") : honest();
      expect(await mesh.run()).to.equal("ok");
      expect((await notes()).isEnrolled).to.equal(true);
      expect(Buffer.concat((await call("storage")).values).includes("260.7k2m9")).to.equal(false);
    });

    it("renews only twice more after a grant's end has cut its certificate short", async () => {
      mesh.grantEnds = mesh.now + 8 * HOUR;
      await joined();
      expect(await mesh.run(8 * HOUR - 1)).to.equal("ok");
      expect(mesh.issued.size).to.equal(3);
      expect((await identity()).leaf?.expires).to.be.above(mesh.grantEnds);
    });

    it("reports the refusal of most validators, and the status of an answer without a code", async () => {
      for (const liar of [1, 2, 3, 4]) {
        await blank();
        mesh.relay = ({ path, seat }, honest) =>
          path === CERTIFICATE ? refusal(seat === liar ? "code-used" : "overloaded") : honest();
        await join(BY_CODE);
        expect(await mesh.run()).to.equal("refused overloaded");
        const host = String((await call("next", mesh.milliseconds)).values[2]);
        expect(host).to.match(new RegExp(`^validator-[^${liar}]`));
      }
      replacing(CERTIFICATE, { status: 502, body: Buffer.from("<html>") });
      expect(await mesh.run(10)).to.equal("refused http-502");
    });

    it("a device asks all members for its certificate before it follows a hint", async () => {
      replacing(CERTIFICATE, { ...refusal("clock-skew"), headers: "swarmkeep-roots: 9\r\n" });
      await join(BY_KEY);
      await mesh.run();
      const paths = mesh.requests.map(({ path }) => path.replace(/\?.*/, ""));
      const first = paths.indexOf(CERTIFICATE);
      expect(paths.slice(first, first + 5)).to.deep.equal([...Array<string>(4).fill(CERTIFICATE), BUNDLE]);
    });

    it("a member that moves the counter is asked first for the next serial no more often than others", async () => {
      const SERIALS = 40;
      const firsts = new Map<number, number>();
      let last = 0;
      let repeats = 0;
      mesh.relay = (request, honest) => {
        if (request.path !== CERTIFICATE) return honest();
        const { k } = decodeRequest(request.body).request;
        if (!firsts.has(k)) {
          firsts.set(k, request.seat);
          if (request.seat === last) repeats++;
        }
        last = request.seat;
        return k < SERIALS ? mesh.spent(request) : honest();
      };
      await joined(BY_KEY);
      expect(new Set(firsts.values()).size).to.equal(4);
      expect(repeats).to.be.within(1, SERIALS / 2);
    });

    for (const seats of [4, 7]) {
      it(`a device begins each check of its standing and its list at the next of ${seats} members, whatever they answer`, async () => {
        const members = Array.from({ length: seats }, (_, i) => member(i + 1));
        mesh.bundle = bundle({ list: committee(FIRST, { members }) });
        mesh.relay = (request, honest) => {
          if (request.seat !== 2) return honest();
          const isHead = request.path.startsWith("/v1/drl/") || request.path.startsWith("/crl/");
          return { ...(isHead ? honest() : refusal("clock-skew")), headers: "swarmkeep-roots: 9\r\n" };
        };
        await joined();
        await mesh.run(DAY);
        for (const route of ["/v1/drl/proof/", "/crl/"]) {
          const asked = mesh.requests.filter(({ path }) => path.startsWith(route)).map(({ seat }) => seat);
          expect(asked.length).to.be.above(1);
          expect(asked).to.deep.equal(asked.map((_, i) => (((asked[0] as number) - 1 + i) % seats) + 1));
        }
      });
    }

    it("a member's hints do not keep a device awake", async () => {
      // Two of four, so that each round for the bundle or the time meets one of them.
      mesh.relay = ({ path, seat }, honest) => {
        const isRefused = path.startsWith(BUNDLE) && seat % 2 === 0;
        return { ...(isRefused ? refusal("clock-skew") : honest()), headers: "swarmkeep-roots: 9\r\n" };
      };
      await call("open", false, WORK_BYTES);
      await joined();
      await mesh.run(HOUR);
      mesh.requests.length = 0;
      await mesh.run(HOUR);
      expect(mesh.requests).to.deep.equal([]);
    });

    it("a device fetches the bundle when all its members refuse the time", async () => {
      await joined();
      const members = [5, 6, 7, 8].map(member);
      mesh.relay = ({ path, seat }, honest) => {
        if (path !== "/v1/time" || seat > 4) return honest();
        mesh.bundle = bundle({ list: committee(FIRST, { tick: 1_500, members }) });
        return refusal("not-in-office");
      };
      await restart();
      expect(await mesh.run(60)).to.equal("ok");
    });

    it("a member that is down delays only one request of a join", async () => {
      for (const down of [1, 2, 3, 4]) {
        await blank();
        mesh.relay = ({ seat }, honest) => (seat === down ? LOST : honest());
        await joined();
        const afterBundle = mesh.requests.filter(({ path }) => !path.startsWith(BUNDLE));
        expect(afterBundle.filter(({ seat }) => seat === down).length).to.be.at.most(1);
      }
    });

    it("a device waits as long as f + 1 members tell it, and no single member sets or ends that wait", async () => {
      for (const [usual, odd] of [
        [0, 300],
        [200, 0],
        [200, 300],
      ] as const) {
        for (const liar of [1, 2, 3, 4]) {
          await blank();
          mesh.relay = ({ path, seat }, honest) => {
            const headers = `Retry-After: ${seat === liar ? odd : usual}\r\n`;
            return path === CERTIFICATE ? { ...refusal("overloaded"), headers } : honest();
          };
          await join(BY_KEY);
          await mesh.run(usual + 1);
          expect(results(CERTIFICATE).length).to.equal(4);
          await mesh.run(3);
          expect(results(CERTIFICATE).length).to.equal(8);
        }
      }
    });

    it("a device ends its round with the start time, and fetches the bundle if the members were silent", async () => {
      mesh.bundle = bundle({ list: committee(FIRST, { members: [1, 2, 3, 4, 5, 6, 7].map(member) }) });
      mesh.relay = ({ path, timeout = 0 }, honest) => {
        if (path !== CERTIFICATE) return honest();
        mesh.milliseconds += timeout;
        return LOST;
      };
      await join(BY_KEY);
      expect(await mesh.run()).to.equal("unreachable");
      expect([results(CERTIFICATE).length, results(BUNDLE).length]).to.deep.equal([4, 1 + 3]);
    });

    it("reports that its fleet expects twins", async () => {
      await joined();
      expect((await notes()).expectsTwins).to.equal(false);
      mesh.issuer = "p256";
      await mesh.run(17 * HOUR);
      expect((await notes()).expectsTwins).to.equal(true);
    });

    it("waits 20 s for the time, and 30 s for a bundle", async () => {
      await joined();
      const timeouts = [BUNDLE, "/v1/time"].map((route) => mesh.requests.find(({ path }) => path.startsWith(route)));
      expect(timeouts.map((request) => request?.timeout)).to.deep.equal([30_000, 20_000]);
    });

    it("does not open with another key, and tells a failing port from a damaged state", async () => {
      await joined();
      await call("starve", true);
      const starved = await call("open", true, WORK_BYTES);
      await call("starve", false);
      expect(starved.code).to.equal("port-failed");
      await call("key", 65, seed("another device"));
      expect((await call("open", true, WORK_BYTES)).code).to.equal("wrong-key");
    });

    it("a device asks no further validator after a failed write, and renews once it can write", async () => {
      await joined();
      await call("cut", 0, 0);
      mesh.milliseconds += 20 * HOUR * 1000;
      mesh.requests.length = 0;
      expect(await mesh.run()).to.equal("storage-failed");
      const paths = mesh.requests.map(({ path }) => path);
      expect(paths.filter((path) => path === "/v1/certificate")).to.have.length(1);
      expect(paths.slice(paths.indexOf("/v1/certificate")).join()).not.to.contain(BUNDLE);
      await call("cut", 1_000, 0);
      expect([await mesh.run(10), mesh.issued.size]).to.deep.equal(["ok", 2]);
    });

    it("learns of its revocation and of new entries while it cannot write, and stores them later", async () => {
      await joined();
      const before = await notes();
      await mesh.run(3 * HOUR);
      expect((await notes()).entries).to.deep.equal(before.entries);
      await call("cut", 0, 0);
      mesh.isListed = true;
      expect(await mesh.run(3 * HOUR)).to.equal("storage-failed");
      expect((await identity()).standing).to.equal(REVOKED_OR_HELD);
      expect((await notes()).entries).not.to.deep.equal(before.entries);
      await call("cut", 1_000, 0);
      expect(await mesh.run(3 * HOUR)).to.equal("ok");
      await restart();
      expect((await identity()).standing).to.equal(REVOKED_OR_HELD);
    });

    it("verifies at most one BLS signature or two others in a call, and no signature of a bundle twice", async () => {
      const all: Awaited<ReturnType<typeof costs>>[] = [];
      await costs();
      await blank(async (...args) => {
        const result = await call(...args);
        all.push(await costs());
        return result;
      });
      const next = root(p256Signer("second root"));
      const parts = {
        crosses: [cross(next, FIRST), (mesh.cross = cross(next, THIRD))],
        successions: [succession(FIRST, SECOND), succession(SECOND, THIRD)],
        history: history(THIRD, [replacement(1, ROOT, next)]),
      };
      Object.assign(mesh, { keys: THIRD, bundle: bundle({ ...parts, list: committee(THIRD) }) });
      await joined(BY_KEY);
      const total = (kind: "bls" | "p256") => all.reduce((sum, one) => sum + one[kind], 0);
      // Two successions, the committee list and three times; two roots, their step and two cross-certificates.
      expect([total("bls"), total("p256")]).to.deep.equal([6, 5]);
      expect(all.filter(({ bls, p256, ed25519 }) => 2 * bls + p256 + ed25519 > 2)).to.deep.equal([]);
      all.length = 0;
      const members = MEMBERS.map((row) => row.with(4, "grp:new"));
      expect(await offer({ ...parts, list: committee(THIRD, { tick: 5_000, members }) })).to.equal("ok");
      // The committee list and three times; the earlier cross-certificate.
      expect([total("bls"), total("p256")]).to.deep.equal([4, 1]);
    });

    it("starts a bundle's checks again if the response changes between two calls", async () => {
      await join(BY_KEY);
      await call("next", 0);
      const answer = async (body: Uint8Array) => (await call("answer", 0, 200, "", body)).code;
      expect([await answer(mesh.bundle), await answer(mesh.bundle)]).to.deep.equal(["again", "again"]);
      const forged = bundle({ crosses: [cross(ROOT, FIRST, { signer: p256Signer("stranger") })] });
      expect([await answer(forged), await answer(forged)]).to.deep.equal(["again", "bad-signature"]);
    });

    it("spends few signatures on a stranger's roots and cross-certificates", async () => {
      const own = root(p256Signer("stranger"));
      const crosses = Array.from({ length: 20 }, () => cross(own, FIRST));
      const many = Array.from({ length: 30 }, (_, i) => extension(Uint8Array.of(6, 2, 42, i), false, new Uint8Array()));
      for (const [parts, problem, each] of [
        [{ root: own, crosses, history: history(FIRST, [replacement(1, own, ROOT)], { first: own }) }, "wrong-mesh", 0],
        [{ crosses, history: history(FIRST, [replacement(1, own, own)]) }, "root-forged", 4],
        [{ crosses: crosses.map(() => CROSS_1) }, "malformed", 4],
        [{ history: history(FIRST, [renewal(root(ROOT.key, { extensions: many }))]) }, "malformed", 0],
      ] as const) {
        await blank();
        await join(BY_KEY);
        await costs();
        mesh.bundle = bundle(parts);
        expect(await mesh.run()).to.equal(problem);
        expect((await costs()).p256).to.equal(each * mesh.requests.length);
      }
    });

    it("renews with one signature and two Ed25519 checks, and verifies no bundle again at a start", async () => {
      await joined(BY_KEY);
      await costs();
      await offer();
      // The times; the proof and the list.
      expect(await costs()).to.deep.equal({ bls: 3, p256: 0, ed25519: 2, sign: 0, publicKey: 1 });
      await mesh.run(13 * HOUR);
      await costs();
      mesh.requests.length = 0;
      mesh.bundle = bundle({ list: committeeAt(FIRST, mesh.now) });
      await mesh.run(4 * HOUR);
      expect([results(CERTIFICATE).length, results(BUNDLE).length]).to.deep.equal([1, 2]);
      const heads = results("/v1/drl/").length + results("/crl/").length;
      expect(await costs()).to.deep.equal({ bls: 0, p256: 0, ed25519: 2 + heads, sign: 1, publicKey: 0 });
    });

    for (const [count, wantsNeighbours] of [
      [3, false],
      [2, true],
    ] as const) {
      it(`fits slots of 8 kB on the day of a re-key after ${count} replacements of the root, ${wantsNeighbours ? "with" : "without"} neighbours`, async () => {
        await call("open", true, WORK_BYTES, wantsNeighbours);
        await joined();
        const nth = (number: number) => (number === 0 ? ROOT : root(p256Signer(`root ${number}`)));
        const steps = Array.from({ length: count }, (_, i) => replacement(i + 1, nth(i), nth(i + 1)));
        const crosses = [cross(nth(count), FIRST), cross(nth(count), SECOND)];
        rekey(crosses);
        const successions = [succession(FIRST, SECOND, mesh.now)];
        const roots = history(FIRST, steps, { formerCross: cross(nth(count - 1), FIRST) });
        mesh.bundle = bundle({ crosses, successions, history: roots, list: committeeAt(SECOND, mesh.now) });
        expect(await mesh.run(3 * HOUR)).to.equal("ok");
        expect(await identity()).to.deep.include({ above: [mesh.cross], anchors: [mesh.authority, mesh.link] });
      });
    }

    it("sends a company chain that the root has signed", async () => {
      const [own, top] = ["company CA", "company root"].map((label) => root(p256Signer(label)).certificate);
      const body = encodeCbor([MESH.meshId, 1, mesh.now, [own, top], [ROOT.certificate], seed("CRL")] as CborValue[]);
      const signedBy = (key = ROOT.key) =>
        encodeCbor([body, key.sign(encodeCbor(["swarmkeep/company-chain/v1", body]))]);
      Object.assign(mesh, { company: signedBy(p256Signer("company CA")), headers: "swarmkeep-company: 1\r\n" });
      await joined();
      expect((await identity()).above).to.deep.equal([CROSS_1]);
      mesh.company = signedBy();
      await mesh.run(3 * HOUR);
      expect((await identity()).above).to.deep.equal([CROSS_1, ROOT.certificate, own]);
    });

    it("learns of a hold and of its end, and takes no older proof after a restart", async () => {
      await joined();
      const clear = mesh.proof();
      mesh.isListed = true;
      await mesh.run(3 * HOUR);
      replacing("/v1/drl/proof/", ok(clear));
      await restart();
      expect(await mesh.run()).to.equal("head-rollback");
      expect((await identity()).standing).to.equal(REVOKED_OR_HELD);
      Object.assign(mesh, { isListed: false, relay: new SimulatedMesh(call).relay });
      expect(await mesh.run(60)).to.equal("ok");
      expect((await identity()).standing).to.equal(GOOD);
    });

    it("takes neither an older list nor a delta list", async () => {
      const older = mesh.list();
      mesh.milliseconds += 1_000;
      await joined();
      for (const [list, problem] of [
        [older, "head-rollback"],
        [mesh.list(1), "malformed"],
      ] as const) {
        replacing("/crl/mesh.crl", ok(list));
        await restart();
        expect(await mesh.run()).to.equal(problem);
      }
    });
  });
});
