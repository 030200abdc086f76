/**
 * Every acknowledged change of an ACME account stays in force while all members are replaced. A seed draws the committees, the members
 * that miss a change, lie and are restored, and the lost messages. `SWARMKEEP_RECORD_SEEDS=20` runs more.
 */
import { cp, rename, rm } from "node:fs/promises";

import { expect } from "chai";

import { overloaded } from "../../../../src/base/net/server-errors.js";
import { encodeHandoverPage, encodeRecordList } from "../../../../src/acme/core/records.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { accountIn } from "../../../../src/acme/node/jws.js";
import { restoreAcmeFolder } from "../../../../src/acme/node/records/folder.js";
import { expectSubscriber } from "../../../../src/acme/node/subscriber.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { BASE } from "../../../est/node/est-world.js";
import { drawsOf } from "../../../ca/node/replication/draws.js";
import { AcmeClient } from "../acme-client.js";
import { AcmeMesh, binding } from "../acme-mesh.js";
import { AcmeUser } from "../acme-user.js";

const SEEDS = Number(process.env["SWARMKEEP_RECORD_SEEDS"] ?? 2);
const ROTATIONS = 3;
const LOST = 0.2;

interface State {
  readonly key: string;
  readonly index: number;
  readonly status: string;
}

/** Each makes one change to a new account, and returns its effect. */
const CHANGES: readonly ((user: AcmeUser) => Promise<Partial<State>>)[] = [
  async () => ({}),
  async (user) => {
    const next = user.at(user.server, new AcmeClient());
    expect((await user.changeKey(next.client)).outcome).to.equal("200");
    return { key: next.key };
  },
  async (user) => {
    expect((await user.register(binding({ index: BASE + 1 }))).outcome).to.equal("200");
    return { index: BASE + 1 };
  },
  async (user) => {
    expect((await user.update({ status: "deactivated" })).outcome).to.equal("200");
    return { status: "deactivated" };
  },
];

/** What a dishonest member reports, given the first version of each record. */
const LIES: readonly ((outdated: Uint8Array[]) => Uint8Array[])[] = [
  () => [],
  (outdated) => outdated,
  (outdated) => outdated.map((one) => one.with(40, (one[40] ?? 0) ^ 1)),
];

async function campaign(mesh: AcmeMesh, seed: number): Promise<void> {
  const { draw, pick } = drawsOf(seed);
  const any = <T>(items: readonly T[]): T => pick(items, 1)[0] as T;
  const [expected, outdated] = [new Map<AcmeUser, State>(), [] as Uint8Array[]];
  let committee = [1, 2, 3, 4];
  let liar = any(committee);
  const honest = (): number[] => committee.filter((number) => number !== liar);

  function disturb(members: readonly number[]): void {
    for (const number of members) {
      const records = any(LIES)(outdated);
      const isLiar = number === liar;
      mesh.lies.set(number, async (path, answer) => {
        if (draw(`to ${number}`) < LOST) throw overloaded(1);
        if (!isLiar) return answer();
        return path === CA_PATH.acmeRecord
          ? encodeRecordList([])
          : encodeHandoverPage({ records, next: null, known: 99 });
      });
    }
  }

  function expectInForce(members: readonly number[], when: string): void {
    for (const number of members) {
      for (const [user, state] of expected) {
        expect(mesh.recordOf(user, number) ?? {}, `member ${number} ${when}`).to.include(state);
        const serve = () => expectSubscriber(accountIn(user.kid), mesh.at(number).records.checks);
        if (state.status === "valid") expect(serve()).to.include({ key: state.key, index: state.index });
        else expect(serve).to.throw("deactivated");
      }
    }
  }

  const restoredIn = 1 + Math.floor(draw() * ROTATIONS);
  for (let round = 1; round <= ROTATIONS; round++) {
    const restored = any(honest());
    const { folder } = mesh.at(restored);
    mesh.lies.clear();
    if (round === restoredIn) await mesh.restart(restored, () => cp(folder, `${folder}.backup`, { recursive: true }));
    for (const change of CHANGES) {
      // The smallest quorum, with the dishonest member in it.
      const [asked, missing] = pick(honest(), 2) as [number, number];
      mesh.away.add(missing);
      const user = new AcmeUser(mesh.at(asked));
      expect((await user.register(binding())).outcome).to.equal("201");
      outdated.push(mesh.recordOf(user, asked)?.encoded as Uint8Array);
      expected.set(user, { key: user.key, index: BASE, status: "valid", ...(await change(user)) });
      mesh.away.delete(missing);
    }
    disturb(committee);
    if (round === restoredIn) {
      await mesh.restart(restored, async () => {
        await rm(folder, { recursive: true });
        await restoreAcmeFolder(`${folder}.backup`, folder);
        await rename(`${folder}.backup`, folder);
      });
      await mesh.ready(restored);
      expectInForce([restored], "after its restore");
    }

    const leaving = committee.slice(0, any([2, 3, 4]));
    const joining = leaving.map((number) => number + 4);
    committee = [...committee.slice(leaving.length), ...joining];
    if (leaving.includes(liar)) liar = any(joining);
    disturb(joining);
    await mesh.rotate(committee);
    expectInForce(honest(), `after rotation ${round}`);
    for (const number of leaving) mesh.away.add(number);
  }

  expect(Math.min(...committee), "no first member is left").to.be.above(4);
  for (const number of committee) mesh.away.add(number);
  for (const number of honest()) await mesh.restart(number);
  expectInForce(honest(), "after a restart");
}

describe("acknowledged ACME accounts, while all members are replaced", () => {
  afterEach(removeScratchFolders);

  for (let seed = 1; seed <= SEEDS; seed++) {
    it(`stay in force with lost messages, a restored member and a dishonest one (seed ${seed})`, async () => {
      const mesh = await AcmeMesh.start();
      await campaign(mesh, seed).finally(() => mesh.close());
    });
  }
});
