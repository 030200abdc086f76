/** Attempts of a stolen client to block or undo the repairs of a key, and honest clients that look the same. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { approveRotation, createKey, firstPlan } from "../../../src/custody/client/custody-keys.js";
import { failedCustodians } from "../../../src/custody/client/failed-custodians.js";
import { dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import { STEP } from "../../../src/custody/core/message.js";
import { type KeyPlan, custodianNonce, customerNonce } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { type CompleteRecord, mandatedPlan } from "../../../src/custody/core/succession.js";
import { permit } from "../client/approving.js";
import { codeOf, revokedPins } from "../client/custodian-servers.js";
import { DAY, MESSAGE, type World, announce, invented, openWorld, refreshOf, withhold } from "./custody-world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("a thief of the client, during repairs,", () => {
  withoutDiskSynchronisation();
  let world: World;
  let first: KeyRecord;

  beforeEach(async () => {
    world = await openWorld(5);
  });
  afterEach(() => world.close());

  /** The custodians are 0, 1 and 2, and 3 and 4 are on standby. */
  async function create(isListed = false, told = [0, 1, 2, 3, 4]): Promise<void> {
    const { owner, target } = world;
    const { plan } = await firstPlan(owner, "key", world.key());
    const mandate = { standby: [3, 4].map(target), silence: 86_400, refresh: 0, isListed };
    const complete = await withhold(owner.custodians, { ...plan, mandate });
    await announce(owner.custodians, complete, told.map(target));
    first = complete.record;
  }

  async function createInFolder(): Promise<void> {
    const mandate = { standby: [3, 4].map(world.target), silence: 86_400, refresh: 0 };
    first = await createKey(world.owner, "key", { ...world.key(), mandate });
  }

  const revoke = (i: number): unknown => revokedPins.add(bytesToHex(world.target(i).pin));
  const repairOf = (before: KeyRecord, nonce = custodianNonce(randomBytes)): KeyPlan =>
    mandatedPlan(before, new Map([[2, world.target(3)]]), nonce);
  const send = (version: CompleteRecord, ...to: number[]): Promise<unknown> =>
    Promise.all(to.map((i) => codeOf(announce(world.owner.custodians, version, [world.target(i)]))));

  /** Has a chain of refreshes stored, and returns the last one. */
  async function withheldAfter(before: KeyRecord, length = 1): Promise<CompleteRecord> {
    const next = await withhold(world.owner.custodians, refreshOf(before), before);
    return length === 1 ? next : withheldAfter(next.record, length - 1);
  }

  async function repaired(before: KeyRecord): Promise<KeyRecord> {
    const repair = await withhold(world.as(0), repairOf(before), before);
    await announce(world.as(0), repair);
    return repair.record;
  }

  /** Returns the machines that hold the newest version, after checking that all of them do. */
  async function holders(): Promise<number[]> {
    const { custodians } = world.owner;
    const { record } = (await custodians.newest(world.target(0), first.plan.keyId)) as CompleteRecord;
    for (const target of record.plan.custodians)
      expect((await custodians.status(target, first.plan.keyId)).records).to.deep.include(recordDigest(record));
    return record.plan.custodians.map((one) => world.servers.findIndex(({ endpoint }) => endpoint === one.endpoint));
  }

  async function afterRevoking(i: number): Promise<number[]> {
    revoke(i);
    await world.look(0);
    return holders();
  }

  it("cannot cancel the run of a repair", async () => {
    await create();
    revoke(2);
    const plan = repairOf(first);
    const coordination = world.as(0).coordination(plan, first);
    const agreed = await dealKey({ plan, previous: first }, coordination);
    await world.owner.custodians.change(world.target(1), plan.keyId, undefined);
    expect(await codeOf(storeKey(agreed, coordination))).to.equal("it worked");
  });

  it("cannot begin a repair of its own, whose shares would occupy the standby", async () => {
    await create();
    revoke(2);
    const plan = repairOf(first, customerNonce(1, randomBytes));
    const join = world.owner.custodians.coordination(plan, first).ask(0, STEP.join, []);
    expect(await codeOf(join)).to.equal("custody-approval");
  });

  it("cannot outrun a repair by refreshes with the revoked custodian", async () => {
    await create();
    const { record } = await withheldAfter(first);
    revoke(2);
    for (const before of [first, record]) {
      const join = world.owner.custodians.coordination(refreshOf(before), before).ask(0, STEP.join, []);
      expect(await codeOf(join)).to.equal("custody-mandate");
    }
  });

  it("cannot undo a repair with withheld versions, even if they fill all slots", async () => {
    await create();
    const last = await withheldAfter(first, 7);
    await afterRevoking(2);
    await send(last, 0, 1, 2, 3, 4);
    expect(await holders()).to.deep.equal([0, 1, 3]);
    // An honest client that has already switched to that version follows the custodians.
    expect(await codeOf(world.owner.custodians.sign(last.record, MESSAGE))).to.equal("it worked");
    expect(await afterRevoking(1)).to.deep.equal([0, 4, 3]);
  });

  it("gives custodians no reason for an early refresh by other versions", async () => {
    await create();
    await withheldAfter(first);
    await afterRevoking(2);
    const { record } = (await world.as(0).newest(world.target(0), first.plan.keyId)) as CompleteRecord;
    await withheldAfter(record);
    const early = world.as(0).coordination(refreshOf(record, custodianNonce(randomBytes)), record);
    expect(await codeOf(early.ask(1, STEP.join, []))).to.equal("custody-mandate");
  });

  it("does not make custodians supersede an approved change that is finished late", async () => {
    await createInFolder();
    const { owner, clock } = world;
    const change = { without: [], policy: { dailyLimit: 100 } };
    await withheldAfter(first);
    await permit(owner, "key", change, clock);
    const late = await withhold(owner.custodians, await approveRotation(owner, first, change), first);
    await afterRevoking(2);
    await announce(owner.custodians, late);
    expect(await afterRevoking(2)).to.deep.equal([0, 1, 3]);
  });

  it("does not make custodians supersede an approved change that restores former custodians", async () => {
    await createInFolder();
    const { owner, clock, target } = world;
    await afterRevoking(2);
    revokedPins.clear();
    const { record: before } = (await world.as(0).newest(target(0), first.plan.keyId)) as CompleteRecord;
    const change = {
      without: [target(3).pin],
      custodians: [{ ...target(2), shares: 1 }],
      mandate: { standby: [3, 4].map(target) },
    };
    await permit(owner, "key", change, clock);
    const late = await withhold(owner.custodians, await approveRotation(owner, before, change), before);
    await world.look(0);
    await world.server(1).stop();
    await afterRevoking(1);
    await send(late, 0, 2, 3, 4);
    expect(await codeOf(owner.custodians.sign(late.record, MESSAGE))).to.equal("it worked");
  });

  it("gains no second period of silence by undoing a repair at once", async () => {
    await create();
    const withheld = await withheldAfter(first);
    await world.server(2).stop();
    for (let i = 0; i < 3; i++) {
      await world.look(0, 1);
      await world.clock.advance(DAY / 2 - 1_000);
    }
    await repaired(first);
    await world.look(1);
    await send(withheld, 0, 1);
    await world.look(0);
    expect(await holders()).to.deep.equal([0, 1, 3]);
  });

  for (const isListed of [false, true]) {
    it(`uses up no standby by undoing a repair of ${isListed ? "a listed" : "an unlisted"} key that it has refreshed`, async () => {
      await create(isListed);
      const withheld = await withheldAfter(first);
      revoke(2);
      await withheldAfter(await repaired(first), 2);
      await send(withheld, 0, 1);
      expect(await afterRevoking(2)).to.deep.equal([0, 1, 3]);
      expect(await afterRevoking(1)).to.deep.equal([0, 4, 3]);
    });
  }

  it("blocks no other standby by forging the first record of one", async () => {
    await create(false, [0, 1, 2, 4]);
    await send(await invented(first.plan, [world.target(3)], first.keys), 3);
    expect(await afterRevoking(2)).to.deep.equal([0, 1, 4]);
  });

  it("cannot hide a failed custodian that is not replaced from the owner", async () => {
    await createInFolder();
    await world.server(2).stop();
    const failure = { key: "key", custodians: [world.target(2).endpoint], spareShares: 0 };
    expect(await failedCustodians(world.owner)).to.deep.equal([failure]);
    await afterRevoking(2);
    expect(await failedCustodians(world.owner)).to.deep.equal([]);
  });

  it("blocks no repair of a listed key by a withheld refresh", async () => {
    await create(true);
    const withheld = await withheldAfter(first);
    await afterRevoking(2);
    expect(await afterRevoking(1)).to.deep.equal([0, 4, 3]);
    // An honest client may have listed that version, and finish it only now.
    for (const i of [1, 2]) await world.server(i).stop();
    await send(withheld, 0, 3, 4);
    expect(await holders()).to.deep.equal([0, 4, 3]);
    expect(await codeOf(world.owner.custodians.sign(withheld.record, MESSAGE))).to.equal("it worked");
  });

  it("blocks no repair of a listed key by finishing a refresh at one custodian", async () => {
    await create(true);
    await send(await withheldAfter(first), 0);
    expect(await afterRevoking(2)).to.deep.equal([0, 1, 3]);
  });
});
