import { expect } from "chai";

import { SwarmkeepError } from "../../src/base/statements/errors.js";
import { alignColumns, parseHex } from "../../src/terminal/command.js";

describe("tables", () => {
  it("aligns more rows than a function can take as arguments, as in a long audit log", () => {
    const rows = Array.from({ length: 200_000 }, (_, i) => [String(i), "sign"]);
    expect(alignColumns(rows)[0]).to.equal("0       sign");
  });
});

describe("hexadecimal values of options", () => {
  it("reads a hexadecimal option that is empty, or with or without 0x", () => {
    for (const text of ["aB01", " 0xab01\n"]) expect(parseHex(text, "--key", 2)).to.deep.equal(Uint8Array.of(0xab, 1));
    expect(parseHex("", "--associated-data")).to.have.length(0);
  });

  it("names the option whose hexadecimal value is invalid", () => {
    for (const [text, length] of [["abc"], ["xy"], ["ab", 2], ["0x0xab"], ["0x0xab", 2]] as const) {
      expect(() => parseHex(text, "--key", length), text)
        .to.throw(SwarmkeepError, "--key must be")
        .with.property("code", "bad-hex");
    }
  });
});
