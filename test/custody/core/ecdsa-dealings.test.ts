/** The sharing of an ECDSA key in the run of a plan, with dishonest dealers. */
import { expect } from "chai";

import { CURVES } from "../../../src/base/crypto/ecdsa/curve.js";
import { dealingsHash } from "../../../src/custody/core/dealings.js";
import { STEP } from "../../../src/custody/core/message.js";
import { type KeyPlan, checkPlan, defaultThreshold } from "../../../src/custody/core/plan.js";
import { decodeRecord, encodeRecord, haveSameKeys, recordDigest } from "../../../src/custody/core/record.js";
import { type TestCustodian, create, custodians, deal, planOf } from "./custodians.js";

const SHARES = [1, 1, 1];
const planFor = (all: readonly TestCustodian[]): KeyPlan => ({ ...planOf(all, SHARES, 2), kind: "p256" });
const failureOf = (work: Promise<unknown>) => work.catch((error: { code: string; details: object }) => error);

/** Has a custodian commit to a changed dealing. Its last bytes are 2 commitments and 3 sealed shares of the ECDSA key. */
function changeDealing(custodian: TestCustodian, change: (ecdsa: Uint8Array) => void): void {
  custodian.lies.set(STEP.commit, (_, state) => {
    const dealings = Uint8Array.from(state.dealings);
    change(dealings.subarray(-(2 * 65 + 3 * 32)));
    return { body: dealingsHash(custodian.pin, dealings), state: { ...state, dealings } };
  });
}

describe("dealings of an ECDSA key", () => {
  it("need 2k - 1 shares, and leave one to spare by default", () => {
    const check = (threshold: number, n: number): void => {
      const shares = Array.from({ length: n }, () => 1);
      checkPlan({ ...planOf(custodians(shares), shares, threshold), kind: "secp256k1" });
    };
    for (const [threshold, n] of [
      [2, 3],
      [2, 4],
      [3, 5],
      [3, 7],
    ] as const)
      check(threshold, n);
    expect(() => check(3, 4)).to.throw(
      "a secp256k1 key with a threshold of 3 takes 5 shares to sign, and would have only 4",
    );
    expect(() => check(4, 5)).to.throw("takes 7 shares");
    expect([3, 4, 5, 6, 7].map((n) => defaultThreshold("p256", n))).to.deep.equal([2, 2, 2, 3, 3]);
  });

  it("name the dealer of a bad share", async () => {
    const all = custodians(SHARES);
    changeDealing(all[0] as TestCustodian, (ecdsa) => void ecdsa.fill(7, -32));
    expect(await failureOf(deal(all, planFor(all)))).to.deep.include({
      code: "custody-bad-share",
      details: { custodian: "127.0.0.1:4000" },
    });
  });

  it("name a dealer that would change the public key, which records are compared by", async () => {
    const all = custodians(SHARES);
    const { record } = await create(all, planFor(all));
    const generator = CURVES.p256.encode(CURVES.p256.Point.BASE);
    changeDealing(all[1] as TestCustodian, (ecdsa) => ecdsa.set(generator));
    const next = { ...record.plan, version: 2, previous: recordDigest(record) };
    expect(await failureOf(deal(all, next, record))).to.deep.include({
      code: "custody-dealing",
      details: { custodian: "127.0.0.1:4001" },
    });
    const { ecdsa, ...others } = record.keys;
    const changed = Uint8Array.from(ecdsa as Uint8Array);
    changed.set(generator);
    expect(haveSameKeys(record, { keys: { ...others, ecdsa: changed } })).to.equal(false);
    expect(() => decodeRecord(encodeRecord({ ...record, keys: others }))).to.throw("record.ecdsa");
  });
});
