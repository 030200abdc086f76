/** Clients that send their code only after a challenge, and devices behind a gateway. */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { EST_ERRORS, EST_TYPE } from "../../../src/base/net/est-body.js";
import { httpRequest } from "../../../src/base/net/http-request.js";
import { outgoingAgent } from "../../../src/base/net/outgoing-agent.js";
import { OPEN_TLS_PROFILE } from "../../../src/base/net/tls-profile.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { refused } from "../../../src/base/statements/errors.js";
import { estRoutes } from "../../../src/est/node/routes.js";
import { closeAll, onClose, serve } from "../../base/net/server-fixture.js";
import { UNHURRIED } from "../../base/net/unhurried.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { run } from "../../tools.js";
import { meshId, p256Holder } from "../../ca/core/fixtures.js";
import { estWorld, plainRequest } from "./est-world.js";

const JARS = ["bcprov", "bcutil", "bcpkix"].map((name) => `/usr/share/java/${name}.jar`);

describe("the requests that a CoAP gateway forwards", () => {
  afterEach(closeAll);
  after(removeScratchFolders);

  it("count for their devices, and not for its address", async () => {
    const holders = Array.from({ length: 40 }, (_, i) => p256Holder(`lamp ${i}`));
    const world = await estWorld(holders);
    onClose(() => world.close());
    const limits = { ...UNHURRIED, requestsPerAddress: 2, windowMilliseconds: 1e12 };
    const quiet = { log: silentLogger, metrics: createMetrics(false), explain: () => undefined, limits };
    const { port } = await world.service.listen({ listen: "127.0.0.1:0", identity: world.identity, ...quiet });
    for (const position of holders.keys()) {
      const { body } = await httpRequest(`https://127.0.0.1:${port}/.well-known/est/simpleenroll`, {
        method: "POST",
        body: Buffer.from(await world.manifestRequest(position)).toString("base64"),
        headers: { "content-type": EST_TYPE.request, via: "CoAP/1 gateway" },
        rejectUnauthorized: false,
        maximumBytes: 4_096,
        milliseconds: 60_000,
      });
      // The request was accepted, but the other members of this world do not sign.
      expect(String(body)).to.include("too-few-validators");
    }
  });
});

describe("the challenge of EST", () => {
  let place: string;
  let trusted: string;
  let body: string;

  beforeEach(async () => {
    const routes = estRoutes({
      meshId,
      authorities: () => [],
      nameOf: ({ code }) => (code?.characters === "right" ? `code ${code.index}` : undefined),
      async enrol(_, { code }): Promise<Uint8Array> {
        if (code === undefined) throw refused("no-proof", "the request has no proof", "Send a code.");
        return identity.certificate;
      },
    });
    const { server, identity } = await serve({ routes, errors: EST_ERRORS, profile: OPEN_TLS_PROFILE });
    trusted = Buffer.from(identity.certificate).toString("base64");
    place = `localhost:${server.port}`;
    body = Buffer.from(await plainRequest(p256Holder())).toString("base64");
  });
  afterEach(closeAll);

  it("does not lock out the devices of one address", async () => {
    const agent = outgoingAgent("https:", { keepAlive: true, rejectUnauthorized: false });
    const request = {
      agent,
      method: "POST",
      body,
      headers: { "content-type": EST_TYPE.request },
      maximumBytes: 4_096,
      milliseconds: 60_000,
    };
    const url = `https://${place}/.well-known/est/simpleenroll`;
    for (let index = 0; index < 100; index++) {
      expect((await httpRequest(url, request)).status).to.equal(401);
      expect((await httpRequest(url, { ...request, auth: `${index}:right` })).status).to.equal(200);
    }
  });

  it("is understood by Bouncy Castle", async function () {
    if (!JARS.every(existsSync)) this.skip();
    const source = fileURLToPath(new URL("BasicEnrolment.java", import.meta.url));
    const { stdout, stderr } = await run("java", [
      "-XX:TieredStopAtLevel=1",
      "-cp",
      JARS.join(":"),
      source,
      place,
      body,
      "7",
      "right",
      trusted,
    ]);
    expect(stdout, stderr).to.equal("1\n");
  });
});
