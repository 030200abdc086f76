/**
 * The mesh's certificate and revocation lists over HTTP, for caches and clients of RFC 9110, on the plain port and over
 * TLS.
 */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { meshAuthority, signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { crlToSign, decodeCrl } from "../../../../src/ca/core/x509/x509-crl.js";
import type { HttpListener } from "../../../../src/base/net/http-listener.js";
import { startPlainServer } from "../../../../src/base/net/plain-server.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { type DataFolder, openDataFolder } from "../../../../src/base/runtime/data-folder.js";
import { FakeClock, seconds, systemClock } from "../../../../src/base/runtime/clock.js";
import { revocationRoutes } from "../../../../src/ca/node/public-routes.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { COSE_ALG } from "../../../../src/base/statements/cose.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { X509Files } from "../../../../src/ca/node/revocation/x509-files.js";
import { fileAnswer, fileRoutes } from "../../../../src/ca/node/revocation/x509-routes.js";
import { codeOf } from "../../../errors.js";
import { NOW, groupSign, meshId, seed, trust } from "../../core/fixtures.js";
import { closeAll, raw, serve } from "../../../base/net/server-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";

const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: "http://127.0.0.1/crl/mesh.crl" });

/** @param base number of the base list, for a delta list */
function list(number: number, base?: number): Uint8Array {
  const entries = [{ serial: seed(`serial ${number}`).slice(0, 16), revoked: NOW, reason: undefined }];
  const times = { thisUpdate: NOW + number, nextUpdate: NOW + number + 900 };
  const tbs = crlToSign({ number, base, ...times, entries }, authority);
  return signedBySwarm(tbs, groupSign(COSE_ALG.eddsa, tbs));
}

describe("revocation lists over HTTP", () => {
  let folder: DataFolder;
  let files: X509Files;
  let plain: HttpListener;

  beforeEach(async () => {
    folder = await openDataFolder(join(await scratchFolder(), "validator"), "validator");
    files = await X509Files.open(folder);
    plain = await startPlainServer({
      limits: { requestsPerAddress: 20, windowMilliseconds: 600_000 },
      host: "127.0.0.1",
      port: 0,
      routes: fileRoutes(files),
      log: silentLogger,
    });
  });
  afterEach(async () => {
    await plain.close();
    await folder.close();
    await closeAll();
  });
  after(removeScratchFolders);

  const get = (path: string, headers: Record<string, string> = {}, method = "GET"): Promise<Response> =>
    fetch(`http://127.0.0.1:${plain.port}${path}`, { headers, method });

  it("waits briefly for a CRL that is due instead of serving the expired one", async () => {
    const [clock, head] = [new FakeClock(1_000 * (NOW + 1_000)), { expires: NOW }];
    const routes = revocationRoutes({ files, heads: { newest: { head } }, roots: {} } as never, clock);
    const request = { parameters: {}, query: new Map() } as never;
    const ask = async () => (await routes.find(({ path }) => path === CA_PATH.crl)?.handle(request))?.body;
    await files.put("crl", list(7));
    expect(await codeOf(ask()), "without a valid head").to.equal("head-stale");
    head.expires = NOW + 1_900;
    const inVain = codeOf(ask());
    await clock.advance(15_000);
    expect(await inVain).to.equal("head-stale");
    const waiting = ask();
    await files.put("crl", list(1_000));
    await clock.advance(1_000);
    expect(await waiting).to.deep.equal(list(1_000));
  });

  it("serves the signed CRL as DER with cache headers", async () => {
    await files.put("crl", list(7));
    const answer = await get(CA_PATH.crl);
    expect(answer.status).to.equal(200);
    expect(answer.headers.get("content-type")).to.equal("application/pkix-crl");
    expect(answer.headers.get("cache-control")).to.match(/^public, max-age=10, /);
    expect(answer.headers.get("etag")).to.match(/^"[A-Za-z0-9_-]{22}"$/);
    expect(new Uint8Array(await answer.arrayBuffer())).to.deep.equal(list(7));
    const head = await get(CA_PATH.crl, {}, "HEAD");
    expect([head.status, (await head.arrayBuffer()).byteLength]).to.deep.equal([200, 0]);
    expect(head.headers.get("content-length")).to.equal(String(list(7).length));
  });

  it("a cache may keep a file neither fresh nor stale beyond the file's end", () => {
    for (const left of [2, 5, 11, 12, 3_600]) {
      const file = { content: new Uint8Array(), etag: '"1"', until: seconds(systemClock) + left };
      const { maximumAge = 0, staleSeconds = 0 } = fileAnswer(file, "");
      // A machine that stalls may have let the file expire.
      if (seconds(systemClock) < file.until) expect(maximumAge + Math.max(0, staleSeconds)).to.be.below(left);
    }
  });

  it("answers a conditional request for an unchanged CRL with 304", async () => {
    await files.put("crl", list(7));
    const etag = (await get(CA_PATH.crl)).headers.get("etag") as string;
    const statusOf = async (headers: Record<string, string>): Promise<number> => {
      const answer = await get(CA_PATH.crl, headers);
      const body = await answer.arrayBuffer();
      expect(body.byteLength === 0, "a body").to.equal(answer.status === 304);
      expect(answer.headers.get("etag")).to.be.a("string");
      return answer.status;
    };
    expect(await statusOf({ "if-none-match": etag })).to.equal(304);
    expect(await statusOf({ "if-none-match": `"other", W/${etag}` })).to.equal(304);
    expect(await statusOf({ "if-none-match": "*" })).to.equal(304);
    expect(await statusOf({ "if-none-match": '"other"' })).to.equal(200);
    await files.put("crl", list(8));
    expect(await statusOf({ "if-none-match": etag })).to.equal(200);
  });

  it("serves CRLs over TLS with the same cache headers and conditional requests", async () => {
    await files.put("crl", list(7));
    const { server } = await serve({ routes: fileRoutes(files).map((route) => ({ ...route, method: "GET" })) });
    const ask = (more: string): Promise<string> =>
      raw(server, `GET ${CA_PATH.crl} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n${more}\r\n`);
    const answer = await ask("");
    expect(answer).to.match(/^HTTP\/1.1 200/);
    expect(answer).to.contain("cache-control: public, max-age=10, ");
    const etag = /^etag: (.*)\r$/m.exec(answer)?.[1];
    expect(await ask(`if-none-match: ${etag}\r\n`)).to.match(/^HTTP\/1.1 304/);
  });

  it("serves the delta CRL at its own path", async () => {
    const missing = await get(CA_PATH.deltaCrl);
    expect(missing.status).to.equal(503);
    expect(Number(missing.headers.get("retry-after"))).to.be.above(0);
    await files.put("deltaCrl", list(12, 6));
    const delta = new Uint8Array(await (await get(CA_PATH.deltaCrl)).arrayBuffer());
    expect(decodeCrl(delta)).to.include({ number: 12, base: 6 });
    expect((await get(CA_PATH.crl)).status, "the complete one is not there yet").to.equal(503);
  });

  it("keeps the newest CRL on disk, and checks the file at a restart", async () => {
    await files.put("crl", list(8));
    await files.put("crl", list(7));
    expect(files.get("crl")?.number).to.equal(8);
    expect((await X509Files.open(folder)).get("crl")?.content).to.deep.equal(list(8));
    const path = folder.file("crl.der");
    const content = await readFile(path);
    await writeFile(path, content.subarray(0, content.length - 1));
    const error: unknown = await X509Files.open(folder).catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(SwarmkeepError).and.to.have.property("code", "x509-file-damaged");
    expect((error as Error).message).to.contain(path);
  });

  it("refuses other paths, other methods and excess requests on the plain HTTP port", async () => {
    await files.put("crl", list(7));
    expect((await get("/v1/status")).status).to.equal(404);
    expect((await get(CA_PATH.crl, {}, "DELETE")).status).to.equal(405);
    const statuses = new Set<number>();
    for (let tries = 0; tries < 500 && !statuses.has(429); tries++) statuses.add((await get(CA_PATH.crl)).status);
    expect([...statuses]).to.deep.equal([200, 429]);
  });
});
