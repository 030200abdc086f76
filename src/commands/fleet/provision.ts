/** `swarmkeep fleet provision`: creates a batch of devices, from numbers, lists of keys, or an inventory. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { type Command, Option } from "commander";

import { during } from "../../base/runtime/activity.js";
import { FIRST_BOOT_CLIENTS, type FirstBootClient, NO_KEY } from "../../ca/core/first-boot.js";
import { ANY_KEY_WARNING } from "./code.js";
import { warn } from "./named-devices.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { MAXIMUM_LASTING_NAMES } from "../../fleet/batch-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { collectGarbage } from "../../base/runtime/memory.js";
import { checkedScope, parseCount, parseDuration } from "../../base/runtime/option-values.js";
import { readPassphrase } from "../../base/runtime/passphrase.js";
import { KEY_TYPE, type KeyType } from "../../base/statements/cose.js";
import { scopeContains } from "../../base/statements/scope.js";
import { type CommandContext, LIFETIMES, action } from "../../terminal/command.js";
import { withRegistrar } from "../shared/sessions.js";
import { withLedger } from "../../committee/client/ledger.js";
import { findMaster } from "../../shards/client/registrar/shard-master.js";
import { deviceRoot } from "../../shards/keys/derivation.js";
import { JOIN_METHOD_BITS, type JoinMethod } from "../../ca/client/provisioning/provisioning.js";
import { type DeviceLot, expectBatchSize, provisionBatch } from "../../fleet/factory.js";
import { RowLocations } from "../../fleet/inventory/device-list.js";
import { NEW_BATCH_ROLES, type ImportedList, importInventory } from "../../fleet/inventory/import.js";
import { PackedKeys } from "../../fleet/inventory/packed.js";
import { addPublicKeys } from "../../fleet/public-keys.js";
import { grantedScopes } from "../../fleet/grants.js";
import { nextBase } from "../../fleet/registrar.js";
import { batchPath, expectName, provisioningContext } from "./batches.js";
import { type ListFlags, describeList, listOptionsOf, listSourceOf, withListOptions } from "./list-options.js";

const KEY_TYPES = { ed25519: KEY_TYPE.ed25519, p256: KEY_TYPE.p256 } as const;
const LARGE_BATCH = 100_000;

export function registerProvision(group: Command): void {
  const command = group
    .command("provision")
    .description("create a batch of devices: keys, salts, the manifest, and a delivery for each device")
    .argument("<name>", "name of the batch")
    .addOption(
      new Option(
        "--inventory <file>",
        "the factory's list of the devices, with or without their public keys: CSV, xlsx or PEM",
      ).conflicts(["identityKeys", "preSharedKeys", "publicKeys", "csr"]),
    )
    .addOption(
      new Option("--join <method>", "how the devices of --inventory join; by default identity-key").choices(
        Object.keys(JOIN_METHOD_BITS),
      ),
    )
    .addOption(
      new Option(
        "--first-boot <client>",
        "the devices of --inventory make their keys at first boot, and enrol with `fleet code`; with est, a single validator could substitute its own key",
      )
        .choices(FIRST_BOOT_CLIENTS)
        .conflicts("join"),
    )
    .option("--identity-keys <number>", "number of devices whose identity key is generated here", "0")
    .option("--pre-shared-keys <number>", "number of devices that join with a pre-shared key", "0")
    .option(
      "--public-keys <file...>",
      "public keys of devices that generated their own: as --inventory, but other columns are dropped",
    )
    .option("--csr <file...>", "as --public-keys, for devices that join with a PKCS#10 request")
    .option("--key-type <type>", "type of the generated keys: ed25519 or p256", "ed25519")
    .option(
      "--class <number>",
      "class of the devices: 0 sensor, 1 actuator, 2 gateway, others as the fleet defines",
      "0",
    )
    .requiredOption("--scope <scope>", "scope of the devices' certificates")
    .option("--lifetime <time>", "lifetime of the devices' certificates", "24h")
    .option(
      "--lasting-name <host:port...>",
      "stable DNS name at which devices can find a validator after all current validators have left",
    )
    .option("--device-passphrase-file <file>", "passphrase that seals the deliveries");
  withListOptions(command, NEW_BATCH_ROLES).action(action(provision));
}

interface ProvisionOptions extends ListFlags {
  readonly inventory?: string;
  readonly join?: JoinMethod;
  readonly firstBoot?: FirstBootClient;
  readonly identityKeys: string;
  readonly preSharedKeys: string;
  readonly publicKeys?: readonly string[];
  readonly csr?: readonly string[];
  readonly keyType: string;
  readonly class: string;
  readonly scope: string;
  readonly lifetime: string;
  readonly lastingName?: readonly string[];
  readonly devicePassphraseFile?: string;
}

async function provision(context: CommandContext, options: ProvisionOptions, name = ""): Promise<void> {
  const deviceClass = parseCount(options.class, "--class", 0xff);
  const lifetimeSeconds = parseDuration(options.lifetime, "--lifetime", LIFETIMES);
  checkedScope(options.scope);
  expectName(name);
  const lastingNames = options.lastingName && checkedLastingNames(options.lastingName);
  const keyType = keyTypeOf(options.keyType);
  const { lots, list } = await during("reading the list", (report) =>
    devicesOf(options, keyType, (share) => report("", share)),
  );
  const total = expectBatchSize(lots);
  const shown = list && describeList(list);
  const isTypeUnused = keyType !== keyTypeOf("ed25519") && !lots.some((lot) => "keyType" in lot);
  if (isTypeUnused && list !== undefined && options.firstBoot === undefined)
    warn(context, "--key-type has no effect, since no identity key is generated for this list");
  const isGenerated = list !== undefined && !lots.some((lot) => "publicKeys" in lot);
  const { firstBoot } = options;
  if (firstBoot === "est") warn(context, ANY_KEY_WARNING);
  const listLines = [
    ...(shown?.lines ?? []),
    ...(firstBoot ? ["keys         made at first boot; after the registration, `fleet code` issues the codes"] : []),
    ...(isGenerated
      ? [`keys         generated here: ${options.join === "pre-shared-key" ? "pre-shared" : options.keyType}`]
      : []),
  ];
  if (options.dryRun === true) {
    const text = [...listLines, `devices      ${total}; nothing was stored (--dry-run)`].join("\n");
    return context.print({ batch: name, count: total, inventory: shown?.value }, text);
  }
  // Free the list parser's tables before passphrase hashing allocates its 134 MB.
  if (total > LARGE_BATCH) collectGarbage();
  const devicePassphrase =
    options.devicePassphraseFile === undefined
      ? await context.passphrase()
      : await readPassphrase({ file: options.devicePassphraseFile });
  await withRegistrar(context, async (registrar) => {
    const master = firstBoot ? undefined : await findMaster(registrar);
    let isGranted = false;
    const batch = await withLedger(registrar.mesh, async (ledger) => {
      const granted = await grantedScopes(ledger, registrar.address);
      isGranted = granted.some((scope) => scopeContains(scope, options.scope));
      const order = {
        ...(await provisioningContext(ledger)),
        lots,
        ...(firstBoot && { firstBoot }),
        ...(lastingNames && { lastingNames }),
        base: await nextBase(ledger),
        deviceClass,
        scope: options.scope,
        lifetimeSeconds,
        accounts: await ledger.contracts.registry.candidates(),
        devicePassphrase,
        sealer: registrar.sealer,
        shardRoot: master && ((meshId: Uint8Array, device: number) => deviceRoot(master, meshId, device)),
        inventory: list?.inventory,
      };
      return during("provisioning", (onProgress) =>
        provisionBatch(batchPath(registrar, name), { ...order, onProgress }),
      );
    }).finally(() => master?.close());
    const { base, count, manifestRoot } = batch.facts;
    context.print(
      {
        batch: name,
        base,
        count,
        manifestRoot,
        folder: batch.path,
        shardRoots: master !== undefined,
        isGranted,
        inventory: shown?.value,
      },
      [
        ...listLines,
        `devices      ${base} to ${base + count - 1}`,
        `manifest     ${bytesToHex(manifestRoot)}`,
        `folder       ${batch.path}${firstBoot ? "" : "; the delivery of each device is in devices/<position>"}`,
        `first start  devices look for the mesh at today's validators${lastingNames ? ` and at ${lastingNames.join(", ")}` : "; for long storage, add a DNS name with --lasting-name"}`,
        firstBoot
          ? "shards       each device requests its shard root at its first use"
          : master === undefined
            ? "shards       after `swarmkeep shards init`, each device gets its shard root with its first shards"
            : "shards       the deliveries contain the devices' shard roots",
        ...(isGranted
          ? []
          : [`grant        none covers ${options.scope} yet: ask the mesh's operators for one before registration`]),
        `next         ${context.next(`fleet register ${name}`)}`,
      ].join("\n"),
    );
  });
}

function checkedLastingNames(names: readonly string[]): readonly string[] {
  for (const name of names) parseEndpoint(name);
  if (names.length <= MAXIMUM_LASTING_NAMES) return names;
  throw conflict(
    `--lasting-name takes up to ${MAXIMUM_LASTING_NAMES} names, not ${names.length}`,
    "Give one name several addresses instead.",
  );
}

function keyTypeOf(name: string): KeyType {
  if (name === "ed25519" || name === "p256") return KEY_TYPES[name];
  throw new SwarmkeepError(`--key-type takes ed25519 or p256, not ${JSON.stringify(name)}`, {
    kind: "usage",
    code: "unsupported-key",
    advice: "Use one of these two.",
  });
}

async function devicesOf(
  options: ProvisionOptions,
  keyType: KeyType,
  onProgress: (share: number) => void,
): Promise<{ readonly lots: readonly DeviceLot[]; readonly list?: ImportedList }> {
  const listOptions = { ...listOptionsOf(options, NEW_BATCH_ROLES), onProgress };
  if (options.inventory !== undefined) {
    const list = await importInventory(await listSourceOf(options.inventory), listOptions);
    if (options.firstBoot !== undefined)
      return { lots: [firstBootLot(list.keys, list.reading.devices, options.firstBoot)], list };
    return { lots: [lotOf(list.keys, list.reading.devices, options.join ?? "identity-key", keyType)], list };
  }
  if (options.firstBoot !== undefined)
    throw conflict("--first-boot needs --inventory", "Give the list of serial numbers with --inventory.");
  if (options.join !== undefined || options.column !== undefined) {
    throw conflict("--join and --column need --inventory", "Give the list with --inventory, or leave them out.");
  }
  const places = new RowLocations();
  const keysOf = async (paths: readonly string[] = []): Promise<PackedKeys> => {
    const keys = new PackedKeys();
    for (const path of paths) await addPublicKeys(keys, await listSourceOf(path), places, listOptions);
    return keys;
  };
  const lots: DeviceLot[] = [
    { join: "identity-key", keyType, count: parseCount(options.identityKeys, "--identity-keys") },
    { join: "pre-shared-key", count: parseCount(options.preSharedKeys, "--pre-shared-keys") },
    { join: "identity-key", publicKeys: await keysOf(options.publicKeys) },
    { join: "csr", publicKeys: await keysOf(options.csr) },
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

function conflict(problem: string, advice: string): SwarmkeepError {
  return new SwarmkeepError(problem, { kind: "usage", code: "conflicting-option", advice });
}
