/**
 * A made-up chain with the pace of Ethereum, whose headers, receipts and proofs verify. Its answers are at least as
 * large as recorded ones, before and after gzip.
 */
import { createHash } from "node:crypto";

import { type RlpStructuredData, ZeroHash, encodeRlp, keccak256, toBeHex, toQuantity, zeroPadValue } from "ethers";

import { hashHeader } from "../../src/ledger/block-header.js";
import { receiptsRoot } from "../../src/ledger/receipts/receipts-root.js";

export const BLOCK_SECONDS = 12;
export const EPOCH_BLOCKS = 32;

/**
 * Bytes of compact JSON, plain and after gzip at its default level, of Ethereum's block 21,925,176 of 25 February 2025,
 * its receipts, and a proof of one storage word (github.com/a16z/helios, tests/testdata/rpc at 1fbb9099).
 */
export const RECORDED = {
  eth_getBlockByNumber: { plain: 17_615, packed: 8_533 },
  eth_getBlockReceipts: { plain: 510_747, packed: 50_407 },
  eth_getProof: { plain: 9_185, packed: 4_735 },
} as const;
/** Further properties of that block. `bloom` is the share of its filter's bits that are set. */
const BLOCK = { number: 21_925_176, transactions: 202, logs: 463, withdrawals: 16, bloom: 0.578 } as const;

type Fields = Readonly<Record<string, unknown>>;

const bytesOf = (seed: string, length: number): Buffer =>
  createHash("shake256", { outputLength: length }).update(seed).digest();
/** Returns bytes that do not compress, and are the same in each run. */
export const noise = (seed: string, length: number): string => `0x${bytesOf(seed, length).toString("hex")}`;
const amount = (seed: string, length: number): string => toQuantity(noise(seed, length));

function bloomOf(seed: string, share: number): string {
  const bits = [...bytesOf(seed, 2_048)].map((byte) => Number(byte < 256 * share));
  return toBeHex(BigInt(`0b${bits.join("")}`), 256);
}

function receiptOf(index: number): Parameters<typeof receiptsRoot>[0][number] & Fields {
  const place = {
    blockHash: noise("block", 32),
    blockNumber: toQuantity(BLOCK.number),
    transactionHash: noise(`transaction ${index}`, 32),
    transactionIndex: toQuantity(index),
  };
  const firstLog = (of: number): number => Math.floor((of * BLOCK.logs) / BLOCK.transactions);
  const [from, to] = [noise(`from ${index}`, 20), noise(`to ${index}`, 20)];
  const logs = Array.from({ length: firstLog(index + 1) - firstLog(index) }, (_, i) => ({
    address: noise(`token ${(index + i) % 16}`, 20),
    topics: [noise(`event ${i}`, 32), zeroPadValue(from, 32), zeroPadValue(to, 32)],
    data: zeroPadValue(noise(`data ${index} ${i}`, 12), i === 0 ? 128 : 64),
    ...place,
    logIndex: toQuantity(firstLog(index) + i),
    removed: false,
  }));
  return {
    type: "0x2",
    status: "0x1",
    cumulativeGasUsed: toQuantity(80_749 * (index + 1)),
    logs,
    logsBloom: bloomOf(`receipt ${index}`, 0.008),
    ...place,
    gasUsed: amount(`gas ${index}`, 2),
    effectiveGasPrice: amount(`price ${index}`, 4),
    from,
    to,
    contractAddress: null,
  };
}

/** Returns the proof of a key in a trie with `depth` levels of full branches, root first. */
function proofOf(key: string, value: RlpStructuredData, depth: number): { root: string; nodes: string[] } {
  const path = keccak256(key).slice(2);
  const nodes = [encodeRlp([`0x${depth % 2 === 0 ? "20" : "3"}${path.slice(depth)}`, encodeRlp(value)])];
  for (let level = depth - 1; level >= 0; level--) {
    const children = Array.from({ length: 16 }, (_, i) => noise(`${key} ${level} ${i}`, 32));
    nodes.unshift(encodeRlp([...children.with(Number(`0x${path[level]}`), keccak256(nodes[0] as string)), "0x"]));
  }
  return { root: keccak256(nodes[0] as string), nodes };
}

export class MadeUpEthereum {
  /** The only contract whose storage can be proven, and only its word 0. */
  readonly contract = noise("contract", 20);
  /** All blocks have the same receipts, which gains nothing, since each answer is compressed by itself. */
  readonly #receipts = Array.from({ length: BLOCK.transactions }, (_, i) => receiptOf(i));
  readonly #roots: Fields;
  readonly #proof: Fields;
  readonly #blocks: Fields[] = [];
  readonly #start: number;

  /** @param start the time of block 0, in seconds since 1970 */
  constructor(start: number) {
    this.#start = start;
    const storage = proofOf(ZeroHash, "0x01", 2);
    const codeHash = noise("code", 32);
    const account = proofOf(this.contract, ["0x01", "0x", storage.root, codeHash], 7);
    this.#roots = { stateRoot: account.root, receiptsRoot: receiptsRoot(this.#receipts) };
    this.#proof = {
      address: this.contract,
      nonce: "0x1",
      balance: "0x0",
      codeHash,
      storageHash: storage.root,
      accountProof: account.nodes,
      storageProof: [{ key: ZeroHash, value: "0x1", proof: storage.nodes }],
    };
    while (this.newest < 3 * EPOCH_BLOCKS) this.grow();
  }

  get newest(): number {
    return this.#blocks.length - 1;
  }

  /** The first block of the epoch before the previous one. */
  get final(): number {
    return this.newest - (this.newest % EPOCH_BLOCKS) - 2 * EPOCH_BLOCKS;
  }

  /** Adds a block. @returns its header, as a subscription announces it */
  grow(): Fields {
    const number = this.#blocks.length;
    const hashes = ["sha3Uncles", "transactionsRoot", "mixHash", "withdrawalsRoot", "parentBeaconBlockRoot"];
    const amounts = ["gasLimit", "gasUsed", "baseFeePerGas", "blobGasUsed", "excessBlobGas"];
    const fields = {
      parentHash: this.#blocks.at(-1)?.["hash"] ?? ZeroHash,
      ...Object.fromEntries(hashes.map((name) => [name, noise(`${name} ${number}`, 32)])),
      ...Object.fromEntries(amounts.map((name) => [name, amount(`${name} ${number}`, 4)])),
      ...this.#roots,
      miner: noise(`miner ${number}`, 20),
      logsBloom: bloomOf(`bloom ${number}`, BLOCK.bloom),
      difficulty: "0x0",
      number: toQuantity(number),
      timestamp: toQuantity(this.#start + BLOCK_SECONDS * number),
      extraData: noise(`builder ${number}`, 32),
      nonce: "0x0000000000000000",
    };
    const header = { ...fields, hash: hashHeader(fields, "") };
    this.#blocks.push({
      ...header,
      size: amount(`size ${number}`, 3),
      uncles: [],
      transactions: Array.from({ length: BLOCK.transactions }, (_, i) => noise(`transaction ${number} ${i}`, 32)),
      withdrawals: Array.from({ length: BLOCK.withdrawals }, (_, i) => ({
        index: toQuantity(77_000_000 + BLOCK.withdrawals * number + i),
        validatorIndex: amount(`validator ${number} ${i}`, 3),
        address: noise(`withdrawal ${number} ${i >> 2}`, 20),
        amount: amount(`withdrawn ${number} ${i}`, 4),
      })),
    });
    return header;
  }

  /** Returns the result of a JSON-RPC call. @throws RangeError for a method that a waiting validator does not use */
  result(method: string, [first]: readonly unknown[]): unknown {
    const results: Fields = {
      eth_chainId: "0x1",
      eth_blockNumber: toQuantity(this.newest),
      eth_getBlockByNumber: this.#blocks[first === "finalized" ? this.final : Number(first)] ?? null,
      eth_getBlockReceipts: this.#receipts,
      eth_getProof: this.#proof,
      eth_getBalance: amount("balance", 8),
      eth_gasPrice: amount("price", 4),
    };
    if (!(method in results)) throw new RangeError(`the made-up chain lacks ${method}`);
    return results[method];
  }
}
