/** The encodings of a registrar's signature. */
import { expect } from "chai";
import { N, Wallet, concat, getBytes, id, toBeHex } from "ethers";

import { canonicalSignature } from "../../../../src/committee/node/network/stored-signature.js";
import type { Projection } from "../../../../src/ledger/projection.js";
import { recover, signerCheck } from "../../../../src/committee/node/network/registrar-message.js";

describe("signatures of registrars", () => {
  const registrar = new Wallet(id("registrar"));
  const digest = getBytes(id("message"));
  const { r, s, v, serialized, compactSerialized } = registrar.signingKey.sign(digest);
  const withV = (value: number): Uint8Array => getBytes(serialized).with(64, value);
  const fleetOf = (account: string) => ({ fleets: new Map([[1n, { registrar: account }]]) }) as unknown as Projection;

  it("are accepted in one encoding", () => {
    expect(recover(digest, withV(v))).to.equal(registrar.address.toLowerCase());
    const others = {
      "v as 0 or 1": withV(v - 27),
      "v of EIP-155": withV(v + 10),
      compact: getBytes(compactSerialized),
      "high s": getBytes(concat([r, toBeHex(N - BigInt(s), 32), toBeHex(55 - v)])),
    };
    for (const [name, signature] of Object.entries(others)) {
      expect(() => recover(digest, signature), name)
        .to.throw()
        .with.property("code", "bad-signature");
    }
  });

  it("still count if an earlier release has stored them with another v", () => {
    for (const signature of [withV(v - 27), withV(v + 10)]) {
      const counts = signerCheck({ fleetId: 1, digest, signature });
      expect([counts(fleetOf(registrar.address)), counts(fleetOf(`0x${"12".repeat(20)}`))]).to.deep.equal([
        true,
        false,
      ]);
      expect(canonicalSignature(signature)).to.deep.equal(withV(v));
    }
  });
});
