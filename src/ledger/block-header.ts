/**
 * Hashes a block header from the fields of JSON-RPC (`eth_getBlockBy...`).
 * Sources: Ethereum Yellow Paper, section 4.4; EIP-1559, 4895, 4844, 4788, 7685, 7928 and 7843 for the fields added by
 * forks; Besu's `BftBlockHashing`, `QbftExtraDataCodec` and `IbftExtraDataCodec` for chains whose validators seal each
 * block.
 */
import { decodeRlp, encodeRlp, toBeHex, type RlpStructuredData } from "ethers";

import { treeKeccak } from "../base/crypto/keccak.js";
import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { LedgerError } from "./errors.js";

type Kind = "quantity" | "bytes" | number;

/**
 * Header fields in the order of their RLP list. `quantity` is an integer without leading zeros, a number is a length in
 * bytes.
 */
const HEADER_FIELDS: readonly (readonly [name: string, kind: Kind])[] = [
  ["parentHash", 32],
  ["sha3Uncles", 32],
  ["miner", 20],
  ["stateRoot", 32],
  ["transactionsRoot", 32],
  ["receiptsRoot", 32],
  ["logsBloom", "bytes"],
  ["difficulty", "quantity"],
  ["number", "quantity"],
  ["gasLimit", "quantity"],
  ["gasUsed", "quantity"],
  ["timestamp", "quantity"],
  ["extraData", "bytes"],
  ["mixHash", 32],
  ["nonce", 8],
];
const EXTRA_DATA = HEADER_FIELDS.findIndex(([name]) => name === "extraData");

/** Fields added by forks, in order. A header has some number of them from the start of the list. */
const APPENDED_FIELDS: typeof HEADER_FIELDS = [
  ["baseFeePerGas", "quantity"],
  ["withdrawalsRoot", 32],
  ["blobGasUsed", "quantity"],
  ["excessBlobGas", "quantity"],
  ["parentBeaconBlockRoot", 32],
  ["requestsHash", 32],
  ["blockAccessListHash", 32],
  ["slotNumber", "quantity"],
];

/** Fields of a JSON-RPC block that are not part of the header. */
const BESIDE_THE_HEADER: ReadonlySet<string> = new Set(["hash", "size", "totalDifficulty", "author"]);
/** Maximum number of unknown fields to try: 64 arrangements at most, 2 ms. */
const MAXIMUM_UNKNOWN = 4;

/** `mixHash` of IBFT 2.0 and QBFT blocks. */
const SEALED_BY_VALIDATORS = "0x63746963616c2062797a616e74696e65206661756c7420746f6c6572616e6365";

/**
 * Returns the header's hash. Later forks add fields whose names and order this program does not know, so arrangements
 * of unknown fields are tried until the result is `expected`. This is safe, since nobody can find other fields with the
 * same hash.
 * @returns `expected` if an arrangement matches, and otherwise the hash of the known fields alone
 * @throws LedgerError `bad-header` if a field is missing or malformed
 */
export function hashHeader(block: Readonly<Record<string, unknown>>, expected: string): string {
  // A node may omit an empty bloom filter (EIP-7668).
  const given: typeof block = { ...block, logsBloom: block["logsBloom"] ?? "0x" };
  const fields = HEADER_FIELDS.map(([name, kind]) => encodeField(name, kind, given[name]));
  const present = APPENDED_FIELDS.findIndex(([name]) => block[name] === undefined || block[name] === null);
  const appended = present < 0 ? APPENDED_FIELDS : APPENDED_FIELDS.slice(0, present);
  const known = appended.map(([name, kind]) => encodeField(name, kind, block[name]));
  const unknown = unknownFields(block, new Set([...HEADER_FIELDS, ...appended].map(([name]) => name)));
  let first: string | undefined;
  for (const own of [fields, ...withoutSeals(fields, block)]) {
    for (const further of arrangements(unknown)) {
      // Avoid the slower hex conversion and hash of ethers, because every daemon hashes every block.
      const encoded = encodeRlp([...own, ...known, ...further].map(fromHex0x));
      const hash = toHex0x(treeKeccak(fromHex0x(encoded)));
      if (hash === expected) return hash;
      first ??= hash;
    }
  }
  return first as string;
}

export function badHeader(message: string, details: Record<string, unknown> = {}): LedgerError {
  return new LedgerError("bad-header", message, details);
}

function encodeField(name: string, kind: Kind, value: unknown): string {
  if (!isHex(value)) throw badHeader(`the block's ${name} is missing or not hexadecimal`, { name });
  if (kind === "quantity") {
    if (value.length < 3 || value.length > 66) throw badHeader(`the block's ${name} is not an integer`, { name });
    return encodeQuantity(value);
  }
  const bytes = (value.length - 2) / 2;
  if (typeof kind === "number" ? bytes !== kind : !Number.isInteger(bytes)) {
    throw badHeader(`the block's ${name} has ${bytes} bytes`, { name });
  }
  return value;
}

function encodeQuantity(value: string): string {
  const integer = BigInt(value);
  return integer === 0n ? "0x" : toBeHex(integer);
}

export function isHex(value: unknown): value is string {
  return typeof value === "string" && /^0x[0-9a-f]*$/i.test(value);
}

/**
 * Returns the values of the block's unknown fields, ready for RLP. Their types have to be guessed: a value that is
 * empty or begins with a zero byte must be a byte string (EIP-1474). Any other value has the same RLP encoding as bytes
 * and as a quantity, so its type does not matter.
 */
function unknownFields(block: Readonly<Record<string, unknown>>, known: ReadonlySet<string>): string[] {
  return Object.entries(block).flatMap(([name, value]) => {
    if (known.has(name) || BESIDE_THE_HEADER.has(name) || !isHex(value) || value.length > 66) return [];
    return [value === "0x" || (value.length % 2 === 0 && value.startsWith("0x00")) ? value : encodeQuantity(value)];
  });
}

/** Returns every permutation of every subset of the fields, shortest first. */
function arrangements(fields: readonly string[]): string[][] {
  const all: string[][] = [[]];
  const candidates = fields.slice(0, MAXIMUM_UNKNOWN).map((_, index) => index);
  let longest: number[][] = [[]];
  while (longest.length > 0) {
    longest = longest.flatMap((taken) =>
      candidates.filter((index) => !taken.includes(index)).map((index) => [...taken, index]),
    );
    all.push(...longest.map((taken) => taken.map((index) => fields[index] as string)));
  }
  return all;
}

/**
 * Returns the forms in which a QBFT or IBFT 2.0 chain may have hashed the header. There, `extraData` is the RLP of
 * vanity, validators, vote, consensus round and seals (the block's signatures). QBFT hashes it with round 0 and without
 * seals, IBFT 2.0 without both. Returns nothing for other chains and for block 0, which are hashed unchanged.
 */
function withoutSeals(fields: readonly string[], block: Readonly<Record<string, unknown>>): string[][] {
  if (String(block["mixHash"]).toLowerCase() !== SEALED_BY_VALIDATORS || BigInt(String(block["number"])) === 0n)
    return [];
  let extra: RlpStructuredData;
  try {
    extra = decodeRlp(fields[EXTRA_DATA] as string);
  } catch {
    return [];
  }
  if (!Array.isArray(extra) || extra.length !== 5) return [];
  const lasting = extra.slice(0, 3) as RlpStructuredData[];
  return [[...lasting, "0x", []], lasting].map((hashed) => fields.with(EXTRA_DATA, encodeRlp(hashed)));
}
