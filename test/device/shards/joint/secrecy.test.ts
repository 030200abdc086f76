import { expect } from "chai";

import { decodeJointSecrets } from "../../../../src/device/shards/joint/secrets.js";
import { jointName } from "../../../../src/shards/core/joint/name.js";
import { jointSeed } from "../../../../src/shards/keys/joint-key.js";
import { meshId } from "../../../ca/core/fixtures.js";
import { expectNoSecret, expectNoSecretInFolder } from "../../../secrets.js";
import { INDEX, JointWorld, PERIOD } from "./world.js";

describe("the secrecy of a joint key", () => {
  const world = new JointWorld();

  it("derives a joint key from t shares only with a secret that the device has erased", async () => {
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
    const seed = await world.shards.withSeed((key) => Buffer.from(key));
    world.pass(PERIOD);
    expect(await world.sign()).to.equal("1/0/0");

    const name = jointName(meshId, INDEX, { version: 1, period: 0, turn: 0 });
    const signature = world.mesh.groupSign(name);
    const secrets = records.map((record) => decodeJointSecrets(record).own);
    const fitting = secrets.filter((own) => seed.equals(jointSeed(signature, own, name)));
    expect(fitting).to.deep.equal([secrets[0]]);
    expectNoSecret(records.at(-1) ?? "", [seed, ...fitting]);
    await expectNoSecretInFolder(world.path, [seed, ...fitting]);
  });
});
