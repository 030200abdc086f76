/** The answers and warnings of a server that has no room for a waiting request. */
import { expect } from "chai";

import { createClient } from "../../../src/base/net/client.js";
import { type FileRoute, startPlainServer } from "../../../src/base/net/plain-server.js";
import { WaitOverflow } from "../../../src/base/net/wait-overflow.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { healthFindings } from "../../../src/commands/doctor/role-checks.js";
import { serve } from "./server-fixture.js";

function observed() {
  const [seen, metrics] = [{ seconds: 0, warnings: 0 }, createMetrics()];
  const log = { ...silentLogger, warn: () => void seen.warnings++ };
  const overflow = new WaitOverflow(log, metrics, { ...systemClock, steady: () => 1000 * seen.seconds });
  return { seen, metrics, overflow };
}

const route: FileRoute = {
  path: "/news",
  async handle({ hold }) {
    await hold?.(async () => undefined);
    return { body: Uint8Array.of(7), type: "application/cbor" };
  },
};

/** Returns the status, Retry-After and Connection of the answers with and without TLS. */
async function answersOf(limits: Record<string, number>, overflow: WaitOverflow): Promise<unknown[][]> {
  const { server } = await serve({ limits, overflow, routes: [{ ...route, method: "GET" }] });
  const plain = await startPlainServer({
    host: "127.0.0.1",
    port: 0,
    log: silentLogger,
    limits,
    overflow,
    routes: [route],
  });
  const client = createClient({ endpoint: server, trust: { kind: "unverified" } });
  try {
    const secure = await client.request({ method: "GET", path: route.path });
    const open = await fetch(`http://127.0.0.1:${plain.port}${route.path}`);
    return [
      [secure.status, secure.headers?.["retry-after"] ?? null, secure.headers?.["connection"]],
      [open.status, open.headers.get("retry-after"), open.headers.get("connection")],
    ];
  } finally {
    client.close();
    await Promise.all([server.close(), plain.close()]);
  }
}

describe("a server's room for waiting requests", () => {
  for (const limit of ["waiting", "waitingPerAddress"]) {
    it(`answers a wait beyond the limit ${limit} with Retry-After, and closes its connection`, async () => {
      const { metrics, overflow } = observed();
      for (const answer of await answersOf({ [limit]: 0 }, overflow))
        expect(answer).to.deep.equal([200, "30", "close"]);
      expect(await metrics.text()).to.include(`swarmkeep_waits_put_off_total{limit="${limit}"} 2`);
      expect(overflow.warning).to.include(`\`limits.${limit}\``);
    });
  }

  it("keeps the connection of a wait that had room", async () => {
    const { overflow } = observed();
    for (const answer of await answersOf({}, overflow)) expect(answer).to.deep.equal([200, null, "keep-alive"]);
    expect(overflow.warning).to.equal(null);
  });

  it("lengthens the pause with the crowd up to 200 s, and shortens it afterwards", () => {
    const { seen, overflow } = observed();
    const next = (): number => Number(overflow.putOff("waiting")["retry-after"]);
    const pauses = Array.from({ length: 25_000 }, next);
    expect([pauses[0], pauses[1_500], ...new Set(pauses.slice(8_500))]).to.deep.equal([30, 60, 200]);
    seen.seconds += 400;
    expect(next()).to.equal(30);
  });

  it("logs once and advises a mirror for as long as devices find no room", () => {
    const { seen, overflow } = observed();
    for (; seen.seconds < 1_000; seen.seconds += 240) overflow.putOff("waiting");
    expect(seen.warnings).to.equal(1);
    expect(JSON.stringify(healthFindings({ capacityWarning: overflow.warning }))).to.include("Add a mirror");
    seen.seconds += 30;
    expect(overflow.warning).to.equal(null);
    overflow.putOff("waiting");
    expect(seen.warnings).to.equal(2);
  });
});
