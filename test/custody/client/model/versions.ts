/** The owner's key as a key of the transit API: its versions, and the rule that none of them is lost. */
import { expect } from "chai";

import { isSignature, signMessage } from "../../../../src/custody/client/signatures.js";
import { WholeKey } from "../../../../src/custody/client/whole-key/whole-key.js";
import { publicKeysOf } from "../../../../src/custody/core/record.js";
import { TransitKeys } from "../../../../src/custody/vault/keys.js";
import type { Step } from "./steps.js";
import { type State, outcomeOf } from "./table.js";
import { NAME, type World } from "./world.js";

const MESSAGE = new TextEncoder().encode("a message");

/** As `POST transit/keys/NAME/rotate`. */
export function addVersion(world: World, { isRefused }: Step<"add-version">): Promise<void> {
  return world.owner.command(async (access) => {
    // Custodians admit no version while a `demand` is open.
    if (!isRefused) await new WholeKey(access, NAME).cancel();
    const { latest } = await new TransitKeys(access, undefined, world.clock).rotate(NAME);
    if (!isRefused) expect(latest, "the new version").to.equal(world.transit.length + 1);
  });
}

/** Each version that the owner has seen still signs with the same key, and has the same creation time. */
export async function expectAllVersions(world: World, state: State): Promise<void> {
  if (!world.setting.transit || outcomeOf(state, "use") === "refused") return;
  await world.owner.command(async (access) => {
    const keys = new TransitKeys(access, undefined);
    const key = await keys.read(NAME);
    expect(key.latest, "the latest version").to.be.at.least(world.transit.length);
    for (let version = 1; version <= key.latest; version++) {
      const [record, created] = [await keys.version(key, version), await keys.time(key, version)];
      const first = (world.transit[version - 1] ??= { record });
      expect(publicKeysOf(record), `the key of version ${version}`).to.deep.equal(publicKeysOf(first.record));
      expect(created, `the creation time of version ${version}`).to.equal((first.created ??= created));
      expect(isSignature(record, MESSAGE, await signMessage(access.custodians, record, MESSAGE))).to.equal(true);
    }
  });
}
