/** The error messages with which geth, reth, Nethermind, Besu and development nodes reject a transaction. */
import { LedgerError } from "./errors.js";

export const ALREADY_KNOWN = /already ?known|already imported|\bknown transaction/i;
export const NO_FUNDS = /insufficient ?funds|enough funds|up-?front cost.* exceeds/i;
export const WRONG_NONCE = /nonce.{0,20}too (low|high)|invalid nonce/i;
export const NONCE_AHEAD = /nonce.{0,20}too high/i;
/** geth's refusal of a gas limit and a fee whose product exceeds `--rpc.txfeecap`. */
export const ABOVE_FEE_CAP = /exceeds the configured cap/i;
/** The refusals of the block tag `finalized` by a node that does not know it, or has no such block. */
export const NO_FINAL_TAG = /finali[sz]ed|block ?tag|unknown block|invalid (argument|param|block)|hex string/i;
/** Hardhat's answer to a transaction that it has mined at once, and that failed without revert data. */
export const MINED_AND_FAILED = /Transaction (ran out of gas|reverted without a reason)/;

/** Returns the tip in wei that geth has demanded in its refusal of a transaction. */
export function demandedTip(error: unknown): bigint | undefined {
  const wei = /gas tip cap \d+, minimum needed (\d{1,30})/.exec(rpcError(error).said ?? "")?.[1];
  return wei === undefined ? undefined : BigInt(wei);
}

/** Returns a node's message and revert data, if the error is its refusal. */
export function rpcError(error: unknown): { said: string | undefined; data: string | undefined } {
  if (!(error instanceof LedgerError) || error.code !== "rpc") return { said: undefined, data: undefined };
  const { message, data } = error.details;
  return { said: String(message), data: typeof data === "string" && data !== "0x" ? data : undefined };
}
