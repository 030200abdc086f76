// The life of one device, checked against the contracts. Run it while `npx hardhat swarm` is running:
//   npx hardhat run scripts/device-agent.ts --network localhost
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";

import { network } from "hardhat";
import { blsPublicKey } from "swarmkeep/contracts";
import { openDevice } from "swarmkeep/device";
import { exitWithError } from "swarmkeep/local";
import { certificateToSign, encodeCertificate, nobleBls } from "swarmkeep/verify";

const { swarmkeep } = await network.create();

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

async function main(): Promise<void> {
  const mesh = await swarmkeep.openLocalMesh();
  const { groupKeys, shards, revocations } = await swarmkeep.getContracts(); // typed by TypeChain
  const show = (step: string, path: string): void => console.log(`${step}\n   ${mesh.link(path)}`);

  // The owner registers the device on the chain. The device needs no account: it asks the validators for a certificate.
  const { index, fleet, folder, passphrase } = await mesh.registerDevice();
  const { agent } = await openDevice(folder, passphrase);
  try {
    const { algorithm, payload, signature, scope, serial } = await agent.enrol();
    show(`1. Device ${index} is enrolled, with the certificate ${hex(serial)} for ${scope}.`, `/devices/${index}`);

    // The validators' partial signatures combine into one ordinary BLS signature.
    const committeeKey = blsPublicKey(await groupKeys.blsKey());
    assert(agent.trust !== undefined);
    assert(nobleBls.verify(committeeKey, certificateToSign(algorithm, agent.trust.externalAad, payload), signature));
    const keyText = `0x${hex(committeeKey).slice(0, 8)}`;
    const encoded = Buffer.from(encodeCertificate(algorithm, payload, signature)).toString("base64url");
    show(
      `2. The committee's BLS signature matches the key in GroupKeys, ${keyText}...`,
      `/certificates#verify=${encoded}`,
    );

    // The registrar posts only a schedule, and the public key for which the device would seal data.
    const owner = generateKeyPairSync("x25519").publicKey.export({ format: "pem", type: "spki" }).toString();
    const ownerCode = await mesh.generateJointShards(fleet, owner);
    const deviceShards = await agent.shards();
    await deviceShards.pinOwner(ownerCode);

    // Each shard is a member's partial signature. No server learns `key`, and this copy is erased afterwards.
    await deviceShards.withSeed(async (key, { terms: { subject, version, root, threshold, shards: members } }) => {
      const { terms } = await shards.mapOf(fleet, subject, version);
      assert.equal(`0x${hex(root)}`, terms.root);
      show(
        `3. The device derived its ${key.length}-byte key from its own secret and ${threshold} of ${members} joint shards, as ShardMap schedules.`,
        `/shards/${fleet}/${subject}/${version}`,
      );
    });

    const transaction = await mesh.revoke(index, "keyCompromise");
    assert(await revocations.isRevoked(index));
    await assert.rejects(agent.renew(), { code: "revoked" });
    await assert.rejects(deviceShards.map(), { code: "revoked" });
    show(
      "4. The device is revoked in RevocationList, and the validators refuse it certificates and shards.",
      `/tx/${transaction}`,
    );
  } finally {
    await agent.close();
  }
}

await main().catch(exitWithError);
