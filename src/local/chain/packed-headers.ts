/**
 * Packs consecutive headers for storage. Members search headers by time, so all are kept; but each has only the fields that do
 * not follow from its parent, which leaves a few bytes for an empty block.
 */
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";

import { concat, keccak256, toBeHex } from "ethers";

import { fromHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { hashHeader } from "../../ledger/block-header.js";
import { type RpcBlock, type RpcHeader, quantity, RPC_BLOCK } from "./blocks.js";

/** Brotli settings. Qualities above 9 take ten times as long. */
const BROTLI = { params: { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 18 } } as const;

/**
 * The fields of a header that differ from what its parent predicts. `timestamp` is stored as the seconds since the
 * parent, and omitted if that is 1.
 */
type Difference = Readonly<Record<string, unknown>>;

/**
 * Compresses consecutive headers without loss: any field that differs from the value predicted from the parent is
 * stored.
 */
export function packHeaders(blocks: readonly RpcBlock[]): Uint8Array {
  const headers = blocks.map((block) => ({ ...block, transactions: [] }));
  const differences = headers.map((header, i) => {
    const parent = headers[i - 1];
    return parent === undefined ? header : differenceOf(header, parent);
  });
  return brotliCompressSync(JSON.stringify(differences), BROTLI);
}

/** Returns the blocks without their transactions. */
export function unpackHeaders(packed: Uint8Array): readonly RpcBlock[] {
  const [first, ...differences] = v.readJson(
    v.tupleWithRest([RPC_BLOCK], v.anyObject),
    brotliDecompressSync(packed),
    v.damagedFile("chain.sqlite"),
  );
  const blocks = [first];
  for (const difference of differences) blocks.push(childOf(blocks.at(-1) as RpcBlock, difference));
  return blocks;
}

function differenceOf(header: RpcBlock, parent: RpcBlock): Difference {
  const seconds = Number(header.timestamp) - Number(parent.timestamp);
  const expected: RpcHeader = { ...predicted(parent, seconds), hash: hashHeader(header, header.hash) };
  const changed = Object.keys({ ...expected, ...header })
    .filter((name) => JSON.stringify(header[name]) !== JSON.stringify(expected[name]))
    .map((name) => [name, header[name] ?? null]);
  return { ...Object.fromEntries(changed), ...(seconds !== 1 && { timestamp: seconds }) };
}

function childOf(parent: RpcBlock, { timestamp = 1, hash, ...changed }: Difference): RpcBlock {
  const header = { ...predicted(parent, Number(timestamp)), ...changed };
  return { ...header, hash: typeof hash === "string" ? hash : hashHeader(header, "") };
}

function predicted(parent: RpcBlock, seconds: number): RpcBlock {
  const number = Number(parent.number) + 1;
  return {
    ...parent,
    number: quantity(number),
    parentHash: parent.hash,
    timestamp: quantity(Number(parent.timestamp) + seconds),
    // anvil's randomness: the hash of the parent's hash and the number in little-endian order.
    mixHash: keccak256(concat([parent.hash, fromHex0x(toBeHex(number, 8)).reverse()])),
  };
}
