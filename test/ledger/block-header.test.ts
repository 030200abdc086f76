import { expect } from "chai";
import { type RlpStructuredData, ZeroHash, encodeRlp, toBeHex } from "ethers";

import { LedgerError } from "../../src/ledger/errors.js";
import { verifyHeader } from "../../src/ledger/state-proof.js";
import { HEADERS, type Header } from "./support/headers.js";
import { rehashed } from "./support/made-up-blocks.js";

const headerOf = (fork: string): Header => Object.entries(HEADERS).find(([name]) => name.includes(fork))![1];

/** Returns the header with its fields in alphabetical order, like geth. */
function sorted(header: Header): Record<string, string> {
  return Object.fromEntries(Object.entries(header).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

describe("block headers", () => {
  for (const [name, header] of Object.entries(HEADERS)) {
    it(`verifies the hash of a block header of ${name}`, () => {
      expect(verifyHeader(sorted(header)).hash).to.equal(header.hash);
      expect(() => verifyHeader({ ...header, stateRoot: `0x${"1".repeat(64)}` })).to.throw(LedgerError, /hash to/);
    });
  }

  it("includes unknown header fields of later forks in the block hash", () => {
    const { blockAccessListHash, slotNumber, ...rest } = headerOf("Amsterdam");
    const renamed = { ...rest, aNumber: slotNumber, bHash: blockAccessListHash, size: "0x1234", milliseconds: "0x19a" };
    expect(verifyHeader(renamed).hash).to.equal(rest["hash"]);
    expect(() => verifyHeader({ ...renamed, aNumber: "0x1" })).to.throw(LedgerError, /hash to/);
  });

  it("omits only round and seals from the hash of a QBFT block", () => {
    const block = headerOf("QBFT");
    const round = "c080f843";
    const other = { ...block, extraData: block["extraData"]!.replace(round, "c001f843") };
    expect(other.extraData).not.to.equal(block["extraData"]);
    expect(verifyHeader(other).hash).to.equal(block.hash);
    const validators = { ...block, extraData: block["extraData"]!.replace("d594ef", "d594ee") };
    expect(() => verifyHeader(validators)).to.throw(LedgerError, /hash to/);
  });

  const frontier = headerOf("Frontier");

  it("refuses a consistent header if another hash is expected", () => {
    expect(() => verifyHeader(frontier, headerOf("London").hash)).to.throw(LedgerError, /hash to/);
  });

  it("refuses a block that is not an object", () => {
    expect(() => verifyHeader(null)).to.throw(LedgerError, "not an object");
  });

  it("names a header field that is missing or has the wrong form", () => {
    for (const [name, value, problem] of [
      ["miner", undefined, "is missing"],
      ["gasUsed", "0xzz", "is missing"],
      ["gasUsed", ["0x0"], "is missing"],
      ["gasUsed", "0x", "is not an integer"],
      ["gasUsed", `0x${"0".repeat(65)}`, "is not an integer"],
      ["stateRoot", "0x00", "has 1 bytes"],
      ["extraData", "0x0", "has 0.5 bytes"],
    ] as const) {
      expect(() => verifyHeader({ ...frontier, [name]: value })).to.throw(LedgerError, `${name} ${problem}`);
    }
  });

  it("accepts padded quantities, and null for the fields of later forks", () => {
    expect(verifyHeader({ ...frontier, gasUsed: ZeroHash, baseFeePerGas: null }).hash).to.equal(frontier.hash);
  });

  it("refuses a number or timestamp beyond 2^53, even with a matching hash", () => {
    for (const name of ["number", "timestamp"]) {
      expect(() => verifyHeader(rehashed({ ...frontier, [name]: toBeHex(2n ** 53n) }))).to.throw(LedgerError, "2^53");
    }
  });

  it("keeps the leading zeros of an unknown field", () => {
    const { parentBeaconBlockRoot, ...rest } = headerOf("Cancun");
    expect(verifyHeader({ ...rest, aRoot: parentBeaconBlockRoot }).hash).to.equal(rest.hash);
  });

  it("encodes an unknown zero as an empty field, whatever other properties precede it", () => {
    const { hash } = rehashed({ ...frontier, baseFeePerGas: "0x0" });
    const beside = { size: "0x1", seal: toBeHex(1, 33), client: "geth", a: "0x1", b: "0x2", c: "0x3" };
    for (const aFee of ["0x", "0x0", "0x000"])
      expect(verifyHeader({ ...frontier, ...beside, aFee, hash }).hash).to.equal(hash);
  });

  it("ignores seals only after the genesis of a chain that has them", () => {
    const lasting = ["0x01", "0x02", "0x03"];
    const sealed =
      (changes: object, extra: RlpStructuredData = [...lasting, "0x04", []]) =>
      () => {
        const block = rehashed({ ...headerOf("IBFT"), ...changes, extraData: encodeRlp(lasting) });
        return verifyHeader({ ...block, extraData: encodeRlp(extra) });
      };
    expect(sealed({})).not.to.throw();
    for (const verify of [sealed({ mixHash: ZeroHash }), sealed({ number: "0x0" }), sealed({}, [...lasting, "0x04"])]) {
      expect(verify).to.throw(LedgerError, /hash to/);
    }
  });

  it("hashes all known fields beside many unknown properties", () => {
    const header = { a: "0x1", b: "0x2", c: "0x3", d: "0x4", ...headerOf("Amsterdam") };
    expect(verifyHeader(header).hash).to.equal(header.hash);
  });
});
