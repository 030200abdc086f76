/** Adds sealing to a device's shards. The file `retained-keys.sealed` has the keys of sealed data, by version of the map. */
import { type DeviceShards, type DeviceShardsOptions, createDeviceShards } from "./shards/shards.js";
import type { Clock } from "../base/runtime/clock.js";
import { erasureTime } from "../sealing/client/erasure-time.js";
import { nextKeysPath, retainedKeys } from "../sealing/client/retained-keys.js";
import { type DeviceSealing, createSealing } from "../sealing/client/sealing.js";

export type SealingShards = DeviceShards & DeviceSealing;

export function createSealingShards(options: DeviceShardsOptions, machine: Clock): SealingShards {
  const path = options.store.folder.file("retained-keys.sealed");
  const believedTime = erasureTime(options.store.folder.file("erasure-time.json"), options.clock, machine);
  return createDeviceShards(options, {
    files: [path, nextKeysPath(path)],
    open(access) {
      const { retain, retainStored, changeRoot, ...methods } = createSealing(access, retainedKeys(path), believedTime);
      return { retain, retainStored, changeRoot, methods };
    },
  });
}
