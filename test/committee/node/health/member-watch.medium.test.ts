/** Four members that watch themselves and each other: every fault and its end show within 30 s. */
import { expect } from "chai";

import { FakeClock, seconds } from "../../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { signingOf } from "../../../../src/operator/mesh/signing-check.js";
import { decodeStatusReport, encodeStatusReport } from "../../../../src/committee/core/condition.js";
import { MemberWatch } from "../../../../src/committee/node/health/member-watch.js";
import { callRoll } from "../../../../src/committee/node/health/roll-call.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";

type Fault =
  | "dead"
  | "disk"
  | "proofs"
  | "hung"
  | "clock"
  | "early"
  | "restored"
  | "lag"
  | "trailing"
  | "slow"
  | "handover"
  | "firewall"
  | "headless"
  | "no CRL";

const SEATS = [1, 2, 3, 4];
const parameters = { tickSeconds: 1, headSeconds: 5, headLifetimeSeconds: 3_600, finalityBlocks: 1 };
const TERM = { ...parameters, generation: 1, epoch: 1, committee: SEATS.map(String) };

function committee({ finalityBlocks } = parameters) {
  const time = new FakeClock();
  const start = seconds(time);
  const { signal } = new AbortController();
  const state = { faults: {} as Record<number, Fault>, warnings: [] as string[] };
  const members = SEATS.map((seat) => {
    const has = (fault: Fault): boolean => state.faults[seat] === fault;
    const clock = {
      now: () => time.now() + (has("clock") ? 90_000 : has("early") ? 45_000 : 0),
      steady: () => time.now(),
      sleep: time.sleep.bind(time),
    };
    const status = new SigningStatus({ genesis: { parameters: { ...parameters, finalityBlocks } } } as never);
    const own = { block: 0, head: 0, calls: 0 };
    Object.assign(status, {
      silence: undefined,
      signer: { seat },
      doubts: () => (has("restored") ? "old" : undefined),
    });
    const check = (fault: Fault) => async (): Promise<void> => {
      if (fault === "proofs") while (has("hung")) await time.sleep(1_000);
      if (has(fault)) throw new Error(`no ${fault}`);
    };
    const peers = {
      seats: SEATS.filter((other) => other !== seat),
      get: async (other: number): Promise<Uint8Array> => {
        if (has("slow") || state.faults[other] === "slow") await time.sleep(4_000);
        return members[other - 1]?.answer() as Uint8Array;
      },
    };
    const watch = new MemberWatch({
      status,
      account: String(seat),
      ledger: { clockWarning: undefined, failure: undefined },
      checks: { disk: check("disk"), ledger: check("proofs"), records: async () => undefined },
      newestBlock: async () => own.block,
      callRoll: () => callRoll({ peers, quorum: { t: 3, f: 1 }, clock, signal }),
      missingRecords: () => (has("handover") ? "pending" : undefined),
      head: () => ({ number: own.head, issued: start + own.head, expires: start + own.head + 3_600 }),
      crlExpiry: () => (has("no CRL") ? start : start + own.head + 3_600),
      calls: () => own.calls,
      clock,
      elapsed: () => time.now(),
      log: {
        ...silentLogger,
        info: () => undefined,
        warn: (_: unknown, text: string) => state.warnings.push(text),
      } as never,
    });
    function answer(): Uint8Array {
      if (has("dead") || has("firewall")) throw new Error("connection refused");
      own.calls++;
      const ledger = { finalisedBlock: own.block, blockTime: start + own.block, certificatePeriodSeconds: 60 };
      const fields = { ...TERM, ...ledger, time: seconds(clock), seat, headNumber: own.head };
      return encodeStatusReport(fields, watch.look());
    }
    function step(): void {
      if (!has("lag")) own.block = Math.max(own.block, seconds(time) - start - (has("trailing") ? 30 : 0));
      if (!has("headless")) own.head = own.block;
      Object.assign(status, {
        finalised: { number: own.block, timestamp: start + own.block },
        isDisputed: has("restored"),
      });
      watch.look();
    }
    return { watch, status, answer, step, has };
  });
  for (const { watch } of members) void watch.run(signal);

  /** Returns the causes of all members after 30 s with these faults, and the verdict of `mesh status`. */
  async function after(faults: Record<number, Fault>): Promise<[string, boolean]> {
    state.faults = faults;
    for (let second = 0; second < 30; second++) {
      await time.advance(1_000);
      for (const { step } of members) step();
    }
    const causes = members.map(({ watch, has }) => (has("dead") ? "-" : (watch.look().cause ?? "signs")));
    const answering = members.filter(({ has }) => !has("dead") && !has("firewall"));
    const replies = answering.map(({ answer }) => ({ ...decodeStatusReport(answer()), version: "" }));
    return [causes.join(" "), signingOf(replies, TERM).canSign];
  }
  return { after, members, time, state, warnings: state.warnings };
}

describe("the state of a member", () => {
  const WELL = ["signs signs signs signs", true];
  const all = (fault: Fault) => Object.fromEntries(SEATS.map((seat) => [seat, fault]));
  const cases: readonly [Record<number, Fault>, string, boolean][] = [
    [{ 1: "dead" }, "- signs signs signs", true],
    [{ 1: "disk" }, "disk signs signs signs", true],
    [{ 1: "clock" }, "clock signs signs signs", true],
    [{ 1: "lag" }, "lag signs signs signs", true],
    [{ 1: "slow" }, "network signs signs signs", true],
    [{ 1: "firewall" }, "network signs signs signs", true],
    [{ 1: "dead", 2: "dead" }, "- - quorum quorum", false],
    [{ 1: "dead", 2: "restored" }, "- copy quorum quorum", false],
    [{ 1: "dead", 2: "clock" }, "- clock quorum quorum", false],
    [{ 1: "disk", 2: "hung" }, "disk ledger quorum quorum", false],
    [{ 1: "handover", 2: "handover" }, "records records quorum quorum", false],
    [all("proofs"), "ledger ledger ledger ledger", false],
    [all("lag"), "halt halt halt halt", false],
    [{ 1: "no CRL" }, "head signs signs signs", true],
    [all("no CRL"), "head head head head", false],
    [all("headless"), "head head head head", false],
  ];
  for (const [faults, causes, canSign] of cases) {
    it(`is "${causes}" with the faults ${Object.values(faults).join(", ")}, and recovers`, async () => {
      const { after } = committee();
      expect(await after({})).to.deep.equal(WELL);
      expect(await after(faults)).to.deep.equal([causes, canSign]);
      expect(await after({})).to.deep.equal(WELL);
    });
  }

  it("counts the members that may still fail, itself among them", async () => {
    const { after, members } = committee();
    const spare = async (faults: Record<number, Fault>) => (await after(faults), members[0]?.watch.spareMembers());
    const found = [await spare({}), await spare({ 2: "dead" }), await spare({ 1: "disk" })];
    expect([...found, await spare({ 1: "disk", 2: "dead" })]).to.deep.equal([1, 0, 0, -1]);
  });

  it("stays at the cause lag while a member follows the others at a distance", async () => {
    const { after } = committee();
    await after({});
    for (let i = 0; i < 5; i++) expect(await after({ 1: "trailing" })).to.deep.equal(["lag signs signs signs", true]);
  });

  it("is halt as soon as its own node finds a halt, unless it sees blocks all the same", async () => {
    const { after, members, time } = committee();
    const { watch, status } = members[0] as (typeof members)[number];
    const nodes = { total: 4, needed: 3, voting: 0, isHalted: true, missing: [] };
    status.nodes = nodes;
    expect(await after({})).to.deep.equal(WELL);
    await time.advance(8_000);
    expect(watch.look()).to.include({ cause: "halt", isAble: true });
    for (const count of [{ ...nodes, voting: 3, isHalted: false }, undefined]) {
      status.nodes = count;
      expect(watch.look().state).to.equal("signs");
    }
  });

  it("is head while a consortium's blocks come, but trail the clock by more than a head's interval", async () => {
    const { after, members } = committee();
    expect(await after(all("trailing")), "another chain may take long to finalise").to.deep.equal(WELL);
    for (const { status } of members) status.nodes = { total: 4, needed: 3, voting: 4, isHalted: false, missing: [] };
    expect(await after(all("trailing"))).to.deep.equal(["head head head head", false]);
    expect(await after({})).to.deep.equal(WELL);
    expect(await after({ 1: "early" }), "a tolerated skew makes no head late").to.deep.equal(WELL);
    expect(await after({ 1: "early", 2: "early" })).to.deep.equal(WELL);
  });

  it("finds no head late on a consortium's ledger for the blocks that the mesh waits for", async () => {
    const { after, members } = committee({ ...parameters, finalityBlocks: 18 });
    for (const { status } of members) status.nodes = { total: 4, needed: 3, voting: 4, isHalted: false, missing: [] };
    await after({});
    await after(all("trailing"));
    expect(await after(all("trailing"))).to.deep.equal(WELL);
  });

  it("blames no dependency for the time in which the process did not run", async () => {
    const { after, time, state, warnings } = committee();
    await after({});
    state.faults = { 1: "hung" };
    await time.advance(10_000);
    time.set(time.now() + 11_000);
    await time.advance(0);
    await after({});
    expect(warnings.join()).not.to.contain("a check has failed");
  });

  it("is logged at the first failure, and not again", async () => {
    const { after, warnings } = committee();
    await after({ 1: "disk" });
    expect(warnings).to.deep.equal(["a check has failed: no disk", "this validator refuses (disk): no disk"]);
  });
});
