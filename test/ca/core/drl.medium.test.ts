import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";
import * as fc from "fast-check";

import {
  type DrlProof,
  checkNotRevoked,
  decodeDrlProof,
  decodeSignedDrlHead,
  drlHeadToSign,
  drlPosition,
  encodeDrlProof,
  encodeSignedDrlHead,
  isListed,
  verifyDrlHead,
  verifyDrlProof,
} from "../../../src/ca/core/drl.js";
import { DrlTree, drlDepth, drlLeaf, drlNode, nodesAbove } from "../../../src/ca/core/drl-tree.js";
import { HeadMemory, type HeadMark } from "../../../src/ca/core/head-memory.js";
import { nobleBls } from "../../../src/base/crypto/bls.js";
import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { bytesToSign } from "../../../src/base/encoding/cose.js";
import { COSE_ALG, COSE_TYP } from "../../../src/base/statements/cose.js";
import { NOW, checks, drlTree, expectRefusal, hex, listProof, seed, trust } from "./fixtures.js";

/** Computes the root by its definition, without the optimisations of the tree. */
function plainRoot(words: number, word: (position: number) => Uint8Array): Uint8Array {
  let level = Array.from({ length: 2 ** drlDepth(words) }, (_, position) => drlLeaf(position, word(position)));
  while (level.length > 1) {
    level = Array.from({ length: level.length / 2 }, (_, i) =>
      drlNode(level[2 * i] as Uint8Array, level[2 * i + 1] as Uint8Array),
    );
  }
  return level[0] as Uint8Array;
}

const bytes32 = fc.uint8Array({ minLength: 32, maxLength: 32 });

describe("tree of the revocation list", () => {
  it("keeps the Merkle root and proofs of the revocation list correct as it changes and grows", async () => {
    const step = fc.record({
      grow: fc.nat(90),
      position: fc.nat(),
      word: fc.oneof(bytes32, fc.constant(new Uint8Array(32))),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 8 }), (steps) => {
        const tree = new DrlTree(1);
        const words = new Map<number, Uint8Array>();
        for (const { grow, position, word } of steps) {
          tree.resize(tree.words + grow);
          words.set(position % tree.words, word);
          tree.setWord(position % tree.words, word);
          expect(hex(tree.root())).to.equal(hex(plainRoot(tree.words, (at) => words.get(at) ?? new Uint8Array(32))));
        }
        const position = Math.floor(tree.words / 2);
        const head = { number: 1, root: tree.root(), words: tree.words, issued: 0, expires: 1, blockNumber: 0 };
        const proof: DrlProof = {
          head,
          algorithm: COSE_ALG.bls,
          signature: new Uint8Array(96),
          ...tree.prove(position),
        };
        for (const bit of [0, 7, 255]) {
          const check = (): void => checkNotRevoked(proof, position * 256 + bit);
          if (isListed(proof.word, bit)) expectRefusal(check, "revoked");
          else check();
        }
      }),
      { numRuns: 60 },
    );
  });

  it("hashes a group once for all its proofs, and again after it has changed or grown", () => {
    let hashes = 0;
    const tree = new DrlTree(3, (bytes) => (hashes++, sha256(bytes)));
    const word = new Uint8Array(32).fill(1);
    const changes = [
      () => tree.setWord(2, word),
      () => tree.resize(9),
      () => tree.resize(200),
      () => tree.setWord(130, word),
    ];
    tree.prove(0);
    for (const change of changes) {
      change();
      const root = plainRoot(tree.words, (at) => tree.word(at));
      expect(nodesAbove(0, tree.prove(0)).at(-1)).to.deep.equal(root);
      hashes = 0;
      expect([nodesAbove(1, tree.prove(1)).at(-1), hashes]).to.deep.equal([root, 0]);
    }
  });

  it("refuses an invalid word, position or size for the revocation tree", () => {
    const tree = new DrlTree(4);
    expect(() => tree.setWord(4, new Uint8Array(32))).to.throw(RangeError);
    expect(() => tree.setWord(0, new Uint8Array(31))).to.throw(RangeError);
    expect(() => tree.prove(-1)).to.throw(RangeError);
    expect(() => tree.resize(3)).to.throw(RangeError);
    expect(() => new DrlTree(2 ** 22 + 1)).to.throw(RangeError);
  });
});

describe("proof of non-revocation", () => {
  it("refuses a correct path to the padding after the list's last word", () => {
    const proof = decodeDrlProof(listProof({ devices: 1_024, index: 768, head: { words: 3 } }));
    expect(proof.head.root).to.deep.equal(drlTree(768, [3]).root());
    expectRefusal(() => checkNotRevoked(proof, 768), "not-listed");
  });

  it("fits a signed revocation proof into 520 bytes for 131,072 devices and 620 for 1,048,576", () => {
    expect(listProof({ devices: 131_072 }).length).to.be.at.most(520);
    expect(listProof({ devices: 1_048_576 }).length).to.be.at.most(620);
  });

  it("reports exactly the listed devices as revoked", () => {
    const tree = drlTree(1_000, [0, 255, 256, 999]);
    for (const index of [0, 255, 256, 999]) {
      expectRefusal(() => checkNotRevoked(decodeDrlProof(listProof({ tree, index })), index), "revoked");
    }
    for (const index of [1, 254, 257, 998]) checkNotRevoked(decodeDrlProof(listProof({ tree, index })), index);
  });

  it("refuses a revocation proof that does not cover the device's index", () => {
    const proof = decodeDrlProof(listProof({ index: 300, devices: 1_000 }));
    expectRefusal(() => checkNotRevoked(proof, 256 * 2), "not-listed");
    expectRefusal(() => checkNotRevoked(proof, 256 * 5), "not-listed");
  });

  it("refuses a revocation proof with an altered word or Merkle path", () => {
    const proof = decodeDrlProof(listProof({ index: 300 }));
    for (const field of ["word", "path"] as const) {
      const changed = { ...proof, [field]: proof[field].map((byte, at) => (at === 5 ? byte ^ 1 : byte)) };
      expectRefusal(() => checkNotRevoked(changed, 300), "not-listed");
    }
  });

  it("decodes a revocation proof only if its path length, list size and times are valid", () => {
    const proof = decodeDrlProof(listProof());
    expect(decodeDrlProof(encodeDrlProof(proof))).to.deep.equal(proof);
    const short = encodeDrlProof({ ...proof, path: proof.path.subarray(32) });
    expectRefusal(() => decodeDrlProof(short), "malformed", "drlProof.path");
    const empty = encodeDrlProof({ ...proof, head: { ...proof.head, words: 0 } });
    expectRefusal(() => decodeDrlProof(empty), "malformed", "drlProof.head.words");
    const timeless = encodeDrlProof({ ...proof, head: { ...proof.head, expires: proof.head.issued } });
    expectRefusal(() => decodeDrlProof(timeless), "malformed", "drlProof.head.expires");
  });
});

describe("head of the revocation list", () => {
  const memory = (mark?: HeadMark): HeadMemory => new HeadMemory(mark, () => {});
  const verify = (encoded: Uint8Array, clock: number | undefined = NOW, seen = memory()): unknown =>
    verifyDrlHead(decodeDrlProof(encoded), trust, clock, seen, checks);

  it("verifies a revocation head under either group key", () => {
    verify(listProof({ devices: 256, index: 0 }));
    verify(listProof({ devices: 256, index: 0, algorithm: COSE_ALG.eddsa }));
  });

  it("round-trips a signed revocation head with and without its Ed25519 signature", () => {
    const { head, signature } = decodeDrlProof(listProof({ devices: 256, index: 0 }));
    for (const ed25519 of [null, new Uint8Array(64)]) {
      const signed = { head, bls: signature, ed25519 };
      expect(decodeSignedDrlHead(encodeSignedDrlHead(signed))).to.deep.equal(signed);
    }
  });

  const small = { devices: 256, index: 0 };
  it("refuses a revocation head that has expired or is more than a minute ahead", () => {
    verify(listProof({ ...small, head: { issued: NOW + 60 } }));
    expectRefusal(() => verify(listProof({ ...small, head: { expires: NOW } })), "head-stale");
    expectRefusal(() => verify(listProof({ ...small, head: { issued: NOW + 61 } })), "head-future");
  });

  it("refuses a revocation head of another contract, or with a changed field", () => {
    const proof = decodeDrlProof(listProof(small));
    const foreign = { ...trust, revocations: seed("another") };
    expectRefusal(() => verifyDrlHead(proof, foreign, NOW, memory(), checks), "bad-signature");
    for (const change of [
      { number: 7 },
      { words: 2 },
      { issued: 7 },
      { expires: NOW + 901 },
      { blockNumber: 7 },
      { root: seed("r") },
    ]) {
      const changed = { ...proof, head: { ...proof.head, ...change } };
      expectRefusal(() => verifyDrlHead(changed, trust, NOW, memory(), checks), "bad-signature");
    }
  });

  it("refuses an older revocation head of another list, also after a restart", () => {
    const stored: HeadMark[] = [];
    const seen = new HeadMemory(undefined, (mark) => stored.push(mark));
    verify(listProof({ ...small, head: { number: 8 } }), NOW, seen);
    verify(listProof({ ...small, head: { number: 7 } }), NOW, seen);
    expectRefusal(() => verify(listProof({ ...small, listed: [], head: { number: 7 } }), NOW, seen), "head-rollback");
    verify(listProof({ ...small, head: { number: 9, issued: NOW - 10 } }), NOW, seen);
    expect(stored.map(({ number, issued }) => ({ number, issued }))).to.deep.equal([
      { number: 8, issued: NOW - 300 },
      { number: 9, issued: NOW - 10 },
    ]);
    const restarted = memory(stored.at(-1));
    verify(listProof({ ...small, head: { number: 8 } }), NOW, restarted);
    const changed = listProof({ ...small, listed: [], head: { number: 8 } });
    expectRefusal(() => verify(changed, NOW, restarted), "head-rollback");
    expectRefusal(
      () => verify(listProof({ ...small, listed: [], head: { number: 10 } }), NOW, restarted),
      "head-rollback",
    );
  });

  it("does not store a revocation head whose signature is invalid", () => {
    const seen = memory();
    const proof = decodeDrlProof(listProof({ ...small }));
    const forged = { ...proof, head: { ...proof.head, number: 2 ** 40 } };
    expectRefusal(() => verifyDrlHead(forged, trust, NOW, seen, checks), "bad-signature");
    expect(seen.mark).to.equal(undefined);
  });

  it("verifies a known revocation head again if it comes with another signature", () => {
    const seen = memory();
    const proof = decodeDrlProof(listProof(small));
    verifyDrlHead(proof, trust, NOW, seen, checks);
    const garbled = { ...proof, signature: new Uint8Array(proof.signature.length).fill(7) };
    expectRefusal(() => verifyDrlHead(garbled, trust, NOW, seen, checks), "bad-signature");
    const relabelled = { ...proof, algorithm: COSE_ALG.eddsa };
    expectRefusal(() => verifyDrlHead(relabelled, trust, NOW, seen, checks), "bad-signature");
    verifyDrlHead(proof, trust, NOW, seen, { ...checks, bls: { ...checks.bls, verify: () => expect.fail("known") } });
  });

  it("does not accept a revocation head that it cannot store", () => {
    const full = new HeadMemory(undefined, () => {
      throw new Error("disk full");
    });
    expect(() => verify(listProof(small), NOW, full)).to.throw("disk full");
    expect(() => verify(listProof(small), NOW, full)).to.throw("disk full");
  });

  it("does not go back to the stored head after it has failed to store one with a revocation", () => {
    let isFull = false;
    const seen = new HeadMemory(undefined, () => {
      if (isFull) throw new Error("disk full");
    });
    const check = (encoded: Uint8Array): unknown =>
      verifyDrlProof(decodeDrlProof(encoded), 5, { trust, now: NOW, memory: seen, checks });
    const older = listProof({ index: 5, devices: 256, listed: [] });
    check(older);
    isFull = true;
    const revoking = listProof({ index: 5, devices: 256, listed: [5], head: { issued: NOW } });
    expect(() => check(revoking)).to.throw("disk full");
    expectRefusal(() => check(older), "head-rollback");
  });

  it("uses the newest revocation head as a lower bound of the time on a device without a clock", () => {
    const seen = memory({ number: 5, issued: NOW });
    const verifyBlind = (encoded: Uint8Array): unknown =>
      verifyDrlHead(decodeDrlProof(encoded), trust, "unknown", seen, checks);
    expectRefusal(() => verifyBlind(listProof({ ...small, head: { expires: NOW } })), "head-stale");
    verifyBlind(listProof({ ...small, head: { issued: NOW + 50_000, expires: NOW + 51_000 } }));
    expect(seen.lowerBound(undefined)).to.equal(NOW + 50_000);
  });

  it("verifies a revocation head once, however many devices present it", () => {
    let calls = 0;
    const counting = { verify: (...all: Parameters<typeof nobleBls.verify>) => (calls++, nobleBls.verify(...all)) };
    const seen = memory();
    const tree = drlTree(1_000, []);
    for (const index of [0, 300, 600]) {
      const proof = decodeDrlProof(listProof({ tree, index }));
      verifyDrlHead(proof, trust, NOW, seen, { ...checks, bls: counting });
    }
    expect(calls).to.equal(1);
    expect(drlPosition(600)).to.deep.equal({ position: 2, bit: 88 });
  });

  it("signs a revocation head as a typed COSE object with the Ed25519 key", () => {
    const head = { number: 1, root: seed("root"), words: 2, issued: 3, expires: 4, blockNumber: 5 };
    const kind = { typ: COSE_TYP.drlHead, algorithm: COSE_ALG.eddsa };
    const expected = bytesToSign(kind, trust.externalAad, encodeCbor(Object.values(head)));
    expect(drlHeadToSign(COSE_ALG.eddsa, head, trust)).to.deep.equal(expected);
  });
});
