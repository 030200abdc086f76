/** Batches of the registrar's folder, by their names. */
import { join } from "node:path";

import { type BatchFolder, noBatch, openBatchFolder } from "../fleet/batch-folder.js";
import type { ProvisioningContext } from "../fleet/factory.js";
import { type RegistrarFolder, batchesFolder } from "../fleet/registrar-folder.js";
import { type MeshLedger, rootNumber } from "../committee/client/ledger.js";
import { readDeliveredTrust } from "../ca/client/provisioning/delivered-keys.js";
import { contactsOf } from "../ca/client/swarm-signature.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { pinOf, readRoots } from "../operator/mesh/root-state.js";
import { type Confined, isWithin } from "./requests.js";

export async function provisioningContext(ledger: MeshLedger): Promise<ProvisioningContext> {
  const { certificatePeriodSeconds } = await ledger.contracts.anchor.parameters();
  const contacts = await contactsOf(ledger);
  return {
    mesh: ledger.mesh,
    laterRoot: (await rootNumber(ledger)) === 0 ? undefined : pinOf(await readRoots(ledger)),
    ...(await readDeliveredTrust(ledger)),
    periodSeconds: Number(certificatePeriodSeconds),
    validators: contacts.map(({ endpoint }) => endpoint).filter((endpoint) => endpoint !== ""),
  };
}

export function batchPath(registrar: RegistrarFolder, name: string): string {
  expectName(name);
  return join(batchesFolder(registrar), name);
}

/** @throws SwarmkeepError `bad-name`, `batch-damaged`; `no-batch`, also for a batch in none of `withinFleets` */
export async function openBatch(registrar: RegistrarFolder, name: string, confined: Confined): Promise<BatchFolder> {
  const batch = await openBatchFolder(batchPath(registrar, name));
  if (!isWithin(confined, batch.facts.registered?.fleetId)) throw noBatch(batch.path);
  return batch;
}

/** Whether a batch or a fleet can have this name. */
export function isName(name: string): boolean {
  return typeof name === "string" && /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/.test(name);
}

export function expectName(name: string): void {
  if (isName(name)) return;
  throw new SwarmkeepError(`${JSON.stringify(name)} is not a valid name for a fleet or a batch`, {
    kind: "usage",
    code: "bad-name",
    advice: "Use 1 to 64 letters, digits, dots, hyphens and underscores.",
  });
}
