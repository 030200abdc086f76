/** The explorer's HTTP interface for other programs. */
import { expect } from "chai";

import {
  type ExplorerServerOptions,
  type RunningExplorerServer,
  startExplorerServer,
} from "../../src/explorer/server.js";

describe("the explorer's server", () => {
  let now = 0;
  const manifest = { name: "lamps" };
  const routes = [{ path: "/lamps", answer: () => ({ lamps: 3 }) }];
  const options = {
    host: "127.0.0.1",
    port: 0,
    live: { isFull: false, add: () => undefined, close: () => undefined },
    follower: { status: { block: 1 }, mesh: { views: [{ manifest, routes }] } },
    endpoint: { chainId: 1n },
    files: new Map(),
    monotonic: () => now,
  } as unknown as ExplorerServerOptions;
  let server: RunningExplorerServer;
  before(async () => {
    server = await startExplorerServer(options);
  });
  after(() => server.close());

  it("answers HEAD like GET without the body, also if GET never ends", async () => {
    for (const path of ["/api/status", "/api/lamps"]) {
      const [get, head] = [await fetch(server.url + path), await fetch(server.url + path, { method: "HEAD" })];
      expect([head.status, head.headers.get("content-length")]).to.deep.equal([200, get.headers.get("content-length")]);
      expect(await head.text()).to.equal("");
      expect((await get.text()).length).to.be.above(0);
    }
    const live = await fetch(`${server.url}/api/live`, { method: "HEAD" });
    expect([live.status, live.headers.get("content-type"), await live.text()]).to.deep.equal([
      200,
      "text/event-stream",
      "",
    ]);
  });

  it("limits the request rate of an address, with the remainder in response headers", async () => {
    const limited = await startExplorerServer(options);
    const ask = () => fetch(`${limited.url}/api/status`);
    try {
      let answer = await ask();
      const told = (name: string) => Number(answer.headers.get(`x-ratelimit-${name}`));
      expect([told("limit"), told("remaining")]).to.deep.equal([1_200, 1_199]);
      let served = 0;
      for (; answer.status === 200 && served < 2_000; served++) {
        await answer.arrayBuffer();
        answer = await ask();
      }
      expect([answer.status, served, told("remaining"), told("reset")]).to.deep.equal([429, 1_200, 0, 10]);
      expect(answer.headers.get("retry-after")).to.equal("10");
      expect(await answer.json()).to.have.nested.property("error.code", "too-many-requests");
      now += 1_000;
      answer = await ask();
      expect([answer.status, told("remaining")]).to.deep.equal([200, 119]);
    } finally {
      await limited.close();
    }
  });

  it("sends Retry-After with a 503", async () => {
    const missing = await fetch(`${server.url}/`);
    expect(missing.status).to.equal(503);
    expect(Number(missing.headers.get("retry-after"))).to.be.above(0);
  });
});
