/**
 * Keeps a registrar from founding a fleet twice, after a restore or under a mistyped name. A serial number would then
 * name a copy, whose revocation leaves the real device valid.
 */
import { refused } from "../base/statements/errors.js";
import { quotedText } from "../base/statements/text.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { readMeshState } from "../committee/client/mesh-state.js";
import type { Fleet, Projection } from "../ledger/projection.js";
import type { BatchFolder } from "./batch-folder.js";
import { placeIn } from "./batch-places.js";
import { openInventory } from "./inventory/inventory.js";
import { visitRows } from "./inventory/stored-rows.js";
import { type OwnFolder, fleetsInWords, indexesInWords, missingFleetRemedy, missingFleets } from "./missing-fleets.js";
import { type IsRevoked, readRevoked } from "./revocation.js";

/** Serial numbers in one search. A list that repeats a large fleet is refused after the first. */
const AT_ONCE = 65_536;

export interface Founding {
  /** The fleet's first batch, if it is provisioned. The transaction of a killed command may have registered it by now. */
  readonly first?: BatchFolder | undefined;
  /** The devices' serial numbers; by default those of `first`. */
  readonly serials?: readonly string[] | undefined;
}

/** @throws SwarmkeepError `fleet-missing`, `serial-taken`, `batch-damaged`, `inventory-damaged` */
export async function expectNewFleet(ledger: MeshLedger, own: OwnFolder, founding: Founding): Promise<void> {
  const { projection } = await readMeshState(ledger);
  if (founding.first !== undefined && placeIn(projection, founding.first.facts) !== undefined) return;
  // First, since `--new-fleet`, which the other refusal suggests, would also let a mistyped name pass.
  await expectFreeSerials(ledger, projection, own.folder, founding);
  const missing = await missingFleets(ledger, own);
  if (missing[0] !== undefined) {
    throw refused(
      "fleet-missing",
      `the new fleet may repeat one of this registrar that its folder lacks: ${fleetsInWords(missing)}`,
      `${missingFleetRemedy(missing[0])} If the new fleet has other devices, repeat the command with --new-fleet.`,
      { fleets: missing.map(({ fleetId }) => Number(fleetId)) },
    );
  }
}

/** A revoked device has given up its serial number. A held one keeps it. */
async function expectFreeSerials(
  ledger: MeshLedger,
  projection: Projection,
  folder: string,
  founding: Founding,
): Promise<void> {
  const { batches } = await openInventory(folder);
  const registered = batches.flatMap(({ name, facts }) => (placeIn(projection, facts) === undefined ? [] : name));
  if (registered.length === 0) return;
  const inventory = await openInventory(folder, undefined, registered);
  const serials = founding.serials ?? (await serialsOf(founding.first));
  let isRevoked: IsRevoked | undefined;
  for (let at = 0; at < serials.length; at += AT_ONCE) {
    for (const { device } of (await inventory.findAll(serials.slice(at, at + AT_ONCE), {}, ["serial"])).flat()) {
      const { index, serial = "", batch } = device;
      isRevoked ??= await readRevoked(ledger);
      if (isRevoked(index)) continue;
      const fleet = projection.fleets.get(projection.batchOf(BigInt(index))?.fleetId ?? 0n) as Fleet;
      const fleetId = Number(fleet.fleetId);
      const name = batches.find((one) => one.name === batch)?.facts.fleetName;
      const add =
        name === undefined ? `swarmkeep fleet append BATCH --fleet ${fleetId}` : `swarmkeep fleet add ${name}`;
      throw refused(
        "serial-taken",
        `the new fleet would repeat fleet ${fleetId} (${name ?? `batch ${batch}`}, ${indexesInWords(fleet)}), whose device ${index} has the serial number ${quotedText(serial)}`,
        `Add further devices to that fleet with \`${add}\`. If these are other devices with equal serial numbers, repeat the command with --new-fleet.`,
        { fleetId, index },
      );
    }
  }
}

async function serialsOf(batch: BatchFolder | undefined): Promise<string[]> {
  const serials: string[] = [];
  if (batch !== undefined) await visitRows(batch, ({ cells: [serial] }) => void (serial && serials.push(serial)));
  return serials;
}
