/** Requests without TLS on a TLS port. */
import { once } from "node:events";
import { type Socket, connect } from "node:net";

import { expect } from "chai";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import type { Peer, Route, ServerOptions } from "../../../src/base/net/server.js";
import { type Fixture, closeAll, onClose, serve, untilClosed } from "./server-fixture.js";

const get = (path: string, more = "connection: close\r\n"): string => `GET ${path} HTTP/1.1\r\nhost: v\r\n${more}\r\n`;
const post = (path: string, length: number, body = ""): string =>
  get(path, `connection: close\r\ncontent-type: application/cbor\r\ncontent-length: ${length}\r\n`).replace(
    "GET",
    "POST",
  ) + body;
const statusOf = (answer: string): number => Number(answer.split(" ", 2)[1]);
const headerNames = (answer: string): string[] =>
  [...(answer.split("\r\n\r\n")[0] as string).matchAll(/\n([^:]+):/g)].map(([, name = ""]) => name.toLowerCase());

describe("a TLS port with plain routes", () => {
  const peers: Peer[] = [];
  const handle: Route["handle"] = ({ peer, body }) => {
    peers.push(peer);
    return { body: encodeCbor(body), etag: '"1"', headers: { "swarmkeep-roots": "3" }, maximumAge: 1, isCheap: false };
  };
  const routes: Route[] = [
    { method: "GET", path: "/open", allowsPlain: true, handle },
    { method: "POST", path: "/open", handle },
    { method: "POST", path: "/echo", allowsPlain: true, handle },
  ];
  const start = (options: Partial<ServerOptions> = {}): Promise<Fixture> =>
    serve({ routes, plainRoutes: true, ...options });

  function open({ server }: Fixture): Socket {
    const socket = connect(server.port, server.host);
    onClose(() => void socket.destroy());
    return socket;
  }
  function ask(fixture: Fixture, request: string): Promise<string> {
    const socket = open(fixture);
    socket.write(request);
    return untilClosed(socket);
  }

  afterEach(() => closeAll().then(() => peers.splice(0)));

  it("serves a route with and without TLS, and gives a plain client no identity and no lasting binding", async () => {
    const fixture = await start();
    const twice = await ask(fixture, get("/open", "") + post("/echo", 5, "hello"));
    expect(twice.match(/HTTP\/1.1 200/g)).to.have.length(2);
    expect(twice).to.match(/hello$/);
    await fixture.client().request({ method: "GET", path: "/open" });
    const [first, second, secure] = peers as [Peer, Peer, Peer];
    expect(first).to.include({ isPlain: true, certificate: undefined, pskIdentity: undefined, address: "127.0.0.1" });
    expect(first.channelBinding).not.to.deep.equal(second.channelBinding);
    expect(secure.isPlain).to.equal(undefined);
  });

  it("refuses any other route without TLS before its body arrives", async () => {
    const answer = await ask(await start(), post("/open", 5));
    expect(statusOf(answer)).to.equal(403);
    expect(answer).to.include("tls-needed").and.include("POST /open");
    expect(peers).to.be.empty;
  });

  it("says so if the plain routes are switched off, and still serves TLS", async () => {
    const fixture = await start({ plainRoutes: false });
    const answer = await ask(fixture, get("/open"));
    expect(statusOf(answer)).to.equal(403);
    expect(answer).to.include("plain-routes-off");
    expect(peers).to.be.empty;
    await fixture.client().request({ method: "GET", path: "/open" });
  });

  it("sends only the headers that a small device or a cache reads", async () => {
    const fixture = await start();
    const usual = ["content-type", "content-length", "connection", "date", "cache-control"];
    expect(headerNames(await ask(fixture, get("/open")))).to.have.members([...usual, "etag", "swarmkeep-roots"]);
    expect(headerNames(await ask(fixture, get("/none")))).to.have.members([...usual, "x-request-id"]);
  });

  it("applies one rate limit to an address's requests with and without TLS", async () => {
    const fixture = await start({ limits: { requestsPerAddress: 2, windowMilliseconds: 3_600_000 } });
    await fixture.client().request({ method: "GET", path: "/open" });
    expect(statusOf(await ask(fixture, get("/open")))).to.equal(200);
    const refusal = await ask(fixture, get("/open"));
    expect(statusOf(refusal)).to.equal(429);
    expect(headerNames(refusal)).to.include("retry-after");
  });

  it("limits the size of a plain request's header and body", async () => {
    const fixture = await start();
    expect(statusOf(await ask(fixture, post("/echo", 16_385)))).to.equal(413);
    expect(statusOf(await ask(fixture, get("/open", `x: ${"a".repeat(8_192)}\r\n`)))).to.equal(431);
  });

  it("counts a connection against its address before the first byte", async () => {
    const fixture = await start({ limits: { connectionsPerAddress: 1 } });
    const first = open(fixture);
    await once(first, "connect");
    expect(await ask(fixture, get("/open"))).to.equal("");
  });

  it("closes a connection that sends nothing", async () => {
    expect(await ask(await start({ limits: { handshakeMilliseconds: 50 } }), "")).to.equal("");
  });

  it("times out a plain request whose header or body does not end", async () => {
    const fixture = await start({ limits: { headerMilliseconds: 100, requestMilliseconds: 100 } });
    for (const request of ["G", post("/echo", 5, "he")]) expect(statusOf(await ask(fixture, request))).to.equal(408);
  });

  it("outlasts clients that leave before their first byte, or speak neither protocol", async () => {
    const fixture = await start();
    await untilClosed(open(fixture).end());
    const reset = open(fixture);
    await once(reset, "connect");
    reset.resetAndDestroy();
    expect(await ask(fixture, "\0\0\0\0\0\0\0\0")).not.to.include("HTTP");
    expect(statusOf(await ask(fixture, get("/open")))).to.equal(200);
  });

  it("requires the PROXY header of a proxy also without TLS, and uses its address", async () => {
    const fixture = await start({ proxies: ["127.0.0.1"], recordsHandshakes: true });
    expect(await ask(fixture, get("/open"))).to.equal("");
    expect(statusOf(await ask(fixture, `PROXY TCP4 192.0.2.7 192.0.2.1 1 2\r\n${get("/open")}`))).to.equal(200);
    expect(peers.map(({ address }) => address)).to.deep.equal(["192.0.2.7"]);
  });
});
