/** Mutual TLS between devices, with certificates and revocation lists of the test mesh. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { Agent, createServer as createHttpsServer, request } from "node:https";
import { type AddressInfo, type Socket, createServer as createNetServer } from "node:net";
import { type ConnectionOptions, type Server, type TLSSocket, connect, createServer } from "node:tls";

import { expect } from "chai";

import { pem } from "../../../src/base/encoding/pem.js";
import { readHandshakeMessages, suitesOf } from "../../../src/base/encoding/tls-handshake.js";
import { generateDeviceKey } from "../../../src/ca/client/provisioning/identity.js";
import { decodeDeviceCertificate, deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import type { TlsFiles } from "../../../src/device/agent.js";
import { peerDevice } from "../../../src/device/tls/tls-peers.js";
import { DeviceTls, type DeviceTlsEvent, type DeviceTlsOptions } from "../../../src/device/tls/tls.js";
import { TRANSITION_SECONDS, KEY_TYPE } from "../../../src/base/statements/cose.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { type TestDevice, type TestDeviceOptions, expectFailure, makeDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";
import { plainOptions } from "../plain-tls.js";
import { SteppedClock } from "../stepped-clock.js";
import { RealClock } from "../tls-mesh.js";

/**
 * Errors of a refused TLS 1.3 client. They depend on the time at which the alert arrives, since the client has already
 * sent data.
 */
const REFUSED = /^(ERR_SSL_|ECONNRESET|ENDED)/;

const SCOPE = "geo:u33";

/** On Node 22.18, a reset by the client is an uncaught exception if the server has no listener for it. */
const ignoreErrors = (socket: TLSSocket): TLSSocket => socket.on("error", () => undefined);

describe("mutual TLS of devices", () => {
  let mesh: TestMesh;
  const cleanUp: (() => unknown)[] = [];

  beforeEach(async () => void (mesh = await TestMesh.create(4, new RealClock())));
  afterEach(async () => {
    for (const step of cleanUp.splice(0).reverse()) await step();
  });
  after(removeScratchFolders);

  async function certified(options: TestDeviceOptions = {}): Promise<TestDevice> {
    const device = await makeDevice(mesh, options);
    cleanUp.push(() => device.agent.close());
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol();
    return device;
  }

  const open = ({ agent, keystore }: TestDevice, kept: Partial<DeviceTlsOptions> = {}): Promise<DeviceTls> =>
    DeviceTls.open({ agent, keystore, ...kept });

  /** Updates the settings from `tls` until the end of the test. */
  function keepFresh(tls: DeviceTls, ...servers: Server[]): void {
    const stop = new AbortController();
    const kept = tls.keepFresh(stop.signal, ...servers);
    cleanUp.push(() => {
      stop.abort(new Error("stopped"));
      return kept;
    });
  }

  /** Starts a server that returns its input after the index of the sender. */
  async function serve(tls: DeviceTls, scope?: string): Promise<Server> {
    const server = createServer((socket) => {
      socket.on("error", () => undefined);
      try {
        const { index } = peerDevice(socket, scope);
        socket.on("data", (text) => socket.write(`${index}: ${text.toString()}`));
      } catch (error) {
        socket.end((error as { code: string }).code);
      }
    });
    tls.protect(server).on("tlsClientError", () => undefined);
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    cleanUp.push(() => server.close());
    return server;
  }

  async function dial(server: Server, options: ConnectionOptions): Promise<TLSSocket> {
    const { port } = server.address() as AddressInfo;
    const socket = connect({ ...options, host: "127.0.0.1", port });
    cleanUp.push(() => socket.destroy());
    await once(socket, "secureConnect");
    return socket;
  }

  /** Reads the response. A TLS 1.3 client detects only here that its certificate was refused. */
  async function say(socket: TLSSocket, words: string): Promise<string> {
    socket.write(words);
    const [answer] = (await Promise.race([once(socket, "data"), once(socket, "end")])) as [Buffer?];
    if (answer === undefined) throw Object.assign(new Error("the connection ended"), { code: "ENDED" });
    return answer.toString();
  }

  const refusedWith = async (action: Promise<unknown>): Promise<string | undefined> =>
    action.then(
      () => expect.fail("it was accepted"),
      (error: NodeJS.ErrnoException) => error.code,
    );

  it("identifies both devices by index, for any type of key, in TLS 1.3", async () => {
    const server = await serve(await open(await certified()));
    const secret = { kind: "key", privateKey: generateDeviceKey(KEY_TYPE.p256) } as const;
    const client = await open(await certified({ base: 512, secret }));
    const socket = await dial(server, client.clientOptions("geo:u33"));
    expect(socket.getProtocol()).to.equal("TLSv1.3");
    expect(await say(socket, "hello")).to.equal("513: hello");
    expect(peerDevice(socket)).to.deep.include({ index: 257, scope: "geo:u33d" });
  });

  it("offers as a client only the cipher suites whose handshakes cannot authorise a new key at a validator", async () => {
    const client = await open(await certified({ base: 512 }));
    // A member that answers in place of the server gets the client's signature before the client refuses it.
    const listener = createNetServer((socket) => cleanUp.push(() => socket.destroy())).listen(0, "127.0.0.1");
    await once(listener, "listening");
    cleanUp.push(() => listener.close());
    const place = { host: "127.0.0.1", port: (listener.address() as AddressInfo).port };
    for (const start of [
      () => connect({ ...client.clientOptions(SCOPE), ...place }),
      () => client.connect(place, SCOPE),
    ]) {
      const outgoing = start().on("error", () => undefined);
      const [socket] = (await once(listener, "connection")) as [Socket];
      const [record] = (await once(socket, "data")) as [Buffer];
      outgoing.destroy();
      const offered = readHandshakeMessages(record.subarray(5)).flatMap(suitesOf);
      expect(offered.filter((suite) => suite !== 0xff)).to.deep.equal([0x1301, 0x1303]);
    }
  });

  it("returns the names in its certificate, also those that the registrar has chosen", async () => {
    const device = await certified();
    const files = (await device.agent.tlsFiles()) as TlsFiles;
    const own = decodeDeviceCertificate(new X509Certificate(files.certificate).raw);
    const commonName = `257.${own.authority.label}.swarm.internal`;
    const usual = { commonName, dnsNames: own.names, ipAddresses: [], serialNumber: undefined };
    expect((await open(device)).names).to.deep.equal(usual);

    const chosen = { commonName: "Lamp_7", serialNumber: "SN-7" };
    const tbs = deviceCertificateToSign({ ...own, ...chosen, ownNames: ["10.0.0.7", "lamp.test"] }, [], own.authority);
    const certificate = pem("CERTIFICATE", signedBySwarm(tbs, mesh.signByEd25519(tbs)));
    device.agent.tlsFiles = async () => ({ ...files, certificate, chain: certificate });
    const further = { dnsNames: [...own.names, "lamp.test"], ipAddresses: ["10.0.0.7"] };
    expect((await open(device)).names).to.deep.equal({ ...chosen, ...further });
  });

  it("shows its newest certificate and checks the newest list with a copy of its options for reconnecting", async () => {
    const [server, device] = [await serve(await open(await certified())), await certified({ base: 512 })];
    const client = await open(device);
    const options = { ...client.reconnectOptions("geo:u33") };
    const { serial } = await device.agent.renew();
    await client.refresh();
    const [[accepted]] = await Promise.all([once(server, "secureConnection"), dial(server, options)]);
    expect(peerDevice(accepted as TLSSocket).serial).to.deep.equal(serial);
    expect(await refusedWith(dial(server, client.reconnectOptions("geo:u9")))).to.equal("out-of-scope");
    mesh.revoked.add(257);
    mesh.headNumber += 1;
    await client.refresh();
    expect(await refusedWith(dial(server, options))).to.equal("CERT_REVOKED");
  });

  it("refuses a device that is certified for another scope", async () => {
    const tls = await open(await certified());
    const client = await open(await certified({ base: 512 }));
    expect(await refusedWith(dial(await serve(tls), client.clientOptions("geo:u9")))).to.equal("out-of-scope");
    const strict = await serve(tls, "geo:u9");
    expect(await say(await dial(strict, client.clientOptions(SCOPE)), "hello")).to.equal("out-of-scope");
  });

  it("refuses clients without a certificate, and those of another mesh with the same name", async () => {
    const server = await serve(await open(await certified()));
    const bare = await dial(server, { rejectUnauthorized: false });
    expect(await refusedWith(say(bare, "hello"))).to.match(REFUSED);
    mesh = await TestMesh.create(7, new RealClock());
    const device = await certified({ base: 512 });
    const stranger = await open(device);
    const shown = await dial(server, { ...(await plainOptions(device)), rejectUnauthorized: false });
    expect(await refusedWith(say(shown, "hello"))).to.match(REFUSED);
    expect(await refusedWith(dial(server, stranger.clientOptions(SCOPE)))).to.be.a("string");
  });

  it("refuses a revoked device from the next list on, also with an earlier session", async () => {
    const clock = new SteppedClock();
    const tls = await open(await certified(), { clock });
    const server = await serve(tls);
    keepFresh(tls, server);
    const client = { ...(await plainOptions(await certified({ base: 512 }))), checkServerIdentity: () => undefined };
    const before = await dial(server, client);
    let session: Buffer | undefined;
    before.on("session", (ticket: Buffer) => (session = ticket));
    expect(await say(before, "hello")).to.equal("513: hello");
    const same = await dial(server, { ...client, session });
    expect(await say(same, "hello")).to.equal("513: hello");
    // Its certificate may have expired since then, which only a complete handshake detects.
    expect(same.isSessionReused()).to.equal(false);

    mesh.revoked.add(513);
    mesh.headNumber += 1;
    await clock.step();
    const after = await dial(server, client);
    expect(await refusedWith(say(after, "hello"))).to.match(REFUSED);
    const resumed = await dial(server, { ...client, session });
    expect(await refusedWith(say(resumed, "hello"))).to.match(REFUSED);
  });

  it("verifies the server for each scope and list, also with an agent that keeps connections and sessions", async () => {
    // Like other software, this server resumes sessions.
    const options = { ...(await plainOptions(await certified())), secureOptions: 0 };
    const server = createHttpsServer(options, (_, response) => response.end("answer"));
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const client = await open(await certified({ base: 512 }));
    const agent = new Agent({ keepAlive: true });
    cleanUp.push(() => {
      agent.destroy();
      server.close();
    });
    const get = async (scope: string): Promise<void> => {
      const sent = request({ ...client.clientOptions(scope), agent, host: "127.0.0.1", port }).end();
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      response.resume();
      // The agent has the connection again after this event.
      await once(sent, "close");
    };
    await get("geo:u33");
    expect(await refusedWith(get("geo:u9"))).to.equal("out-of-scope");
    await get("geo:u33");

    mesh.revoked.add(257);
    mesh.headNumber += 1;
    await client.refresh();
    expect(await refusedWith(get("geo:u33"))).to.equal("CERT_REVOKED");
  });

  it("refuses a revoked server at clients with the next list", async () => {
    const server = await serve(await open(await certified()));
    const client = await open(await certified({ base: 512 }));
    await dial(server, client.clientOptions(SCOPE));
    mesh.revoked.add(257);
    mesh.headNumber += 1;
    expect(await client.refresh()).to.equal(true);
    expect(await refusedWith(dial(server, client.clientOptions(SCOPE)))).to.equal("CERT_REVOKED");
  });

  it("uses a renewed certificate with a new key without a restart, and keeps open connections", async () => {
    const device = await certified();
    const clock = new SteppedClock();
    const tls = await open(device, { clock });
    const server = await serve(tls);
    keepFresh(tls, server);
    const client = await open(await certified({ base: 512 }));
    const before = await dial(server, client.clientOptions(SCOPE));
    const serialOf = (socket: TLSSocket): string => socket.getPeerCertificate().serialNumber;
    await clock.step();
    expect(serialOf(await dial(server, client.clientOptions(SCOPE)))).to.equal(serialOf(before));

    await device.agent.renew({ newKey: KEY_TYPE.p256 });
    await clock.step();
    const after = await dial(server, client.clientOptions(SCOPE));
    expect(serialOf(after)).to.not.equal(serialOf(before));
    expect(peerDevice(after).key.type).to.equal(KEY_TYPE.p256);
    expect(await say(before, "still here")).to.equal("513: still here");
  });

  it("uses the key of the presented certificate while a renewal is being stored", async () => {
    const device = await certified();
    const stored = await device.store.certificate();
    await device.agent.renew({ newKey: KEY_TYPE.p256 });
    await device.store.saveCertificate(stored as Uint8Array);
    const server = await serve(await open(device));
    expect(peerDevice(await dial(server, (await open(device)).clientOptions(SCOPE))).key.type).to.equal(KEY_TYPE.p256);
  });

  it("continues with the stored files while no validator responds, and reports the reason", async () => {
    const errors: unknown[] = [];
    const clock = new SteppedClock();
    const tls = await open(await certified(), { clock, onError: (error) => errors.push(error) });
    const server = await serve(tls);
    keepFresh(tls, server);
    const client = await open(await certified({ base: 512 }));
    for (const validator of mesh.validators) validator.misbehaviour = "dead";
    await clock.step();
    expect(errors).to.have.length(1);
    expect(errors[0]).to.have.property("code", "too-few-validators");
    expect(await say(await dial(server, client.clientOptions(SCOPE)), "hello")).to.equal("513: hello");
  });

  describe("on open connections", () => {
    const revoke = (index: number): void => {
      mesh.revoked.add(index);
      mesh.headNumber += 1;
    };

    /** Connects device 513 to device 257. The one in `role` watches the connection, with a clock that the test can advance. */
    async function connected(role: "server" | "client", options: Partial<DeviceTlsOptions> = {}) {
      const events: Omit<DeviceTlsEvent, "socket">[] = [];
      const clock = new SteppedClock();
      const onEvent = ({ event, index, closed }: DeviceTlsEvent): void => void events.push({ event, index, closed });
      const watching = { clock, onEvent, ...options };
      const devices = { server: await certified(), client: await certified({ base: 512 }) };
      const serving = await open(devices.server, role === "server" ? watching : {});
      const server = await serve(serving);
      const client = await open(devices.client, role === "client" ? watching : {});
      if (role === "server") keepFresh(serving, server);
      else keepFresh(client);
      const { port } = server.address() as AddressInfo;
      const socket = connect({ ...client.clientOptions(SCOPE), host: "127.0.0.1", port });
      if (role === "client") client.watch(socket);
      cleanUp.push(() => socket.destroy());
      const closed = new Promise((resolve) => socket.on("error", () => undefined).once("close", resolve));
      expect(await say(socket, "hello")).to.equal("513: hello");
      const expire = (): void => {
        const { expires } = peerDevice(socket);
        clock.now = () => 1000 * (expires + 600);
      };
      return {
        agent: devices[role].agent,
        events,
        clock,
        socket,
        closed,
        expire,
        index: role === "server" ? 513 : 257,
      };
    }

    for (const role of ["server", "client"] as const) {
      it(`closes that of a revoked peer as a ${role}, and reports it`, async () => {
        const { events, clock, socket, closed, index } = await connected(role);
        revoke(769);
        await clock.step();
        expect(await say(socket, "still here")).to.equal("513: still here");
        revoke(index);
        await clock.step();
        expect(events).to.deep.equal([{ event: "peer-revoked", index, closed: true }]);
        await closed;
      });

      it(`closes that of a peer under stolen group keys as a ${role}, also while no validator responds`, async () => {
        const { agent, events, clock, closed, index } = await connected(role);
        const fingerprint = await mesh.recover();
        for (const validator of mesh.validators) validator.misbehaviour = "dead";
        await agent.adoptBundle(mesh.bundle, fingerprint);
        await clock.step();
        expect(events).to.deep.equal([{ event: "peer-revoked", index, closed: true }]);
        await closed;
      });

      it(`closes that of a peer under retired group keys as a ${role}, a day after the re-key`, async () => {
        const { agent, events, clock, socket, closed, index } = await connected(role);
        await mesh.rekey();
        await agent.refreshBundle();
        await clock.step();
        expect(await say(socket, "still here")).to.equal("513: still here");
        clock.now = mesh.clock.now = () => Date.now() + 1000 * TRANSITION_SECONDS;
        await clock.step();
        expect(events).to.deep.equal([{ event: "peer-revoked", index, closed: true }]);
        await closed;
      });

      it(`closes that of an expired peer as a ${role} if asked to, also while no validator responds`, async () => {
        const { events, clock, closed, expire, index } = await connected(role, { closeWhen: ["revoked", "expired"] });
        for (const validator of mesh.validators) validator.misbehaviour = "dead";
        expire();
        await clock.step();
        expect(events).to.deep.equal([{ event: "peer-expired", index, closed: true }]);
        await closed;
      });
    }

    it("keeps that of an expired peer by default, until the device is revoked, which no list shows", async () => {
      const { events, clock, socket, closed, expire, index } = await connected("server");
      expire();
      await clock.step();
      await clock.step();
      expect(await say(socket, "still here")).to.equal("513: still here");
      mesh.headNumber += 1;
      // The list of this head, without the certificate.
      mesh.crl();
      mesh.revoked.add(index);
      await clock.step();
      expect(events).to.deep.equal([
        { event: "peer-expired", index, closed: false },
        { event: "peer-revoked", index, closed: true },
      ]);
      await closed;
    });

    it("only reports a revoked peer, once, if no reason closes connections", async () => {
      const { events, clock, socket, index } = await connected("server", { closeWhen: [] });
      revoke(index);
      await clock.step();
      await clock.step();
      expect(events).to.deep.equal([{ event: "peer-revoked", index, closed: false }]);
      expect(await say(socket, "still here")).to.equal("513: still here");
    });

    it("ends the response of a revoked HTTPS server, and a connection that is watched only afterwards", async () => {
      const options = await plainOptions(await certified());
      const server = createHttpsServer(options, (_, response) => response.write("first part"));
      server.listen(0, "127.0.0.1");
      await once(server, "listening");
      cleanUp.push(() => server.close());
      const client = await open(await certified({ base: 512 }));
      const late = await dial(server, client.clientOptions(SCOPE));
      const { port } = server.address() as AddressInfo;
      const sent = request({ ...client.clientOptions(SCOPE), agent: false, host: "127.0.0.1", port }).end();
      sent.on("socket", (socket) => client.watch(socket as TLSSocket));
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      const ended = refusedWith(once(response.resume(), "end"));
      revoke(257);
      await client.refresh();
      expect(await ended).to.equal("ECONNRESET");
      expect([late.destroyed, client.watch(late).destroyed]).to.deep.equal([false, true]);
    });

    it("refuses an unknown reason", async () => {
      await expectFailure(open(await certified(), { closeWhen: ["held" as never] }), "close-reason-unknown");
    });
  });

  it("does not identify a peer without a certificate", async () => {
    const server = createServer({ ...(await plainOptions(await certified())), requestCert: false }, ignoreErrors);
    const asked = once(server, "secureConnection") as Promise<[TLSSocket]>;
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    cleanUp.push(() => server.close());
    await dial(server, (await open(await certified({ base: 512 }))).clientOptions(SCOPE));
    const [socket] = await asked;
    expect(() => peerDevice(socket))
      .to.throw("the peer presented no certificate")
      .with.property("code", "no-certificate");
  });

  it("does not identify a peer whose certificate TLS has not verified", async () => {
    const options = await plainOptions(await certified());
    // The server trusts no authority of the mesh, so the client's certificate is as good as a forged one.
    const server = createServer({ ...options, ca: [], crl: undefined, rejectUnauthorized: false }, ignoreErrors);
    const asked = once(server, "secureConnection") as Promise<[TLSSocket]>;
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    cleanUp.push(() => server.close());
    await dial(server, (await open(await certified({ base: 512 }))).clientOptions(SCOPE));
    const [socket] = await asked;
    expect(() => peerDevice(socket))
      .to.throw("TLS has not verified the peer's certificate")
      .with.property("code", "no-certificate");
  });

  it("explains the remedy if there is no X.509 certificate", async () => {
    mesh.offersX509 = false;
    await expectFailure(open(await certified()), "no-x509");
  });
});
