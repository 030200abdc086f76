/** Secrets of ACME credentials. */
import { expect } from "chai";

import { nobleBls } from "../../src/base/crypto/bls.js";
import { drawSecret } from "../../src/fleet/acme-credential.js";
import { capsuleIdentity, decapsulate, encapsulate } from "../../src/acme/core/credential.js";

const GROUP_SECRET = new Uint8Array(32).fill(1);
const groupKey = nobleBls.publicKey(GROUP_SECRET);
const textOf = ({ secret }: { secret: Uint8Array }): string => Buffer.from(secret).toString("base64url");
const countingFrom = (next: number) => (length: number) => new Uint8Array(length).fill(next++);

describe("the secret of an ACME credential", () => {
  it("recovers an ACME credential's secret from its capsule with the committee's signature", () => {
    const { secret, capsule } = drawSecret(groupKey);
    expect(decapsulate(capsule, nobleBls.sign(GROUP_SECRET, capsuleIdentity(capsule)))).to.deep.equal(secret);
  });

  it("generates another ACME secret if the first would look like a command-line option", () => {
    // The value also shows that the library encodes the pairing as it did when credentials were made.
    expect(textOf(encapsulate(groupKey, countingFrom(97)))).to.equal("-X0Udsn4z9DlQwmgsj98z905CxT1eB9HPVass4rv0Qc");
    expect(drawSecret(groupKey, countingFrom(97))).to.deep.equal(encapsulate(groupKey, countingFrom(98)));
  });
});
