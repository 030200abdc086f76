import { expect } from "chai";

import { revisionOf } from "../../../../src/attestation/core/compat/member-revision.js";
import { REVISION } from "../../../../src/attestation/evidence/compat/revision.js";
import { encodeCbor } from "../../../../src/base/encoding/cbor.js";

describe("a member's revision of the appraisal rules", () => {
  // Fails if `REVISION` is raised without a capability for it.
  it("recognises every revision that this program implements", async () => {
    for (let revision = 1; revision <= REVISION; revision++) {
      expect(await revisionOf(async () => encodeCbor(revision))).to.equal(revision);
    }
  });

  it("uses this program's revision with a newer member", async () => {
    expect(await revisionOf(async () => encodeCbor(REVISION + 1))).to.equal(REVISION);
  });
});
