import { expect } from "chai";

import { EVIDENCE_KINDS } from "../../../src/attestation/evidence/kinds.js";
import { SOFTWARE } from "../../../src/attestation/evidence/kinds/software.js";
import { revisionOfPolicy } from "../../../src/attestation/evidence/compat/revision.js";

describe("the revision of a policy", () => {
  it("is later than the first with a new name, for every kind but software", () => {
    const unlisted = EVIDENCE_KINDS.filter(
      ({ number }) =>
        revisionOfPolicy({ kinds: [{ kind: number, measurements: [{ name: "new" }], versions: [] }] }) === 1,
    );
    expect(unlisted, "kinds without a line in FIRST_NAMES").to.deep.equal([SOFTWARE]);
  });
});
