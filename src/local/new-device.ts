/** `swarmkeep device new`: the four commands of a registrar and a device that lead to a first certificate. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";

import { hasDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError, hasCode } from "../base/runtime/errors.js";
import { checkedScope } from "../base/runtime/option-values.js";
import { register as deviceCommands } from "../commands/device/device.js";
import { batchPath } from "../registrar/batches.js";
import { register as fleetCommands } from "../commands/fleet/fleet.js";
import { isSameDevice } from "../ca/client/provisioning/early-delivery.js";
import { readDeviceFiles, readProvisioning } from "../device/store.js";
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
import { withSession, withSharedRegistrar } from "../commands/shared/sessions.js";
import { eraseHandedOver } from "../fleet/delivered-keys.js";
import { expectUndissolved } from "../committee/client/key-standing.js";
import { withLedger } from "../committee/client/ledger.js";
import { programWords } from "./program-words.js";
import { SINGLE, placeFor } from "./single-fleet.js";

export interface NewDeviceOptions {
  readonly scope?: string;
  readonly fleet?: string;
  readonly allowOverlap?: boolean;
  readonly newFleet?: boolean;
}

/**
 * Creates, registers and enrols one device. It can be repeated: steps that an earlier call completed have no effect.
 */
export async function newDevice(
  caller: CommandContext,
  { scope, fleet, allowOverlap = false, newFleet = false }: NewDeviceOptions,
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
  const batch = `${SINGLE}.${name}`;
  const progress = progressOf(globals, process.stderr);
  const delivery = await deliveryOf(registrar, batch);
  const isNew = !existsSync(delivery);
  if (isNew && (await hasDataFolder(folder))) throw taken(`${folder} is in use`);
  // The contracts of a dissolved mesh still register devices, although none can enrol.
  const { wanted, words } = await withSharedRegistrar(registrar, (opened) =>
    withLedger(opened.mesh, async (ledger) => {
      await expectUndissolved(ledger);
      return placeFor(ledger, opened, { batch, isNew, scope, fleetId, allowOverlap, newFleet });
    }),
  );
  if (isNew) {
    await progress.step("provision", async () => {
      await provisionOne(registrar, batch, wanted);
      return { detail: `a key for ${wanted}, in the batch ${batch}`, value: undefined };
    });
  }
  const registered = await progress.step("register", async () => {
    const value = await perform(registrar, fleetCommands, [...words, "--rebase"]);
    return { detail: `device ${String(value["base"])} of fleet ${String(value["fleet"])}`, value };
  });
  const certificate = await progress.step("enroll", async () => {
    await perform(device, deviceCommands, ["init", delivery]).catch(async (error: unknown) => {
      if (!hasCode(error, "device-exists") && !hasCode(error, "key-missing")) throw error;
      if (!(await hasDataFolder(folder))) throw taken(`the key of ${name} has gone to another folder`);
      const { provisioning } = await readDeviceFiles(folder);
      if (!isSameDevice(provisioning, await readProvisioning(join(delivery, "provisioning.json")))) throw error;
    });
    await eraseCopy(registrar, batch);
    const { passphraseFile = named.passphraseFile } = globals;
    await writeContext({ name, folder, mesh: named.mesh, passphraseFile: passphraseFile && resolve(passphraseFile) });
    return { detail: `in ${folder}`, value: await perform(device, deviceCommands, ["enroll"]) };
  });
  caller.print(
    { context: name, folder, fleet: registered["fleet"], index: registered["base"], certificate },
    `device ${String(registered["base"])} is enrolled; next: ${programWords()} device show --context ${name}`,
  );
}

/** Creates a batch of one device. */
export async function provisionOne(registrar: CommandContext, batch: string, scope: string): Promise<void> {
  await perform(registrar, fleetCommands, ["provision", batch, "--identity-keys", "1", "--scope", scope]);
}

/** Erases the registrar's copy of the key of such a batch, once the device's folder has the key. */
export async function eraseCopy(registrar: CommandContext, batch: string): Promise<void> {
  await withSession(registrar, (session) => session.inTurn(() => eraseHandedOver(batchPath(session.registrar, batch))));
}

/** Returns the folder with the delivery of a batch's first device. */
export function deliveryOf(registrar: CommandContext, batch: string): Promise<string> {
  return withSharedRegistrar(registrar, async (opened) => join(batchPath(opened, batch), "devices", "0"));
}

function taken(problem: string): SwarmkeepError {
  return new SwarmkeepError(`no new device can be created: ${problem}`, {
    kind: "usage",
    code: "device-exists",
    advice: "Choose another name, or another folder with --data.",
  });
}
