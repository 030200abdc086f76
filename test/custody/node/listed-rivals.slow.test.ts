/** Two repairs of a listed key with the same number, of which the customer finishes one. */
import { randomBytes } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { custodianNonce } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { type CompleteRecord, mandatedPlan } from "../../../src/custody/core/succession.js";
import { firstPlan } from "../../../src/custody/client/custody-keys.js";
import { codeOf, revokedPins } from "../client/custodian-servers.js";
import { DAY, MESSAGE, type World, announce, openWorld, refreshOf, withhold } from "./custody-world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

describe("rival repairs of a listed key", () => {
  withoutDiskSynchronisation();
  let world: World;
  /** With the custodians 0, 1, 3 and 0, 1, 4. The second one is completed last. */
  let [listed, rival] = [] as unknown as [CompleteRecord, CompleteRecord];

  const repair = (before: KeyRecord, position: number, by: number): Promise<CompleteRecord> => {
    revokedPins.add(bytesToHex(before.plan.custodians[position]?.pin as Uint8Array));
    const plan = mandatedPlan(before, new Map([[position, world.target(by)]]), custodianNonce(randomBytes));
    return withhold(world.as(0), plan, before);
  };
  const stored = async (i: number): Promise<Uint8Array[]> => {
    const kept = await world.withFiles(i, (vault) => vault.key(bytesToHex(listed.record.plan.keyId)));
    return (kept?.versions ?? []).map(({ record }) => recordDigest(record));
  };
  const signs = ({ record }: CompleteRecord): Promise<unknown> => codeOf(world.owner.custodians.sign(record, MESSAGE));

  beforeEach(async () => {
    world = await openWorld(6);
    const { owner, target } = world;
    const { plan } = await firstPlan(owner, "listed", world.key());
    const mandate = { standby: [3, 4, 5].map(target), silence: 30 * 86_400, refresh: 86_400, isListed: true };
    const first = await withhold(owner.custodians, { ...plan, mandate });
    await announce(owner.custodians, first);
    [listed, rival] = [await repair(first.record, 2, 3), await repair(first.record, 2, 4)];
    await announce(world.as(0), listed);
    await announce(world.as(0), rival, [0, 1, 4, 5].map(target));
  });
  afterEach(() => world.close());

  it("end with the one that the customer finishes, from which custodians go on", async () => {
    const { owner, target, clock } = world;
    await announce(owner.custodians, listed);
    expect(await stored(1), "until all have chosen").to.have.length(2);
    await announce(world.as(0), rival, [target(1)]);
    const newest = (await owner.custodians.newest(target(1), listed.record.plan.keyId)) as CompleteRecord;
    expect(recordDigest(newest.record)).to.deep.equal(recordDigest(listed.record));
    const refusal = String(await repair(rival.record, 2, 5).catch(String));
    expect(refusal, "a repair of the rival").to.contain("3 of 3 custodians").and.contain("does not permit");
    revokedPins.delete(bytesToHex(target(4).pin));

    await world.look(4, 0, 1);
    for (const i of [0, 1, 3]) expect(await stored(i)).to.deep.equal([recordDigest(listed.record)]);
    expect(await world.foldersWith(4, listed.record)).to.deep.equal(["standby", "steps"]);
    await clock.advance(DAY);
    await world.look(0);
    const next = await owner.custodians.successor(listed.record);
    expect(next?.record.plan.previous).to.deep.equal(recordDigest(listed.record));
  });

  it("leave the custodian that is only in the rival on standby, also before the rival is erased", async () => {
    await announce(world.owner.custodians, listed);
    const repaired = await repair(listed.record, 2, 4);
    await announce(world.owner.custodians, repaired);
    expect(await stored(4)).to.deep.equal([recordDigest(repaired.record)]);
  });

  it("both stay if a thief of the client finishes another one at each custodian", async () => {
    const { owner, target } = world;
    await announce(owner.custodians, listed, [0, 4].map(target));
    await announce(owner.custodians, rival, [1, 3].map(target));
    expect(await codeOf(announce(owner.custodians, rival, [target(0)])), "a second choice").to.equal("custody-version");
    await world.look(0, 1, 3, 4);
    expect([await signs(listed), await signs(rival)]).to.deep.equal(["it worked", "it worked"]);
    for (const i of [0, 1]) expect(await stored(i)).to.have.length(2);

    const next = await withhold(owner.custodians, refreshOf(listed.record), listed.record);
    await announce(owner.custodians, next);
    for (const i of [0, 1, 3]) expect(await stored(i)).to.deep.equal([recordDigest(next.record)]);
    expect(await stored(4)).to.deep.equal([]);
  });

  it("do not cost the customer a later version that it may use, or one of its own", async () => {
    const { owner } = world;
    const later = await repair(rival.record, 2, 5);
    await announce(world.as(0), later, [0, 1].map(world.target));
    const own = await withhold(owner.custodians, refreshOf(later.record), later.record);
    await announce(owner.custodians, listed, listed.record.plan.custodians);
    await world.look(0, 1);
    expect([await signs(later), await signs(own)]).to.deep.equal(["it worked", "it worked"]);
  });
});
