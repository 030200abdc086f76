/** Adds sealing to a device's shards. The file `retained-keys.sealed` has the keys of sealed data, by version of the map. */
import type { DeviceShards, DeviceShardsOptions } from "./shards/shards-interface.js";
import { type AgentShards, createDeviceShards } from "./shards/shards.js";
import { jointFiles } from "./shards/joint/files.js";
import { damagedKeysPath, jointKeys } from "../sealing/client/joint-keys.js";
import type { Clock } from "../base/runtime/clock.js";
import { erasureTime } from "../sealing/client/erasure-time.js";
import { nextKeysPath, retainedKeys } from "../sealing/client/retained-keys.js";
import { type DeviceSealing, createSealing } from "../sealing/client/sealing.js";

export type SealingShards = DeviceShards & DeviceSealing;

export function createSealingShards(options: DeviceShardsOptions, machine: Clock): AgentShards<DeviceSealing> {
  const path = options.store.folder.file("retained-keys.sealed");
  const believedTime = erasureTime(options.store.folder.file("erasure-time.json"), options.clock, machine);
  const joint = jointFiles(options.store.folder);
  const ofJoint = jointKeys(joint.retained, erasureTime(joint.erasureTime, options.clock, machine), options.onWarning);
  return createDeviceShards(options, {
    files: [path, nextKeysPath(path), joint.retained, damagedKeysPath(joint.retained)],
    open(access) {
      const sealing = createSealing(access, retainedKeys(path), believedTime, ofJoint);
      const { retain, retainJoint, retainStored, changeRoot, ...methods } = sealing;
      return { retain, retainJoint, retainStored, changeRoot, methods };
    },
  });
}
