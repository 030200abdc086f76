/** Brings a new mesh into the state of one that serves a large fleet, and measures a validator's start before and after. */
import { RECORD_PATHS } from "../../../src/ca/node/replication/carrying.js";
import { nextBase } from "../../../src/fleet/registrar.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { median } from "../../ratio.js";
import { processorTime } from "../processor-time.js";
import { note } from "../progress.js";
import { VALIDATORS, stopValidators } from "../stored-records.js";
import { asInOffice, copyToOthers, storeAgedRecords } from "./aged-records.js";
import { storeJoins } from "./joined-codes.js";
import { nowSeconds, startValidator, startValidators, stopValidator, untilSigning } from "./mesh.js";
import { type Devices, appendToPlant } from "./plant.js";

const STARTS = 3;

/** Returns the milliseconds of processor time from the start of the first validator until it signs. */
export async function startTime(local: LocalMesh): Promise<number> {
  const times: number[] = [];
  for (let turn = 0; turn < STARTS; turn++) {
    await stopValidator(local, 1);
    const { pid } = await startValidator(local, 1);
    await untilSigning(local);
    times.push(await processorTime(pid));
  }
  note(`starts of a validator: ${times.map(Math.round).join(", ")} ms`);
  return median(times);
}

/** Appends `count` devices to the fleet, and restarts the validators with their joins and certificates. @param checked the time of their last weekly check */
export async function generateDevices(
  local: LocalMesh,
  first: Devices,
  count: number,
  checked = nowSeconds(),
): Promise<Devices> {
  const devices = { ...first, base: await nextBase(local.ledger), count };
  await appendToPlant(local, first, count);
  note(`${count} further devices are registered`);
  await stopValidators(local);
  note(`${await storeAgedRecords(local, devices)} certificates are stored`);
  await asInOffice(local, 1);
  await storeJoins(local, devices);
  note("their uses are stored");
  await copyToOthers(local, ["issued", RECORD_PATHS.codes]);
  for (const number of VALIDATORS) await asInOffice(local, number, checked);
  await startValidators(local);
  note("all validators sign");
  return devices;
}
