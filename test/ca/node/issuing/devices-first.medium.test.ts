/** A handover while devices ask. Time passes only while a member waits, so each delay is exact. */
import { expect } from "chai";

import { ownTurn } from "../../../../src/base/runtime/pace.js";
import { MEMBER_SERIALS } from "../../../../src/ca/node/issuing/issued-store.js";
import { entryOfFacts } from "../../../../src/ca/node/record/certificate-log.js";
import {
  END_OF_INDEXES,
  ENTRY_BYTES,
  type Entry,
  certificateEntry,
  claimEntry,
  deviceOf,
  digits,
} from "../../../../src/ca/record/entries.js";
import { GRACE_MILLISECONDS } from "../../../../src/ca/record/merging.js";
import {
  type HandoverRequest,
  MAXIMUM_NAMED,
  PAGE_BYTES,
  type WantedDevices,
  decodeHandoverRequest,
  encodeHandoverRequest,
} from "../../../../src/ca/record/pages.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { NOW, PERIOD, PERIOD_SECONDS, RecordMesh, factsOf, until } from "../record/record-mesh.js";

/** Enough for three pages. */
const CLAIMS = Array.from({ length: 5_500 }, (_, index) =>
  claimEntry({ index, period: PERIOD, k: 0, digest: new Uint8Array(32) }),
);
const silent = (): Promise<never> => new Promise(() => undefined);

describe("a handover while devices ask", () => {
  let mesh: RecordMesh, waited: number;

  beforeEach(async () => {
    [mesh, waited] = [await RecordMesh.found(5), 0];
    const sleep = async (milliseconds: number, signal?: AbortSignal): Promise<void> => {
      if (milliseconds > 1_000) return mesh.time.sleep(milliseconds, signal);
      waited += milliseconds;
      // Retries to a member that has stopped would otherwise block the event loop.
      await ownTurn();
    };
    mesh.certificateMilliseconds = 2_000;
    Object.assign(mesh.clock, { sleep });
  });
  afterEach(removeScratchFolders);

  /** Has member 5 copy all claims, and returns the milliseconds that it had waited when it requested each page. */
  async function copyTimes(onPage: (page: number) => void = () => undefined): Promise<number[]> {
    for (const number of [1, 2]) await mesh.at(number).issued.inherit(CLAIMS);
    const [{ answer }, times] = [mesh.at(1), [] as number[]];
    mesh.at(1).answer = (path, body, reader) => {
      const { table, to } = decodeHandoverRequest(body);
      if (table === "claims" && to === END_OF_INDEXES) onPage(times.push(waited));
      return answer(path, body, reader);
    };
    await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
    await mesh.settled([5]);
    expect(mesh.at(5).issued.after("", 10_000, 0)).to.deep.equal(CLAIMS);
    return times;
  }

  it("waits by as much as certificates take longer than 250 ms", async () => {
    const durations = [250, 600];
    expect(await copyTimes(() => (mesh.certificateMilliseconds = durations.shift() ?? 0))).to.deep.equal([0, 0, 350]);
  });

  it("requests a page every second under a flood, and tables of one page without waiting", async () => {
    expect(await copyTimes()).to.deep.equal([0, 1_000, 2_000]);
    expect(waited).to.equal(2_000);
  });

  for (const [what, epochSeconds, seconds] of [
    ["certificate period", 0, PERIOD_SECONDS / 4],
    ["shorter epoch", 400, 100],
  ] as const) {
    it(`stops waiting after a quarter of the ${what}`, async () => {
      mesh.parameters.epochSeconds = BigInt(epochSeconds);
      const steps = [seconds - 1, 1];
      const times = await copyTimes(() => mesh.time.set(mesh.time.now() + 1000 * (steps.shift() ?? 0)));
      expect(times).to.deep.equal([0, 1_000, 1_000]);
    });
  }

  it("does not wait after a change of the group keys", async () => {
    mesh.generation = 2n;
    expect(await copyTimes()).to.deep.equal([0, 0, 0]);
  });

  it("does not wait at the next rotation either, while certificates of the previous keys can be renewed", async () => {
    mesh.successions.set((mesh.generation = 2n), { since: BigInt(NOW) });
    await mesh.rotate([1, 2, 3, 4]);
    await mesh.settled([1, 2, 3, 4]);
    waited = 0;
    expect(await copyTimes()).to.deep.equal([0, 0, 0]);
  });

  for (const [when, milliseconds, phases] of [
    ["only when those have not advanced for a phase", 2_000, 2],
    ["after one phase in which no page gave way", 0, 1],
  ] as const) {
    it(`copies certificates beside the claims ${when}`, async () => {
      [mesh.certificateMilliseconds, mesh.parameters.phaseSeconds] = [milliseconds, 10n];
      const asked: HandoverRequest[] = [];
      for (const member of [1, 2, 3, 4].map((number) => mesh.at(number))) {
        await member.issued.inherit(CLAIMS);
        const { answer } = member;
        member.answer = (path, body, reader) => {
          const request = decodeHandoverRequest(body);
          if (reader === mesh.at(5).account) asked.push(request);
          return request.from > 0 ? silent() : answer(path, body, reader);
        };
      }
      await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
      await until(() => asked.some(({ from }) => from > 0));
      const isCopying = (): boolean => asked.some(({ table }) => table === "certificates");
      for (let phase = 0; phase < phases; phase++) {
        await ownTurn();
        expect(isCopying()).to.equal(false);
        await mesh.time.advance(1000 * Number(mesh.parameters.phaseSeconds));
      }
      await until(isCopying);
    });
  }

  it("delays only the further pages of a whole table that a flooded member serves, by far less than the grace", async () => {
    for (const number of [2, 3, 4]) mesh.at(number).answer = silent;
    await mesh.rotate([5, 1, 2, 3], [2, 3, 5]);
    const delayOf = async (from: number, to: number, only?: number[]): Promise<number> => {
      const [before, request] = [waited, { ceremony: 2, table: "claims", since: 0, from, to, only } as const];
      await mesh.at(1).inheritance.serveRange(encodeHandoverRequest(request), mesh.at(5).account);
      return waited - before;
    };
    expect(await delayOf(7, END_OF_INDEXES))
      .to.equal(1_000)
      .and.be.at.most(GRACE_MILLISECONDS / 4);
    const others = [await delayOf(0, END_OF_INDEXES), await delayOf(7, 8), await delayOf(7, MEMBER_SERIALS)];
    expect(others).to.deep.equal([0, 0, 0]);
    expect(await delayOf(7, END_OF_INDEXES, [7, END_OF_INDEXES - 1])).to.equal(0);
  });
});

describe("a page of a day's certificates", () => {
  afterEach(removeScratchFolders);

  it("is full although the table holds a week, since each page waits", async () => {
    const { certificates } = (await RecordMesh.found(4)).at(1).issued;
    const [day, since] = [86_400, NOW - 86_400];
    const common = { serial: digits(0, 16), key: digits(0, 32), way: "own" } as const;
    const week = (index: number): Entry[] =>
      [6, 5, 4, 3, 2, 1, 0].map((age) =>
        certificateEntry({ ...common, index, notBefore: since - age * day, expires: NOW }),
      );
    await certificates.store(Array.from({ length: 2_100 }, (_, index) => week(index)).flat());
    await certificates.forgetRecent(NOW, async () => undefined);
    const { entries, end } = certificates.page({ from: 0, to: END_OF_INDEXES }, since);
    const full = Math.floor(PAGE_BYTES / ENTRY_BYTES.certificates);
    expect([entries.length, end]).to.deep.equal([full, full]);
  });
});

describe("a request that names devices", () => {
  afterEach(removeScratchFolders);

  it("gets only their entries, in pages", async () => {
    const mesh = await RecordMesh.found(5);
    const many = Array.from({ length: 2_100 }, (_, k) => entryOfFacts(8, factsOf(8, k)));
    const entries = [...[2, 3, 4, 9].map((index) => entryOfFacts(index, factsOf(index, 0))), ...many];
    for (const number of [1, 2]) await mesh.at(number).issued.certificates.store(entries);
    mesh.at(3).answer = mesh.at(4).answer = silent;
    await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
    const { inheritance } = mesh.at(5);
    await until(() => inheritance.previousRecords !== undefined);
    const read = async (seat: number, range: WantedDevices): Promise<unknown> => {
      const page = await inheritance.previousRecords?.sources[seat - 1]?.read(range, new AbortController().signal);
      return [[...new Set(page?.entries.map(deviceOf))], page?.entries.length, page?.end];
    };
    expect(await read(1, { from: 2, to: 10, only: [2, 4, 5, 8, 9] })).to.deep.equal([[2, 4], 2, 8]);
    expect(await read(1, { from: 8, to: 10, only: [8, 9] })).to.deep.equal([[8], 2_100, 9]);
    expect(await read(1, { from: 9, to: 10, only: [9] })).to.deep.equal([[9], 1, 10]);
  });

  it("waits for its turn of the event loop, unless it is for the claims of a few", async () => {
    const mesh = await RecordMesh.found(5);
    await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
    const isAnsweredAtOnce = async (count: number): Promise<boolean> => {
      const only = Array.from({ length: count }, (_, index) => index);
      const body = encodeHandoverRequest({ ceremony: 2, table: "claims", since: 0, from: 0, to: count, only });
      let isFirst = true;
      void ownTurn().then(() => (isFirst = false));
      await mesh.at(1).inheritance.serveRange(body, mesh.at(5).account);
      return isFirst;
    };
    expect([await isAnsweredAtOnce(16), await isAnsweredAtOnce(17)]).to.deep.equal([true, false]);
  });

  it("is refused unless it has 1 to 256 of its range's devices, ascending", async () => {
    const from = 2 ** 40;
    const request: HandoverRequest = { ceremony: 2, table: "certificates", since: 0, from, to: from + 300 };
    const decoded = (offsets: readonly number[]): HandoverRequest =>
      decodeHandoverRequest(encodeHandoverRequest({ ...request, only: offsets.map((offset) => from + offset) }));
    const most = Array.from({ length: MAXIMUM_NAMED }, (_, i) => i);
    expect(decoded(most).only).to.have.length(256);
    for (const wrong of [[], [-1], [300], [1, 1], [2, 1], [...most, 299]])
      expect(await codeOf(() => decoded(wrong)), String(wrong)).to.equal("malformed");
  });
});
