/** A later one-time signature of a period by a device's agent, relative to one Ed25519 signature of node:crypto. */
import { generateKeyPairSync, randomBytes, sign } from "node:crypto";

import { writeAtomically } from "../../src/base/runtime/atomic-file.js";
import { DEFAULT_ONE_TIME_KEYS } from "../../src/shards/keys/one-time-keys.js";
import { removeScratchFolders } from "../../test/base/runtime/scratch.js";
import { makeDevice } from "../../test/device/device-fixture.js";
import { TestMesh } from "../../test/device/mesh-fixture.js";
import { JointMembers } from "../../test/shards/joint/members.js";
import type { OffchainFigure } from "../figure.js";
import { WARM_UP_TURNS, median } from "../ratio.js";
import { timeOf } from "./processor-time.js";

/** With the warm-up, these stay within the keys of one root. */
const [TURNS, COUNT] = [47, 20];

export const oneTimeSignOverPlain: OffchainFigure = {
  operation: "oneTimeSignOverPlain",
  unit: "x the processor time of one Ed25519 signature of node:crypto: a later one-time signature, without the counter's write",
  goal: 10,
  best: undefined,
  source: undefined,
  measure,
};

function timeOfTurn(work: () => unknown): Promise<number> {
  return timeOf([])(async () => {
    for (let i = 0; i < COUNT; i++) await work();
  });
}

async function measure(): Promise<number> {
  const mesh = await TestMesh.create(4);
  const members = await JointMembers.start(mesh);
  const { agent, store } = await makeDevice(mesh);
  try {
    members.post({ oneTimeKeys: DEFAULT_ONE_TIME_KEYS });
    await agent.enrol({ x509: true, validators: [mesh.validator(1).endpoint] });
    const shards = await agent.shards();
    const [digest, { privateKey }] = [randomBytes(64), generateKeyPairSync("ed25519")];
    const counter = store.folder.file("joint", "counter.json");
    await shards.signOnce(digest);
    const ratios: number[] = [];
    for (let turn = -WARM_UP_TURNS; turn < TURNS; turn++) {
      const whole = await timeOfTurn(() => shards.signOnce(digest, { offline: true }));
      const write = await timeOfTurn(() => writeAtomically(counter, '{"1":100}\n'));
      const plain = await timeOfTurn(() => sign(null, digest, privateKey));
      if (turn >= 0) ratios.push((whole - write) / plain);
    }
    return median(ratios);
  } finally {
    await agent.close();
    await members.close();
    await removeScratchFolders();
  }
}
