/** The committees whose members confirm attestation records. */
import { expect } from "chai";

import { hashLeaf } from "../../../src/attestation/node/record-summary.js";
import { collectReports, witnessesOf } from "../../../src/attestation/node/witnesses.js";
import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { type Office, Projection } from "../../../src/ledger/projection.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { applierTo } from "../../ledger/support/events.js";

const PAYLOAD = new Uint8Array(120);

/** Collects reports, in which the whole previous committee has one record, and the one in office none. */
function reportsIn(projection: Projection) {
  const committees = witnessesOf(projection, projection.office as Office, "e", {} as never).map((one, position) => {
    const page = encodeCbor([position === 0 ? [] : [PAYLOAD], null]);
    return { ...one, peers: { ...one.peers, get: async () => page } };
  });
  return collectReports(committees, new FakeClock(), new AbortController().signal);
}

/** Returns the number of confirmed records, if the whole previous committee reports one. */
async function confirmedAfter(change: "handover" | "recovery"): Promise<number> {
  const projection = new Projection();
  const apply = applierTo(projection);
  if (change === "recovery") apply("generations", "RecoveryStarted", { ceremony: 2n });
  for (const ceremony of [1n, 2n]) apply("keys", "OfficeTaken", { ceremony, committee: ["a", "b", "c", "d"] });
  return (await reportsIn(projection)).confirmed.size;
}

describe("the previous committee", () => {
  it("is no quorum for a passing record once a re-key has retired its keys", async () => {
    const hasQuorumAfter = async (generation: bigint): Promise<boolean> => {
      const projection = new Projection();
      const [apply, committee] = [applierTo(projection), ["a", "b", "c", "d"]];
      apply("keys", "OfficeTaken", { ceremony: 1n, generation: 1n, committee });
      apply("keys", "OfficeTaken", { ceremony: 2n, generation, committee });
      return (await reportsIn(projection)).hasQuorum(hashLeaf(PAYLOAD), false);
    };
    expect([await hasQuorumAfter(1n), await hasQuorumAfter(2n)]).to.deep.equal([true, false]);
  });

  it("confirms attestation records after a handover, but not after a recovery has replaced it", async () => {
    expect([await confirmedAfter("handover"), await confirmedAfter("recovery")]).to.deep.equal([1, 0]);
  });
});
