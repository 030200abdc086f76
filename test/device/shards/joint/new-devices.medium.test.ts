import { expect } from "chai";

import { LIGHT_KDF } from "../../../../src/base/runtime/sealed-file.js";
import { proofOfCode } from "../../../../src/ca/client/provisioning/code-proof.js";
import { manifestKeyOf } from "../../../../src/ca/client/provisioning/keystore.js";
import { hashOfCode } from "../../../../src/ca/core/enrolment-codes.js";
import { firstBootKeyHash } from "../../../../src/ca/core/first-boot.js";
import { createDevice } from "../../../../src/device/open.js";
import { ownerCodeOf } from "../../../../src/device/shards/joint/files.js";
import { SHARD_PATH } from "../../../../src/shards/core/paths.js";
import { approveMaster, confirmMaster } from "../../../../src/shards/node/approved-masters.js";
import { scratchFolder } from "../../../base/runtime/scratch.js";
import { NOW, meshId } from "../../../ca/core/fixtures.js";
import { jointTerms } from "../../../shards/joint/samples.js";
import { PASSPHRASE, expectFailure, keySecret } from "../../device-fixture.js";
import { INDEX, JointWorld } from "./world.js";

describe("a new device of a fleet with joint shards", () => {
  const world = new JointWorld();

  it("gets a joint key after its first boot, without a root or an approval", async () => {
    world.post();
    const [code, secret] = ["the code", keySecret()];
    const { ticket, signer } = proofOfCode(meshId, code);
    const hashes = { codeHash: hashOfCode(ticket), keyHash: firstBootKeyHash(NOW + 86_400, signer.key) };
    world.mesh.findCode = () => ({ index: INDEX, ...hashes, deviceClass: 1, scope: "geo:u33d" });
    const listed = world.mesh.provision(keySecret());
    const provisioning = { ...listed, firstBoot: true, enrolment: { ...listed.enrolment, key: manifestKeyOf(secret) } };
    world.path = await scratchFolder();
    await createDevice(world.path, PASSPHRASE, provisioning, { secret, cost: LIGHT_KDF, code });
    await world.restart();
    await world.agent.adoptBundle(world.mesh.bundle);
    await expectFailure(world.sign(), "certificate-needed");
    await world.agent.enrol();
    expect([await world.sign(), await world.open(await world.seal("new"))]).to.deep.equal(["0/0/0", "new"]);
  });

  it("is covered by an earlier approval if its delivery has a root", async () => {
    const [approvals, shardRoot] = [await scratchFolder(), new Uint8Array(32).fill(9)];
    for (const validator of world.mesh.validators) {
      const map = validator.holder as NonNullable<typeof validator.holder>;
      validator.holder = async (call) =>
        call.path.startsWith(SHARD_PATH.master)
          ? validator.partOf(await confirmMaster(approvals, meshId, 1, call.body))
          : map(call);
    }
    await world.bring({}, { shardRoot });
    await expectFailure(world.sign(), "master-not-approved");
    await approveMaster(approvals, 1, ownerCodeOf(jointTerms));
    expect(await world.sign()).to.equal("0/0/0");
    await world.bring({}, { shardRoot, base: 512 });
    expect(await world.sign()).to.equal("0/0/0");
  });
});
