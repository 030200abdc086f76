/**
 * Preserves the replicated records of the data folder that `restore --replace` sets aside. If a whole mesh is restored,
 * no other validator has the records made since the backup. The restore only copies them to a staging folder, because
 * the old folder may be damaged or tampered with, and the ledger may have been restored too. Once the validator has
 * read the ledger, it verifies and merges them like another validator's records.
 */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { copyFile, lstat, open, readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { makeFolder, readLimited, syncFolder, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { fileError, systemCode } from "../../../base/runtime/errors.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { MAXIMUM_REVOKED_LENGTH } from "../../core/revoked-certificates.js";
import type { ReplicatedStore } from "./replicated-store.js";

/** This folder contains one subfolder for each restore since the validator last ran. */
const CARRIED = "carried-records";
const FILES_AT_ONCE = 16;

/** The files and folders of all kinds of records, in a validator's folder. */
export const RECORD_PATHS = {
  codes: "codes",
  rules: "host-names",
  fleetIssuers: "fleet-issuers.cbor",
  revokedCertificates: "revoked-certificates.cbor",
  rootHistory: "root-history.cbor",
  issuerChain: "issuer-chain.cbor",
  rootCrl: "root-crl.der",
  companyChain: "company-chain.cbor",
  companyHistory: "company-history.cbor",
} as const;

/**
 * Copies the records of one validator's folder into another, durably. Skips what a damaged folder does not let it read.
 */
export async function carryRecords(from: string, to: string): Promise<void> {
  for (const source of [from, ...(await carriedIn(from).catch(() => []))]) {
    const target = newCarriedFolder(to);
    for (const name of Object.values(RECORD_PATHS)) {
      const inner = await readdir(join(source, name)).catch(() => [""]);
      await inParallel(inner, FILES_AT_ONCE, async (file) => {
        if (/\.sqlite(-wal)?$/.test(file)) return copyDatabase(join(source, name, file), join(target, name, file));
        const content = await readLimited(join(source, name, file), MAXIMUM_REVOKED_LENGTH).catch(() => undefined);
        if (content === undefined) return;
        await makeFolder(dirname(join(target, name, file)));
        await writeAtomically(join(target, name, file), content);
      });
    }
  }
}

/** Returns the path for a further copy of a validator's records. Its existence makes the validator count as restored. */
export const newCarriedFolder = (folder: string): string => join(folder, CARRIED, randomUUID());

async function copyDatabase(from: string, to: string): Promise<void> {
  await makeFolder(dirname(to));
  try {
    if (!(await lstat(from)).isFile()) return;
    await copyFile(from, to);
  } catch (error) {
    if (["ENOSPC", "EDQUOT"].includes(systemCode(error) ?? "")) throw fileError(to, error);
    return;
  }
  const copy = await open(to, "r+");
  await copy.sync().finally(() => copy.close());
  await syncFolder(dirname(to));
}

/**
 * Merges carried records into the stores, and then deletes the copies.
 * @param now seconds since 1970
 * @returns the number of damaged files and invalid records, which remain in the folder that was set aside
 */
export async function mergeCarried(
  folder: string,
  stores: readonly ReplicatedStore<unknown>[],
  now: number,
): Promise<number> {
  const copies = await carriedIn(folder);
  let rejected = 0;
  for (const store of stores) {
    for (const copy of copies) {
      for await (const records of store.readCopy(copy)) {
        const present = (records ?? []).filter((encoded) => !isFromFuture(store, encoded, now));
        rejected += (records?.length ?? 1) - present.length + (await store.merge(present, now, "own")).invalid;
      }
    }
  }
  await rm(join(folder, CARRIED), { recursive: true, force: true });
  return rejected;
}

/** Detects records dated in the future. They are dropped, since a restore is how a mesh recovers from a fast clock. */
function isFromFuture({ kind }: ReplicatedStore<unknown>, encoded: Uint8Array, now: number): boolean {
  try {
    return (kind.beginsAt?.(kind.decode(encoded)) ?? 0) > now + CLOCK_SKEW_SECONDS;
  } catch {
    // Leave an undecodable record to the merge, which counts it as invalid.
    return false;
  }
}

export const hasCarried = (folder: string): boolean => existsSync(join(folder, CARRIED));

async function carriedIn(folder: string): Promise<string[]> {
  const names = hasCarried(folder) ? await readdir(join(folder, CARRIED)) : [];
  return names.map((name) => join(folder, CARRIED, name));
}
