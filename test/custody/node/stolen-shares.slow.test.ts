/** Thieves of custodians' folders and backups, with their passphrase, before and after the shares are replaced. */
import { createReadStream } from "node:fs";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { commit, decodeScalar, ed } from "../../../src/base/crypto/group.js";
import { lagrangeAtZero } from "../../../src/base/crypto/lagrange.js";
import { backUp } from "../../../src/commands/folders/backup.js";
import { restore } from "../../../src/commands/folders/restore.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { isSignature } from "../../../src/custody/client/signatures.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { TO_RECIPIENT, backupKey } from "../../backup-key.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { unsealedOf } from "../../commands/folders/folder-secrets.js";
import { expectNoSecret, expectNoSecretInFolder } from "../../secrets.js";
import { PASSPHRASE, codeOf } from "../client/custodian-servers.js";
import { MESSAGE, type World, openWorld } from "./custody-world.js";

type Share = { readonly seat: number; readonly share: Uint8Array };

describe("stolen shares of a key in custody", () => {
  let world: World;
  beforeEach(async () => void (world = await openWorld(3)));
  afterEach(() => world.close());

  /** Returns the shares of all versions that a custodian's disk has. */
  const stolenFrom = (i: number, { plan }: KeyRecord): Promise<Share[]> =>
    world.withFiles(i, async (vault) =>
      ((await vault.key(bytesToHex(plan.keyId)))?.versions ?? []).flatMap(({ shares }) =>
        [...shares].map(([seat, { ed25519 }]) => ({ seat, share: Uint8Array.from(ed25519) })),
      ),
    );

  function isKey({ keys }: KeyRecord, shares: readonly Share[]): boolean {
    const factors = lagrangeAtZero(
      shares.map(({ seat }) => seat),
      ed.order,
    );
    const sum = shares.reduce((all, { share }, i) => all + decodeScalar(ed, share) * (factors[i] as bigint), 0n);
    return bytesToHex(ed.encode(commit(ed, sum % ed.order))) === bytesToHex(keys.ed25519);
  }

  it("yields no key from the disk of every custodian, if fewer than t are read in each version", async () => {
    const record = await createKey(world.owner, "key", world.key());
    const loot: Share[] = [];
    for (const i of [0, 1, 2]) {
      if (i > 0) await rotateKey(world.owner, "key", { without: [] });
      loot.push(...(await stolenFrom(i, record)));
    }
    expect(
      loot.map(({ seat }) => seat),
      "one share from each, and no earlier one",
    ).to.have.members([1, 2, 3]);
    for (let subset = 1; subset < 8; subset++) {
      expect(
        isKey(
          record,
          loot.filter((_, i) => (subset >> i) & 1),
        ),
        `subset ${subset}`,
      ).to.equal(false);
    }
    expect(isKey(record, [...loot.slice(2), ...(await stolenFrom(0, record))]), "t of one version").to.equal(true);
  });

  it("leaves no share with a client that has created, used and refreshed the key", async () => {
    const { owner } = world;
    const shares: Uint8Array[] = [];
    for (const next of [() => createKey(owner, "key", world.key()), () => rotateKey(owner, "key", { without: [] })]) {
      const record = await next();
      await owner.custodians.sign(record, MESSAGE);
      for (const i of [0, 1, 2]) shares.push(...(await stolenFrom(i, record)).map(({ share }) => share));
    }
    await expectNoSecretInFolder(owner.folder.path, shares);
    expectNoSecret(await unsealedOf(owner.folder.path, PASSPHRASE), shares);
  });

  it("signs nothing for a replaced client with a custodian that is restored to the time before the handover", async () => {
    const { owner, other } = world;
    const [restored, file] = [world.server(0), join(await scratchFolder(), "backup")];
    const first = await createKey(owner, "key", world.key());
    await backUp(restored.folder, file, TO_RECIPIENT);
    const second = await rotateKey(other, "key", await world.approveHandover("key"));
    await restored.stop();
    await restore(createReadStream(file), restored.folder, { name: file, key: backupKey, replace: true });
    await restored.start();

    const { records } = await owner.custodians.status(world.target(0), first.plan.keyId);
    expect(records, "the restored custodian serves the former client").to.have.length(1);
    for (const record of [first, second]) {
      expect(await codeOf(owner.custodians.sign(record, MESSAGE))).to.match(/^custody-(version|user|too-few)$/);
    }
    expect(await codeOf(rotateKey(owner, "key", { without: [] }))).to.match(/^custody-/);
    expect(isSignature(first, MESSAGE, await other.custodians.sign(second, MESSAGE))).to.equal(true);
  });
});
