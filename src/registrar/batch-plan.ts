/** The two steps of provisioning: reading a request, which needs no registrar, and writing the batch. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { parseEndpoint } from "../base/net/endpoint.js";
import { during } from "../base/runtime/activity.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import { checkedScope } from "../base/runtime/option-values.js";
import { KEY_TYPE, type KeyType } from "../base/statements/cose.js";
import { scopeContains } from "../base/statements/scope.js";
import { JOIN_METHOD_BITS, type JoinMethod } from "../ca/client/provisioning/provisioning.js";
import { FIRST_BOOT_CLIENTS, type FirstBootClient, NO_KEY } from "../ca/core/first-boot.js";
import { type BatchFolder, MAXIMUM_LASTING_NAMES } from "../fleet/batch-folder.js";
import { type BatchOptions, type DeviceLot, expectBatchSize, provisionBatch } from "../fleet/factory.js";
import { readFormerAuthorities } from "../fleet/former-ca/authorities.js";
import { compromisedKeys, expectSoundLots, rememberCompromised } from "../fleet/former-ca/compromised-keys.js";
import { earlierDevices, watchMovingIn } from "../fleet/former-ca/earlier-devices.js";
import type { FormerCa } from "../fleet/former-ca/listed-certificates.js";
import { defaultLifetime } from "../fleet/default-lifetime.js";
import { grantedScopes } from "../fleet/grants.js";
import { type ListOptions, RowLocations } from "../fleet/inventory/device-list.js";
import { importRows } from "../fleet/inventory/given-rows.js";
import { type NewList, importInventory } from "../fleet/inventory/import.js";
import type { ListSource } from "../fleet/inventory/list-source.js";
import { PackedKeys } from "../fleet/inventory/packed.js";
import { addPublicKeys } from "../fleet/public-keys.js";
import { nextBase } from "../fleet/registrar.js";
import { findMaster } from "../shards/client/registrar/shard-master.js";
import { deviceRoot } from "../shards/keys/derivation.js";
import { batchPath, expectName, provisioningContext } from "./batches.js";
import type { ProvisionRequest, ProvisionResult } from "./operations/provision-types.js";
import { conflict, expectChoice, expectLifetime, expectWhole } from "./requests.js";
import type { RegistrarSession } from "./session.js";

export const ANY_KEY_WARNING =
  "with --first-boot est, a code enrols any key: the validator that a device contacts, or another that sees the request, could enrol its own key instead. --first-boot agent prevents that";

type Devices = Pick<BatchOptions, "lots" | "inventory" | "formerMarks" | "firstBoot" | "hasCertificates">;
type RowSelection = Pick<ListOptions, "admits" | "passesRounded">;
type PlanRequest = ProvisionRequest & { readonly isDryRun?: boolean | undefined };

/** A checked request, whose lists are read. */
export interface BatchPlan {
  readonly name: string;
  readonly count: number;
  readonly order: Devices &
    Pick<
      BatchOptions,
      "lastingNames" | "deviceClass" | "scope" | "replaces" | "mark" | "fleetName" | "profile" | "deliveries"
    > &
    Pick<ProvisionRequest, "lifetimeSeconds">;
  /** How `inventory` was read. */
  readonly list: NewList | undefined;
  readonly warnings: readonly string[];
  /** Refuses the plan if the folder has outdated it. */
  readonly expectCurrent?: (() => Promise<void>) | undefined;
}

/**
 * @param folder the registrar's, whose devices are left out of a former CA's list. Except in a dry run, it gets
 *   the list's compromised keys at once, since a list without new devices makes no batch.
 * @param selection selects the rows of `inventory`
 * @throws SwarmkeepError for every error in the request
 */
export async function planBatch(request: PlanRequest, folder?: string, selection?: RowSelection): Promise<BatchPlan> {
  const { batch: name, firstBoot, lastingNames, lifetimeSeconds } = request;
  const terms = {
    deviceClass: expectWhole(request.deviceClass ?? 0, "deviceClass", 0xff),
    ...(lifetimeSeconds !== undefined && { lifetimeSeconds: expectLifetime(lifetimeSeconds, "lifetimeSeconds") }),
    scope: checkedScope(request.scope),
  };
  if (firstBoot !== undefined) expectChoice(firstBoot, "firstBoot", FIRST_BOOT_CLIENTS);
  expectName(name);
  if (lastingNames !== undefined) expectLastingNames(lastingNames);
  const keyType = KEY_TYPE[expectChoice(request.keyType ?? "ed25519", "keyType", ["ed25519", "p256"])];
  const expectCurrent =
    request.formerCa === undefined || folder === undefined ? undefined : await watchMovingIn(folder, name);
  const { list, ...devices } = await during("reading the list", (report) =>
    devicesOf(request, folder, keyType, { ...selection, onProgress: (share) => report("", share) }),
  );
  const count = expectBatchSize(devices.lots);
  if (request.isDryRun && folder !== undefined) await expectSoundLots(folder, devices.lots);
  const isTypeUnused = keyType !== KEY_TYPE.ed25519 && !devices.lots.some((lot) => "keyType" in lot);
  const warnings = [
    ...(isTypeUnused && devices.inventory !== undefined && firstBoot === undefined
      ? ["--key-type has no effect, since no identity key is generated for this list"]
      : []),
    ...(firstBoot === "est" ? [ANY_KEY_WARNING] : []),
    ...(list === undefined ? [] : certificateWarnings(list)),
  ];
  return {
    name,
    count,
    order: { ...terms, ...devices, ...(lastingNames && { lastingNames }) },
    list,
    warnings,
    expectCurrent,
  };
}

/** Writes the batch, in a folder turn. @param devicePassphrase by default the folder's */
export function provisionPlanned(
  session: RegistrarSession,
  plan: BatchPlan,
  devicePassphrase: string = session.passphrase,
): Promise<ProvisionResult> {
  const { name, order } = plan;
  return session.inTurn(async (turn) => {
    await plan.expectCurrent?.();
    await expectSoundLots(turn.folder, order.lots);
    const { registrar } = turn;
    const master = order.firstBoot ? undefined : await findMaster(registrar);
    const written = turn.connected(async ({ ledger }) => {
      const granted = await grantedScopes(ledger, registrar.address);
      const options: BatchOptions = {
        ...(await provisioningContext(ledger)),
        ...order,
        lifetimeSeconds: order.lifetimeSeconds ?? (await defaultLifetime(ledger, registrar.address, order.scope)),
        base: await nextBase(ledger),
        accounts: await ledger.contracts.registry.candidates(),
        devicePassphrase,
        sealer: registrar.sealer,
        shardRoot: master && ((meshId, device) => deviceRoot(master, meshId, device)),
      };
      const batch = await during("provisioning", (onProgress) =>
        provisionBatch(batchPath(registrar, name), { ...options, onProgress }),
      );
      return describeBatch(plan, batch, granted, master !== undefined && batch.facts.tlsOnlyKeys === undefined);
    });
    return written.finally(() => master?.close());
  });
}

/** @param granted the scopes of the registrar's grants */
export function describeBatch(
  plan: BatchPlan,
  batch: BatchFolder,
  granted: readonly string[],
  shardRoots: boolean,
): ProvisionResult {
  const { base, count, manifestRoot, scope } = batch.facts;
  const movingIn = plan.list?.movingIn;
  return {
    batch: plan.name,
    base,
    count,
    manifestRoot: bytesToHex(manifestRoot),
    folder: batch.path,
    shardRoots,
    isGranted: granted.some((one) => scopeContains(one, scope)),
    ...(movingIn && { leftOut: movingIn.leftOut, unlistedSerials: movingIn.unlistedSerials }),
    warnings: plan.warnings,
  };
}

function certificateWarnings({ movingIn, expired, tlsOnlyKeys }: NewList): readonly string[] {
  if (movingIn !== undefined) return movingIn.warnings;
  if (expired + tlsOnlyKeys === 0) return [];
  const ended = expired === 0 ? "" : `${expired} of the certificates have expired, and `;
  return [
    `${ended}no certificate was checked for revocation: all these devices can enrol. --former-ca leaves out revoked and expired ones, and keeps common names`,
  ];
}

async function formerCaOf(
  { formerCa, batch, isDryRun }: PlanRequest,
  folder: string | undefined,
): Promise<FormerCa | undefined> {
  if (formerCa === undefined) return undefined;
  const authorities = readFormerAuthorities(formerCa, Date.now() / 1000);
  if (folder === undefined) return { authorities };
  return {
    authorities,
    earlier: await earlierDevices(folder, batch),
    compromised: await compromisedKeys(folder),
    remember: !isDryRun && (await hasDataFolder(folder)) ? (keys) => rememberCompromised(folder, keys) : undefined,
  };
}

function expectLastingNames(names: readonly string[]): void {
  for (const name of names) parseEndpoint(name);
  if (names.length <= MAXIMUM_LASTING_NAMES) return;
  throw conflict(
    `--lasting-name takes up to ${MAXIMUM_LASTING_NAMES} names, not ${names.length}`,
    "Give one name several addresses instead.",
  );
}

async function devicesOf(
  request: PlanRequest,
  folder: string | undefined,
  keyType: KeyType,
  reading: RowSelection & Pick<ListOptions, "onProgress">,
): Promise<Devices & { readonly list?: NewList }> {
  const { devices, inventory, identityKeys, preSharedKeys, publicKeys, csr, join, firstBoot } = request;
  if (
    [devices, inventory, identityKeys ?? preSharedKeys ?? publicKeys ?? csr].filter((one) => one !== undefined).length >
    1
  )
    throw conflict("a batch takes its devices from one source", "Give either rows, or an inventory, or keys.");
  if (request.formerCa !== undefined && inventory === undefined)
    throw conflict("--former-ca needs --inventory", "Give the devices' certificates with --inventory.");
  if (join !== undefined && firstBoot !== undefined)
    throw conflict("join and firstBoot exclude each other", "Leave out one of them.");
  if (join !== undefined) expectChoice(join, "join", Object.keys(JOIN_METHOD_BITS) as JoinMethod[]);
  const listOptions = { columns: request.columns, sheet: request.sheet, encoding: request.encoding, ...reading };
  const listed = (keys: PackedKeys, count: number, hasCertificates: boolean): Devices => {
    // The registrar generates keys only if a join method asks for that.
    const client = firstBoot ?? (keys.length === 0 && join === undefined ? "agent" : undefined);
    if (client !== undefined) return { lots: [firstBootLot(keys, count, client)], firstBoot: client };
    return { lots: [lotOf(keys, count, join ?? "identity-key", keyType)], ...(hasCertificates && { hasCertificates }) };
  };
  if (inventory !== undefined) {
    const list = await importInventory(inventory, { ...listOptions, formerCa: await formerCaOf(request, folder) });
    const made = listed(list.keys, list.reading.devices, list.reading.keys.certificate !== undefined);
    return { ...made, inventory: list.inventory, formerMarks: list.movingIn?.marks, list };
  }
  if (devices !== undefined && request.columns === undefined) {
    const rows = importRows(devices);
    return { ...listed(rows.keys, devices.length, rows.hasCertificates), inventory: rows.inventory };
  }
  if (firstBoot !== undefined)
    throw conflict("--first-boot needs --inventory", "Give the list of serial numbers with --inventory.");
  if (join !== undefined || request.columns !== undefined)
    throw conflict("--join and --column need --inventory", "Give the list with --inventory, or leave them out.");
  const places = new RowLocations();
  const keysOf = async (sources: readonly ListSource[] = []): Promise<PackedKeys> => {
    const keys = new PackedKeys();
    for (const source of sources) await addPublicKeys(keys, source, places, listOptions);
    return keys;
  };
  const lots: DeviceLot[] = [
    { join: "identity-key", keyType, count: expectWhole(identityKeys ?? 0, "identityKeys") },
    { join: "pre-shared-key", count: expectWhole(preSharedKeys ?? 0, "preSharedKeys") },
    { join: "identity-key", publicKeys: await keysOf(publicKeys) },
    { join: "csr", publicKeys: await keysOf(csr) },
  ];
  return { lots: lots.filter((lot) => ("publicKeys" in lot ? lot.publicKeys.length : lot.count) > 0) };
}

function firstBootLot(keys: PackedKeys, length: number, client: FirstBootClient): DeviceLot {
  if (keys.length > 0)
    throw conflict(
      "--first-boot needs a list without keys",
      "Leave out --first-boot, or ignore the keys with --column key=none.",
    );
  return { join: client === "est" ? "csr" : "identity-key", publicKeys: { length, at: () => NO_KEY } };
}

function lotOf(publicKeys: PackedKeys, count: number, join: JoinMethod, keyType: KeyType): DeviceLot {
  if (publicKeys.length > 0) {
    if (join !== "pre-shared-key") return { join, publicKeys };
    throw conflict(
      "--join pre-shared-key needs a list without keys",
      "Leave out --join, or ignore the keys with --column key=none.",
    );
  }
  if (join !== "csr") return join === "identity-key" ? { join, keyType, count } : { join, count };
  throw conflict(
    "--join csr needs a list with keys",
    "Leave out --join, or name their column with --column key=HEADING. Devices that have no key yet need --first-boot.",
  );
}
