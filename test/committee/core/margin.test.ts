import { expect } from "chai";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import { decodeStatus } from "../../../src/committee/core/api.js";
import { conditionOf, decodeStatusReport, encodeStatusReport } from "../../../src/committee/core/condition.js";
import { type NodeCount, agreedCount, describeNodes, marginOf, shortName } from "../../../src/committee/core/margin.js";

const ALL: NodeCount = { total: 4, needed: 3, voting: 4, isHalted: false, missing: [] };
const WEST_OFF: NodeCount = { ...ALL, voting: 3, missing: ["west"] };
const HALTED: NodeCount = { ...ALL, voting: 0, isHalted: true, missing: ["east", "west"] };

describe("the margin of a mesh", () => {
  it("takes the smaller margin of validators and ledger nodes", () => {
    expect([marginOf(1, WEST_OFF), marginOf(0, ALL), marginOf(2, ALL), marginOf(2, undefined)]).to.deep.equal([
      0, 0, 1, 2,
    ]);
    expect(marginOf(1, HALTED)).to.be.below(0);
  });

  it("lets one member of four neither hide a missing node nor invent one", () => {
    const lies = [ALL, WEST_OFF, HALTED, undefined, { ...ALL, total: 32, voting: 32 }, { ...ALL, missing: ["x", "x"] }];
    for (const truth of [ALL, WEST_OFF, HALTED]) {
      for (const lie of lies) {
        // The validator beside a missing node is often down too.
        for (const third of [truth, undefined]) {
          expect(agreedCount(1, [lie, truth, truth, third])).to.deep.equal(truth);
          expect(agreedCount(1, [truth, third, truth, lie])).to.deep.equal(truth);
        }
      }
    }
    expect(agreedCount(1, [HALTED, undefined, undefined, undefined])).to.equal(undefined);
  });

  it("names missing nodes without control characters", () => {
    expect(describeNodes({ ...WEST_OFF, missing: ["we\u001bst"] })).to.equal(
      '3 of 4 ledger nodes vote, and 3 are needed; missing: "we\\u001bst"',
    );
  });

  it("fits the longest names of the largest roster into a status, and refuses longer ones", () => {
    const status = decodeStatus(encodeCbor([1, 2, 3, 4, 5, 6, 7, 8]));
    const condition = { ...conditionOf("halt", "\u{1F600}".repeat(400)), isAble: true };
    const sent = (name: string) => encodeStatusReport(status, condition, { ...HALTED, missing: Array(32).fill(name) });
    expect(decodeStatusReport(sent(shortName("\u{1F600}".repeat(128)))).nodes?.missing).to.have.length(32);
    expect(() => decodeStatusReport(sent("x".repeat(65)))).to.throw("a name of up to 64 characters");
  });
});
