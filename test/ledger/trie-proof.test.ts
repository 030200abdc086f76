import { expect } from "chai";
import { type RlpStructuredData, encodeRlp, keccak256 } from "ethers";

import { LedgerError } from "../../src/ledger/errors.js";
import { EMPTY_TRIE_ROOT, UNKNOWN, readKnownTrie, verifyTrieProof } from "../../src/ledger/trie-proof.js";
import { leafOf, pathOf, trieOf } from "./support/tries.js";

const [KEY, VALUE] = ["0x01", "0x2a"];
const PATH = pathOf(KEY);
const EMPTY_BRANCH = Array<RlpStructuredData>(17).fill("0x");

function read(node: RlpStructuredData): string | undefined {
  const { root, proof } = trieOf(node);
  return verifyTrieProof(root, KEY, proof);
}

describe("a trie proof", () => {
  const leaf = [`0x20${PATH.slice(2)}`, VALUE];
  const branch = EMPTY_BRANCH.with(Number.parseInt(PATH[1]!, 16), trieOf(leaf).root);
  const extension = [`0x1${PATH[0]}`, trieOf(branch).root];
  const { root } = trieOf(extension);
  const proof = [extension, branch, leaf].map(encodeRlp);

  it("leads through an extension and a branch to the value", () => {
    expect(verifyTrieProof(root, KEY, proof)).to.equal(VALUE);
  });

  it("answers again from the nodes that it has verified", () => {
    const known = new Map();
    expect(readKnownTrie(root, KEY, known)).to.equal(UNKNOWN);
    verifyTrieProof(root, KEY, proof, known);
    expect(readKnownTrie(root, KEY, known)).to.equal(VALUE);
  });

  it("accepts an embedded node whether or not the proof repeats it", () => {
    const embedded = ["0x20", VALUE];
    const trie = trieOf([`0x00${PATH}`, embedded]);
    expect(verifyTrieProof(trie.root, KEY, trie.proof)).to.equal(VALUE);
    expect(verifyTrieProof(trie.root, KEY, [...trie.proof, encodeRlp(embedded)])).to.equal(VALUE);
  });

  it("proves absence by another key's leaf, an empty branch or an empty trie", () => {
    for (const node of [leafOf("0x02", VALUE), EMPTY_BRANCH]) expect(read(node)).to.equal(undefined);
    for (const nodes of [[], ["0x80"]]) expect(verifyTrieProof(EMPTY_TRIE_ROOT, KEY, nodes)).to.equal(undefined);
  });

  for (const [lie, nodes, problem] of [
    ["a well-formed leaf with another value", proof.with(2, encodeRlp(leaf.with(1, "0x2b"))), "node 2 of the proof"],
    ["a branch that hides the key", [proof[0]!, encodeRlp(EMPTY_BRANCH)], "node 1 of the proof"],
    ["the proof of an empty trie", ["0x80"], "node 0 of the proof"],
    ["a missing last node", proof.slice(0, 2), "ends before the key"],
    ["a surplus node", [...proof, "0x80"], "only 3 lead to the key"],
  ] as const) {
    it(`refuses ${lie}`, () => {
      expect(() => verifyTrieProof(root, KEY, nodes)).to.throw(LedgerError, new RegExp(problem, "i"));
    });
  }

  const malformed: [string, RlpStructuredData, string][] = [
    ["bytes instead of a list", VALUE, "is not a list"],
    ["three items", [`0x20${PATH}`, VALUE, VALUE], "has 3 items"],
    ["an empty path", ["0x", VALUE], "has no path"],
    ["a list as its path", [EMPTY_BRANCH, VALUE], "has no path"],
    ["an unknown flag", [`0x40${PATH}`, VALUE], "not hex-prefix encoded"],
    ["padding that is not zero", [`0x21${PATH}`, VALUE], "not hex-prefix encoded"],
    ["a value before the key's end", [`0x3${PATH.slice(0, -1)}`, VALUE], "does not end with its key"],
    ["an empty value", leafOf(KEY, "0x"), "does not end with its key"],
    ["a list as its value", leafOf(KEY, [VALUE]), "does not end with its key"],
    ["a branch after the key's end", [`0x00${PATH}`, EMPTY_BRANCH], "deeper than its keys"],
  ];
  for (const [defect, node, problem] of malformed) {
    it(`refuses a node with ${defect}`, () => {
      expect(() => read(node)).to.throw(LedgerError, problem);
    });
  }

  it("refuses a node that is not RLP", () => {
    expect(() => verifyTrieProof(keccak256("0xc5"), KEY, ["0xc5"])).to.throw(LedgerError, "is not RLP");
  });
});
