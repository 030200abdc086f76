/** Responses to devices that support commitments in advance, and to devices of Swarmkeep 0.1.0. */
import { expect } from "chai";

import { type IssuingValidator, openIssuingValidator } from "../../../../bench/offchain/issuing-validator.js";
import { decodeAheadAnswer, encodeAhead } from "../../../../src/ca/core/ahead.js";
import type { CommitmentAnswer } from "../../../../src/committee/core/api.js";
import { decodeIssueAnswer } from "../../../../src/ca/core/messages.js";
import { Refusal } from "../../../../src/base/encoding/refusal.js";

describe("a validator that gets a certificate request", () => {
  let validator: IssuingValidator;
  before(async () => void (validator = await openIssuingValidator(3, [])));
  after(() => validator.close());

  const request = (which: number): Uint8Array => validator.requests[which] as Uint8Array;

  it("answers a device of Swarmkeep 0.1.0 without advance FROST commitments", async () => {
    const { compact, x509 } = decodeIssueAnswer(await validator.issue(request(0)), true);
    expect([compact.seat, x509?.seat]).to.deep.equal([1, 1]);
  });

  it("sends FROST commitments for the next certificate to a device that asks for them", async () => {
    const first = decodeAheadAnswer(await validator.issue(request(1), ""), true);
    expect(first.shares).to.deep.equal([]);
    expect(first.next).to.have.length(1);
    const { session, ...commitment } = first.next[0] as CommitmentAnswer;
    // The only signer here is this validator: a signature requires t members, and too few commitments are refused.
    const alone = encodeAhead([{ session, commitments: [commitment] }]);
    const second = decodeAheadAnswer(await validator.issue(request(1), alone), true);
    expect(second.shares).to.deep.equal([null]);
    expect(second.answer.x509?.seat).to.equal(1);
    expect(second.next).to.have.length(1);
  });

  it("refuses a certificate request with a malformed list of signing sessions", async () => {
    const error: unknown = await validator.issue(request(2), "AAAA").catch((reason: unknown) => reason);
    expect(error).to.be.instanceOf(Refusal).and.to.have.property("code", "malformed");
  });
});
