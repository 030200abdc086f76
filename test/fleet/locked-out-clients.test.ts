import { expect } from "chai";

import { type Proof, certificateReference } from "../../src/ca/record/notes.js";
import type { IssuedCertificate } from "../../src/fleet/fleet-record.js";
import { describeLockOut, replacesAgentKey } from "../../src/fleet/locked-out-clients.js";

/** @param renews the time of the renewed certificate */
function issued(time: number, way: IssuedCertificate["way"], key: string, proof?: Proof, renews?: number) {
  const reference = renews === undefined ? undefined : certificateReference(String(renews), renews);
  const details = proof && { proof, reference, scope: "grp:a", hasStandardNames: true, names: [] };
  const fields = { index: 7, serial: String(time), notBefore: time, expires: time + 60, hasTwin: false, witnesses: 3 };
  return { ...fields, way, key, ...(details && { details }) };
}

describe("EST clients that tightening locks out", () => {
  const agent = issued(1, "own", "a");
  const replaced = issued(2, "est", "b", "certificate", 1);
  const CASES: Record<string, [boolean, ...IssuedCertificate[]]> = {
    "gets its key with an agent's certificate": [true, agent, replaced, issued(3, "own", "a")],
    "gets its key with the factory certificate of an agent": [
      true,
      agent,
      issued(2, "est", "b", "factory-certificate"),
    ],
    "has another key than the agent, by an unrecorded proof": [true, agent, issued(2, "est", "b")],
    "a member has marked as a CoAP client": [true, agent, { ...replaced, way: "coap" }],
    "has no agent beside it": [false, issued(1, "est", "a", "code"), replaced],
    "keeps the agent's key": [false, agent, issued(2, "est", "a", "certificate", 1)],
    "has enrolled with a code": [false, agent, issued(2, "est", "b", "code")],
    "has since renewed its own certificate": [false, agent, replaced, issued(3, "est", "c", "certificate", 2)],
    "has given way to an agent": [false, issued(0, "est", "b", "factory-certificate"), agent],
    "has only failed to get a key": [false, agent, { ...replaced, isUnconfirmed: true }],
  };
  for (const [client, [isLockedOut, ...certificates]] of Object.entries(CASES)) {
    it(`a fleet ${isLockedOut ? "waits" : "does not wait"} for an EST client that ${client}`, () => {
      expect(replacesAgentKey(certificates)).to.equal(isLockedOut);
    });
  }

  it("a report of locked-out clients names twenty devices, and counts the others", () => {
    expect(describeLockOut(1, [...Array(25).keys()])).to.contain("18, 19 and 5 more");
  });
});
