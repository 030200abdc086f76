// The committee changes, and its key stays. Run it while `npx hardhat swarm` is running:
//   npx hardhat run scripts/rotation.ts --network localhost
import assert from "node:assert/strict";

import { network } from "hardhat";
import { blsPublicKey } from "swarmkeep/contracts";
import { openDevice } from "swarmkeep/device";
import { exitWithError } from "swarmkeep/local";
import { certificateToSign, encodeCertificate, nobleBls } from "swarmkeep/verify";

const { swarmkeep } = await network.create();

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const short = (values: readonly string[]): string =>
  values.map((one) => one.slice(0, 8).toLowerCase()).join(", ") || "nobody";

async function main(): Promise<void> {
  const mesh = await swarmkeep.openLocalMesh();
  const { registry, groupKeys } = await swarmkeep.getContracts();
  const show = (step: string, path: string): void => console.log(`${step}\n   ${mesh.link(path)}`);

  const validators = await registry.candidates();
  show(`1. ValidatorRegistry has ${validators.length} validators: ${short(validators)}.`, "/validators");

  const { index, folder, passphrase } = await mesh.registerDevice();
  const { agent } = await openDevice(folder, passphrase);
  const { algorithm, payload, signature, serial } = await agent.enrol().finally(() => agent.close());
  show(`2. Device ${index} has the certificate ${hex(serial)}.`, `/devices/${index}`);

  const first = await groupKeys.office();
  show(`3. In epoch ${first.epoch}, GroupKeys has the committee ${short(first.committee)}.`, `/epochs/${first.epoch}`);

  // The draw is random, so it can leave out the same validator again.
  console.log("Ending the epoch, and waiting for the next committee ...");
  let next = await mesh.rotate();
  for (let draws = 1; next.joined.length === 0 && validators.length > first.committee.length; draws++) {
    // Ten such draws are no accident: the spare has stopped, or is jailed.
    assert(draws < 10, `No other validator is drawn; see ${mesh.link("/validators")}`);
    console.log(`Epoch ${next.epoch} has the same members, with new shares. Drawing again ...`);
    next = await mesh.rotate();
  }
  const { epoch, joined, left } = next;
  show(`4. In epoch ${epoch}, ${short(joined)} joined and ${short(left)} left.`, `/epochs/${epoch}`);

  // The members hold new shares of the same key, so devices and verifiers have nothing to update.
  const key = blsPublicKey(await groupKeys.blsKey());
  assert.deepEqual(key, blsPublicKey(first.blsKey));
  assert(agent.trust !== undefined);
  assert(nobleBls.verify(key, certificateToSign(algorithm, agent.trust.externalAad, payload), signature));
  const encoded = Buffer.from(encodeCertificate(algorithm, payload, signature)).toString("base64url");
  show(
    `5. The earlier certificate verifies under the unchanged key, ${short([`0x${hex(key)}`])}...`,
    `/certificates#verify=${encoded}`,
  );
}

await main().catch(exitWithError);
