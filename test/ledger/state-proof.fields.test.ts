/** Answers of `eth_getProof` with one wrong field each. state-proof.medium.test.ts has the answers of real chains. */
import { expect } from "chai";
import { MaxUint256, type RlpStructuredData, ZeroAddress, ZeroHash, encodeRlp, id, toBeHex } from "ethers";

import { LedgerError } from "../../src/ledger/errors.js";
import { knownStorage, storageProofsOf, verifyAccount, verifyStorage } from "../../src/ledger/state-proof.js";
import { EMPTY_TRIE_ROOT } from "../../src/ledger/trie-proof.js";
import { leafOf, trieOf } from "./support/tries.js";

describe("the proof of an account", () => {
  const address = toBeHex(0xaa, 20);
  const [storageHash, codeHash] = [id("storage"), id("code")];
  const FIELDS: RlpStructuredData[] = ["0x", "0x05", storageHash, codeHash];

  function verify(changes: object, fields: RlpStructuredData = FIELDS) {
    const { root, proof } = trieOf(leafOf(address, encodeRlp(fields)));
    const claims = { address, nonce: "0x0", balance: "0x5", storageHash, codeHash, accountProof: proof };
    return verifyAccount(root, address, { ...claims, ...changes });
  }

  it("returns the proven fields", () => {
    expect(verify({})).to.deep.equal({ nonce: 0n, balance: 5n, storageRoot: storageHash, codeHash });
  });

  for (const [name, values] of Object.entries({
    address: [ZeroAddress],
    nonce: ["0x1", "0x", "000", toBeHex(0, 33)],
    balance: ["0x6"],
    storageHash: [codeHash, ZeroHash, null],
    codeHash: [storageHash, ZeroHash],
  })) {
    it(`refuses a claimed ${name} that is not the proven one`, () => {
      for (const value of values) expect(() => verify({ [name]: value })).to.throw(LedgerError, `endpoint's ${name}`);
    });
  }

  it("accepts hashes of zeros, but no made-up hash, for an absent account", () => {
    const claims = { address, nonce: "0x0", balance: "0x0", codeHash: ZeroHash, accountProof: [] };
    const absent = (hash: string) => verifyAccount(EMPTY_TRIE_ROOT, address, { ...claims, storageHash: hash });
    expect(absent(ZeroHash).storageRoot).to.equal(EMPTY_TRIE_ROOT);
    expect(() => absent(storageHash)).to.throw(LedgerError, "storageHash");
  });

  it("takes only a list of at most 65 nodes of whole bytes", () => {
    for (const accountProof of [null, ["0x8"], ["0xzz"], Array(66).fill("0x80")]) {
      expect(() => verify({ accountProof })).to.throw(LedgerError, "at most 65 nodes");
    }
    expect(() => verify({ accountProof: Array(65).fill("0x80") })).to.throw(LedgerError, "hash in its parent");
  });

  it("refuses a proven value that is not an account", () => {
    const expectRefused = (fields: RlpStructuredData, problem: string) =>
      expect(() => verify({}, fields)).to.throw(LedgerError, problem);
    for (const fields of ["0x01", [...FIELDS, "0x"]]) expectRefused(fields, "four fields");
    for (const balance of ["0x0005", [], toBeHex(1n << 256n)]) expectRefused(FIELDS.with(1, balance), "not an integer");
    for (const hash of ["0x01", Array<string>(66).fill("0x")]) {
      expectRefused(FIELDS.with(2, hash), "no storage root");
      expectRefused(FIELDS.with(3, hash), "no code hash");
    }
  });
});

describe("the proof of a storage slot", () => {
  const value = toBeHex(MaxUint256);
  const { root, proof } = trieOf(leafOf(toBeHex(7, 32), encodeRlp(value)));
  const entry = { key: "0x7", value, proof };

  it("returns the proven word, which is known afterwards", () => {
    const known = new Map();
    expect(knownStorage(root, 7n, known)).to.equal(undefined);
    expect(verifyStorage(root, 7n, entry, known)).to.equal(MaxUint256);
    expect(knownStorage(root, 7n, known)).to.equal(MaxUint256);
  });

  it("refuses an entry that names another slot", () => {
    expect(() => verifyStorage(root, 7n, { ...entry, key: "0x8" })).to.throw(LedgerError, "did not prove slot");
  });

  it("accepts a missing entry only for empty storage", () => {
    expect(verifyStorage(EMPTY_TRIE_ROOT, 7n, undefined)).to.equal(0n);
    expect(() => verifyStorage(root, 7n, undefined)).to.throw(LedgerError, "did not prove slot");
  });

  it("refuses a word that is claimed for empty storage", () => {
    expect(() => verifyStorage(EMPTY_TRIE_ROOT, 7n, { ...entry, proof: [] })).to.throw(LedgerError, "does not match");
  });

  it("refuses an answer without a list of entries", () => {
    for (const answer of [null, {}]) expect(() => storageProofsOf(answer)).to.throw(LedgerError, "no list");
  });
});
