/**
 * Normalises JSON-RPC results to the fields that all node implementations return identically, so that the answers of
 * several endpoints can be compared. Other fields are dropped: they are not compared, so one endpoint could forge them.
 */
import { isJsonObject } from "../../base/statements/json.js";
import { KNOWN_TYPES } from "../receipts/receipts-root.js";

const fields = (...lines: string[]): readonly string[] => lines.join(" ").split(" ");

const LOG = fields("address topics data blockNumber blockHash transactionHash transactionIndex logIndex");
const TRANSACTION = fields(
  "hash from to input value nonce gas type maxFeePerGas maxPriorityFeePerGas r s v",
  "blockHash blockNumber transactionIndex",
);
/** Nodes fill the fields that another type of transaction lacks in different ways, so only these are compared. */
const OTHER_TRANSACTION = fields("hash type blockHash blockNumber transactionIndex");
const RECEIPT = fields(
  "transactionHash transactionIndex blockHash blockNumber from to contractAddress",
  "status gasUsed cumulativeGasUsed effectiveGasPrice logs",
);
const BLOCK = fields(
  "hash parentHash number timestamp miner stateRoot receiptsRoot logsBloom difficulty gasLimit gasUsed extraData",
  "mixHash nonce baseFeePerGas slotNumber transactions",
);
/** The fields to compare for each method's result, and for the lists nested in a result. */
const FIELDS: Readonly<Record<string, readonly string[]>> = {
  eth_getLogs: LOG,
  eth_getTransactionByHash: TRANSACTION,
  eth_getTransactionReceipt: RECEIPT,
  eth_getBlockByNumber: BLOCK,
  eth_getBlockByHash: BLOCK,
  logs: LOG,
  transactions: TRANSACTION,
};
/** Nodes either omit these fields or set them to null. */
const NULLABLE = fields("to contractAddress blockHash blockNumber transactionIndex");

/** @param name a method, or a field of its result */
export function comparable(name: string, value: unknown): unknown {
  if (typeof value === "string") {
    // Some nodes pad the numbers of a signature.
    return (name === "r" || name === "s" ? `0x${value.slice(2).padStart(64, "0")}` : value).toLowerCase();
  }
  if (Array.isArray(value)) return value.map((item: unknown) => comparable(name, item));
  const usual = FIELDS[name];
  if (usual === undefined || !isJsonObject(value)) return value;
  const kept = usual === TRANSACTION && !KNOWN_TYPES.has(Number(value["type"] ?? 0)) ? OTHER_TRANSACTION : usual;
  const present = kept.filter((field) => (value[field] ?? null) !== null || NULLABLE.includes(field));
  return Object.fromEntries(present.map((field) => [field, comparable(field, value[field] ?? null)]));
}
