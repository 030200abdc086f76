/** The keys with which a device opens what it has sealed under joint shards. No signing key follows from them. */
import { rename } from "node:fs/promises";

import { equalBytes } from "../../base/crypto/bytes.js";
import { eraseFile } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { sha256 } from "../../base/runtime/kdf.js";
import { when } from "../../base/statements/time.js";
import type { JointKeyInForce } from "../../shards/client/key-user.js";
import { ShardError } from "../../shards/core/errors.js";
import { MAXIMUM_RETAINED } from "../../shards/keys/fleet-key.js";
import { retainedUntil } from "../../shards/keys/retention.js";
import { type VersionKeys, keysOfSeed, unexpired, wipeDeviceKeys, withVersion } from "../keys/device-keys.js";
import type { SealedData } from "../keys/sealed-data.js";
import { isDamage, retainedKeys } from "./retained-keys.js";

const ASK_OWNER = "The fleet's owner opens the data with `swarmkeep shards open FILE --key owner.key --out FILE`.";

/** Keys are erased only when they have expired both by a time that the committee has signed and by the believed time. */
export interface JointKeys {
  /** Stores a key's message keys, and erases expired ones. */
  retain(key: JointKeyInForce, storageKey: Uint8Array): Promise<void>;
  expire(storageKey: Uint8Array, signedTime: number): Promise<void>;
  /** The caller erases the result. @throws SwarmkeepError `retained-keys-damaged` */
  read(storageKey: Uint8Array): Promise<readonly VersionKeys[]>;
}

/** Returns the path at which the last damaged file is kept. */
export function damagedKeysPath(path: string): string {
  return `${path}.damaged`;
}

/** @param believedTime see `erasureTime` */
export function jointKeys(
  path: string,
  believedTime: (isFirst: boolean) => Promise<number>,
  onWarning: ((warning: SwarmkeepError) => void) | undefined,
): JointKeys {
  const retained = retainedKeys(path);
  const damaged = (cause: unknown, outcome = ""): SwarmkeepError =>
    new SwarmkeepError(`${path} is damaged, or belongs to another device${outcome}`, {
      kind: "environment",
      code: "retained-keys-damaged",
      advice: ASK_OWNER,
      details: { path },
      cause,
    });
  return {
    async retain(key, storageKey) {
      const current = keysOfJoint(key);
      const change = async (before: readonly VersionKeys[]): Promise<readonly VersionKeys[]> => {
        const time = Math.min(key.claims.from, await believedTime(before.length === 0));
        const all = unexpired(key.retainSeconds === 0 ? before : withVersion(before, current), time);
        return all.length > MAXIMUM_RETAINED ? all.slice(1) : all;
      };
      try {
        await retained.change(storageKey, change);
      } catch (error) {
        if (!isDamage(error)) throw error;
        // Nobody can write these keys again, so the device begins a new file. The old one may belong to another folder.
        const aside = damagedKeysPath(path);
        await eraseFile(aside);
        await rename(path, aside);
        onWarning?.(damaged(error, `: it is now ${aside}, and the device begins a new file`));
        await retained.change(storageKey, change);
      } finally {
        wipeDeviceKeys([current]);
      }
    },
    expire: (storageKey, signedTime) =>
      retained.change(storageKey, async (all) => unexpired(all, Math.min(signedTime, await believedTime(false)))),
    read: (storageKey) =>
      retained.read(storageKey).catch((cause: unknown) => {
        throw isDamage(cause) ? damaged(cause) : cause;
      }),
  };
}

/** Returns the end of a key's retention in seconds since 1970, or `WHILE_IN_FORCE`. */
export function jointRetention({ claims, retainSeconds }: JointKeyInForce): number {
  return retainedUntil(claims.keepUntil, retainSeconds);
}

/** The caller erases the result. */
export function keysOfJoint(key: JointKeyInForce): VersionKeys {
  const { claims, seed, signedEntry } = key;
  return {
    version: claims.version,
    until: jointRetention(key),
    message: keysOfSeed(seed),
    opening: sha256(signedEntry),
  };
}

/**
 * Finds the keys of exactly this entry, so that the device detects a modified envelope before the owner does.
 * @throws ShardError `not-retained`
 */
export function namedKeys(
  { entry, signed }: NonNullable<SealedData["joint"]>,
  all: readonly VersionKeys[],
  isLive: (keys: VersionKeys) => boolean,
): VersionKeys {
  const name = sha256(signed);
  const found = all.find(({ opening }) => opening !== null && equalBytes(opening, name));
  if (found !== undefined && isLive(found)) return found;
  const { fleetId, device, version, period, turn } = entry;
  const why = found === undefined ? "is not retained on this device" : `was retained until ${when(found.until)}`;
  const message = `the data names the key of version ${version}, period ${period}, turn ${turn}, which ${why}`;
  throw new ShardError("not-retained", message, { fleetId, device, version, period, turn }, { advice: ASK_OWNER });
}
