/** A short fault campaign. `npm run soak -- --faults 100` runs a long one. */
import { rm } from "node:fs/promises";
import { resolve } from "node:path";

import { expect } from "chai";

import { violationsOf } from "./checker.js";
import type { Event, History } from "./history.js";
import { campaignObstacle, runCampaign } from "./launch.js";
import { type Round, SITES } from "./plan.js";
import { reportOf } from "./report.js";

const ROUNDS: readonly Round[] = [
  { seconds: 5, faults: [{ kind: "full disk", variant: "site", site: 2 }] },
  { seconds: 2, faults: SITES.map((site) => ({ kind: "kill", variant: "site", site })) },
  { seconds: 5, faults: [{ kind: "partition", variant: "from all", site: 4 }] },
  { seconds: 5, faults: [{ kind: "wrong clock", variant: 172_800, site: 3 }] },
  { seconds: 20, faults: [{ kind: "lying endpoint", variant: "no logs", site: 1 }] },
];

describe("a consortium of four sites under faults", () => {
  const folder = resolve(process.env["SWARMKEEP_E2E_LOGS"] ?? "cache", "campaign", `test-${Date.now()}`);
  let history: History;

  before(async function () {
    const obstacle = await campaignObstacle();
    if (obstacle !== undefined) {
      process.stdout.write(`      skipped: ${obstacle}\n`);
      this.skip();
    }
    history = await runCampaign(ROUNDS, folder);
  });

  it("passes the four checks while devices enrol, renew and are revoked, and the committee rotates", async () => {
    const { violations, acknowledged, rotations } = reportOf(history);
    expect(violations, `the logs are in ${folder}`).to.deep.equal([]);
    expect(acknowledged).to.have.keys("enrol", "renew", "fetch CRL", "revoke", "revoke itself");
    expect(rotations).to.be.above(0);
    await rm(folder, { recursive: true });
  });

  const falsifications: [check: number, how: string, change: (event: Event) => Event | []][] = [
    [1, "all heads end early", (one) => (one.type === "list" ? { ...one, expires: one.issued + 1 } : one)],
    [2, "revocations were final earlier", (one) => (one.type === "revoked" ? { ...one, time: one.time - 60 } : one)],
    [3, "no site recovers", (one) => (one.type === "recovered" ? [] : one)],
    [
      4,
      "healthy members served no device",
      (one) => (one.type === "probe" || one.type === "health" ? { ...one, ok: one.type === "health" } : one),
    ],
  ];
  for (const [check, how, change] of falsifications) {
    it(`fails check ${check} if its history says that ${how}`, () => {
      expect(violationsOf(history.flatMap(change)).map((one) => one.check)).to.include(check);
    });
  }
});
