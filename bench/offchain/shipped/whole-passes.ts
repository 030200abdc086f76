/**
 * Samples the work that passes over every device, and the registrar's folder, on a mesh of their own. A million would
 * take the registrar a quarter of an hour.
 */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";

import { IssuedStore, SWEEP_SECONDS } from "../../../src/ca/node/issuing/issued-store.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { AuditStore } from "../../../src/registrar/audit/store.js";
import { eachServersTime, timeOf } from "../processor-time.js";
import { note } from "../progress.js";
import { VALIDATORS, issuedOf, stopValidators } from "../stored-records.js";
import { asInOffice, copyToOthers, storeAgedRecords } from "./aged-records.js";
import { finalAuditBytesOfDevice } from "./audit-size.js";
import { registrarOf } from "./commands.js";
import { type Activity, sumOf } from "./day.js";
import { DAY, MILLION, nowSeconds, pidsOf, startValidators, withShippedMesh } from "./mesh.js";
import { startRegistrar } from "./monitoring.js";
import { addPlant, renewalSeconds } from "./plant.js";

export const SAMPLE = 20_000;

export interface WholePasses {
  /** Scaled to a million devices, like the size. */
  readonly activities: readonly Activity[];
  readonly shippedRegistrarGigabytes: number;
}

async function bytesIn(folder: string): Promise<number> {
  const files = (await readdir(folder, { recursive: true, withFileTypes: true })).filter((one) => one.isFile());
  let bytes = 0;
  for (const { parentPath, name } of files) bytes += (await stat(join(parentPath, name))).size;
  return bytes;
}

/** Returns the milliseconds of a day's deletions in the database of the stopped first validator. */
async function deletionsOfDay(local: LocalMesh): Promise<number> {
  const [issued, now] = [await IssuedStore.open(issuedOf(local, 1)), nowSeconds()];
  const rules = { meshId: local.mesh.meshId, periodSeconds: DAY };
  return timeOf([])(async () => {
    await issued.forgetBefore(Math.floor(now / DAY));
    for (let time = now + SWEEP_SECONDS; time <= now + DAY; time += SWEEP_SECONDS) await issued.tidy(time, rules);
  }).finally(() => issued.close());
}

async function measureOn(local: LocalMesh, count: number): Promise<WholePasses> {
  const [devices, scale] = [await addPlant(local, count), MILLION / count];
  await stopValidators(local);
  const certificates = await storeAgedRecords(local, devices);
  await copyToOthers(local, ["issued"]);
  for (const number of VALIDATORS) await asInOffice(local, number);
  await startValidators(local);
  const timed = await eachServersTime(pidsOf(local));
  const firstRound = await timed(async () => (await startRegistrar(local)).stop());
  await stopValidators(local);
  const deletions = await deletionsOfDay(local);

  const registrar = registrarOf(local);
  const batches = (await bytesIn(registrar)) - (await bytesIn(join(registrar, "audit")));
  const collected = await AuditStore.use({ file: (...names) => join(registrar, ...names) }, (store) =>
    store.page({ since: Math.round(devices.time - renewalSeconds(devices) / 2) }, undefined, count),
  );
  const renewals = collected.filter(({ type }) => type === "issuance");
  const audit = await finalAuditBytesOfDevice(renewals, devices.lifetime);
  note(
    `the registrar has collected ${certificates} certificates, and will need ${audit.toFixed(0)} bytes for each device`,
  );
  note(`and ${(batches / count).toFixed(0)} bytes for each device's row and token`);
  return {
    activities: [
      { name: "the registrar's first gauges, and its audit of all", cost: sumOf([scale, firstRound]), timesADay: 1 },
      { name: "a day's deletions of old records", cost: VALIDATORS.map(() => scale * deletions), timesADay: 1 },
    ],
    shippedRegistrarGigabytes: (MILLION * audit + scale * batches) / 1e9,
  };
}

export const measureWholePasses = (count = SAMPLE): Promise<WholePasses> =>
  withShippedMesh((local) => measureOn(local, count));
