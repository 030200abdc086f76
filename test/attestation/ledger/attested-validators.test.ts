import { expect } from "chai";

import { Projection } from "../../../src/ledger/projection.js";
import { DeadlineTable } from "../../../src/attestation/core/attestation-deadlines.js";
import { deviceOperator } from "../../../src/base/statements/device-operator.js";
import { expectValidatorFleet } from "../../../src/ca/node/candidacy.js";
import { isAttestedValidator } from "../../../src/attestation/ledger/attested-validators.js";
import { dealsRegardless, mayTakeStep } from "../../../src/committee/core/eligibility.js";
import { codeOf } from "../../errors.js";
import { ledgerEvent } from "../../ledger/support/events.js";
import { address } from "../../committee/node/addresses.js";

const NOW = 1_000;
/** Candidates by the index of their device: attested, overdue, without a record, of another fleet, and no device. */
const DEVICES = [1, 2, 3, 256, undefined];
const ACCOUNTS = DEVICES.map((_, i) => address(i + 1));
const TABLE = new DeadlineTable().after([
  { index: 1, fleetId: 1, term: 1, issued: 1, deadline: NOW + 1 },
  { index: 2, fleetId: 1, term: 1, issued: 1, deadline: NOW },
  { index: 256, fleetId: 2, term: 1, issued: 1, deadline: NOW + 1 },
]);

describe("validators that have to be attested", () => {
  let projection: Projection;
  const apply = (contract: string, name: string, args: object): void =>
    projection.apply(ledgerEvent(contract, name, args));
  const attested = (): boolean[] => ACCOUNTS.map((one) => isAttestedValidator(projection, TABLE, one, NOW));

  beforeEach(() => {
    projection = new Projection();
    for (const [i, device] of DEVICES.entries()) {
      const operator = device === undefined ? `0x${"99".repeat(32)}` : deviceOperator(device);
      apply("registry", "ValidatorAdmitted", { account: ACCOUNTS[i], operator });
    }
    for (const fleetId of [1n, 2n]) {
      apply("fleets", "BatchAppended", { fleetId, batch: 0n, base: 256n * (fleetId - 1n), count: 256n });
      apply("attestations", "PolicyChanged", { fleetId, term: 1n, policy: "0x01" });
    }
  });

  it("counts only attested gateways of the chosen fleet as eligible while attestation is required", () => {
    expect(attested()).not.to.include(false);
    apply("attestations", "ValidatorFleetChanged", { fleetId: 1n });
    expect(attested()).to.deep.equal([true, false, false, false, false]);
    apply("attestations", "ValidatorFleetChanged", { fleetId: 0n });
    expect(attested()).not.to.include(false);
  });

  it("admits gateways as validators only from the fleet that the committee chose", async () => {
    expectValidatorFleet(projection, 256);
    apply("attestations", "ValidatorFleetChanged", { fleetId: 1n });
    expectValidatorFleet(projection, 1);
    expect(await codeOf((async () => expectValidatorFleet(projection, 256))())).to.equal("other-fleet");
  });

  it("deals to candidates that lose their attestation after the ledger has checked it for their invitation", () => {
    const block = 1_000_000;
    expect(dealsRegardless(projection, block), "without a requirement").to.equal(true);
    apply("attestations", "ValidatorFleetChanged", { fleetId: 1n });
    expect(dealsRegardless(projection, block), "at release 1").to.equal(false);
    apply("rotation", "AttestationsFollowed", { log: `0x${"11".repeat(20)}` });
    expect(dealsRegardless(projection, block)).to.equal(true);
    expect(dealsRegardless(projection, projection.rotation.followsAttestationsFrom), "invited before").to.equal(false);
  });

  it("refuses ceremony steps that would seat itself, or over f others, without attestation", () => {
    const isAttested = (account: string): boolean => account === "good";
    const may = (step: string, own: string, ...seated: string[]): boolean =>
      mayTakeStep(step, own, { n: 4, seated }, isAttested);
    expect([may("accept", "good"), may("accept", "bad")]).to.deep.equal([true, false]);
    expect(may("deal", "bad"), "a member in office still hands over").to.equal(true);
    expect(may("deal", "good", "good", "good", "good", "bad")).to.equal(true);
    expect(may("deal", "good", "good", "good", "bad", "bad")).to.equal(false);
    expect(may("sign-activation", "good", "good", "good", "good", "bad")).to.equal(true);
    expect(may("sign-activation", "good", "good", "good", "good"), "with an empty seat").to.equal(true);
    expect(may("sign-activation", "good", "good", "good", "bad", "bad")).to.equal(false);
  });
});
