/** One request brings a device its standing and a member's news, and f members can hide nothing for longer than six hours. */
import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { type Clock, seconds } from "../../../src/base/runtime/clock.js";
import { SwarmkeepError } from "../../../src/base/runtime/errors.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { decodeBundle, encodeBundle } from "../../../src/ca/core/bundle.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { answerTime } from "../../../src/ca/core/signed-time.js";
import { NO_TIME, TIME_HEADER, encodeTimeHeader, verifyTimeHeader } from "../../../src/ca/core/time-header.js";
import { timeStamper } from "../../../src/ca/node/time-stamper.js";
import { meshDissolved } from "../../../src/committee/core/disabled-keys.js";
import { type Agent, createAgent } from "../../../src/device/agent.js";
import { CLOCK_SECONDS } from "../../../src/device/schedule.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { externalAad } from "../../ca/core/fixtures.js";
import { sharedKeys } from "../../custody/core/shared-key-fixture.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { type TestDevice, expectFailure, makeDevice } from "../device-fixture.js";
import { type Result, TestMesh, checks } from "../mesh-fixture.js";
import { requestsOfQuietDays } from "../quiet-days.js";

const [HOUR, DAY, YEAR] = [3_600, 86_400, 365 * 86_400];
const WINDOW = CLOCK_SECONDS.answered;

describe("the news of members", () => {
  let mesh: TestMesh;
  let device: TestDevice;
  let agent: Agent;
  /** Seconds by which the machine's clock is ahead. */
  let ahead: number;

  async function start(n = 4, random = (): number => 0.5): Promise<void> {
    [mesh, ahead] = [await TestMesh.create(n, undefined, 5 * YEAR), 0];
    mesh.maximumLifetime = YEAR;
    const validators = mesh.validators.map(({ endpoint }) => endpoint);
    device = await makeDevice(mesh, { changes: { lifetimeSeconds: YEAR, validators } });
    await device.agent.adoptBundle(mesh.bundle);
    await device.agent.enrol({ x509: false });
    const clock: Clock = { now: () => mesh.clock.now() + 1000 * ahead, sleep: async () => undefined };
    agent = await createAgent({ ...device, transport: mesh.transport, checks, clock, random });
    await agent.renewIfDue();
    calls();
  }
  afterEach(() => device.agent.close());
  after(removeScratchFolders);

  /** Returns the requests since the last call, as seat and the last word of the route. */
  function calls(): string[] {
    const name = (path: string): string => /proof|bundle|time/.exec(path)?.[0] ?? path;
    return mesh.validators.flatMap(({ seat, calls: paths }) => paths.splice(0).map((path) => `${seat} ${name(path)}`));
  }
  const kinds = (): string[] => calls().map((call) => call.slice(2));
  function pass(time: number): void {
    mesh.clock.milliseconds += 1000 * time;
    mesh.headNumber++;
  }
  async function runFor(time: number): Promise<void> {
    pass(time);
    await agent.renewIfDue();
  }
  function alterProofs(seat: number, alter: (honest: Result) => Result): void {
    const validator = mesh.validator(seat);
    const honest = validator.handle.bind(validator);
    validator.handle = (call) => (call.path.startsWith(CA_PATH.drlProof) ? alter(honest(call)) : honest(call));
  }

  for (const n of IS_LONG_RUN ? [4, 7, 16] : [7]) {
    const { f } = quorumOf(n);
    it(`come from ${f + 1} of ${n} members in six hours, without a request for the time`, async () => {
      await start(n);
      await runFor(WINDOW - 1);
      expect(calls()).to.deep.equal([]);
      for (const time of [1, WINDOW]) {
        await runFor(time);
        const asked = calls();
        expect([asked.length, new Set(asked).size]).to.deep.equal([f + 1, f + 1]);
        expect(asked.join()).to.match(/^(\d+ proof,?)+$/);
      }
    });
  }

  it("need no request of their own if checks of the standing have brought them", async () => {
    await start();
    for (let check = 0; check < 4; check++) {
      await runFor(2.5 * HOUR);
      await agent.checkStanding();
    }
    expect(kinds()).to.deep.equal(Array(4).fill("proof"));
    expect(agent.newsTime() - agent.now()).to.equal(WINDOW - 2.5 * HOUR);
  });

  it("do not count one member twice", async () => {
    await start();
    for (const seat of [2, 3, 4]) mesh.validator(seat).misbehaviour = "dead";
    await runFor(WINDOW);
    expect(calls()).to.include("1 time");
  });

  it("come from t members in turn, so that fewer cannot hide a change for ever", async () => {
    await start();
    for (let check = 0; check < 3; check++) await agent.checkStanding();
    expect(new Set(calls()).size).to.equal(3);
  });

  it("come from t members in turn also if another one refuses", async () => {
    await start(4, () => 0.1);
    mesh.validator(1).misbehaviour = "refuses";
    const answered: string[] = [];
    for (let check = 0; check < 6; check++) {
      await agent.checkStanding();
      answered.push(...calls().filter((call) => call !== "1 proof"));
    }
    expect([0, 1, 2, 3].map((at) => new Set(answered.slice(at, at + 3)).size)).to.deep.equal([3, 3, 3, 3]);
  });

  it("come from a distant member too, but not from one that exceeds the patience", async () => {
    let state = 1;
    await start(4, () => (state = (state * 48_271) % 0x7fff_ffff) / 0x7fff_ffff);
    const checksOfLast = async (): Promise<number> => {
      for (let check = 0; check < 12; check++) await agent.checkStanding();
      return calls().filter((call) => call === "4 proof").length;
    };
    alterProofs(4, (honest) => ((mesh.clock.milliseconds += 300), honest));
    expect(await checksOfLast()).to.be.at.least(2);
    alterProofs(4, (honest) => ((mesh.clock.milliseconds += 500), honest));
    expect(await checksOfLast()).to.equal(1);
  });

  it("count no more once a member has another seat, whose next holder replaces its announcements", async () => {
    await start();
    pass(HOUR);
    for (let check = 0; check < 2; check++) await agent.checkStanding();
    expect(agent.newsTime() - agent.now()).to.equal(WINDOW);
    const accounts = mesh.validators.map(({ account }) => account);
    for (const validator of mesh.validators) Object.assign(validator, { account: accounts.pop() });
    mesh.rotate();
    await agent.adoptBundle(mesh.bundle);
    expect(agent.newsTime() - agent.now()).to.equal(WINDOW - HOUR);
  });

  it("do not keep a device from fetching the committee list that the bundle of a recovery lacks", async () => {
    await start();
    const newsTime = agent.newsTime();
    await mesh.rekey();
    const parts = { ...decodeBundle(mesh.bundle), successions: undefined };
    mesh.bundles.push(encodeBundle(parts));
    const recovered = sha256(parts.crossCertificates.at(-1) as Uint8Array);
    await agent.adoptBundle(encodeBundle({ ...parts, committeeList: undefined }), recovered);
    expect([agent.trust?.generation, agent.trust?.committee]).to.deep.equal([2, undefined]);
    expect(agent.newsTime()).to.equal(newsTime);
    await runFor(WINDOW);
    expect(agent.trust?.committee?.generation).to.equal(2);
  });

  for (const isMember of [true, false]) {
    it(`bring a new committee with one bundle from a ${isMember ? "member" : "validator that has left"}`, async () => {
      await start();
      if (!isMember) Object.assign(mesh.validator(1), { account: new Uint8Array(20) });
      const epoch = mesh.rotate();
      let hasLeft = !isMember;
      alterProofs(1, (honest) => (hasLeft ? { ...honest, headers: { [TIME_HEADER]: NO_TIME } } : honest));
      for (const seat of [2, 3, 4]) mesh.validator(seat).misbehaviour = "dead";
      await agent.checkStanding();
      expect([agent.trust?.committee?.epoch, calls()]).to.deep.equal([epoch, ["1 proof", "1 bundle"]]);
      for (const seat of [2, 3, 4]) mesh.validator(seat).misbehaviour = undefined;
      hasLeft = false;
      await runFor(WINDOW);
      expect(kinds()).to.deep.equal(["proof", "proof"]);
    });
  }

  it("reveal new group keys within six hours, although a member goes on with the old ones", async () => {
    await start();
    const thief = await TestMesh.create(4, mesh.clock);
    pass(2 * HOUR);
    await agent.checkStanding();
    const honest = Number.parseInt(calls()[0] as string);
    pass(60);
    const rekeyed = seconds(mesh.clock);
    await mesh.rekey();
    // Each member lies if it is the next to be asked, and is then the only liar.
    let liar: number | undefined;
    for (const { seat } of mesh.validators.filter((one) => one.seat !== honest)) {
      const handle = mesh.validator(seat).handle.bind(mesh.validator(seat));
      mesh.validator(seat).handle = (call) =>
        (liar ??= seat) === seat ? thief.validator(seat).handle(call) : handle(call);
    }
    pass(3 * HOUR);
    thief.headNumber = mesh.headNumber;
    await agent.checkStanding();
    await runFor(HOUR);
    expect([liar === undefined, agent.trust?.generation]).to.deep.equal([false, 1]);
    await runFor(rekeyed + WINDOW - 1 - seconds(mesh.clock));
    expect(agent.trust?.generation).to.equal(2);
  });

  for (const error of IS_LONG_RUN ? [-45, 45] : [-45]) {
    it(`lead to a quorum if the clock drifts by ${error} s, even if a member agrees with it`, async () => {
      await start();
      ahead = mesh.validator(1).timeError = error;
      await runFor(WINDOW + 45);
      expect(agent.now()).to.be.closeTo(seconds(mesh.clock), 1);
    });
  }

  it("correct a clock that has stood still, although a member replays what it signed then", async () => {
    await start();
    const old = mesh.validator(1).handle.bind(mesh.validator(1));
    pass(WINDOW);
    const path = `${CA_PATH.drlProof}/257?alg=bls`;
    const recorded = old({ path, body: new Uint8Array(), binding: new Uint8Array(), pskIdentity: undefined });
    alterProofs(1, () => recorded);
    ahead = -5 * HOUR;
    await runFor(5 * HOUR);
    expect(agent.now()).to.be.closeTo(seconds(mesh.clock), 1);
  });

  it("never set the clock, and let a liar cause one comparison in six hours", async () => {
    await start();
    mesh.validator(1).timeError = HOUR;
    for (const seat of [2, 3, 4]) alterProofs(seat, () => ({ body: new Uint8Array() }));
    for (let hour = 0; hour < 6; hour++) {
      await agent.checkStanding();
      expect(kinds()).not.to.include("time");
      await runFor(HOUR);
    }
    expect(kinds()).to.include("time");
    expect(agent.now()).to.equal(seconds(mesh.clock));
  });

  it("are replaced by the time of a quorum if members omit them", async () => {
    await start();
    for (const validator of mesh.validators) validator.misbehaviour = "omits-news";
    await agent.checkStanding();
    expect(agent.newsTime()).to.equal(Infinity);
    await runFor(WINDOW);
    expect(kinds().sort()).to.deep.equal(["proof", "time", "time", "time"]);
  });

  it("lead to a quorum if a committee list from the future was replayed", async () => {
    await start();
    mesh.clock.milliseconds += 10_000 * DAY;
    mesh.rotate();
    mesh.clock.milliseconds -= 10_000 * DAY;
    await agent.adoptBundle(mesh.bundle);
    calls();
    await runFor(WINDOW);
    expect(kinds()).to.include("time");
  });

  it("lead to the report that the mesh is dissolved", async () => {
    await start();
    for (const validator of mesh.validators) {
      alterProofs(validator.seat, ({ body }) => ({ body, headers: { [TIME_HEADER]: NO_TIME } }));
      validator.onCall = ({ path }) => {
        if (path === CA_PATH.time) throw meshDissolved();
      };
    }
    await expectFailure(runFor(WINDOW), "mesh-dissolved");
  });
});

describe("the time with a revocation proof", () => {
  it("is signed once a second while the validator is in office, and cannot be forged", () => {
    const { bls, blsShares } = sharedKeys(4, "time header");
    const [member, other] = [...bls.verificationKeys].map(([seat, blsKey]) => ({ seat, blsKey }));
    let [signatures, isInOffice] = [0, true];
    const barePartial = (message: Uint8Array): Uint8Array => {
      signatures++;
      return checks.bls.sign(blsShares.get(1) as Uint8Array, message);
    };
    const stamp = timeStamper(externalAad, () => {
      if (isInOffice) return { signer: { barePartial } };
      throw new SwarmkeepError("it has left", { kind: "refused", code: "not-in-office", advice: "Ask another." });
    });
    const read = (value: unknown, by = member, roundTrip = 0): number | undefined =>
      verifyTimeHeader(value, { member: by ?? expect.fail(), externalAad, roundTrip }, checks.bls);
    expect([7, 7, 8].map((time) => read(stamp(time)))).to.deep.equal([7_500, 7_500, 8_500]);
    expect(signatures).to.equal(2);
    expect([read(stamp(8), other), read(stamp(8), member, 20_001)]).to.deep.equal([undefined, undefined]);
    const forNonce = answerTime(Uint8Array.of(0x58, 32, ...Array<number>(32).fill(1)), externalAad, 8, barePartial);
    const wrong = [Buffer.from(forNonce).toString("hex"), encodeTimeHeader(new Uint8Array(32), 8, barePartial)];
    for (const value of [...wrong, NO_TIME, "", "00", "0".repeat(8_000), `${stamp(8)}00`, [stamp(8)], undefined]) {
      expect(read(value)).to.equal(undefined);
    }
    isInOffice = false;
    expect(stamp(8)).to.equal(NO_TIME);
  });
});

describe("a day of `device run --no-crl`", () => {
  after(removeScratchFolders);

  it("has no request for the time, one bundle for a rotation, and checks at alternating members", async () => {
    const days = IS_LONG_RUN ? 1 : 0.5;
    const requests = await requestsOfQuietDays({ days, keepsFiles: true, random: () => 0.25 });
    const checked = requests.filter(({ kind }) => kind === "standing");
    const others = requests.filter(({ kind }) => kind !== "standing").map(({ kind }) => kind);
    expect(others).to.have.members(IS_LONG_RUN ? ["bundle", "renewal"] : ["bundle"]);
    expect(checked.length).to.be.within(6 * days, 9 * days);
    for (const [i, { time, endpoint }] of checked.entries()) {
      expect(endpoint).not.to.equal(checked[i - 1]?.endpoint);
      expect(time - (checked[i - 1]?.time ?? 0)).to.be.at.most(5 * HOUR);
      expect(time - (checked[i - 2]?.time ?? 0)).to.be.at.most(WINDOW + 60);
    }
  });
});
