/** Checks that a chain supports every kind of request that a mesh needs, before any money is spent on a deployment. */
import { ZeroAddress, ZeroHash } from "ethers";

import * as v from "../base/encoding/schema.js";
import { sendAll } from "./batch.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError, type LedgerErrorCode } from "./errors.js";
import { expectFitNodes } from "./node-check.js";
import { logsOfBlock } from "./receipts/proven-logs.js";
import { LedgerSource, hexNumber } from "./source.js";
import { SLOTS_AT_ONCE } from "./state-check.js";
import type { ChainHeader } from "./state-proof.js";
import { REVOCATION_SLOTS } from "./storage-layout.js";
import { retry } from "../base/runtime/retry.js";

/** Creation code that returns `block.number`: NUMBER, PUSH0, MSTORE, PUSH1 32, PUSH0, RETURN. */
const RETURNS_NUMBER = "0x435f5260205ff3";
/** How many finalised blocks are searched for a block with transactions. */
const SEARCHED_BLOCKS = 32;
/**
 * Retries until the next block: a development node cannot prove a block's state if a balance was set after that block.
 */
const ONE_MORE_BLOCK = { attempts: 3, delayAfter: () => 1_000 } as const;
const OF_CONNECTION: ReadonlySet<LedgerErrorCode> = new Set(["refused", "timeout", "rate-limited"]);

/**
 * @param finalityBlocks genesis parameter: 0 for the `finalized` tag, else how far a final block is below the newest
 * @throws LedgerError `unfit-node` with the first missing feature; connection errors
 */
export async function expectFitChain(endpoint: Endpoint, finalityBlocks: number): Promise<void> {
  await expectFitNodes([endpoint], finalityBlocks);
  // This `LedgerSource` is never closed, because that would close the caller's endpoint.
  const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks });
  const expect = expectFeature.bind(undefined, endpoint);

  const [final, newest] = [await source.finalised(), await endpoint.newestBlock()];
  await expect("block-numbers", "its contracts see the block numbers of another chain, as on Arbitrum", async () => {
    const seen = Number(await endpoint.send("eth_call", [{ data: RETURNS_NUMBER }, hexNumber(newest)]));
    // Some nodes execute a call as part of the next block.
    return seen === newest || seen === newest + 1;
  });
  await expect("fees", "its blocks have no base fee (EIP-1559)", async () => {
    const block = await endpoint.send("eth_getBlockByNumber", [hexNumber(final.number), false]);
    return typeof v.fieldsOf(block)["baseFeePerGas"] === "string";
  });
  await expect("state", "it does not return code, storage or the next nonce of an account", async () => {
    await endpoint.send("eth_getCode", [ZeroAddress, "latest"]);
    await endpoint.send("eth_getStorageAt", [ZeroAddress, ZeroHash, "latest"]);
    await endpoint.send("eth_getTransactionCount", [ZeroAddress, "pending"]);
  });

  const sample = (await withTransactions(source, final.number)) ?? final;
  const [transaction] = sample.transactions;
  let emitters: readonly string[] = [];
  await expect("receipts", `it returns no receipts that match the header of block ${sample.number}`, async () => {
    await endpoint.send("eth_getTransactionReceipt", [transaction ?? ZeroHash]);
    if (transaction !== undefined) emitters = (await logsOfBlock(source, sample, () => true)).map((log) => log.address);
  });
  const [contract = ZeroAddress] = emitters;
  await expect("logs", `eth_getLogs does not return the logs of block ${sample.number}`, async () => {
    const logs = await source.logs([contract], sample.number, sample.number);
    return logs.length === emitters.filter((address) => address === contract).length;
  });
  if (transaction !== undefined) {
    await expect("transactions", "it returns no transactions", () => source.transaction(transaction, sample.number));
  }
  const slots = Array.from({ length: SLOTS_AT_ONCE }, (_, word) => REVOCATION_SLOTS.revoked(word));
  await expect("proofs", `it does not prove ${slots.length} slots at once`, () =>
    retry(async () => source.storage(contract, slots, await source.finalised()), ONE_MORE_BLOCK),
  );
}

/**
 * Checks that the endpoint proves state as old as the chain's final block can be. `expectFitChain` tries only the
 * present final block.
 * @param depth in blocks below the newest
 * @param say is told if the chain is too short for the whole test
 * @throws LedgerError `unfit-node`; connection errors
 */
export async function expectDeepProofs(endpoint: Endpoint, depth: number, say?: (what: string) => void): Promise<void> {
  const source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
  const lack = `it proves no state that is ${depth} blocks old, as this chain's final block can be`;
  let tried = depth;
  const prove = async (): Promise<unknown> => {
    const newest = await endpoint.newestBlock();
    tried = Math.max(0, Math.min(depth, newest - 1));
    return source.storage(ZeroAddress, [0n], await source.block(newest - tried));
  };
  await expectFeature(endpoint, "proofs", lack, () => retry(prove, ONE_MORE_BLOCK));
  if (tried < depth)
    say?.(
      `validators need proofs of state that is ${depth} blocks old, but this short chain allows a test of only ${tried}`,
    );
}

/** @param trial fails, or returns false, if the feature is missing */
async function expectFeature(
  endpoint: Endpoint,
  missing: string,
  lack: string,
  trial: () => Promise<unknown>,
): Promise<void> {
  const outcome = await trial().catch((error: unknown) => {
    if (error instanceof LedgerError && !OF_CONNECTION.has(error.code)) return error;
    throw error;
  });
  const cause = outcome instanceof LedgerError ? outcome : undefined;
  if (outcome !== false && cause === undefined) return;
  const message = `the ledger endpoint ${endpoint.label} cannot serve a mesh: ${lack}${cause ? ` (${cause.message})` : ""}`;
  throw new LedgerError("unfit-node", message, { endpoint: endpoint.label, missing }, cause);
}

/** Returns a recent final block with transactions, if possible one with logs. */
async function withTransactions(source: LedgerSource, final: number): Promise<ChainHeader | undefined> {
  const lists = Array.from({ length: Math.min(SEARCHED_BLOCKS, final) }, (_, i) => [hexNumber(final - i), false]);
  type Block = { readonly number: string; readonly logsBloom: string; readonly transactions?: unknown[] } | null;
  const blocks = (await sendAll(source.endpoint, "eth_getBlockByNumber", lists)) as Block[];
  const busy = blocks.filter((block) => Boolean(block?.transactions?.length));
  const found = busy.find((block) => /[1-9a-f]/i.test(String(block?.logsBloom))) ?? busy[0];
  return found ? source.block(Number(found.number)) : undefined;
}
