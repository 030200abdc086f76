/** The API's own rules, on a registrar whose ledger fails or hangs. test/e2e/registrar-api.mesh4.test.ts has a mesh. */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { type Server, type ServerResponse, createServer, request } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";

import { expect } from "chai";

import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { createLogger } from "../../../src/base/runtime/log.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { createRegistrarFolder } from "../../../src/fleet/registrar-folder.js";
import { LIMITS } from "../../../src/registrar/http/limits.js";
import { ROUTES } from "../../../src/registrar/http/routes.js";
import { type RunningApi, startApi } from "../../../src/registrar/http/server.js";
import { OPERATIONS, type TokenRights, createToken, revokeToken } from "../../../src/registrar/http/tokens.js";
import { type RegistrarSession, openRegistrar } from "../../../src/registrar/session.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";
import { PASSPHRASE } from "../../cli/command-line.js";
import { SteppedClock } from "../../device/stepped-clock.js";
import { codeOf } from "../../errors.js";
import { expectNoSecret } from "../../secrets.js";
import { type Caller, callerOf } from "./client.js";

const LOOPBACK = { host: "127.0.0.1", port: 0 };
const LIST = "GET /v1/fleets/1/devices";
const HOLD = "POST /v1/fleets/1/hold";

describe("the registrar's API", () => {
  let ledger: Server;
  /** The ledger's unanswered requests, while it hangs. */
  let hanging: ServerResponse[] | undefined;
  let session: RegistrarSession;
  let api: RunningApi;
  let call: Caller;
  let logged = "";
  const log = createLogger({ name: "api", level: "trace", destination: { write: (line) => void (logged += line) } });
  const secrets: string[] = [];

  async function tokenOf(name: string, rights: Partial<TokenRights> = {}): Promise<string> {
    const token = await createToken(session.registrar.folder, name, {
      fleets: "all",
      operations: OPERATIONS,
      ...rights,
    });
    secrets.push(token.slice(-64));
    return token;
  }
  /** A status after which the session does not try again. */
  const fail = (response: ServerResponse): unknown => response.writeHead(401).end();

  before(async () => {
    ledger = createServer((_request, response) => hanging?.push(response) ?? fail(response)).listen(LOOPBACK);
    await once(ledger, "listening");
    const mesh = { ...TEST_MESH, rpc: [`http://127.0.0.1:${(ledger.address() as AddressInfo).port}`] };
    const folder = join(await scratchFolder(), "registrar");
    await (await createRegistrarFolder(folder, PASSPHRASE, mesh, LIGHT_KDF)).close();
    session = await openRegistrar(folder, PASSPHRASE);
  });
  beforeEach(async () => {
    api = await startApi(session, LOOPBACK, log);
    call = callerOf(api.url, await tokenOf(`all-${secrets.length}`));
  });
  afterEach(async () => {
    await api.close();
    if (logged !== "") expectNoSecret(logged, secrets, "the log");
  });
  after(async () => {
    await session.close();
    ledger.close().closeAllConnections();
    await removeScratchFolders();
  });

  it("serves the committed description without a token, with every operation", async () => {
    const { body } = await callerOf(api.url)("GET /v1/openapi.json");
    expect(body).to.deep.equal(JSON.parse(await readFile("docs/reference/registrar-openapi.json", "utf8")));
    expect(ROUTES.map(({ operation }) => operation)).to.have.members([...OPERATIONS]);
  });

  it("lets a token call only its operations, in only its fleets, before it reads a body", async () => {
    for (const { operation, method, url } of ROUTES) {
      const at = (fleet: string): string => `${method} ${url.replace(":fleet", fleet).replace(/:\w+/, "x")}`;
      const body = method === "POST" ? "{" : undefined;
      const others = OPERATIONS.filter((one) => one !== operation);
      const without = callerOf(api.url, await tokenOf(`without-${operation}`, { operations: others }));
      expect((await without(at("1"), body)).outcome, operation).to.equal("403 not-permitted");
      expect((await callerOf(api.url)(at("1"), body)).outcome, operation).to.equal("401 bad-token");
      if (!url.includes(":fleet")) continue;
      const own = callerOf(api.url, await tokenOf(`only-${operation}`, { fleets: [1], operations: [operation] }));
      for (const fleet of ["2", "1e0", "0x1", "1%2F..%2F2", "-1"])
        expect((await own(at(fleet), body)).outcome, `${operation} ${fleet}`).to.equal("403 not-permitted");
      expect((await own(at("1"), body)).status, operation).to.equal(body === undefined ? 503 : 400);
    }
  });

  it("refuses a revoked token at once, also while its request's body arrives", async () => {
    const token = await tokenOf("leaked");
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const slow = request(`${api.url}/v1/fleets/1/hold`, { method: "POST", headers, agent: false });
    slow.write('{"devices":');
    expect((await callerOf(api.url, token)(HOLD, {})).outcome).to.equal("400 invalid-request");
    await revokeToken(session.registrar.folder, "leaked");
    const [answer] = await once(slow.end('["1"]}'), "response");
    expect([answer.statusCode, await text(answer)].join()).to.match(/^401,.*the token is revoked/);
    expect(answer.headers["www-authenticate"]).to.contain('error="invalid_token"');
  });

  it("limits failed logins, without locking out a valid token of that address", async () => {
    const guess = callerOf(api.url, `swarmkeep_all-0_${"0".repeat(64)}`);
    const replies = await Promise.all(Array.from({ length: 2 * LIMITS.failedLogins }, () => guess(LIST)));
    const limited = replies.filter(({ outcome }) => outcome === "429 too-many-requests");
    expect(limited.length).to.be.within(1, LIMITS.failedLogins);
    expect(limited[0]?.headers).to.have.property("retry-after");
    expect((await call(HOLD, {})).outcome).to.equal("400 invalid-request");
  });

  it("answers no browser page, even one that has a token or has rebound its name", async () => {
    for (const headers of [{ origin: "null" }, { origin: api.url }, { "sec-fetch-site": "same-origin" }]) {
      for (const line of [LIST, "OPTIONS /v1/fleets/1/hold", "GET /v1/openapi.json"]) {
        const reply = await call(line, undefined, headers);
        expect(reply.outcome).to.equal("403 browser-request");
        expect(Object.keys(reply.headers).join()).not.to.contain("access-control");
      }
    }
    expect((await call(LIST, undefined, { host: "page.test" })).outcome).to.equal("421 wrong-host");
  });

  it("gives each wrong request its status and a typed error", async () => {
    const batch = { batch: "lamps", scope: "grp:plant" };
    const cases: readonly [string, ...Parameters<Caller>][] = [
      ["404 not-found", `GET /v1/${secrets.at(-1)}`],
      ["405 method-not-allowed", "DELETE /v1/fleets/1/devices"],
      ["400 bad-request", "GET /v1/fleets/1/devices/%zz"],
      ["400 invalid-request", `${LIST}?limit=1001`],
      ["400 invalid-request", `${LIST}?access_token=${secrets.at(-1)}`],
      ["400 invalid-request", HOLD, '{"devices":'],
      ["400 invalid-request", HOLD, '{"devices":["1"],"__proto__":{}}'],
      ["400 invalid-request", HOLD, { devices: [1] }],
      ["400 invalid-request", HOLD, { devices: Array(LIMITS.devices + 1).fill("1") }],
      ["400 invalid-request", HOLD, { devices: ["1"], withinFleets: [2] }],
      ["400 invalid-request", HOLD, { devices: ["1"], orderedBy: "user:root" }],
      ["400 invalid-request", HOLD, { devices: ["1"] }, { "idempotency-key": "k".repeat(256) }],
      ["400 invalid-request", "POST /v1/batches", { ...batch, inventory: "mesh.json" }],
      ["400 invalid-request", "POST /v1/batches", { ...batch, batch: "../lamps" }],
      ["400 invalid-request", "POST /v1/batches/..%2Ftokens/register", {}],
      ["413 body-too-large", HOLD, "", { "content-length": String(LIMITS.bodyBytes + 1) }],
      ["415 wrong-media-type", HOLD, { devices: ["1"] }, { "content-type": "text/plain" }],
      ["422 bad-name", "POST /v1/batches", { ...batch, batch: "replaces-7" }],
      ["422 bad-name", "POST /v1/batches/replaces-7/register", {}],
      ["422 bad-scope", "POST /v1/batches", { ...batch, scope: "geo:a" }],
      ["431 header-too-large", LIST, undefined, { cookie: "c".repeat(LIMITS.headerBytes) }],
    ];
    for (const [expected, ...sent] of cases) {
      const { outcome, body } = await call(...sent);
      expect(outcome, JSON.stringify(sent).slice(0, 200)).to.equal(expected);
      expect(body.error).to.have.keys("code", "message", "advice");
    }
    expect((await call(HOLD, { devices: ["1"], reasom: "x" })).body.error.message).to.contain('"reasom"');
    expect((await call("PUT /v1/fleets/1/hold")).headers.allow).to.equal("POST");
    const socket = connect({ ...LOOPBACK, port: Number(new URL(api.url).port) });
    expect(await text(socket.end("no HTTP\r\n\r\n"))).to.match(/^HTTP\/1.1 400 [^]*"code":"bad-request"/);
  });

  it("logs the cause of a failure under the request's id, and shows it to no client", async () => {
    const { status, headers, body } = await call(LIST);
    const port = String((ledger.address() as AddressInfo).port);
    expect([status, headers["retry-after"]]).to.deep.equal([503, "1"]);
    expect(JSON.stringify(body)).not.to.contain(port);
    expect(logged.split("\n").find((line) => line.includes(String(headers["x-request-id"])))).to.contain(port);
  });

  it("limits the open requests of a token, and answers them before it stops", async () => {
    hanging = [];
    const replies = Array.from({ length: LIMITS.openPerToken + 1 }, () => call(LIST));
    expect((await Promise.race(replies)).outcome).to.equal("429 too-many-requests");
    const other = callerOf(api.url, await tokenOf("other"));
    expect((await other("POST /v1/batches", { batch: "b", scope: "geo:a" })).outcome).to.equal("422 bad-scope");
    const closed = api.close();
    hanging.forEach(fail);
    hanging = undefined;
    const statuses = (await Promise.all(replies)).map(({ status }) => status);
    expect(statuses.filter((status) => status === 503)).to.have.length(LIMITS.openPerToken);
    await closed;
  });

  it("refuses to listen beyond loopback without TLS", async () => {
    // The port is invalid, so that nothing listens even if the check is broken.
    for (const host of ["0.0.0.0", "::"])
      expect(await codeOf(startApi(session, { host, port: -1 }, log)), host).to.equal("api-without-tls");
  });

  it("serves TLS, takes a renewed certificate, and keeps it if the next one is unusable", async () => {
    const folder = await scratchFolder();
    const tls = { certificate: join(folder, "chain.pem"), key: join(folder, "key.pem") };
    async function renew(): Promise<string> {
      const identity = await tlsIdentity(await generateTlsKey());
      const certificate = new X509Certificate(identity.certificate);
      await writeFile(tls.certificate, certificate.toString());
      await writeFile(tls.key, identity.key.export({ type: "pkcs8", format: "pem" }));
      return certificate.fingerprint256;
    }
    const [first, clock] = [await renew(), new SteppedClock()];
    const secure = await startApi(session, { ...LOOPBACK, tls }, log, clock);
    async function presented(): Promise<string> {
      const socket = connectTls({ ...LOOPBACK, port: Number(new URL(secure.url).port), rejectUnauthorized: false });
      await once(socket, "secureConnect");
      const { fingerprint256 } = socket.getPeerCertificate();
      socket.write("GET /v1/fleets/1/devices HTTP/1.1\r\nhost: registrar.test\r\nconnection: close\r\n\r\n");
      expect(await text(socket)).to.match(/^HTTP\/1.1 401 /);
      return fingerprint256;
    }
    try {
      await clock.asleep();
      expect(await presented()).to.equal(first);
      const second = await renew();
      await clock.step();
      await writeFile(tls.key, "no key");
      await clock.step();
      expect(await presented()).to.equal(second);
      expect(await codeOf(startApi(session, { ...LOOPBACK, tls }, log))).to.equal("api-tls");
    } finally {
      await secure.close();
    }
  });
});
