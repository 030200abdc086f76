/** Generates the record of certificates that a member keeps for agents that have renewed for weeks. */
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";

import { nativeSha256 } from "../../../src/base/runtime/sha256.js";
import { meshSerials } from "../../../src/ca/core/mesh-serials.js";
import { IssuedStore, X509_BIT } from "../../../src/ca/node/issuing/issued-store.js";
import { runForEntries } from "../../../src/ca/node/record/entry-table.js";
import { type Entry, RECORD_KEPT, bytesOf, certificateEntry, digits, hexOf } from "../../../src/ca/record/entries.js";
import { certificateReference, detailNotes } from "../../../src/ca/record/notes.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { validatorFolder } from "../../../src/local/validator-folders.js";
import { VALIDATORS, issuedOf } from "../stored-records.js";
import { PLANT, scopeOf } from "./commands.js";
import { DAY, nowSeconds } from "./mesh.js";
import { type Devices, renewalSeconds } from "./plant.js";

const DEVICES_PER_WRITE = 2_000;
/** The newest generated certificate is older than the table `recent`. */
const NEWEST_SECONDS = 1_500;
/** A prime that spreads the renewals of neighbours over the interval. */
const SPREAD = 7_919;

/** Returns the starts of a device's certificates that have not passed their retention, ascending. */
function startsOf(index: number, devices: Devices): number[] {
  const { time: now } = devices;
  const [interval, starts] = [renewalSeconds(devices), [] as number[]];
  const oldest = now - devices.lifetime - RECORD_KEPT.seconds;
  for (let at = now - NEWEST_SECONDS - ((index * SPREAD) % interval); at >= oldest; at -= interval) starts.unshift(at);
  return starts;
}

/** Returns the period of a device's newest generated certificate. */
export const newestPeriodOf = (index: number, devices: Devices): number =>
  Math.floor((startsOf(index, devices).at(-1) as number) / DAY);

/**
 * Gives the stopped first validator each certificate with its notes, and the claims of both forms since yesterday.
 * @returns the number of certificates
 */
export async function storeAgedRecords(local: LocalMesh, devices: Devices): Promise<number> {
  const [issued, now] = [await IssuedStore.open(issuedOf(local, 1)), devices.time];
  const { store } = issued;
  const [serialOf, firstPeriod] = [meshSerials(local.mesh.meshId, nativeSha256), Math.floor(now / DAY) - 1];
  const signed = new Map([firstPeriod, firstPeriod + 1].map((period) => [period, issued.countOf(period)]));
  const details = { proof: "certificate", scope: scopeOf(PLANT), hasStandardNames: true, names: [] } as const;
  let certificates = 0;
  const claim = (index: number, period: number, k: number, digest: string): void => {
    const own = (signed.get(period) ?? 0) + 1;
    signed.set(period, own);
    const entry = digits(index, 6) + digits(period, 6) + digits(k, 4) + digest;
    store.statement("INSERT INTO claims VALUES (?, ?)").run(bytesOf(entry), own);
  };
  const entriesOf = (index: number): Entry[] => {
    const key = hexOf(nativeSha256(bytesOf(digits(index, 6))));
    let reference = certificateReference("0", 0);
    return startsOf(index, devices).flatMap((notBefore) => {
      const period = Math.floor(notBefore / DAY);
      const serial = hexOf(serialOf(index, period, 0));
      const expires = notBefore + devices.lifetime;
      const entry = certificateEntry({ index, notBefore, expires, serial, key, way: "own" });
      const notes = detailNotes(entry, 1, { ...details, reference, isFresh: true });
      reference = certificateReference(serial, notBefore);
      if (period >= firstPeriod) for (const k of [0, X509_BIT]) claim(index, period, k, serial + serial);
      certificates++;
      return [entry, ...notes];
    });
  };
  try {
    const end = devices.base + devices.count;
    for (let from = devices.base; from < end; from += DEVICES_PER_WRITE) {
      await store.writeUnsynced(() => {
        const entries: Entry[] = [];
        for (let index = from; index < Math.min(end, from + DEVICES_PER_WRITE); index++)
          entries.push(...entriesOf(index));
        runForEntries(store, "certificates", entries, "INSERT INTO certificates SELECT one FROM given");
      });
    }
    await store.write(() => {
      for (const row of signed) store.statement("INSERT OR REPLACE INTO periods VALUES (?, ?)").run(...row);
    });
  } finally {
    await issued.close();
  }
  return certificates;
}

/** Replaces folders of the other stopped validators with those of the first. */
export async function copyToOthers({ workspace }: LocalMesh, folders: readonly string[]): Promise<void> {
  for (const number of VALIDATORS.slice(1)) {
    for (const folder of folders) {
      const target = join(validatorFolder(workspace, number), folder);
      await rm(target, { recursive: true, force: true });
      await cp(join(validatorFolder(workspace, 1), folder), target, { recursive: true });
    }
  }
}

/** Gives a stopped validator the state of a member that took office a day ago, and has run until now. */
export async function asInOffice(local: LocalMesh, number: number, checked = nowSeconds()): Promise<void> {
  const [issued, now] = [await IssuedStore.open(issuedOf(local, number)), nowSeconds()];
  const swept = { swept: now, sweptPeriod: Math.floor(now / DAY) - 1 };
  await issued
    .remember({ ...swept, checked, through: now - DAY, witnessed: now, recentFrom: now - 600 })
    .finally(() => issued.close());
}
