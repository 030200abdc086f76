import { expect } from "chai";
import { type TransactionDescription, toBeHex, zeroPadValue } from "ethers";

import { RELEASES, type Release } from "../../../../src/ledger/release.js";
import { INTERFACES } from "../../../../src/ledger/contracts.js";
import type { LedgerEvent } from "../../../../src/ledger/events.js";
import type { LedgerSource } from "../../../../src/ledger/source.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { candidateWeight } from "../../../../src/base/statements/weight.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { deviceOperator } from "../../../../src/base/statements/device-operator.js";
import { packClasses } from "../../../../src/base/statements/classes.js";
import type { RepeatedCall, RepeatedSender } from "../../../../src/committee/node/chain/repeated-sender.js";
import {
  RotationRunner,
  isMeasuring,
  rotationPhase,
  staleRanks,
} from "../../../../src/committee/node/office/rotation.js";
import { type FinalisedBlock, SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { context } from "../../../est/node/est-world.js";
import { ledgerEvent as event } from "../../../ledger/support/events.js";

const ETHER = 10n ** 18n;
const office = { epoch: 4n, ceremony: 4n };

/** The fields of a projection that determine the phase of a turn. */
function at(facts: {
  readonly head?: bigint;
  readonly probationHead?: bigint;
  readonly turn?: { readonly epoch: bigint; readonly beacon?: object };
  readonly ceremonies?: readonly (readonly [bigint, readonly string[]])[];
}): Projection {
  const { head = 0n, probationHead, turn, ceremonies = [[4n, ["Activated"]]] } = facts;
  return {
    office,
    takeoverOf: () => ({ office, before: undefined, blockNumber: 1, probationHead }),
    latestHead: { number: head },
    rotation: { latest: turn },
    ceremonies: new Map(ceremonies.map(([id, names]) => [id, names.map((name) => ({ name }))])),
  } as unknown as Projection;
}

describe("the state of a rotation", () => {
  const drawn = { epoch: 5n, beacon: {} };

  it("reports the phase 'serving' until the weights for the next epoch are frozen", () => {
    expect(rotationPhase(at({}))).to.equal("serving");
    expect(rotationPhase(at({ turn: { epoch: 4n, beacon: {} } }))).to.equal("serving");
    expect(rotationPhase(at({ turn: { epoch: 5n } }))).to.equal("frozen");
  });

  it("reports the phase 'drawn' after the beacon, and 'resharing' once the ceremony starts", () => {
    expect(rotationPhase(at({ turn: drawn }))).to.equal("drawn");
    const underWay = [[4n, ["Activated"]] as const, [5n, ["CeremonyStarted"]] as const];
    expect(rotationPhase(at({ turn: drawn, ceremonies: underWay }))).to.equal("resharing");
  });

  it("expects a new handover after a committee has failed its probation", () => {
    const failed = [[4n, ["Activated"]] as const, [5n, ["CeremonyStarted", "Activated"]] as const];
    expect(rotationPhase(at({ turn: drawn, ceremonies: failed }))).to.equal("drawn");
  });

  it("reports the phase 'probation' until the new committee has posted the required head", () => {
    expect(rotationPhase(at({ head: 11n, probationHead: 12n }))).to.equal("probation");
    expect(rotationPhase(at({ head: 12n, probationHead: 12n }))).to.equal("serving");
  });
});

describe("a probation", () => {
  /** Returns the state after these events, applied in order. */
  function after(...events: readonly (readonly [contract: string, name: string, args: object])[]) {
    const projection = new Projection();
    for (const [logIndex, [contract, name, args]] of events.entries()) {
      projection.apply(event(contract, name, args, { logIndex }));
    }
    const { office } = projection;
    return { phase: rotationPhase(projection), before: office && projection.takeoverOf(office)?.before?.epoch };
  }

  const taken = (epoch: bigint) => ["groupKeys", "OfficeTaken", { generation: 1n, epoch, ceremony: epoch }] as const;
  const began = ["groupKeys", "ProbationBegan", { epoch: 2n, head: 12n, until: 9n }] as const;
  const head = (number: bigint) => ["revocations", "HeadPosted", { number }] as const;

  it("follows a probation from start to end through the ledger's events", () => {
    expect(after(taken(1n))).to.deep.equal({ phase: "serving", before: undefined });
    expect(after(taken(1n), head(10n), taken(2n), began)).to.deep.equal({ phase: "probation", before: 1n });
    expect(after(taken(1n), head(10n), taken(2n), began, head(11n)).phase).to.equal("probation");
    expect(after(taken(1n), head(10n), taken(2n), began, head(11n), head(12n)).phase).to.equal("serving");
  });

  it("starts no probation for a reinstated committee", () => {
    const reverted = ["groupKeys", "OfficeReverted", { failed: 2n }] as const;
    expect(after(taken(1n), taken(2n), began, reverted, taken(3n)).phase).to.equal("serving");
  });
});

describe("outdated weights", () => {
  const [account, other] = ["0x01", "0x02"].map((byte) => zeroPadValue(byte, 20)) as [string, string];

  /** Two candidates with twice the minimum stake and current weights. */
  const weighed = (...events: readonly LedgerEvent[]): Projection => weighedIn({}, ...events);

  function weighedIn(parameters: object, ...events: readonly LedgerEvent[]): Projection {
    const projection = new Projection();
    const genesis = { meshId: "0x", parameters: { minimumStake: ETHER, ...parameters } };
    projection.apply(event("anchor", "GenesisAccepted", genesis));
    for (const each of [account, other]) {
      projection.apply(event("registry", "ValidatorAdmitted", { account: each, operator: "0x" }));
      projection.apply(event("registry", "ValidatorRegistered", { account: each, stake: 2n * ETHER }));
    }
    expect(staleRanks(projection)).to.deep.equal([0, 1]);
    const weight = BigInt(candidateWeight(projection.weightInputsOf(0, projection.member(account))).weight);
    for (const [rank, each] of [account, other].entries()) {
      projection.apply(event("rotation", "WeightChanged", { rank: BigInt(rank), account: each, weight }));
    }
    expect(staleRanks(projection)).to.deep.equal([]);
    for (const each of events) projection.apply(each);
    return projection;
  }

  it("marks a candidate's weight as outdated after a change of stake, an exit or a jail term", () => {
    for (const [name, args] of [
      ["StakeAdded", { stake: 3n * ETHER }],
      ["ExitStarted", { withdrawable: 9n }],
      ["Jailed", { until: 9n }],
      ["Slashed", { stake: ETHER / 2n - 1n, amount: 1n, offence: 0n }],
    ] as const) {
      expect(staleRanks(weighed(event("registry", name, { account, ...args }))), name).to.deep.equal([0]);
    }
  });

  it("marks a gateway's weight as outdated while it is revoked or held", () => {
    const operator = deviceOperator(258);
    const admitted = event("registry", "ValidatorAdmitted", { account, operator });
    const entries = `0x${"00000001"}${"4".padStart(64, "0")}`;
    const held = event("revocations", "Held", { fleetId: 1n, entries });
    const released = event("revocations", "Released", { fleetId: 1n, entries });
    const other = event("revocations", "Held", { fleetId: 1n, entries: entries.replace(/4$/, "8") });
    expect(staleRanks(weighed(admitted, other))).to.deep.equal([]);
    expect(staleRanks(weighed(admitted, held))).to.deep.equal([0]);
    expect(staleRanks(weighed(admitted, held, released))).to.deep.equal([]);
    expect(staleRanks(weighed(admitted, event("revocations", "Revoked", { entries, reason: 1n })))).to.deep.equal([0]);
  });

  /** Returns the calls of a member with one stale weight, up to a phase after the end of the epoch. */
  async function callsWith(committeeSize: bigint, isHeld = false): Promise<readonly string[]> {
    const parameters = { epochSeconds: 40n, phaseSeconds: 8n, committeeSize };
    const projection = weighedIn(parameters, event("registry", "StakeAdded", { account, stake: 3n * ETHER }));
    return (await callsAt([10, 30, 47, 48], projection, isHeld)).map(({ name }) => name);
  }

  /** Returns the calls of a member at these seconds of the first epoch. */
  async function callsAt(times: readonly number[], projection: Projection, isHeld = false, release: Release = 5) {
    const since = 1_000;
    const taken = { generation: 1n, epoch: 1n, ceremony: 1n, committee: [account] };
    projection.apply(event("groupKeys", "OfficeTaken", taken));
    const sent: TransactionDescription[] = [];
    const runner = new RotationRunner({
      context,
      signingStatus: new SigningStatus(projection),
      source: { block: async () => ({ timestamp: since }) } as unknown as LedgerSource,
      calls: {
        address: account,
        send: ({ data }: RepeatedCall) =>
          sent.push(INTERFACES.rotation.parseTransaction({ data }) as TransactionDescription),
      } as unknown as RepeatedSender,
      voting: () => undefined,
      staggerSeconds: 3,
      isEpochHeld: () => isHeld,
      rules: async () => RELEASES[release],
      log: silentLogger,
    });
    for (const after of times) {
      await runner.advance({ number: 1, timestamp: since + after } as unknown as FinalisedBlock);
    }
    return sent;
  }

  it("ends the epoch at most one phase late if a candidate's weight stays outdated", async () => {
    expect(await callsWith(1n)).to.deep.equal(["refresh", "refresh", "freeze"]);
  });

  it("keeps updating weights instead of ending an epoch that its operator holds open", async () => {
    expect(await callsWith(1n, true)).to.deep.equal(["refresh", "refresh", "refresh"]);
  });

  it("keeps updating weights instead of ending the epoch while there are too few candidates", async () => {
    expect(await callsWith(4n)).to.deep.equal(["refresh", "refresh", "refresh"]);
  });

  it("gives every candidate a weight before the epoch ends on release 4, even if a member keeps the measurement round open", async () => {
    const opening = { epoch: 1n, commitDeadline: 1n, revealDeadline: 2n, first: 0n, sampled: 2n };
    const projection = weighedIn(
      { epochSeconds: 40n, phaseSeconds: 8n, committeeSize: 1n },
      event("measurement", "RoundOpened", opening),
      // Only the attacker's candidate has a weight, so a freeze at the end of the epoch would give it the committee.
      event("rotation", "WeightChanged", { rank: 0n, account, weight: 0n }),
      event("registry", "StakeAdded", { account: other, stake: 3n * ETHER }),
    );
    const calls = await callsAt([39], projection, false, 4);
    expect(calls.map(({ name, args }) => [name, [...args[0]]])).to.deep.equal([["refresh", [0n]]]);
    expect(await callsAt([39], projection), "on release 5").to.deep.equal([]);
  });

  it("ends the epoch although no update of weights gets through, if the contracts complete them", async () => {
    const emptied = [account, other].map((each, rank) =>
      event("rotation", "WeightChanged", { rank: BigInt(rank), account: each, weight: 0n }),
    );
    const callAfterPhase = async (release: Release) => {
      const projection = weighedIn({ epochSeconds: 40n, phaseSeconds: 8n, committeeSize: 2n }, ...emptied);
      return (await callsAt([48], projection, false, release))[0]?.name;
    };
    expect([await callAfterPhase(4), await callAfterPhase(5)]).to.deep.equal(["refresh", "freeze"]);
  });

  it("keeps updating weights in turn with the freeze while too few candidates have one", async () => {
    const emptied = event("rotation", "WeightChanged", { rank: 0n, account, weight: 0n });
    const projection = weighedIn({ epochSeconds: 40n, phaseSeconds: 8n, committeeSize: 2n }, emptied);
    const calls = await callsAt([48, 56, 64], projection);
    expect(calls.map(({ name }) => name)).to.deep.equal(["freeze", "refresh", "freeze"]);
  });

  it("ends the epoch early only if the committee has requested that for this epoch", async () => {
    const callsAfterRequest = async (epoch: bigint) => {
      const request = event("rotation", "HandoverRequested", { epoch });
      const restored = new Projection();
      restored.restore(weighedIn({ epochSeconds: 40n, phaseSeconds: 8n, committeeSize: 2n }, request).save());
      return (await callsAt([1], restored)).map(({ name }) => name);
    };
    expect([await callsAfterRequest(0n), await callsAfterRequest(1n)]).to.deep.equal([[], ["freeze"]]);
    expect(weighed().rotation.save(), "the state that older versions sign").not.to.have.property("endedEpoch");
  });

  it("weights later candidates although a full transaction of earlier ones keeps changing its stakes", async () => {
    const projection = weighedIn({ epochSeconds: 40n, phaseSeconds: 8n, committeeSize: 1n });
    const [weight, last] = [BigInt(projection.rotation.weightOf(0)), 66];
    for (let rank = 2; rank <= last; rank++) {
      const each = toBeHex(rank + 1, 20);
      projection.apply(event("registry", "ValidatorAdmitted", { account: each, operator: "0x" }));
      projection.apply(event("registry", "ValidatorRegistered", { account: each, stake: 2n * ETHER }));
      if (rank === last) break;
      projection.apply(event("rotation", "WeightChanged", { rank: BigInt(rank), account: each, weight }));
      projection.apply(event("registry", "StakeAdded", { account: each, stake: 2n * ETHER + ETHER / 100n }));
    }
    expect(staleRanks(projection)).to.have.length(65);
    const [call] = await callsAt([39], projection);
    expect([...(call?.args[0] ?? [])])
      .to.have.length(64)
      .and.include(BigInt(last));
  });

  it("marks a candidate's weight as outdated after a change of quality or reputation", () => {
    const opening = { epoch: 1n, commitDeadline: 1n, revealDeadline: 2n, first: 0n, sampled: 2n };
    const opened = event("measurement", "RoundOpened", opening);
    const result = { epoch: 1n, reports: 14n, isMeasured: true, qualities: packClasses([0, 9]), participation: 0n };
    expect(staleRanks(weighed(opened, event("measurement", "RoundSettled", result)))).to.deep.equal([1]);
    const failed = { ...result, isMeasured: false };
    expect(staleRanks(weighed(opened, event("measurement", "RoundSettled", failed)))).to.deep.equal([]);
    const credit = { account, epoch: 1n, participated: 15n, score: 12n };
    expect(staleRanks(weighed(event("reputation", "Credited", credit)))).to.deep.equal([0]);
  });

  it("treats this epoch's measurement round as running until it has failed or been credited", () => {
    const taken = { epoch: 1n, generation: 1n, ceremony: 1n, committee: [account], verificationRoot: "0x" };
    const opening = { commitDeadline: 1n, revealDeadline: 2n, first: 0n, sampled: 2n };
    const result = { epoch: 1n, reports: 14n, isMeasured: true, qualities: 0n, participation: 0n };
    const projection = weighed(event("groupKeys", "OfficeTaken", taken));
    const after = (...events: readonly LedgerEvent[]): boolean => {
      for (const each of events) projection.apply(each);
      return isMeasuring(projection);
    };
    expect(after()).to.equal(false);
    expect(after(event("measurement", "RoundOpened", { epoch: 0n, ...opening })), "of another epoch").to.equal(false);
    expect(after(event("measurement", "RoundOpened", { epoch: 1n, ...opening }))).to.equal(true);
    expect(after(event("measurement", "RoundSettled", { ...result, isMeasured: false })), "failed").to.equal(false);
    expect(after(event("measurement", "RoundSettled", result))).to.equal(true);
    const credit = { account, epoch: 1n, participated: 15n, score: 12n };
    expect(after(event("reputation", "Credited", credit))).to.equal(false);
  });
});
