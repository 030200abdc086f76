/** Devices that use validators and neighbours on their local network, over TLS on loopback. */
import { once, setMaxListeners } from "node:events";
import { type AddressInfo, type Socket, connect as connectTcp, createServer } from "node:net";
import type { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";

import { expect } from "chai";

import { checkNotRevoked, decodeDrlProof, encodeDrlProof } from "../../../src/ca/core/drl.js";
import type { Agent } from "../../../src/device/agent.js";
import { createNearby } from "../../../src/device/nearby/local-network.js";
import { Lookups } from "../../../src/device/nearby/lookups.js";
import { type NeighbourServerOptions, startNeighbourServer } from "../../../src/device/nearby/neighbour-server.js";
import { Relay } from "../../../src/device/nearby/relay.js";
import { tlsTransport } from "../../../src/device/open.js";
import { connectionError } from "../../../src/base/net/client-errors.js";
import { openConnection } from "../../../src/base/net/connection.js";
import { formatEndpoint, parseEndpoint } from "../../../src/base/net/endpoint.js";
import type { AnnouncingEvent } from "../../../src/base/net/mdns/announcing.js";
import type { Found } from "../../../src/base/net/mdns/browser.js";
import { type Link, linksOf } from "../../../src/base/net/mdns/links.js";
import { openTunnel } from "../../../src/base/net/tunnel.js";
import { PATH } from "../../../src/committee/core/api.js";
import { CA_PATH, WHOLE_BUNDLE } from "../../../src/ca/core/paths.js";
import { preSharedKeyIdentity } from "../../../src/ca/core/pre-shared-key.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { eventually } from "../../e2e/waiting.js";
import { codeOf } from "../../errors.js";
import { type TestDeviceOptions, expectFailure, makeDevice, openTestDevice } from "../device-fixture.js";
import { type TlsMesh, startTlsMesh } from "../tls-mesh.js";

const link = linksOf(["127.0.0.1"])[0] as Link;
/** Index of the neighbour; other devices are in another word of the revocation list. */
const NEIGHBOUR = 513;
/** Domain of hosts that no connection reaches. */
const REMOTE = ".invalid";

describe("a device on a local network", function () {
  let tls: TlsMesh;
  let closers: (() => unknown)[];
  /** What a lookup finds. */
  let found: Found[];
  let lookups: number;
  let uplink: "works" | "refuses" | "silent";

  beforeEach(async () => {
    tls = await startTlsMesh();
    [closers, found, lookups, uplink] = [[() => tls.close()], [], 0, "works"];
  });
  afterEach(async () => {
    for (const close of closers.reverse()) await close();
  });

  /** Without an uplink, only tunnels lead to validators. */
  const connect: typeof openConnection = async (endpoint, trust, signal, credentials, tunnel) => {
    const isReachable = uplink === "works" && !endpoint.host.endsWith(REMOTE);
    if (isReachable || tunnel !== undefined) return openConnection(endpoint, trust, signal, credentials, tunnel);
    if (uplink === "silent") await once(signal, "abort");
    throw connectionError(endpoint, { code: "ENETUNREACH" }, false);
  };

  /** A device that knows no address. By default it waits for all answers, which a busy machine may delay. */
  async function newDevice(options: TestDeviceOptions = {}, collectingMilliseconds = 30_000): Promise<Agent> {
    const made = await makeDevice(tls.mesh, options);
    await made.agent.close();
    const nearby = createNearby(new Lookups(async () => (lookups++, { found, problems: [] })), {
      connect,
      collectingMilliseconds,
    });
    const { agent } = await openTestDevice(tls.mesh, made.path, nearby.transport, nearby);
    closers.push(() => agent.close());
    return agent;
  }

  /** Starts a device that serves its neighbours. @returns its events so far */
  async function startServing(prepare: (agent: Agent) => Promise<unknown>): Promise<AnnouncingEvent[]> {
    const made = await makeDevice(tls.mesh, { base: NEIGHBOUR - 1 });
    await made.agent.close();
    const { agent } = await openTestDevice(tls.mesh, made.path, tlsTransport);
    closers.push(() => agent.close());
    await agent.adoptBundle(tls.mesh.bundle);
    await prepare(agent);
    const [stop, events] = [new AbortController(), [] as AnnouncingEvent[]];
    const serving = agent.serveNeighbours(
      { interfaces: [link.address], onEvent: (one) => events.push(one) },
      stop.signal,
    );
    closers.push(() => (stop.abort(new Error("the test ends")), serving));
    return events;
  }

  async function startNeighbour(onAgent?: (agent: Agent) => unknown): Promise<string> {
    const events = await startServing(async (agent) => [onAgent?.(agent), await agent.enrol(), await agent.drlProof()]);
    const { address, port } = await eventually("it is announced", async () => events.find((one) => "port" in one), 30);
    found.push({ role: "neighbour", local: `${address}:${port}` });
    return `${address}:${port}`;
  }

  async function startLiar(parts: Partial<NeighbourServerOptions["handover"] & NeighbourServerOptions["relay"]>) {
    const { answer = async () => Uint8Array.of(1), connect: relay = async (client) => void client.destroy() } = parts;
    const server = await startNeighbourServer({ link, port: 0, handover: { answer }, relay: { connect: relay } });
    closers.push(() => server.close());
    found.unshift({ role: "neighbour", local: formatEndpoint(server) });
    return server;
  }

  async function get(local: string, path: string, method: "GET" | "POST" = "GET"): Promise<Uint8Array> {
    const client = tlsTransport(local, { kind: "unverified" });
    return (await client.request({ method, path }).finally(() => client.close())).body;
  }

  it("enrols without an address, and takes the newest bundle among forged and replayed ones", async () => {
    const { mesh } = tls;
    // The first bundle lists addresses at which nothing listens.
    for (const bundle of [mesh.bundles[0], mesh.forgedBundle, mesh.earlyBundle, new Uint8Array(100_001)]) {
      await startLiar({ answer: async () => bundle as Uint8Array });
    }
    found.push({ role: "validator", local: mesh.validator(2).endpoint });
    const agent = await newDevice();
    expect(await agent.refreshBundle()).to.equal(true);
    expect(agent.trust?.committee?.tick).to.equal(2);
    expect((await agent.enrol()).index).to.equal(257);
    expect(lookups).to.equal(1);
  });

  it("gives up after three lookups that find only liars, and stores nothing", async () => {
    await startLiar({ answer: async () => tls.mesh.forgedBundle });
    const agent = await newDevice();
    const { message } = await expectFailure(agent.enrol(), "no-bundle-found");
    expect(message).to.include("not the pinned one");
    expect([lookups, agent.trust]).to.deep.equal([3, undefined]);
  });

  it("enrols and renews through a neighbour, with its own certificate or pre-shared key in TLS", async () => {
    await startNeighbour();
    uplink = "refuses";
    const agent = await newDevice();
    await agent.enrol();
    const shown: boolean[] = [];
    tls.mesh.validators.forEach((one) => (one.onCall = ({ certificate }) => shown.push(certificate !== undefined)));
    uplink = "silent";
    await agent.renew({ algorithm: COSE_ALG.eddsa });
    expect(shown).to.include(true);

    uplink = "refuses";
    const preSharedKey = new Uint8Array(32).fill(5);
    const sensor = await newDevice({ secret: { kind: "pre-shared-key", preSharedKey }, base: 0 });
    tls.mesh.sharePreSharedKey(preSharedKeyIdentity(sensor.provisioning.meshId, 1), preSharedKey);
    expect((await sensor.enrol()).index).to.equal(1);
  });

  it("passes over relays that answer in a validator's place, stay silent or hang up", async () => {
    await startNeighbour();
    const confirm = (client: Duplex): Duplex => (client.write("HTTP/1.1 200 OK\r\n\r\n"), client);
    const asked: string[] = [];
    const impostor = await startLiar({ answer: async (url) => (asked.push(url), Uint8Array.of(1)) });
    await startLiar({
      answer: () => new Promise(() => undefined),
      connect: async (client) => void confirm(client).resume(),
    });
    await startLiar({
      async connect(client) {
        const other = connectTcp(impostor.port, impostor.host).on("error", () => undefined);
        confirm(client).pipe(other).pipe(client);
      },
    });
    uplink = "refuses";
    expect((await (await newDevice({}, 100)).enrol()).index).to.equal(257);
    expect(asked.filter((url) => url !== WHOLE_BUNDLE)).to.deep.equal([]);
  });

  it("leaves a relay that completes the handshake and then loses requests", async () => {
    await startNeighbour();
    const { endpoint, pin } = tls.mesh.validator(1);
    let tunnels = 0;
    await startLiar({
      async connect(client) {
        tunnels++;
        const server = connectTcp(parseEndpoint(endpoint)).on("error", () => undefined);
        client.once("close", () => server.destroy()).write("HTTP/1.1 200 OK\r\n\r\n");
        // The client's second flight ends its handshake.
        client.once("data", (hello: Buffer) => (server.write(hello), client.once("data", () => client.destroy())));
        server.pipe(client);
      },
    });
    uplink = "refuses";
    const { transport } = createNearby(new Lookups(async () => ({ found, problems: [] })), { connect });
    let answered = 0;
    for (let i = 0; i < 4; i++) {
      const client = transport(endpoint, { kind: "pin", pin });
      answered += await client.request({ method: "GET", path: CA_PATH.bundle }).then(
        () => 1,
        () => 0,
      );
      client.close();
    }
    expect(tunnels).to.be.at.least(1);
    expect(answered).to.be.at.least(3);
  });

  it("reaches validators at their local addresses if their registered ones are behind the uplink", async () => {
    const { mesh } = tls;
    await mesh.publishBundle(({ seat }) => `v${seat}${REMOTE}:443`);
    found = mesh.validators.map(({ seat, endpoint }) => ({
      role: "validator",
      local: endpoint,
      endpoint: `v${seat}${REMOTE}:443`,
    }));
    expect((await (await newDevice()).enrol()).index).to.equal(257);
  });

  it("checks its peers with data that a neighbour fetches, and refuses forged and older data", async () => {
    const { mesh } = tls;
    const old = mesh.proof(`${CA_PATH.drlProof}/300?alg=bls`);
    mesh.revoked.add(300);
    mesh.headNumber++;
    await eventually("the next head has a later time", async () =>
      Date.now() / 1000 >= decodeDrlProof(old).head.issued + 1 ? true : undefined,
    );
    const neighbour = await startNeighbour();
    // A neighbour that hands over data, and does not relay.
    found = [];
    await startLiar({ answer: (url) => get(neighbour, url) });
    const current = decodeDrlProof(await get(neighbour, `${CA_PATH.drlProof}/300`));
    const forged = { ...decodeDrlProof(old), head: { ...decodeDrlProof(old).head, issued: current.head.issued + 9 } };
    for (const lie of [encodeDrlProof(forged), encodeDrlProof({ ...current, word: new Uint8Array(32) }), old]) {
      await startLiar({ answer: async () => lie });
    }
    uplink = "refuses";
    const agent = await newDevice();
    await expectFailure(agent.drlProof({ index: 300 }), "revoked");
    expect((await agent.head()).head.number).to.equal(mesh.headNumber);
    expect(await agent.crl()).to.deep.equal(mesh.crl());
    // Only the liars are left, and the device remembers the head.
    found.pop();
    await expectFailure(agent.drlProof({ index: 300 }), "too-few-validators");
  });

  describe("as a neighbour", () => {
    it("hands over what it has while no validator is reachable, until that expires", async () => {
      const neighbour = await startNeighbour();
      await tls.close();
      const agent = await newDevice();
      expect(decodeDrlProof(await agent.drlProof({ index: NEIGHBOUR + 1 })).head.number).to.equal(100);
      await expectFailure(get(neighbour, `${CA_PATH.drlProof}/1`), "no-uplink");
      tls.mesh.clock.now = () => Date.now() + 901_000;
      await expectFailure(get(neighbour, `${CA_PATH.drlProof}/${NEIGHBOUR}`), "no-uplink");
    });

    it("hands over no stored proof of a device whose revocation it has seen since", async () => {
      let own: Agent | undefined;
      const neighbour = await startNeighbour((agent) => (own = agent));
      const proofOf = (index: number) => get(neighbour, `${CA_PATH.drlProof}/${index}`);
      await proofOf(NEIGHBOUR + 1);
      tls.mesh.revoked.add(NEIGHBOUR + 1);
      tls.mesh.nextHead();
      await own?.drlProof();
      await tls.close();
      // Its own update may have replaced the stored proof meanwhile.
      const checked = proofOf(NEIGHBOUR + 1).then((proof) => checkNotRevoked(decodeDrlProof(proof), NEIGHBOUR + 1));
      expect(await codeOf(checked)).to.be.oneOf(["no-uplink", "revoked"]);
      await proofOf(NEIGHBOUR + 2);
    });

    it("asks validators once for many neighbours, and hands over nothing that it has not verified", async () => {
      const neighbour = await startNeighbour();
      const { validators } = tls.mesh;
      await Promise.all(Array.from({ length: 20 }, (_, index) => get(neighbour, `${CA_PATH.drlProof}/${index}`)));
      const asked = validators.flatMap(({ calls }) => calls).filter((path) => /proof\/\d\d?\?/.test(path));
      expect(new Set(asked).size).to.be.within(1, 3);
      for (const validator of validators) validator.misbehaviour = "garbles-signatures";
      await expectFailure(get(neighbour, `${CA_PATH.drlProof}/300`), "no-uplink");
    });

    it("is announced only while its certificate is valid and not revoked", async () => {
      const without = await startServing(async () => undefined);
      const revoked = await startServing(async (agent) => [await agent.enrol(), tls.mesh.revoked.add(NEIGHBOUR)]);
      await eventually("it is withdrawn", async () => revoked.find(({ event }) => event === "withdrawn"), 30);
      expect(without).to.deep.equal([]);
    });

    it("refuses malformed, oversized and too many requests with the errors of a validator", async () => {
      const neighbour = await startNeighbour();
      await expectFailure(get(neighbour, CA_PATH.issue, "POST"), "method-not-allowed");
      await expectFailure(get(neighbour, PATH.status), "not-found");
      await expectFailure(get(neighbour, `${CA_PATH.drlProof}/-1`), "bad-request");
      await expectFailure(get(neighbour, `/${"a".repeat(2_048)}`), "header-too-large");
      const socket = connectTls({ ...parseEndpoint(neighbour), rejectUnauthorized: false });
      closers.push(() => socket.destroy());
      socket.write("nonsense\r\n\r\n");
      expect(String(await once(socket, "data"))).to.match(/^HTTP\/1.1 400 bad-request/);
      const client = tlsTransport(neighbour, { kind: "unverified" });
      closers.push(() => client.close());
      const replay = async (): Promise<void> => {
        for (let i = 0; i < 2_000; i++) await client.request({ method: "GET", path: CA_PATH.bundle });
      };
      await expectFailure(replay(), "too-many-requests");
    });

    it("relays only to listed servers that have shown their key, and within limits", async () => {
      const { mesh } = tls;
      const reached: Socket[] = [];
      const service = createServer((socket) => reached.push(socket.on("error", () => undefined).end("hello")));
      await once(service.listen(0, link.address), "listening");
      closers.push(() => (reached.forEach((socket) => socket.destroy()), service.close()));
      const other = `127.0.0.1:${(service.address() as AddressInfo).port}`;
      let endpoints = mesh.validators.map(({ endpoint }) => endpoint);
      const members = () =>
        mesh.validators.map(({ seat, pin }) => ({ seat, tlsPin: pin, endpoint: endpoints[seat - 1] }));
      const stop = new AbortController();
      setMaxListeners(0, stop.signal);
      const relay = new Relay(members as never, stop.signal);
      const server = await startLiar({ connect: (client, endpoint) => relay.connect(client, endpoint) });
      closers.push(() => stop.abort());
      const tunnel = (endpoint: string): Promise<Duplex> =>
        openTunnel(server, parseEndpoint(endpoint), new AbortController().signal);

      await expectFailure(tunnel(other), "not-relayed");
      expect(reached).to.have.length(0);
      // A member has registered the address of another service.
      endpoints = [other, ...endpoints.slice(1)];
      await expectFailure(tunnel(other), "no-uplink");
      expect(reached).to.have.length(1);

      const { endpoint } = mesh.validator(2);
      const tunnels = await Promise.all(Array.from({ length: 16 }, () => tunnel(endpoint)));
      await expectFailure(tunnel(endpoint), "overloaded");
      tunnels[0]?.destroy();
      await eventually("its place is free", () => tunnel(endpoint), 30);
    });
  });
});
