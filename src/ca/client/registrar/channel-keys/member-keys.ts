/**
 * One validator's channel keys of a batch. The factory writes those of the candidates of its time; those of a later
 * validator are derived from the deliveries, which alone have the whole pre-shared keys.
 */
import { fromHex0x } from "../../../../base/encoding/hex.js";
import { readLimited } from "../../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../../base/runtime/errors.js";
import { type Sealer, openSealer } from "../../../../base/runtime/sealed-file.js";
import { validatorPreSharedKey } from "../../../core/pre-shared-key.js";
import { readPreSharedKey } from "../../device/keystore.js";
import {
  type BatchFolder,
  DEVICE_SEAL_FILE,
  channelKeysPath,
  channelKeysPurpose,
  deliveryPath,
} from "../batch-folder.js";
import { channelKeys, encodeChannelKeys } from "../factory.js";
import type { KeyedBatch } from "./keyed-batch.js";

/** Limit of the deliveries that an error names. */
const NAMED_DELIVERIES = 10;

export interface KeySecrets {
  readonly meshId: Uint8Array;
  /** Of the registrar's folder. */
  readonly sealer: Sealer;
  /** Passphrases that may open the deliveries. */
  readonly passphrases: readonly string[];
}

const hasCode = (error: unknown, code: string): boolean => error instanceof SwarmkeepError && error.code === code;

/** Returns undefined for a file that does not open, such as one that another registrar has sealed. */
export function storedKeys(
  batch: BatchFolder,
  sealer: Sealer,
  account: string,
): Promise<Map<number, Uint8Array> | undefined> {
  return channelKeys(batch, sealer, account).catch((error: unknown) => {
    if (hasCode(error, "sealed-file-damaged")) return undefined;
    throw error;
  });
}

export interface MemberKeys {
  /** By position. The caller must erase them. */
  readonly keys: Map<number, Uint8Array>;
  /** Why some keys are left out. */
  readonly error?: unknown;
}

/** Returns all keys that are stored or can be derived. @throws SwarmkeepError for the file of the stored keys */
export async function memberKeys(
  { batch, positions }: KeyedBatch,
  account: string,
  { meshId, sealer, passphrases }: KeySecrets,
): Promise<MemberKeys> {
  const stored = await storedKeys(batch, sealer, account);
  const keys = new Map(stored);
  if (keys.size === positions.length) return { keys };
  let deliveries: Sealer;
  try {
    deliveries = await openDeliveries(batch, passphrases);
  } catch (error) {
    return { keys, error };
  }
  try {
    for (const position of positions.filter((one) => !keys.has(one))) {
      const whole = await readPreSharedKey(deliveries, (name) => batch.file(...deliveryPath(position), name)).catch(
        () => undefined,
      );
      if (whole !== undefined) keys.set(position, validatorPreSharedKey(whole, meshId, fromHex0x(account)));
      whole?.fill(0);
    }
  } finally {
    deliveries.wipe();
  }
  // A file that does not open may be the only copy of some keys, so only a complete list replaces it.
  if (stored === undefined ? keys.size === positions.length : keys.size > stored.size) {
    const list = encodeChannelKeys(keys);
    await sealer
      .write(batch.file(...channelKeysPath(account)), channelKeysPurpose(account), list)
      .finally(() => list.fill(0));
  }
  const lost = positions.filter((one) => !keys.has(one));
  return { keys, error: lost.length === 0 ? undefined : unreadable(lost) };
}

function unreadable(positions: readonly number[]): SwarmkeepError {
  const names = positions.slice(0, NAMED_DELIVERIES).map((one) => deliveryPath(one).join("/"));
  if (positions.length > names.length) names.push(`and ${positions.length - names.length} more`);
  return new SwarmkeepError(`the pre-shared keys of these deliveries are erased or unreadable: ${names.join(", ")}`, {
    kind: "environment",
    code: "key-missing",
    advice:
      "Restore the deliveries; other devices are not affected. If no device of the batch will enrol again, run `swarmkeep fleet keys NAME --withhold`.",
  });
}

async function openDeliveries(batch: BatchFolder, passphrases: readonly string[]): Promise<Sealer> {
  // `openSealer` would create a missing file.
  await readLimited(batch.file(DEVICE_SEAL_FILE));
  for (const passphrase of passphrases) {
    try {
      return await openSealer(batch.file(DEVICE_SEAL_FILE), passphrase);
    } catch (error) {
      if (!hasCode(error, "wrong-passphrase")) throw error;
    }
  }
  throw new SwarmkeepError("the keys of a new validator derive from the deliveries, which have another passphrase", {
    kind: "environment",
    code: "deliveries-sealed",
    advice: "Give it to `swarmkeep fleet run` or `fleet keys` with --device-passphrase-file.",
  });
}
