import { expect } from "chai";
import { getBytes, hexlify } from "ethers";
import * as fc from "fast-check";

import { fromHex0x, readHex, toHex0x } from "../../../src/base/encoding/hex.js";

describe("hexadecimal with a prefix", () => {
  it("writes and reads hexadecimal like ethers, in either letter case", async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), (bytes) => {
        const text = hexlify(bytes);
        expect(toHex0x(bytes)).to.equal(text);
        for (const one of [text, text.toUpperCase()]) expect(fromHex0x(one)).to.deep.equal(getBytes(one));
      }),
    );
  });

  it("refuses hexadecimal without 0x, with an odd length or with other characters", () => {
    for (const text of ["", "abcd", "0xabc", "0xabzz", "0x0xab", " 0xab", "0xab\n "]) {
      expect(() => fromHex0x(text), text).to.throw(RangeError);
    }
  });

  it("reads a user's hexadecimal input with or without 0x, or returns undefined", () => {
    for (const text of ["0xAb01", "ab01"]) expect(readHex(text, 2)).to.deep.equal(Uint8Array.of(0xab, 1));
    for (const text of ["", "0x", "abc", "abzz", "ab\n\n", 12, undefined]) expect(readHex(text)).to.equal(undefined);
    expect(readHex("ab01", 1)).to.equal(undefined);
  });
});
