/** `swarmkeep device new`: the four commands of a registrar and a device that lead to a first certificate. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";

import { hasDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { checkedScope } from "../base/runtime/option-values.js";
import { register as deviceCommands } from "../commands/device/device.js";
import { batchPath } from "../registrar/batches.js";
import { register as fleetCommands } from "../commands/fleet/fleet.js";
import { isSameDevice } from "../ca/client/provisioning/early-delivery.js";
import { readDeviceFiles, readProvisioning } from "../device/store.js";
import { nameSpaceOfScope } from "../ca/core/names/name-grants.js";
import { grantedScopes } from "../fleet/grants.js";
import { type CommandContext, contextOf, perform } from "../terminal/command.js";
import {
  LOCAL_CONTEXT,
  OWN_MESH,
  checkedContextName,
  chosen,
  findContext,
  readContext,
  writeContext,
} from "../terminal/contexts.js";
import { progressOf } from "../terminal/progress.js";
import { fleetNumber } from "../commands/shared/fleet-option.js";
import { withSharedRegistrar } from "../commands/shared/sessions.js";
import { expectUndissolved } from "../committee/client/key-standing.js";
import { withLedger } from "../committee/client/ledger.js";
import { programWords } from "./program-words.js";

export interface NewDeviceOptions {
  readonly scope?: string;
  readonly fleet?: string;
}

/**
 * Creates, registers and enrols one device. It can be repeated: steps that an earlier call completed have no effect.
 */
export async function newDevice(
  caller: CommandContext,
  { scope, fleet }: NewDeviceOptions,
  name: string,
): Promise<void> {
  checkedContextName(name);
  if (scope !== undefined) checkedScope(scope);
  const { globals } = caller;
  const named = globals.named ?? chosen(await readContext(process.env["SWARMKEEP_CONTEXT"] || LOCAL_CONTEXT));
  const ownMesh = named.folders?.[OWN_MESH];
  // Keep the device's folder inside the mesh's, so that `up --fresh` moves both aside together.
  const usual = ownMesh === undefined ? chosen({ name }).folderOf("device") : join(ownMesh, "devices", name);
  const folder = resolve(globals.data ?? process.env["SWARMKEEP_DATA"] ?? usual);
  const before = await findContext(name);
  if (before !== undefined && before.folder !== folder) throw taken(`the context ${name} exists, with another folder`);

  const shared = contextOf({ ...globals, named });
  const registrar = { ...shared, dataFolder: () => named.folderOf("registrar") };
  const device = { ...shared, dataFolder: () => folder };
  const fleetId = fleet === undefined ? undefined : await fleetNumber(registrar, fleet);
  // The prefix avoids accidental clashes with the names of ordinary batches.
  const batch = `single.${name}`;
  const progress = progressOf(globals, process.stderr);
  const delivery = await deliveryOf(registrar, batch);
  const isNew = !existsSync(delivery);
  if (isNew && (await hasDataFolder(folder))) throw taken(`${folder} is in use`);
  // The contracts of a dissolved mesh still register devices, although none can enrol.
  await withSharedRegistrar(registrar, ({ mesh }) => withLedger(mesh, expectUndissolved));
  if (isNew) {
    await progress.step("provision", async () => {
      const granted = await provisionOne(registrar, batch, scope);
      return { detail: `a key for ${granted}, in the batch ${batch}`, value: undefined };
    });
  }
  const registered = await progress.step("register", async () => {
    const words = fleetId === undefined ? ["register", batch] : ["append", batch, "--fleet", String(fleetId)];
    const value = await perform(registrar, fleetCommands, [...words, "--rebase"]);
    return { detail: `device ${String(value["base"])} of fleet ${String(value["fleet"])}`, value };
  });
  const certificate = await progress.step("enroll", async () => {
    await perform(device, deviceCommands, ["init", delivery]).catch(async (error: unknown) => {
      if (!(error instanceof SwarmkeepError) || error.code !== "device-exists") throw error;
      const { provisioning } = await readDeviceFiles(folder);
      if (!isSameDevice(provisioning, await readProvisioning(join(delivery, "provisioning.json")))) throw error;
    });
    const { passphraseFile = named.passphraseFile } = globals;
    await writeContext({ name, folder, mesh: named.mesh, passphraseFile: passphraseFile && resolve(passphraseFile) });
    return { detail: `in ${folder}`, value: await perform(device, deviceCommands, ["enroll"]) };
  });
  caller.print(
    { context: name, folder, fleet: registered["fleet"], index: registered["base"], certificate },
    `device ${String(registered["base"])} is enrolled; next: ${programWords()} device show --context ${name}`,
  );
}

/** Creates a batch of one device, and returns its scope: by default the first that the registrar was granted. */
export async function provisionOne(registrar: CommandContext, batch: string, scope?: string): Promise<string> {
  const granted = scope ?? (await firstScope(registrar));
  await perform(registrar, fleetCommands, ["provision", batch, "--identity-keys", "1", "--scope", granted]);
  return granted;
}

/** Returns the folder with the delivery of a batch's first device. */
export function deliveryOf(registrar: CommandContext, batch: string): Promise<string> {
  return withSharedRegistrar(registrar, async (opened) => join(batchPath(opened, batch), "devices", "0"));
}

/** Returns the first scope for devices that the registrar was granted. @throws SwarmkeepError `no-grant` */
async function firstScope(context: CommandContext): Promise<string> {
  const scopes = await withSharedRegistrar(context, ({ mesh, address }) =>
    withLedger(mesh, (ledger) => grantedScopes(ledger, address)),
  );
  const scope = scopes.find((one) => nameSpaceOfScope(one) === undefined);
  if (scope !== undefined) return scope;
  throw new SwarmkeepError("the registrar of this context has no grant", {
    kind: "refused",
    code: "no-grant",
    advice: "Ask the mesh's operators for one (`swarmkeep mesh grant`).",
  });
}

function taken(problem: string): SwarmkeepError {
  return new SwarmkeepError(`no new device can be created: ${problem}`, {
    kind: "usage",
    code: "device-exists",
    advice: "Choose another name, or another folder with --data.",
  });
}
