import { once } from "node:events";
import type { RequestListener } from "node:http";
import { connect } from "node:net";

import { expect } from "chai";

import { type HttpLimits, type HttpListener, plainServer } from "../../../src/base/net/http-listener.js";
import { AnswerTooLarge, RequestTimeout, httpRequest } from "../../../src/base/net/http-request.js";
import { errorOf } from "../../errors.js";

const SERVER = {
  connections: 8,
  connectionsPerAddress: 8,
  headerBytes: 1_024,
  headerMilliseconds: 60_000,
  requestMilliseconds: 60_000,
};
const CLIENT = { maximumBytes: 4, milliseconds: 60_000, agent: false };

describe("bounded HTTP", () => {
  let listener: HttpListener;
  async function serve(handle: RequestListener, limits: Partial<HttpLimits> = {}): Promise<string> {
    listener = await plainServer({ ...SERVER, ...limits }, handle).listen("127.0.0.1", 0);
    return `http://127.0.0.1:${listener.port}`;
  }
  const echo: RequestListener = (request, response) => request.pipe(response.writeHead(302, { location: "/other" }));
  afterEach(() => listener.close());

  it("returns an HTTP response up to the size limit, without following redirects", async () => {
    const url = await serve(echo);
    const { status, headers, body } = await httpRequest(url, { ...CLIENT, method: "POST", body: "four" });
    expect([status, headers.location, body.toString()]).to.deep.equal([302, "/other", "four"]);
    const longer = httpRequest(url, { ...CLIENT, method: "POST", body: "five!" });
    expect(await errorOf(longer)).to.be.instanceOf(AnswerTooLarge);
  });

  it("times out on a response that never ends or that switches protocols", async () => {
    const url = await serve((request, response) =>
      request.url === "/endless"
        ? response.write("a")
        : request.socket.write("HTTP/1.1 101 \r\nconnection: upgrade\r\nupgrade: other\r\n\r\n"),
    );
    for (const path of ["/endless", "/switch"]) {
      expect(await errorOf(httpRequest(url + path, { ...CLIENT, milliseconds: 100 }))).to.be.instanceOf(RequestTimeout);
    }
  });

  it("closes the connection when a request is aborted", async () => {
    const [stop, reason] = [new AbortController(), new Error("stopped")];
    let closed: Promise<unknown> | undefined;
    const url = await serve((_, response) => {
      closed = once(response, "close");
      stop.abort(reason);
    });
    expect(await errorOf(httpRequest(url, { ...CLIENT, signal: stop.signal }))).to.equal(reason);
    await closed;
  });

  it("refuses a header that is too large", async () => {
    const url = await serve(echo);
    expect((await httpRequest(url, { ...CLIENT, headers: { long: "a".repeat(1_024) } })).status).to.equal(431);
  });

  it("answers a header that never ends with 408", async function () {
    // Below Node's own interval of 30 s.
    this.timeout(20_000);
    await serve(echo, { headerMilliseconds: 100 });
    const socket = connect(listener.port, "127.0.0.1");
    socket.write("GET / HTTP/1.1\r\n");
    expect(String(await once(socket, "data"))).to.match(/^HTTP\/1.1 408/);
  });

  it("closes connections beyond the limit per client address", async () => {
    const url = await serve(echo, { connectionsPerAddress: 1 });
    const first = connect(listener.port, "127.0.0.1").on("error", () => undefined);
    await once(first, "connect");
    expect(await errorOf(httpRequest(url, CLIENT)))
      .to.have.property("code")
      .that.is.oneOf(["ECONNRESET", "EPIPE"]);
  });
});
