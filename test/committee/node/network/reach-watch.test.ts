import { expect } from "chai";

import type { Projection } from "../../../../src/ledger/projection.js";
import { FakeClock } from "../../../../src/base/runtime/clock.js";
import type { Logger } from "../../../../src/base/runtime/log.js";
import type { Caller } from "../../../../src/committee/node/network/caller.js";
import { ReachWatch } from "../../../../src/committee/node/network/reach-watch.js";
import { address } from "../addresses.js";

const OWN = address(1);
const EPOCH_SECONDS = 86_400;
const callOf = (account: string): Caller => ({
  kind: "validator",
  account,
  tlsKey: new Uint8Array(),
  by: "certificate",
});

function world(committee: readonly string[]) {
  const member = { account: OWN, state: "active", contact: { endpoint: "v1.example:7443" } };
  const projection = {
    genesis: { parameters: { epochSeconds: BigInt(EPOCH_SECONDS), probesPerEpoch: 24n } },
    office: { committee },
    member: () => member,
    members: () => [member],
  } as unknown as Projection;
  const clock = new FakeClock();
  const errors: string[] = [];
  const log = { error: (text: string) => errors.push(text), warn: () => undefined } as unknown as Logger;
  const watch = new ReachWatch({ projection, account: OWN, clock, log });
  const pass = async (seconds: number, mayAnswer = true): Promise<void> => {
    watch.advance(mayAnswer);
    await clock.advance(1000 * seconds);
    watch.advance(mayAnswer);
  };
  return { watch, pass, errors, member };
}

describe("a validator's registered address", () => {
  it("reports its own address as unreachable if no other member calls for two minutes", async () => {
    const { watch, pass, errors } = world([OWN, address(2)]);
    await pass(120);
    expect(watch.isReached).to.equal(null);
    watch.called({ kind: "anyone" });
    watch.called(callOf(OWN));
    await pass(1);
    await pass(600);
    expect(watch.isReached).to.equal(false);
    expect(errors).to.have.length(1);
    expect(watch.warning).to.match(/^no other validator has reached this one at v1\.example:7443 for 121 s/);
    watch.called(callOf(address(2)));
    expect([watch.isReached, watch.warning]).to.deep.equal([true, undefined]);
    await pass(121);
    expect(errors).to.have.length(2);
  });

  it("does not report its address as unreachable just after a change or while it cannot respond", async () => {
    const { watch, pass, errors, member } = world([OWN, address(2)]);
    await pass(600, false);
    await pass(100);
    member.contact = { endpoint: "v1.example:8443" };
    await pass(100);
    expect(errors).to.deep.equal([]);
    expect(watch.isReached).to.equal(null);
  });

  it("waits two epochs before it reports its address as unreachable while out of office", async () => {
    const { watch, pass } = world([address(2)]);
    await pass(2 * EPOCH_SECONDS);
    expect(watch.isReached).to.equal(null);
    await pass(1);
    expect(watch.isReached).to.equal(false);
  });
});
