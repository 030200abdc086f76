/** Which later version a client with an outdated record follows. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { encodePlan } from "../../../src/custody/core/plan.js";
import { recordDigest } from "../../../src/custody/core/record.js";
import type { HeldKey } from "../../../src/custody/core/run.js";
import { type Rotation, createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import type { KeptKey } from "../../../src/custody/node/kept-key.js";
import { MESSAGE, type World, announce, openWorld, refreshOf, withhold } from "../node/custody-world.js";
import { permit } from "./approving.js";
import { codeOf } from "./custodian-servers.js";

describe("a client with the first record of a key", () => {
  let world: World;
  before(async () => void (world = await openWorld(7)));
  after(() => world.close());

  const custodiansAt = (...numbers: number[]) => numbers.map((i) => ({ ...world.target(i), shares: 1 }));
  async function change(name: string, rotation: Rotation) {
    await permit(world.owner, name, rotation, world.clock);
    return rotateKey(world.owner, name, rotation);
  }

  it("hands the real key over although a thief has dealt replaced custodians shares from an invented record", async () => {
    const { owner, other, target } = world;
    const mandate = { standby: [], silence: 3_600, refresh: 86_400 * 30 };
    const first = await createKey(owner, "misled", { ...world.key(), mandate });
    const id = bytesToHex(first.plan.keyId);
    const record = { ...first, plan: { ...refreshOf(first), version: 999, custodians: custodiansAt(5, 6, 2) } };
    const next = { ...refreshOf(record), custodians: custodiansAt(5, 6, 0, 1), threshold: 3 };
    const changes = [{ plan: encodePlan(next), users: next.policy.approvers ?? [], due: 1 }];
    // Machines 5 and 6 are the thief's. Copied shares stand for dealings that are computed from the public keys, which
    // two newcomers cannot tell from real ones at a threshold of three.
    for (const i of [0, 1]) {
      const { shares } = ((await world.withFiles(i, (vault) => vault.key(id))) as KeptKey).versions[0] as HeldKey;
      await world.withFiles(5 + i, (vault) => vault.keep(id, { deletion: 0, changes, versions: [{ record, shares }] }));
    }
    for (const i of [0, 1]) await change("misled", { without: [target(i).pin], custodians: custodiansAt(3 + i) });
    await announce(owner.custodians, await withhold(owner.custodians, next, record));

    const current = await rotateKey(other, "misled", await world.approveHandover("misled"));
    expect(current.plan.custodians).to.have.deep.members(custodiansAt(2, 3, 4));
    expect(await codeOf(other.custodians.sign(current, MESSAGE))).to.equal("it worked");
  });

  it("follows a raised threshold that the custodians it knows do not reach", async () => {
    const { owner } = world;
    const first = await createKey(owner, "raised", world.key());
    await change("raised", { without: [], custodians: custodiansAt(3, 4), threshold: 4 });
    const current = await rotateKey(owner, "raised", { without: [] });
    const found = await owner.custodians.successor(first);
    expect(found && recordDigest(found.record)).to.deep.equal(recordDigest(current));
  });
});
