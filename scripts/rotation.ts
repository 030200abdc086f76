// The committee changes, and its key stays. Run it while deploy.ts is running:
//   npx hardhat run scripts/rotation.ts --network localhost
import assert from "node:assert/strict";

import { network } from "hardhat";
import { addressesOf, blsPublicKey, contractsAt } from "swarmkeep/contracts";
import { openDevice } from "swarmkeep/device";
import { exitWithError, openLocalMesh } from "swarmkeep/local";
import { certificateToSign, encodeCertificate, nobleBls } from "swarmkeep/verify";

const { ethers, networkConfig } = await network.create();
if (networkConfig.type !== "http") {
  console.error("The contracts are on the node that deploy.ts uses: add --network localhost.");
  process.exit(2);
}

const short = (values: string[]): string => values.map((hex) => hex.slice(0, 8).toLowerCase()).join(", ") || "nobody";
// An empty seat has the address zero.
const without = (all: string[], others: string[]): string[] =>
  all.filter((one) => one !== ethers.ZeroAddress && !others.includes(one));

async function main(): Promise<void> {
  const mesh = await openLocalMesh(".swarmkeep.hardhat");
  const { registry, groupKeys } = contractsAt(await addressesOf(mesh.anchor, ethers.provider), ethers.provider);
  const show = (step: string, path: string): void => console.log(`${step}\n   ${mesh.link(path)}`);

  const validators = await registry.candidates();
  show(`1. ValidatorRegistry has ${validators.length} validators: ${short(validators)}.`, "/validators");

  const { index, folder, passphrase } = await mesh.registerDevice();
  const { agent } = await openDevice(folder, passphrase);
  const { algorithm, payload, signature, serial } = await agent.enrol().finally(() => agent.close());
  show(`2. Device ${index} has the certificate ${Buffer.from(serial).toString("hex")}.`, `/devices/${index}`);

  const first = await groupKeys.office();
  show(`3. In epoch ${first.epoch}, GroupKeys has the committee ${short(first.committee)}.`, `/epochs/${first.epoch}`);

  // The validators rotate by themselves. The draw is random, so it can leave out the same validator again.
  console.log("Waiting for the next committee, which is drawn at the end of this epoch ...");
  let next = first;
  for (;;) {
    await mesh.awaitCommitteeAfter(next.epoch);
    next = await groupKeys.office();
    if (without(next.committee, first.committee).length > 0 || validators.length === next.committee.length) break;
    // Ten such draws are no accident: the spare has stopped, or is jailed.
    assert(next.epoch - first.epoch < 10n, `No other validator is drawn; see ${mesh.link("/validators")}`);
    console.log(`Epoch ${next.epoch} has the same members, with new shares. Waiting for the next draw ...`);
  }
  const [joined, left] = [without(next.committee, first.committee), without(first.committee, next.committee)];
  show(`4. In epoch ${next.epoch}, ${short(joined)} joined and ${short(left)} left.`, `/epochs/${next.epoch}`);

  // The members hold new shares of the same key, so devices and verifiers have nothing to update.
  const key = blsPublicKey(next.blsKey);
  assert.deepEqual(key, blsPublicKey(first.blsKey));
  assert(agent.trust !== undefined);
  assert(nobleBls.verify(key, certificateToSign(algorithm, agent.trust.externalAad, payload), signature));
  const encoded = Buffer.from(encodeCertificate(algorithm, payload, signature)).toString("base64url");
  show(
    `5. The earlier certificate verifies under the unchanged key, ${short([ethers.hexlify(key)])}...`,
    `/certificates#verify=${encoded}`,
  );
}

await main().catch(exitWithError);
