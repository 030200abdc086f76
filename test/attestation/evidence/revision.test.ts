import { expect } from "chai";

import { revisionOfPolicy } from "../../../src/attestation/evidence/revision.js";

const revisionWith = (kind: number, name: string): number =>
  revisionOfPolicy({ kinds: [{ kind, measurements: [{ name }], versions: [] }] });

describe("the revision of a policy", () => {
  it("is 2 only if the policy names a measurement of hardware that revision 1 lacks", () => {
    const first = ["pcr7", "launch", "enclave", "mrtd", "pcr0", "any", "components"];
    expect(first.map((name, at) => revisionWith(at + 1, name))).to.deep.equal([1, 1, 1, 1, 1, 1, 1]);
    expect(first.map((_, at) => revisionWith(at + 1, "new"))).to.deep.equal([2, 2, 2, 2, 2, 1, 2]);
  });
});
