/**
 * Devices without a shard root from the factory: the generator seals the root to the identity keys in the manifest
 * (docs/protocol.md, section 20.9), and delivers it with the shards.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { SHARD_ROOT_FILE } from "../../../ca/client/device/keystore.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { readIfPresent } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { decodeRecord, deliveryPath, manifestOf, openBatchFolder } from "../../../ca/client/registrar/batch-folder.js";
import type { Batch } from "../../../base/ledger/projection.js";

/** Returns the identity key of a device; undefined if it has its root, or belongs to no batch of this folder. */
export type RootRecipient = (device: number) => DeviceKey | undefined;

/**
 * @param batches the folder of the registrar's batches
 * @param appended the fleet's batches on the ledger
 * @throws SwarmkeepError `batch-damaged`, also if the keys differ from the manifest on the ledger: someone who changed them would get the
 * devices' roots
 */
export async function rootRecipients(
  batches: string,
  appended: readonly Pick<Batch, "batch" | "base" | "manifestRoot">[],
  fleetId: number,
): Promise<RootRecipient> {
  const parts: { readonly first: number; readonly end: number; readonly base: number; readonly records: Uint8Array }[] =
    [];
  for (const name of (await readdir(batches).catch(() => [])).filter((one) => !one.startsWith("."))) {
    const { facts, file, records: read } = await openBatchFolder(join(batches, name));
    // The ledger has a batch before `fleet register` records that in its folder, and a backup may be older than both.
    const listed = appended.find(
      ({ manifestRoot, base }) => manifestRoot === toHex0x(facts.manifestRoot) && Number(base) === facts.base,
    );
    if (listed === undefined && facts.registered?.fleetId !== fleetId) continue;
    const hasRoots = (await readIfPresent(file(...deliveryPath(0), SHARD_ROOT_FILE))) !== undefined;
    const given = hasRoots ? facts.deliveries : 0;
    if (given >= facts.count) continue;
    const records = await read();
    const root = manifestOf(records, facts.base, facts.deviceClass).root();
    const onLedger = (listed ?? appended.find(({ batch }) => Number(batch) === facts.registered?.batch))?.manifestRoot;
    if (onLedger === undefined || !equalBytes(root, fromHex0x(onLedger))) throw otherManifest(name, root, onLedger);
    parts.push({ first: facts.base + given, end: facts.base + facts.count, base: facts.base, records });
  }
  return (device) => {
    const part = parts.find(({ first, end }) => device >= first && device < end);
    return part && decodeRecord(part.records, device - part.base).key;
  };
}

function otherManifest(name: string, root: Uint8Array, onLedger: string | undefined): SwarmkeepError {
  return new SwarmkeepError(`the keys of the batch ${name} do not match its manifest on the ledger`, {
    kind: "environment",
    code: "batch-damaged",
    advice: "Restore the batch's folder from a backup.",
    details: { batch: name, root: toHex0x(root), onLedger },
  });
}
