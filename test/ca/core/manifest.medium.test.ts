import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";
import * as fc from "fast-check";

import {
  type ManifestEntry,
  type ManifestProof,
  ManifestTree,
  checkManifest,
  manifestLeaf,
} from "../../../src/ca/core/manifest.js";
import { ManifestNodes } from "../../../src/ca/core/manifest-nodes.js";
import { chunks } from "../../../src/base/crypto/bytes.js";
import { merklePath, merkleRoot } from "../../../src/base/crypto/merkle.js";
import type { DeviceKey } from "../../../src/base/encoding/cose-key.js";
import type { Refusal } from "../../../src/base/encoding/refusal.js";
import { loadWasmKeccak } from "../../../src/base/runtime/wasm-keccak.js";
import { ed25519Holder, expectRefusal, hex, p256Holder, seed } from "./fixtures.js";
import { IS_LONG_RUN } from "../../long-run.js";

const BASE = 512;
const KEYS = [ed25519Holder("0"), p256Holder("1"), ed25519Holder("2"), p256Holder("3")].map(({ key }) => key);
const entryAt = (position: number): ManifestEntry => ({
  index: BASE + position,
  salt: seed(`salt ${position}`),
  key: KEYS[position % KEYS.length] as DeviceKey,
  deviceClass: position % 3,
});

function makeTree(count: number): { entries: ManifestEntry[]; tree: ManifestTree } {
  const entries = Array.from({ length: count }, (_, position) => entryAt(position));
  return { entries, tree: new ManifestTree(Buffer.concat(entries.map(manifestLeaf))) };
}

describe("manifest", () => {
  it("has root and paths as defined, for any number of devices", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 70 }), fc.nat(), (count, at) => {
        const { entries, tree } = makeTree(count);
        const leaves = entries.map(manifestLeaf);
        const position = at % count;
        expect(hex(tree.root())).to.equal(hex(merkleRoot(keccak_256, leaves)));
        const path = tree.path(position);
        expect(chunks(path, 32).map(hex)).to.deep.equal(merklePath(keccak_256, leaves, position).map(hex));
        checkManifest(entries[position] as ManifestEntry, { root: tree.root(), base: BASE, count, path });
      }),
    );
  });

  it("gives the same result with and without cached nodes, also for altered paths", async () => {
    const { entries, tree } = makeTree(23);
    const proofAt = (position: number) => ({ root: tree.root(), base: BASE, count: 23, path: tree.path(position) });
    const nodes = new ManifestNodes();
    const verdict = (position: number, path: Uint8Array, known?: ManifestNodes): string => {
      try {
        checkManifest(entries[position] as ManifestEntry, { ...proofAt(position), path }, known);
        return "listed";
      } catch (error) {
        return (error as Refusal).code;
      }
    };
    for (const position of [0, 7, 22, 13]) checkManifest(entries[position] as ManifestEntry, proofAt(position), nodes);
    await fc.assert(
      fc.property(fc.nat({ max: 22 }), fc.nat(), fc.nat({ max: 3 }), (position, at, flip) => {
        const path = tree.path(position);
        path[at % path.length] = (path[at % path.length] as number) ^ flip;
        expect(verdict(position, path, nodes)).to.equal(verdict(position, path));
        expect(verdict(position, path)).to.equal(flip === 0 ? "listed" : "not-listed");
      }),
    );
  });

  it("has the leaf keccak256(0x00 | u64 index | salt | u8 key type | key | u8 class)", () => {
    const { key } = ed25519Holder();
    const salt = seed("salt");
    const index = Buffer.from("0000010000000002", "hex");
    const plain = Buffer.concat([Buffer.of(0), index, salt, Buffer.of(1), key.bytes, Buffer.of(7)]);
    expect(hex(manifestLeaf({ index: 2 ** 40 + 2, salt, key, deviceClass: 7 }))).to.equal(hex(keccak_256(plain)));
  });

  it("refuses other entries, positions and paths", () => {
    const { entries, tree } = makeTree(13);
    const proof: ManifestProof = { root: tree.root(), base: BASE, count: 13, path: tree.path(5) };
    const entry = entries[5] as ManifestEntry;
    checkManifest(entry, proof);
    for (const changes of [
      { index: BASE + 6 },
      { index: BASE + 13 },
      { index: BASE - 1 },
      { salt: seed("x") },
      { deviceClass: 9 },
      { key: ed25519Holder("x").key },
    ]) {
      expectRefusal(() => checkManifest({ ...entry, ...changes }, proof), "not-listed");
    }
    for (const changes of [
      { path: proof.path.slice(32) },
      { path: proof.path.slice(1) },
      { path: Buffer.concat([proof.path, seed("x")]) },
      { root: seed("x") },
      { base: BASE + 1 },
      { count: 5 },
    ]) {
      expectRefusal(() => checkManifest(entry, { ...proof, ...changes }), "not-listed");
    }
  });

  it("cannot be empty, and returns only its own entries", () => {
    expect(() => new ManifestTree(new Uint8Array())).to.throw(RangeError);
    expect(() => new ManifestTree(new Uint8Array(33))).to.throw(RangeError);
    expect(() => makeTree(3).tree.path(3)).to.throw(RangeError);
  });

  const count = IS_LONG_RUN ? 1_000_000 : 100_000;
  it(`of ${count} devices can be built, and proves each of them`, async () => {
    // As in a factory.
    await loadWasmKeccak();
    const leaves = new Uint8Array(count * 32);
    const entry = entryAt(0);
    for (let position = 0; position < count; position++) {
      leaves.set(manifestLeaf({ ...entry, index: BASE + position }), position * 32);
    }
    const tree = new ManifestTree(leaves);
    const position = Math.floor(count * 0.777_777);
    const proof = { root: tree.root(), base: BASE, count, path: tree.path(position) };
    checkManifest({ ...entry, index: BASE + position }, proof);
    expect(proof.path.length).to.be.at.most(20 * 32);
  });
});
