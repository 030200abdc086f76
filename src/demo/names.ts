/** Names under which the explorer shows the demonstration's devices, its fleets and the gateway's validator. */
import { writeAtomically, writeIfAbsent } from "../base/runtime/atomic-file.js";
import type { BatchFolder } from "../fleet/batch-folder.js";
import { INVENTORY_FILE, InventoryWriter } from "../fleet/inventory/inventory-file.js";
import { openInventory } from "../fleet/inventory/inventory.js";
import type { RegistrarFolder } from "../fleet/registrar-folder.js";
import type { LocalMesh } from "../local/local-mesh.js";

/** Names of the registrar's batches, each of which is a fleet. Every start adds a kiosk, with its index as a suffix. */
export const BATCH = { street: "first", gateway: "gateways", kiosk: "kiosk-" } as const;
const FLEETS = { street: "Street devices", gateway: "Gateways", kiosk: "Kiosks" } as const;

/**
 * Gives a batch an inventory, unless it has one.
 * @param names of its first devices; the others are sensors, named after their indexes
 */
export async function nameDevices(batch: BatchFolder, names: readonly string[]): Promise<void> {
  const { base, count } = batch.facts;
  const writer = new InventoryWriter();
  for (let position = 0; position < count; position++) {
    writer.add(["", "", names[position] ?? `sensor-${base + position}`]);
  }
  await writeIfAbsent(batch.file(INVENTORY_FILE), writer.finish([], []));
}

/**
 * Writes the explorer's file of labels, and returns its path. The explorer reads it only once, so it also names the
 * fleets that this start will register: they get the next numbers, while this process has the registrar's lock.
 * @param gateway the account of the gateway's validator
 */
export async function writeLabels(
  { workspace, ledger, mesh }: LocalMesh,
  registrar: RegistrarFolder,
  gateway: string,
): Promise<string> {
  const { batches } = await openInventory(registrar.folder.path);
  const fleetsOf = (isWanted: (name: string) => boolean): number[] =>
    batches.flatMap(({ name, facts }) => (isWanted(name) ? (facts.registered?.fleetId ?? []) : []));
  let newest = Number(await ledger.contracts.fleets.fleetCount());
  const labels: Record<string, string> = { [gateway]: "gateway" };
  for (const kind of ["street", "gateway"] as const) {
    const [fleetId = ++newest] = fleetsOf((name) => name === BATCH[kind]);
    labels[`fleet ${fleetId}`] = FLEETS[kind];
  }
  const kiosks = fleetsOf((name) => name.startsWith(BATCH.kiosk));
  for (const fleetId of kiosks) labels[`fleet ${fleetId}`] = `${FLEETS.kiosk} of an earlier start`;
  if (mesh.attestationLog !== undefined) labels[`fleet ${newest + 1}`] = FLEETS.kiosk;
  const path = workspace.folder.file("labels.json");
  await writeAtomically(path, `${JSON.stringify(labels, undefined, 2)}\n`);
  return path;
}
