/** Which versions custodians add to a listed key before the customer has listed any of them. */
import { expect } from "chai";

import { type KeyPlan, custodianNonce, customerNonce } from "../../../src/custody/core/plan.js";
import { recordDigest } from "../../../src/custody/core/record.js";
import type { HeldKey } from "../../../src/custody/core/run.js";
import { canFollowListed, expectRoom } from "../../../src/custody/node/key-versions.js";
import { inventedRecord } from "../core/directory-fixture.js";

describe("versions of a listed key that custodians deal by themselves", () => {
  const { plan, keys } = inventedRecord([1, 1, 1], 2);
  const zeros = (length: number): Uint8Array => new Uint8Array(length);
  const complete = (version: number): HeldKey => ({
    record: { keys, plan: { ...plan, version, nonce: custodianNonce(zeros) } },
    shares: new Map(),
    receipts: [zeros(1)],
  });
  const repair = (version: number): KeyPlan => ({
    ...plan,
    version,
    custodians: plan.custodians.with(0, { pin: zeros(32), endpoint: "127.0.0.1:9", shares: 1 }),
  });

  it("does not let a custodians' repair overtake a pending change of the customer", () => {
    const [listed, second] = [complete(1), complete(2)];
    const change = { ...repair(2), nonce: customerNonce(1, zeros), previous: recordDigest(listed.record) };
    const record = { keys, plan: change };
    const versions = [listed, second];
    expect(canFollowListed(repair(3), second.record, { versions, deletion: 0 })).to.equal(true);
    const beside = [...versions, { record, shares: new Map() }];
    expect(canFollowListed(repair(3), second.record, { versions: beside, deletion: 0 })).to.equal(false);
  });

  it("limits custodians to six key versions of their own, leaving room for the customer's", () => {
    const held = [1, 2, 3, 4, 5, 6, 7].map(complete);
    expectRoom(held.slice(0, 6), repair(7), false);
    expect(() => expectRoom(held, repair(8), false)).to.throw("7 versions");
    expectRoom(held, repair(8), true);
  });
});
