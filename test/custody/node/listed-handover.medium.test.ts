/** A repair of a listed key during the delay of a handover. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import type { CompleteRecord } from "../../../src/custody/core/succession.js";
import { codeOf, revokedPins } from "../client/custodian-servers.js";
import { MESSAGE, type World, announce, openWorld } from "./custody-world.js";

describe("a repair of a listed key", () => {
  let world: World;
  let first: KeyRecord;
  let repair: CompleteRecord;

  beforeEach(async () => {
    world = await openWorld(4);
    const mandate = { standby: [world.target(3)], silence: 86_400, refresh: 0, isListed: true };
    first = await createKey(world.owner, "key", { ...world.key(), mandate });
    await world.approveHandover("key");
    revokedPins.add(bytesToHex(world.target(2).pin));
    await world.look(0);
    repair = (await world.owner.custodians.successor(first)) as CompleteRecord;
  });
  afterEach(() => world.close());

  it("discards an approved handover, so that the client can have the replaced shares erased", async () => {
    expect(await codeOf(announce(world.owner.custodians, repair, [0, 1, 2, 3].map(world.target)))).to.equal(
      "it worked",
    );
    expect(await world.foldersWith(2, first)).not.to.include("keys");
  });

  it("does not discard a later handover when a thief sends it again", async () => {
    const handover = await world.approveHandover("key");
    await announce(world.as(2), repair);
    await world.other.custodians.sign(await rotateKey(world.other, "key", handover), MESSAGE);
  });
});
