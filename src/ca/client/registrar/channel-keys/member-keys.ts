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

/**
 * Returns the keys by position, without those whose delivery was erased. The caller must erase them.
 * @throws SwarmkeepError `deliveries-sealed`, and those of files
 */
export async function memberKeys(
  { batch, positions }: KeyedBatch,
  account: string,
  { meshId, sealer, passphrases }: KeySecrets,
): Promise<Map<number, Uint8Array>> {
  const stored = await storedKeys(batch, sealer, account);
  const keys = new Map(stored);
  if (keys.size === positions.length) return keys;
  const deliveries = await openDeliveries(batch, passphrases).catch((error: unknown) => {
    if (keys.size === 0) throw error;
  });
  if (deliveries === undefined) return keys;
  try {
    for (const position of positions.filter((one) => !keys.has(one))) {
      const whole = await readPreSharedKey(deliveries, (name) => batch.file(...deliveryPath(position), name));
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
  return keys;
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
