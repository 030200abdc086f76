/** Checks of values in the forms that read contracts, and of deployed code. */
import { expect } from "chai";

import { expectationOf } from "../../src/explorer/views/contracts/types.js";

describe("the explorer's contracts", () => {
  it("validates a contract form's input for each Solidity type", () => {
    for (const [type, good, bad] of [
      ["uint64", ["0", "0xff", String(2n ** 64n - 1n)], ["", "-1", "1.5", "ten", String(2n ** 64n)]],
      ["uint256", [String(2n ** 256n - 1n)], [String(2n ** 256n)]],
      ["int8", ["-128", "127"], ["128", "-129"]],
      ["address", [`0x${"aB".repeat(20)}`], [`0x${"ab".repeat(19)}`, "ab".repeat(20)]],
      ["bytes32", [`0x${"00".repeat(32)}`], ["0x00"]],
      ["bytes", ["0x", "0x12"], ["0x1", "12"]],
      ["bool", ["true", "false"], ["yes"]],
      ["string", ["", "anything"], []],
      ["uint64[]", ["[]", '["1"]'], ["1", "{}", "["]],
      ["tuple(uint64 a, bool b)", ['{"a": "1", "b": true}'], ["1", "x"]],
    ] as const) {
      const { accepts, wanted } = expectationOf(type);
      expect(wanted.length, type).to.be.above(5);
      for (const text of good) expect(accepts(text), `${type}: ${text}`).to.equal(true);
      for (const text of bad) expect(accepts(text), `${type}: ${text}`).to.equal(false);
    }
  });
});
