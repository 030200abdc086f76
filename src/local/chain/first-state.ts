/** Fills an empty store: with a genesis block, or with the chain that earlier versions kept in anvil's own file. */
import { readAnvilFile, replaceAnvilFile, storeMissing } from "./anvil-file.js";
import type { SavedState } from "./blocks.js";
import type { ChainStore } from "./chain-store.js";
import { Engine, accountsOfDump } from "./engine.js";

const BLOCKS_AT_ONCE = 256;

/**
 * Initialises the store, unless it already has a saved state. The saved state is written after all blocks, and anvil's
 * file is replaced after that, so a crash at any point leaves one complete chain.
 * @throws LedgerError `node-ended` if anvil's file is damaged, or the store is missing although it replaced that file
 */
export async function provideFirstState(store: ChainStore, formerFile: string, genesisTime: number): Promise<void> {
  const { start, isReplaced } = await readAnvilFile(formerFile);
  if (store.savedAt === undefined) {
    if (isReplaced) throw storeMissing(formerFile);
    await store.clear();
    const engine = await Engine.start(start === undefined ? { genesisTime } : { loadFile: formerFile });
    try {
      await copy(engine, store, (start && accountsOfDump(start)) ?? (await engine.accounts()));
    } finally {
      await engine.stop();
    }
  }
  if (!isReplaced) await replaceAnvilFile(formerFile);
}

async function copy(engine: Engine, store: ChainStore, accounts: SavedState["accounts"]): Promise<void> {
  const newest = Number(await engine.call("eth_blockNumber"));
  for (let from = 0; from <= newest; from += BLOCKS_AT_ONCE) {
    const length = Math.min(BLOCKS_AT_ONCE, newest + 1 - from);
    await store.append(await Promise.all(Array.from({ length }, (_, i) => engine.block(from + i))));
  }
  await store.save({ number: newest, accounts });
}
