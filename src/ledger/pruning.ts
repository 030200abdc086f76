/**
 * Recognises errors from nodes that have pruned old blocks, receipts or indexes (EIP-4444). geth, reth, Nethermind and
 * Besu return the standard code 4444. Their older versions and hosted providers are recognised by the error message.
 */
import { LedgerError } from "./errors.js";

const PRUNED_HISTORY = 4444;
/**
 * Messages that report pruning. Nethermind before 1.39 says "Receipt not available for From block". The other patterns
 * come from Erigon and hosted providers.
 */
const PRUNED =
  /pruned history|history (has been|is|was) pruned|receipts? (\w+ ){0,4}(not available|unavailable|pruned)|due to pruning|data before \S+ is not available/i;
/** Messages that Besu, Erigon and geth use both for a pruned block and for a block that has not arrived yet. */
const NOT_FOUND = /(block|header) not found|unknown block|failed to get logs for block/i;
/** Methods that read history rather than state. Nodes drop state much earlier, and also report that as "pruned". */
const READS_HISTORY = /^eth_get(Logs|Block(By|Receipts)|Header|Transaction(By|Receipt))/;
/**
 * How many blocks the nodes behind one load balancer may differ by. Lag cannot explain a missing block older than this.
 */
export const LAG_BLOCKS = 64;

/** Returns whether a JSON-RPC error reports pruned history; "perhaps" if that depends on the age of the block. */
export function reportsPruning(method: string, code: unknown, message: string): boolean | "perhaps" {
  if (code === PRUNED_HISTORY) return true;
  if (!READS_HISTORY.test(method)) return false;
  return PRUNED.test(message) || (NOT_FOUND.test(message) && "perhaps");
}

/** Returns the first block that a request names by its number. */
export function blockAskedFor([first]: readonly unknown[]): number | undefined {
  const block = typeof first === "object" && first !== null ? (first as { fromBlock?: unknown }).fromBlock : first;
  return typeof block === "string" && /^0x[0-9a-f]{1,13}$/i.test(block) ? Number(block) : undefined;
}

/** Creates the `history-missing` error. @param evidence the node's behaviour that shows that the history is missing */
export function historyMissing(
  { label }: { readonly label: string },
  block: number | undefined,
  evidence: string,
  { cause, advice }: { readonly cause?: unknown; readonly advice?: string | undefined } = {},
): LedgerError {
  const part = block === undefined ? "old history" : `the history of block ${block}`;
  const message = `the ledger endpoint ${label} lacks ${part}: ${evidence}`;
  return new LedgerError("history-missing", message, { endpoint: label, block }, cause, advice);
}

export function isHistoryMissing(error: unknown): error is LedgerError {
  return error instanceof LedgerError && error.code === "history-missing";
}
