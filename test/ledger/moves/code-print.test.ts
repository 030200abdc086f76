import { expect } from "chai";
import { sha256 } from "ethers";

import { compareCode } from "../../../src/ledger/moves/code-print.js";

describe("a fingerprint of code", () => {
  const codeOf = (value: string, library: string, again = library): string =>
    `0x60027f${value.repeat(32)}73${library.repeat(20)}73${again.repeat(20)}5b`;
  const print = { bytes: 78, hash: sha256(codeOf("00", "00")), immutables: [3], links: [36, 57] };
  const code = codeOf("12", "cd");

  it("leaves out immutable values and the address of a library", () => {
    const values = { immutables: [BigInt(`0x${"12".repeat(32)}`)], library: `0x${"cd".repeat(20)}` };
    expect(compareCode(print, code)).to.deep.equal(values);
  });

  it("matches no changed, shortened or extended code, and none with two libraries", () => {
    const changed = [code.replace("6002", "6003"), code.replace(/5b$/, "5c"), codeOf("12", "cd", "ce")];
    for (const other of [...changed, "0x", "0x6001", code.replace("6002", ""), `${code}00`]) {
      expect(compareCode(print, other), other).to.equal(undefined);
    }
  });
});
