/** Makes a proxy behave like a node that has dropped the history before a block. */
import type { Call, Proxy } from "./proxy.js";

export const PRUNED = { code: 4444, message: "pruned history unavailable" } as const;

function blockOf({ method, params: [first] }: Call): number {
  if (method === "eth_getLogs") return Number((first as { fromBlock: string }).fromBlock);
  return method === "eth_getBlockByNumber" ? Number(first) : NaN;
}

/** Refuses old blocks and logs, and finds no old transactions, as geth does. */
export function refuseBefore(proxy: Proxy, first: number, refusal: { code: number; message: string } = PRUNED): void {
  proxy.refuse = (call) => (blockOf(call) < first ? refusal : undefined);
  proxy.lie = ({ method }, result) => (isOldTransaction(method, result, first) ? null : result);
}

/** Keeps old blocks, and omits their logs and receipts without an error, as reth did. */
export function omitBefore(proxy: Proxy, first: number): void {
  proxy.refuse = () => undefined;
  proxy.lie = ({ method }, result) => {
    if (method !== "eth_getLogs") return isOldTransaction(method, result, first) ? null : result;
    return (result as { blockNumber: string }[]).filter((log) => Number(log.blockNumber) >= first);
  };
}

function isOldTransaction(method: string, result: unknown, first: number): boolean {
  const isLookUp = method === "eth_getTransactionByHash" || method === "eth_getTransactionReceipt";
  return isLookUp && Number((result as { blockNumber?: string } | null)?.blockNumber ?? NaN) < first;
}

/** Returns no receipts, and omits the logs that `isHidden` selects wherever a filter names contracts. */
export function hideLogs(proxy: Proxy, isHidden: (log: { readonly topics: readonly string[] }) => boolean): void {
  proxy.lie = ({ method, params }, result) => {
    if (/Receipts?$/.test(method)) return null;
    if (method !== "eth_getLogs" || !("address" in (params[0] as object))) return result;
    return (result as { topics: string[] }[]).filter((log) => !isHidden(log));
  };
}
