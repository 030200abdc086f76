/** Programs recognise deployed contracts by their code, so the code of a published release never changes. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";

import { expect } from "chai";

import { NEWEST_RELEASE } from "../../src/ledger/release.js";

type ByContract = Readonly<Record<string, string>>;

const read = (path: string): Buffer => readFileSync(new URL(path, import.meta.url));
/** By release: the SHA-256 of the text of each contract's creation code. */
const PUBLISHED = JSON.parse(read("bytecode.json").toString()) as Readonly<Record<string, ByContract>>;

function creationCode(release: number, name: string): string {
  if (release === NEWEST_RELEASE) {
    return (JSON.parse(read(`../../deploy/compiled/${name}.json`).toString()) as { bytecode: string }).bytecode;
  }
  const text = brotliDecompressSync(read(`../../deploy/released/release-${release}.json.br`)).toString();
  return (JSON.parse(text) as { bytecode: ByContract }).bytecode[name] ?? "";
}

describe("the bytecode of the contracts", () => {
  for (const [release, digests] of Object.entries(PUBLISHED)) {
    it(`keeps release ${release} as it was published`, () => {
      expect(digests).to.have.property("TrustAnchor");
      const changed = Object.keys(digests).filter(
        (name) =>
          createHash("sha256")
            .update(creationCode(Number(release), name))
            .digest("hex") !== digests[name],
      );
      expect(
        changed,
        'a change needs a new release: see "Published releases" in docs/internals/contracts.md',
      ).to.deep.equal([]);
    });
  }
});
