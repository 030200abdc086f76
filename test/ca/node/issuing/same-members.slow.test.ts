/** A handover to the same members reads only what is new, and still finds what a member has lost. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { RemoteError } from "../../../../src/base/net/error-body.js";
import { seconds } from "../../../../src/base/runtime/clock.js";
import { CHECK_SECONDS, hasSameMembers } from "../../../../src/ca/node/issuing/same-members.js";
import { entryOfFacts } from "../../../../src/ca/node/record/certificate-log.js";
import { GroupDigests } from "../../../../src/ca/node/record/group-digests.js";
import { GROUP_DEVICES, digestsOf } from "../../../../src/ca/record/digests.js";
import { END_OF_INDEXES, type Entry, deviceOf, digits } from "../../../../src/ca/record/entries.js";
import { decodeHandoverRequest, decodeRecordPage, encodeRecordPage } from "../../../../src/ca/record/pages.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { withoutDiskSynchronisation } from "../../../savings.js";
import { NOW, RecordMesh, down, factsOf, until } from "../record/record-mesh.js";

const ALL = [1, 2, 3, 4];
const YEAR = 365 * 86_400;
const entryOf = (index: number, notBefore = NOW): Entry =>
  entryOfFacts(index, { ...factsOf(0, 0, notBefore), expires: notBefore + YEAR });
const FLEET = Array.from({ length: 6_000 }, (_, index) => entryOf(index));

/** Moves the clock without waking the members, which would exchange their certificates. */
const skip = (mesh: RecordMesh, duration: number): void => mesh.time.set(mesh.time.now() + 1_000 * duration);

/** Returns a mesh in which all members have the certificates of `FLEET`, and three the claim of device 7. */
async function agedMesh(count = 4): Promise<RecordMesh> {
  const mesh = await RecordMesh.found(count);
  for (const number of ALL) await mesh.at(number).issued.certificates.store(FLEET);
  skip(mesh, 700);
  for (const number of [1, 2, 3])
    await mesh.at(number).issued.claim({ index: 7, period: Math.floor(NOW / 3_600), k: 0 }, Uint8Array.of(1));
  return mesh;
}

/** Hands over, and returns the number of entries that each member has received from the others, by table. */
async function handOver(mesh: RecordMesh, committee = ALL, hurries = false): Promise<Record<string, number>[]> {
  const received = new Map(committee.map((one) => [mesh.at(one).account, { claims: 0, certificates: 0 }]));
  const answers = ALL.map((number) => mesh.at(number).answer);
  for (const [i, answer] of answers.entries()) {
    mesh.at(i + 1).answer = async (path, body, reader) => {
      const [request, page] = [decodeHandoverRequest(body), await answer(path, body, reader)];
      if (request.table === "claims" || request.table === "certificates")
        received.get(reader)![request.table] += decodeRecordPage(page, request.table, request).entries.length;
      return page;
    };
  }
  await mesh.rotate(committee);
  await mesh.settled(committee, hurries);
  for (const [i, answer] of answers.entries()) mesh.at(i + 1).answer = answer;
  return [...received.values()];
}

async function lose(mesh: RecordMesh, number: number, index: number): Promise<void> {
  const { store } = mesh.at(number).issued;
  for (const table of ["claims", "certificates", "recent"])
    await store.write(() =>
      store.statement(`DELETE FROM ${table} WHERE hex(substr(entry, 1, 6)) = ?`).run(digits(index, 6).toUpperCase()),
    );
}

function refuseDigests(mesh: RecordMesh): void {
  const { answer } = mesh.at(4);
  const refusal = { status: 400, kind: "usage", code: "malformed", advice: "Upgrade." } as const;
  mesh.at(4).answer = (path, body, reader) =>
    decodeHandoverRequest(body).table === "digests"
      ? Promise.reject(new RemoteError("records.table is 3", refusal))
      : answer(path, body, reader);
}

const has = (mesh: RecordMesh, number: number, entry: Entry): boolean => mesh.at(number).issued.certificates.has(entry);
const NOTHING = { claims: 0, certificates: 0 };
const isFull = ({ claims = 0, certificates = 0 }: Record<string, number> = {}): boolean =>
  claims > 0 && certificates >= 2 * FLEET.length;

describe("a handover to the same members", () => {
  withoutDiskSynchronisation();
  afterEach(removeScratchFolders);

  it("sends no claim, and only the certificates of the last minutes, in any order of seats", async () => {
    const mesh = await agedMesh();
    const newest = entryOf(9, NOW + 690);
    for (const number of [1, 2]) await mesh.at(number).issued.certificates.store([newest]);
    const received = await handOver(mesh, [4, 3, 2, 1]);
    expect(received.map(({ claims }) => claims)).to.deep.equal([0, 0, 0, 0]);
    // Each of the three others sends at most that entry and its mark 6.
    for (const { certificates } of received) expect(certificates).to.be.within(1, 6);
    expect(has(mesh, 4, newest)).to.equal(true);
    expect(mesh.at(4).issued.state).to.include({ known: "1/2/2", through: NOW + 700, begins: 0 });
  });

  it("copies the groups in which a member has lost or missed a certificate, and no others", async () => {
    const mesh = await agedMesh();
    const alone = entryOf(50_000);
    for (const number of [1, 2, 3]) await mesh.at(number).issued.certificates.store([alone]);
    for (const index of [127, 128, 5_999]) await lose(mesh, 4, index);
    const received = await handOver(mesh);
    expect(received.slice(0, 3)).to.deep.equal([NOTHING, NOTHING, NOTHING]);
    expect(received[3]?.["certificates"]).to.be.within(1, 3 * (3 * GROUP_DEVICES + 1));
    expect([...FLEET, alone].filter((entry) => !has(mesh, 4, entry))).to.deep.equal([]);
  });

  for (const [n, f] of [
    [4, 1],
    [7, 2],
  ] as const) {
    it(`copies a request that only ${f + 1} of ${n} members have, but not again at the weekly check`, async () => {
      const members = Array.from({ length: n }, (_, i) => i + 1);
      const mesh = await RecordMesh.found(n);
      await handOver(mesh, members);
      for (const number of members.slice(0, f + 1)) await mesh.at(number).issued.certificates.store([entryOf(7)]);
      skip(mesh, 700);
      await handOver(mesh, members);
      expect(members.filter((number) => !has(mesh, number, entryOf(7)))).to.deep.equal([]);
      skip(mesh, CHECK_SECONDS);
      expect(await handOver(mesh, members)).to.deep.equal(members.map(() => NOTHING));
      expect(mesh.at(n).issued.state.checked).to.equal(seconds(mesh.clock));
    });
  }

  it("restores an old certificate at the weekly check although one member refuses digests", async () => {
    const mesh = await agedMesh();
    skip(mesh, 4_000);
    await handOver(mesh);
    await lose(mesh, 1, 7);
    refuseDigests(mesh);
    skip(mesh, CHECK_SECONDS);
    await handOver(mesh, ALL, true);
    expect(has(mesh, 1, entryOf(7))).to.equal(true);
  });

  it("leaves the record usable for lists and registrars meanwhile, except at a member that has a gap", async () => {
    const mesh = await agedMesh();
    await mesh.at(1).issued.remember({ gaps: [[NOW - 100, NOW]] });
    const copying = new Set<string>();
    for (const member of ALL.map((number) => mesh.at(number))) {
      const { answer } = member;
      member.answer = (path, body, reader) => {
        if (decodeHandoverRequest(body).table !== "certificates") return answer(path, body, reader);
        copying.add(reader);
        return new Promise(() => undefined);
      };
    }
    await mesh.rotate(ALL);
    await until(() => copying.size === ALL.length);
    const stateOf = ({ isCopying, recordGaps, recordReaches } = mesh.at(2).inheritance) => [
      isCopying,
      recordGaps.length,
      recordReaches,
    ];
    expect(stateOf()).to.deep.equal([false, 0, END_OF_INDEXES]);
    expect(stateOf(mesh.at(1).inheritance)).to.deep.equal([true, 1, 0]);
  });

  it("is not one to the members before a reversion", () => {
    const [first, second] = [1n, 2n].map((ceremony) => ({ ceremony, generation: 1n, committee: ["a"] }) as never);
    const projection = { recoveries: new Set() } as never;
    expect([hasSameMembers(projection, second!, first!), hasSameMembers(projection, first!, second!)]).to.deep.equal([
      true,
      false,
    ]);
  });

  it("copies nothing for the digests that one member invents, also while another is away", async () => {
    const mesh = await agedMesh();
    const { answer } = mesh.at(4);
    const invented = digestsOf(Array.from({ length: 500 }, (_, i) => entryOf(100 * i, NOW + 1)));
    mesh.at(4).answer = async (path, body, reader) => {
      const { table, from, to } = decodeHandoverRequest(body);
      const entries = invented.filter((entry) => deviceOf(entry) >= from && deviceOf(entry) < to);
      return table === "digests"
        ? encodeRecordPage({ entries, end: to, known: null, begins: 0 })
        : answer(path, body, reader);
    };
    mesh.at(3).answer = down;
    expect((await handOver(mesh, ALL, true)).slice(0, 2)).to.deep.equal([NOTHING, NOTHING]);
  });

  it("gives a member back its older certificates and its claims once a week", async () => {
    const mesh = await agedMesh();
    const period = Math.floor((NOW + CHECK_SECONDS) / 3_600);
    for (const duration of [4_000, 4_000]) {
      skip(mesh, duration);
      await handOver(mesh);
    }
    skip(mesh, NOW + CHECK_SECONDS - 1 - seconds(mesh.clock));
    for (const number of [1, 2, 3]) await mesh.at(number).issued.claim({ index: 7, period, k: 0 }, Uint8Array.of(1));
    await lose(mesh, 1, 7);
    const state = () => [has(mesh, 1, entryOf(7)), mesh.at(1).issued.nextSerial(7, period)];
    await handOver(mesh);
    expect(state()).to.deep.equal([false, 0]);
    skip(mesh, 1);
    expect((await handOver(mesh))[0]?.["certificates"]).to.equal(3 * GROUP_DEVICES);
    expect(state()).to.deep.equal([true, 1]);
    expect(await handOver(mesh)).to.deep.equal([NOTHING, NOTHING, NOTHING, NOTHING]);
  });

  it("a handover that the operators have requested gives a cleaned member its claims back", async () => {
    const mesh = await agedMesh();
    await lose(mesh, 1, 7);
    const next = (): number => mesh.at(1).issued.nextSerial(7, Math.floor(NOW / 3_600));
    await handOver(mesh);
    expect(next()).to.equal(0);
    mesh.rotation.endedEpoch = 2n;
    await handOver(mesh);
    expect(next()).to.equal(1);
    expect(await handOver(mesh)).to.deep.equal([NOTHING, NOTHING, NOTHING, NOTHING]);
  });

  it("leaves a later new member every claim and certificate, although one member has lost them", async () => {
    const mesh = await agedMesh(5);
    await handOver(mesh);
    await lose(mesh, 1, 7);
    await handOver(mesh, [1, 3, 4, 5]);
    expect(FLEET.filter((entry) => !has(mesh, 5, entry))).to.deep.equal([]);
    expect(mesh.at(5).issued.nextSerial(7, Math.floor(NOW / 3_600))).to.equal(1);
  });

  it("copies nothing because one member poses as a version without digests", async () => {
    const mesh = await agedMesh();
    refuseDigests(mesh);
    expect((await handOver(mesh, ALL, true))[0]).to.deep.equal(NOTHING);
  });

  const FULL_COPIES: Record<string, (mesh: RecordMesh) => unknown> = {
    "a restore": async (mesh) => {
      await writeFile(join(mesh.at(1).folder, "restored.json"), JSON.stringify({ restoredAt: NOW + 500 }));
      await mesh.restart(1);
    },
    "a gap": (mesh) => mesh.at(1).issued.remember({ gaps: [[NOW - 100, NOW]] }),
    "a term without a completed handover": (mesh) => mesh.rotate(ALL, [1]).then(() => mesh.settled([2, 3, 4])),
    "another process in its seat": (mesh) => Object.defineProperty(mesh.at(1).status, "isDisputed", { value: true }),
    "a recovery": (mesh) => mesh.recoveries.add(2n),
    "new keys": (mesh) => (mesh.generation = 2n),
  };
  for (const [cause, prepare] of Object.entries(FULL_COPIES)) {
    it(`copies everything after ${cause}`, async () => {
      const mesh = await agedMesh();
      await prepare(mesh);
      expect(isFull((await handOver(mesh))[0])).to.equal(true);
    });
  }

  it("finds the marks of twins at all members, which exchange them beforehand", async () => {
    const mesh = await RecordMesh.found();
    await mesh.sign([1, 2, 3], 7);
    mesh.at(1).issued.certificates.mark(7, { ...factsOf(7, 0), way: "twin" });
    await mesh.at(1).issued.store.write(() => undefined);
    await mesh.time.advance(30_000);
    const twin = entryOfFacts(7, { ...factsOf(7, 0), way: "twin" });
    await until(() => ALL.every((number) => has(mesh, number, twin)));
  });
});

describe("a member's digests", () => {
  afterEach(removeScratchFolders);

  it("do not depend on the ranges in which readers ask for them", async () => {
    const { issued } = (await RecordMesh.found()).at(1);
    const entries = Array.from({ length: 40_000 }, (_, i) => entryOf(11 * i));
    await issued.certificates.store([...entries, entryOf(5, NOW - 1), entryOf(6, NOW + 1)]);
    const digests = new GroupDigests(issued.certificates, NOW + 1);
    for (const step of [50_001, END_OF_INDEXES]) {
      const read: Entry[] = [];
      for (let from = 0; from < 500_000;) {
        const page = digests.page({ from, to: Math.min(END_OF_INDEXES, from + step) }, NOW);
        expect(page.entries.length, "groups of one slice, even if all are cached").to.be.below(1_000);
        read.push(...page.entries);
        from = page.end;
      }
      expect(read).to.deep.equal(digestsOf(entries));
    }
  });
});
