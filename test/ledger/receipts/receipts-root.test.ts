/** Encodings of receipts that a local chain does not produce, compared with the RLP of ethers. */
import { expect } from "chai";
import { concat, encodeRlp, toBeHex } from "ethers";

import { receiptsRoot } from "../../../src/ledger/receipts/receipts-root.js";
import { trieOf } from "../support/tries.js";

const [address, logsBloom] = [toBeHex(0xaa, 20), toBeHex(0, 256)];

const rootWith = (data: string, changes: object = {}): string =>
  receiptsRoot([
    { status: "0x1", cumulativeGasUsed: "0x2", logsBloom, logs: [{ address, topics: [], data }], ...changes },
  ]);

function expectedRoot(data: string, type = "0x", ...further: string[]): string {
  return trieOf(["0x2080", concat([type, encodeRlp(["0x01", "0x02", logsBloom, [[address, [], data]], ...further])])])
    .root;
}

describe("the root of a block's receipts", () => {
  it("encodes data at each boundary of RLP", () => {
    for (const data of ["0x", "0x7f", "0x80", toBeHex(1, 55), toBeHex(1, 56)]) {
      expect(rootWith(data), data).to.equal(expectedRoot(data));
    }
  });

  it("includes nonce and version only for a deposit that has a version", () => {
    const deposit = { type: "0x7e", depositNonce: "0x9", depositReceiptVersion: "0x1" };
    expect(rootWith("0x", deposit)).to.equal(expectedRoot("0x", "0x7e", "0x09", "0x01"));
    expect(rootWith("0x", { ...deposit, depositReceiptVersion: undefined })).to.equal(expectedRoot("0x", "0x7e"));
    expect(rootWith("0x", { ...deposit, type: "0x2" })).to.equal(expectedRoot("0x", "0x02"));
  });

  it("refuses a type beyond 0x7f", () => {
    expect(rootWith("0x", { type: "0x7f" })).to.equal(expectedRoot("0x", "0x7f"));
    for (const type of ["0x80", "0x102", "-1", "two", 2.5])
      expect(() => rootWith("0x", { type })).to.throw(RangeError, "from 0x0 to 0x7f");
  });

  it("refuses data that is not whole bytes in hexadecimal", () => {
    for (const data of ["0x01zz", "0x012"]) expect(() => rootWith(data)).to.throw(RangeError, "malformed bytes");
  });
});
