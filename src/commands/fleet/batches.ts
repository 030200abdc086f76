/** Batches of the registrar's folder, as the `fleet` commands find them. */
import { join } from "node:path";

import type { ProvisioningContext } from "../../fleet/factory.js";
import { type RegistrarFolder, batchesFolder } from "../../fleet/registrar-folder.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { readDeliveredTrust } from "../../ca/client/provisioning/delivered-keys.js";
import { contactsOf } from "../../ca/client/swarm-signature.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { pinOf, readRoots } from "../../operator/mesh/root-state.js";
import { rootNumber } from "../../committee/client/ledger.js";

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

export function expectName(name: string): void {
  if (/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/.test(name)) return;
  throw new SwarmkeepError(`${JSON.stringify(name)} is not a valid name for a batch`, {
    kind: "usage",
    code: "bad-name",
    advice: "Use 1 to 64 letters, digits, dots, hyphens and underscores.",
  });
}
