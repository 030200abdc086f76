/** Metrics in Prometheus' format, checked by its own linter. */
import { expect } from "chai";

import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { run, withTool } from "../../tools.js";

describe("metrics", () => {
  it("accept only names that end with their unit", () => {
    const metrics = createMetrics(false);
    expect(() => metrics.gauge("swarmkeep_age", "x")).to.throw(TypeError, "swarmkeep_age");
    expect(() => metrics.counter("swarmkeep_things_count", "x")).to.throw(TypeError);
  });

  it("keep their names, without a type that would contradict the name", async () => {
    const metrics = createMetrics();
    metrics.gauge("swarmkeep_open_count", "Open things").set(3);
    metrics.gauge("swarmkeep_age_seconds", "Age").set(4);
    const text = await metrics.text();
    expect(text).to.include("# TYPE swarmkeep_open_count untyped\nswarmkeep_open_count 3\n");
    expect(text).to.include("# TYPE swarmkeep_age_seconds gauge\n");
    expect(text).to.include("# TYPE nodejs_active_handles_total untyped\n");
  });

  withTool("promtool", "Prometheus' linter", () => {
    it("are accepted by promtool", async () => {
      const metrics = createMetrics();
      metrics.gauge("swarmkeep_open_count", "Open things").set(3);
      metrics.counter("swarmkeep_things_total", "Things", ["kind"]).inc({ kind: 'a "b"' });
      metrics.histogram("swarmkeep_answer_seconds", "Time to an answer").observe(0.1);
      const { code, stdout, stderr } = await run("promtool", ["check", "metrics"], await metrics.text());
      expect(code, stdout + stderr).to.equal(0);
    });
  });
});
