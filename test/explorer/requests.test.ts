/** Certificate requests from the metrics of validators. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

import { expect } from "chai";

import { RequestRecord } from "../../src/explorer/requests/record.js";
import { addedSince, countersIn } from "../../src/explorer/requests/samples.js";
import { createMetrics } from "../../src/base/runtime/metrics.js";
import { eventually } from "../e2e/waiting.js";

/** Metrics of a validator's server (`src/base/net/server.ts`). */
function validator() {
  const metrics = createMetrics(false);
  const answers = metrics.counter("swarmkeep_http_answers_total", "Answers", ["route", "status"]);
  const duration = metrics.histogram("swarmkeep_http_duration_seconds", "Time", ["route"]);
  const answer = (route: string, status: string, seconds: number): void => {
    answers.inc({ route, status });
    duration.observe({ route }, seconds);
  };
  return { text: () => metrics.text(), answer };
}

describe("certificate requests in the trends", () => {
  it("counts certificate requests from a validator's metrics, also across its restart", async () => {
    const { text, answer } = validator();
    expect(countersIn(await text())).to.deep.equal({ answers: 0, seconds: 0, timed: 0 });
    answer("/v1/issue", "200", 0.25);
    answer("/v1/issue", "403", 0.5);
    answer("/v1/status", "200", 9);
    const counters = countersIn(await text());
    expect(counters).to.deep.equal({ answers: 1, seconds: 0.75, timed: 2 });
    expect(addedSince({ answers: 1, seconds: 0.25, timed: 1 }, counters)).to.deep.equal({
      answers: 0,
      seconds: 0.5,
      timed: 1,
    });
    expect(addedSince({ answers: 5, seconds: 9, timed: 9 }, counters)).to.deep.equal(counters);
  });

  it("counts only the issuing routes of EST and ACME as certificate requests", () => {
    const lines = [
      ["est", "/.well-known/est/simpleenroll"],
      ["p256_est", "/.well-known/est/:label/simplereenroll"],
      ["est", "/acme/finalize/:id"],
      ["est", "/.well-known/est/cacerts"],
    ].map(([port, route], i) => `swarmkeep_${port}_answers_total{route="${route}",status="200"} ${10 ** i}`);
    expect(countersIn(lines.join("\n")).answers).to.equal(111);
  });

  it("records certificate requests by hour from the first sample on, without following redirects", async () => {
    const { text, answer } = validator();
    answer("/v1/issue", "200", 7);
    let asked = 0;
    const strays: string[] = [];
    const server = createServer(async (request, response) => {
      if (request.url === "/moved") response.writeHead(302, { location: "/elsewhere" }).end();
      else if (request.url === "/metrics") response.end(await text());
      else strays.push(request.url ?? "");
      if (request.url === "/metrics") asked++;
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const problems: string[] = [];
    const record = await RequestRecord.open({
      urls: [`${url}/metrics`, `${url}/moved`],
      path: ":memory:",
      now: () => 7_300,
      everyMs: 20,
      onProblem: (message) => problems.push(message),
    });
    const ended = record.run();
    try {
      await eventually("a first sample", async () => (asked > 1 ? true : undefined));
      answer("/v1/issue", "200", 0.25);
      answer("/v1/issue", "200", 0.75);
      await eventually("both are counted", async () =>
        record.served(0, 3_600, 3)[2]?.answers === 2 ? true : undefined,
      );
      expect(record.served(0, 3_600, 3)).to.deep.equal([{ answers: 0 }, { answers: 0 }, { answers: 2, seconds: 0.5 }]);
      // An hour counts wherever it lies in a longer interval.
      expect(record.served(0, 21_600, 1)).to.deep.equal([{ answers: 2, seconds: 0.5 }]);
      expect(problems).to.have.length(1);
      expect(strays).to.deep.equal([]);
    } finally {
      record.close();
      await ended;
      server.closeAllConnections();
      server.close();
    }
  });
});
