/** Attempts to take custodians on standby away from a key. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import type { Target } from "../../../src/custody/core/mandate.js";
import { STEP, signMessage } from "../../../src/custody/core/message.js";
import { custodianNonce, planId } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { mandatedPlan } from "../../../src/custody/core/succession.js";
import { messageSigner } from "../../../src/custody/node/custodian.js";
import type { KeptKey } from "../../../src/custody/node/kept-key.js";
import { permit } from "../client/approving.js";
import { codeOf, newKey, revokedPins } from "../client/custodian-servers.js";
import { MESSAGE, type World, announce, invented, openWorld, refreshOf, withhold } from "./custody-world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("a custodian on standby", () => {
  withoutDiskSynchronisation();
  let world: World;
  let first: KeyRecord;

  beforeEach(async () => {
    world = await openWorld(7);
    const mandate = { standby: [3, 4].map(world.target), silence: 86_400, refresh: 0 };
    first = await createKey(world.owner, "key", { ...world.key(), mandate });
  });
  afterEach(() => world.close());

  const holder = (i: number) => ({ ...world.target(i), shares: 1 });

  /** Stops and revokes a custodian, and returns the machines that hold the key after the first one has looked after it. */
  async function afterLossOf(i: number): Promise<number[]> {
    await world.server(i).stop();
    revokedPins.add(bytesToHex(world.target(i).pin));
    await world.look(0);
    const record = (await world.owner.custodians.newest(world.target(0), first.plan.keyId))?.record as KeyRecord;
    await world.owner.custodians.sign(record, MESSAGE);
    return record.plan.custodians.map((one) => world.servers.findIndex(({ endpoint }) => endpoint === one.endpoint));
  }

  /** Stops and replaces custodians, as a coordinator that has not yet made the repair final. */
  async function replace(before: KeyRecord, ...places: readonly number[]): Promise<KeyRecord> {
    const standby = before.plan.mandate?.standby ?? [];
    for (const i of places) {
      await world.server(i).stop();
      revokedPins.add(bytesToHex(world.target(i).pin));
    }
    const replaced = new Map(places.map((place, i) => [place, standby[i] as Target]));
    const repair = await withhold(world.as(0), mandatedPlan(before, replaced, custodianNonce(randomBytes)), before);
    await announce(world.as(0), repair);
    return repair.record;
  }

  it("refuses a forged record from a thief of the client, also after a custodian has failed", async () => {
    await world.server(2).stop();
    for (const standby of [[3, 4], [5]]) {
      const forged = await invented(first.plan, standby.map(world.target), first.keys);
      expect(await codeOf(announce(world.owner.custodians, forged, [world.target(3)]))).to.equal("custody-key-exists");
    }
    expect(await afterLossOf(2)).to.deep.equal([0, 1, 3]);
  });

  it("takes no shares under the key's id without its custodians, from a thief or another customer", async () => {
    const custodians = [3, 5, 6].map(holder);
    const { mandate: _, ...bare } = first.plan;
    const fresh = { ...bare, nonce: new Uint8Array(randomBytes(16)), custodians };
    const join = world.owner.custodians.coordination(fresh).ask(0, STEP.join, []);
    expect(await codeOf(join)).to.equal("custody-key-exists");
    const before = {
      ...first,
      plan: { ...bare, customer: world.other.folder.identity.pin, custodians: [4, 5, 6].map(holder) },
    };
    const reshare = world.other.custodians.coordination({ ...refreshOf(before), custodians }, before);
    expect(await codeOf(reshare.ask(0, STEP.join, []))).to.equal("custody-key-exists");
  });

  it("does not leave a repair for a withheld version that the custodians have not finished", async () => {
    const withheld = await withhold(world.owner.custodians, refreshOf(first), first);
    await replace(first, 2);
    for (const by of [world.owner.custodians, world.other.custodians])
      await codeOf(announce(by, withheld, [world.target(4)]));
    expect(await afterLossOf(1)).to.deep.equal([0, 4, 3]);
  });

  it("joins again after a version that is finished late has undone its repair", async () => {
    const { custodians } = world.owner;
    const late = await withhold(custodians, refreshOf(first), first);
    await replace(first, 2);
    await codeOf(announce(custodians, await invented(first.plan, [world.target(3)], first.keys), [world.target(3)]));
    await announce(custodians, late, [0, 1].map(world.target));
    expect(await afterLossOf(2)).to.deep.equal([0, 1, 3]);
    expect(await afterLossOf(1)).to.deep.equal([0, 4, 3]);
    await custodians.sign(late.record, MESSAGE);
  });

  it("joins again if the late version has the custodians in another order", async () => {
    const { custodians } = world.owner;
    const late = await withhold(custodians, { ...refreshOf(first), custodians: [0, 2, 1].map(holder) }, first);
    await replace(first, 2);
    await announce(custodians, late, [0, 1].map(world.target));
    expect(await afterLossOf(2)).to.deep.equal([0, 3, 1]);
  });

  it("keeps the shares of its repair if a peer has finished a late version that is no longer usable", async () => {
    const { custodians, folder } = world.owner;
    const mandate = { standby: [5, 6].map(world.target), silence: 86_400, refresh: 0 };
    const settings = { ...newKey(world.servers.slice(0, 5), 3, folder.identity.pin), mandate };
    const before = await createKey(world.owner, "three-of-five", settings);
    const late = await withhold(custodians, refreshOf(before), before);
    const repaired = await replace(before, 3, 4);
    await announce(custodians, late, [world.target(0)]);
    await world.server(2).stop();
    await world.look(1, 5);
    await codeOf(announce(custodians, late, [world.target(6)]));
    expect(await codeOf(custodians.sign(repaired, MESSAGE))).to.equal("it worked");
  });

  it("is no role into which dishonest custodians with a threshold can push the others", async () => {
    const { owner, target, server } = world;
    const mandate = { standby: [target(4)], silence: 86_400, refresh: 0 };
    const settings = { ...newKey(world.servers.slice(0, 4), 2, owner.folder.identity.pin), mandate };
    const created = await createKey(owner, "two-of-four", settings);
    const before = await replace(created, 3);
    // The first two sign it, together with two machines that the key does not name.
    const signers = [0, 1, 5, 6];
    const plan = {
      ...refreshOf(before),
      custodians: signers.map(holder),
      mandate: { ...mandate, standby: [2, 4].map(target), isListed: false },
    };
    const record = { plan, keys: before.keys };
    const content = {
      plan: planId(plan),
      step: STEP.store,
      transcript: new Uint8Array(32),
      body: recordDigest(record),
    };
    const receipts = signers.map((i) => signMessage(content, messageSigner(server(i).identity)));
    for (const i of [0, 1]) {
      await world.withFiles(i, async (vault) => {
        const kept = (await vault.key(bytesToHex(plan.keyId))) as KeptKey;
        const versions = kept.versions.flatMap((one) => [one, { ...one, record }]);
        await vault.keep(bytesToHex(plan.keyId), { ...kept, versions });
      });
    }
    for (const i of [2, 4]) {
      await codeOf(announce(world.as(0), { record, receipts }, [target(i)]));
      expect(await world.foldersWith(i, before)).to.include("keys");
    }
  });

  it("follows the customer after the custodians that it knew have left", async () => {
    await world.server(3).stop();
    for (const place of [1, 2]) {
      const change = { without: [world.target(place).pin], custodians: [holder(place + 4)] };
      await permit(world.owner, "key", change, world.clock);
      await rotateKey(world.owner, "key", change);
      await world.server(place).stop();
    }
    await world.server(3).start();
    await rotateKey(world.owner, "key", { without: [] });
    expect(await afterLossOf(6)).to.deep.equal([0, 5, 3]);
  });
});
