/** Versions that a thief of the client withholds while custodians repair the key. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { approveRotation, createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { type KeyPlan, custodianNonce } from "../../../src/custody/core/plan.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { mandatedPlan } from "../../../src/custody/core/succession.js";
import { permit } from "../client/approving.js";
import { codeOf, newKey, revokedPins } from "../client/custodian-servers.js";
import { MESSAGE, type World, announce, openWorld, refreshOf, withhold } from "./custody-world.js";

describe("two repairs of a key", () => {
  let world: World;
  let first: KeyRecord;
  beforeEach(async () => {
    world = await openWorld(6);
    first = await createKey(world.owner, "key", {
      ...newKey(world.servers.slice(0, 4), 3, world.owner.folder.identity.pin),
      mandate: { standby: [4, 5].map(world.target), silence: 86_400, refresh: 0 },
    });
  });
  afterEach(() => world.close());

  async function replace(place: number, before: KeyRecord): Promise<KeyRecord> {
    await world.server(place).stop();
    revokedPins.add(bytesToHex(world.target(place).pin));
    const plan = mandatedPlan(before, new Map([[place, world.target(place + 2)]]), custodianNonce(randomBytes));
    const repair = await withhold(world.as(0), plan, before);
    await announce(world.as(0), repair);
    return repair.record;
  }

  const plans: Record<string, () => Promise<KeyPlan>> = {
    "another order of custodians": async () => ({
      ...refreshOf(first),
      custodians: first.plan.custodians.toReversed(),
    }),
    "another policy": async () => {
      const rotation = { without: [], policy: { dailyLimit: 100 } };
      await permit(world.owner, "key", rotation, world.clock);
      return approveRotation(world.owner, first, rotation);
    },
  };
  for (const [difference, plan] of Object.entries(plans)) {
    it(`outlast a withheld version with ${difference}`, async () => {
      const { custodians } = world.owner;
      const { record } = await withhold(custodians, await plan(), first);
      const withheld = await withhold(custodians, refreshOf(record), record);
      const repaired = await replace(3, await replace(2, first));
      for (const target of repaired.plan.custodians) await codeOf(announce(custodians, withheld, [target]));
      expect(await codeOf(custodians.sign(repaired, MESSAGE))).to.equal("it worked");
    });
  }

  it("let an approved change bring both custodians back with a higher threshold", async () => {
    const { owner, clock, servers } = world;
    await replace(3, await replace(2, first));
    revokedPins.clear();
    for (const place of [2, 3]) await world.server(place).start();
    await world.look(2, 3);
    await rotateKey(owner, "key", { without: [] });
    const { custodians } = newKey(servers.slice(2, 4), 2, owner.folder.identity.pin);
    const rotation = { without: [], custodians, threshold: 5 };
    await permit(owner, "key", rotation, clock);
    expect(await codeOf(rotateKey(owner, "key", rotation))).to.equal("it worked");
  });
});
