/** Adds sealing to a device's shards. The file `retained-keys.sealed` has the keys of sealed data, by version of the map. */
import { type DeviceShards, type DeviceShardsOptions, createDeviceShards } from "./shards/shards.js";
import { retainedKeys } from "../sealing/client/retained-keys.js";
import { type DeviceSealing, createSealing } from "../sealing/client/sealing.js";

export type SealingShards = DeviceShards & DeviceSealing;

export function createSealingShards(options: DeviceShardsOptions): SealingShards {
  const path = options.store.folder.file("retained-keys.sealed");
  return createDeviceShards(options, {
    files: [path],
    open(access) {
      const { retain, retainStored, ...methods } = createSealing(access, retainedKeys(path));
      return { retain, retainStored, methods };
    },
  });
}
