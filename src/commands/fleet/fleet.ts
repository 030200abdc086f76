/** `swarmkeep fleet ...`: the registrar's commands, which provision batches of devices and register them. */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Command } from "commander";

import { needsAgent } from "../../fleet/agent-need.js";
import { decodeRecord } from "../../fleet/batch-folder.js";
import { isTlsOnly } from "../../fleet/tls-only-keys.js";
import { writeProvisioning } from "../../fleet/factory.js";
import { MAXIMUM_SCOPES, grantExpiryOf } from "../../operator/proposals/kinds/grant.js";
import { copyRegistrarFolder, createRegistrarFolder, prepareRegistrarFolder } from "../../fleet/registrar-folder.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { readMeshFile } from "../../base/runtime/mesh-file.js";
import { readPin } from "../../base/runtime/passphrase.js";
import { checkedScope, parseCount } from "../../base/runtime/option-values.js";
import { type CommandContext, action } from "../../terminal/command.js";
import { type CustodyOptions, custodyLocations, withCustody, withCustodyOptions } from "../shared/custody.js";
import type { Custody } from "../../committee/client/custody-link.js";
import {
  type KeystoreOptions,
  type TokenOptions,
  fastKeystore,
  keystoreCost,
  tokenKeyLocation,
  withTokenOptions,
} from "../shared/options.js";
import { registerRegistrarJoin } from "../invitations/join-as-registrar.js";
import { registerAcme } from "./acme.js";
import { registerAdd } from "./add.js";
import { provisioningContext } from "../../registrar/batches.js";
import { registerCode } from "./code.js";
import { registerCoap } from "./coap.js";
import { registerEraseKeys } from "./erase-keys.js";
import { registerGrants } from "./grants.js";
import { registerRegistration } from "./register.js";
import { registerHostNames } from "./host-names.js";
import { registerFactoryKeys } from "./factory-keys.js";
import { registerSerials } from "./serials.js";
import { registerIssuer } from "./issuer.js";
import { registerTighten } from "./tighten.js";
import { registerInventory } from "./inventory.js";
import { withKeptProfile } from "./kept-profile.js";
import { registerProfile } from "./profile.js";
import { registerProvision } from "./provision.js";
import { registerPay } from "./pay.js";
import { registerAudit } from "./audit.js";
import { registerFollow } from "./follow.js";
import { registerReplace } from "./replace.js";
import { registerRun } from "./run.js";
import { registerToken } from "./token.js";
import { DEVICE, namedDevices } from "./named-devices.js";
import { registerQuestions } from "./questions.js";
import { registerCommonName } from "./common-name.js";
import { registerAllowRenewal } from "./allow-renewal.js";
import { MAXIMUM_INDEXES } from "../../ca/core/drl-tree.js";

export function register(group: Command): void {
  registerRegistrarJoin(group, register);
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
        .option("--indexes <number>", "number of devices in the requested grant")
        .option("--lifetime <time>", "lifetime of the requested grant (default: as long as the root)"),
    ),
    "it contains the mesh",
  )
    .addOption(fastKeystore())
    .action(
      action<InitOptions>((context, options) => withCustody(context, (custody) => init(context, options, custody))),
    );
  registerAdd(group);
  registerProvision(group);
  registerInventory(group);
  registerRegistration(group);
  registerGrants(group);
  registerTighten(group);
  registerProfile(group);
  registerQuestions(group);
  registerFollow(group);
  registerAudit(group);
  registerRun(group);
  registerToken(group);
  group
    .command("export")
    .description("write the provisioning files of some devices of a registered batch")
    .argument("<name>", "name of the batch")
    .requiredOption("--device <device...>", `the devices, each by ${DEVICE}`)
    .action(action(exportDevices));
  registerCode(group);
  registerReplace(group);
  registerEraseKeys(group);
  registerAcme(group);
  registerCoap(group);
  registerPay(group);
  registerHostNames(group);
  registerSerials(group);
  registerCommonName(group);
  registerAllowRenewal(group);
  registerFactoryKeys(group);
  registerIssuer(group);
}

interface InitOptions extends KeystoreOptions, TokenOptions, CustodyOptions {
  readonly mesh?: string;
  readonly copyOf?: string;
  readonly scope?: readonly string[];
  readonly indexes?: string;
  readonly lifetime?: string;
}

function incomplete(): never {
  throw new SwarmkeepError("a registrar needs either --mesh, or both --scope and --indexes", {
    kind: "usage",
    code: "missing-mandatory-option-value",
    advice: "Give --mesh if the mesh exists. Before its founding, the other two request a grant in its genesis.",
  });
}

async function keptAccount(options: InitOptions, custody: Custody, label: string) {
  const place = tokenKeyLocation(options, `swarmkeep registrar ${label}`);
  const { account } = custodyLocations(options);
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
  const grant = { scopes, indexes, expiry: Number(grantExpiryOf(options)) };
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
  await withKeptProfile(context, name, async ({ registrar, ledger, batch }) => {
    const { base, count, firstBoot } = batch.facts;
    if (firstBoot === "est") throw needsAgent("provisioning files", `the batch ${name}`);
    const indexes = (await namedDevices(context, registrar, options.device, { batch: name })).map(({ index }) => index);
    const outside = indexes.find((index) => index < base || index >= base + count);
    if (outside !== undefined) {
      throw new SwarmkeepError(`the batch has devices ${base} to ${base + count - 1}, not ${outside}`, {
        kind: "usage",
        code: "no-such-device",
        advice: "Give indexes of this batch.",
      });
    }
    const positions = indexes.map((index) => index - base);
    const records = await batch.records();
    const tlsOnly = positions.find((position) => isTlsOnly(decodeRecord(records, position).key));
    if (tlsOnly !== undefined)
      throw needsAgent("provisioning files", `device ${base + tlsOnly}`, "an RSA or P-384 key");
    await writeProvisioning(batch.file, records, batch.facts, await provisioningContext(ledger), positions);
    const files = positions.map((position) => batch.file("devices", String(position), "provisioning.json"));
    context.print({ files }, files.join("\n"));
  });
}
