/**
 * Derives a CoAP gateway's channel keys (docs/protocol/constrained-devices.md, section 1) from the deliveries of a
 * batch.
 */
import { readPreSharedKey } from "../ca/client/provisioning/keystore.js";
import { gatewayPreSharedKey } from "../ca/core/pre-shared-key.js";
import { readLimited } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { openSealer } from "../base/runtime/sealed-file.js";
import { JOIN_METHOD } from "../base/statements/cose.js";
import { type BatchFolder, DEVICE_SEAL_FILE, decodeRecord, deliveryPath } from "./batch-folder.js";
import { range } from "./factory.js";

export interface GatewayKeyOptions {
  readonly gateway: string;
  readonly meshId: Uint8Array;
  /** Passphrase of the deliveries. */
  readonly devicePassphrase: string;
  /** By default all devices of the batch that have a pre-shared key. */
  readonly indexes?: readonly number[] | undefined;
}

/**
 * Returns the keys by index. The caller must erase them.
 * @throws SwarmkeepError `not-registered`, `no-pre-shared-key`, `wrong-passphrase`, and file errors
 */
export async function gatewayKeys(batch: BatchFolder, order: GatewayKeyOptions): Promise<Map<number, Uint8Array>> {
  const { base, count, registered } = batch.facts;
  if (registered === undefined) {
    throw new SwarmkeepError("the batch is not registered yet, so the indexes of its devices may change", {
      kind: "usage",
      code: "not-registered",
      advice: "Run `swarmkeep fleet register BATCH` first.",
    });
  }
  const records = await batch.records();
  const hasKey = (index: number): boolean =>
    index >= base &&
    index < base + count &&
    decodeRecord(records, index - base).joinMethod === JOIN_METHOD.preSharedKey;
  const all = (): number[] => range(count).flatMap((position) => (hasKey(base + position) ? [base + position] : []));
  const indexes = order.indexes ?? all();
  const without = indexes.find((index) => !hasKey(index));
  if (indexes.length === 0 || without !== undefined) {
    throw new SwarmkeepError(
      `the batch has no device ${without === undefined ? "" : `${without} `}with a pre-shared key`,
      {
        kind: "usage",
        code: "no-pre-shared-key",
        advice: "Use devices that `swarmkeep fleet provision --pre-shared-keys` created.",
      },
    );
  }
  // Fail if the file is missing, since `openSealer` would create it.
  await readLimited(batch.file(DEVICE_SEAL_FILE));
  const sealer = await openSealer(batch.file(DEVICE_SEAL_FILE), order.devicePassphrase);
  try {
    const keys = new Map<number, Uint8Array>();
    for (const index of indexes) {
      const whole = await readPreSharedKey(sealer, (name) => batch.file(...deliveryPath(index - base), name));
      if (whole === undefined) throw erased(index);
      keys.set(index, gatewayPreSharedKey(whole, order.meshId, order.gateway));
      whole.fill(0);
    }
    return keys;
  } finally {
    sealer.wipe();
  }
}

function erased(index: number): SwarmkeepError {
  return new SwarmkeepError(`the delivery of device ${index} was erased, and its pre-shared key with it`, {
    kind: "environment",
    code: "key-missing",
    advice: "Restore the delivery, or name the other devices with --device.",
  });
}
