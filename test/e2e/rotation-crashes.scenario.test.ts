/** Scenario: validators are killed while the committee changes. */
import { randomInt } from "node:crypto";

import { expect } from "chai";

import { batchBeforeRotation } from "./channel-keys.js";
import { ROTATION_FAILPOINTS } from "./crashes.js";
import { ON_DEMAND, rotate, rotateUntil } from "./epochs.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { soak } from "./soaking.js";
import type { ValidatorProcess } from "./validator-process.js";
import { IS_LONG_RUN } from "../long-run.js";

describe("rotation with members that are killed", function () {
  this.timeout(900_000);
  let mesh: ScenarioMesh;
  let expectKeysDelivered: () => Promise<void>;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    // The others wait a whole phase for a member that stays dead, and skipping it must not end their leases.
    mesh = await ScenarioMesh.found({
      validators: 7,
      skipsWaits: true,
      parameters: { ...ON_DEMAND, committeeSize: 4, phaseSeconds: 30, headSeconds: 20 },
    });
    expectKeysDelivered = await batchBeforeRotation(mesh);
  });
  after(() => mesh?.close());

  it("members that lose power while they erase or take over records return, and the committee continues to change under the same key", async () => {
    const { groupKeys } = mesh.ledger.contracts;
    const key = await groupKeys.edKey();
    // Members in office have shares to erase, and take over records when they are drawn again.
    const committee = await groupKeys.committee();
    const members = mesh.validators.filter(({ place }) => committee.includes(place.account));
    let isOver = false;
    const returned = Promise.all(
      ROTATION_FAILPOINTS.map(async (failpoint, i) => {
        const validator = members[i] as ValidatorProcess;
        await validator.kill();
        expect(await validator.spawn({ failpoint }).ended).to.equal("SIGKILL");
        await validator.start();
      }),
    ).finally(() => (isOver = true));
    await Promise.all([returned, rotateUntil(mesh, "each was killed at its failpoint", async () => isOver)]);
    await rotate(mesh);
    expect(await groupKeys.edKey()).to.equal(key);
  });

  it("channel keys that new members lack are reported, until the registrar's daemon has delivered them", () =>
    expectKeysDelivered());

  if (IS_LONG_RUN) {
    it("loses no valid request while a member of each committee is killed at random", async () => {
      const report = await soak(mesh, { epochs: 1, seed: randomInt(1_000_000), devices: 6, isOnDemand: true });
      expect(report, JSON.stringify(report)).to.include({ lost: 0, publicKeyChanges: 0 });
      expect(report.issued, JSON.stringify(report)).to.equal(report.asked);
    });
  }
});
