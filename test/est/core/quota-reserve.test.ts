import { expect } from "chai";

import { reservedSerials } from "../../../src/est/core/quota-reserve.js";

const DAY = 86_400;
const HOURS = [1, 6, 8, 12, 16, 24, 48, 192];
const POLICIES = [1, 2, 3, 4, 8, 48].flatMap((quota) => HOURS.map((one) => ({ quota, maximumLifetime: 3_600 * one })));

describe("the serials that are reserved for fresh proofs", () => {
  it("never delay a client that renews at an even rate, within its quota and not before half of the lifetime", () => {
    for (const policy of POLICIES) {
      const interval = Math.max(policy.maximumLifetime / 2, DAY / policy.quota);
      for (let k = 0; k * interval < DAY; k++)
        expect(k + reservedSerials(policy, DAY, DAY - k * interval), JSON.stringify(policy)).to.be.below(policy.quota);
    }
  });

  it("keep a device certified to the end of the period, if half of its quota is enough for a whole one", () => {
    const ample = POLICIES.filter(({ quota, maximumLifetime }) => (Math.floor(quota / 2) * maximumLifetime) / 2 >= DAY);
    for (const policy of ample) {
      for (const rest of [DAY, DAY / 2, 1])
        expect((reservedSerials(policy, DAY, rest) * policy.maximumLifetime * 2) / 3).to.be.at.least(rest);
    }
  });
});
