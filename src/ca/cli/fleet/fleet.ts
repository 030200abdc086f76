/** `swarmkeep fleet ...`: the registrar's commands, which provision batches of devices and register them. */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { openBatchFolder } from "../../client/registrar/batch-folder.js";
import { writeProvisioning } from "../../client/registrar/factory.js";
import { withLedger } from "../../../committee/client/ledger.js";
import { MAXIMUM_INDEXES, MAXIMUM_SCOPES } from "../../../committee/client/proposals/kinds/grant.js";
import { expiryOf } from "../../../committee/client/proposals/proposal-kind.js";
import { giveCode } from "../../client/registrar/enrolment-code.js";
import { readKeyToCertify } from "../../client/registrar/public-keys.js";
import {
  copyRegistrarFolder,
  createRegistrarFolder,
  prepareRegistrarFolder,
} from "../../client/registrar/registrar-folder.js";
import { writeOutput } from "../../../base/runtime/output.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { readMeshFile } from "../../../base/runtime/mesh-file.js";
import { readPin } from "../../../base/runtime/passphrase.js";
import { when } from "../../../base/statements/time.js";
import { checkedScope, parseCount, parseDuration } from "../../../base/runtime/option-values.js";
import { type CommandContext, action, readInput } from "../../../cli/shared/command.js";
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
import { batchPath, provisioningContext } from "./batches.js";
import { registerCoap } from "./coap.js";
import { registerGrants } from "./grants.js";
import { registerRegistration } from "./register.js";
import { registerHostNames } from "./host-names.js";
import { registerSerials } from "./serials.js";
import { registerIssuer } from "./issuer.js";
import { registerInventory } from "./inventory.js";
import { registerProvision } from "./provision.js";
import { registerPay } from "./pay.js";
import { registerFollow } from "./follow.js";
import { registerRun } from "./run.js";
import { DEVICE, namedDevice, namedDevices } from "./named-devices.js";
import { registerQuestions } from "./questions.js";

export function register(group: Command): void {
  withTokenOptions(
    withCustodyOptions(
      group
        .command("init")
        .description("create a registrar's account, which then needs a grant from the mesh's operators")
        .option("--mesh <file>", "mesh.json of the mesh; required if the mesh exists")
        .option(
          "--copy-of <folder>",
          "to replace a registrar: its folder, whose batches, shards and passphrase are kept",
        )
        .option("--scope <scope...>", "before the mesh is founded: request a grant for these scopes in its genesis")
        .option("--indexes <number>", "number of devices of that grant")
        .option("--lifetime <time>", "period of that grant", "365d"),
    ),
    "it contains the mesh",
  )
    .addOption(fastKeystore())
    .action(
      action<InitOptions>((context, options) => withCustody(context, (custody) => init(context, options, custody))),
    );
  registerProvision(group);
  registerInventory(group);
  registerRegistration(group);
  registerGrants(group);
  registerQuestions(group);
  registerFollow(group);
  registerRun(group);
  group
    .command("export")
    .description("write the provisioning files of some devices of a registered batch")
    .argument("<name>", "name of the batch")
    .requiredOption("--device <device...>", `the devices, each by ${DEVICE}`)
    .action(action(exportDevices));
  group
    .command("code")
    .description(
      "create a one-time code for the EST enrolment of a device of a registered batch, and send its hash to the validators",
    )
    .argument("<name>", "name of the batch")
    .requiredOption("--device <device>", DEVICE)
    .option(
      "--csr <file>",
      "certificate request (PKCS#10) or public key that the code is for; by default the manifest's key",
    )
    .option("--scope <scope>", "scope of the device's certificate; by default that of the batch")
    .option("--lifetime <time>", "validity of the code", "24h")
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
    readonly lifetime: string;
    readonly out?: string;
  },
  name = "",
): Promise<void> {
  const lifetimeSeconds = parseDuration(options.lifetime, "--lifetime");
  if (options.scope !== undefined) checkedScope(options.scope);
  const key =
    options.csr === undefined ? undefined : await readKeyToCertify(await readInput(options.csr, 1 << 16), options.csr);
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, async (ledger) => {
      const batch = await openBatchFolder(batchPath(registrar, name));
      const { index } = await namedDevice(context, registrar, options.device, name);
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

interface InitOptions extends KeystoreOptions, TokenOptions, CustodyOptions {
  readonly mesh?: string;
  readonly copyOf?: string;
  readonly scope?: readonly string[];
  readonly indexes?: string;
  readonly lifetime: string;
}

function incomplete(): never {
  throw new SwarmkeepError("a registrar needs either --mesh, or both --scope and --indexes", {
    kind: "usage",
    code: "missing-mandatory-option-value",
    advice: "Give --mesh if the mesh exists. Before its founding, the other two request a grant in its genesis.",
  });
}

async function keptAccount(options: InitOptions, custody: Custody, label: string) {
  const place = tokenPlace(options, `swarmkeep registrar ${label}`);
  const { account } = custodyPlaces(options);
  if (account) return { custody, place: account };
  return place && { place, pin: await readPin(), mayExist: options.keyLabel !== undefined };
}

/** Creates a registrar before its mesh, and its request for a grant in the genesis. */
async function initBeforeMesh(context: CommandContext, options: InitOptions, custody: Custody): Promise<void> {
  const scopes = (options.scope ?? incomplete()).map(checkedScope);
  const indexes = parseCount(options.indexes ?? incomplete(), "--indexes", MAXIMUM_INDEXES, 1);
  if (scopes.length > MAXIMUM_SCOPES || options.mesh !== context.globals.named?.mesh) {
    throw new SwarmkeepError(
      `--scope takes up to ${MAXIMUM_SCOPES} scopes, and only for a mesh that is not founded yet`,
      {
        kind: "usage",
        code: "bad-scope",
        advice: "In a mesh that exists, give only --mesh, and ask its operators for `swarmkeep mesh grant`.",
      },
    );
  }
  const grant = { scopes, indexes, expiry: Number(expiryOf(options)) };
  const [folder, kept] = [context.dataFolder("registrar"), await keptAccount(options, custody, "of a new mesh")];
  const made = await prepareRegistrarFolder(folder, await context.passphrase(), grant, keystoreCost(options), kept);
  context.print(
    made,
    [
      `account      ${made.account}`,
      `next         send ${made.initialGrant} to the founder, and save its mesh.json in ${made.folder}`,
    ].join("\n"),
  );
}

async function init(context: CommandContext, options: InitOptions, custody: Custody): Promise<void> {
  if ((options.scope ?? options.indexes) !== undefined) return initBeforeMesh(context, options, custody);
  const mesh = await readMeshFile(options.mesh ?? incomplete());
  const folder = context.dataFolder("registrar");
  const kept = await keptAccount(options, custody, bytesToHex(mesh.meshId).slice(0, 16));
  if (options.copyOf !== undefined) await copyRegistrarFolder(options.copyOf, folder, await context.passphrase());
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

async function exportDevices(
  context: CommandContext,
  options: { readonly device: readonly string[] },
  name = "",
): Promise<void> {
  await withRegistrar(context, (registrar) =>
    withLedger(registrar.mesh, async (ledger) => {
      const batch = await openBatchFolder(batchPath(registrar, name));
      const { base, count } = batch.facts;
      const indexes = (await namedDevices(context, registrar, options.device, name)).map(({ index }) => index);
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
