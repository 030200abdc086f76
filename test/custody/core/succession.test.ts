/** Later versions of a key's record. Every record here has valid receipts, so that only the rule under test refuses it. */
import { expect } from "chai";

import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { STEP, signMessage } from "../../../src/custody/core/message.js";
import { planId } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { isCompleteVersion, isSuccessor } from "../../../src/custody/core/succession.js";
import { create, custodians, planOf } from "./custodians.js";

describe("a later version of a custody key", () => {
  const shares = [1, 1, 1];
  const [holders, strangers] = [custodians(shares), custodians(shares, "strangers")];
  const otherCustomer = new Uint8Array(32).fill(0xee);
  let known: KeyRecord;
  before(async () => {
    ({ record: known } = await create(holders, planOf(holders, shares, 2)));
  });

  /** Returns version 2, in which `staying` of the three custodians remain. */
  function later(staying: number, customer = known.plan.customer) {
    const all = [...holders.slice(0, staying), ...strangers.slice(staying)];
    const plan = {
      ...planOf(all, shares, 2),
      keyId: known.plan.keyId,
      customer,
      version: 2,
      previous: recordDigest(known),
    };
    const record = { ...known, plan };
    const content = {
      plan: planId(plan),
      step: STEP.store,
      transcript: new Uint8Array(32),
      body: recordDigest(record),
    };
    return { record, receipts: all.map(({ signer }) => signMessage(content, signer)) };
  }

  it("needs the receipts of known custodians with a threshold of shares", () => {
    const accepted = [0, 1, 2, 3].filter((staying) => isSuccessor(later(staying), known, nativeSignatures));
    expect(accepted).to.deep.equal([2, 3]);
  });

  it("needs the receipts of all known custodians to change the customer", () => {
    const accepted = [2, 3].filter((staying) => isSuccessor(later(staying, otherCustomer), known, nativeSignatures));
    expect(accepted).to.deep.equal([3]);
  });

  it("does not count as the customer's own version if it names another customer", () => {
    expect(isCompleteVersion(later(3), known, nativeSignatures)).to.equal(true);
    expect(isCompleteVersion(later(3, otherCustomer), known, nativeSignatures)).to.equal(false);
  });
});
