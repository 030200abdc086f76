/**
 * Keeps the records of a validator's folder that `restore --replace` sets aside. If a whole mesh is restored, no other
 * validator has them. The old folder may be damaged or tampered with, and the ledger may be restored too, so its records
 * are only copied at first. The validator checks them like those of another validator, once it has read the ledger.
 */
import { existsSync } from "node:fs";
import { cp, lstat, mkdtemp, readdir, rm } from "node:fs/promises";
import { basename, join } from "node:path";

import { makeFolder } from "../../../base/runtime/atomic-file.js";
import { syncAll } from "../../../base/runtime/file-group.js";
import type { RecordStore } from "./record-store.js";

/** Has one folder for each restore since the validator last ran. */
const CARRIED = "carried-records";

/** The files and folders of all kinds of records, in a validator's folder. */
export const RECORD_PATHS = {
  codes: "codes",
  rules: "host-names",
  fleetIssuers: "fleet-issuers.cbor",
  revokedCertificates: "revoked-certificates.cbor",
  issuerChain: "issuer-chain.cbor",
  rootCrl: "root-crl.der",
} as const;

/** Copies the records of one validator's folder into another, durably. */
export async function carryRecords(from: string, to: string): Promise<void> {
  const filter = (path: string): Promise<boolean> => lstat(path).then((one) => one.isFile() || one.isDirectory());
  for (const source of [from, ...(await carriedIn(from))]) {
    const names = Object.values(RECORD_PATHS).filter((name) => existsSync(join(source, name)));
    if (names.length === 0) continue;
    await makeFolder(join(to, CARRIED));
    const target = await mkdtemp(join(to, CARRIED, "folder-"));
    for (const name of names) await cp(join(source, name), join(target, name), { recursive: true, filter });
    const copies = (await readdir(target, { recursive: true })).map((name) => join(target, name));
    await syncAll([...copies, target, join(to, CARRIED)]);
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
