/** Repairs, changes and handovers of a key whose slots are full of unfinished versions. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { approveRotation, createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { type KeyPlan, custodianNonce, customerNonce } from "../../../src/custody/core/plan.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { mandatedPlan } from "../../../src/custody/core/succession.js";
import { permit } from "../client/approving.js";
import { codeOf, newKey, revokedPins } from "../client/custodian-servers.js";
import { MESSAGE, type World, announce, openWorld, refreshOf, withhold } from "./custody-world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("unfinished versions of a key", () => {
  withoutDiskSynchronisation();
  let world: World;
  let first: KeyRecord;
  beforeEach(async () => {
    world = await openWorld(6);
    const mandate = { standby: [3, 4].map(world.target), silence: 86_400, refresh: 0 };
    first = await createKey(world.owner, "key", { ...world.key(), mandate });
  });
  afterEach(() => world.close());

  /** Has versions stored until custodians refuse one for lack of room, and returns their number. */
  async function fill(plan: () => KeyPlan, by = world.owner.custodians): Promise<number> {
    const outcome = await withhold(by, plan(), first).catch(String);
    if (typeof outcome !== "string") return 1 + (await fill(plan, by));
    expect(outcome).to.contain("that are not finished");
    return 0;
  }

  function repairOf(before: KeyRecord, place: number): KeyPlan {
    revokedPins.add(bytesToHex(world.target(place).pin));
    return mandatedPlan(before, new Map([[place, world.target(place + 2)]]), custodianNonce(randomBytes));
  }

  const copiesOf = (plan: KeyPlan) => (): KeyPlan => ({ ...plan, nonce: customerNonce(1, randomBytes) });

  it("leave room for one repair after another", async () => {
    let last = first;
    for (let i = 0; i < 7; i++) last = (await withhold(world.owner.custodians, refreshOf(last), last)).record;
    let current = first;
    for (const place of [2, 1]) {
      const repair = await withhold(world.as(0), repairOf(current, place), current);
      await announce(world.as(0), repair);
      current = repair.record;
    }
    expect(await codeOf(world.owner.custodians.sign(current, MESSAGE))).to.equal("it worked");
  });

  it("leave room for the change that removes a custodian", async () => {
    const { owner, servers, clock } = world;
    expect(await fill(() => refreshOf(first))).to.equal(7);
    expect(await fill(() => repairOf(first, 2), world.as(0))).to.equal(2);
    const { custodians } = newKey(servers.slice(5), 2, owner.folder.identity.pin);
    const removal = { without: [world.target(0).pin], custodians };
    await permit(owner, "key", removal, clock);
    await rotateKey(owner, "key", removal);
    expect((await owner.custodians.status(world.target(1), first.plan.keyId)).records).to.have.length(1);
  });

  it("leave separate room for changes, repairs and handovers", async () => {
    const { owner, other, clock } = world;
    const change = { without: [], policy: { dailyLimit: 100 } };
    await permit(owner, "key", change, clock);
    expect(await fill(copiesOf(await approveRotation(owner, first, change)))).to.equal(9);
    expect(await fill(() => repairOf(first, 2), world.as(0))).to.equal(2);
    const handover = await approveRotation(other, first, await world.approveHandover("key"));
    expect(await fill(copiesOf(handover), other.custodians)).to.equal(4);
    expect((await other.custodians.status(world.target(0), first.plan.keyId)).records).to.have.length(16);
  });
});
