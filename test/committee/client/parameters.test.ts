import { expect } from "chai";

import {
  type MeshParameters,
  PUBLIC_PARAMETERS,
  formatParameters,
  parseParameters,
} from "../../../src/committee/client/parameters.js";

const parse = (change: Partial<MeshParameters>): MeshParameters =>
  parseParameters(formatParameters({ ...PUBLIC_PARAMETERS, ...change }), "mesh-parameters.json");

describe("parameters of a mesh", () => {
  it("names a mesh parameter that the contracts would refuse", () => {
    const cases: [Partial<MeshParameters>, string][] = [
      [{ committeeSize: 33 }, "committeeSize must be a whole number from 4 to 32, not 33"],
      [{ admission: 2 }, "admission must be a whole number from 0 to 1, not 2"],
      [{ admission: 1, committeeSize: 30 }, "committeeSize must be at least 31 if admission is open, not 30"],
      [{ probesPerEpoch: 256 }, "probesPerEpoch must be a whole number from 0 to 255, not 256"],
      [{ rewardBps: 10_001 }, "rewardBps must be a whole number from 0 to 10000, not 10001"],
      [{ headLifetimeSeconds: 599 }, "headLifetimeSeconds must be at least 600 (the time until the next head"],
      [
        { probationSeconds: 2_399 },
        "probationSeconds must be at least 2400 (the heads of a probation and a phase), not 2399",
      ],
      [{ unbondingSeconds: 11_400 }, "unbondingSeconds must be at least 11401 (four phases"],
    ];
    for (const [change, message] of cases) {
      expect(() => parse(change))
        .to.throw(message)
        .with.property("code", "bad-parameters");
    }
    expect(parse({ admission: 1, committeeSize: 31, probesPerEpoch: 0, rewardBps: 0 }).committeeSize).to.equal(31);
  });
});
