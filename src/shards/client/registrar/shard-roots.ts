/**
 * Serves devices that did not get their device root in the factory. The generator encrypts each root to the device's
 * identity key in the manifest, or to a key that the device has named (docs/protocol/shards.md, section 9), and delivers
 * it with the shards.
 */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { SHARD_ROOT_FILE } from "../../../ca/client/provisioning/keystore.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { readIfPresent } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { batchNames, decodeRecord, deliveryPath, manifestOf, openBatchFolder } from "../../../fleet/batch-folder.js";
import { isTlsOnly } from "../../../fleet/tls-only-keys.js";
import type { Batch } from "../../../ledger/projection.js";
import { batchesOfFleet } from "../../../committee/client/mesh-state.js";
import type { ShardContext } from "../../keys/derivation.js";
import { type SigningMaster, rootSignatureId, signRoot } from "../../keys/root-signature.js";
import { sealRoot, sealedRootId } from "../../keys/sealed-root.js";
import type { ShardRow } from "./shard-holders.js";
import { type GeneratorFiles, firstVersionOf } from "./carried-key.js";
import { readRequestedKeys } from "./requested-keys.js";

/**
 * Returns the key to which a device's root secret is encrypted. Undefined if the device already has its root,
 * or is in none of this folder's batches.
 */
export type RootRecipient = (device: number) => DeviceKey | undefined;

/** Returns a device's sealed root and the master's signature on that root; nothing for a device without a recipient. */
export async function rootRows(
  master: SigningMaster,
  recipient: DeviceKey | undefined,
  context: ShardContext,
): Promise<readonly ShardRow[]> {
  if (recipient === undefined) return [];
  const { device } = context;
  return [
    { id: sealedRootId(context), device, bytes: await sealRoot(master.source, recipient, context) },
    { id: rootSignatureId(context), device, bytes: await signRoot(master, context) },
  ];
}

/** Returns the recipients of a fleet's sealed roots. @throws the errors of `rootRecipients` */
export async function fleetRecipients(
  generator: GeneratorFiles & { readonly batches: string },
  fleetId: number,
): Promise<RootRecipient> {
  const appended = await batchesOfFleet(generator.ledger, fleetId);
  const listed = await rootRecipients(
    generator.batches,
    appended,
    fleetId,
    (await firstVersionOf(generator, fleetId)) > 0,
  );
  const requested = await readRequestedKeys(generator, fleetId);
  return (device) => requested.get(device)?.key ?? listed(device);
}

/**
 * Reads the fleet's batches, and returns the lookup of the identity key to which each device's root is encrypted.
 * @param batches the folder of the registrar's batches
 * @param appended the fleet's batches on the ledger
 * @param isMasterReplaced the roots in deliveries may be those of an earlier master
 * @throws SwarmkeepError `batch-damaged`, also if the keys differ from the manifest on the ledger: someone who changed
 *   them would get the devices' roots
 */
export async function rootRecipients(
  batches: string,
  appended: readonly Pick<Batch, "batch" | "base" | "manifestRoot">[],
  fleetId: number,
  isMasterReplaced = false,
): Promise<RootRecipient> {
  const parts: { readonly first: number; readonly end: number; readonly base: number; readonly records: Uint8Array }[] =
    [];
  for (const name of (await readdir(batches).catch(() => [])).filter((one) => !one.startsWith("."))) {
    const { facts, file, records: read } = await openBatchFolder(join(batches, name));
    // Match by manifest, not by the folder's registration record: `fleet register` writes that last, and a backup may
    // predate it.
    const listed = appended.find(
      ({ manifestRoot, base }) => manifestRoot === toHex0x(facts.manifestRoot) && Number(base) === facts.base,
    );
    if (listed === undefined && facts.registered?.fleetId !== fleetId) continue;
    const hasRoots = (await readIfPresent(file(...deliveryPath(0), SHARD_ROOT_FILE))) !== undefined;
    const given = hasRoots && !isMasterReplaced ? facts.deliveries : 0;
    if (given >= facts.count || facts.firstBoot !== undefined) continue;
    const records = await read();
    const root = manifestOf(records, facts.base, facts.deviceClass).root();
    const onLedger = (listed ?? appended.find(({ batch }) => Number(batch) === facts.registered?.batch))?.manifestRoot;
    if (onLedger === undefined || !equalBytes(root, fromHex0x(onLedger))) throw otherManifest(name, root, onLedger);
    parts.push({ first: facts.base + given, end: facts.base + facts.count, base: facts.base, records });
  }
  return (device) => {
    const part = parts.find(({ first, end }) => device >= first && device < end);
    const key = part && decodeRecord(part.records, device - part.base).key;
    return key && isTlsOnly(key) ? undefined : key;
  };
}

/** Returns false if the folder has all batches of a fleet, and none of their deliveries has a device root. */
export async function mayHaveRoots(
  { ledger, batches }: Pick<GeneratorFiles, "ledger"> & { readonly batches: string },
  fleetId: number,
): Promise<boolean> {
  const without = new Set<string>();
  for (const name of await batchNames(batches)) {
    const batch = await openBatchFolder(join(batches, name)).catch(() => undefined);
    if (batch !== undefined && (await readIfPresent(batch.file(...deliveryPath(0), SHARD_ROOT_FILE))) === undefined)
      without.add(toHex0x(batch.facts.manifestRoot));
  }
  return (await batchesOfFleet(ledger, fleetId)).some(({ manifestRoot }) => !without.has(manifestRoot));
}

function otherManifest(name: string, root: Uint8Array, onLedger: string | undefined): SwarmkeepError {
  return new SwarmkeepError(`the keys of the batch ${name} do not match its manifest on the ledger`, {
    kind: "environment",
    code: "batch-damaged",
    advice: "Restore the batch's folder from a backup.",
    details: { batch: name, root: toHex0x(root), onLedger },
  });
}
