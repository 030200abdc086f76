/** The peers that `DeviceTls` accepts, among devices of one mesh that are all valid. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createSecureServer } from "node:http2";
import { createServer as createHttpsServer, request } from "node:https";
import type { AddressInfo } from "node:net";
import { type ConnectionOptions, type Server, type TLSSocket, connect, createServer } from "node:tls";

import { expect } from "chai";
import mqtt from "mqtt";

import { pem } from "../../../src/base/encoding/pem.js";
import { signedBySwarm } from "../../../src/ca/core/x509/x509-authority.js";
import {
  type LeafFields,
  decodeDeviceCertificate,
  deviceCertificateToSign,
} from "../../../src/ca/core/x509/x509-leaf.js";
import { type ExpectedPeers, nameRefusal, peerDevice } from "../../../src/device/tls/tls-peers.js";
import { DeviceTls } from "../../../src/device/tls/tls.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { codeOfCall } from "../../errors.js";
import { type TestDevice, makeDevice } from "../device-fixture.js";
import { TestMesh } from "../mesh-fixture.js";
import { type PlainOptions, plainOptions } from "../plain-tls.js";
import { RealClock } from "../tls-mesh.js";

const [DOORS, VISITORS] = ["grp:local/doors", "grp:local/visitors"];
const VISITOR = { scope: VISITORS, index: 7, commonName: "broker.example.com" };
const UNNAMED = [
  [null, "", "doors", "broker.example.com", 7, NaN, [], {}, [[]], [DOORS, undefined], { scopes: [DOORS] }],
  [{ scope: "" }, { device: NaN }, { device: "7" }, { host: "" }, { scope: DOORS, device: undefined }],
].flat() as ExpectedPeers[];

describe("the expected peers of DeviceTls", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  let door: DeviceTls;
  /** A DNS name of the visitor. */
  let guest: string;
  const servers: Server[] = [];

  before(async () => {
    mesh = await TestMesh.create(4, new RealClock());
    device = await makeDevice(mesh, { changes: { scope: DOORS } });
    await device.agent.adoptBundle(mesh.bundle);
    // The test mesh certifies only areas. The fleet's scope is the delivered one, whatever the certificate has.
    await device.agent.enrol({ scope: "geo:u33d" });
    door = await DeviceTls.open(device);
    guest = door.names.commonName.replace(/^\d+/, "7");
  });
  after(async () => {
    for (const server of servers) server.close();
    await device.agent.close();
    await removeScratchFolders();
  });

  /** Returns the options of a peer that checks nothing, with a valid certificate that has these fields. */
  async function peer(fields: Partial<LeafFields>): Promise<PlainOptions> {
    const { key, cert } = await plainOptions(device);
    const own = decodeDeviceCertificate(new X509Certificate(cert as string).raw);
    const tbs = deviceCertificateToSign({ ...own, ...fields }, [], own.authority);
    return { key, cert: pem("CERTIFICATE", signedBySwarm(tbs, mesh.signByEd25519(tbs))), rejectUnauthorized: false };
  }

  async function listen(server: Server): Promise<{ host: string; port: number }> {
    servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  }

  const greet = (socket: TLSSocket): unknown =>
    socket
      .on("error", () => undefined)
      .resume()
      .end("served");

  /** Returns the server's data, or the code of the client's error. */
  const received = (socket: TLSSocket): Promise<string> =>
    socket.toArray().then(
      (chunks) => chunks.join(""),
      ({ code }: { code: string }) => code,
    );

  /** Returns "served" if a listener gets the client, and otherwise the code of the server's refusal. */
  function verdict(server: Server, client: ConnectionOptions): Promise<unknown> {
    const socket = connect(client).on("error", () => undefined);
    return new Promise((resolve) => {
      server.prependOnceListener("secureConnection", () => resolve("served"));
      server.once("tlsClientError", ({ code }: NodeJS.ErrnoException) => resolve(code));
    }).finally(() => socket.destroy());
  }

  const CLIENTS: Record<string, (options: ConnectionOptions, server: ExpectedPeers) => TLSSocket> = {
    connect: (options, server) => door.connect(options, server),
    clientOptions: (options, server) => connect({ ...door.clientOptions(server), ...options }),
    reconnectOptions: (options, server) => connect({ ...door.reconnectOptions(server), ...options }),
  };

  for (const [name, dial] of Object.entries(CLIENTS)) {
    it(`a client by ${name} has to name its server`, () => {
      for (const server of [undefined as never, ...UNNAMED]) {
        const code = codeOfCall(() => dial({ host: "127.0.0.1", port: 0 }, server));
        expect(code, JSON.stringify(server)).to.equal("peer-not-named");
      }
    });

    it(`a client by ${name} accepts only the scope, device or host that it names`, async () => {
      const address = await listen(createServer(await peer(VISITOR), greet));
      const cases: [ExpectedPeers, string, ConnectionOptions?][] = [
        [VISITORS, "served"],
        ["grp:local", "served"],
        [[DOORS, VISITORS], "served"],
        [{ scope: VISITORS, device: 7, host: `${guest.toUpperCase()}.` }, "served"],
        [VISITORS, "served", { servername: guest }],
        [DOORS, "out-of-scope"],
        ["grp:local/visit", "out-of-scope"],
        [`${VISITORS}/day`, "out-of-scope"],
        [{ scope: DOORS, device: 7 }, "out-of-scope"],
        [{ device: 0 }, "unexpected-peer"],
        [[{ scope: VISITORS, device: 8 }, DOORS], "unexpected-peer"],
        [{ host: VISITOR.commonName }, "unexpected-peer"],
        [{ host: "127.0.0.1" }, "unexpected-peer"],
        [VISITORS, "unexpected-peer", { servername: VISITOR.commonName }],
      ];
      for (const [server, outcome, own] of cases) {
        expect(await received(dial({ ...address, ...own }, server)), JSON.stringify(server)).to.equal(outcome);
      }
    });

    for (const maxVersion of ["TLSv1.3", "TLSv1.2"] as const) {
      it(`a client by ${name} sends nothing to another server, whatever its own options, in ${maxVersion}`, async () => {
        const usual = door;
        door = await DeviceTls.open({ ...device, minVersion: maxVersion });
        try {
          let heard = "";
          const closed: Promise<unknown>[] = [];
          const server = createServer({ ...(await peer(VISITOR)), maxVersion }, (socket) => {
            greet(socket.on("data", (data: Buffer) => (heard += data.toString())));
          }).on("connection", (socket) => closed.push(new Promise((resolve) => socket.once("close", resolve))));
          const address = await listen(server);
          const checkServerIdentity = (): undefined => undefined;
          const earlier = connect({
            ...(await plainOptions(device)),
            secureOptions: 0,
            ...address,
            checkServerIdentity,
          });
          const [session] = (await once(earlier.resume(), "session")) as [Buffer];
          for (const own of [{ checkServerIdentity }, { rejectUnauthorized: false }, { session }]) {
            const socket = dial({ ...address, ...own }, DOORS);
            socket.write("secret");
            expect(await received(socket), Object.keys(own)[0]).to.match(/^(out-of-scope|UNABLE_TO_GET_ISSUER_CERT)$/);
          }
          await Promise.all(closed);
          expect(heard).to.equal("");
        } finally {
          door = usual;
        }
      });
    }
  }

  it("a client by connect may name its server by the servername alone", async () => {
    const address = await listen(createServer(await peer(VISITOR), greet));
    const call = (servername: string): Promise<string> => received(door.connect({ ...address, servername }));
    expect([await call(guest), await call("broker.example.com")]).to.deep.equal(["served", "unexpected-peer"]);
    expect(codeOfCall(() => call(""))).to.equal("peer-not-named");
  });

  it("an expected host may be an own name or the address in a certificate", async () => {
    const { cert } = await peer({ ownNames: ["2001:db8::7", "guest.test"] });
    const { raw } = new X509Certificate(cert as string);
    const hosts = ["guest.test", "2001:DB8:0::7", "2001:db8::8", "a.guest.test"];
    const codes = hosts.map((host) => nameRefusal(raw, [{ host }])?.code);
    expect(codes).to.deep.equal([undefined, undefined, "unexpected-peer", "unexpected-peer"]);
  });

  it("a library that caches sessions gets none from a client's options", async () => {
    const address = await listen(createServer(await peer(VISITOR), greet));
    const socket = connect({ ...door.reconnectOptions(VISITORS), ...address });
    expect(await received(socket.on("session", () => expect.fail("it got a session")))).to.equal("served");
  });

  it("HTTPS and MQTT clients check the named server, and not the address that they call", async () => {
    const options = await peer(VISITOR);
    const web = await listen(createHttpsServer(options, (_, response) => response.end()));
    const connectionAccepted = Buffer.from("20020000", "hex");
    const broker = await listen(
      createServer(options, (socket) =>
        socket
          .on("error", () => undefined)
          .resume()
          .write(connectionAccepted),
      ),
    );
    const outcome = (result: Promise<unknown>): Promise<string> =>
      result.then(
        () => "served",
        ({ code }: { code: string }) => code,
      );
    for (const [scope, expected] of Object.entries({ [VISITORS]: "served", [DOORS]: "out-of-scope" })) {
      const sent = request({
        ...door.clientOptions(scope),
        port: web.port,
        host: "localhost",
        family: 4,
        agent: false,
      });
      expect(await outcome(once(sent.end(), "response"))).to.equal(expected);
      const client = mqtt.connectAsync(`mqtts://localhost:${broker.port}`, door.reconnectOptions(scope), false);
      expect(await outcome(client.then((one) => one.endAsync(true)))).to.equal(expected);
    }
  });

  for (const [name, create] of Object.entries({
    tls: createServer,
    https: createHttpsServer,
    http2: createSecureServer,
  })) {
    it(`a protected server of node:${name} admits its own fleet, unless it lists others`, async () => {
      const server = (create as () => Server)();
      const address = await listen(server);
      const cases: [ExpectedPeers | undefined, Partial<LeafFields>, string][] = [
        [undefined, { scope: DOORS }, "served"],
        [undefined, { scope: `${DOORS}/east` }, "served"],
        [undefined, VISITOR, "out-of-scope"],
        [undefined, { scope: "grp:local" }, "out-of-scope"],
        [undefined, { scope: `${DOORS}-old` }, "out-of-scope"],
        [[DOORS, VISITORS], VISITOR, "served"],
        [VISITORS, { scope: DOORS }, "out-of-scope"],
        [[{ device: 7 }], VISITOR, "served"],
        [[{ device: 8 }], VISITOR, "unexpected-peer"],
        ["geo:u33", { scope: "geo:u33d" }, "served"],
        ["geo:u33", { scope: "geo:u" }, "out-of-scope"],
      ];
      for (const [clients, fields, outcome] of cases) {
        const found = await verdict(door.protect(server, clients), { ...(await peer(fields)), ...address });
        expect(found, JSON.stringify([clients, fields])).to.equal(outcome);
      }
    });
  }

  it("a server that has moved to a narrower scope admits its whole fleet", async () => {
    const moved = await makeDevice(mesh, { base: 512 });
    await moved.agent.adoptBundle(mesh.bundle);
    await moved.agent.enrol({ scope: "geo:u33de" });
    const server = (await DeviceTls.open(moved)).protect(createServer(greet));
    await moved.agent.close();
    const client = { ...(await peer({ scope: "geo:u33dw" })), ...(await listen(server)) };
    expect(await verdict(server, client)).to.equal("served");
  });

  it("a server refuses a client of another fleet that resumes a session", async () => {
    const server = (await DeviceTls.open({ ...device, minVersion: "TLSv1.2" })).protect(createServer(greet), VISITORS);
    let cached: Buffer | undefined;
    server.on("newSession", (_, data: Buffer, done: () => void) => ((cached = data), done()));
    server.on("resumeSession", (_, done) => done(null, cached));
    const client = { ...(await peer(VISITOR)), ...(await listen(server)), maxVersion: "TLSv1.2" } as const;
    const first = connect(client);
    const [[session]] = await Promise.all([once(first, "session"), received(first)]);
    const strict = (await DeviceTls.open({ ...device, minVersion: "TLSv1.2" })).protect(createServer(greet));
    let isOffered = false;
    strict.on("resumeSession", (_, done) => ((isOffered = true), done(null, cached)));
    expect(await verdict(strict, { ...client, ...(await listen(strict)), session })).to.equal("out-of-scope");
    expect(isOffered).to.equal(true);
  });

  it("keepFresh restricts an unprotected server to its own fleet, and keeps the list of a protected one", async () => {
    const [bare, listing] = [
      createServer(await plainOptions(device), greet),
      door.protect(createServer(greet), VISITORS),
    ];
    await door.keepFresh(AbortSignal.abort(), bare, listing);
    const visitor = await peer(VISITOR);
    expect(await verdict(bare, { ...visitor, ...(await listen(bare)) })).to.equal("out-of-scope");
    expect(await verdict(listing, { ...visitor, ...(await listen(listing)) })).to.equal("served");
  });

  it("protect and peerDevice refuse a list that names no peer", async () => {
    const socket = door.connect(await listen(createServer(await peer(VISITOR), greet)), VISITORS);
    await once(socket, "secureConnect");
    expect(codeOfCall(() => peerDevice(socket, { device: 8 }))).to.equal("unexpected-peer");
    for (const clients of UNNAMED) {
      expect(codeOfCall(() => door.protect(createServer(), clients))).to.equal("peer-not-named");
      expect(codeOfCall(() => peerDevice(socket, clients))).to.equal("peer-not-named");
    }
    socket.destroy();
  });

  it("DeviceTls hands out no server options or context, which would admit every device", () => {
    for (const member of ["serverOptions", "context"]) {
      expect(codeOfCall(() => Reflect.get(door, member))).to.equal("tls-member-removed");
    }
  });
});
