/** The committees whose members confirm attestation records. */
import { expect } from "chai";

import { collectReports, witnessesOf } from "../../../src/attestation/node/witnesses.js";
import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { type Office, Projection } from "../../../src/ledger/projection.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { applierTo } from "../../ledger/support/events.js";

/** Returns the number of confirmed records, if the whole previous committee reports one. */
async function confirmedAfter(change: "handover" | "recovery"): Promise<number> {
  const projection = new Projection();
  const apply = applierTo(projection);
  if (change === "recovery") apply("generations", "RecoveryStarted", { ceremony: 2n });
  for (const ceremony of [1n, 2n]) apply("keys", "OfficeTaken", { ceremony, committee: ["a", "b", "c", "d"] });
  const committees = witnessesOf(projection, projection.office as Office, "e", {} as never).map((one, position) => {
    const page = encodeCbor([position === 0 ? [] : [new Uint8Array(120)], null]);
    return { ...one, peers: { ...one.peers, get: async () => page } };
  });
  return (await collectReports(committees, new FakeClock(), new AbortController().signal)).confirmed.size;
}

describe("the previous committee", () => {
  it("confirms attestation records after a handover, but not after a recovery has replaced it", async () => {
    expect([await confirmedAfter("handover"), await confirmedAfter("recovery")]).to.deep.equal([1, 0]);
  });
});
