/** `swarmkeep fleet ...`: the registrar's commands, which provision batches of devices and register them. */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { openBatchFolder } from "../../client/registrar/batch-folder.js";
import { type DeviceLot, provisionBatch, writeProvisioning } from "../../client/registrar/factory.js";
import { withLedger } from "../../../committee/client/ledger.js";
import { giveCode } from "../../client/registrar/enrolment-code.js";
import { type KeyPlaces, readKeyToCertify, readPublicKeys } from "../../client/registrar/public-keys.js";
import { grantedScopes, nextBase } from "../../client/registrar/registrar.js";
import { createRegistrarFolder } from "../../client/registrar/registrar-folder.js";
import { findMaster } from "../../../shards/client/registrar/shard-master.js";
import { writeOutput } from "../../../base/runtime/output.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { readMeshFile } from "../../../base/runtime/mesh-file.js";
import { readPassphrase, readPin } from "../../../base/runtime/passphrase.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { scopeContains } from "../../../base/statements/scope.js";
import { when } from "../../../base/statements/time.js";
import { checkedScope, parseCount, parseDuration } from "../../../base/runtime/option-values.js";
import { type CommandContext, LIFETIMES, action, readInput } from "../../../cli/shared/command.js";
import { type CustodyOptions, custodyPlaces, withCustody, withCustodyOptions } from "../../../cli/shared/custody.js";
import type { Custody } from "../../../committee/client/custody-link.js";
import {
  type KeystoreOptions,
  type TokenOptions,
  fastKeystore,
  keystoreCost,
  tokenPlace,
  withTokenOptions,
} from "../../../cli/shared/options.js";
import { withRegistrar, withValidators } from "../../../cli/shared/sessions.js";
import { registerAcme } from "./acme.js";
import { batchPath, expectName, provisioningContext } from "./batches.js";
import { registerCoap } from "./coap.js";
import { registerRegistration } from "./register.js";
import { registerHostNames } from "./host-names.js";
import { registerSerials } from "./serials.js";
import { registerIssuer } from "./issuer.js";
import { registerPay } from "./pay.js";
import { deviceRoot } from "../../../shards/keys/derivation.js";

const KEY_TYPES = { ed25519: KEY_TYPE.ed25519, p256: KEY_TYPE.p256 } as const;

export function register(group: Command): void {
  withTokenOptions(
    withCustodyOptions(
      group
        .command("init")
        .description("create a registrar's account, which then needs a grant from the mesh's operators")
        .requiredOption("--mesh <file>", "mesh.json of the mesh"),
    ),
    "it contains the mesh",
  )
    .addOption(fastKeystore())
    .action(
      action<InitOptions>((context, options) => withCustody(context, (custody) => init(context, options, custody))),
    );
  group
    .command("provision")
    .description("create a batch of devices: keys, salts, the manifest, and a delivery for each device")
    .argument("<name>", "name of the batch")
    .option("--identity-keys <number>", "number of devices whose identity key is generated here", "0")
    .option("--pre-shared-keys <number>", "number of devices that join with a pre-shared key", "0")
    .option(
      "--public-keys <file...>",
      "public keys of devices that generated their own: PEM, PKCS#10, or a list in hexadecimal",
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
    .option("--device-passphrase-file <file>", "passphrase that seals the deliveries")
    .action(action(provision));
  registerRegistration(group);
  group
    .command("export")
    .description("write the provisioning files of some devices of a registered batch")
    .argument("<name>", "name of the batch")
    .requiredOption("--index <number...>", "indexes of the devices")
    .action(action(exportDevices));
  group
    .command("code")
    .description(
      "create a one-time code for the EST enrolment of a device of a registered batch, and send its hash to the validators",
    )
    .argument("<name>", "name of the batch")
    .requiredOption("--device <index>", "index of the device")
    .option(
      "--csr <file>",
      "certificate request (PKCS#10) or public key that the code is for; by default the manifest's key",
    )
    .option("--scope <scope>", "scope of the device's certificate; by default that of the batch")
    .option("--expires <time>", "validity of the code", "24h")
    .option("--out <file>", "write the code to this file, readable by its owner only, instead of the standard output")
    .action(action(code));
  registerAcme(group);
  registerCoap(group);
  registerPay(group);
  registerHostNames(group);
  registerSerials(group);
  registerIssuer(group);
}

async function code(
  context: CommandContext,
  options: {
    readonly device: string;
    readonly csr?: string;
    readonly scope?: string;
    readonly expires: string;
    readonly out?: string;
  },
  name = "",
): Promise<void> {
  const index = parseCount(options.device, "--device");
  const lifetimeSeconds = parseDuration(options.expires, "--expires");
  if (options.scope !== undefined) checkedScope(options.scope);
  const key =
    options.csr === undefined ? undefined : readKeyToCertify(await readInput(options.csr, 1 << 16), options.csr);
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, async (ledger) => {
      const batch = await openBatchFolder(batchPath(registrar, name));
      const given = await withValidators(ledger, (validators) =>
        giveCode(ledger, validators, registrar.wallet, batch, {
          index,
          lifetimeSeconds,
          ...(key && { key }),
          ...(options.scope !== undefined && { scope: options.scope }),
        }),
      );
      const { out } = options;
      if (out !== undefined) await writeOutput(out, `${given.code}\n`);
      const missed = given.validators.filter(({ error }) => error !== undefined).map(({ account }) => account);
      context.print(
        { device: index, ...(out === undefined ? { code: given.code } : { file: out }), expires: given.expiry, missed },
        [
          out === undefined ? `code         ${given.code}` : `code         in ${out}`,
          `user name    ${index}`,
          `valid until  ${when(given.expiry)}, once, for one key`,
          ...missed.map((account) => `not there    ${account} does not have it`),
        ].join("\n"),
      );
    }),
  );
}

type InitOptions = KeystoreOptions & TokenOptions & CustodyOptions & { readonly mesh: string };

async function init(context: CommandContext, options: InitOptions, custody: Custody): Promise<void> {
  const mesh = await readMeshFile(options.mesh);
  const folder = context.dataFolder("registrar");
  const place = tokenPlace(options, `swarmkeep registrar ${bytesToHex(mesh.meshId).slice(0, 16)}`);
  const { account } = custodyPlaces(options);
  const kept = account
    ? { custody, place: account }
    : place && { place, pin: await readPin(), mayExist: options.keyLabel !== undefined };
  const registrar = await createRegistrarFolder(folder, await context.passphrase(), mesh, keystoreCost(options), kept);
  try {
    context.print(
      { folder: registrar.folder.path, account: registrar.address },
      [
        `account      ${registrar.address}; fund it: it pays for registrations`,
        `next         the mesh's operators: swarmkeep mesh grant --registrar ${registrar.address} --scope ... --indexes ...`,
      ].join("\n"),
    );
  } finally {
    await registrar.close();
  }
}

interface ProvisionOptions {
  readonly identityKeys: string;
  readonly preSharedKeys: string;
  readonly publicKeys?: readonly string[];
  readonly csr?: readonly string[];
  readonly keyType: string;
  readonly class: string;
  readonly scope: string;
  readonly lifetime: string;
  readonly devicePassphraseFile?: string;
}

async function provision(context: CommandContext, options: ProvisionOptions, name = ""): Promise<void> {
  const lots = await lotsOf(options);
  const deviceClass = parseCount(options.class, "--class", 0xff);
  const lifetimeSeconds = parseDuration(options.lifetime, "--lifetime", LIFETIMES);
  checkedScope(options.scope);
  expectName(name);
  const devicePassphrase =
    options.devicePassphraseFile === undefined
      ? await context.passphrase()
      : await readPassphrase({ file: options.devicePassphraseFile });
  await withRegistrar(context, async (registrar) => {
    const master = await findMaster(registrar);
    let isGranted = false;
    const batch = await withLedger(registrar.mesh, async (ledger) => {
      const granted = await grantedScopes(ledger, registrar.address);
      isGranted = granted.some((scope) => scopeContains(scope, options.scope));
      return provisionBatch(batchPath(registrar, name), {
        ...(await provisioningContext(ledger)),
        lots,
        base: await nextBase(ledger),
        deviceClass,
        scope: options.scope,
        lifetimeSeconds,
        accounts: await ledger.contracts.registry.candidates(),
        devicePassphrase,
        sealer: registrar.sealer,
        shardRoot: master && ((meshId, device) => deviceRoot(master, meshId, device)),
      });
    }).finally(() => master?.close());
    const { base, count, manifestRoot } = batch.facts;
    context.print(
      { batch: name, base, count, manifestRoot, folder: batch.path, shardRoots: master !== undefined, isGranted },
      [
        `devices      ${base} to ${base + count - 1}`,
        `manifest     ${bytesToHex(manifestRoot)}`,
        `folder       ${batch.path}; the delivery of each device is in devices/<position>`,
        master === undefined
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

async function lotsOf(options: ProvisionOptions): Promise<DeviceLot[]> {
  const keyType = KEY_TYPES[options.keyType as keyof typeof KEY_TYPES];
  if (keyType === undefined) {
    throw new SwarmkeepError(`--key-type takes ed25519 or p256, not ${JSON.stringify(options.keyType)}`, {
      kind: "usage",
      code: "unsupported-key",
      advice: "Use one of these two.",
    });
  }
  const places: KeyPlaces = new Map();
  const keysOf = async (paths: readonly string[] = []): Promise<DeviceKey[]> => {
    const lists: DeviceKey[][] = [];
    for (const path of paths) lists.push(readPublicKeys(await readInput(path, 1 << 28), path, places));
    return lists.flat();
  };
  const lots: DeviceLot[] = [
    { join: "identity-key", keyType, count: parseCount(options.identityKeys, "--identity-keys") },
    { join: "pre-shared-key", count: parseCount(options.preSharedKeys, "--pre-shared-keys") },
    { join: "identity-key", publicKeys: await keysOf(options.publicKeys) },
    { join: "csr", publicKeys: await keysOf(options.csr) },
  ];
  return lots.filter((lot) => ("publicKeys" in lot ? lot.publicKeys.length : lot.count) > 0);
}

async function exportDevices(
  context: CommandContext,
  options: { readonly index: readonly string[] },
  name = "",
): Promise<void> {
  const indexes = options.index.map((index) => parseCount(index, "--index"));
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, async (ledger) => {
      const batch = await openBatchFolder(batchPath(registrar, name));
      const { base, count } = batch.facts;
      const outside = indexes.find((index) => index < base || index >= base + count);
      if (outside !== undefined) {
        throw new SwarmkeepError(`the batch has devices ${base} to ${base + count - 1}, not ${outside}`, {
          kind: "usage",
          code: "no-such-device",
          advice: "Give indexes of this batch.",
        });
      }
      const positions = indexes.map((index) => index - base);
      await writeProvisioning(
        batch.file,
        await batch.records(),
        batch.facts,
        await provisioningContext(ledger),
        positions,
      );
      const files = positions.map((position) => batch.file("devices", String(position), "provisioning.json"));
      context.print({ files }, files.join("\n"));
    }),
  );
}
