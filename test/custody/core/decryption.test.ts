/**
 * Decryption with an X25519 key in shares: dishonest and unavailable custodians, and points that would reveal a share.
 */
import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { equalBytes } from "../../../src/base/crypto/bytes.js";
import { type PartialSecret, combineSecret, multiplyByShare } from "../../../src/custody/core/threshold-x25519.js";
import { edwardsPoint } from "../../../src/base/crypto/x25519.js";
import { x25519PublicKey } from "../../../src/custody/core/age-format.js";
import { decryptWithShares } from "../../../src/custody/core/decryption.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";
import { sharedKeys } from "./shared-key-fixture.js";
import { custodians, planOf, recordKeys } from "./custodians.js";

const random = seeded("decryption");
const shared = sharedKeys(4, "decryption");
const { edShares } = shared;
const shares = [1, 1, 1, 1];
const record: KeyRecord = {
  plan: { ...planOf(custodians(shares), shares, 3), kind: "x25519" },
  keys: recordKeys(shared),
};
const ephemeral = random(32);
const sent = x25519.getPublicKey(ephemeral);
const secret = x25519.getSharedSecret(ephemeral, x25519PublicKey(record));

const partOf = (seat: number, publicKey: Uint8Array = sent): PartialSecret =>
  multiplyByShare(edShares.get(seat) as Uint8Array, edwardsPoint(publicKey), random);

interface Behaviour {
  readonly key?: KeyRecord;
  readonly publicKey?: Uint8Array;
  /** The expected shared secret. */
  readonly expected?: Uint8Array;
  readonly change?: (partial: PartialSecret, seat: number) => PartialSecret;
}

async function decrypt({ key = record, publicKey = sent, expected = secret, change = (one) => one }: Behaviour) {
  const left: number[] = [];
  let asked = 0;
  const outcome: unknown = await decryptWithShares(key, publicKey, {
    async begin({ seat }) {
      asked += 1;
      return Uint8Array.of(seat);
    },
    async perform({ seat }) {
      return change(partOf(seat, publicKey), seat);
    },
    open: (found) => (equalBytes(found, expected) ? "opened" : undefined),
    leftOut: ({ seat }) => left.push(seat),
  }).catch((error: unknown) => error);
  return { outcome, left, asked };
}

describe("decryption with a key in shares", () => {
  it("identifies a custodian with an invalid partial decryption, and decrypts without it", async () => {
    const other = x25519.getPublicKey(random(32));
    for (const [what, wrong] of Object.entries({
      "another point": { ...partOf(2), point: edwardsPoint(other) },
      "no point": { ...partOf(2), point: new Uint8Array(32) },
      "the part of another share": partOf(4),
      "the part for another file": partOf(2, other),
    })) {
      const { outcome, left } = await decrypt({ change: (right, seat) => (seat === 2 ? wrong : right) });
      expect([outcome, left], what).to.deep.equal(["opened", [2]]);
    }
  });

  it("opens no ciphertext that a custodian has made for a false secret, which its part then yields", async () => {
    const forged = { ...partOf(2), point: edwardsPoint(x25519.getPublicKey(random(32))) };
    const change = (right: PartialSecret, seat: number): PartialSecret => (seat === 2 ? forged : right);
    const expected = combineSecret(new Map([1, 2, 3].map((seat) => [seat, change(partOf(seat), seat)]))) as Uint8Array;
    const { outcome, left } = await decrypt({ change, expected });
    expect([outcome, left]).to.deep.equal([undefined, [2]]);
  });

  it("names the missing and dishonest custodians if too few honest ones are left", async () => {
    const change = (one: PartialSecret, seat: number): PartialSecret => {
      if (seat === 3) throw new Error("gone");
      return seat === 1 ? { ...one, point: record.keys.ed25519 } : one;
    };
    const { outcome } = await decrypt({ change });
    expect(outcome).to.have.property("code", "custody-too-few");
    expect(outcome)
      .to.have.property("details")
      .that.deep.includes({ missing: ["127.0.0.1:4000", "127.0.0.1:4002"] });
  });

  it("blames no custodian if a file is encrypted to another key", async () => {
    const { outcome, left } = await decrypt({ expected: new Uint8Array(32) });
    expect([outcome, left]).to.deep.equal([undefined, []]);
  });

  it("sends no decryption request for a point outside the subgroup, or for a signing key", async () => {
    const signing = { ...record, plan: { ...record.plan, kind: "ed25519" as const } };
    for (const [code, behaviour] of Object.entries({
      "custody-point": { publicKey: new Uint8Array(32) },
      "custody-kind": { key: signing },
    })) {
      const { outcome, asked } = await decrypt(behaviour);
      expect(outcome).to.have.property("code", code);
      expect(asked).to.equal(0);
    }
  });
});
