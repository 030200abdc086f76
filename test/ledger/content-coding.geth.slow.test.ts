import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";

import { expect } from "chai";

import { freePorts } from "../../src/base/net/free-ports.js";
import { Endpoint } from "../../src/ledger/endpoint.js";
import type { LocalNode } from "../../src/ledger/local-node.js";
import { startGethNode } from "../../src/local/geth/geth-node.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { skipWithout } from "../chain/sites.js";
import { failure } from "./support/failure.js";

/** A call that returns 20,480 zeros: PUSH2 0x5000, PUSH0, RETURN. */
const BULKY = [{ data: "0x6150005ff3" }, "latest"];
const ZEROS = `0x${"00".repeat(0x5000)}`;

describe("answers of a real geth", function () {
  this.timeout(120_000);
  let geth: LocalNode | undefined;
  let endpoint: Endpoint;
  let received = 0;
  const meter = createServer((near) => {
    const far = connect(Number(new URL(geth?.url ?? "").port), "127.0.0.1");
    far.on("data", (chunk) => (received += chunk.length)).on("error", () => near.destroy());
    near.on("error", () => far.destroy());
    near.pipe(far).pipe(near);
  });

  before(async function () {
    skipWithout(this, "geth");
    const [port = 0] = await freePorts(1);
    geth = await startGethNode({ folder: await scratchFolder(), port });
    await once(meter.listen(0, "127.0.0.1"), "listening");
    const host = `127.0.0.1:${(meter.address() as AddressInfo).port}`;
    const chainId = await Endpoint.chainIdAt(geth.url);
    endpoint = new Endpoint({ url: `http://${host}`, webSocketUrl: `ws://${host}`, chainId, timeoutMs: 60_000 });
  });
  after(async () => {
    endpoint?.close();
    meter.close();
    await geth?.stop();
    await removeScratchFolders();
  });

  /** Returns whether a bulky result arrived in less than a quarter of its size. */
  async function isPacked(): Promise<boolean> {
    const before = received;
    expect(await endpoint.send("eth_call", BULKY)).to.equal(ZEROS);
    return received - before < ZEROS.length / 4;
  }

  it("arrive packed over HTTP: results, batches and errors", async () => {
    expect(await isPacked()).to.equal(true);
    expect(await endpoint.sendBatch("eth_call", [BULKY, BULKY])).to.deep.equal([ZEROS, ZEROS]);
    expect(received).to.be.below(ZEROS.length / 4);
    expect((await failure(endpoint.send("eth_call", [{ data: "0x5f5ffd" }]))).message).to.contain("reverted");
  });

  it("leave the WebSocket, which packs nothing, for as long as they are bulky", async () => {
    await endpoint.subscribeHeads(() => undefined);
    for (let round = 0; round < 2; round++) {
      expect(await endpoint.send("eth_call", [{ data: "0x00" }, "latest"])).to.equal("0x");
      expect([await isPacked(), await isPacked(), await isPacked()]).to.deep.equal([false, true, true]);
    }
  });
});
