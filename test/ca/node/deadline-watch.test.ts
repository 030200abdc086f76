import { expect } from "chai";

import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { deadlineOf } from "../../../src/base/statements/deadlines.js";
import { watchDeadlines } from "../../../src/ca/node/deadline-watch.js";

const DAY = 86_400;

describe("deadlines in a validator", () => {
  it("are in health and metrics until they are renewed", async () => {
    const metrics = createMetrics(false);
    const all = [deadlineOf("root", 400 * DAY), deadlineOf("grant", 50 * DAY, { id: 3 })];
    let now = 0;
    const watch = watchDeadlines(
      metrics,
      () => all,
      () => now,
    );
    watch.measure();
    expect(watch.report().map(({ subject, state }) => `${subject} ${state}`)).to.deep.equal([
      "grant due",
      "root valid",
    ]);
    expect(await metrics.text())
      .to.contain(`swarmkeep_deadline_timestamp_seconds{subject="grant",id="3"} ${50 * DAY}`)
      .and.to.contain(`swarmkeep_deadline_warning_timestamp_seconds{subject="root",id=""} ${35 * DAY}`);
    all.pop();
    now += 60;
    watch.measure();
    expect(await metrics.text()).not.to.contain('subject="grant"');
  });
});
