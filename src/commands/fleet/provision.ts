/** `swarmkeep fleet provision`: creates a batch of devices, from numbers, lists of keys, or an inventory. */
import { type Command, Option } from "commander";

import { FIRST_BOOT_CLIENTS, type FirstBootClient } from "../../ca/core/first-boot.js";
import { warn } from "../shared/warning.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { collectGarbage } from "../../base/runtime/memory.js";
import { LIFETIMES, parseCount, parseDuration } from "../../base/runtime/option-values.js";
import { readPassphrase } from "../../base/runtime/passphrase.js";
import { type CommandContext, action, readInput } from "../../terminal/command.js";
import { MAXIMUM_FORMER_CA_BYTES } from "../../fleet/former-ca/authorities.js";
import { withSession } from "../shared/sessions.js";
import { JOIN_METHOD_BITS, type JoinMethod } from "../../ca/client/provisioning/provisioning.js";
import { NEW_BATCH_ROLES } from "../../fleet/inventory/import.js";
import { planBatch, provisionPlanned } from "../../registrar/batch-plan.js";
import type { ProvisionRequest } from "../../registrar/operations/provision-types.js";
import { type ListFlags, describeList, listOptionsOf, listSourceOf, withListOptions } from "./list-options.js";

const LARGE_BATCH = 100_000;

export const classOption = (): Option =>
  new Option("--class <number>", "class of the devices: 0 sensor, 1 actuator, 2 gateway, others as the fleet defines");

export const lastingNameOption = (): Option =>
  new Option(
    "--lasting-name <host:port...>",
    "stable DNS name at which devices can find a validator after all current validators have left",
  );

export function registerProvision(group: Command): void {
  const command = group
    .command("provision")
    .description("create a batch of devices: keys, salts, the manifest, and a delivery for each device")
    .argument("<name>", "name of the batch")
    .addOption(
      new Option(
        "--inventory <file>",
        "the list of the devices, with or without their public keys or certificates: CSV, xlsx, PEM, DER or PKCS#7",
      ).conflicts(["identityKeys", "preSharedKeys", "publicKeys", "csr"]),
    )
    .option(
      "--former-ca <file>",
      "certificates and CRLs of the CA that issued those in --inventory, in PEM, DER or PKCS#7: leaves out revoked and expired ones, and keeps common names; may be repeated",
      (one, all: string[] = []) => [...all, one],
    )
    .addOption(
      new Option(
        "--join <method>",
        "how the devices of --inventory join; by default identity-key. For a list without keys, it generates them here",
      ).choices(Object.keys(JOIN_METHOD_BITS)),
    )
    .addOption(
      new Option(
        "--first-boot <client>",
        "the devices of --inventory make their keys at first boot, and enrol with `fleet code`; by default agent for a list without keys. With est, a single validator could substitute its own key",
      )
        .choices(FIRST_BOOT_CLIENTS)
        .conflicts("join"),
    )
    .option(
      "--identity-keys <number>",
      "number of devices whose identity key is generated here, and stays until `fleet run` sees them enrol",
      "0",
    )
    .option("--pre-shared-keys <number>", "number of devices that join with a pre-shared key", "0")
    .option(
      "--public-keys <file...>",
      "public keys of devices that generated their own: as --inventory, but other columns are dropped",
    )
    .option("--csr <file...>", "as --public-keys, for devices that join with a PKCS#10 request")
    .option("--key-type <type>", "type of the generated keys: ed25519 or p256", "ed25519")
    .addOption(classOption().default("0"))
    .requiredOption("--scope <scope>", "scope of the devices' certificates")
    .option(
      "--lifetime <time>",
      "lifetime of the devices' certificates; by default enough for the mesh's outage budget, such as 92h",
    )
    .addOption(lastingNameOption())
    .option("--device-passphrase-file <file>", "passphrase that seals the deliveries");
  withListOptions(command, NEW_BATCH_ROLES).action(action(provision));
}

interface ProvisionOptions extends ListFlags {
  readonly inventory?: string;
  readonly formerCa?: readonly string[];
  readonly join?: JoinMethod;
  readonly firstBoot?: FirstBootClient;
  readonly identityKeys: string;
  readonly preSharedKeys: string;
  readonly publicKeys?: readonly string[];
  readonly csr?: readonly string[];
  readonly keyType: string;
  readonly class: string;
  readonly scope: string;
  readonly lifetime?: string;
  readonly lastingName?: readonly string[];
  readonly devicePassphraseFile?: string;
}

async function provision(context: CommandContext, options: ProvisionOptions, name = ""): Promise<void> {
  const request = { ...(await requestOf(options, name)), isDryRun: options.dryRun };
  const plan = await planBatch(request, context.dataFolder("registrar"));
  const { count: total, list, order } = plan;
  const { firstBoot, lastingNames } = order;
  const { movingIn, tlsOnlyKeys = 0 } = list ?? {};
  const { rows, leftOut, unlistedSerials, rekeyed } = movingIn ?? {};
  const shown = list && describeList(list, rows);
  const account = { inventory: shown?.value, listedRows: rows, leftOut, unlistedSerials, rekeyed };
  const isGenerated = list !== undefined && !order.lots.some((lot) => "publicKeys" in lot);
  for (const warning of plan.warnings) warn(context, warning);
  const listLines = [
    ...(shown?.lines ?? []),
    ...(rows && rows > total
      ? [`left out     ${rows - total} of ${rows} rows; --json lists each with its reason`]
      : []),
    ...(unlistedSerials?.length
      ? [
          `UNCHECKED    the list lacks ${unlistedSerials.length} of the revoked certificates: read the warning before you register`,
        ]
      : []),
    ...(leftOut ? [`keys         ${total} of the former CA's certificates; none is generated`] : []),
    ...(firstBoot ? ["keys         made at first boot; after the registration, `fleet code` issues the codes"] : []),
    ...(isGenerated
      ? [`keys         generated here: ${options.join === "pre-shared-key" ? "pre-shared" : options.keyType}`]
      : []),
  ];
  if (options.dryRun === true) {
    const text = [...listLines, `devices      ${total}; nothing was stored (--dry-run)`].join("\n");
    return context.print({ batch: name, count: total, ...account }, text);
  }
  // Free the list parser's tables before passphrase hashing allocates its 134 MB.
  if (total > LARGE_BATCH) collectGarbage();
  const file = options.devicePassphraseFile;
  const own = file === undefined ? undefined : await readPassphrase({ file });
  const { warnings: _shown, ...result } = await withSession(context, async (session) =>
    provisionPlanned(session, plan, own ?? (await context.passphrase())),
  );
  const { base, count, manifestRoot, folder, shardRoots, isGranted } = result;
  const deliveries =
    tlsOnlyKeys === 0
      ? "; the delivery of each device is in devices/<position>"
      : `; ${tlsOnlyKeys} devices have RSA or P-384 keys and need EST, and \`fleet export\` writes deliveries for the others`;
  context.print(
    { ...result, ...account },
    [
      ...listLines,
      `devices      ${base} to ${base + count - 1}`,
      `manifest     ${manifestRoot}`,
      `folder       ${folder}${firstBoot ? "" : deliveries}`,
      `first start  devices look for the mesh at today's validators${lastingNames ? ` and at ${lastingNames.join(", ")}` : "; for long storage, add a DNS name with --lasting-name"}`,
      firstBoot
        ? "shards       each device requests its shard root at its first use"
        : !shardRoots
          ? "shards       after `swarmkeep shards init`, each device gets its shard root with its first shards"
          : "shards       the deliveries contain the devices' shard roots",
      ...(isGranted
        ? []
        : [`grant        none covers ${options.scope} yet: ask the mesh's operators for one before registration`]),
      `next         ${context.next(`fleet register ${name}`)}`,
    ].join("\n"),
  );
}

async function requestOf(options: ProvisionOptions, batch: string): Promise<ProvisionRequest> {
  const { scope, lifetime, join, firstBoot, inventory, publicKeys = [], csr = [] } = options;
  const { columns, ...reading } = listOptionsOf(options, NEW_BATCH_ROLES);
  const terms = {
    batch,
    scope,
    join,
    firstBoot,
    deviceClass: parseCount(options.class, "--class", 0xff),
    lifetimeSeconds: lifetime === undefined ? undefined : parseDuration(lifetime, "--lifetime", LIFETIMES),
    lastingNames: options.lastingName,
    keyType: keyTypeOf(options.keyType),
    ...reading,
    ...(options.formerCa !== undefined && {
      formerCa: await Promise.all(
        options.formerCa.map(async (path) => ({ path, content: await readInput(path, MAXIMUM_FORMER_CA_BYTES) })),
      ),
    }),
    ...(options.column !== undefined && { columns }),
  };
  if (inventory !== undefined) return { ...terms, inventory: await listSourceOf(inventory) };
  return {
    ...terms,
    identityKeys: parseCount(options.identityKeys, "--identity-keys"),
    preSharedKeys: parseCount(options.preSharedKeys, "--pre-shared-keys"),
    publicKeys: await Promise.all(publicKeys.map(listSourceOf)),
    csr: await Promise.all(csr.map(listSourceOf)),
  };
}

function keyTypeOf(name: string): "ed25519" | "p256" {
  if (name === "ed25519" || name === "p256") return name;
  throw new SwarmkeepError(`--key-type takes ed25519 or p256, not ${JSON.stringify(name)}`, {
    kind: "usage",
    code: "unsupported-key",
    advice: "Use one of these two.",
  });
}
