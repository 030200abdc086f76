import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { brotliCompressSync, gzipSync } from "node:zlib";

import { expect } from "chai";

import { unpackedBody } from "../../src/ledger/content-coding.js";
import type { Endpoint } from "../../src/ledger/endpoint.js";
import { type LedgerErrorCode, isTransientLedgerError } from "../../src/ledger/errors.js";
import { endpointOf } from "./support/chain.js";
import { failure } from "./support/failure.js";

const ANSWER = Buffer.from(JSON.stringify({ jsonrpc: "2.0", id: 1, result: "0x7a69" }));
const PACKED = gzipSync(ANSWER);

describe("packed answers of a ledger endpoint", () => {
  let sent: { readonly coding: string; readonly body: Buffer; readonly status?: number };
  let accepted: string | undefined;
  let endpoint: Endpoint;
  const server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    await text(request);
    accepted = request.headers["accept-encoding"];
    response.writeHead(sent.status ?? 200, { "content-encoding": sent.coding }).end(sent.body);
  });

  before(async () => {
    await once(server.listen(0, "127.0.0.1"), "listening");
    endpoint = endpointOf(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { timeoutMs: 60_000 });
  });
  after(() => {
    endpoint.close();
    server.close();
  });

  function ask(answer: typeof sent): Promise<unknown> {
    sent = answer;
    return endpoint.send("eth_blockNumber");
  }

  it("are requested and read, and so are plain ones", async () => {
    for (const coding of ["gzip", "GZIP", "x-gzip"]) expect(await ask({ coding, body: PACKED })).to.equal("0x7a69");
    expect(accepted).to.equal("gzip");
    expect(await ask({ coding: "identity", body: ANSWER })).to.equal("0x7a69");
  });

  // A file of gzip may have several members: these unpack to 4 GB.
  const bomb = (): Buffer => Buffer.concat(Array(4_096).fill(gzipSync(Buffer.alloc(1 << 20, " "))));
  const hostile: Record<string, readonly [coding: string, body: () => Buffer, LedgerErrorCode, message: string]> = {
    "a bomb": ["gzip", bomb, "too-large", "unpacks to more than 67108864 bytes"],
    "half a stream": ["gzip", () => PACKED.subarray(0, 30), "not-json-rpc", "invalid gzip (unexpected end"],
    "all data, but no checksum": ["gzip", () => PACKED.subarray(0, -8), "not-json-rpc", "invalid gzip"],
    "a wrong checksum": ["gzip", () => Buffer.from(PACKED).fill(0, PACKED.length - 8), "not-json-rpc", "invalid gzip"],
    "no body": ["gzip", () => Buffer.alloc(0), "not-json-rpc", "invalid gzip"],
    "plain text under the name of gzip": ["gzip", () => ANSWER, "not-json-rpc", "invalid gzip"],
    "two declared layers": ["gzip, gzip", () => gzipSync(PACKED), "not-json-rpc", 'the encoding "gzip, gzip"'],
    "a hidden second layer": ["gzip", () => gzipSync(PACKED), "not-json-rpc", "does not speak JSON-RPC"],
    "another encoding": ["br", () => brotliCompressSync(ANSWER), "not-json-rpc", 'the encoding "br"'],
  };
  for (const [name, [coding, body, code, message]] of Object.entries(hostile)) {
    it(`are refused with ${name}, and the next one is read`, async () => {
      const error = await failure(ask({ coding, body: body() }));
      expect([error.code, isTransientLedgerError(error)]).to.deep.equal([code, true]);
      expect(error.message).to.contain(message).and.contain(endpoint.label);
      expect(await ask({ coding: "gzip", body: PACKED })).to.equal("0x7a69");
    });
  }

  it("may unpack to exactly the limit", () => {
    const answer = { status: 200, headers: { "content-encoding": "gzip" }, body: PACKED };
    expect(unpackedBody(answer, ANSWER.length, "node")).to.deep.equal(ANSWER);
    expect(() => unpackedBody(answer, ANSWER.length - 1, "node")).to.throw("unpacks to more than");
  });

  it("keep the meaning of a refusal", async () => {
    const codeOf = async (status: number, body: Buffer) => (await failure(ask({ coding: "gzip", body, status }))).code;
    expect(await codeOf(429, ANSWER)).to.equal("rate-limited");
    expect(await codeOf(403, ANSWER)).to.equal("access-denied");
    expect(await codeOf(403, gzipSync('{"error":{"code":-32601,"message":"not in your plan"}}'))).to.equal("rpc");
  });
});
