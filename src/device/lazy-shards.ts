/** An agent's shards, whose code is loaded only by a device that uses them. */
import { existsSync } from "node:fs";

import type { Clock } from "../base/runtime/clock.js";
import type { SealingShards, createSealingShards } from "./sealing.js";
import type { DeviceShardsOptions } from "./shards/shards-interface.js";
import { JOINT_FOLDER } from "./store.js";

export interface LazyShards {
  methods(): Promise<SealingShards>;
  /** Notes a member that has answered a regular check, for the next `keepKey`. */
  hear(seat: number): void;
  /** See `KeepKey`. */
  keepKey(signal?: AbortSignal): Promise<number>;
  /** Erases the secrets in memory. */
  forget(): Promise<void>;
  close(): Promise<void>;
}

export function lazyShards(options: DeviceShardsOptions, machine: Clock): LazyShards {
  const heard = new Set<number>();
  let shards: ReturnType<typeof createSealingShards> | undefined;
  const load = async (): Promise<NonNullable<typeof shards>> => {
    const { createSealingShards: create } = await import("./sealing.js");
    return (shards ??= create(options, machine));
  };
  return {
    methods: async () => (await load()).methods,
    hear: (seat) => void heard.add(seat),
    async keepKey(signal) {
      const seats = [...heard];
      heard.clear();
      return existsSync(options.store.folder.file(JOINT_FOLDER)) ? (await load()).keepKey(seats, signal) : Infinity;
    },
    forget: async () => shards?.forget(),
    close: async () => shards?.close(),
  };
}
