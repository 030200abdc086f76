import { expect } from "chai";
import { encodeRlp, keccak256, toBeArray } from "ethers";

import { hashHeader } from "../../../src/base/ledger/block-header.js";
import { LedgerError } from "../../../src/base/ledger/errors.js";
import { verifyHeader } from "../../../src/base/ledger/state-proof.js";
import { HEADERS, type Header } from "./support/headers.js";

const headerOf = (fork: string): Header => Object.entries(HEADERS).find(([name]) => name.includes(fork))![1];

/** Returns the header with its fields in alphabetical order, like geth. */
function sorted(header: Header): Record<string, string> {
  return Object.fromEntries(Object.entries(header).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

describe("block headers", () => {
  for (const [name, header] of Object.entries(HEADERS)) {
    it(`hashes one of ${name}`, () => {
      expect(verifyHeader(sorted(header)).hash).to.equal(header.hash);
      expect(() => verifyHeader({ ...header, stateRoot: `0x${"1".repeat(64)}` })).to.throw(LedgerError, /hash to/);
    });
  }

  it("hashes unknown fields of later forks, under any names, and ignores other properties", () => {
    const { blockAccessListHash, slotNumber, ...rest } = headerOf("Amsterdam");
    const renamed = { ...rest, aNumber: slotNumber, bHash: blockAccessListHash, size: "0x1234", milliseconds: "0x19a" };
    expect(verifyHeader(renamed).hash).to.equal(rest["hash"]);
    expect(() => verifyHeader({ ...renamed, aNumber: "0x1" })).to.throw(LedgerError, /hash to/);
  });

  it("encodes fields like ethers at each limit of RLP's lengths", () => {
    const header = headerOf("Amsterdam");
    const before = ["parentHash", "sha3Uncles", "miner", "stateRoot", "transactionsRoot", "receiptsRoot", "logsBloom"];
    const quantities = ["difficulty", "number", "gasLimit", "gasUsed", "timestamp"];
    const long = [2, 55, 56, 255, 256, 65_535, 65_536].map((bytes) => `0x${"0a".repeat(bytes)}`);
    for (const extraData of ["0x", "0x00", "0x7F", "0x80", "0xff", ...long]) {
      const fields = [
        ...before.map((name) => header[name]!),
        ...quantities.map((name) => toBeArray(header[name]!)),
        extraData,
        header["mixHash"]!,
        header["nonce"]!,
      ];
      const kept = [...before, ...quantities, "mixHash", "nonce"].map((name) => [name, header[name]]);
      expect(hashHeader({ ...Object.fromEntries(kept), extraData }, "")).to.equal(keccak256(encodeRlp(fields)));
    }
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
