import { expect } from "chai";
import { hexlify } from "ethers";

import type { Member } from "../../../src/ledger/members.js";
import { deviceOperator } from "../../../src/base/statements/device-operator.js";
import { isExcluded } from "../../../src/custody/node/exclusion.js";

describe("a custodian that the ledger excludes", () => {
  const pin = new Uint8Array(32).fill(0xab);
  const member = (changes: Partial<Member> = {}, gateway?: number): boolean => {
    const contact = { tlsPin: hexlify(pin).toUpperCase().replace("0X", "0x") } as Member["contact"];
    const one = { account: "", operator: `0x${"99".repeat(20)}`, jailedUntil: 0n, contact, ...changes } as Member;
    const bitmap = { isRevoked: (index: number) => index === 7, isUnattested: (index: number) => index === 9 } as never;
    return isExcluded({ members: () => [one], bitmap }, pin, gateway);
  };

  it("excludes a validator from custody if it is jailed, or its device revoked or unattested", () => {
    expect(member()).to.equal(false);
    expect(member({ jailedUntil: 5n })).to.equal(true);
    expect(member({ operator: deviceOperator(7) })).to.equal(true);
    expect(member({ operator: deviceOperator(9) })).to.equal(true);
    expect(member({ operator: deviceOperator(8) })).to.equal(false);
    expect(member({ contact: undefined, jailedUntil: 5n })).to.equal(false);
  });

  it("excludes a gateway from custody once it is revoked or has lost its attestation", () => {
    expect([7, 8, 9].map((gateway) => member({ contact: undefined }, gateway))).to.deep.equal([true, false, true]);
  });
});
