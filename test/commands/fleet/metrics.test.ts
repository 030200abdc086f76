/** The task of `fleet run` that serves /health, while its readings fail. */
import { mock } from "node:test";

import { expect } from "chai";

import { freePorts } from "../../../src/base/net/free-ports.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import type { RegistrarDaemon } from "../../../src/commands/fleet/daemon-task.js";
import { metricsTask } from "../../../src/commands/fleet/metrics.js";
import { FleetMetrics } from "../../../src/fleet/answers/fleet-metrics.js";

describe("a failed reading of a registrar's metrics", () => {
  beforeEach(() => void mock.method(process.stderr, "write", () => true));
  afterEach(() => mock.restoreAll());

  for (const [interval, expected] of [
    [300, 30],
    [10, 10],
  ] as const) {
    it(`is reported by /health, and repeated after ${expected} s if the interval is ${interval} s`, async () => {
      const [port] = await freePorts(1);
      const stopping = new AbortController();
      const pauses: { seconds: number; status: number }[] = [];
      let text = "";
      async function sleep(milliseconds: number): Promise<void> {
        text = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
        const { status } = await fetch(`http://127.0.0.1:${port}/health`).finally(() => stopping.abort());
        pauses.push({ seconds: milliseconds / 1000, status });
      }
      // A registrar whose mesh has no ledger cannot be read.
      const registrar = { folder: { path: "." }, mesh: { meshId: new Uint8Array(32) } };
      const daemon = { context: { globals: {}, print() {} }, registrar, gauges: new FleetMetrics() };
      const task = metricsTask(`127.0.0.1:${port}`, interval, { ...systemClock, sleep });
      await task({ ...daemon, signal: stopping.signal } as unknown as RegistrarDaemon);
      expect(pauses).to.deep.equal([{ seconds: expected, status: 503 }]);
      expect(text).to.contain(`swarmkeep_disk_wanted_bytes{role="registrar",folder="data"} ${2 ** 30}\n`);
    });
  }
});
