/** Reads anvil's own state file, in which earlier versions kept the chain of a local mesh. */
import { open } from "node:fs/promises";

import { writeAtomically } from "../../base/runtime/atomic-file.js";
import { fileError, systemCode } from "../../base/runtime/errors.js";
import { LedgerError } from "../../ledger/errors.js";

/** This note overwrites anvil's state file, so that older versions fail to start instead of creating an empty chain. */
const NOTE = "The chain is in the folder chain, which earlier versions of Swarmkeep cannot read.\n";

/** Limit for the accounts at the start of anvil's file. */
const MAXIMUM_ACCOUNTS_BYTES = 256 << 20;

/** Returns the beginning of the file, if it exists, and whether the chain has moved from it to the store. */
export async function readAnvilFile(path: string): Promise<{ start: Buffer | undefined; isReplaced: boolean }> {
  const start = await startOf(path);
  return { start, isReplaced: start?.length === NOTE.length && start.toString() === NOTE };
}

export function replaceAnvilFile(path: string): Promise<void> {
  return writeAtomically(path, NOTE);
}

export function storeMissing(formerFile: string): LedgerError {
  const advice = "Restore the folder chain from a backup; --fresh starts a new mesh.";
  return new LedgerError("node-ended", `the chain's database beside ${formerFile} is missing`, {}, undefined, advice);
}

/** Reads the beginning of anvil's state file. Returns undefined if there is no such file. */
async function startOf(path: string): Promise<Buffer | undefined> {
  try {
    const file = await open(path);
    try {
      const buffer = Buffer.alloc(Math.min((await file.stat()).size, MAXIMUM_ACCOUNTS_BYTES));
      return buffer.subarray(0, (await file.read(buffer)).bytesRead);
    } finally {
      await file.close();
    }
  } catch (error) {
    if (systemCode(error) === "ENOENT") return undefined;
    throw fileError(path, error);
  }
}
