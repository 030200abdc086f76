/**
 * Keeps the records of a validator's folder that `restore --replace` sets aside. If a whole mesh is restored, no other
 * validator has them. The old folder may be damaged or tampered with, and the ledger may be restored too, so its records
 * are only copied at first. The validator checks them like those of another validator, once it has read the ledger.
 */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { makeFolder, readLimited, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import { MAXIMUM_REVOKED_LENGTH } from "../../core/revoked-certificates.js";
import type { RecordStore } from "./record-store.js";

/** Has one folder for each restore since the validator last ran. */
const CARRIED = "carried-records";
const FILES_AT_ONCE = 16;

/** The files and folders of all kinds of records, in a validator's folder. */
export const RECORD_PATHS = {
  codes: "codes",
  rules: "host-names",
  fleetIssuers: "fleet-issuers.cbor",
  revokedCertificates: "revoked-certificates.cbor",
  issuerChain: "issuer-chain.cbor",
  rootCrl: "root-crl.der",
} as const;

/** Copies the records of one validator's folder into another, durably. Skips what a damaged folder does not let it read. */
export async function carryRecords(from: string, to: string): Promise<void> {
  for (const source of [from, ...(await carriedIn(from).catch(() => []))]) {
    const target = join(to, CARRIED, randomUUID());
    for (const name of Object.values(RECORD_PATHS)) {
      const inner = await readdir(join(source, name)).catch(() => [""]);
      await inParallel(inner, FILES_AT_ONCE, async (file) => {
        const content = await readLimited(join(source, name, file), MAXIMUM_REVOKED_LENGTH).catch(() => undefined);
        if (content === undefined) return;
        await makeFolder(dirname(join(target, name, file)));
        await writeAtomically(join(target, name, file), content);
      });
    }
  }
}

/**
 * Merges carried records into the stores, and then deletes the copies.
 * @param now seconds since 1970
 * @returns the number of damaged files and invalid records, which remain in the folder that was set aside
 */
export async function mergeCarried(
  folder: string,
  stores: readonly RecordStore<unknown>[],
  now: number,
): Promise<number> {
  const copies = await carriedIn(folder);
  let rejected = 0;
  for (const store of stores) {
    const records: Uint8Array[][] = [];
    for (const copy of copies) {
      for (const file of await store.files.list(join(copy, basename(store.files.path))).catch(() => [])) {
        await store.files.read(file).then(
          (content) => records.push(content),
          () => rejected++,
        );
      }
    }
    rejected += (await store.merge(records.flat(), now)).invalid;
  }
  await rm(join(folder, CARRIED), { recursive: true, force: true });
  return rejected;
}

export const hasCarried = (folder: string): boolean => existsSync(join(folder, CARRIED));

async function carriedIn(folder: string): Promise<string[]> {
  const names = hasCarried(folder) ? await readdir(join(folder, CARRIED)) : [];
  return names.map((name) => join(folder, CARRIED, name));
}
