/** The C library's public interface, against a simulated mesh and a relay that drops, repeats and alters messages. */
import { expect } from "chai";

import { DAY, FIRST, MESH, SECOND, p256Signer, seed } from "../../scripts/tooling/docs/vectors/keys.js";
import { LISTED, listing, tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import {
  CROSS_1,
  CROSS_2,
  CROSS_ENDS,
  RECOVERED,
  ROOT,
  bundle,
  committeeAt,
  cross,
  history,
  replacement,
  root,
  succession,
} from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../src/base/encoding/cbor.js";
import { decodeRequest } from "../../src/ca/core/request.js";
import { decodeDeviceCertificate } from "../../src/ca/core/x509/x509-leaf.js";
import { withDriver } from "./driver.js";
import { LOST, type Response, SimulatedMesh, ok, refusal } from "./simulated-mesh.js";

const HOUR = 3_600;
const [GOOD, REVOKED_OR_HELD] = [1, 2];
const [BY_CODE, BY_KEY] = [tokenWith(), tokenWith(listing(LISTED.p256))];
/** The size that swarmkeep.h names for a usual token. */
const WORK_BYTES = 6_144;
const CERTIFICATE = "/v1/certificate";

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

    async function blank(): Promise<void> {
      mesh = new SimulatedMesh(call);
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

    beforeEach(blank);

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
      expect(await mesh.run(3 * DAY)).to.equal("ok");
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

    it("joins again by its listed key after it has slept through a re-key", async () => {
      await joined(BY_KEY);
      rekey();
      mesh.milliseconds += 3_000 * DAY;
      mesh.relay = ({ path, body }, honest) =>
        path === CERTIFICATE && decodeRequest(body).request.kind === 2 ? refusal("generation-old") : honest();
      await restart();
      expect(await mesh.run()).to.equal("ok");
      expect((await identity()).leaf?.generation).to.equal(2);
    });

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

    it("keeps its chain against a root thief's cross-certificate, and against a replayed earlier pair", async () => {
      await joined();
      const kept = { above: [CROSS_1], anchors: [mesh.authority] };
      const other = cross(ROOT, FIRST, { notAfter: CROSS_ENDS - DAY });
      mesh.bundle = bundle({ crosses: [other], list: committeeAt(FIRST, mesh.now) });
      await restart();
      expect(await mesh.run()).to.equal("wrong-mesh");
      mesh.cross = other;
      expect(await mesh.run(10)).to.equal("root-old");
      expect(await identity()).to.deep.include(kept);
    });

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
