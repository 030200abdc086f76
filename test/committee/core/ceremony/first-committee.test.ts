import { expect } from "chai";

import { canStartKeyGeneration } from "../../../../src/committee/core/ceremony/first-committee.js";
import { deployMesh, register } from "../../../contracts/ceremony-fixture.js";

describe("the first committee", () => {
  it("agrees with the contract on when the first key generation can start", async () => {
    const mesh = await deployMesh(4, 6, 6);
    const { time } = mesh.chain.networkHelpers;
    const { certificatePeriodSeconds } = await mesh.anchor.parameters();
    const start = Number(await mesh.anchor.start());
    const isRegistered = mesh.members.map(() => false);
    const check = async (expected: boolean): Promise<void> => {
      const now = (await time.latest()) + 1;
      await time.setNextBlockTimestamp(now);
      const snapshot = await mesh.chain.networkHelpers.takeSnapshot();
      const started = mesh.ceremony.startKeyGeneration();
      await (expected ? started : expect(started).to.be.revertedWithCustomError(mesh.ceremony, "TooFewCandidates"));
      await snapshot.restore();
      const period = Number(certificatePeriodSeconds);
      const first = { seats: 4, isRegistered, start, now, certificatePeriodSeconds: period };
      expect(canStartKeyGeneration(first)).to.equal(expected);
    };
    for (const rank of [5, 4, 0, 1, 2]) {
      const member = mesh.members[rank];
      if (member !== undefined) await register(mesh, member);
      isRegistered[rank] = true;
      await check(false);
    }
    await mesh.admitReserves();
    await check(true);
    expect(canStartKeyGeneration({ seats: 0, isRegistered, start, now: start, certificatePeriodSeconds: 1 })).to.equal(
      false,
    );
  });
});
