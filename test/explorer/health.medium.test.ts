/** The overview's texts about members and ceremonies, and a ceremony reconstructed from its events. */
import { expect } from "chai";

import { conditionsOf } from "../../src/explorer/alerts/rules.js";
import { Database } from "../../src/explorer/database.js";
import { FundsReader, watchedAccounts } from "../../src/explorer/funds-reader.js";
import type { EventRow } from "../../src/explorer/records.js";
import { CORE_TABLES, rowNumber } from "../../src/explorer/schema.js";
import { tellStory } from "../../src/explorer/views/ceremonies/story.js";
import type { IndexStatus } from "../../src/explorer/status.js";
import { factsOf } from "../../src/explorer/views/overview/facts.js";
import { deadlinesOf, healthOf } from "../../src/explorer/views/overview/health.js";
import type { EpochLine } from "../../src/explorer/views/draws/view.js";
import type { Health, Overview } from "../../src/explorer/views/overview/view.js";
import { accountOf } from "./large-chain.js";
import { type OpenStage, Stage, type StagedEvent, StagedMesh, openStage } from "./staged.js";

const account = (i: number): string => `0x${String(i).padStart(40, "0")}`;

describe("a ceremony reconstructed from its events", () => {
  const OFFENCE = { missingDealing: "0" };
  let database: Database;
  let next: { block: number; place: number };
  before(async () => {
    database = await Database.open(":memory:");
    database.exec(CORE_TABLES);
    next = { block: 1, place: 0 };
  });
  after(() => database.close());

  /** The events of one transaction in order. */
  function mined(...events: readonly (readonly [name: string, args: object])[]): readonly EventRow[] {
    const block = next.block++;
    return events.map(([name, args], place) => {
      const contract = name === "Slashed" ? "registry" : "ceremony";
      const id = rowNumber(block, place, "event");
      const row = {
        id,
        block,
        time: block,
        place,
        hash: `0x${block}`,
        contract,
        name,
        args: JSON.stringify(args),
        isRoutine: 0,
      };
      database.run(
        "INSERT INTO events VALUES (?, ?, ?, ?, ?, ?, ?, ?, 0)",
        row.id,
        row.block,
        row.time,
        row.place,
        row.hash,
        row.contract,
        row.name,
        row.args,
      );
      return row;
    });
  }

  it("counts a slash once, for its own attempt, if one transaction ends it and begins the next", () => {
    const accounts = [account(1), account(2)];
    const of = (attempt: number, more: object = {}) => ({ ceremony: "1", attempt: String(attempt), ...more });
    const slashed = { account: account(2), offence: OFFENCE.missingDealing, amount: "50", stake: "950" };
    const rows = [
      ...mined(
        ["CeremonyStarted", { ceremony: "1", kind: "0", seats: "2", threshold: "2" }],
        ["Invited", of(1, { accounts })],
      ),
      ...mined(["Accepted", of(1, { account: account(1) })], ["Accepted", of(1, { account: account(2) })]),
      ...mined(["Seated", of(1, { accounts, deadline: "9" })]),
      ...mined(["Dealt", of(1, { dealer: "1" })]),
      ...mined(["Slashed", slashed], ["AttemptFailed", of(1)], ["Invited", of(2, { accounts })]),
      ...mined(["Accepted", of(2, { account: account(2) })]),
    ].filter(({ contract }) => contract === "ceremony");
    const story = tellStory(database, rows);
    const told = story?.attempts.map(({ failures }) =>
      failures.map(({ account: who, seat, words, cost }) => [who, seat, words, cost]),
    );
    expect(told).to.deep.equal([[[account(2), 2, "did not deal in time", "50"]], []]);
  });

  it("identifies a receiver that did not acknowledge its shares", () => {
    const accounts = [account(1), account(2), account(3)];
    const of = (more: object = {}) => ({ ceremony: "2", attempt: "1", ...more });
    const rows = [
      ...mined(["CeremonyStarted", { ceremony: "2", kind: "0", seats: "3", threshold: "2" }]),
      ...mined(["Invited", of({ accounts })], ["Seated", of({ accounts })]),
      ...mined(...["1", "2", "3"].map((dealer) => ["Dealt", of({ dealer })] as const), ["Dealings", of()]),
      ...mined(["Acknowledged", of({ receiver: "1" })], ["ComplaintUpheld", of({ receiver: "2", dealer: "3" })]),
      ...mined(["Closed", of({ counted: "6" })]),
    ];
    const [attempt] = tellStory(database, rows)?.attempts ?? [];
    expect(attempt?.failures.map(({ seat, words }) => [seat, words])).to.deep.equal([
      [3, "dealt an invalid share to seat 2"],
      [3, "did not confirm its shares in time"],
    ]);
    // It acknowledged an outcome that includes the invalid dealing.
    expect(attempt?.participants[0]?.acknowledged).to.equal(undefined);
  });
});

describe("the health of a mesh", () => {
  const T = 1_700_000_000;
  let opened: OpenStage | undefined;
  afterEach(() => {
    opened?.close();
    opened = undefined;
  });

  async function judged(mesh: StagedMesh, now: number, status: Partial<IndexStatus> = {}): Promise<Health> {
    opened ??= await openStage(mesh);
    opened.set({ now, status });
    const facts = factsOf(opened.context);
    const health = healthOf(facts);
    // In every state, an overdue step is never shown together with a good status.
    if (deadlinesOf(facts).some(({ isOverdue }) => isOverdue)) expect(health.level).to.be.oneOf(["bad", "warning"]);
    return health;
  }

  const level = ({ findings }: Health, title: string): string | undefined =>
    findings.find((one) => one.title === title)?.level;
  /** What is said of the handover. */
  const detailAt = async (mesh: StagedMesh, now: number): Promise<string | undefined> =>
    (await judged(mesh, now)).findings.find(({ title }) => title === "Handover")?.detail;
  /** The committee took office at T + 20. */
  const founded = (): StagedMesh =>
    new StagedMesh()
      .found(T)
      .handOver(T + 10)
      .certify(T + 21);

  it("is good if the swarm signs and every member performed its duties", async () => {
    const health = await judged(founded().heads(T + 30, T + 200), T + 205);
    expect(health).to.include({ level: "good", title: "The ledger shows no problem", spare: 2 });
    expect(health).not.to.have.property("problem");
    expect(health.words).to.equal("Validators not asked: last signature 3 s ago.");
  });

  it("detects an unavailable member by the heads that others posted in its turn, and that the swarm signs", async () => {
    const health = await judged(founded().heads(T + 30, T + 250, [1, 2, 4, 5, 7]), T + 255);
    expect(health).to.include({ level: "warning", problem: "Members", spare: 0 });
    expect(health.words).to.match(
      /^Validators not asked: last signature 3 s ago. Seats 3 and 6 missed their last duties/,
    );
    expect(health.words).to.contain("if they are down, no other may fail");
    const silent = health.seats.filter((seat) => seat.silent !== undefined).map(({ seat }) => seat);
    expect(silent).to.deep.equal([3, 6]);
    expect(health.findings.map(({ title }) => title)).not.to.include("Committee");
  });

  it("does not count a head that a member posted itself as one that it missed", async () => {
    const others = [1, 2, 4, 5, 6, 7];
    // A turn of each member, in which seat 3 is late once.
    const mesh = founded()
      .heads(T + 30, T + 200)
      .heads(T + 210, T + 270, others);
    const health = await judged(mesh, T + 275);
    expect(health.seats.filter(({ silent }) => silent !== undefined)).to.deep.equal([]);
    expect(health.level).to.equal("good");
  });

  it("does not report that signatures are impossible while the swarm signs, whatever members missed", async () => {
    const mesh = founded()
      .heads(T + 30, T + 320)
      .draw(T + 325);
    const attempt = mesh.startCeremony(T + 330, mesh.members);
    for (const seat of [1, 2, 3]) mesh.accept(T + 332, accountOf(seat), attempt.ceremony, 1);
    mesh.failAccept(T + 340, attempt.ceremony, 1).revoke(T + 341, [3]);
    const missed = await judged(mesh, T + 342);
    expect(missed.words).to.match(/^Too few members are known to be up and eligible: last signature 1 s ago/);
    expect(missed).to.include({ level: "warning", title: "The mesh needs attention" });
    expect(missed.seats.filter(({ silent }) => silent !== undefined)).to.have.length(4);
    // A member that was late and posts again is available.
    mesh.heads(T + 350, T + 400);
    await opened?.index();
    const later = await judged(mesh, T + 405);
    expect(later.seats.filter(({ silent }) => silent !== undefined).length).to.be.below(3);
  });

  it("shows how long a handover has been delayed, and the late members", async () => {
    const mesh = founded()
      .heads(T + 30, T + 320)
      .draw(T + 325);
    const { ceremony } = mesh.startCeremony(T + 330, mesh.members);
    for (const seat of [1, 2, 3, 5, 7]) mesh.accept(T + 332, accountOf(seat), ceremony, 1);
    mesh.failAccept(T + 340, ceremony, 1).heads(T + 350, T + 860);
    const early = await judged(mesh, T + 345);
    expect(early.findings.find(({ title }) => title === "Handover")?.detail).to.equal(
      "The handover to epoch 2 is delayed: seats 4 and 6 did not accept in time; attempt 2, phase accept, 11 s left. The committee of epoch 1 stays in office until then.",
    );
    const health = await judged(mesh, T + 865);
    expect(health).to.include({ level: "warning", problem: "Handover" });
    expect(health.words).to.match(
      /^Validators not asked: last signature 3 s ago. The handover to epoch 2 has been stuck for 9 min: seats 4 and 6 did not accept in time; /,
    );
  });

  it("does not call a handover stuck that keeps its deadlines, however long it takes", async () => {
    const mesh = founded()
      .heads(T + 30, T + 600)
      .draw(T + 605);
    mesh.startCeremony(T + 760, mesh.members);
    expect(await detailAt(mesh, T + 766)).to.contain("is under way: attempt 1, phase accept, 2 s left");
    expect(await detailAt(mesh, T + 799)).to.contain("has been stuck for 8 min");
  });

  it("names the step that a handover waits for", async () => {
    const mesh = founded().heads(T + 30, T + 330);
    const step = (now: number): Promise<string | undefined> => detailAt(mesh, now);
    expect(await step(T + 319)).to.equal(undefined);
    expect(await step(T + 325)).to.contain("is due: the weights for its draw have not been locked");
    mesh.draw(T + 333);
    await opened?.index();
    expect(await step(T + 336)).to.contain("its key ceremony has not started");
  });

  it("is bad if required signatures are missing", async () => {
    const health = await judged(
      founded()
        .heads(T + 30, T + 100)
        .at(T + 200),
      T + 201,
    );
    expect(health).to.include({ level: "bad", problem: "Signatures" });
    expect(health.words).to.match(
      /^No signature on the ledger for 99 s, although one is due every 10 s: fewer than 5 of 7/,
    );
  });

  it("does not say how many more members may fail while signatures are missing", async () => {
    const mesh = founded()
      .heads(T + 30, T + 250, [1, 2, 4, 5, 6, 7])
      .at(T + 350);
    const health = await judged(mesh, T + 351);
    expect(health).to.include({ level: "bad", problem: "Signatures", spare: -1 });
    expect(health.words).to.match(
      /Seat 3 did not post .* heads for which it was first, .*: at least 2 more cannot sign or post\.$/,
    );
    expect(health.findings.map(({ detail }) => detail).join(" ")).not.to.contain("may fail");
    const endpointOf = (seat: number): string => health.seats[seat - 1]?.endpoint ?? "";
    expect(health.remedy, "the one that is away longest comes first").to.contain(`validators at ${endpointOf(3)},`);
  });

  it("no longer says that signing works when the newest head has expired", async () => {
    const mesh = founded()
      .heads(T + 30, T + 100)
      .at(T + 139);
    const before = await judged(mesh, T + 139);
    expect(before.words).to.equal("Validators not asked: last signature 37 s ago.");
    const after = await judged(mesh, T + 141);
    expect(after).to.include({ level: "bad", problem: "Signatures" });
    expect(after.words)
      .to.match(/^No signature on the ledger for 39 s/)
      .and.to.contain("no certificates, revocations");
  });

  it("identifies members that are down while the swarm cannot sign, by their missing reports", async () => {
    const mesh = founded().heads(T + 30, T + 270);
    const round = { epoch: 1, commitDeadline: T + 300, revealDeadline: T + 310 };
    const report = (time: number, seat: number): StagedMesh =>
      mesh.at(time, {
        from: accountOf(seat),
        contract: "measurement",
        method: "commitReport",
        events: [["measurement", "ReportCommitted", { epoch: 1, seat }]],
      });
    mesh.advance(T + 280, ["measurement", "RoundOpened", round]);
    for (const seat of [1, 2, 5, 7]) report(T + 290, seat);
    const health = await judged(mesh.at(T + 330), T + 330);
    expect(health).to.include({ level: "bad", problem: "Signatures" });
    expect(health.words).to.contain("Seats 3, 4 and 6 missed their last duties").and.to.contain("cannot sign");
    const silent = health.seats.filter((seat) => seat.silent !== undefined);
    expect(silent.map(({ seat, silent: reason }) => [seat, reason])).to.deep.equal(
      [3, 4, 6].map((seat) => [seat, "did not report on epoch 1"]),
    );
    expect(health.remedy).to.equal(
      "Check whether the validators at v3.example:8443, v4.example:8443 and v6.example:8443 can run, reach the chain and pay for transactions.",
    );
  });

  it("names the validators that left seats empty, and what to do", async () => {
    const mesh = founded()
      .heads(T + 30, T + 320)
      .draw(T + 325);
    mesh.handOverTo(T + 330, [1, 2, 4, 5, 7]).heads(T + 360, T + 370);
    const health = await judged(mesh, T + 375);
    expect(health).to.include({ level: "warning", problem: "Committee", spare: 0 });
    expect(health.words).to.equal(
      "Validators not asked: last signature 3 s ago. Seats 6 and 7 are empty until the next handover, since 0x000000…0003 and 0x000000…0006 did not accept in time: no other may fail.",
    );
    expect(health.remedy).to.contain("the validators at v3.example:8443 and v6.example:8443 can run");
    const counts = await opened?.answer<{ office: number }>("/validator-counts");
    expect(counts?.office).to.equal(5);
    // A validator that is back needs no attention: it can take a seat in the next handover.
    mesh.at(T + 380, { from: accountOf(3), contract: "registry", method: "update" });
    await opened?.index();
    expect((await judged(mesh, T + 381)).remedy).to.contain("the validator at v6.example:8443 can run");
  });

  /** In the second epoch, whose seat 7 is empty. */
  const withEmptySeat = (): StagedMesh =>
    founded()
      .heads(T + 30, T + 320)
      .draw(T + 325)
      .handOverTo(T + 330, [1, 2, 3, 4, 5, 6]);

  it("says once how many more may fail if one seat is empty and another one is silent", async () => {
    const health = await judged(withEmptySeat().heads(T + 360, T + 560, [1, 2, 4, 5, 6]), T + 565);
    expect(health).to.include({ spare: 0, brief: "Seat 7 empty, seat 3 silent" });
    expect(health.words).to.match(
      /did not accept in time\. Seat 3 did not post .*: if it is down, no other may fail\.$/,
    );
    expect(health.findings.flatMap(({ detail }) => detail.match(/may fail/g) ?? [])).to.have.length(1);
    expect(health.remedy).to.contain("the validators at v3.example:8443 and v7.example:8443 can run");
  });

  it("does not say that more may fail beside an empty seat while signatures are missing", async () => {
    const health = await judged(
      withEmptySeat()
        .heads(T + 360, T + 370)
        .at(T + 470),
      T + 471,
    );
    expect(health.brief).to.equal("No signature for 99 s, seat 7 empty");
    expect(health.findings.map(({ detail }) => detail).join(" ")).not.to.contain("may fail");
  });

  it("does not hide a stuck handover behind an empty seat", async () => {
    const health = await judged(withEmptySeat().heads(T + 360, T + 1_190, [1, 2, 3, 4, 5, 6]), T + 1_195);
    expect(health.brief).to.equal("Seat 7 empty, handover stuck for 9 min");
    expect(health.words).to.contain("1 more may fail. The handover to epoch 3 has been stuck for 9 min");
  });

  it("shows a validator as silent after it lost its seat, until it is back", async () => {
    const mesh = founded()
      .heads(T + 30, T + 320)
      .draw(T + 325);
    const { ceremony } = mesh.startCeremony(T + 326, mesh.members);
    const others = mesh.members.slice(0, 6);
    for (const one of others) mesh.accept(T + 327, one, ceremony, 1);
    mesh.failAccept(T + 329, ceremony, 1).handOver(T + 330, others);
    const health = await judged(mesh, T + 342);
    const silent = "did not deal in time (ceremony 3, attempt 1)";
    expect(health.silentCandidates).to.deep.equal([{ account: accountOf(7), endpoint: "v7.example:8443", silent }]);
    expect(health.findings.find(({ title }) => title === "Not in office")).to.include({
      level: "note",
      detail: `0x000000…0007 ${silent}, and may be down.`,
    });
    mesh.at(T + 343, { from: accountOf(7), contract: "registry", method: "update" });
    await opened?.index();
    expect((await judged(mesh, T + 344)).silentCandidates).to.deep.equal([]);
  });

  it("says why an attempt failed in which every member performed its duties", async () => {
    const mesh = founded()
      .heads(T + 30, T + 320)
      .draw(T + 325);
    const { members: accounts } = mesh;
    const attempt = mesh.startCeremony(T + 330, accounts);
    const byAll = (name: string, key: string): StagedEvent[] =>
      accounts.map((_, i) => ["ceremony", name, { ...attempt, [key]: i + 1 }]);
    mesh
      .advance(T + 332, ["ceremony", "Seated", { ...attempt, accounts }], ...byAll("Dealt", "dealer"))
      .advance(T + 334, ["ceremony", "Dealings", attempt], ...byAll("Acknowledged", "receiver"))
      .advance(T + 336, ["ceremony", "Closed", { ...attempt, counted: 0b111110 }])
      .failAccept(T + 345, attempt.ceremony, 1);
    expect(await detailAt(mesh, T + 346)).to.contain(
      "is delayed: in attempt 1, enough members acknowledged their shares, but none put the committee into office in time; attempt 2",
    );
  });

  it("tells when the next rotation begins, and how long the last one took", async () => {
    const mesh = founded()
      .heads(T + 30, T + 320)
      .draw(T + 325);
    mesh.handOver(T + 330);
    opened = await openStage(mesh);
    opened.set({ now: T + 345 });
    const { office, deadlines } = await opened.answer<Overview>("/overview");
    // The first term ended at T + 320, but the rotation began only with the lock of the weights.
    expect(office).to.include({ epoch: 2, until: T + 640, handoverSeconds: 15 });
    expect(deadlines.at(-1)).to.include({ title: "rotation: epoch 2 ends, and the next committee is drawn" });
    const epochs = await opened.answer<{ items: EpochLine[] }>("/epochs");
    expect(epochs.items.map(({ handoverSeconds }) => handoverSeconds)).to.deep.equal([15, undefined]);
  });

  it("derives from the ledger how many heads are posted", async () => {
    const mesh = founded();
    for (let time = T + 60; time <= T + 300; time += 60) mesh.heads(time, time);
    const health = await judged(mesh.at(T + 350), T + 351);
    expect(level(health, "Signatures")).to.equal("good");
    expect(level(health, "Revocation list")).to.equal("note");
    expect(level(await judged(mesh, T + 500), "Revocation list")).to.equal("bad");
  });

  it("expects heads on a public chain as rarely as new validators post them", async () => {
    const mesh = founded().heads(T + 30, T + 30);
    const every = async (chainId: string): Promise<number> => {
      await judged(mesh, T + 31, { chainId });
      return factsOf((opened as OpenStage).context).postedEvery;
    };
    expect([await every("31337"), await every("777")]).to.deep.equal([10, 20]);
  });

  it("warns of an account that is running empty, with its days, also in an alert", async () => {
    await judged(founded().heads(T + 30, T + 200), T + 205);
    const balances = new Map([1, 2, 3].map((seat) => [accountOf(seat), seat === 3 ? 10n ** 18n : 10n ** 21n]));
    const node = {
      send: async (_: string, [account]: readonly unknown[] = []) =>
        balances.get(String(account)) ?? (account ? 10n ** 21n : 10n ** 9n),
    };
    const { context, database } = opened as OpenStage;
    const funds = new FundsReader(node, () => watchedAccounts(database));
    await funds.read();
    const health = healthOf(factsOf({ ...context, funds }));
    expect(health).to.include({ level: "warning", problem: "Funds" });
    expect(health.words).to.match(/Seat 3 has 1 ETH, which lasts about 1\.\d days at 0\.\d+ ETH a day\.$/);
    const observed = { now: T + 205, status: context.status(), context: { ...context, funds } };
    const alerts = conditionsOf(observed, new Map([["funds-low", {}]])).get("funds-low");
    expect(alerts?.map(({ validator }) => validator)).to.deep.equal([accountOf(3)]);
  });

  it("keeps the last known state while the node is unavailable, and announces the next attempt", async () => {
    const problem = { message: "the node does not answer", advice: "Start it." };
    const mesh = founded().heads(T + 30, T + 200);
    const health = await judged(mesh, T + 90_000, { phase: "rpc-gone", problem });
    expect(health).to.include({ title: "The state of the mesh is unknown", problem: "Ledger", asOf: mesh.time });
    expect(health.words).to.equal("Validators not asked: last signature 0 s ago.");
    expect(health.next).to.contain("asks the node again every second").and.to.contain("at most 40 s more");
    expect(health.findings.filter((one) => one.level !== "good").map(({ title }) => title)).to.deep.equal(["Ledger"]);
  });

  it("names a stopped ledger as the cause, not the swarm", async () => {
    const health = await judged(founded().heads(T + 30, T + 200), T + 500);
    expect(level(health, "Signatures")).to.equal("good");
    expect(health.words).to.match(
      /^No new block for 5 min: the ledger is at a standstill, and nothing can be posted. The newest head/,
    );
    expect(level(health, "Ledger")).to.equal("warning");
  });

  it("reports the founding before there are keys, and a problem if it takes too long", async () => {
    const mesh = new StagedMesh().found(T);
    mesh.startCeremony(T + 10, mesh.members);
    const health = await judged(mesh, T + 12);
    expect(health).to.include({ level: "note", title: "The mesh is being set up" });
    expect(health.words).to.equal("Key generation (ceremony 1): attempt 1, phase accept, 6 s left.");
    expect((await judged(mesh.at(T + 5_000), T + 5_000)).level).to.equal("bad");
    opened?.close();
    opened = undefined;
    expect(await judged(new Stage().at(T) as StagedMesh, T + 1)).to.include({ title: "The mesh has not started" });
  });
});
