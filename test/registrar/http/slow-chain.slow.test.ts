/** The API's answers while operations take long, and to requests that it refuses before they have arrived. */
import { once } from "node:events";
import { type Socket, connect } from "node:net";
import { text } from "node:stream/consumers";

import { expect } from "chai";

import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { LIMITS } from "../../../src/registrar/http/limits.js";
import { ROUTES } from "../../../src/registrar/http/routes.js";
import type { Reply } from "./client.js";
import { type StandIn, startStandIn } from "./stand-in.js";

const HOLD = "POST /v1/fleets/1/hold";
const DEVICES = { devices: ["M-1"] };
const HELD = { held: [7], already: [], transactions: [], warnings: [] };
const ASYNC = { "idempotency-key": "order-1", prefer: "respond-async" };
const MISSING = new SwarmkeepError("this folder lacks batch 2", {
  kind: "environment",
  code: "batch-missing",
  advice: "Restore it.",
});

describe("the registrar's API with slow operations", () => {
  const limits = { ...LIMITS };
  let api: StandIn;
  beforeEach(async () => void (api = await startStandIn()));
  afterEach(async () => {
    Object.assign(LIMITS, limits);
    await api.close();
  });

  function restartWith(changed: { [Name in keyof typeof LIMITS]?: number }): Promise<void> {
    Object.assign(LIMITS, changed);
    return api.restart();
  }

  /** Sends a request that starts an operation, and lets 25 s pass. */
  async function deferred(line = HOLD, body: unknown = DEVICES, headers = ASYNC): Promise<Reply> {
    const [before, reply] = [api.runs.length, api.call(line, body, headers)];
    await api.until(() => api.runs.length > before);
    await api.clock.advance(25_000);
    return reply;
  }

  function sendHead(length: number, more: Record<string, string> = {}, line = HOLD): Socket {
    const fields = {
      host: "localhost",
      authorization: `Bearer ${api.token}`,
      "content-type": "application/json",
      "content-length": length,
      connection: "close",
      ...more,
    };
    const socket = connect({ ...api.address(), allowHalfOpen: true });
    socket.write([`${line} HTTP/1.1`, ...Object.entries(fields).map((one) => one.join(": ")), "\r\n"].join("\r\n"));
    return socket;
  }

  it("answers every changing route with 202 after 25 s if the client prefers that", async () => {
    const devices = [{ serialNumber: "M-1" }];
    const bodies: Record<string, unknown> = {
      provision: { batch: "b", scope: "grp:a" },
      register: {},
      "rotate-shards": {},
      "set-profile": { profile: "client" },
      onboard: { name: "b", devices },
      add: { devices },
      code: { device: "M-1" },
      replace: { device: "M-1" },
    };
    for (const { operation, url } of ROUTES.filter(({ method }) => method === "POST")) {
      const line = `POST ${url.replace(/:\w+/, "1")}`;
      const { status, headers, body } = await deferred(line, bodies[operation], {
        ...ASYNC,
        "idempotency-key": operation,
      });
      expect([status, body.state], operation).to.deep.equal([202, "running"]);
      expect(headers).to.include({ "preference-applied": "respond-async", "retry-after": "1", vary: "Prefer" });
    }
  });

  it("gives a repetition the result of a deferred request, also after a restart", async () => {
    await deferred();
    expect((await api.call(HOLD, { devices: ["M-2"] }, ASYNC)).outcome).to.equal("422 idempotency-key-reused");
    api.runs[0]?.resolve(HELD);
    await api.restart();
    expect((await api.call(HOLD, DEVICES, ASYNC)).body).to.deep.equal(HELD);
    expect(api.runs).to.have.length(1);
  });

  it("reports a failure that no client has seen to the next repetition, and then tries again", async () => {
    await deferred();
    api.runs[0]?.reject(MISSING);
    await api.until(() => api.hasLogged("operation failed without a client"));
    const { outcome, body } = await api.call(HOLD, DEVICES, ASYNC);
    expect([outcome, body.error.advice, api.runs.length]).to.deep.equal(["409 batch-missing", "Restore it.", 1]);
    expect((await deferred()).status).to.equal(202);
  });

  it("gives no result to a token that was revoked while it waited", async () => {
    const reply = api.call(HOLD, DEVICES, ASYNC);
    await api.until(() => api.runs.length === 1);
    await api.revokeToken();
    api.runs[0]?.resolve(HELD);
    expect((await reply).outcome).to.equal("401 bad-token");
    expect((await api.call(HOLD, DEVICES, ASYNC)).outcome).to.equal("401 bad-token");
  });

  it("answers 503 if a repetition can help, with the limit but without the error's own text", async () => {
    const failure = (code: string, cause?: unknown) =>
      new SwarmkeepError("a private name", { kind: "network", code, advice: "Repeat it.", cause });
    const cases = {
      "could not complete": failure("base-moved"),
      "600 s": failure("folder-locked"),
      "40 minutes": failure("batch-not-final"),
      "validators' limit": failure("too-few-validators", new AggregateError([failure("too-many-requests")])),
    };
    for (const [expected, error] of Object.entries(cases)) {
      const reply = api.call(HOLD, DEVICES);
      await api.until(() => api.runs.length === 1);
      api.runs.pop()?.reject(error);
      const { outcome, body } = await reply;
      expect(outcome).to.equal(`503 ${error.code}`);
      expect(body.error.message).to.contain(expected).and.not.to.contain("private");
    }
  });

  for (const waiting of [LIMITS.waiting, 0]) {
    it(`keeps a client without the preference or a key waiting beyond all timeouts, with ${waiting} extra places`, async () => {
      await restartWith({ silenceMilliseconds: 1_500, waiting });
      const replies = [{ "idempotency-key": "k" }, { prefer: "respond-async" }].map((headers) =>
        api.call(HOLD, DEVICES, headers),
      );
      await api.until(() => api.runs.length === 2);
      await api.clock.advance(3_600_000);
      // A later silent connection shows that the timeout has passed.
      await once(connect(api.address()).resume(), "close");
      for (const { resolve } of api.runs) resolve(HELD);
      for (const { status } of await Promise.all(replies)) expect(status).to.equal(200);
    });
  }

  it("keeps nothing of abandoned repetitions", async () => {
    await restartWith({ openPerToken: 2 });
    const body = JSON.stringify(DEVICES);
    for (let i = 0; i < 5; i++) {
      const socket = sendHead(body.length, ASYNC);
      socket.write(body);
      await api.until(() => api.clock.sleepers === 1 && api.runs.length === 1);
      socket.destroy();
      await api.until(() => api.clock.sleepers === 0);
    }
    expect((await deferred(HOLD, DEVICES, { ...ASYNC, "idempotency-key": "other" })).status).to.equal(202);
    api.runs[0]?.resolve(HELD);
    await api.until(() => api.hasLogged("operation completed without a client"));
  });

  it("takes a revocation while other requests wait at every limit", async () => {
    await restartWith({ openPerToken: 2, open: 2, connections: 2, connectionsPerAddress: 2 });
    const holds = [1, 2].map(() => api.call(HOLD, DEVICES));
    await api.until(() => api.runs.length === 2);
    expect((await api.call(HOLD, DEVICES)).body.error.message).to.contain("the limit is 2 operations");
    expect((await deferred("POST /v1/fleets/1/revoke")).status).to.equal(202);
    for (const { resolve } of api.runs) resolve(HELD);
    for (const { status } of await Promise.all(holds)) expect(status).to.equal(200);
  });

  it("names the limit of connections, which does not refuse a revocation", async () => {
    await restartWith({ connectionsPerAddress: 32 });
    const uploads = Array.from({ length: 32 }, () => sendHead(9, { expect: "100-continue" }));
    await Promise.all(uploads.map((socket) => once(socket, "data")));
    expect((await api.call(HOLD, {})).body.error.message).to.contain("the limit is 32 connections");
    expect((await deferred("POST /v1/fleets/1/revoke")).status).to.equal(202);
    for (const socket of uploads) socket.destroy();
  });

  it("names the limit to a client that reads only after it has sent 20 MB", async () => {
    const body = Buffer.alloc(20_000_000, " ");
    const cases: [RegExp, Record<string, string>, string?][] = [
      [/ 413 [^]*1048576 bytes/, {}],
      [/ 401 [^]*bad-token/, { authorization: "none" }],
      [/ 431 [^]*8192 bytes/, { cookie: "c".repeat(9_000) }],
      [/ 431 [^]*URL.*8192 bytes/, {}, `${HOLD}?${"q".repeat(100_000)}`],
    ];
    for (const [expected, ...head] of cases) {
      const socket = sendHead(body.length, ...head);
      socket.write(body);
      await once(socket, "drain");
      expect(await text(socket)).to.match(expected);
    }
  });

  it("names the time limit, and does not act on a body that arrives after it", async () => {
    await restartWith({ headerMilliseconds: 200, requestMilliseconds: 300 });
    const body = JSON.stringify(DEVICES);
    const socket = sendHead(body.length);
    expect(String(await once(socket, "data"))).to.match(/ 408 [^]*0.3 s in all/);
    socket.write(body);
    await api.until(() => api.hasLogged("request refused") || api.runs.length > 0);
    socket.destroy();
    expect(api.runs).to.have.length(0);
  });

  it("passes on text in its declared charset, and refuses a body or URL that it cannot decode", async () => {
    const body = Buffer.from('{"devices":["Zähler"]}', "latin1");
    const [undeclared, declared] = [
      sendHead(body.length),
      sendHead(body.length, { "content-type": "application/json; charset=ISO-8859-1" }),
    ];
    for (const socket of [undeclared, declared]) socket.write(body);
    expect(await text(undeclared)).to.match(/ 400 [^]*bad-encoding/);
    await api.until(() => api.runs.length === 1);
    declared.destroy();
    expect(api.runs[0]?.request.devices).to.deep.equal(["Zähler"]);
    for (const end of [
      "/Z%E4hler",
      "/Zähler",
      "?search=Z%E4hler",
      "?search=Zähler",
      "?search=%ED%A0%80",
      "?search=%u00e4",
    ])
      expect(await text(sendHead(0, {}, `GET /v1/fleets/1/devices${end}`)), end).to.match(/ 400 [^]*percent-encoded/);
  });

  it("describes the statuses and headers that it sends, and permits new fields only in answers", async () => {
    const { paths, components } = (await api.call("GET /v1/openapi.json")).body;
    const { responses, requestBody } = paths["/v1/fleets/{fleet}/hold"].post;
    const refusals = [{ host: "a.test" }, { authorization: "" }, { cookie: "c".repeat(9_000) }, { expect: "x" }].map(
      (headers) => api.call(HOLD, {}, headers),
    );
    for (const { status, headers } of await Promise.all([deferred(), api.call("PUT /v1/fleets/1/hold"), ...refusals])) {
      expect(responses).to.have.property(String(status));
      const declared = Object.keys(responses[status].headers ?? components.responses[status].headers);
      const sent = Object.keys(headers).filter((name) => !/^(content-|date|connection|keep-alive)/.test(name));
      expect(declared.map((name) => name.toLowerCase())).to.include.members(sent);
    }
    const answers = JSON.stringify([paths, components], (name, value) => (name === "requestBody" ? undefined : value));
    expect(answers).not.to.contain('"additionalProperties":false');
    expect(JSON.stringify(requestBody)).to.contain('"additionalProperties":false');
  });
});
