/**
 * Provisioning in the factory: generates keys, salts and pre-shared keys of devices, and one manifest root for a batch.
 * Keys may also be generated elsewhere, preferably in the devices, and only their public parts are used here.
 */
import { type KeyObject, randomBytes, randomFillSync } from "node:crypto";

import type { DeviceKey } from "../base/encoding/cose-key.js";
import { fromHex0x } from "../base/encoding/hex.js";
import type { ManifestTree } from "../ca/core/manifest.js";
import { generateDeviceKey, preSharedIdentityKey, softwareIdentity } from "../ca/client/provisioning/identity.js";
import {
  DEVICE_KDF,
  type DeviceSecret,
  SHARD_ROOT_FILE,
  type SealedFile,
  deliveryFile,
  shardRootFile,
} from "../ca/client/provisioning/keystore.js";
import {
  JOIN_METHOD_BITS,
  type JoinMethod,
  type Provisioning,
  encodeProvisioning,
} from "../ca/client/provisioning/provisioning.js";
import type { DeliveredTrust } from "../ca/client/provisioning/delivered-trust.js";
import { PRE_SHARED_KEY_LENGTH, validatorPreSharedKey } from "../ca/core/pre-shared-key.js";
import { readIfPresent, readLimited } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type FolderContent, replaceTogether } from "../base/runtime/file-group.js";
import type { MeshFile } from "../base/runtime/mesh-file.js";
import { type KdfCost, type Sealer, openSealer } from "../base/runtime/sealed-file.js";
import { loadWasmKeccak } from "../base/runtime/wasm-keccak.js";
import type { KeyType } from "../base/statements/cose.js";
import {
  type BatchFacts,
  type BatchFolder,
  DEVICE_SEAL_FILE,
  FIRST_BOOT_FILE,
  FORMER_MARKS_FILE,
  MAXIMUM_BATCH,
  RECORD_LENGTH,
  channelKeysPath,
  channelKeysPurpose,
  createBatchFolder,
  decodeRecord,
  deliveryPath,
  encodeRecord,
  manifestOf,
} from "./batch-folder.js";
import { INVENTORY_FILE } from "./inventory/inventory-file.js";
import type { PackedKeys } from "./inventory/packed.js";

/** Maximum number of devices whose folders are written immediately; others are written on request. */
export const MAXIMUM_DELIVERIES = 10_000;

const SALTS_AT_ONCE = 1_024;

/** Devices of one kind, in the order of their indexes. */
export type DeviceLot =
  /** The factory generates the keys. */
  | { readonly join: "identity-key"; readonly keyType: KeyType; readonly count: number }
  /** The factory generates pre-shared keys, from which devices derive their other keys. */
  | { readonly join: "pre-shared-key"; readonly count: number }
  /** The keys were generated elsewhere. */
  | { readonly join: "identity-key" | "csr"; readonly publicKeys: ListedKeys };

type ListedKeys = Pick<readonly DeviceKey[], "length" | "at"> & Partial<Pick<PackedKeys, "hashAt">>;

export interface BatchOptions
  extends
    Pick<
      BatchFacts,
      | "lastingNames"
      | "firstBoot"
      | "lineFleet"
      | "fleetName"
      | "profile"
      | "mark"
      | "replaces"
      | "isSpare"
      | "hasCertificates"
    >,
    DeliveredTrust {
  readonly mesh: MeshFile;
  /** Fingerprint of the current root certificate, if the mesh's original root key has been replaced. */
  readonly laterRoot?: Uint8Array | undefined;
  readonly lots: readonly DeviceLot[];
  /** Next free index on the ledger, at which the batch begins. */
  readonly base: number;
  readonly deviceClass: number;
  readonly scope: string;
  readonly lifetimeSeconds: number;
  /** `certificatePeriodSeconds` of the mesh. */
  readonly periodSeconds: number;
  /** Endpoints of validators from which devices get their first trust bundle. */
  readonly validators: readonly string[];
  /** Accounts of validators that get channel keys for devices with pre-shared keys. */
  readonly accounts: readonly string[];
  /** Passphrase with which the devices' owner opens the devices' secrets. */
  readonly devicePassphrase: string;
  /** Seals the registrar's own files. */
  readonly sealer: Sealer;
  /** Returns the device root, with which a device finds and decrypts its shards. If absent, deliveries contain none. */
  readonly shardRoot?: ((meshId: Uint8Array, device: number) => Promise<Uint8Array>) | undefined;
  readonly deviceCost?: KdfCost;
  /** Number of devices, from the first, that get a folder; by default all, up to the maximum, unless some cannot run the agent. */
  readonly deliveries?: number;
  /** Content of the inventory file, with a row for each device. */
  readonly inventory?: Uint8Array | undefined;
  /** Content of the file by which later imports recognise the devices of a former CA. */
  readonly formerMarks?: Uint8Array | undefined;
  /** Receives each step's progress, from 0 to 1. */
  readonly onProgress?: ((step: "manifest" | "deliveries", share: number) => void) | undefined;
}

/** Returns the number of devices. @throws SwarmkeepError `bad-batch-size` */
export function expectBatchSize(lots: readonly DeviceLot[]): number {
  const count = lots.reduce((sum, lot) => sum + sizeOf(lot), 0);
  const madeHere = lots.reduce((sum, lot) => sum + ("publicKeys" in lot ? 0 : lot.count), 0);
  if (count < 1 || count > MAXIMUM_BATCH || madeHere > MAXIMUM_DELIVERIES) {
    const limit = `1 to ${MAXIMUM_BATCH} devices, of which ${MAXIMUM_DELIVERIES} may have keys generated here`;
    throw new SwarmkeepError(`a batch has ${limit}, not ${count} and ${madeHere}`, {
      kind: "usage",
      code: "bad-batch-size",
      advice: "Provision several batches, or generate the keys in the devices and provide the public ones.",
      details: { count },
    });
  }
  return count;
}

/** @throws SwarmkeepError `bad-batch-size`, `batch-exists`, and file errors. */
export async function provisionBatch(path: string, order: BatchOptions): Promise<BatchFolder> {
  const count = expectBatchSize(order.lots);
  await loadWasmKeccak();
  const records = new Uint8Array(count * RECORD_LENGTH);
  const made = makeDevices(order.lots, records);
  const tree = manifestOf(records, order.base, order.deviceClass, (share) => order.onProgress?.("manifest", share));
  const facts: BatchFacts = {
    count,
    base: order.base,
    manifestRoot: tree.root(),
    deviceClass: order.deviceClass,
    scope: order.scope,
    lifetimeSeconds: order.lifetimeSeconds,
    ...(made.tlsOnlyKeys > 0 && { tlsOnlyKeys: made.tlsOnlyKeys }),
    ...(order.lastingNames && { lastingNames: order.lastingNames }),
    deliveries: order.deliveries ?? (count <= MAXIMUM_DELIVERIES && made.tlsOnlyKeys === 0 ? count : 0),
    ...(order.firstBoot === undefined && order.lots.every((lot) => "publicKeys" in lot) && { hasFactoryKeys: true }),
    ...(order.hasCertificates && { hasCertificates: true }),
    ...(made.privateKeys.size > 0 && { erasesKeys: true }),
    ...(order.firstBoot && { firstBoot: order.firstBoot, deliveries: 0 }),
    ...(order.lineFleet !== undefined && { lineFleet: order.lineFleet }),
    ...(order.fleetName !== undefined && { fleetName: order.fleetName }),
    ...(order.profile !== undefined && { profile: order.profile }),
    ...(order.mark !== undefined && { mark: order.mark }),
    ...(order.replaces !== undefined && { replaces: order.replaces }),
    ...(order.isSpare && { isSpare: true }),
    registered: undefined,
  };
  try {
    return await createBatchFolder(path, records, facts, async function* (file) {
      if (order.inventory) yield { folder: file(), files: [{ name: INVENTORY_FILE, content: order.inventory }] };
      if (order.formerMarks) yield { folder: file(), files: [{ name: FORMER_MARKS_FILE, content: order.formerMarks }] };
      yield* channelKeyFiles(file, order, made.preSharedKeys);
      yield* deliveries(file, order, made, { records, facts, tree });
    });
  } finally {
    for (const key of made.preSharedKeys.values()) key.fill(0);
  }
}

interface Made {
  readonly tlsOnlyKeys: number;
  readonly privateKeys: ReadonlyMap<number, KeyObject>;
  readonly preSharedKeys: ReadonlyMap<number, Uint8Array>;
}

function sizeOf(lot: DeviceLot): number {
  return "publicKeys" in lot ? lot.publicKeys.length : lot.count;
}

function makeDevices(lots: readonly DeviceLot[], records: Uint8Array): Made {
  const privateKeys = new Map<number, KeyObject>();
  const preSharedKeys = new Map<number, Uint8Array>();
  const salts = new Uint8Array(32 * SALTS_AT_ONCE);
  let [position, tlsOnlyKeys] = [0, 0];
  for (const lot of lots) {
    for (let i = 0; i < sizeOf(lot); i++, position++) {
      const slot = position % SALTS_AT_ONCE;
      if (slot === 0) randomFillSync(salts);
      const keyHash = "publicKeys" in lot ? lot.publicKeys.hashAt?.(i) : undefined;
      if (keyHash !== undefined) tlsOnlyKeys++;
      const salt = keyHash ?? salts.subarray(32 * slot, 32 * slot + 32);
      encodeRecord({ joinMethod: JOIN_METHOD_BITS[lot.join], key: keyOf(lot, i, position), salt }, records, position);
    }
  }
  return { privateKeys, preSharedKeys, tlsOnlyKeys };

  function keyOf(lot: DeviceLot, i: number, at: number): DeviceKey {
    if ("publicKeys" in lot) return lot.publicKeys.at(i) as DeviceKey;
    if (lot.join === "pre-shared-key") {
      const preSharedKey = new Uint8Array(randomBytes(PRE_SHARED_KEY_LENGTH));
      preSharedKeys.set(at, preSharedKey);
      return softwareIdentity(preSharedIdentityKey(preSharedKey)).key;
    }
    const privateKey = generateDeviceKey(lot.keyType);
    privateKeys.set(at, privateKey);
    return softwareIdentity(privateKey).key;
  }
}

type FileOf = (...names: string[]) => string;

/**
 * Each validator's list is a separate file, so that transporting one reveals no other validator's channel keys.
 */
function* channelKeyFiles(
  file: FileOf,
  order: BatchOptions,
  preSharedKeys: Made["preSharedKeys"],
): Generator<FolderContent> {
  if (preSharedKeys.size === 0) return;
  for (const account of order.accounts) {
    const keyOf = (whole: Uint8Array): Uint8Array =>
      validatorPreSharedKey(whole, order.mesh.meshId, fromHex0x(account));
    const keys = new Map([...preSharedKeys].map(([position, whole]) => [position, keyOf(whole)]));
    const list = encodeChannelKeys(keys);
    for (const key of keys.values()) key.fill(0);
    const content = order.sealer.seal(channelKeysPurpose(account), list);
    list.fill(0);
    const [folder, name] = channelKeysPath(account);
    yield { folder: file(folder), files: [{ name, content }] };
  }
}

/** Returns the content of a validator's file, in the order of `keys`. The caller must erase it. */
export function encodeChannelKeys(keys: ReadonlyMap<number, Uint8Array>): Uint8Array {
  const list = Buffer.alloc(keys.size * 36);
  for (const [i, [position, key]] of [...keys].entries()) {
    list.writeUInt32BE(position, 36 * i);
    list.set(key, 36 * i + 4);
  }
  return list;
}

/** Returns one validator's channel keys of a batch, by position. The caller must erase them. */
export async function channelKeys(
  batch: BatchFolder,
  sealer: Sealer,
  account: string,
): Promise<Map<number, Uint8Array>> {
  const list = await sealer.readIfPresent(batch.file(...channelKeysPath(account)), channelKeysPurpose(account));
  if (list === undefined) return new Map();
  const view = new DataView(list.buffer, list.byteOffset, list.length);
  const keys = new Map(
    Array.from({ length: list.length / 36 }, (_, i) => [view.getUint32(36 * i), list.slice(36 * i + 4, 36 * i + 36)]),
  );
  list.fill(0);
  return keys;
}

/** A batch's devices and their Merkle tree. */
interface Listed {
  readonly records: Uint8Array;
  readonly facts: BatchFacts;
  readonly tree: ManifestTree;
}

/**
 * Yields the devices' delivery folders. One key seals them all, so each folder gets a copy of the file with that key's
 * derivation parameters.
 */
async function* deliveries(
  file: FileOf,
  order: BatchOptions,
  made: Made,
  listed: Listed,
): AsyncGenerator<FolderContent> {
  const { shardRoot } = order;
  const hasSecrets = made.privateKeys.size + made.preSharedKeys.size > 0 || shardRoot !== undefined;
  const header = file(DEVICE_SEAL_FILE);
  const sealer = hasSecrets
    ? await openSealer(header, order.devicePassphrase, order.deviceCost ?? DEVICE_KDF)
    : undefined;
  try {
    const seal = hasSecrets ? await readLimited(header) : undefined;
    for (let position = 0; position < listed.facts.count; position++) {
      const isDelivered = position < listed.facts.deliveries;
      const sealed: SealedFile[] = [];
      const secret = secretOf(made, position);
      if (sealer !== undefined && secret !== undefined) sealed.push(deliveryFile(sealer, secret));
      if (sealer !== undefined && shardRoot !== undefined && isDelivered) {
        const root = await shardRoot(order.mesh.meshId, order.base + position);
        sealed.push(shardRootFile(sealer, root));
        root.fill(0);
      }
      const files = [
        ...(seal === undefined || sealed.length === 0 ? [] : [{ name: "seal.json", content: seal }, ...sealed]),
        ...(isDelivered ? [provisioningFile(listed, order, position)] : []),
      ];
      if (files.length === 0) continue;
      order.onProgress?.("deliveries", position / listed.facts.count);
      yield { folder: file(...deliveryPath(position)), files };
    }
  } finally {
    sealer?.wipe();
  }
}

function secretOf({ privateKeys, preSharedKeys }: Made, position: number): DeviceSecret | undefined {
  const privateKey = privateKeys.get(position);
  if (privateKey !== undefined) return { kind: "key", privateKey };
  const preSharedKey = preSharedKeys.get(position);
  return preSharedKey && { kind: "pre-shared-key", preSharedKey };
}

/** The values in a provisioning file that do not come from the batch. */
export type ProvisioningContext = Pick<
  BatchOptions,
  "mesh" | "laterRoot" | "periodSeconds" | "validators" | keyof DeliveredTrust
>;

/**
 * Replaces the provisioning files of devices by position, in their folders of the batch. After a crash, some may be
 * unchanged: the call has to be repeated.
 */
export async function writeProvisioning(
  file: FileOf,
  records: Uint8Array,
  facts: BatchFacts,
  context: ProvisioningContext,
  positions: Iterable<number>,
): Promise<void> {
  const wanted = [...positions];
  const isShared = facts.firstBoot === "agent" && facts.registered !== undefined;
  if (wanted.length === 0 && !isShared) return;
  const listed = { records, facts, tree: manifestOf(records, facts.base, facts.deviceClass) };
  await replaceTogether(
    (function* () {
      if (isShared)
        yield { folder: file(), files: [{ ...provisioningFile(listed, context, 0), name: FIRST_BOOT_FILE }] };
      for (const position of wanted) {
        yield { folder: file(...deliveryPath(position)), files: [provisioningFile(listed, context, position)] };
      }
    })(),
  );
}

/** Returns the provisioning of a device by its position, without writing a file. */
export function provisionings(
  records: Uint8Array,
  facts: BatchFacts,
  context: ProvisioningContext,
): (position: number) => Provisioning {
  const listed = { records, facts, tree: manifestOf(records, facts.base, facts.deviceClass) };
  return (position) => provisioningAt(listed, context, position);
}

function provisioningFile(listed: Listed, context: ProvisioningContext, position: number) {
  return { name: "provisioning.json", content: encodeProvisioning(provisioningAt(listed, context, position)) };
}

function provisioningAt(
  { records, facts, tree }: Listed,
  context: ProvisioningContext,
  position: number,
): Provisioning {
  const { joinMethod, key, salt } = decodeRecord(records, position);
  return {
    meshId: context.mesh.meshId,
    chainId: context.mesh.chainId,
    anchor: fromHex0x(context.mesh.anchor),
    rootFingerprint: context.mesh.rootFingerprint,
    laterRoot: context.laterRoot,
    registry: context.registry,
    revocationList: context.revocationList,
    groupKeys: context.groupKeys,
    validators: [...new Set([...context.validators, ...(facts.lastingNames ?? [])])],
    periodSeconds: context.periodSeconds,
    lifetimeSeconds: facts.lifetimeSeconds,
    scope: facts.scope,
    joinMethod: joinMethodName(joinMethod),
    index: facts.base + position,
    enrolment: {
      fleetId: facts.registered?.fleetId ?? 0,
      batch: facts.registered?.batch ?? 0,
      root: facts.manifestRoot,
      base: facts.base,
      count: facts.count,
      salt,
      key,
      deviceClass: facts.deviceClass,
      path: tree.path(position),
    },
  };
}

function joinMethodName(bit: number): JoinMethod {
  const found = (Object.keys(JOIN_METHOD_BITS) as JoinMethod[]).find((name) => JOIN_METHOD_BITS[name] === bit);
  if (found !== undefined) return found;
  throw new RangeError(`unknown join method ${bit}`);
}

/**
 * Gives a batch that is not yet registered other device indexes, starting at `base`.
 * @throws SwarmkeepError `batch-has-shard-roots` if its deliveries contain device roots, which depend on the index
 */
export async function rebaseBatch(
  batch: BatchFolder,
  base: number,
  context: ProvisioningContext,
): Promise<BatchFolder> {
  if ((await readIfPresent(batch.file(...deliveryPath(0), SHARD_ROOT_FILE))) !== undefined) {
    throw new SwarmkeepError("the batch's devices have shard roots that were derived from their previous indexes", {
      kind: "usage",
      code: "batch-has-shard-roots",
      advice:
        "Provision a new batch under another name, and install it on the devices. Erase all copies of the old deliveries: another of your batches may have the same roots.",
      details: { batch: batch.path, base: batch.facts.base },
    });
  }
  const records = await batch.records();
  const manifestRoot = manifestOf(records, base, batch.facts.deviceClass).root();
  const moved = await batch.save({ ...batch.facts, base, manifestRoot });
  await writeProvisioning(moved.file, records, moved.facts, context, range(moved.facts.deliveries));
  return moved;
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i);
}
