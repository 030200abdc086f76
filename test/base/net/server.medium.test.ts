import { once, setMaxListeners } from "node:events";
import { request as httpsRequest } from "node:https";
import { connect as connectTcp } from "node:net";
import { type TLSSocket, connect } from "node:tls";

import { expect } from "chai";

import { decodeCbor } from "../../../src/base/encoding/cbor.js";
import { addressKey } from "../../../src/base/net/addresses.js";
import { createClient } from "../../../src/base/net/client.js";
import { IdleConnections } from "../../../src/base/net/idle-connections.js";
import { formatEndpoint, parseEndpoint } from "../../../src/base/net/endpoint.js";
import { RemoteError, decodeError } from "../../../src/base/net/error-body.js";
import { type Slot, RequestSlots } from "../../../src/base/net/request-slots.js";
import type { Route } from "../../../src/base/net/server.js";
import { startSideServer } from "../../../src/base/net/side-server.js";
import { TokenBuckets } from "../../../src/base/net/token-buckets.js";
import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { type Fixture, closeAll, onClose, raw, serve, untilClosed } from "./server-fixture.js";
import { eventually } from "../../e2e/waiting.js";
import { errorOf } from "../../errors.js";
import { expectNoSecret } from "../../secrets.js";

/** Sends one request from a given loopback address. */
function statusFrom(port: number, localAddress: string): Promise<{ status: number; retryAfter: string | undefined }> {
  return new Promise((resolve, reject) => {
    httpsRequest(
      { host: "127.0.0.1", port, path: "/v1/seen", localAddress, rejectUnauthorized: false, agent: false },
      (answer) => {
        answer.resume();
        resolve({ status: answer.statusCode ?? 0, retryAfter: answer.headers["retry-after"] });
      },
    )
      .on("error", reject)
      .end();
  });
}

describe("a validator's server", () => {
  afterEach(closeAll);

  it("logs a fault of a handler as an error, but not the end of work for a client that has left", async () => {
    const lines: { level: string; route?: string }[] = [];
    const destination = { write: (line: string) => void lines.push(JSON.parse(line)) };
    const handle: Route["handle"] = async ({ signal }) => {
      leaving.abort();
      await once(signal, "abort");
      throw signal.reason;
    };
    const fault: Route = { method: "GET", path: "/fault", handle: () => Promise.reject(new Error("a fault")) };
    const leaving = new AbortController();
    const { client } = await serve({
      log: createLogger({ name: "test", level: "debug", destination }),
      routes: [{ method: "GET", path: "/left", handle }, fault],
    });
    await errorOf(client().request({ method: "GET", path: "/left", signal: leaving.signal }));
    await errorOf(client().request({ method: "GET", path: "/fault" }));
    const levelOf = async (path: string) => lines.find(({ route }) => route === path)?.level;
    expect(await eventually("the first request has ended", () => levelOf("/left"))).to.equal("debug");
    expect(await levelOf("/fault")).to.equal("error");
  });

  it("passes body, query and path to handlers, and returns their bytes", async () => {
    const { client } = await serve();
    const posted = await client().request({ method: "POST", path: "/v1/seen?alg=ed25519", body: Buffer.from([1, 2]) });
    const fields = decodeCbor(posted.body, "seen") as unknown[];
    expect(fields[0]).to.equal("127.0.0.1");
    expect(fields[3]).to.deep.equal(Uint8Array.of(1, 2));
    expect(fields[4]).to.equal("ed25519");
    const got = await client().request({ method: "GET", path: "/v1/seen/41" });
    expect((decodeCbor(got.body, "seen") as unknown[])[5]).to.equal("41");
  });

  it("does not abort a handler's signal after its answer, so that its other requests keep their connections", async () => {
    const signals: AbortSignal[] = [];
    const handle = ({ signal }: { readonly signal: AbortSignal }) => ({ body: Uint8Array.of(signals.push(signal)) });
    const asking = (await serve({ routes: [{ method: "GET", path: "/v1/kept", handle }] })).client();
    for (let i = 0; i < 2; i++) await asking.request({ method: "GET", path: "/v1/kept" });
    expect(signals[0]?.aborted).to.equal(false);
  });

  it("is asked over the last used connection, or over several idle ones in turn", async () => {
    const { server } = await serve();
    for (const inTurn of [1, 2]) {
      const shared = new IdleConnections({ inTurn });
      onClose(() => shared.close());
      const asking = createClient({ endpoint: server, trust: { kind: "unverified" }, shared });
      const ask = async () => (await asking.request({ method: "GET", path: "/v1/seen" })).channelBinding.join();
      const all = await Promise.all([ask(), ask(), ask()]);
      const used = new Set([await ask(), await ask(), await ask()]);
      expect(all).to.include.members([...used]);
      expect(used.size).to.equal(inTurn);
    }
  });

  it("is asked any number of requests under one signal without a warning of a leak", async () => {
    const { client } = await serve();
    const warnings: string[] = [];
    const listen = ({ name }: Error): unknown => warnings.push(name);
    process.on("warning", listen);
    const { signal } = new AbortController();
    // Node's default, which test runners change.
    setMaxListeners(10, signal);
    await Promise.all(Array.from({ length: 12 }, () => client().request({ method: "GET", path: "/v1/seen", signal })));
    process.off("warning", listen);
    expect(warnings).to.deep.equal([]);
  });

  it("converts a handler's error to code, message, advice, details and Retry-After", async () => {
    const { client } = await serve();
    const taken = await errorOf(client().request({ method: "GET", path: "/v1/taken" }));
    expect(taken).to.be.instanceOf(RemoteError);
    expect(taken).to.include({ code: "serial-taken", message: "serial 3 is taken", advice: "Ask for serial 4." });
    expect(taken).to.include({ status: 409, retryAfter: 9, kind: "refused" });
    expect(taken.details).to.deep.equal({ next: 4 });
    expect(await errorOf(client().request({ method: "GET", path: "/v1/refused" }))).to.include({
      status: 403,
      code: "not-yours",
    });
    expect(await errorOf(client().request({ method: "GET", path: "/v1/none" }))).to.include({
      status: 404,
      code: "not-found",
    });
  });

  it("does not reveal its internal errors to clients", async () => {
    const { client } = await serve();
    const fault = await errorOf(client().request({ method: "GET", path: "/v1/fault" }));
    expect(fault).to.include({ status: 500, code: "internal" });
    expectNoSecret(JSON.stringify(fault) + fault.message, ["inner secret"]);
  });

  it("reports a full disk without the folder of the file", async () => {
    const { client } = await serve();
    const fault = await errorOf(client().request({ method: "GET", path: "/v1/disk-full" }));
    expect(fault).to.include({ status: 503, code: "disk-full" });
    expectNoSecret(JSON.stringify(fault) + fault.message, ["/srv/private"]);
  });

  it("refuses bodies that are too large, of another type, or endless", async () => {
    const { server, client } = await serve();
    const large = client().request({ method: "POST", path: "/v1/seen", body: new Uint8Array(16_385) });
    const refusal = await errorOf(large);
    expect(refusal).to.include({ status: 413, code: "body-too-large" });
    expect(refusal.message).to.contain("16384 bytes");
    const head = "POST /v1/seen HTTP/1.1\r\nhost: x\r\n";
    expect(
      await raw(server, `${head}content-type: application/json\r\ncontent-length: 2\r\nconnection: close\r\n\r\n{}`),
    )
      .to.match(/^HTTP\/1\.1 415 /)
      .and.include("not-cbor");
    const chunk = `1000\r\n${"x".repeat(4096)}\r\n`;
    const endless = `${head}content-type: application/cbor\r\ntransfer-encoding: chunked\r\n\r\n${chunk.repeat(9)}`;
    expect(await raw(server, endless)).to.match(/^HTTP\/1\.1 413 /);
    expect((await client().request({ method: "GET", path: "/v1/seen" })).status).to.equal(200);
  });

  it("a server refuses a path that it cannot decode with its own form of errors", async () => {
    const { client } = await serve();
    for (const part of ["%zz", "9".repeat(101)])
      expect((await errorOf(client().request({ method: "GET", path: `/v1/seen/${part}` }))).code).to.match(
        /^(bad-request|not-found)$/,
      );
  });

  it("names the supported methods of a path for any other one, whatever the body", async () => {
    const { server } = await serve();
    const ask = (line: string, type = "text/plain"): Promise<string> =>
      raw(
        server,
        `${line} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-type: ${type}\r\ncontent-length: 2\r\n\r\nab`,
      );
    expect(await ask("POST /v1/seen/3"))
      .to.match(/^HTTP\/1\.1 405 /)
      .and.match(/\r\nallow: GET, HEAD\r\n/)
      .and.include("method-not-allowed");
    expect(await ask("DELETE /v1/seen"))
      .to.match(/^HTTP\/1\.1 405 /)
      .and.match(/\r\nallow: GET, HEAD, POST\r\n/);
    expect(await ask("HEAD /v1/posted")).to.match(/^HTTP\/1\.1 405 [^]*\r\n\r\n$/);
    expect(await ask("POST /v1/none")).to.match(/^HTTP\/1\.1 404 /);
  });

  it("answers HEAD like GET, without the body", async () => {
    const { server } = await serve();
    const ask = (method: string): Promise<string> =>
      raw(server, `${method} /v1/large HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n`);
    const withoutChanging = (text: string): string =>
      text.replace(/^(date|x-request-id|x-ratelimit-[a-z]+): .*\r\n/gim, "");
    const [head = "", body = ""] = (await ask("GET")).split("\r\n\r\n");
    expect(body).to.have.length(100_000);
    expect(withoutChanging(await ask("HEAD"))).to.equal(withoutChanging(`${head}\r\n\r\n`));
  });

  it("sends Retry-After with every temporary error", async () => {
    const { client } = await serve();
    const error = await errorOf(client().request({ method: "GET", path: "/v1/full" }));
    expect(error).to.include({ code: "disk-full", status: 503 });
    expect(error.retryAfter).to.be.above(0);
  });

  it("refuses invalid requests, and headers that are too large", async () => {
    const { server } = await serve();
    expect(await raw(server, "\x00\x01 what\r\n\r\n"))
      .to.match(/^HTTP\/1\.1 400 /)
      .and.include("bad-request");
    expect(await raw(server, `GET / HTTP/1.1\r\nhost: x\r\nx: ${"y".repeat(9000)}\r\n\r\n`))
      .to.match(/^HTTP\/1\.1 431 /)
      .and.include("header-too-large");
    const smuggled =
      "POST /v1/seen HTTP/1.1\r\nhost: x\r\ncontent-length: 3\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n";
    expect(await raw(server, smuggled)).to.match(/^HTTP\/1\.1 400 /);
  });

  it("limits the time for a handshake", async () => {
    const { server } = await serve({
      limits: { handshakeMilliseconds: 150, headerMilliseconds: 3_600_000, requestMilliseconds: 3_600_000 },
    });
    expect(await untilClosed(connectTcp(server.port, server.host))).to.equal("");
  });

  it("limits the time for header and body", async () => {
    const { server } = await serve({ limits: { headerMilliseconds: 150, requestMilliseconds: 300 } });
    const dripping = connect({ host: server.host, port: server.port, rejectUnauthorized: false });
    // Writes after what has arrived was read: a write to a closed connection would discard the answer.
    const timer = setInterval(() => setImmediate(() => dripping.write("x")), 20);
    dripping.once("close", () => clearInterval(timer));
    dripping.write("GET / HTTP/1.1\r\nx: ");
    const body = "POST /v1/seen HTTP/1.1\r\nhost: x\r\ncontent-type: application/cbor\r\ncontent-length: 9\r\n\r\n123";
    const [header, posted] = await Promise.all([untilClosed(dripping), raw(server, body)]);
    expect(header).to.match(/^HTTP\/1\.1 408 /);
    expect(posted).to.match(/^HTTP\/1\.1 408 /);
  });

  it("limits the time for a client that does not read its response", async () => {
    const length = 1 << 25;
    const large = { method: "GET", path: "/v1/large", handle: () => ({ body: new Uint8Array(length) }) } as const;
    const limits = { headerMilliseconds: 100, requestMilliseconds: 100, idleMilliseconds: 100 };
    const metrics = createMetrics(false);
    const { server } = await serve({ routes: [large], limits, metrics });
    const lazy = connect({ host: server.host, port: server.port, rejectUnauthorized: false });
    let read = 0;
    lazy.on("data", (bytes: Buffer) => (read += bytes.length)).pause();
    lazy.write("GET /v1/large HTTP/1.1\r\nhost: x\r\n\r\n");
    const closed = new Promise((resolve) => lazy.once("close", resolve).on("error", () => undefined));
    await once(lazy, "secureConnect");
    await eventually(
      "the server has closed the connection",
      async () => /_connections_count 0$/m.test(await metrics.text()) || undefined,
    );
    // Reads the remaining data up to the end of the connection.
    lazy.resume();
    await closed;
    expect(read).to.be.below(length);
  });

  it("limits the requests of one address with Retry-After, and serves others", async () => {
    const metrics = createMetrics(false);
    const { server } = await serve({ metrics, limits: { requestsPerAddress: 5, windowMilliseconds: 3_000_000 } });
    const flood = await Promise.all(Array.from({ length: 12 }, () => statusFrom(server.port, "127.0.0.1")));
    expect(flood.filter(({ status }) => status === 200).length).to.equal(5);
    const shed = flood.filter(({ status }) => status === 429);
    expect(shed.length).to.equal(7);
    for (const { retryAfter } of shed) expect(Number(retryAfter)).to.be.within(2_000, 3_000);
    expect((await statusFrom(server.port, "127.0.0.2")).status).to.equal(200);
    expect(await metrics.text()).to.include('swarmkeep_http_shed_total{limit="address"} 7');
  });

  it("counts requests for unknown paths as well", async () => {
    const { client } = await serve({ limits: { requestsPerAddress: 2, windowMilliseconds: 3_000_000 } });
    const keeping = client();
    const statuses: unknown[] = [];
    for (let i = 0; i < 4; i++) {
      statuses.push(((await errorOf(keeping.request({ method: "GET", path: "/none" }))) as RemoteError).status);
    }
    expect(statuses).to.deep.equal([404, 404, 429, 429]);
  });

  it("limits the connections of each address", async () => {
    const { server } = await serve({ limits: { connectionsPerAddress: 3 } });
    const open = Array.from({ length: 3 }, () => connectTcp(server.port, server.host));
    for (const socket of open) onClose(() => void socket.destroy());
    await Promise.all(open.map((socket) => once(socket, "connect")));
    const refused = await statusFrom(server.port, "127.0.0.1").catch((error: Error) => error);
    expect(refused).to.be.instanceOf(Error);
    expect((await statusFrom(server.port, "127.0.0.2")).status).to.equal(200);
    open[0]?.destroy();
    for (let status = 0; status !== 200;) {
      status = await statusFrom(server.port, "127.0.0.1").then(
        (answer) => answer.status,
        () => 0,
      );
    }
  });

  /** Starts two requests that never end. Resolves, with their outcomes to come, once their handlers run. */
  async function occupy({ client, running }: Fixture, signal: AbortSignal): Promise<Promise<unknown>[]> {
    const outcomes = [1, 2].map(() =>
      client()
        .request({ method: "GET", path: "/v1/never", signal })
        .catch((error: unknown) => error),
    );
    await eventually("both requests are in progress", async () => running() === 2 || undefined);
    return outcomes;
  }

  it("responds with 503 and Retry-After if too many requests are in progress", async () => {
    const fixture = await serve({ limits: { inFlight: 2, retryAfterSeconds: 7 } });
    const controller = new AbortController();
    const waiting = await occupy(fixture, controller.signal);
    const other = fixture.client();
    const error = await errorOf(other.request({ method: "GET", path: "/v1/seen" }));
    expect(error).to.be.instanceOf(RemoteError);
    expect(error).to.include({ status: 503, code: "overloaded", retryAfter: 7, kind: "network" });
    controller.abort(new Error("enough"));
    for (const outcome of await Promise.all(waiting)) expect(String(outcome)).to.equal("Error: enough");
    let status = 0;
    while (status !== 200) {
      status = await other.request({ method: "GET", path: "/v1/seen" }).then(
        (answer) => answer.status,
        () => 0,
      );
    }
  });

  function connectFrom(port: number, localAddress: string): TLSSocket {
    const socket = connect({
      socket: connectTcp({ host: "127.0.0.1", port, localAddress }),
      rejectUnauthorized: false,
    });
    onClose(() => void socket.destroy());
    return socket;
  }

  /** Sends the header and a part of the body of a request. Returns the server's complete response. */
  function drip(port: number, localAddress: string): Promise<string> {
    const socket = connectFrom(port, localAddress);
    socket.on("secureConnect", () =>
      socket.write("POST /v1/seen HTTP/1.1\r\nhost: x\r\ncontent-type: application/cbor\r\ncontent-length: 9\r\n\r\n1"),
    );
    return untilClosed(socket);
  }

  it("replaces a request whose body does not arrive by the next one", async () => {
    const { server } = await serve({ limits: { inFlight: 4, retryAfterSeconds: 3 } });
    const slow = Array.from({ length: 4 }, (_, i) => drip(server.port, `127.0.0.${2 + (i % 2)}`));
    const lost: string[] = [];
    void Promise.race(slow).then((answer) => lost.push(answer));
    while (lost.length === 0) expect((await statusFrom(server.port, "127.0.0.1")).status).to.equal(200);
    expect(lost[0])
      .to.match(/^HTTP\/1\.1 503 /)
      .and.match(/\r\nretry-after: 3\r\n/)
      .and.include("overloaded");
  });

  it("replaces a request whose client does not read the response by the next one", async () => {
    const large = { method: "GET", path: "/v1/large", handle: () => ({ body: new Uint8Array(1 << 25) }) } as const;
    const small = { method: "GET", path: "/v1/seen", handle: () => ({ body: new Uint8Array(1) }) } as const;
    const { server } = await serve({
      routes: [large, small],
      limits: { inFlight: 2, eventLoopDelayMilliseconds: 60_000 },
    });
    const lazy = await Promise.all(
      ["127.0.0.2", "127.0.0.2"].map(async (localAddress) => {
        const socket = connectFrom(server.port, localAddress);
        const ended = new Promise((resolve) => socket.on("error", () => undefined).once("close", resolve));
        socket.write("GET /v1/large HTTP/1.1\r\nhost: x\r\n\r\n");
        await once(socket, "readable");
        return { socket, ended };
      }),
    );
    expect((await statusFrom(server.port, "127.0.0.1")).status).to.equal(200);
    for (const { socket } of lazy) socket.resume();
    await Promise.race(lazy.map(({ ended }) => ended));
  });

  it("reserves capacity for members, however many other requests are in progress", async () => {
    const fixture = await serve({
      limits: { inFlight: 2, inFlightPerMember: 1 },
      memberOf: ({ address }) => (address === "127.0.0.9" ? "a member" : undefined),
    });
    const { server } = fixture;
    const controller = new AbortController();
    const waiting = await occupy(fixture, controller.signal);
    expect((await statusFrom(server.port, "127.0.0.1")).status).to.equal(503);
    expect((await statusFrom(server.port, "127.0.0.9")).status).to.equal(200);
    controller.abort(new Error("enough"));
    await Promise.all(waiting);
  });

  it("serves members and urgent routes while it refuses others for the delay, and limits members separately", async () => {
    const handle = (): { body: Uint8Array } => ({ body: new Uint8Array(1) });
    const memberOf = ({ address }: { address: string }) => (address === "127.0.0.9" ? "a member" : undefined);
    const limits = {
      eventLoopDelayMilliseconds: -1,
      requestsPerAddress: 1,
      requestsPerMember: 2,
      windowMilliseconds: 600_000,
    };
    for (const isUrgent of [false, true]) {
      const { server } = await serve({
        limits,
        memberOf,
        routes: [{ method: "GET", path: "/v1/seen", isUrgent, handle }],
      });
      const statuses: number[] = [];
      for (const host of [1, 1, 9, 9, 9]) statuses.push((await statusFrom(server.port, `127.0.0.${host}`)).status);
      expect(statuses).to.deep.equal([...(isUrgent ? [200, 429] : [503, 503]), 200, 200, 429]);
    }
  });

  it("responds with 503 if its event loop is delayed", async () => {
    const block = (): { body: Uint8Array } => {
      for (const end = performance.now() + 100; performance.now() < end;);
      return { body: new Uint8Array() };
    };
    const { client } = await serve({
      limits: { eventLoopDelayMilliseconds: 20 },
      routes: [{ method: "GET", path: "/busy", handle: block }],
    });
    const keeping = client();
    let error: unknown;
    while (!(error instanceof RemoteError)) {
      error = await keeping.request({ method: "GET", path: "/busy" }).catch((error: unknown) => error);
    }
    expect(error).to.include({ status: 503, code: "overloaded", retryAfter: 2 });
  });

  it("converts errors of other modules with the given function", async () => {
    const { client } = await serve({
      routes: [
        {
          method: "GET",
          path: "/range",
          handle: () => {
            throw new RangeError("7 is too many");
          },
        },
      ],
      explain: (error) =>
        error instanceof RangeError
          ? new SwarmkeepError(error.message, { kind: "usage", code: "out-of-range", advice: "Take fewer." })
          : undefined,
    });
    const error = await errorOf(client().request({ method: "GET", path: "/range" }));
    expect(error).to.include({ status: 400, code: "out-of-range", message: "7 is too many" });
  });

  it("names a port that is in use", async () => {
    const { server } = await serve();
    const error = await errorOf(serve({ port: server.port }));
    expect(error.code).to.equal("port-in-use");
    expect(error.message).to.include(String(server.port));
  });

  it("completes running requests before it closes", async () => {
    let release: () => void = () => undefined;
    let begun: () => void = () => undefined;
    const working = new Promise<void>((resolve) => (begun = resolve));
    const { server, client } = await serve({
      routes: [
        {
          method: "GET",
          path: "/slow",
          handle: () =>
            new Promise((resolve) => {
              release = () => resolve({ body: Uint8Array.of(1) });
              begun();
            }),
        },
      ],
    });
    const answer = client().request({ method: "GET", path: "/slow" });
    await working;
    const closing = server.close();
    release();
    expect((await answer).body).to.deep.equal(Uint8Array.of(1));
    await closing;
  });
});

describe("a client", () => {
  afterEach(closeAll);

  it("limits length and duration of a response", async () => {
    const { client } = await serve();
    expect((await errorOf(client().request({ method: "GET", path: "/v1/large" }))).code).to.equal("answer-too-large");
    const large = await client().request({ method: "GET", path: "/v1/large", maximumAnswerBytes: 100_000 });
    expect(large.body.length).to.equal(100_000);
    const never = client().request({ method: "GET", path: "/v1/never", timeoutMilliseconds: 100 });
    expect((await errorOf(never)).code).to.equal("timeout");
  });

  it("accepts an error with an unknown body", () => {
    for (const body of [Buffer.from("<html>"), Buffer.from([0xa0]), new Uint8Array(), Buffer.from([0x80])]) {
      expect(decodeError(502, 3, body)).to.include({ code: "status-502", status: 502, retryAfter: 3, kind: "network" });
    }
    // {1: "Bad Code\n", 2: "\x1b[2Jx", 3: 7}
    const hostile = Buffer.from("a301694261 6420436f64650a 02651b5b324a78 0307".replace(/ /g, ""), "hex");
    const error = decodeError(400, undefined, hostile);
    expect(error.code).to.equal("status-400");
    expect(error.message).to.equal("?[2Jx");
  });
});

describe("capacity for requests", () => {
  let now = 0;
  const dropped: string[] = [];
  const world = (shared: number): ((name: string, member?: string) => Slot | undefined) => {
    const slots = new RequestSlots({ shared, ownOfEach: 1, patienceMilliseconds: 1_000, now: () => now });
    dropped.splice(0);
    return (name, member) =>
      slots.take({ address: name.charAt(0), member: () => member, drop: () => void dropped.push(name) });
  };

  it("is taken from the address that has most, beginning with the longest waiting request", () => {
    const take = world(4);
    for (const name of ["a1", "b1", "b2", "b3"]) {
      now += 1;
      expect(take(name), name).to.not.equal(undefined);
    }
    expect(take("c1")).to.not.equal(undefined);
    expect(dropped).to.deep.equal(["b1"]);
    // All addresses keep their capacity, with a difference of one at most, until a request is slow.
    expect(take("c2")).to.equal(undefined);
    now += 1_000;
    expect(take("c2")).to.not.equal(undefined);
    expect(dropped).to.deep.equal(["b1", "b2"]);
  });

  it("is not taken from requests that wait for the server", () => {
    const take = world(2);
    const [first, second] = [take("a1"), take("a2")];
    first?.work();
    second?.work();
    now += 5_000;
    expect(take("b1")).to.equal(undefined);
    first?.await();
    now += 1_000;
    expect(take("b1")).to.not.equal(undefined);
    expect(dropped).to.deep.equal(["a1"]);
    second?.leave();
    expect(take("b2")).to.not.equal(undefined);
  });

  it("is reserved for each member, also while others lose theirs", () => {
    const take = world(2);
    take("m1", "m");
    take("m2", "m");
    now += 5_000;
    expect(take("a1"), "m1 goes to the member's own").to.not.equal(undefined);
    expect(dropped).to.deep.equal([]);
    const own = take("n1", "n");
    expect(own, "another member's own").to.not.equal(undefined);
    expect(take("a2")).to.not.equal(undefined);
    expect(dropped, "the member has one already").to.deep.equal(["m2"]);
    own?.leave();
    expect(take("n2", "n")).to.not.equal(undefined);
    expect(dropped).to.deep.equal(["m2"]);
  });
});

describe("limits", () => {
  it("restore each client's tokens with time, in bounded memory", () => {
    let now = 0;
    const buckets = new TokenBuckets({ perSecond: 2, burst: 3, maximumKeys: 2, now: () => now });
    expect([1, 2, 3, 4].map(() => buckets.take("a"))).to.deep.equal([0, 0, 0, 1]);
    expect(buckets.take("b", 5)).to.equal(1);
    now = 1000;
    expect([1, 2, 3].map(() => buckets.take("a"))).to.deep.equal([0, 0, 1]);
    buckets.take("c");
    expect(buckets.take("b")).to.equal(0);
    now = 0;
    expect(buckets.take("c", 3)).to.equal(1);
  });

  it("count an IPv6 subscriber's addresses as one", () => {
    expect(addressKey("2001:db8:1:2:3:4:5:6")).to.equal("2001:db8:1:2");
    expect(addressKey("2001:db8:1:2::9")).to.equal("2001:db8:1:2");
    expect(addressKey("::1")).to.equal("0:0:0:0");
    expect(addressKey("fe80::1%eth0")).to.equal("fe80:0:0:0");
    expect(addressKey("::ffff:192.0.2.7")).to.equal("192.0.2.7");
    expect(addressKey("192.0.2.7")).to.equal("192.0.2.7");
  });
});

describe("endpoints", () => {
  it("are host:port, with brackets around IPv6", () => {
    for (const text of ["127.0.0.1:8443", "validator-1.example:443", "[2001:db8::1]:65535", "localhost:1"]) {
      expect(formatEndpoint(parseEndpoint(text))).to.equal(text);
    }
    for (const text of ["", "host", "host:", "host:0", "host:65536", "host:08", "2001:db8::1:443", "[host]:1"]) {
      expect(() => parseEndpoint(text), text)
        .to.throw()
        .with.property("code", "bad-endpoint");
    }
    for (const text of [
      "a b:1",
      "http://host:1",
      "host:1/",
      "-host:1",
      "[::1:1",
      `${"h".repeat(255)}:1`,
      "user@host:1",
    ]) {
      expect(() => parseEndpoint(text), text)
        .to.throw()
        .with.property("code", "bad-endpoint");
    }
  });
});

describe("the side server", () => {
  it("shows health and metrics, and responds with 503 if there is a problem", async () => {
    let ok = true;
    const metrics = createMetrics(false);
    metrics.counter("swarmkeep_things_total", "Things").inc(3);
    const side = await startSideServer({ port: 0, metrics, health: () => ({ ok, head: 7n }) });
    const url = `http://${side.host}:${side.port}`;
    try {
      const health = await fetch(`${url}/health`);
      expect(health.status).to.equal(200);
      expect(await health.json()).to.deep.equal({ ok: true, head: "7" });
      ok = false;
      const failing = await fetch(`${url}/health`, { method: "HEAD" });
      expect(failing.status).to.equal(503);
      expect(Number(failing.headers.get("retry-after"))).to.be.above(0);
      expect(Number(failing.headers.get("content-length"))).to.be.above(0);
      expect(await (await fetch(`${url}/metrics`)).text()).to.include("swarmkeep_things_total 3");
      expect((await fetch(`${url}/`)).status).to.equal(404);
      expect((await fetch(`${url}/health`, { method: "POST" })).status).to.equal(405);
      const second = await errorOf(startSideServer({ port: side.port, metrics, health: () => ({ ok }) }));
      expect(second.code).to.equal("port-in-use");
    } finally {
      await side.close();
    }
  });
});
