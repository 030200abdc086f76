import { join } from "node:path";

import { expect } from "chai";

import { decodeJointSecrets } from "../../../../src/device/shards/joint/secrets.js";
import { isDamage, retainedKeys } from "../../../../src/sealing/client/retained-keys.js";
import { jointName } from "../../../../src/shards/core/joint/name.js";
import { jointSeed } from "../../../../src/shards/keys/joint-key.js";
import { meshId } from "../../../ca/core/fixtures.js";
import { expectNoSecret, expectNoSecretInFolder } from "../../../secrets.js";
import { INDEX, JointWorld, PERIOD } from "./world.js";

describe("the secrecy of a joint key", () => {
  const world = new JointWorld();

  /** Returns a list that gets each record of secrets that the device stores. */
  async function watchSecrets(): Promise<Uint8Array[]> {
    await world.bring();
    const records: Uint8Array[] = [];
    await world.restart(({ keystore }) => ({
      keystore: {
        ...keystore,
        async keepJointSecrets(encoded) {
          records.push(Uint8Array.from(encoded ?? []));
          await keystore.keepJointSecrets?.(encoded);
        },
      },
    }));
    return records;
  }

  it("derives a joint key from t shares only with a secret that the device has erased", async () => {
    const records = await watchSecrets();
    const seed = await world.shards.withSeed((key) => Buffer.from(key));
    world.pass(PERIOD);
    expect(await world.sign()).to.equal("1/0/0");

    const name = jointName(meshId, INDEX, { version: 1, period: 0, turn: 0 });
    const signature = world.mesh.groupSign(name);
    const secrets = records.map((record) => decodeJointSecrets(record).own);
    const fitting = secrets.filter((own) => seed.equals(jointSeed(signature, own, name)));
    expect(fitting).to.deep.equal([secrets[0], secrets[0]]);
    expectNoSecret(records.at(-1) ?? "", [seed, ...fitting]);
    await expectNoSecretInFolder(world.path, [seed, ...fitting]);
  });

  it("encrypts its retained keys under a key that its random numbers alone do not give", async () => {
    const records = await watchSecrets();
    const sealed = await world.seal("first");
    world.pass(PERIOD);
    await world.sign();
    const retained = retainedKeys(join(world.path, "joint", "retained-keys.sealed"));
    const [random, final] = [records[0], records.at(-1)].map((record) => decodeJointSecrets(record!).storageKey);
    expect(await retained.read(random!).then(() => "opened", isDamage)).to.equal(true);
    expect(await retained.read(final!)).to.have.length(2);
    expect([await world.open(sealed), world.warnings]).to.deep.equal(["first", []]);
  });
});
