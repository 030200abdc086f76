/** Versions that a thief of the client withholds while custodians repair the key. */
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { approveRotation, createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { type KeyPlan, custodianNonce } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { mandatedPlan } from "../../../src/custody/core/succession.js";
import { permit } from "../client/approving.js";
import { codeOf, newKey, revokedPins } from "../client/custodian-servers.js";
import { MESSAGE, type World, announce, openWorld, refreshOf, withhold } from "./custody-world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("repairs of a key", () => {
  withoutDiskSynchronisation();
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

  const heldAt = async (i: number): Promise<readonly Uint8Array[]> =>
    (await world.owner.custodians.status(world.target(i), first.plan.keyId)).records;

  for (const replaced of ["silent", "revoked"]) {
    it(`outlast a withheld refresh that needs the ${replaced} custodian after another failure`, async () => {
      const { custodians } = world.owner;
      const withheld = await withhold(custodians, refreshOf(first), first);
      const repaired = await replace(2, first);
      if (replaced === "silent") revokedPins.clear();
      else await world.server(2).start();
      await world.server(3).stop();
      for (const target of [0, 1, 4].map(world.target)) await codeOf(announce(custodians, withheld, [target]));
      for (const i of [0, 1, 4]) expect(await heldAt(i)).to.deep.include(recordDigest(repaired));
      expect(await codeOf(custodians.sign(await replace(3, repaired), MESSAGE))).to.equal("it worked");
    });
  }

  it("give way to a late change of the customer as soon as its custodians can use it", async () => {
    const { custodians } = world.owner;
    const late = await withhold(custodians, await (plans["another policy"] as () => Promise<KeyPlan>)(), first);
    await replace(2, first);
    await world.server(3).stop();
    expect(await codeOf(announce(custodians, late, [world.target(0)]))).to.equal("custody-version");
    await world.server(3).start();
    await Promise.all([0, 1, 3, 4].map((i) => announce(custodians, late, [world.target(i)])));
    for (const i of [0, 1, 3]) expect(await heldAt(i)).to.deep.equal([recordDigest(late.record)]);
    expect(await heldAt(4)).to.deep.equal([]);
    expect(await codeOf(custodians.sign(await replace(2, late.record), MESSAGE))).to.equal("it worked");
  });

  it("erase the shares of a replaced custodian that returns after a refresh, although a peer is silent", async () => {
    const { custodians } = world.owner;
    const mandate = { standby: [world.target(4)], silence: 86_400, refresh: 0 };
    const old = await createKey(world.owner, "two-of-three", { ...world.key(), mandate });
    const repaired = await replace(2, old);
    const refresh = await withhold(custodians, refreshOf(repaired), repaired);
    await announce(custodians, refresh);
    await world.server(0).stop();
    await world.server(2).start();
    await announce(world.as(1), refresh, [world.target(2)]);
    expect(await world.foldersWith(2, old)).not.to.include("keys");
  });

  it("leave no file whose damage stops a refresh", async () => {
    const { custodians } = world.owner;
    const repaired = await replace(2, first);
    await writeFile(
      join(world.server(0).folder, "custody", "steps", `${bytesToHex(first.plan.keyId)}.cbor`),
      "damaged",
    );
    const refresh = await withhold(custodians, refreshOf(repaired), repaired);
    await announce(custodians, refresh);
    expect(await heldAt(0)).to.deep.equal([recordDigest(refresh.record)]);
  });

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
