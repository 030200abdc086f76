import { randomBytes } from "node:crypto";

import { expect } from "chai";

import {
  type OneTimeSignature,
  OneTimeTree,
  decodeOneTimeSignature,
  encodeOneTimeSignature,
  messageDigest,
  oneTimeKey,
  oneTimeRoot,
  signOnce,
  verifyOnce,
} from "../../../src/shards/keys/one-time-keys.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";

const seed = new Uint8Array(32).fill(3);
const COUNT = 13;

for (const [name, type] of Object.entries(KEY_TYPE)) {
  describe(`one-time keys on ${name}`, () => {
    const root = oneTimeRoot(seed, COUNT, type);

    it("verifies the signatures of all one-time keys under one Merkle root", async () => {
      const digest = await messageDigest([Buffer.from("firm"), Buffer.from("ware")]);
      expect(digest).to.deep.equal(await messageDigest([Buffer.from("firmware")]));
      for (let index = 0; index < COUNT; index++) {
        const signature = decodeOneTimeSignature(encodeOneTimeSignature(signOnce(seed, index, COUNT, type, digest)));
        expect(verifyOnce(signature, root, digest), `${index}`).to.equal(true);
      }
    });

    it("refuses a one-time signature with another message, index, key, root, path or count", async () => {
      const digest = await messageDigest([Buffer.from("firmware")]);
      const signature = signOnce(seed, 5, COUNT, type, digest);
      const changed: OneTimeSignature[] = [
        { ...signature, index: 4 },
        { ...signature, count: COUNT + 1 },
        { ...signature, publicKey: oneTimeKey(seed, 6, type).publicKey },
        { ...signature, signature: signature.signature.map((byte) => byte ^ 1) },
        { ...signature, path: signature.path.slice(32) },
        { ...signature, path: signature.path.slice(1) },
        { ...signature, type: type === KEY_TYPE.p256 ? KEY_TYPE.ed25519 : KEY_TYPE.p256 },
        signOnce(randomBytes(32), 5, COUNT, type, digest),
      ];
      for (const bad of changed) expect(verifyOnce(bad, root, digest)).to.equal(false);
      expect(verifyOnce(signature, root, await messageDigest([Buffer.from("malware")]))).to.equal(false);
      expect(verifyOnce(signature, oneTimeRoot(seed, COUNT + 1, type), digest)).to.equal(false);
    });

    it("signs with a stored tree of public keys, and refuses a damaged one", async () => {
      const [{ publicKeys }, digest] = [await OneTimeTree.derive(seed, COUNT, type), new Uint8Array(64)];
      const restore = (stored: Uint8Array) => OneTimeTree.restore(stored, { count: COUNT, type, root });
      expect(verifyOnce(restore(publicKeys)!.sign(seed, COUNT - 1, digest), root, digest)).to.equal(true);
      for (const damaged of [publicKeys.toReversed(), Uint8Array.of(...publicKeys, 0), new Uint8Array()]) {
        expect(restore(damaged)).to.equal(undefined);
      }
    });

    it("detects the reuse of a one-time key if the verifier records used indexes", async () => {
      const used = new Set<number>();
      const [first, second] = [await messageDigest([Buffer.from("1")]), await messageDigest([Buffer.from("2")])];
      expect(verifyOnce(signOnce(seed, 5, COUNT, type, first), root, first, used)).to.equal(true);
      expect(() => verifyOnce(signOnce(seed, 5, COUNT, type, second), root, second, used)).to.throw("was used before");
      expect(verifyOnce(signOnce(seed, 6, COUNT, type, second), root, second, used)).to.equal(true);
    });

    it("refuses to sign with a one-time key index that is out of range", async () => {
      const digest = await messageDigest([]);
      for (const index of [-1, COUNT, 1.5]) {
        expect(() => signOnce(seed, index, COUNT, type, digest)).to.throw("there are only 13 one-time keys");
      }
    });
  });
}
