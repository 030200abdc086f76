import { createServer } from "node:http";
import { type AddressInfo, type Socket, createServer as createTcpServer } from "node:net";
import { mock } from "node:test";
import { inspect } from "node:util";

import { expect } from "chai";

import { sendAll } from "../../src/ledger/batch.js";
import { Endpoint, isSameServer } from "../../src/ledger/endpoint.js";
import type { LedgerError, LedgerErrorCode } from "../../src/ledger/errors.js";
import { afterTimeout } from "../after-timeout.js";
import { endpointOf, startChain, type TestChain } from "./support/chain.js";
import { Proxy } from "./support/proxy.js";
import { failure } from "./support/failure.js";
import { TwoWays } from "./support/two-ways.js";
import { expectNoSecret } from "../secrets.js";

describe("ledger endpoint", () => {
  let chain: TestChain;
  let proxy: Proxy;

  before(async () => {
    chain = await startChain();
    proxy = await new Proxy(chain.url).start();
  });

  after(async () => {
    await proxy.stop();
    await chain.close();
  });

  beforeEach(() => {
    proxy.plain = undefined;
    proxy.silent = false;
    proxy.lie = (_call, result) => result;
  });

  async function refusal(timeoutMs = 60_000): Promise<LedgerError> {
    const endpoint = endpointOf(proxy.url, { timeoutMs });
    try {
      return await failure(endpoint.send("eth_blockNumber"));
    } finally {
      endpoint.close();
    }
  }

  it("responds over HTTP and over WebSocket, and to ethers", async () => {
    for (const url of [chain.url, chain.webSocketUrl]) {
      const endpoint = endpointOf(url);
      const head = await endpoint.send("eth_blockNumber");
      expect(head).to.match(/^0x/);
      expect(await endpoint.provider.getBlockNumber()).to.equal(Number(head));
      endpoint.close();
    }
  });

  it("returns many results of one method in order: in batches, over WebSocket, and individually if a node does not support batches", async () => {
    const lists = Array.from({ length: 200 }, (_, i) => [`0x${i.toString(16)}`, false]);
    const shown = (answers: unknown[]): unknown[] =>
      answers.map((answer) => (answer === null ? null : (answer as { number: string }).number));
    for (const [url, batches, requests] of [
      [chain.webSocketUrl, true, 0],
      [proxy.url, true, 5],
      [proxy.url, false, 205],
    ] as const) {
      const endpoint = endpointOf(url, { timeoutMs: 120_000 });
      proxy.batches = batches;
      const before = proxy.requests;
      const answers = shown(await sendAll(endpoint, "eth_getBlockByNumber", lists));
      expect(answers).to.have.length(200);
      expect(answers[0]).to.equal("0x0");
      expect(answers.at(-1)).to.equal(null);
      expect(proxy.requests - before, "one of them for the chain's id").to.equal(requests);
      endpoint.close();
    }
    proxy.batches = true;
  });

  it("reports a refused request of a batch as a separate error", async () => {
    const endpoint = endpointOf(proxy.url);
    proxy.refuse = ({ params }) => (params[0] === "0x1" ? "not this one" : undefined);
    const error = await failure(
      sendAll(endpoint, "eth_getBlockByNumber", [
        ["0x0", false],
        ["0x1", false],
      ]),
    );
    expect([error.code, error.message]).to.satisfy(
      ([code, message]: [string, string]) => code === "rpc" && message.includes("not this one"),
    );
    proxy.refuse = () => undefined;
    endpoint.close();
  });

  it("sends user and password in a header, and contains them in no error", async () => {
    const seen: (string | undefined)[] = [];
    const server = createServer((request, response) => {
      seen.push(request.headers.authorization);
      response.end(JSON.stringify({ jsonrpc: "2.0", id: 1, result: "0x7a69" }));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as AddressInfo;
    const endpoint = new Endpoint({ url: `http://user:p%40ss@127.0.0.1:${port}/`, chainId: 31337n });
    await endpoint.send("eth_blockNumber");
    expect(seen[0]).to.equal(`Basic ${Buffer.from("user:p@ss").toString("base64")}`);
    await new Promise((resolve) => server.close(resolve).closeAllConnections());
    const error = await failure(endpoint.send("eth_blockNumber"));
    expect(error.code).to.equal("refused");
    expectNoSecret(inspect(error, { depth: 9 }), ["p@ss"]);
    endpoint.close();
  });

  for (const lie of [null, {}, 7, "0x", "0xzz", `0x${"f".repeat(400)}`]) {
    it(`refuses ${String(JSON.stringify(lie)).slice(0, 20)} as a number, with one sentence`, async () => {
      proxy.lie = ({ method }, result) => (method === "eth_chainId" ? result : lie);
      const endpoint = endpointOf(proxy.url);
      const error = await failure(endpoint.send("eth_blockNumber"));
      expect(error.code).to.equal("bad-answer");
      expect(error.message).to.contain("eth_blockNumber").and.to.have.length.below(200);
      endpoint.close();
    });
  }

  it("reports new heads over WebSocket, and the end of the connection", async () => {
    const endpoint = endpointOf(chain.url, { webSocketUrl: chain.webSocketUrl });
    let tell: () => void = () => undefined;
    const told = new Promise<void>((resolve) => (tell = resolve));
    const subscription = await endpoint.subscribeHeads(() => tell());
    await chain.mine();
    await told;
    endpoint.close();
    await subscription?.closed;
  });

  describe("with a subscription at its own address", () => {
    let node: TwoWays;
    let endpoint: Endpoint;

    beforeEach(async () => {
      node = await new TwoWays().start();
      endpoint = endpointOf(`http://${node.host}`, { webSocketUrl: `ws://${node.host}`, timeoutMs: 60_000 });
    });
    afterEach(async () => {
      endpoint.close();
      await node.stop();
    });

    const newest = (): Promise<unknown> => endpoint.send("eth_blockNumber");

    it("sends requests on that connection, but neither transactions nor checks of the subscription", async () => {
      expect(await newest()).to.equal("0x1");
      await endpoint.subscribeHeads(() => undefined);
      expect(await newest()).to.equal("0x2");
      expect(await endpoint.send("eth_sendRawTransaction", ["0x"])).to.equal("0x1");
      expect(await endpoint.newestBlock()).to.equal(1);
    });

    it("uses HTTP again once that connection closes or does not answer", async () => {
      const first = await endpoint.subscribeHeads(() => undefined);
      first?.end();
      expect(await newest()).to.equal("0x1");
      const second = await endpoint.subscribeHeads(() => undefined);
      expect(await newest()).to.equal("0x2");
      node.isSilent = true;
      expect(await afterTimeout(60_000, newest)).to.equal("0x1");
      await second?.closed;
      node.isSilent = false;
      await endpoint.subscribeHeads(() => undefined);
      expect(await newest(), "of a node that was too slow").to.equal("0x1");
    });

    it("keeps that connection if the answer arrived while this process stalled", async () => {
      await endpoint.subscribeHeads(() => undefined);
      mock.timers.enable({ apis: ["setTimeout"] });
      try {
        node.onAnswered = () => void setImmediate(() => mock.timers.tick(60_000));
        expect(await newest()).to.equal("0x2");
      } finally {
        mock.timers.reset();
      }
    });

    it("sends nothing over HTTP after it was closed", async () => {
      await endpoint.subscribeHeads(() => undefined);
      node.isSilent = true;
      const pending = newest().catch((error: LedgerError) => error.code);
      // The request is on its way.
      await new Promise(setImmediate);
      endpoint.close();
      expect(await pending).to.equal("refused");
    });

    for (const [which, chain] of [
      ["belongs to another chain", "0x1"],
      ["is for subscriptions only", undefined],
    ] as const) {
      it(`uses HTTP if the WebSocket ${which}`, async () => {
        node.socketChain = chain;
        await endpoint.subscribeHeads(() => undefined);
        expect(await newest()).to.equal("0x1");
      });
    }

    it("uses HTTP if the WebSocket is at another address, not encrypted as HTTP is, or has no valid address", () => {
      expect(isSameServer("https://node/key", "wss://node/other")).to.equal(true);
      for (const other of ["ws://node", "wss://node:444", "wss://other", "127.0.0.1:8546", undefined]) {
        expect(isSameServer("https://node", other), other).to.equal(false);
      }
      endpointOf("http://127.0.0.1:1", { webSocketUrl: "127.0.0.1:8546" }).close();
    });
  });

  it("names itself over HTTP and WebSocket, and reports a firewall's 403 as a refusal of access", async () => {
    const agents: unknown[] = [];
    const firewall = createServer((request, response) => {
      agents.push(request.headers["user-agent"]);
      response.writeHead(403).end("<html>blocked</html>");
    });
    await new Promise<void>((resolve) => firewall.listen(0, "127.0.0.1", resolve));
    try {
      for (const scheme of ["http", "ws"]) {
        const endpoint = endpointOf(`${scheme}://127.0.0.1:${(firewall.address() as AddressInfo).port}`);
        const { code, message } = await failure(endpoint.send("eth_blockNumber")).finally(() => endpoint.close());
        expect(code, scheme).to.equal("access-denied");
        expect(message).to.contain("refuses access (HTTP 403)");
      }
      expect(agents).to.deep.equal(["swarmkeep", "swarmkeep"]);
    } finally {
      firewall.close().closeAllConnections();
    }
  });

  const plain: readonly [LedgerErrorCode, number, string][] = [
    ["not-json-rpc", 200, "<html>hello</html>"],
    ["not-json-rpc", 200, "null"],
    ["not-json-rpc", 200, "{}"],
    ["not-json-rpc", 502, "Bad Gateway"],
    ["access-denied", 401, "invalid project id"],
    ["access-denied", 403, '{"message":"Forbidden"}'],
    ["rpc", 403, '{"jsonrpc":"2.0","id":1,"error":{"code":-32601,"message":"not in your plan"}}'],
    ["rate-limited", 429, "{}"],
    ["rate-limited", 200, '{"jsonrpc":"2.0","id":1,"error":{"code":-32005,"message":"slow down"}}'],
    ["rpc", 200, '{"jsonrpc":"2.0","id":1,"error":{"code":-32601,"message":"no such method"}}'],
  ];
  for (const [code, status, body] of plain) {
    it(`reports HTTP ${status} with ${body} as ${code}`, async () => {
      proxy.plain = { status, body };
      expect((await refusal()).code).to.equal(code);
    });
  }

  it("has no receipt yet, instead of an error, while geth builds its index of transactions", async () => {
    const error = { code: -32000, message: "transaction indexing is in progress" };
    const endpoint = endpointOf(proxy.url);
    try {
      await endpoint.send("eth_blockNumber");
      proxy.plain = { status: 200, body: JSON.stringify({ jsonrpc: "2.0", id: 1, error }) };
      expect(await endpoint.send("eth_getTransactionReceipt", [`0x${"11".repeat(32)}`])).to.equal(null);
      expect((await failure(endpoint.send("eth_getLogs", [{}]))).code).to.equal("rpc");
    } finally {
      endpoint.close();
    }
  });

  it("reports a missing response as a timeout", async () => {
    proxy.silent = true;
    expect((await refusal(50)).code).to.equal("timeout");
  });

  it("reports an endpoint that switches protocols as a timeout", async () => {
    const server = createTcpServer((socket: Socket) =>
      socket.once("data", () => socket.end("HTTP/1.1 101 Other\r\nConnection: Upgrade\r\nUpgrade: other\r\n\r\n")),
    );
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const endpoint = endpointOf(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { timeoutMs: 50 });
    expect((await failure(endpoint.send("eth_blockNumber"))).code).to.equal("timeout");
    endpoint.close();
    await new Promise((resolve) => server.close(resolve));
  });

  it("names another chain in the error", async () => {
    proxy.lie = ({ method }, result) => (method === "eth_chainId" ? "0x1" : result);
    const error = await refusal();
    expect(error.code).to.equal("wrong-chain");
    expect(error.message).to.include("chain 1, not 31337");
  });

  it("reports an unavailable server as refused, over HTTP and WebSocket, and works once it is available", async () => {
    await proxy.stop();
    const endpoint = endpointOf(proxy.url);
    expect((await failure(endpoint.send("eth_blockNumber"))).code).to.equal("refused");
    const socket = endpointOf(proxy.url.replace("http", "ws"));
    expect((await failure(socket.send("eth_blockNumber"))).code).to.equal("refused");
    await proxy.start();
    expect(await endpoint.send("eth_blockNumber")).to.match(/^0x/);
    endpoint.close();
    socket.close();
  });

  it("never shows a possible access key in its address", async () => {
    for (const scheme of ["http", "ws"]) {
      const endpoint = endpointOf(`${scheme}://user:secret@127.0.0.1:1/v3/secret?key=secret`);
      const error = await failure(endpoint.send("eth_blockNumber"));
      expectNoSecret(`${error.message} ${JSON.stringify(error.details)}`, ["secret"]);
      endpoint.close();
    }
  });

  it("checks the chain again after an outage", async () => {
    const endpoint = endpointOf(proxy.url);
    await endpoint.send("eth_blockNumber");
    await proxy.stop();
    await failure(endpoint.send("eth_blockNumber"));
    proxy.lie = ({ method }, result) => (method === "eth_chainId" ? "0x1" : result);
    await proxy.start();
    expect((await failure(endpoint.send("eth_blockNumber"))).code).to.equal("wrong-chain");
    endpoint.close();
  });
});
