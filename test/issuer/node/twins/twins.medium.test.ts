/** Twins of certificates and lists among four members. */
import { readdir, writeFile } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";

import { expect } from "chai";

import { entryOfFacts } from "../../../../src/ca/node/record/certificate-log.js";
import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { pem } from "../../../../src/base/encoding/pem.js";
import { decodeX509Certificate } from "../../../../src/base/encoding/x509/x509.js";
import { startPlainServer } from "../../../../src/base/net/plain-server.js";
import type { ServerCredentials } from "../../../../src/base/net/server.js";
import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import type { CertifiedIssuer } from "../../../../src/issuer/core/chain.js";
import { crlTwinToSign, verifyCrlTwin } from "../../../../src/issuer/core/crl-twin.js";
import * as api from "../../../../src/issuer/core/twin-api.js";
import { verifyTwin } from "../../../../src/issuer/core/twin.js";
import { authorityToSign, signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { deviceCertificateToSign, memberCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { ISSUER_KIND, type IssuerKind, type IssuerTopic } from "../../../../src/issuer/node/signing.js";
import { registerFleet } from "../../../ledger/support/events.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { NOW, hex, p256Holder, signX509, trust } from "../../../ca/core/fixtures.js";
import { authority, issuerKey, twinOf } from "../../core/made-twins.js";
import { TwinWorld, cross, made } from "./twin-world.js";
import { enrolWithTwin } from "../../../../src/est/node/twin-enrolment.js";
import { withOverlap } from "../../core/made-chain.js";

const { TWIN_PATH } = api;
const [older, newer] = made.chain.issuers as [CertifiedIssuer, CertifiedIssuer];

describe("twins in validators", () => {
  let world: TwinWorld;
  beforeEach(async () => (world = await TwinWorld.open()));
  afterEach(() => world.close());
  after(removeScratchFolders);

  const verify = (twin: Uint8Array) => verifyTwin(twin, made.chain.issuers, NOW, nativeSignatures);
  const topic = (seat: number, kind: IssuerKind): IssuerTopic => world.member(seat).topics.get(kind) as IssuerTopic;
  /** Lets the members' writes to disk end, until `isDone`. */
  async function until(isDone: () => boolean | Promise<boolean>): Promise<void> {
    while (!(await isDone())) await setImmediate();
  }
  const beginsLater = (): void => {
    world.chain = { ...made.chain, issuers: [older, { ...newer, leavesFrom: NOW + 1_000 }] };
  };

  describe("of certificates", () => {
    const ask = async (certificate: Uint8Array): Promise<api.TwinAnswer> =>
      api.decodeTwinAnswer((await world.ask(1, TWIN_PATH.twin, api.encodeTwinRequest({ certificate }))).body);
    /** An order that a dishonest owner sends without judging it. */
    const order = async (
      certificate: Uint8Array,
      owner = 1,
      issuer = world.chain?.issuers[1] ?? newer,
    ): Promise<Uint8Array> =>
      topic(2, ISSUER_KIND.leaf)(
        api.encodeLeafTwinRequest({ certificate, uriName: false, addresses: false }),
        issuer,
        owner,
      );
    const device = (changes: object): Uint8Array =>
      signX509(deviceCertificateToSign({ ...made.fields.device, ...changes }, [], authority));

    it("end with their issuer, unless the client asks without `short=1`", async () => {
      const expires = NOW + 365 * 86_400;
      const [original, { source }] = [device({ expires }), world.member(1).part];
      const short = verify((await source.twinOf(original)).twin);
      expect([short.x509.notAfter, hex(short.original)]).to.deep.equal([newer.certificate.notAfter, hex(original)]);
      expect([...world.marks]).to.deep.equal([newer.certificate.notAfter + 1]);
      expect(verify((await ask(original)).twin).x509.notAfter).to.equal(expires - 1);
    });

    it("come with the replaced root's certificate during its overlap, also on the validator's own port", async () => {
      const { overlap } = (world.chain = await withOverlap(made.chain, NOW + 100));
      const { part, shown } = world.member(1);
      const former = overlap.certificates.map(({ encoded }) => encoded);
      expect(part.source.authorities().slice(2)).to.deep.equal([
        ...former,
        made.chain.root.encoded,
        overlap.root.encoded,
      ]);
      part.presentOn({ renew: (credentials) => void shown.push(credentials) });
      await until(() => (part.advance(), shown.length === 1));
      await world.clock.advance(101_000);
      await until(() => (part.advance(), shown.length === 2));
      expect(shown.map(({ chain }) => chain[1])).to.deep.equal([former[1], newer.certificate.encoded]);
      expect(part.source.authorities()).to.have.length(3);
      world.chain = await withOverlap(made.chain, newer.certificate.notAfter);
      expect(part.source.authorities()[0], "of an issuer that ends within the overlap").to.deep.equal(former[1]);
    });

    it("are signed once for a device, a member and a server, however many ask", async () => {
      for (const original of Object.values(made.originals)) {
        const answers = [...(await Promise.all(Array.from({ length: 50 }, () => ask(original)))), await ask(original)];
        expect(new Set(answers.map(({ twin }) => hex(twin))).size).to.equal(1);
        const { twin, issuer } = answers[0] as api.TwinAnswer;
        expect([hex(verify(twin).original), issuer]).to.deep.equal([hex(original), 2]);
      }
      expect(world.orders).to.have.length(3);
      const marks = [made.fields.device, made.fields.server].map((one) =>
        entryOfFacts(one.index, { ...one, way: "twin" }),
      );
      expect([...world.marks]).to.have.members(marks);
    });

    it("are refused, by owner and signer, for anything but a current and unrevoked leaf", async () => {
      const forged = signedBySwarm(decodeX509Certificate(made.originals.device, "").tbs, new Uint8Array(64));
      const otherKey = { ...made.fields.member, key: p256Holder("former").key };
      // Also a stored twin ends with the revocation.
      await ask(made.originals.server);
      world.list("Revoked", made.fields.server.index);
      world.list("Held", 5);
      for (const [code, certificate] of [
        ["malformed", Uint8Array.of(0x30, 0)],
        ["wrong-kind", signX509(authorityToSign(cross))],
        ["wrong-kind", cross],
        ["wrong-kind", twinOf(made.originals.device, newer)],
        ["bad-signature", forged],
        ["generation-unknown", device({ generation: 2 })],
        ["expired", device({ expires: NOW })],
        ["not-yet-valid", device({ notBefore: NOW + 600 })],
        ["unknown-device", device({ index: 200_000 })],
        ["revoked", made.originals.server],
        ["revoked", device({ index: 5 })],
        ["not-a-validator", signX509(memberCertificateToSign(otherKey, authority))],
      ] as const) {
        expect([await codeOf(ask(certificate)), await codeOf(order(certificate))]).to.deep.equal([code, code]);
      }
      await order(made.originals.device);
      world.generation = 2;
      expect(await codeOf(order(made.originals.device))).to.equal("generation-old");
      expect(world.orders).to.have.length(1);
    });

    it("are refused without an issuer, and for a member that has left", async () => {
      const account = toHex0x(made.fields.member.account);
      Object.assign(world.projection.member(account) ?? {}, { state: "exiting" });
      expect(await codeOf(ask(made.originals.member))).to.equal("not-a-validator");
      world.chain = undefined;
      expect(await codeOf(ask(made.originals.device))).to.equal("no-issuer");
    });

    it("have the URI name only while the fleet asks for it", async () => {
      expect(verify((await ask(made.originals.device)).twin).uriName).to.equal(false);
      world.choice = { uriName: true };
      expect(verify((await ask(made.originals.device)).twin).uriName).to.equal(true);
    });

    it("are refused by signers if the owner adds or omits the URI name against the fleet's choice", async () => {
      const withName = api.encodeLeafTwinRequest({
        certificate: made.originals.device,
        uriName: true,
        addresses: false,
      });
      expect(await codeOf(async () => topic(2, ISSUER_KIND.leaf)(withName, newer, 1))).to.equal("uri-name-differs");
      world.choice = { uriName: true };
      expect(await codeOf(order(made.originals.device))).to.equal("uri-name-differs");
      await ask(made.originals.server);
    });

    it("make an owner or a signer that has missed the fleet's choice ask for it", async () => {
      world.choice = { uriName: true };
      for (const seat of [1, 3]) {
        world.learning.clear();
        world.uninformed.add(seat);
        expect([await codeOf(ask(made.originals.device)), world.learning.has(seat)]).to.deep.equal([
          "uri-name-differs",
          true,
        ]);
        world.uninformed.clear();
      }
      expect(verify((await ask(made.originals.device)).twin).uriName).to.equal(true);
    });

    it("of a small fleet do not wait for all those of a large one", async () => {
      registerFleet(world.projection, { fleetId: 2, base: 102_400, count: 1 });
      const signed: number[] = [];
      const indexes = [...Array(32).keys(), 102_400];
      const originals = indexes.map((index, i) => device({ index, serial: made.fields.device.serial.with(1, i) }));
      await Promise.all(originals.map(async (original, i) => (await ask(original), signed.push(i))));
      expect(signed.indexOf(32)).to.be.below(16);
    });

    it("come from the previous issuer until the new one begins", async () => {
      beginsLater();
      expect((await ask(made.originals.device)).issuer).to.equal(1);
      expect(await codeOf(order(made.originals.device))).to.equal("issuer-not-begun");
      const expected = [older.certificate, newer.certificate, made.chain.root].map(({ encoded }) => hex(encoded));
      expect(world.member(1).part.source.authorities().map(hex)).to.deep.equal(expected);
      await world.clock.advance(1_000_000);
      expect((await ask(made.originals.device)).issuer).to.equal(2);
    });

    it("cost four signatures when a device floods a failing committee, and come once it is back", async () => {
      world.away.add(3).add(4);
      const codes = new Set<string>();
      for (let i = 0; i < 100; i++) codes.add(await codeOf(ask(made.originals.device)));
      expect([[...codes], world.orders.length]).to.deep.equal([["issuer-signing-failed", "too-many-requests"], 4]);
      world.away.clear();
      await ask(made.originals.server);
      await world.clock.advance(10_000);
      await ask(made.originals.device);
    });

    it("are limited for a member that floods, and not for the others", async () => {
      const codes: string[] = [];
      for (let i = 0; i < 100; i++) codes.push(await codeOf(order(made.originals.device, 4)));
      expect([codes.lastIndexOf("done"), codes.at(-1)]).to.deep.equal([23, "too-many-requests"]);
      await ask(made.originals.device);
    });

    it("reach an EST client whose code was used when only the twin failed", async () => {
      let enrolments = 0;
      const enrol = enrolWithTwin(async () => (enrolments++, made.originals.device), world.member(1).part.source);
      const [csr, proofs] = [Uint8Array.of(1), { code: { index: 7, characters: "code" } }];
      world.hasShares = false;
      expect([await codeOf(enrol(csr, proofs, AbortSignal.abort())), enrolments]).to.deep.equal([
        "issuer-not-ready",
        0,
      ]);
      world.hasShares = true;
      world.away.add(3).add(4);
      await enrol(csr, proofs, AbortSignal.abort()).catch(() => undefined);
      world.away.clear();
      const { signal } = new AbortController();
      expect([hex(verify(await enrol(csr, proofs, signal)).original), enrolments]).to.deep.equal([
        hex(made.originals.device),
        1,
      ]);
      // After its delivery, the request is judged again.
      await enrol(csr, proofs, signal);
      expect(enrolments).to.equal(2);
    });
  });

  describe("of a member's own certificate", () => {
    async function shown(): Promise<ServerCredentials> {
      const { part } = world.member(1);
      return new Promise((renew) => {
        part.presentOn({ renew });
        part.advance();
      });
    }

    it("are one with its address and one without, stored, and signed again under a new issuer", async () => {
      beginsLater();
      const first = await shown();
      const [addressed, named] = [first.chain, first.namedChain ?? []].map(([twin]) => verify(twin as Uint8Array));
      expect([addressed?.addresses, named?.addresses, named?.issuer.number]).to.deep.equal([true, false, 1]);
      await world.start(1);
      world.hasShares = false;
      expect([(await shown()).chain, world.orders.length]).to.deep.equal([first.chain, 2]);
      // Without a share, the twin of the previous issuer still serves.
      await world.clock.advance(1_000_000);
      expect((await shown()).chain).to.deep.equal(first.chain);
      world.hasShares = true;
      expect((await shown()).chain[1]).to.deep.equal(newer.certificate.encoded);
    });
  });

  describe("of revocation lists", () => {
    const entries = [{ serial: made.fields.device.serial, revoked: NOW, reason: undefined }];
    const get = (seat: number, name: string) => world.ask(seat, `${TWIN_PATH.list}:name`, undefined, { name });
    async function numberAt(seat: number, name: string): Promise<number> {
      const answer = await get(seat, name).catch((error: { code?: string }) => {
        if (error.code !== "no-crl-twin") throw error;
        return undefined;
      });
      const listTrust = { issuers: made.chain.issuers, authority, groupKey: trust.keys.ed25519 };
      const verified = answer && verifyCrlTwin(answer.body, listTrust, NOW, nativeSignatures);
      if (verified !== undefined) expect(verified.issuer.number).to.equal(Number.parseInt(name));
      return verified?.original.number ?? 0;
    }
    async function everywhere(number: number, names: readonly string[], seats = [1, 2, 3, 4]): Promise<void> {
      for (const seat of seats)
        for (const name of names) await until(async () => (await numberAt(seat, name)) === number);
    }
    /** Gives members a list. The first in turn for head 7 is seat 1, the second seat 2. */
    async function publish(list: Uint8Array, name: "crl" | "deltaCrl", seats = [1, 2, 3, 4]): Promise<void> {
      world.lists.push(list);
      for (const seat of seats) await world.member(seat).originals.put(name, list);
    }

    it("are signed by one member under both issuers of an overlap, also before the others have the original", async () => {
      await publish(made.list({ entries }), "crl", [1]);
      await publish(made.list({ entries, base: 1 }), "deltaCrl", [1]);
      await everywhere(7, ["1.crl", "2.crl", "1-delta.crl", "2-delta.crl"]);
      await world.clock.advance(60_000);
      for (const { part } of world.members) part.advance();
      expect(world.orders.map(({ owner }) => owner)).to.deep.equal([1, 1, 1, 1]);
    });

    it("are signed by the next member if the first is away, and after a failure with a later block", async () => {
      world.chain = { ...made.chain, issuers: [older] };
      world.away.add(1).add(4);
      await publish(made.list(), "crl", [2, 3]);
      await world.clock.advance(12_000);
      expect([world.orders.map(({ owner }) => owner), await numberAt(2, "1.crl")]).to.deep.equal([[2, 3], 0]);
      world.away.delete(4);
      world.member(2).part.advance();
      await world.clock.advance(3_000);
      await everywhere(7, ["1.crl"], [2, 3, 4]);
    });

    it("are reported after 30 s without a new one, although the original is replaced, and until one is signed", async () => {
      const { part } = world.member(2);
      world.chain = { ...made.chain, issuers: [older] };
      world.away.add(1).add(4);
      await publish(made.list({ number: 6 }), "crl", [2, 3]);
      await world.clock.advance(15_000);
      await publish(made.list(), "crl", [2, 3]);
      await world.clock.advance(14_000);
      expect(part.crlWarning()).to.equal(null);
      await world.clock.advance(1_000);
      expect(part.crlWarning()).to.equal("the CRL of P-256 issuer 1 is 30 s overdue");
      world.away.delete(4);
      part.advance();
      await world.clock.advance(3_000);
      await everywhere(7, ["1.crl"], [2, 3, 4]);
      expect(part.crlWarning()).to.equal(null);
    });

    it("are not signed of an older, expired, unknown or forged list, nor stored with a wrong signature", async () => {
      world.hasShares = false;
      const [previous, list] = [made.list({ number: 6 }), made.list()];
      await publish(previous, "crl");
      await publish(list, "crl");
      const orderOf = (number: number, original = list.subarray(-64)) => ({ isDelta: false, number, original });
      const order = async (...given: Parameters<typeof orderOf>) =>
        topic(2, ISSUER_KIND.crl)(api.encodeListTwinRequest(orderOf(...given)), older, 1);
      const send = (issuer: number, signature: Uint8Array) =>
        codeOf(world.ask(2, TWIN_PATH.listResult, api.encodeListResult({ ...orderOf(7), issuer, signature })));
      expect(await codeOf(order(6, previous.subarray(-64)))).to.equal("statement-unknown");
      expect(await codeOf(order(8))).to.equal("statement-unknown");
      expect(await codeOf(order(7, new Uint8Array(64)))).to.equal("bad-signature");
      // f + 1 members know the issuer's key, but cannot place a list of their own.
      const own = issuerKey(1).sign(crlTwinToSign(made.list({ entries }), older));
      expect([await send(1, own), await send(3, own)]).to.deep.equal(["bad-twin-signature", "statement-unknown"]);
      expect(await codeOf(get(2, "1.crl"))).to.equal("no-crl-twin");
      const codes: string[] = [];
      for (let i = 0; i < 70; i++) codes.push(await send(1, own));
      expect(codes.at(-1)).to.equal("too-many-requests");
      await order(7);
      await world.clock.advance(900_000);
      expect(await codeOf(order(7))).to.equal("head-stale");
    });

    it("are served over plain HTTP after a restart, singly and in one file, until their issuer leaves the chain", async () => {
      await publish(made.list(), "crl");
      await everywhere(7, ["1.crl", "2.crl"]);
      await writeFile(world.member(3).folder.file("crl-twins", "1-delta.crl"), "damaged");
      const { part, folder } = await world.start(3);
      const server = await startPlainServer({ host: "127.0.0.1", port: 0, routes: part.files, log: silentLogger });
      try {
        const at = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${server.port}${path}`);
        const lists = await Promise.all(
          [2, 1].map(async (n) => new Uint8Array(await (await at(api.crlTwinPath(n))).arrayBuffer())),
        );
        const all = [...lists, made.chain.rootCrl.encoded].map((list) => pem("X509 CRL", list));
        expect(await (await at(TWIN_PATH.allLists)).text()).to.equal(all.join(""));
        const paths = [api.crlTwinPath(1, true), api.crlTwinPath(3), `${TWIN_PATH.list}1.crl.x`];
        expect(await Promise.all(paths.map(async (path) => (await at(path)).status))).to.deep.equal([503, 404, 404]);
        world.chain = { ...made.chain, issuers: [newer] };
        expect((await at(api.crlTwinPath(1))).status).to.equal(404);
        expect(await (await at(TWIN_PATH.allLists)).text()).to.equal(all.toSpliced(1, 1).join(""));
        await publish(made.list({ number: 11 }), "crl", [1]);
        await until(async () => !(await readdir(folder.file("crl-twins"))).includes("1.crl"));
      } finally {
        await server.close();
      }
    });
  });
});
