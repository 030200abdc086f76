import { expect } from "chai";
import { hexlify } from "ethers";

import type { Member } from "../../../src/ledger/members.js";
import { deviceOperator } from "../../../src/base/statements/device-operator.js";
import { exclusionOf } from "../../../src/custody/node/exclusion.js";

describe("a custodian that the ledger excludes", () => {
  const pin = new Uint8Array(32).fill(0xab);
  const member = (changes: Partial<Member> = {}, gateway?: number) => {
    const contact = { tlsPin: hexlify(pin).toUpperCase().replace("0X", "0x") } as Member["contact"];
    const one = { account: "", operator: `0x${"99".repeat(20)}`, jailedUntil: 0n, contact, ...changes } as Member;
    const bitmap = {
      isRevoked: (index: number) => index === 7,
      isUnattested: (index: number) => index === 9 || index === 11,
      isBarred: (index: number) => [7, 10, 11].includes(index),
    } as never;
    return exclusionOf({ members: () => [one], bitmap }, { pin, ...(gateway !== undefined && { device: gateway }) });
  };

  it("excludes a validator from custody if it is jailed, or its device revoked or unattested", () => {
    expect(member()).to.equal(undefined);
    expect(member({ jailedUntil: 5n })).to.equal("jailed");
    expect(member({ operator: deviceOperator(7) })).to.equal("revoked");
    expect(member({ operator: deviceOperator(9) })).to.equal("unattested");
    expect(member({ operator: deviceOperator(8) })).to.equal(undefined);
    expect(member({ contact: undefined, jailedUntil: 5n })).to.equal(undefined);
  });

  it("excludes a gateway from custody once it is revoked or has lost its attestation", () => {
    expect([7, 8, 9].map((gateway) => member({ contact: undefined }, gateway))).to.deep.equal([
      "revoked",
      undefined,
      "unattested",
    ]);
  });

  it("reports a registrar's hold of a custodian only if nothing calls for its replacement", () => {
    expect([10, 11].map((gateway) => member({ contact: undefined }, gateway))).to.deep.equal(["held", "unattested"]);
    expect(member({ jailedUntil: 5n }, 10)).to.equal("jailed");
  });
});
