/** EST with invalid input (docs/protocol/est.md): errors, rate limits, and no requests to other members. */
import { mkdir, readdir } from "node:fs/promises";
import { request } from "node:https";
import { join } from "node:path";

import { hexToBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";
import { Wallet } from "ethers";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { decodeCertsOnly } from "../../../src/ca/core/x509/cms.js";
import { makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { DER, der, derBitString, derInteger, derOid, derSequence } from "../../../src/base/encoding/der.js";
import { parseSinglePem } from "../../../src/base/encoding/pem.js";
import { REQUEST_LABELS, decodeCertificateRequest } from "../../../src/ca/core/x509/pkcs10.js";
import { distinguishedName } from "../../../src/base/encoding/x509/x509.js";
import { signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import { decodeDeviceCertificate } from "../../../src/ca/core/x509/x509-leaf.js";
import { meshLabel } from "../../../src/base/encoding/x509/x509-names.js";
import { EST_ERRORS } from "../../../src/base/net/est-body.js";
import { type RunningServer, startServer } from "../../../src/base/net/server.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { FROST_KIND } from "../../../src/committee/core/member-messages.js";
import { type EstRequest, encodeEstRequest } from "../../../src/est/core/est-request.js";
import { openJournal } from "../../../src/base/runtime/journal.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { SqliteStore } from "../../../src/base/runtime/sqlite-store.js";
import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { X509_OID } from "../../../src/base/statements/x509.js";
import { RuleStore } from "../../../src/ca/node/names/rule-store.js";
import type { CodeStore } from "../../../src/est/node/code-store.js";
import { estRoutes } from "../../../src/est/node/routes.js";
import { UseStore } from "../../../src/est/node/use-store.js";
import { madeCompanyChain } from "../../ca/core/company/made-company.js";
import { NOW, ed25519Holder, meshId, p256Holder, seed } from "../../ca/core/fixtures.js";
import { UNHURRIED } from "../../base/net/unhurried.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { run, withTool } from "../../tools.js";
import { readVectorBytes, withVectors } from "../../vectors.js";
import { flipSignature } from "../../ca/core/x509/csr-fixture.js";
import { CERTMONGER_CSR } from "../../ca/core/certmonger-csr.js";
import { closeCodes, openCodes, recordsOf } from "./code-stores.js";
import { BASE, type EstWorld, codesMessage, context, estWorld, hostNamesMessage, plainRequest } from "./est-world.js";
import { codeOf } from "../../errors.js";
import { KEY_ADVICE } from "../../../src/base/encoding/certified-key.js";

const holders = [p256Holder("est a"), ed25519Holder("est b"), p256Holder("est c")] as const;
const [first] = holders;
const PERIOD = Math.floor(NOW / 3_600);

interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
}

/** Posts from a loopback address. */
function post(
  server: RunningServer,
  body: string | Uint8Array,
  {
    from = "127.0.0.1",
    user,
    type = "application/pkcs10",
    forwarded,
  }: { from?: string; user?: string; type?: string; forwarded?: string } = {},
): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const outgoing = request(
      {
        host: server.host,
        port: server.port,
        localAddress: from,
        path: "/.well-known/est/simpleenroll",
        method: "POST",
        rejectUnauthorized: false,
        agent: false,
        headers: {
          "content-type": type,
          accept: "*/*",
          ...(forwarded === undefined ? {} : { "client-cert": forwarded }),
          ...(user === undefined ? {} : { authorization: `Basic ${Buffer.from(user).toString("base64")}` }),
        },
      },
      (answer) => {
        let text = "";
        answer.setEncoding("utf8").on("data", (part: string) => (text += part));
        answer.on("end", () => resolve({ status: answer.statusCode ?? 0, headers: answer.headers, text }));
      },
    );
    outgoing.once("error", reject).end(body);
  });
}

const base64 = (der: Uint8Array): string => Buffer.from(der).toString("base64");
const errorCode = ({ text }: Reply): string | undefined => /^code: (.*)$/m.exec(text)?.[1];

describe("EST with hostile clients", () => {
  let world: EstWorld;
  let server: RunningServer;
  /** A separate address for each test, since requests are limited by address. */
  let from = "";
  let address = 1;
  const nextAddress = (): string => `127.0.0.${(address += 1)}`;

  beforeEach(async () => {
    from = nextAddress();
    world = await estWorld(holders);
    await world.service.listen({
      listen: "127.0.0.1:0",
      identity: await tlsIdentity(await generateTlsKey()),
      log: silentLogger,
      metrics: createMetrics(false),
      explain: () => undefined,
      limits: UNHURRIED,
    });
    server = world.service.server as RunningServer;
  });
  afterEach(() => world.close());
  after(removeScratchFolders);

  /** Response to a valid request, which is forwarded to the other members, none of which is available. */
  const GOOD = { status: 503, code: "too-few-validators" };
  const ask = async (body: string | Uint8Array, how: Parameters<typeof post>[2] = {}) => {
    const reply = await post(server, body, { from, ...how });
    return { status: reply.status, code: errorCode(reply) };
  };

  /** Makes this member sign its share of a request, as for another one. */
  async function signFor(order: EstRequest): Promise<void> {
    const asked = { kind: FROST_KIND.est, number: 0, seat: 2, tlsKey: new Uint8Array(91) };
    await (await world.service.topic({ ...asked, request: encodeEstRequest(order) })).claim?.();
  }

  it("malformed, oversized and mistyped requests get an error with advice, without contacting other members", async () => {
    const good = await world.manifestRequest(0);
    const [truncated, signed] = [good.slice(0, -1), good.slice()];
    signed[signed.length - 1] = (signed.at(-1) as number) ^ 1;
    const huge = base64(new Uint8Array(9_000));
    expect(await ask("")).to.deep.equal({ status: 400, code: "not-base64" });
    expect(await ask("!!! no base64")).to.deep.equal({ status: 400, code: "not-base64" });
    expect(await ask(base64(truncated))).to.deep.equal({ status: 400, code: "malformed" });
    expect(await ask(base64(signed))).to.deep.equal({ status: 403, code: "bad-signature" });
    expect(await ask(huge)).to.deep.equal({ status: 413, code: "body-too-large" });
    expect(await ask(base64(good), { type: "application/cbor" })).to.deep.equal({
      status: 415,
      code: "wrong-media-type",
    });
    expect(await ask(base64(await plainRequest(first)))).to.deep.equal({ status: 401, code: "no-proof" });
    const { text, headers } = await post(server, base64(truncated), { from });
    expect(text).to.match(/^[^\n]+[^.\n]\n[A-Z][^\n]+\.\ncode: malformed\n$/);
    expect(headers["content-type"]).to.contain("text/plain");
    expect(world.asked).to.equal(0);
    expect(await ask(base64(good))).to.deep.equal(GOOD);
    expect(world.asked).to.be.above(0);
  });

  it("requests with another media type, signature or kind of key get an error with the expected one", async () => {
    const good = await world.manifestRequest(0);
    const said = async (bytes: Uint8Array) => (await post(server, base64(bytes), { from })).text.split("\n")[1];
    for (const bytes of [Buffer.from("no DER"), good.slice(0, -1), good.subarray(0, 40), Uint8Array.of(...good, 0)]) {
      expect(await said(bytes)).to.equal("Send a PKCS#10 request (RFC 2986), DER in base64.");
    }
    const thief = await makeCertificateRequest({ commonName: "x", key: first.key }, async (message) =>
      holders[2].sign(message),
    );
    expect(await said(thief)).to.equal("Sign the request with the private key of its public key.");
    // The identifier of another curve, and an RSA key.
    const [curve, rsa] = [hexToBytes("2a8648ce3d030107"), hexToBytes("2a864886f70d010101")];
    const other = Buffer.from(await plainRequest(first));
    other[other.indexOf(curve) + curve.length - 1] = 6;
    expect(await said(other)).to.equal(KEY_ADVICE);
    const rsaInfo = derSequence(
      derInteger(Uint8Array.of(0)),
      distinguishedName("x"),
      derSequence(
        derSequence(der(DER.oid, rsa), der(0x05)),
        derBitString(derSequence(derInteger(seed("n")), derInteger(Uint8Array.of(1, 0, 1)))),
      ),
      der(DER.context(0)),
    );
    const rsaRequest = derSequence(rsaInfo, derSequence(der(DER.oid, rsa)), derBitString(seed("signature")));
    expect(await said(rsaRequest)).to.equal(KEY_ADVICE);
    const attributes = [derSequence(derOid(X509_OID.enrolment), der(DER.set, der(DER.octetString, seed("x"))))];
    const broken = { commonName: "x", key: first.key, attributes };
    expect(await said(await makeCertificateRequest(broken, async (message) => first.sign(message)))).to.match(
      /`swarmkeep device csr`.*est\.md, section 2\./,
    );
    expect(world.asked).to.equal(0);
  });

  withVectors("EST with broken requests of globalsign/est", () => {
    it("answers each broken request with a clear error and no certificate", async () => {
      for (const name of ["ber-length", "sig-bit", "subject-bit", "trailing", "truncated"]) {
        const reply = await post(server, base64(readVectorBytes("est", `csr.${name}.tampered.der`)), { from });
        expect(errorCode(reply), name).to.be.oneOf(["malformed", "wrong-kind", "bad-signature"]);
        expect(reply.status, name).to.equal(errorCode(reply) === "malformed" ? 400 : 403);
      }
      expect(world.asked).to.equal(0);
    });
  });

  it("a code enrols once, for its key, until it expires; wrong, used and expired ones get 401, without contacting other members", async () => {
    const codes = codesMessage([
      [BASE, "right", first.key],
      [BASE + 1, "ends", holders[1].key],
    ]);
    expect(await world.service.codes.take(codes)).to.equal(2);
    const body = base64(await plainRequest(first));
    const by = (characters: string, position = 0) => ({ user: `${BASE + position}:${characters}` });
    expect(await ask(body, by("wrong"))).to.deep.equal({ status: 401, code: "wrong-code" });
    expect(await ask(body, by("right", 1))).to.deep.equal({ status: 401, code: "wrong-code" });
    expect(await ask(body, { user: "lamp:right" })).to.deep.equal({ status: 401, code: "wrong-code" });
    const stranger = base64(await plainRequest(holders[2]));
    expect(await ask(stranger, by("right"))).to.deep.equal({ status: 403, code: "wrong-key" });
    expect(world.asked).to.equal(0);
    expect(await ask(body, by("right"))).to.deep.equal(GOOD);
    await signFor(world.orders.at(-1) as EstRequest);
    const before = world.asked;
    const other = base64(await plainRequest(first, "another"));
    expect(await ask(other, by("right"))).to.deep.equal({ status: 401, code: "code-used" });
    world.now = NOW + 600;
    const late = await plainRequest(holders[1]);
    expect(await ask(base64(late), by("ends", 1))).to.deep.equal({ status: 401, code: "wrong-code" });
    expect(world.asked).to.equal(before);
  });

  it("a request that this member has signed is signed with one spare slot, and no third", async () => {
    const order = { period: PERIOD, k: 0, notBefore: NOW, csr: await world.manifestRequest(0) };
    await signFor(order);
    await signFor({ ...order, k: 1 });
    expect(await codeOf(signFor({ ...order, k: 2 }))).to.equal("request-used");
    expect(await ask(base64(order.csr))).to.deep.equal(GOOD);
    expect(world.orders.at(-1)).to.include({ k: 1, notBefore: NOW });
  });

  it("a request that is repeated after a failure, or at another validator, uses no other serial of the quota", async () => {
    const terms = () => {
      const { period, k, notBefore } = world.orders.at(-1) as (typeof world.orders)[number];
      return { period, k, notBefore };
    };
    const body = base64(await world.manifestRequest(0));
    expect(await ask(body)).to.deep.equal(GOOD);
    expect(terms()).to.deep.equal({ period: PERIOD, k: 0, notBefore: NOW });
    world.now = NOW + 8;
    expect(await ask(body)).to.deep.equal(GOOD);
    expect(terms(), "the same serial").to.deep.equal({ period: PERIOD, k: 0, notBefore: NOW + 8 });

    const moved = await world.manifestRequest(1);
    const others = { period: PERIOD, k: 3, notBefore: NOW + 6 };
    const signed = await world.service.topic({
      kind: FROST_KIND.est,
      number: 0,
      request: encodeEstRequest({ ...others, csr: moved }),
      seat: 2,
      tlsKey: new Uint8Array(91),
    });
    await signed.claim?.();
    world.now = NOW + 16;
    expect(await ask(base64(moved))).to.deep.equal(GOOD);
    expect(terms(), "as the validator had it that was asked first").to.deep.equal(others);
    expect(await ask(base64(await world.manifestRequest(1, "new")))).to.deep.equal(GOOD);
    expect(terms(), "another request for the same certificate").to.deep.equal(others);
  });

  /** Sends invalid requests until they are limited. */
  async function untilLimited(how: () => Parameters<typeof post>[2]): Promise<Reply> {
    for (let tries = 0; tries < 60; tries++) {
      const reply = await post(server, base64(Uint8Array.of(0x30, 0)), how());
      if (reply.status === 429) return reply;
    }
    throw new Error("a flood was never put off");
  }

  it("an address with too many failures gets Retry-After for requests that prove no device; others do not", async () => {
    const reply = await untilLimited(() => ({ from }));
    expect(Number(reply.headers["retry-after"])).to.be.above(0);
    expect(errorCode(reply)).to.equal("too-many-requests");
    const good = base64(await world.manifestRequest(0));
    const forged = (await world.manifestRequest(0)).map((byte, i, all) => (i === all.length - 1 ? byte ^ 1 : byte));
    expect((await ask(base64(forged))).status).to.equal(429);
    expect(await ask(base64(await plainRequest(first)))).to.deep.equal({ status: 401, code: "no-proof" });
    expect(world.asked).to.equal(0);
    expect(await ask(good)).to.deep.equal(GOOD);
    expect(await ask(good, { from: nextAddress() })).to.deep.equal(GOOD);
  });

  it("a device whose code is guessed from many addresses is limited, and others are not", async () => {
    const guess = { user: `${BASE}:guess` };
    await untilLimited(() => ({ ...guess, from: nextAddress() }));
    const other = { user: `${BASE + 1}:guess`, from: nextAddress() };
    expect(await ask(base64(await plainRequest(holders[1])), other)).to.deep.equal({ status: 401, code: "wrong-code" });
    expect(world.asked).to.equal(0);
  });

  it("wrong codes for a device block neither its correct code nor other clients of the same address", async () => {
    await world.service.codes.take(codesMessage([[BASE, "right", first.key]]));
    const wrong = { user: `${BASE}:wrong` };
    const [elsewhere, body] = [nextAddress(), base64(await plainRequest(first))];
    for (const place of [from, elsewhere]) await untilLimited(() => ({ ...wrong, from: place }));
    const right = { user: `${BASE}:right` };
    for (const place of [from, elsewhere]) expect(await ask(body, { ...right, from: place })).to.deep.equal(GOOD);
  });

  it("a forwarded certificate is a proof, but does not identify its sender", async () => {
    const seen: unknown[] = [];
    const routes = estRoutes({
      meshId,
      authorities: () => [],
      nameOf: ({ certificate }) => void seen.push(certificate),
      enrol: async (_, { certificate }) => (seen.push(certificate), Uint8Array.of(0x30, 0)),
    });
    const identity = await tlsIdentity(await generateTlsKey());
    const own = await startServer({
      port: 0,
      identity,
      log: silentLogger,
      limits: UNHURRIED,
      errors: EST_ERRORS,
      routes,
    });
    try {
      expect((await post(own, "MAA=", { forwarded: ":AQID:" })).status).to.equal(200);
      expect(seen).to.deep.equal([undefined, Uint8Array.of(1, 2, 3)]);
      for (const forwarded of ["AQID", "::", ":AQI:", ":AQID:, :AQID:"]) {
        expect(errorCode(await post(own, "MAA=", { forwarded })), forwarded).to.equal("bad-client-cert");
      }
    } finally {
      await own.close();
    }
  });

  it("a used request with the other form of its signature counts as used", async () => {
    const csr = await world.manifestRequest(0);
    const flipped = flipSignature(csr);
    expect(flipped).to.not.deep.equal(csr);
    await signFor({ period: PERIOD, k: 0, notBefore: NOW, csr });
    await signFor({ period: PERIOD, k: 1, notBefore: NOW, csr });
    expect(await codeOf(signFor({ period: PERIOD, k: 2, notBefore: NOW, csr: flipped }))).to.equal("request-used");
  });

  /** Returns the response to a client without a body. */
  const get = (path: string, method = "GET"): Promise<Reply> =>
    new Promise((resolve, reject) => {
      const options = { host: server.host, port: server.port, localAddress: from, agent: false, method };
      request({ ...options, path: `/.well-known/est/${path}`, rejectUnauthorized: false }, (answer) => {
        let text = "";
        answer.setEncoding("utf8").on("data", (part: string) => (text += part));
        answer.on("end", () => resolve({ status: answer.statusCode ?? 0, headers: answer.headers, text }));
      })
        .once("error", reject)
        .end();
    });

  it("the authorities are available without a committee in office; temporary errors are 503 with Retry-After", async () => {
    const { signingStatus } = world;
    const { text: known } = await get("cacerts");
    expect(decodeCertsOnly(Buffer.from(known, "base64"))).to.have.length(2);
    Object.assign(signingStatus, { signer: undefined, committee: undefined });
    expect(await get("cacerts")).to.include({ status: 200, text: known });
    const passing = async (reply: Promise<Reply>, code: string): Promise<void> => {
      const { status, headers, text } = await reply;
      expect({ status, code: errorCode({ status, headers, text }) }).to.deep.equal({ status: 503, code });
      expect(Number(headers["retry-after"])).to.be.above(0);
    };
    const good = base64(await world.manifestRequest(0));
    await passing(post(server, good, { from }), "not-in-office");
    signingStatus.silence = "the ledger is away";
    expect(await get("cacerts")).to.include({ status: 200, text: known });
    await passing(post(server, good, { from }), "ledger-away");
    signingStatus.projection.certifications.clear();
    await passing(get("cacerts"), "ledger-away");
    signingStatus.silence = undefined;
    await passing(get("cacerts"), "no-bundle");
  });

  it("a device whose registration is not final yet gets Retry-After", async () => {
    const reply = await post(server, base64(await plainRequest(first)), { from, user: `${BASE + 1_000}:code` });
    expect([reply.status, errorCode(reply), reply.headers["retry-after"]]).to.deep.equal([503, "unknown-device", "60"]);
  });

  it("the authorities include the company's only with the corresponding label", async () => {
    const authorities = async (label: string): Promise<string[]> =>
      decodeCertsOnly(Buffer.from((await get(`${label}cacerts`)).text, "base64")).map(base64);
    const plain = await authorities("");
    expect(errorCode(await get("company/cacerts"))).to.equal("no-company-chain");
    const chain = await madeCompanyChain({ now: NOW, roots: [world.roots.first] });
    world.roots.company = { current: () => chain };
    const above = [...chain.links, ...chain.path].map(({ encoded }) => base64(encoded));
    for (const label of ["company/", "ed25519-company-lines/"])
      expect(await authorities(label)).to.deep.equal([plain[0], ...above]);
    expect(await authorities("")).to.deep.equal(plain);
  });

  it("responses have line breaks in their base64 only with the corresponding label", async () => {
    const label = meshLabel(meshId);
    const { text: plain } = await get("cacerts");
    expect(plain).to.match(/^[A-Za-z0-9+/]+={0,2}$/);
    expect((await get(`${label}/cacerts`)).text).to.equal(plain);
    for (const lines of ["lines", `${label}-lines`]) {
      const { text } = await get(`${lines}/cacerts`);
      expect(text).to.match(/^(?:[A-Za-z0-9+/=]{64}\r\n)+[A-Za-z0-9+/=]{1,64}\r\n$/);
      expect(text.replaceAll("\r\n", "")).to.equal(plain);
      expect((await get(`${lines}/csrattrs`)).text).to.match(/\r\n$/);
    }
    expect((await get("other/cacerts")).status).to.equal(404);
  });

  withTool("openssl", "openssl as a decoder of base64", () => {
    it("openssl base64 requires line breaks", async () => {
      const decode = async (path: string): Promise<number> =>
        (await run("openssl", ["base64", "-d"], (await get(path)).text)).stdout.length;
      expect(await decode("lines/cacerts")).to.be.above(500);
      expect(await decode("cacerts")).to.equal(0);
    });
  });

  describe("with host names that the device cannot have", () => {
    const DROPPED = { allowed: [], dropsOthers: true };
    const LAMPS = { allowed: ["lamp-*.local"], dropsOthers: false };
    const csr = parseSinglePem(CERTMONGER_CSR, ...REQUEST_LABELS);
    /** A request with a code in the format of certmonger. */
    const enrol = async () => {
      const { key } = decodeCertificateRequest(csr);
      await world.service.codes.take(codesMessage([[BASE, "right", key]]));
      return ask(base64(csr), { user: `${BASE}:right` });
    };

    it("a request is refused until the fleet's registrar permits or omits them; the rule is sent with it", async () => {
      expect(await enrol()).to.deep.equal({ status: 403, code: "name-not-allowed" });
      expect(world.asked).to.equal(0);
      for (const [i, rule] of [DROPPED, LAMPS].entries()) {
        const signed = hostNamesMessage(rule, { issued: NOW + i });
        await world.service.hostNames.take(signed);
        expect(await enrol()).to.deep.equal(GOOD);
        expect(world.orders.at(-1)?.hostNames).to.deep.equal(signed);
      }
      expect(await ask(base64(await world.manifestRequest(1)))).to.deep.equal(GOOD);
      expect(world.orders.at(-1)?.hostNames, "where none is needed").to.equal(undefined);
    });

    it("a member without the rule asks others, once a minute, and accepts only the registrar's signature", async () => {
      world.hostNames = hostNamesMessage(DROPPED, { by: Wallet.createRandom() });
      expect(await enrol()).to.deep.equal({ status: 403, code: "name-not-allowed" });
      world.hostNames = hostNamesMessage(DROPPED);
      expect(await enrol()).to.deep.equal({ status: 403, code: "name-not-allowed" });
      world.now = NOW + 60;
      expect(await enrol()).to.deep.equal(GOOD);
      expect(world.service.hostNames.find(1)?.rule).to.deep.include(DROPPED);
    });

    it("a signer uses the rule in the request, stores it, and accepts no older one", async () => {
      await world.service.codes.take(codesMessage([[BASE, "right", decodeCertificateRequest(csr).key]]));
      const sign = async (hostNames: Uint8Array | undefined) => {
        const code = { index: BASE, characters: "right" };
        const encoded = encodeEstRequest({ period: PERIOD, k: 0, notBefore: NOW, csr, code, hostNames });
        return world.service.topic({
          kind: FROST_KIND.est,
          number: 0,
          request: encoded,
          seat: 2,
          tlsKey: new Uint8Array(91),
        });
      };
      expect(await codeOf(sign(undefined))).to.equal("name-not-allowed");
      expect(await codeOf(sign(hostNamesMessage(LAMPS, { by: Wallet.createRandom() })))).to.equal("not-registrar");
      const [old, later] = [hostNamesMessage(DROPPED), hostNamesMessage(LAMPS, { issued: NOW + 1 })];
      const { message, claim } = await sign(later);
      const { names } = decodeDeviceCertificate(signedBySwarm(message, new Uint8Array(64)));
      expect(names.at(-1)).to.equal(`lamp-17.local.${BASE}.${meshLabel(meshId)}.swarm.internal`);
      await claim?.();
      expect(world.service.hostNames.find(1)?.encoded).to.deep.equal(later);
      expect(await codeOf(sign(old))).to.equal("host-names-changed");
    });
  });

  it("valid requests of one address are limited as well", async () => {
    const routes = estRoutes({ meshId, authorities: () => [], enrol: async () => new Uint8Array([0x30, 0]) });
    const identity = await tlsIdentity(await generateTlsKey());
    const own = await startServer({
      port: 0,
      identity,
      routes,
      log: silentLogger,
      errors: EST_ERRORS,
      limits: UNHURRIED,
    });
    const statuses = new Set<number>();
    for (let tries = 0; tries < 200 && !statuses.has(429); tries++) {
      statuses.add((await post(own, base64(Uint8Array.of(0x30, 0)), { from })).status);
    }
    await own.close(0);
    expect([...statuses]).to.deep.equal([200, 429]);
  });

  it("a member checks forwarded requests itself, and limits each device", async () => {
    const { topic } = world.service;
    const order = (csr: Uint8Array, more: object = {}) => {
      const encoded = encodeEstRequest({ period: PERIOD, k: 0, notBefore: NOW, csr, ...more });
      return topic({ kind: FROST_KIND.est, number: 0, request: encoded, seat: 2, tlsKey: new Uint8Array(91) });
    };
    const ends = async (csr: Uint8Array, more: object = {}) => codeOf(Promise.resolve().then(() => order(csr, more)));
    const good = await world.manifestRequest(0);
    expect(await ends(await plainRequest(first))).to.equal("no-proof");
    expect(await ends(good, { k: 8 })).to.equal("quota-exceeded");
    expect(await ends(good, { notBefore: NOW + 100 })).to.equal("clock-skew");
    const wrong = { code: { index: BASE, characters: "wrong" } };
    expect(await ends(await plainRequest(first), wrong)).to.equal("wrong-code");
    const outcomes = [];
    for (let tries = 0; tries < 17; tries++) outcomes.push(await ends(good));
    expect(outcomes).to.deep.equal([...Array.from({ length: 16 }, () => "done"), "too-many-requests"]);
    expect(await ends(await world.manifestRequest(1)), "another device").to.equal("done");
    expect(world.asked).to.equal(0);
  });

  it("a code that was claimed for one request cannot be used for another, even if that was checked before", async () => {
    await world.service.codes.take(codesMessage([[BASE, "right", first.key]]));
    const code = { index: BASE, characters: "right" };
    const order = async (csr: Uint8Array, k: number) =>
      world.service.topic({
        kind: FROST_KIND.est,
        number: 0,
        request: encodeEstRequest({ period: PERIOD, k, notBefore: NOW, csr, code }),
        seat: 2,
        tlsKey: new Uint8Array(91),
      });
    const [one, two] = [await plainRequest(first, "one"), await plainRequest(first, "two")];
    const [claimed, waiting] = [await order(one, 0), await order(two, 1)];
    await claimed.claim?.();
    expect(await codeOf((waiting.claim as () => Promise<void>)()), "which was judged before").to.equal("code-used");
    expect(await codeOf(order(two, 2))).to.equal("code-used");
  });
});

const bookOptions = ({ signingStatus: { projection } }: EstWorld, folder: string) => ({
  folder,
  context,
  projection,
  nowSeconds: () => NOW,
});

describe("one-time codes at a validator", () => {
  afterEach(closeCodes);
  let world: EstWorld;
  before(async () => void (world = await estWorld(holders)));
  after(async () => {
    await world.close();
    await removeScratchFolders();
  });

  it("are accepted from the fleet's registrar, for its devices, for at most 30 days", async () => {
    const book = await openCodes(await scratchFolder(), world.signingStatus.projection);
    const take = (...message: Parameters<typeof codesMessage>) => codeOf(book.take(codesMessage(...message)));
    const code = [BASE, "a", first.key] as const;
    expect(await take([code], { expiry: NOW })).to.equal("bad-expiry");
    expect(await take([code], { expiry: NOW + 30 * 86_400 + 1 })).to.equal("bad-expiry");
    expect(await take([code], { by: Wallet.createRandom() })).to.equal("not-registrar");
    expect(await take([code], { fleetId: 2 })).to.equal("not-registrar");
    expect(await take([[BASE + holders.length, "a", first.key]])).to.equal("unknown-device");
    expect(await codeOf(book.take(encodeCbor([1, 2, 3])))).to.equal("malformed");
    // The credential of an ACME client would take the place of a code.
    expect(await take([[BASE, "a", "none"]])).to.equal("malformed");
    expect(book.find(BASE, "a", NOW)).to.equal(undefined);
    expect(await take([code])).to.equal("done");
    expect(book.find(BASE, "a", NOW)).to.include({ index: BASE, expiry: NOW + 600 });
    expect(book.find(BASE + 1, "a", NOW), "of another device").to.equal(undefined);
    expect(book.find(BASE, "a", NOW + 600), "once it has ended").to.equal(undefined);
  });

  it("are kept after a restart, and deleted from disk when they have expired; of each device the newest four are valid", async () => {
    const folder = await scratchFolder();
    const book = await openCodes(folder, world.signingStatus.projection);
    const names = ["one", "two", "three", "four", "five"];
    for (const [i, name] of names.entries()) {
      await book.take(codesMessage([[BASE, name, first.key]], { expiry: NOW + 600 + i }));
    }
    const open = (one: CodeStore): string[] => names.filter((name) => one.find(BASE, name, NOW) !== undefined);
    expect(open(book)).to.deep.equal(names.slice(1));
    const again = await openCodes(folder, world.signingStatus.projection);
    expect(open(again)).to.have.length(4);
    await again.store.sweep(NOW + 603);
    expect([open(again), (await recordsOf(again.store)).length]).to.deep.equal([["five"], 1]);
  });

  it("refuses enrolment codes once the fleet's storage limit is reached", async () => {
    const book = await openCodes(await scratchFolder(), world.signingStatus.projection);
    const send = (i: number) =>
      book.take(
        codesMessage(
          holders.map(({ key }, at) => [BASE + at, `${i}`, key]),
          { expiry: NOW + 600 + i },
        ),
      );
    const room = Math.ceil(1_024 / holders.length) + 8;
    for (let i = 0; i < room; i++) await send(i);
    expect(await codeOf(send(room))).to.equal("too-many-codes");
    await book.store.sweep(NOW);
    expect(await codeOf(send(room))).to.equal("done");
  });

  it("are deleted from disk when newer ones replaced them, and do not replace newer ones when they are sent again", async () => {
    const folder = await scratchFolder();
    const book = await openCodes(folder, world.signingStatus.projection);
    const names = Array.from({ length: 8 }, (_, i) => `code ${i}`);
    const send = (i: number) =>
      book.take(codesMessage([[BASE, names[i] as string, first.key]], { expiry: NOW + 600 + i }));
    for (const [i] of names.entries()) await send(i);
    await book.store.sweep(NOW);
    expect(await recordsOf(book.store)).to.have.length(4);
    for (let i = 0; i < 4; i++) expect(await codeOf(send(i))).to.equal("too-many-codes");
    expect(await recordsOf(book.store)).to.have.length(4);
    const open = (one: CodeStore): string[] => names.filter((name) => one.find(BASE, name, NOW) !== undefined);
    expect(open(book)).to.deep.equal(names.slice(4));
    expect(open(await openCodes(folder, world.signingStatus.projection))).to.deep.equal(names.slice(4));
  });
});

describe("rules on host names at a validator", () => {
  let world: EstWorld;
  before(async () => void (world = await estWorld(holders)));
  after(async () => {
    await world.close();
    await removeScratchFolders();
  });

  it("are accepted from the fleet's registrar, the latest applies, and they are kept after a restart", async () => {
    const folder = await scratchFolder();
    const book = await RuleStore.ofHostNames(bookOptions(world, folder));
    const take = (...message: Parameters<typeof hostNamesMessage>) => codeOf(book.take(hostNamesMessage(...message)));
    const [first, second] = [
      { allowed: ["a-*"], dropsOthers: false },
      { allowed: [], dropsOthers: true },
    ];
    expect(await take(first, { by: Wallet.createRandom() })).to.equal("not-registrar");
    expect(await take(first, { fleetId: 2 })).to.equal("not-registrar");
    expect(await take(first, { issued: NOW + 61 })).to.equal("clock-skew");
    expect(book.find(1)).to.equal(undefined);
    expect(await take(second, { issued: NOW + 1 })).to.equal("done");
    expect(await take(first)).to.equal("done");
    expect(book.find(1)?.rule, "an older one changes nothing").to.deep.include(second);
    expect((await RuleStore.ofHostNames(bookOptions(world, folder))).find(1)?.rule).to.deep.equal(book.find(1)?.rule);
  });
});

describe("codes and handshakes of single use", () => {
  const [what, mine, other] = [seed("code"), seed("request"), seed("another request")];
  const stores: SqliteStore[] = [];
  after(async () => {
    for (const store of stores) await store.close();
    await removeScratchFolders();
  });

  async function opened(folder: string) {
    const store = await SqliteStore.open(`${folder}.sqlite`, "");
    stores.push(store);
    return { book: await UseStore.open(store, folder), store };
  }

  it("are used for one request, which may repeat it, and for no other until they can be used again", async () => {
    const { book } = await opened(join(await scratchFolder(), "uses"));
    expect(await book.use(what, mine, NOW + 600, NOW)).to.equal(true);
    expect(await book.use(what, other, NOW + 600, NOW)).to.equal(false);
    expect(await book.use(what, mine, NOW + 600, NOW + 30)).to.equal(true);
    expect(book.find(what, NOW + 599)?.at).to.equal(NOW);
    expect(await book.use(what, other, NOW + 600, NOW + 599)).to.equal(false);
    expect(await book.use(what, other, NOW + 1_200, NOW + 600)).to.equal(true);
  });

  it("are used by one of two concurrent requests", async () => {
    const { book } = await opened(join(await scratchFolder(), "uses"));
    const outcomes = await Promise.all([mine, other, mine].map((one) => book.use(what, one, NOW + 600, NOW)));
    expect(outcomes).to.deep.equal([true, false, true]);
  });

  it("are still used after a restart, and unused if the disk did not store it", async () => {
    const folder = join(await scratchFolder(), "uses");
    const { book, store } = await opened(folder);
    await book.use(what, mine, NOW + 600, NOW);
    await store.close();
    expect(await codeOf(book.use(seed("lost"), mine, NOW + 600, NOW))).to.equal("database-closed");
    const { book: again } = await opened(folder);
    expect(await again.use(what, other, NOW + 600, NOW + 10)).to.equal(false);
    expect(again.find(seed("lost"), NOW + 10)).to.equal(undefined);
  });

  it("are taken over from a database of their own", async () => {
    const folder = join(await scratchFolder(), "uses");
    await mkdir(folder);
    const used = [new Uint8Array(32), ...Array.from({ length: 1_100 }, (_, i) => seed(`${i}`))];
    const earlier = await opened(join(folder, "uses"));
    await Promise.all(used.map((one) => earlier.book.use(one, mine, NOW + 600, NOW)));
    await earlier.store.close();
    const { book } = await opened(folder);
    for (const one of used) expect(book.find(one, NOW)).to.deep.equal({ at: NOW, until: NOW + 600, request: mine });
  });

  it("stay used in a database of version 0.4.0, whose records of requests are deleted", async () => {
    const folder = join(await scratchFolder(), "uses");
    const { store } = await opened(folder);
    const insert = store.statement("INSERT INTO uses VALUES (?, ?, ?, ?, ?, ?, ?)");
    await store.write(() => insert.run(what, mine, NOW, NOW + 600, null, null, null));
    await store.write(() => insert.run(mine, mine, NOW, NOW + 1_800, PERIOD, 0, NOW));
    await store.close();
    const { book } = await opened(folder);
    expect([book.find(what, NOW)?.request, book.find(mine, NOW)]).to.deep.equal([mine, undefined]);
  });

  it("are not copied again from a folder whose removal was interrupted", async () => {
    const folder = join(await scratchFolder(), "uses");
    await mkdir(`${folder}.copied`);
    await (await openJournal(`${folder}.copied`)).close();
    await (await opened(folder)).store.close();
    expect(await readdir(join(folder, ".."))).to.deep.equal(["uses.sqlite"]);
  });

  it("keeps the used codes from an older version's journal until they expire", async () => {
    const folder = join(await scratchFolder(), "uses");
    const [journal, times] = [await openJournal(folder), Buffer.alloc(12)];
    times.writeUIntBE(NOW, 0, 6);
    times.writeUIntBE(NOW + 600, 6, 6);
    await journal.append(Buffer.concat([times, what, mine]));
    await journal.close();
    await (await opened(folder)).store.close();
    expect(await readdir(join(folder, ".."))).to.deep.equal(["uses.sqlite"]);
    const { book } = await opened(folder);
    expect(book.find(what, NOW)).to.deep.equal({ at: NOW, until: NOW + 600, request: mine });
    await Promise.all(Array.from({ length: 16 }, (_, i) => book.use(seed(`${i}`), mine, NOW + 900, NOW + 600)));
    expect([book.find(what, NOW), book.find(seed("0"), NOW)?.until]).to.deep.equal([undefined, NOW + 900]);
  });
});
