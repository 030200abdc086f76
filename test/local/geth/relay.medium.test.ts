import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";

import { expect } from "chai";

import { areFree, freePorts } from "../../../src/base/net/free-ports.js";
import type { LocalNode } from "../../../src/ledger/local-node.js";
import { JsonRpcSocket } from "../../../src/ledger/socket.js";
import { startGethNode } from "../../../src/local/geth/geth-node.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { skipWithout } from "../../chain/sites.js";

const call = (method: string, ...params: unknown[]): string =>
  JSON.stringify({ jsonrpc: "2.0", id: 7, method, params });

describe("the port in front of geth", function () {
  this.timeout(120_000);
  let geth: LocalNode, port: number;

  before(async function () {
    skipWithout(this, "geth");
    [port = 0] = await freePorts(1);
    geth = await startGethNode({ folder: await scratchFolder(), port });
  });
  after(async () => {
    await geth?.stop();
    await removeScratchFolders();
  });

  async function post(body: string, headers = {}): Promise<{ status: number | undefined; body: string }> {
    const sent = request(geth.url, { method: "POST", headers: { "content-type": "application/json", ...headers } });
    // The refusal of a large request can arrive before its writing fails.
    sent.on("error", () => undefined);
    const [answer] = (await once(sent.end(body), "response")) as [IncomingMessage];
    return { status: answer.statusCode, body: await text(answer) };
  }
  const resultOf = async (body: string) => JSON.parse((await post(body)).body).result;

  it("describes the chain as Hardhat's node does", async () => {
    const { id, result } = JSON.parse((await post(call("hardhat_metadata"))).body);
    const hashAt = async (number: number) =>
      (await resultOf(call("eth_getBlockByNumber", `0x${number.toString(16)}`, false))).hash;
    expect(id).to.equal(7);
    expect(result.latestBlockNumber).to.be.above(0);
    const latestBlockHash = await hashAt(result.latestBlockNumber);
    expect(result).to.include({ chainId: 31_337, instanceId: await hashAt(0), latestBlockHash });
  });

  it("keeps geth's refusals of other sites' pages and of its private methods", async () => {
    for (const body of [call("hardhat_metadata"), call("eth_chainId")]) {
      expect(await post(body, { host: "site.example" })).to.include({ status: 403 });
      expect(await post(body, { "content-type": "text/plain" })).to.include({ status: 415 });
    }
    const upgrade = { connection: "upgrade", upgrade: "websocket", "sec-websocket-version": "13" };
    const headers = { ...upgrade, "sec-websocket-key": btoa("sixteen letters."), origin: "https://site.example" };
    const [answer] = (await once(request(geth.url, { headers }).end(), "response")) as [IncomingMessage];
    expect(answer.resume().statusCode).to.equal(403);
    for (const method of ["admin_nodeInfo", "hardhat_setBalance"])
      expect((await post(call(method))).body).to.contain("does not exist");
  });

  it("passes a large request on, and outlasts one that is too large or is abandoned", async () => {
    expect(await resultOf(call("web3_sha3", `0x${"00".repeat(1 << 20)}`))).to.have.length(66);
    const refused = await post(" ".repeat(6 << 20)).catch(() => undefined);
    expect(refused?.status, "or a closed connection").to.be.oneOf([413, undefined]);
    const headers = { "content-type": "application/json", "content-length": 100 };
    const abandoned = request(geth.url, { method: "POST", headers });
    abandoned.write("{", () => abandoned.destroy());
    await once(abandoned, "error");
    expect(await resultOf(call("eth_chainId"))).to.equal("0x7a69");
  });

  it("carries a WebSocket, and closes with it open", async () => {
    const socket = await JsonRpcSocket.open(geth.webSocketUrl, "geth", 60_000);
    expect(await socket.request("eth_chainId", [], 60_000)).to.include({ result: "0x7a69" });
    await geth.stop();
    socket.abandon();
    expect(await areFree([port])).to.equal(true);
  });
});
