/**
 * Every acknowledged record of every kind stays in force while all members are replaced. A seed draws the committees,
 * the members that acknowledge, lie, lag and are restored, and the lost messages. `SWARMKEEP_RECORD_SEEDS=200` runs more.
 */
import { join } from "node:path";

import { expect } from "chai";

import { quorumOf } from "../../../../src/base/statements/quorum.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import * as messages from "../../../../src/ca/core/replication.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { type StoringMember, keyWorld } from "../../../fleet/channel-keys/key-world.js";
import { drawsOf } from "./draws.js";
import { KIND_NAMES, type TestRecord, acknowledged, missing } from "./record-kinds.js";
import { type Call, RecordMesh, accountOf, away } from "./record-mesh.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import { withoutDiskSynchronisation } from "../../../savings.js";

const COUNT = process.env["SWARMKEEP_RECORD_SEEDS"] ?? (IS_LONG_RUN ? 4 : undefined);
/** The short form has one seed for each size of committee. */
const SEEDS = COUNT === undefined ? [1, 4] : Array.from({ length: Number(COUNT) }, (_, i) => i + 1);
const ROTATIONS = 3;
const LOST = 0.2;

/** Ways in which a member answers after it has acknowledged every record. None of them gives a record away. */
const LIES: readonly ((call: Call) => Promise<Uint8Array>)[] = [
  () => Promise.reject(away()),
  async () => messages.encodeRecordSummary({ term: 99, readyTerm: 99, isRestored: false, kinds: [] }),
  async function forges({ path, answer }) {
    const honest = await answer();
    if (path === CA_PATH.replicationSummary) return honest;
    if (path === CA_PATH.replicationChanges) {
      const page = messages.decodeRecordChanges(honest);
      return messages.encodeRecordChanges({
        ...page,
        entries: page.entries.map(({ id }) => ({ id, precedence: [2 ** 53 - 1, 0] })),
      });
    }
    if (path === CA_PATH.replicationListing) {
      return messages.encodeRecordListing(
        messages.decodeRecordListing(honest).map(({ id }) => ({ id, precedence: [2 ** 53 - 1, 0] })),
      );
    }
    return messages.encodeFetchedRecords(
      messages.decodeFetchedRecords(honest).map((one) => one && one.with(6, (one[6] ?? 0) ^ 1)),
    );
  },
];

async function campaign(mesh: RecordMesh, seed: number): Promise<void> {
  const { draw, pick } = drawsOf(seed);
  const { n, f, t } = quorumOf(mesh.committee.length);
  const liars = new Map<number, (typeof LIES)[number]>();
  const honestOf = (members: readonly number[]) => members.filter((number) => !liars.has(number));
  const corrupt = (members: readonly number[], count: number) => {
    for (const number of pick(members, count)) liars.set(number, pick(LIES, 1)[0] as (typeof LIES)[number]);
  };
  corrupt(mesh.committee, f);
  mesh.network = (call) =>
    draw(`${call.from} ${call.to}`) < LOST ? Promise.reject(away()) : (liars.get(call.to)?.(call) ?? call.answer());

  // Members cannot copy channel keys, so the registrar's daemon delivers them over the same network.
  const keys = await keyWorld();
  const keyMember = (number: number) => keys.member(accountOf(number), { folder: join(mesh.pathOf(number), "psk") });
  async function deliverKeys(): Promise<void> {
    const lossy = async (number: number): Promise<StoringMember> => {
      const member = await keyMember(number);
      const isLost = () => liars.has(number) || draw(`registrar ${number}`) < LOST;
      return { ...member, request: (request) => (isLost() ? Promise.reject(away()) : member.request(request)) };
    };
    const members = await Promise.all(mesh.committee.map(lossy));
    const honest = members.filter(({ account }) => !liars.has(Number(account)));
    for (let rounds = 0; (await Promise.all(honest.map(keys.refusedBy))).some(Boolean); rounds++) {
      expect(rounds, "rounds of the registrar's daemon").to.be.below(20);
      await keys.round(members);
    }
  }

  const records: TestRecord[] = [];
  const restoredIn = 1 + Math.floor(draw() * ROTATIONS);
  let highest = n;
  for (let round = 1; round <= ROTATIONS; round++) {
    const old = mesh.committee;
    const [restored] = round === restoredIn ? pick(honestOf(old), 1) : [];
    if (restored !== undefined) await mesh.backUp(restored);
    await keys.addBatch({ count: 1 });
    await deliverKeys();
    // The smallest quorum, with all dishonest members in it.
    const quorum = () => [...old.filter((number) => liars.has(number)), ...pick(honestOf(old), t - f)];
    const late = pick(KIND_NAMES, 3);
    for (const kind of KIND_NAMES)
      if (!late.includes(kind)) records.push(await acknowledged(mesh, kind, round, quorum()));
    if (restored !== undefined) {
      await mesh.stop(restored);
      await mesh.restore(restored, false);
      await mesh.follow(restored);
    }

    // At least a third of the members leave, the oldest first.
    const staying = old.slice(Math.ceil(n / 3 + (draw() * 2 * n) / 3));
    const joining = Array.from({ length: n - staying.length }, () => ++highest);
    corrupt(joining, f - staying.filter((number) => liars.has(number)).length);
    const behind = quorum();
    await mesh.rotate([...staying, ...joining], behind);
    await mesh.pass(4, 4);
    for (const kind of late) records.push(await acknowledged(mesh, kind, round, behind));
    await mesh.follow(...behind);

    const waiting = new Set(mesh.committee);
    for (let step = 0; waiting.size > 0; step++) {
      expect(step, "steps of the handover").to.be.below(40);
      const ready = [...waiting].filter((number) => mesh.at(number).isReady && waiting.delete(number));
      expect(await missing(mesh, records, honestOf(ready)), `when members begin term ${round + 1}`).to.deep.equal([]);
      // With a restored member and f silent ones, the handover lasts until its limit of 225 s.
      await mesh.pass(step < 10 ? 1 : 10);
    }
    await mesh.stop(...old.filter((number) => !staying.includes(number)));
  }

  await deliverKeys();
  for (const number of honestOf(mesh.committee)) expect(await keys.refusedBy(await keyMember(number))).to.equal(0);
  expect(Math.min(...mesh.committee), "no first member is left").to.be.above(n);
  mesh.network = () => Promise.reject(away());
  await mesh.stop(...mesh.committee);
  await mesh.follow(...mesh.committee);
  expect(await missing(mesh, records, honestOf(mesh.committee)), "after a restart").to.deep.equal([]);
}

describe("acknowledged records, while all members are replaced", () => {
  withoutDiskSynchronisation();
  afterEach(removeScratchFolders);

  for (const seed of SEEDS) {
    const seats = seed % 4 === 0 ? 7 : 4;
    it(`stay in force with lost messages, a restored member and f dishonest ones (${seats} seats, seed ${seed})`, async () => {
      const mesh = await RecordMesh.found(Array.from({ length: seats }, (_, i) => i + 1));
      await campaign(mesh, seed).finally(() => mesh.close());
    });
  }
});
