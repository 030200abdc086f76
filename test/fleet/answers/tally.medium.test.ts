/** The counts of a large fleet, which follow the real records of four members. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { seconds } from "../../../src/base/runtime/clock.js";
import { reenrolmentNote } from "../../../src/ca/record/notes.js";
import { decodeRecordQuery } from "../../../src/ca/record/pages.js";
import { secondHolderEntry } from "../../../src/ca/record/second-holder.js";
import type { DeviceFilter } from "../../../src/fleet/answers/answers.js";
import { KeptTallies } from "../../../src/fleet/answers/kept-tallies.js";
import { RegistrarAnswers } from "../../../src/fleet/answers/registrar-answers.js";
import { ValidatorsRecord } from "../../../src/fleet/answers/validators-record.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { NOW, RULES, RecordMesh, down } from "../../ca/node/record/record-mesh.js";
import { type Signing, signAt } from "../../ca/node/record/signed.js";

const [HOUR, DAY] = [3_600, 86_400];

describe("the counts of a large fleet", () => {
  let [mesh, folder] = [] as unknown as [RecordMesh, string];
  let batches: { fleetId: bigint; base: bigint; count: bigint }[];
  let revoked: Set<number>;
  let rootEnd: number;
  /** Number of requests to the first member for all entries of more than one device. */
  let wholeReadings: number;
  let failsAt: ((query: ReturnType<typeof decodeRecordQuery>) => boolean) | undefined;
  const away = new Set<number>();

  beforeEach(async () => {
    [mesh, folder] = [await RecordMesh.found(), await scratchFolder()];
    batches = [
      { fleetId: 1n, base: 0n, count: 256n },
      { fleetId: 1n, base: 512n, count: 1_000n },
    ];
    [revoked, rootEnd, failsAt] = [new Set(), Infinity, undefined];
    away.clear();
    for (const number of [1, 2, 3, 4]) {
      const { answer } = mesh.at(number);
      mesh.at(number).answer = (path, body, reader) => {
        const query = decodeRecordQuery(body);
        if (number === 1 && query.view === "last" && query.from === 0 && query.to > 1) wholeReadings++;
        return (away.has(number) || failsAt?.(query) ? down : answer)(path, body, reader);
      };
    }
  });
  afterEach(removeScratchFolders);

  const now = (): number => seconds(mesh.clock);
  const pass = (time: number): void => mesh.time.set(mesh.time.now() + 1_000 * time);
  const sign = (signing?: Signing) => signAt(mesh, now(), signing);

  /** Each call is like a new process, unless it is given tallies. */
  function answers(tallies = new KeptTallies(folder, RULES.meshId, "command")): RegistrarAnswers {
    const ledger = {
      fleets: [{ fleetId: 1n, policy: { scopes: [] }, batches }],
      longestFromPeriod: () => 0,
      listing: (index: number) => (revoked.has(index) ? "revoked" : undefined),
      revokedAmong: (indexes: number[]) => indexes.filter((index) => revoked.has(index)),
    } as never;
    const ends = { now: now(), root: rootEnd, issuerChain: async () => undefined };
    const record = new ValidatorsRecord(ledger, () => mesh.record(), ends);
    return new RegistrarAnswers({
      now: now(),
      ledger,
      record,
      tallies,
      finder: { inventory: { batches: [] } },
    } as never);
  }

  /** Counts five minutes later, and compares the numbers with the lists of devices. @returns those that are not 0 */
  async function counted(expectedWholeReadings = 0, tallies?: KeptTallies): Promise<Record<string, number>> {
    pass(300);
    wholeReadings = 0;
    const counting = answers(tallies);
    const [fleet] = await counting.fleets();
    const counts = { ...fleet?.states, cloned: fleet?.cloned, refused: await counting.countRefused(1) };
    expect(wholeReadings, "readings of all devices").to.equal(expectedWholeReadings);
    const listing = answers();
    for (const [name, count] of Object.entries(counts)) {
      const filter = name === "cloned" || name === "refused" ? { [name]: true } : { states: [name] };
      let listed = 0;
      for await (const _ of listing.devices(filter as DeviceFilter)) listed++;
      expect(count, name).to.equal(listed);
      if (name === "never-enrolled") continue;
      for await (const _ of counting.firstDevices(filter as DeviceFilter, 50)) listed--;
      expect(listed, `${name} without a line on a page`).to.equal(0);
    }
    const ofRecord = (all: readonly string[]) =>
      [...new Set(all.filter((one) => !one.includes("this folder lacks")))].sort();
    expect(ofRecord(counting.warnings())).to.deep.equal(ofRecord(listing.warnings()));
    const found = Object.entries(counts).filter(([name, count]) => count !== 0 && name !== "never-enrolled");
    return Object.fromEntries(found) as Record<string, number>;
  }

  it("follow enrolments, renewals, time, revocations and the root's end after one reading of all devices", async () => {
    const first = await sign();
    expect(await counted(1)).to.deep.equal({ active: 1 });
    await Promise.all([sign({ index: 600 }), sign({ index: 1_511 })]);
    expect(await counted()).to.deep.equal({ active: 3 });
    pass(9 * HOUR);
    expect(await counted()).to.deep.equal({ overdue: 3 });
    await sign({ renews: first, noted: (entry) => [reenrolmentNote(entry)] });
    revoked.add(600);
    pass(3 * HOUR);
    expect(await counted()).to.deep.equal({ active: 1, expired: 1, revoked: 1 });
    rootEnd = now();
    expect(await counted()).to.deep.equal({ expired: 2, revoked: 1 });
  });

  it("find a clone whose renewals fall into different readings, also if a reading fails", async () => {
    const tallies = new KeptTallies(folder, RULES.meshId, "daemon");
    const enrolled = await sign({ index: 7 });
    await counted(1, tallies);
    const held = [];
    for (const key of [2, 3]) {
      held.push(await sign({ renews: enrolled, key }));
      await counted(0, tallies);
    }
    await sign({ renews: held[0] as never, key: 2 });
    expect(await counted(0, tallies)).to.deep.equal({ active: 1 });
    await counted(0, tallies);
    await sign({ renews: held[1] as never, key: 3 });
    failsAt = ({ view }) => view === "last";
    expect((await answers(tallies).fleets())[0]?.states.unknown).to.equal(1_256);
    failsAt = undefined;
    expect(await counted(0, tallies)).to.deep.equal({ active: 1, cloned: 1 });
    revoked.add(7);
    expect(await counted(0, tallies)).to.deep.equal({ revoked: 1 });
  });

  it("follow refusals, and a second holder that members report at different times", async () => {
    await counted(1);
    const refuse = (index: number, code: string) =>
      mesh.at(1).issued.refusals.add({ ...secondHolderEntry(index, now()), code });
    await Promise.all([refuse(1, "quota"), refuse(2, "attestation-needed"), refuse(3, "second-holder")]);
    await sign({ index: 2 });
    expect(await counted()).to.deep.equal({ active: 1, refused: 2 });
    await counted();
    await sign({ index: 1 });
    await mesh.at(2).issued.refusals.add(secondHolderEntry(3, now()));
    expect(await counted()).to.deep.equal({ active: 2, cloned: 1 });
  });

  it("read all devices at most hourly for the second holders that one member reports", async () => {
    await counted(1);
    for (let index = 0; index < 13; index++) await mesh.at(1).issued.refusals.add(secondHolderEntry(index, now()));
    expect(await counted()).to.deep.equal({ refused: 13 });
    await counted();
    pass(HOUR);
    await counted(1);
  });

  it("include the certificates of a signer that was away, and those from an outage of all", async () => {
    await counted(1);
    await sign();
    away.add(3);
    for (let i = 0; i < 3; i++) expect(await counted()).to.deep.equal({});
    away.clear();
    expect(await counted()).to.deep.equal({ active: 1 });
    await sign({ index: 1 });
    pass(HOUR);
    away.add(3).add(4);
    expect(await answers().countRefused(1)).to.equal(null);
    away.clear();
    expect(await counted()).to.deep.equal({ active: 2 });
  });

  it("read all devices again, at most hourly, when a member that was away during that reading returns", async () => {
    await sign();
    pass(HOUR / 2);
    away.add(3);
    await counted(1);
    await counted();
    away.clear();
    expect(await counted()).to.deep.equal({ active: 1 });
    pass(HOUR);
    await counted(1);
    pass(HOUR);
    await counted();
  });

  it("lead a page of a rare state to its devices, without a reading of the others", async () => {
    await Promise.all([sign({ index: 3 }), sign({ index: 1_400 })]);
    const counting = answers();
    await counting.fleets();
    const ranges: number[][] = [];
    failsAt = ({ view, from, to }) => view === "last" && ranges.push([from, to]) < 0;
    const found = [];
    for await (const { index } of counting.firstDevices({ states: ["active"] }, 5)) found.push(index);
    expect(found).to.deep.equal([3, 1_400]);
    expect([...new Set(ranges.map(String))]).to.deep.equal(["3,8", "1400,1405"]);
  });

  it("include the earlier certificates of a batch that the ledger's node shows late", async () => {
    await sign({ index: 2_048 });
    pass(HOUR);
    await counted(1);
    batches.push({ fleetId: 1n, base: 2_048n, count: 1n });
    expect(await counted()).to.deep.equal({ active: 1 });
  });

  it("find late entries in a daily reading of all devices, which commands leave to the daemon", async () => {
    await counted(1);
    pass(DAY);
    await counted();
    await signAt(mesh, NOW);
    expect(await counted(1, new KeptTallies(folder, RULES.meshId, "daemon"))).to.deep.equal({ expired: 1 });
    pass(2 * DAY);
    await counted(1);
  });

  it("read all devices if the file is damaged or of another mesh, or if many renew irregularly", async () => {
    const all = await Promise.all(Array.from({ length: 13 }, (_, index) => sign({ index })));
    await counted(1);
    const path = join(folder, "tallies", "1.gz");
    await writeFile(path, (await readFile(path)).subarray(0, -1));
    await counted(1);
    await counted(1, new KeptTallies(folder, new Uint8Array(32), "command"));
    await counted(1);
    for (const wholeReadings of [0, 1]) {
      await Promise.all(all.map((renews) => sign({ renews })));
      await counted(wholeReadings);
    }
  });
});
