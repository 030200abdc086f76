/** Fills an empty store: with a genesis block, or with the chain that earlier versions kept in anvil's own file. */
import { open } from "node:fs/promises";

import { LedgerError } from "../../ledger/errors.js";
import { writeAtomically } from "../../base/runtime/atomic-file.js";
import { fileError, systemCode } from "../../base/runtime/errors.js";
import type { SavedState } from "./blocks.js";
import type { ChainStore } from "./chain-store.js";
import { Engine, accountsOfDump } from "./engine.js";

/** This note overwrites anvil's state file, so that older versions fail to start instead of creating an empty chain. */
const NOTE = "The chain is in the folder chain, which earlier versions of Swarmkeep cannot read.\n";
const BLOCKS_AT_ONCE = 256;
/** Limit for the accounts at the start of anvil's file. */
const MAXIMUM_ACCOUNTS_BYTES = 256 << 20;

/**
 * Initialises the store, unless it already has a saved state. The saved state is written after all blocks, and anvil's
 * file is replaced after that, so a crash at any point leaves one complete chain.
 * @throws LedgerError `node-ended` if anvil's file is damaged, or the store is missing although it replaced that file
 */
export async function provideFirstState(store: ChainStore, formerFile: string, genesisTime: number): Promise<void> {
  const start = await startOf(formerFile);
  const isReplaced = start?.length === NOTE.length && start.toString() === NOTE;
  if (store.savedAt === undefined) {
    if (isReplaced) {
      const advice = "Restore the folder chain from a backup; --fresh starts a new mesh.";
      throw new LedgerError(
        "node-ended",
        `the chain's database beside ${formerFile} is missing`,
        {},
        undefined,
        advice,
      );
    }
    await store.clear();
    const engine = await Engine.start(start === undefined ? { genesisTime } : { loadFile: formerFile });
    try {
      await copy(engine, store, (start && accountsOfDump(start)) ?? (await engine.accounts()));
    } finally {
      await engine.stop();
    }
  }
  if (!isReplaced) await writeAtomically(formerFile, NOTE);
}

async function copy(engine: Engine, store: ChainStore, accounts: SavedState["accounts"]): Promise<void> {
  const newest = Number(await engine.call("eth_blockNumber"));
  for (let from = 0; from <= newest; from += BLOCKS_AT_ONCE) {
    const length = Math.min(BLOCKS_AT_ONCE, newest + 1 - from);
    await store.append(await Promise.all(Array.from({ length }, (_, i) => engine.block(from + i))));
  }
  await store.save({ number: newest, accounts });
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
