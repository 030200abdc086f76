/** Steps of a scenario with rotations: a device with a pre-shared key enrols at members that came after its batch. */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { channelKeysPath, openBatchFolder } from "../../src/fleet/batch-folder.js";
import { swarmkeep } from "../cli/command-line.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { codeOf } from "../errors.js";
import { SCOPE, openFrom, untilRead } from "./devices.js";
import { rotateUntil } from "./epochs.js";
import type { ScenarioMesh } from "./harness.js";
import { daemon } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

/** Registers a batch at a committee of four. @returns the steps for later, which replace at least two of its members */
export async function batchBeforeRotation(mesh: ScenarioMesh): Promise<() => Promise<void>> {
  const [folder, environment] = [join(mesh.folder, "keyed-registrar"), { SWARMKEEP_PASSPHRASE: PASSPHRASE }];
  const said = async (...words: string[]): Promise<string> => {
    // The metrics wait for a real standard output.
    const start = words.includes("metrics") ? swarmkeep : swarmkeepInProcess;
    const { code, stdout, stderr } = await start([...words, `--data=${folder}`], environment);
    if (words[0] !== "doctor") expect(code, stderr).to.equal(0);
    return stdout + stderr;
  };
  const untilSaid = (text: RegExp, ...words: string[]) =>
    eventually(`${words.join(" ")} says ${text}`, async () => expect(await said(...words)).to.match(text) && true);
  const { groupKeys } = mesh.ledger.contracts;
  await said("fleet", "init", `--mesh=${mesh.meshFile}`, "--fast-keystore");
  await writeAccountKeystore(join(folder, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
  await said("fleet", "provision", "lamps", "--pre-shared-keys=1", `--scope=${SCOPE}`, "--lifetime=1h");
  await said("fleet", "register", "lamps", "--allow-overlap", "--new-fleet");
  await untilRead(mesh, await mesh.ledger.endpoint.newestBlock());
  await said("fleet", "keys", "lamps");
  const [batch, first] = [await openBatchFolder(join(folder, "batches", "lamps")), await groupKeys.committee()];
  // As if the others were admitted later.
  for (const { place } of mesh.validators)
    if (!first.includes(place.account)) await rm(batch.file(...channelKeysPath(place.account)));

  return async () => {
    await rotateUntil(
      mesh,
      "two members are new",
      async () => (await groupKeys.committee()).filter((one) => !first.includes(one)).length >= 2,
    );
    await untilSaid(/PROBLEM +channel-keys +[12] of 4 members/, "doctor");
    await untilSaid(/warning: [12] of 4 members confirm the channel keys of batch lamps/, "fleet", "list");
    await untilSaid(/blocked_batches_count\{.*\} 1/, "fleet", "metrics");
    const { agent } = await openFrom({ mesh, batch, fleetId: 0, receipt: undefined, keysGiven: 0 }, 0);
    expect(await codeOf(agent.enrol({ attempts: 1 }))).not.to.equal("done");
    const { child, ended } = daemon(
      ["fleet", "run", "--interval=2s", `--data=${folder}`],
      join(mesh.folder, "registrar.log"),
    );
    try {
      await untilSaid(/ok +channel-keys/, "doctor");
      await eventually("the device enrols", () => agent.enrol());
      await said("fleet", "keys", "lamps", "--withhold");
      expect(await said("doctor")).not.to.contain("channel-keys");
    } finally {
      child.kill();
      await Promise.all([ended, agent.close()]);
    }
  };
}
