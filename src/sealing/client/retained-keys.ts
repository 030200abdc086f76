/**
 * The file with the keys with which a device opens data that it sealed under earlier shard versions
 * (docs/protocol/shards.md, section 10). It contains neither shards nor the secret ("seed") rebuilt from them, so
 * the one-time signing keys of those versions cannot be derived from it.
 */
import { eraseFile, readIfPresent, replaceErasing } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { type VersionKeys, openDeviceKeys, sealDeviceKeys, wipeDeviceKeys } from "../keys/device-keys.js";
import { ShardError } from "../../shards/core/errors.js";
import { MAXIMUM_KEY_BYTES } from "../../shards/keys/fleet-key.js";

type Versions = readonly VersionKeys[];

export interface RetainedKeys {
  /** The caller erases the result. @throws SwarmkeepError `retained-keys-damaged` */
  read(root: Uint8Array): Promise<Versions>;
  /**
   * Stores the result of `change` unless it is its argument. Changes run one after another.
   * @param options `repair`: replaces a damaged file
   */
  change(
    root: Uint8Array,
    change: (versions: Versions) => Promise<Versions> | Versions,
    options?: { readonly repair?: boolean },
  ): Promise<void>;
  /** Encrypts the keys under another root. A damaged file stays as it is. @param commit stores the new root */
  changeRoot(from: Uint8Array, to: Uint8Array, commit: () => Promise<void>): Promise<void>;
}

/** Returns the path of the copy under the next root, which exists while the root changes. */
export function nextKeysPath(path: string): string {
  return `${path}.next`;
}

export function isDamage(error: unknown): boolean {
  return error instanceof SwarmkeepError && error.code === "retained-keys-damaged";
}

export function retainedKeys(path: string): RetainedKeys {
  const changes = new WorkQueue();
  const nextPath = nextKeysPath(path);
  /** Completes a change of the root, or drops one that was interrupted before the new root was stored. */
  const settle = async (root: Uint8Array): Promise<void> => {
    const content = await readIfPresent(nextPath, MAXIMUM_KEY_BYTES);
    if (content === undefined) return;
    try {
      wipeDeviceKeys(await openDeviceKeys(root, content));
      await replaceErasing(path, content);
    } catch (error) {
      if (!(error instanceof ShardError)) throw error;
    }
    await eraseFile(nextPath);
  };
  const read = async (root: Uint8Array): Promise<Versions> => {
    await settle(root);
    const content = await readIfPresent(path, MAXIMUM_KEY_BYTES);
    if (content === undefined) return [];
    return openDeviceKeys(root, content).catch((cause: unknown) => {
      if (!(cause instanceof ShardError)) throw cause;
      throw new SwarmkeepError(`${path} is damaged, or belongs to another device`, {
        kind: "environment",
        code: "retained-keys-damaged",
        advice:
          "Get the keys from the registrar (`swarmkeep shards delegate --device`), and run `device restore-keys FILE`.",
        details: { path },
        cause,
      });
    });
  };
  return {
    read: (root) => changes.run(() => read(root)),
    changeRoot: (from, to, commit) =>
      changes.run(async () => {
        const versions = await read(from).catch((error: unknown) =>
          isDamage(error) ? undefined : Promise.reject(error),
        );
        if (versions !== undefined)
          await replaceErasing(nextPath, await sealDeviceKeys(to, versions).finally(() => wipeDeviceKeys(versions)));
        await commit();
        await settle(to);
      }),
    change(root, change, { repair = false } = {}) {
      return changes.run(async () => {
        const before = await read(root).catch((error: unknown) => {
          if (repair && isDamage(error)) return [];
          throw error;
        });
        try {
          const after = await change(before);
          if (after !== before) await replaceErasing(path, await sealDeviceKeys(root, after));
        } finally {
          wipeDeviceKeys(before);
        }
      });
    },
  };
}
