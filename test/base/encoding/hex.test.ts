import { expect } from "chai";
import { getBytes, hexlify } from "ethers";
import fc from "fast-check";

import { fromHex0x, toHex0x } from "../../../src/base/encoding/hex.js";

describe("hexadecimal with a prefix", () => {
  it("is written and read as by ethers, in both cases", () => {
    fc.assert(
      fc.property(fc.uint8Array(), (bytes) => {
        const text = hexlify(bytes);
        expect(toHex0x(bytes)).to.equal(text);
        for (const one of [text, text.toUpperCase()]) expect(fromHex0x(one)).to.deep.equal(getBytes(one));
      }),
    );
  });

  it("is refused without the prefix, with half a byte, or with other characters", () => {
    for (const text of ["", "abcd", "0xabc", "0xabzz", "0x0xab", " 0xab", "0xab\n "]) {
      expect(() => fromHex0x(text), text).to.throw(RangeError);
    }
  });
});
