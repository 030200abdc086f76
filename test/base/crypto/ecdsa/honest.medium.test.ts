import { expect } from "chai";
import { SigningKey, hexlify, keccak256, getBytes } from "ethers";

import { bytesToNumberBE } from "../../../../src/base/crypto/bytes.js";
import { CURVES } from "../../../../src/base/crypto/ecdsa/curve.js";
import { sign } from "../../../../src/base/crypto/ecdsa/owner.js";
import { isShareOf, makeTerm, publicKeyOf } from "../../../../src/base/crypto/ecdsa/term.js";
import { BOTH_CURVES, expectSigns } from "./checks.js";
import { Committee, committeeWithKey, engine, random } from "./committee.js";

describe("threshold ECDSA among honest members", () => {
  for (const curve of BOTH_CURVES) {
    it(`makes signatures with a low s and a fresh r that OpenSSL accepts, on ${curve}`, async () => {
      const committee = await committeeWithKey(curve, 4);
      const peers = committee.peers();
      const rs = new Set<bigint>();
      for (let i = 0; i < 8; i++) {
        const { signature, attempts } = await expectSigns(committee, peers);
        expect(attempts).to.equal(1);
        expect(bytesToNumberBE(signature.subarray(32)) <= CURVES[curve].order / 2n).to.equal(true);
        rs.add(bytesToNumberBE(signature.subarray(0, 32)));
      }
      expect(rs.size).to.equal(8);
      expect(peers.faults).to.deep.equal([]);
    });

    it(`reshares an ECDSA key between committees of 4, 7 and 5 seats, on ${curve}`, async () => {
      let committee = await committeeWithKey(curve, 4);
      const { key } = committee;
      for (const next of [new Committee(curve, 7), new Committee(curve, 5), undefined]) {
        const [from, before] = [committee, committee.key.commitments];
        committee = next ?? from;
        expect(await committee.share(committee.peers(), from)).to.deep.equal(committee.seats);
        expect(publicKeyOf(committee.key)).to.deep.equal(publicKeyOf(key));
        expect(committee.key.commitments).not.to.deep.equal(before);
        await expectSigns(committee, committee.peers(), key);
      }
      expect(isShareOf(engine, committee.shareOf(2), 2)).to.equal(true);
      expect(isShareOf(engine, committee.shareOf(2), 3)).to.equal(false);
      expect(isShareOf(engine, { key: committee.key, secret: new Uint8Array(32) }, 2)).to.equal(false);
    });
  }

  it("makes ECDSA signatures among three custodians from which ethers recovers the key", async () => {
    const custodians = await committeeWithKey("secp256k1", { n: 3, f: 1, t: 3 });
    custodians.digestOf = (subject) => subject;
    const peers = custodians.peers();
    for (let i = 0; i < 8; i++) {
      const digest = getBytes(keccak256(random(40)));
      const { signature, recovery } = await sign(peers, { key: custodians.key, subject: digest, digest });
      const [r, s] = [hexlify(signature.subarray(0, 32)), hexlify(signature.subarray(32))];
      expect(SigningKey.recoverPublicKey(digest, { r, s, v: 27 + recovery })).to.equal(
        hexlify(publicKeyOf(custodians.key)),
      );
    }
  });

  it("refuses threshold parameters without an honest majority of signers", () => {
    for (const [n, f, t] of [
      [4, 2, 4],
      [4, 1, 2],
      [4, 0, 3],
      [4, 1, 5],
      [33, 1, 3],
    ] as const) {
      const options = { curve: "p256", name: random(8), n, f, t, isSignedBy: () => true } as const;
      expect(() => makeTerm(options)).to.throw(`not f = ${f}, t = ${t}, n = ${n}`);
    }
  });
});
