import { expect } from "chai";

import { EVIDENCE_KINDS } from "../../../src/attestation/evidence/kinds.js";
import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { revisionOfPolicy } from "../../../src/attestation/evidence/compat/revision.js";

describe("the revision of a policy", () => {
  it("raises a policy's revision if it names a new measurement of any hardware", () => {
    const unlisted = EVIDENCE_KINDS.filter(
      ({ number }) =>
        revisionOfPolicy({ kinds: [{ kind: number, measurements: [{ name: "new" }], versions: [] }] }) === 1,
    );
    expect(unlisted, "kinds without a line in FIRST_NAMES").to.deep.equal([SOFTWARE]);
  });
});
