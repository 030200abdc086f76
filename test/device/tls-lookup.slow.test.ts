/** Mutual TLS in which the library looks peers up in the list. OpenSSL, with the same list, is the reference. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { connect as connectHttp2, createSecureServer } from "node:http2";
import { createServer as createHttpsServer, request } from "node:https";
import type { AddressInfo } from "node:net";
import {
  type ConnectionOptions,
  type SecureVersion,
  type Server,
  type TLSSocket,
  connect,
  createServer,
} from "node:tls";

import { expect } from "chai";

import { derOid } from "../../src/base/encoding/der.js";
import { parsePem } from "../../src/base/encoding/pem.js";
import {
  caExtensions,
  decodeX509Certificate,
  encodeTbsCertificate,
  encodeX509Certificate,
  extension,
  keyIdentifier,
} from "../../src/base/encoding/x509/x509.js";
import { CLOCK_SKEW_SECONDS, TRANSITION_SECONDS } from "../../src/base/statements/cose.js";
import { X509_OID } from "../../src/base/statements/x509.js";
import { rootsPem } from "../../src/ca/client/roots/device-roots.js";
import { decodeBundle } from "../../src/ca/core/bundle.js";
import { twinExtension } from "../../src/issuer/core/twin-frame.js";
import { decodeOriginal } from "../../src/ca/core/x509/twin-original.js";
import { authorityName, signedBySwarm } from "../../src/ca/core/x509/x509-authority.js";
import { readCrlFrame } from "../../src/ca/core/x509/x509-crl.js";
import { PROFILES } from "../../src/ca/core/profiles/profile.js";
import { leafToSign } from "../../src/ca/core/x509/x509-leaf-frame.js";
import { decodeDeviceCertificate, deviceCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import type { Agent } from "../../src/device/agent.js";
import { TlsList } from "../../src/device/tls/tls-list.js";
import { peerDevice } from "../../src/device/tls/tls-peers.js";
import { DeviceTls, type DeviceTlsOptions, tlsMaterial } from "../../src/device/tls/tls.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { ed25519Holder, rootHolder, signX509 } from "../ca/core/fixtures.js";
import { codeOf } from "../errors.js";
import { type TestDevice, makeDevice } from "./device-fixture.js";
import { TestMesh } from "./mesh-fixture.js";
import { plainOptions } from "./plain-tls.js";
import { SteppedClock } from "./stepped-clock.js";
import { RealClock } from "./tls-mesh.js";

const [SERVER, CLIENT] = [257, 513];
const SCOPE = "geo:u33";

describe("mutual TLS with a lookup in the revocation list", () => {
  let mesh: TestMesh;
  let [serving, calling]: TestDevice[] = [];
  const cleanUp: (() => unknown)[] = [];

  async function certified(of: TestMesh, base: number): Promise<TestDevice> {
    const device = await makeDevice(of, { base });
    cleanUp.push(() => device.agent.close());
    await device.agent.adoptBundle(of.bundle);
    await device.agent.enrol();
    return device;
  }

  beforeEach(async () => {
    mesh = await TestMesh.create(4, new RealClock());
    [serving, calling] = [await certified(mesh, 256), await certified(mesh, 512)];
  });
  afterEach(async () => {
    for (const step of cleanUp.splice(0).reverse()) await step();
  });
  after(removeScratchFolders);

  function open(device: TestDevice | undefined, options: Partial<DeviceTlsOptions> = {}): Promise<DeviceTls> {
    const { agent, keystore } = device as TestDevice;
    return DeviceTls.open({ agent, keystore, ...options });
  }

  /** Options of a client of one version. Node ignores `maxVersion` beside a context, as that of `DeviceTls`. */
  async function limitedTo(version: SecureVersion): Promise<ConnectionOptions> {
    const { agent, keystore } = calling as TestDevice;
    const { key, chain: cert, ca } = await tlsMaterial(agent, keystore);
    const own = { key: key.export({ format: "pem", type: "pkcs8" }), cert, ca, checkServerIdentity: () => undefined };
    return { ...own, minVersion: version, maxVersion: version };
  }

  async function revoke(index: number, tls: DeviceTls): Promise<void> {
    mesh.revoked.add(index);
    mesh.headNumber += 1;
    await tls.refresh();
  }

  async function listen(server: Server): Promise<{ host: string; port: number }> {
    await once(server.listen(0, "127.0.0.1"), "listening");
    cleanUp.push(() => server.close());
    return { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  }

  const greet = (socket: TLSSocket): unknown =>
    socket
      .on("error", () => undefined)
      .resume()
      .end(String(peerDevice(socket).index));

  /** Sends data with the handshake. @returns the server's data, or the code with which this client has refused the server */
  function outcome(socket: TLSSocket): Promise<string> {
    let [text, isSecure] = ["", false];
    socket.once("secureConnect", () => (isSecure = true)).on("data", (data: Buffer) => (text += data.toString()));
    socket
      .on("error", ({ code = "" }: NodeJS.ErrnoException) => (text += isSecure || code === "ECONNRESET" ? "" : code))
      .write("early");
    return new Promise((resolve) => socket.once("close", () => resolve(text)));
  }

  /** Returns the code with which the server refuses a client, which must not get any data. */
  async function refusal(server: Server, socket: TLSSocket): Promise<unknown> {
    const refused = once(server, "tlsClientError") as Promise<[NodeJS.ErrnoException, TLSSocket]>;
    expect(await outcome(socket)).to.equal("");
    const [error, own] = await refused;
    return own.authorizationError ?? error.code;
  }

  for (const minVersion of ["TLSv1.3", "TLSv1.2"] as const) {
    it(`gives no listener a revoked client or its data, whatever the server's options, in ${minVersion}`, async () => {
      const tls = await open(serving, { minVersion, closeWhen: [] });
      const server = tls.protect(createServer({ requestCert: false, rejectUnauthorized: false }, greet));
      const address = { ...(await listen(server)), ...(await limitedTo(minVersion)) };
      expect(await outcome(connect(address))).to.equal(String(CLIENT));
      expect(server).to.have.property("crl", undefined);

      const seen: string[] = [];
      server.prependListener("secureConnection", (socket) => seen.push("socket") && socket.write("secret"));
      // The only event with the socket before the verdict.
      server.on("keylog", (_, socket: TLSSocket) => socket.on("data", () => seen.push("data")));
      await revoke(CLIENT, tls);
      expect(await refusal(server, connect(address))).to.equal("CERT_REVOKED");
      expect(seen).to.deep.equal([]);
    });
  }

  for (const judge of ["the library", "OpenSSL"])
    it(`accepts peers of the previous keys after a re-key until they are revoked, judged by ${judge}`, async () => {
      await mesh.rekey();
      await serving?.agent.refreshBundle();
      await serving?.agent.enrol();
      const [renewed, waiting] = [await open(serving), await open(calling)];
      const serverOf = async (tls: DeviceTls): Promise<Server> =>
        judge === "OpenSSL"
          ? createServer(await plainOptions(tls === renewed ? serving : calling), greet)
          : tls.protect(createServer(greet));
      const call = async (tls: DeviceTls, server: Server): Promise<TLSSocket> => {
        const address = await listen(server);
        return judge === "OpenSSL" ? connect({ ...address, ...tls.clientOptions(SCOPE) }) : tls.connect(address, SCOPE);
      };
      expect(await outcome(await call(waiting, await serverOf(renewed)))).to.equal(String(CLIENT));
      expect(await outcome(await call(renewed, await serverOf(waiting)))).to.equal(String(SERVER));
      await revoke(CLIENT, renewed);
      const server = await serverOf(renewed);
      expect(await refusal(server, await call(waiting, server))).to.equal("CERT_REVOKED");
      expect(await outcome(await call(renewed, await serverOf(waiting)))).to.equal("CERT_REVOKED");
    });

  it("refuses a peer of the previous keys from the end of the transition period, also before a refresh", async () => {
    await mesh.rekey();
    const { agent, keystore } = calling as TestDevice;
    const { chain, ca, crl } = await tlsMaterial(agent, keystore);
    const end = (agent.trust?.former?.since as number) + TRANSITION_SECONDS;
    expect(decodeX509Certificate(mesh.linkCertificate(), "link").notAfter).to.equal(end - 1);
    const list = new TlsList(derOf(crl), ca);
    const codes = [end - 1, end].map((now) => list.refusalOf(derOf(chain), now)?.code);
    expect(codes).to.deep.equal(["CRL_HAS_EXPIRED", "UNABLE_TO_GET_CRL"]);
  });

  it("refuses a second handshake of TLS 1.2, in which a client could show a revoked certificate", async () => {
    const minVersion = "TLSv1.2";
    const tls = await open(serving, { minVersion });
    const server = tls.protect(createServer((socket) => socket.on("error", () => undefined).resume()));
    const socket = connect({ ...(await limitedTo(minVersion)), ...(await listen(server)) });
    cleanUp.push(() => socket.destroy());
    await once(socket.resume(), "secureConnect");
    const result = await new Promise<NodeJS.ErrnoException | null>((resolve) =>
      socket.on("error", resolve).renegotiate({}, resolve),
    );
    expect(result?.code).to.equal("ERR_SSL_NO_RENEGOTIATION");
  });

  it("refuses clients without a certificate and of another mesh, also if the program loosens the server", async () => {
    const server = (await open(serving)).protect(createServer(greet));
    const address = await listen(server);
    const stranger = await plainOptions(await certified(await TestMesh.create(7, new RealClock()), 512));
    for (const rejectUnauthorized of [true, false]) {
      Object.assign(server, { rejectUnauthorized });
      for (const shown of [{}, stranger]) {
        expect(await refusal(server, connect({ ...shown, ...address, rejectUnauthorized: false }))).to.be.a("string");
      }
    }
  });

  it("refuses on both sides while the list is stale, and accepts again with the time", async () => {
    const clock = new SteppedClock();
    const [late, lateClient, client] = [
      await open(serving, { clock }),
      await open(calling, { clock }),
      await open(calling),
    ];
    const [lateServer, server] = [
      late.protect(createServer(greet)),
      (await open(serving)).protect(createServer(greet)),
    ];
    const [lateAddress, address] = [await listen(lateServer), await listen(server)];
    const { nextUpdate } = readCrlFrame(await (serving as TestDevice).agent.crl());
    clock.now = () => 1000 * (nextUpdate + 3_600);
    expect(await refusal(lateServer, client.connect(lateAddress, SCOPE))).to.equal("CRL_HAS_EXPIRED");
    expect(await outcome(lateClient.connect(address, SCOPE))).to.equal("CRL_HAS_EXPIRED");
    clock.now = () => Date.now();
    expect(await outcome(lateClient.connect(lateAddress, SCOPE))).to.equal(String(CLIENT));
  });

  for (const minVersion of ["TLSv1.3", "TLSv1.2"] as const) {
    it(`sends nothing to a revoked server or one of another scope, whatever the client's options, in ${minVersion}`, async () => {
      let received = "";
      const closed: Promise<unknown>[] = [];
      const options = { ...(await plainOptions(serving)), maxVersion: minVersion };
      const server = createServer(options, (socket) => {
        socket.on("error", () => undefined).on("data", (data: Buffer) => (received += data.toString()));
      });
      server.on("connection", (socket) => closed.push(new Promise((resolve) => socket.once("close", resolve))));
      const client = await open(calling, { minVersion });
      const loose: ConnectionOptions = { ...(await listen(server)), rejectUnauthorized: false };
      const pinned = (): Error => Object.assign(new Error("another key"), { code: "PINNED" });
      expect(await outcome(client.connect({ ...loose, checkServerIdentity: pinned }, SCOPE))).to.equal("PINNED");
      const blind = { ...loose, checkServerIdentity: () => undefined };
      expect(await outcome(client.connect(blind, "geo:u9"))).to.equal("out-of-scope");
      await revoke(SERVER, client);
      expect(await outcome(client.connect(blind, SCOPE))).to.equal("CERT_REVOKED");
      const own = { ...client.clientOptions(SCOPE), ...blind, rejectUnauthorized: true };
      expect(await outcome(connect(own))).to.equal("CERT_REVOKED");
      await Promise.all(closed);
      expect(received).to.equal("");
    });
  }

  it("closes a client's connection when its server is revoked", async () => {
    const server = (await open(serving)).protect(
      createServer((socket) => socket.on("error", () => undefined).resume()),
    );
    const client = await open(calling);
    const socket = client.connect(await listen(server), SCOPE);
    await once(socket, "secureConnect");
    expect([peerDevice(socket).index, socket.destroyed]).to.deep.equal([SERVER, false]);
    await revoke(SERVER, client);
    expect(socket.destroyed).to.equal(true);
  });

  it("serves HTTPS and HTTP/2 with a renewed certificate, until the client is revoked", async () => {
    const [tls, client] = [await open(serving), await open(calling)];
    const first = tls.protect(createHttpsServer((_, response) => response.end("answer")));
    const second = tls.protect(createSecureServer({}, (_, response) => response.end("answer")));
    const [address, http2Address] = [await listen(first), await listen(second)];
    await serving?.agent.renew();
    await tls.refresh();
    const sent = request({ ...address, createConnection: () => client.connect(address, SCOPE) }).end();
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    const { chain } = await tlsMaterial((serving as TestDevice).agent, (serving as TestDevice).keystore);
    expect(peerDevice(response.socket as TLSSocket)).to.deep.equal(decodeDeviceCertificate(derOf(chain)));
    await once(response.resume(), "end");
    const createConnection = (): TLSSocket => client.connect({ ...http2Address, ALPNProtocols: ["h2"] }, SCOPE);
    const session = connectHttp2(`https://127.0.0.1:${http2Address.port}`, { createConnection });
    expect(String(await once(session.request(), "data"))).to.equal("answer");
    session.destroy();

    await revoke(CLIENT, tls);
    expect(await refusal(first, client.connect(address, SCOPE))).to.equal("CERT_REVOKED");
    expect(await refusal(second, createConnection())).to.equal("CERT_REVOKED");
  });

  const derOf = (text: string): Uint8Array => parsePem(text)[0]?.der as Uint8Array;

  it("refuses a validator's certificate as a client's", async () => {
    const validator = mesh.validators[0]!;
    const cert = rootsPem([mesh.memberCertificate(validator)]);
    const server = (await open(serving)).protect(createServer((socket) => socket.resume().end("welcome")));
    const shown = { cert, key: validator.tlsKey.export({ format: "pem", type: "pkcs8" }) };
    const socket = connect({ ...(await limitedTo("TLSv1.3")), ...(await listen(server)), ...shown });
    expect(await refusal(server, socket)).to.equal("INVALID_PURPOSE");
  });

  it("refuses peers of stolen group keys after a recovery, even if it gets no new list", async () => {
    const stop = new AbortController();
    const clock = { now: Date.now, sleep: async () => undefined };
    const [tls, thief] = [await open(serving, { clock, onError: () => stop.abort() }), await open(calling)];
    const [guarded, plain] = [tls.protect(createServer(greet)), createServer(greet)];
    await tls.keepFresh(AbortSignal.abort(), plain);
    const addresses = [await listen(guarded), await listen(plain)];
    const outcomes = () => Promise.all(addresses.map((address) => outcome(thief.connect(address, SCOPE))));
    const fingerprint = await mesh.recover();
    for (const validator of mesh.validators) validator.misbehaviour = "dead";
    expect(await codeOf(tls.refresh())).to.equal("too-few-validators");
    expect(await outcomes()).to.deep.equal([String(CLIENT), String(CLIENT)]);
    await serving?.agent.adoptBundle(mesh.bundle, fingerprint);
    await tls.keepFresh(stop.signal, plain);
    expect(await outcomes()).to.deep.equal(["", ""]);
  });

  for (const form of ["names the next keys as a twin", "cannot be decoded"] as const) {
    it(`closes the connection of a thief of retired group keys whose certificate ${form}`, async () => {
      const { agent, keystore } = calling as TestDevice;
      const own = await tlsMaterial(agent, keystore);
      const { x509, leaf, authority } = decodeOriginal(derOf(own.chain));
      const next = decodeBundle(await mesh.rekeyedBundle(1)).crossCertificates[1] as Uint8Array;
      const keyId = keyIdentifier(decodeX509Certificate(next, "cross").key);
      const oid = derOid(X509_OID.device);
      const ofDevice = extension(oid, false, x509.extensions.get(Buffer.from(oid).toString("hex")) as Uint8Array);
      const added =
        form === "cannot be decoded" ? ofDevice : twinExtension({ signature: x509.signature, keyId, addresses: [] });
      const tbs = leafToSign({ ...leaf, own: Buffer.concat([ofDevice, added]), usages: PROFILES.peer }, authority);
      const cert = rootsPem([signedBySwarm(tbs, mesh.signByEd25519(tbs))]);

      const tls = await open(serving);
      const server = tls.watch(createServer(await plainOptions(serving)));
      const options = { ...(await limitedTo("TLSv1.3")), ...(await listen(server)), cert };
      await mesh.rekey();
      await serving?.agent.refreshBundle();
      const thief = connect(options);
      cleanUp.push(() => thief.destroy());
      thief.on("error", () => undefined);
      const [socket] = (await once(server, "secureConnection")) as [TLSSocket];
      socket.on("error", () => undefined);
      cleanUp.push(() => socket.destroy());
      mesh.clock.now = () => Date.now() + 1000 * TRANSITION_SECONDS;
      mesh.nextHead();
      await tls.refresh();
      expect(socket.destroyed).to.equal(true);
    });
  }

  it("refuses a peer that a root in `ca.crt` has certified with the group key's identifier", async () => {
    const { agent, keystore } = calling as TestDevice;
    const own = await tlsMaterial(agent, keystore);
    const root = decodeX509Certificate(decodeBundle(mesh.bundle).root, "root");
    const [authority, thief] = [decodeX509Certificate(derOf(own.ca), "ca"), ed25519Holder("thief")];
    const fields = decodeDeviceCertificate(derOf(own.chain));
    // Under the mesh's own name, OpenSSL would prefer the true authority as the issuer.
    const label = "0badc0de";
    const issuer = encodeTbsCertificate({
      ...authority,
      issuer: root.subject,
      subject: authorityName(label),
      key: thief.key,
      issuerKeyType: rootHolder.key.type,
      extensions: caExtensions(authority.key, 0, keyIdentifier(rootHolder.key)),
    });
    const leaf = deviceCertificateToSign(fields, [], { ...fields.authority, label });
    const chain = rootsPem([
      signedBySwarm(leaf, await thief.sign(leaf)),
      encodeX509Certificate(issuer, rootHolder.key.type, await rootHolder.sign(issuer)),
    ]);
    const forged = { key: own.key.export({ format: "pem", type: "pkcs8" }), cert: chain, rejectUnauthorized: false };
    const files = await serving?.agent.tlsFiles();
    const inOverlap = {
      ...serving?.agent,
      tlsFiles: async () => ({ ...files, ca: own.ca + rootsPem([root.encoded]) }),
    };
    const tls = await open(serving, { agent: inOverlap as Agent });

    const [guarded, plain] = [
      tls.protect(createServer(greet)),
      createServer({ ...(await plainOptions(serving)), ca: own.ca + rootsPem([root.encoded]) }, greet),
    ];
    const address = await listen(guarded);
    expect(await refusal(guarded, connect({ ...forged, ...address }))).to.equal("CERT_SIGNATURE_FAILURE");
    expect(await refusal(plain, connect({ ...forged, ...(await listen(plain)) }))).to.be.a("string");
    expect(await outcome(tls.connect(await listen(createServer(forged)), SCOPE))).to.equal("CERT_SIGNATURE_FAILURE");
    expect(await outcome((await open(calling)).connect(address, SCOPE))).to.equal(String(CLIENT));
  });

  it("accepts only within the list's times, under its signature, and for its issuer", async () => {
    const materialOf = ({ agent, keystore }: TestDevice) => tlsMaterial(agent, keystore);
    const { chain, ca, crl } = await materialOf(calling as TestDevice);
    const foreign = await materialOf(await certified(await TestMesh.create(7, new RealClock()), 512));
    const [leaf, list] = [derOf(chain), new TlsList(derOf(crl), ca)];
    const { thisUpdate, nextUpdate } = readCrlFrame(list.encoded);
    const from = thisUpdate - CLOCK_SKEW_SECONDS;
    expect([from - 1, from, nextUpdate - 1, nextUpdate].map((now) => list.refusalOf(leaf, now)?.code)).to.deep.equal([
      "CRL_NOT_YET_VALID",
      undefined,
      undefined,
      "CRL_HAS_EXPIRED",
    ]);
    expect(list.refusalOf(derOf(foreign.chain), from)?.code).to.equal("UNABLE_TO_GET_CRL");
    expect(list.refusalOf(leaf.subarray(1), from)?.code).to.equal("UNABLE_TO_GET_CRL");
    expect(new TlsList(list.encoded, foreign.ca).refusalOf(leaf, from)?.code).to.equal("CRL_SIGNATURE_FAILURE");

    const fields = decodeDeviceCertificate(leaf);
    const tbs = deviceCertificateToSign({ ...fields, notBefore: from - 60, expires: from + 10 }, [], fields.authority);
    expect(list.refusalOf(signX509(tbs), from)?.code).to.equal("CERT_SIGNATURE_FAILURE");
    const short = signedBySwarm(tbs, mesh.signByEd25519(tbs));
    expect(list.refusalOf(short, from)).to.equal(undefined);
    expect(list.refusalOf(short, from + 11)?.code).to.equal("CERT_HAS_EXPIRED");
  });
});
