import { expect } from "chai";

import { LedgerError } from "../../src/ledger/errors.js";
import { verifyHeader } from "../../src/ledger/state-proof.js";
import { HEADERS, type Header } from "./support/headers.js";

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
});
