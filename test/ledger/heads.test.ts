import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

import { expect } from "chai";

import { HeadSignal } from "../../src/ledger/heads.js";
import { afterTimeout } from "../after-timeout.js";
import { endpointOf, startChain, type TestChain } from "./support/chain.js";
import { failure } from "./support/failure.js";
import { Link } from "./support/link.js";

describe("an endpoint without a WebSocket", () => {
  for (const [status, shortest, longest] of [
    [404, 300_000, 600_000],
    [502, 7_500, 15_000],
  ] as const) {
    it(`is asked for one at most every ${shortest / 1_000} s if it keeps answering ${status}`, async () => {
      const server = createServer((request, response) => {
        response.writeHead(request.method === "POST" ? 200 : status).end('{"result":"0x7a69"}');
      });
      await once(server.listen(0, "127.0.0.1"), "listening");
      const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
      const endpoint = endpointOf(`http://${host}`, { webSocketUrl: `ws://${host}`, timeoutMs: 60_000 });
      const pauses: number[] = [];
      let heads: HeadSignal | undefined;
      await new Promise<void>((done) => {
        const sleep = async (milliseconds: number): Promise<void> => {
          const isPoll = milliseconds === Infinity;
          if (!isPoll && pauses.push(milliseconds) < 14) return;
          if (!isPoll) done();
          await new Promise(() => undefined);
        };
        heads = new HeadSignal([endpoint], Infinity, { now: Date.now, sleep });
      });
      heads?.close();
      endpoint.close();
      server.close();
      expect(pauses[0]).to.be.at.most(500);
      expect(pauses.at(-1)).to.be.within(shortest, longest);
    });
  }
});

describe("WebSockets that fail without an error", () => {
  let chain: TestChain;
  let link: Link;

  beforeEach(async () => {
    chain = await startChain();
    link = await new Link(chain.url).start();
  });
  afterEach(async () => {
    await link.stop();
    await chain.close();
  });

  it("are replaced after a request without a response", async () => {
    const endpoint = endpointOf(`ws://127.0.0.1:${link.port}`, { timeoutMs: 60_000 });
    await endpoint.send("eth_blockNumber");
    link.sever();
    expect((await afterTimeout(60_000, () => failure(endpoint.send("eth_blockNumber")))).code).to.equal("timeout");
    expect(await endpoint.send("eth_blockNumber")).to.match(/^0x/);
    expect(link.opened).to.equal(2);
    endpoint.close();
  });

  it("do not delay a process that closes them", async () => {
    const endpoint = endpointOf(`ws://127.0.0.1:${link.port}`);
    await endpoint.send("eth_blockNumber");
    link.sever();
    endpoint.close();
    await link.idle();
  });

  it("are replaced if a block arrives that no subscription announced", async () => {
    const endpoint = endpointOf(chain.url, { webSocketUrl: `ws://127.0.0.1:${link.port}`, timeoutMs: 2_000 });
    const subscribed = link.next();
    const heads = new HeadSignal([endpoint], 50);
    await subscribed;
    await heads.wait();
    link.sever();
    // A block that arrives before the first request for the newest one is the reference for others.
    while (link.opened < 2) {
      await chain.mine();
      await heads.wait();
    }
    expect(link.opened).to.equal(2);
    heads.close();
    endpoint.close();
  });

  it("are kept while there are no new blocks", async () => {
    const endpoint = endpointOf(chain.url, { webSocketUrl: `ws://127.0.0.1:${link.port}` });
    const subscribed = link.next();
    const heads = new HeadSignal([endpoint], 20);
    await subscribed;
    // Wake-ups by the clock, each after ten times 20 ms. Between them the node is asked for its newest block.
    for (let i = 0; i < 4; i++) await heads.wait();
    await chain.mine();
    for (let i = 0; i < 4; i++) await heads.wait();
    expect(link.opened).to.equal(1);
    heads.close();
    endpoint.close();
  });
});
