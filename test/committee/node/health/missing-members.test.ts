import { expect } from "chai";
import { id } from "ethers";

import { decodeError, encodeError } from "../../../../src/base/net/error-body.js";
import { FakeClock, seconds } from "../../../../src/base/runtime/clock.js";
import { createMetrics } from "../../../../src/base/runtime/metrics.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { gatherSwarmSignature } from "../../../../src/ca/client/swarm-signature.js";
import { encodeStatusReport } from "../../../../src/committee/core/condition.js";
import { GatherError } from "../../../../src/committee/core/gather.js";
import { missingHeaders, reportedMissing } from "../../../../src/committee/core/operator-name.js";
import { missingMembersOf } from "../../../../src/committee/node/health/missing-members.js";
import { callRoll } from "../../../../src/committee/node/health/roll-call.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { reportState } from "../../../../src/daemon/state-metrics.js";
import { errorOf } from "../../../errors.js";

const NAMED = 'the mesh has lost its quorum; not ready: West:1 (operator "West"), East:1';
const failure = (code: string) => new SwarmkeepError(code, { kind: "network", code, advice: "Wait." });
const remote = (error: SwarmkeepError, status = 503) => decodeError(status, undefined, encodeError(error));

/** Returns a member that has lost two others, of which one had reported a false name. */
function withoutQuorum(): SigningStatus {
  const member = (account: string) => ({ operator: id(account), contact: { endpoint: `${account}:1` } });
  const status = new SigningStatus({ member } as never);
  Object.assign(status, {
    committee: {
      accounts: new Map([
        [3, "West"],
        [4, "East"],
      ]),
    },
  });
  const note = missingMembersOf(status);
  note({
    names: new Map([
      [3, "West"],
      [4, "North"],
    ]),
    missingSeats: [],
  } as never);
  note({ names: new Map(), missingSeats: [3, 4], shortage: "too few" } as never);
  return status;
}

const refusalOf = (status: SigningStatus) => errorOf(Promise.resolve().then(() => status.assertActiveInstance()));

/** Returns a command's error if two members answer with `answer`, and two are down. */
function commandAfter(answer: SwarmkeepError) {
  const members = [1, 2, 3, 4].map((seat) => ({ seat, endpoint: `v${seat}:1` }));
  const signers = { trust: { keys: {} }, quorum: { t: 3 }, members, client: ({ seat }: { seat: number }) => seat };
  const ask = (seat: unknown) => Promise.reject(Number(seat) < 3 ? answer : failure("unreachable"));
  return errorOf(gatherSwarmSignature(signers as never, new Uint8Array(32), ask));
}

describe("a lost quorum", () => {
  it("shows the missing operators in metrics and status, if the ledger confirms their names", async () => {
    const [status, metrics] = [withoutQuorum(), createMetrics(false)];
    reportState(metrics, { status, head: () => undefined, health: () => ({}) });
    expect(await metrics.text())
      .to.contain('{operator="West",address="West:1"} 1')
      .and.contain('{operator="",address="East:1"} 1');
    const long = { endpoint: "", operatorName: "a".repeat(1_024) };
    expect(reportedMissing(missingHeaders([long, ...status.missingMembers]))).to.deep.equal(["West"]);
    expect(reportedMissing({ "swarmkeep-missing-operators": "%" })).to.deep.equal([]);
  });

  it("does not name a member that only waits for the missing ones", async () => {
    const clock = new FakeClock();
    const time = seconds(clock);
    const ledger = { finalisedBlock: 1, blockTime: time, certificatePeriodSeconds: 60 };
    const status = { ...ledger, time, generation: 1, epoch: 1, seat: 2, headNumber: 1, committee: [] };
    const report = encodeStatusReport(status, { state: "waits", cause: "quorum", reason: "too few", isAble: false });
    const get = (seat: number) => (seat === 2 ? Promise.resolve(report) : Promise.reject(failure("unreachable")));
    const { signal } = new AbortController();
    const roll = callRoll({
      peers: { seats: [2, 3, 4], get },
      quorum: { t: 3, f: 1 },
      clock,
      signal,
    });
    await clock.advance(8_000);
    expect((await roll).missingSeats).to.deep.equal([3, 4]);
  });

  it("is the cause in the errors of commands and devices", async () => {
    const refusal = remote(await refusalOf(withoutQuorum()));
    const { code, message } = await commandAfter(refusal);
    expect([refusal.code, code]).to.deep.equal(["place-in-doubt", "cannot-sign"]);
    expect(message).to.contain(NAMED);
    const failures = [failure("a"), failure("b"), refusal].map((error, member) => ({ member, error }));
    expect(new GatherError(0, 3, failures).message).to.contain(NAMED);
  });

  it("is recognised with members that do not report it", async () => {
    const { code, message } = await commandAfter(remote(failure("place-in-doubt")));
    expect([code, message.includes("no quorum without v3:1, v4:1")]).to.deep.equal(["cannot-sign", true]);
  });

  it("hides neither a refusal of the request nor a copy of the validator", async () => {
    expect((await commandAfter(remote(failure("not-registrar"), 403))).code).to.equal("not-registrar");
    expect((await refusalOf(Object.assign(withoutQuorum(), { isDisputed: true }))).message).to.contain(
      "another process",
    );
  });
});
