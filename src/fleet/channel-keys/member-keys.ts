/**
 * Loads one validator's channel keys for a batch. Provisioning stores them for the candidates that exist at that time.
 * Keys for a later validator are derived from the deliveries, the only files that contain the pre-shared keys.
 */
import { fromHex0x } from "../../base/encoding/hex.js";
import { readLimited } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { type Sealer, openSealer } from "../../base/runtime/sealed-file.js";
import { validatorPreSharedKey } from "../../ca/core/pre-shared-key.js";
import { readPreSharedKey } from "../../ca/client/provisioning/keystore.js";
import {
  type BatchFolder,
  DEVICE_SEAL_FILE,
  channelKeysPath,
  channelKeysPurpose,
  deliveryPath,
} from "../batch-folder.js";
import { channelKeys, encodeChannelKeys } from "../factory.js";
import type { KeyedBatch } from "./keyed-batch.js";

/** Maximum number of deliveries named in an error message. */
const NAMED_DELIVERIES = 10;

export interface KeySecrets {
  readonly meshId: Uint8Array;
  /** Encrypts and decrypts the files in the registrar's folder. */
  readonly sealer: Sealer;
  /** Passphrases that may open the deliveries. */
  readonly passphrases: readonly string[];
}

/** Reads a validator's stored keys. Returns undefined if decryption fails, as for another registrar's file. */
function storedKeys(batch: BatchFolder, sealer: Sealer, account: string): Promise<Map<number, Uint8Array> | undefined> {
  return channelKeys(batch, sealer, account).catch((error: unknown) => {
    if (hasCode(error, "sealed-file-damaged")) return undefined;
    throw error;
  });
}

export interface MemberKeys {
  /** Channel keys by position in the batch. The caller must erase them. */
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
  // An undecryptable file may be the only copy of some keys, so overwrite it only with a complete list.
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
  // Fail if the file is missing, since `openSealer` would create it.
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
