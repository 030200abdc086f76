/**
 * The times by which devices have to attest again (docs/protocol/attestation.md, section 7). Each batch of records
 * on the ledger has the Merkle root of this table, so that anybody can prove to the contract that a device has failed,
 * is overdue or has recovered. The table is divided into words of 256 devices. A heartbeat is the update that one
 * attestation record makes to it.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { WORD_BITS } from "../../ca/core/drl.js";
import { bytes, expectAscending, list, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { merkleLeaf, merklePath, merkleRoot } from "../../base/crypto/merkle.js";

/** Times have 32 bits, the most significant byte first. */
const TIME_BYTES = 4;
const TIMES_BYTES = WORD_BITS * TIME_BYTES;
const LAST_TIME = 0xffff_ffff;
/** A time before every record: the time and deadline of a device that is overdue without a record. */
export const LONG_AGO = 1;
/** Words in one page of a table. */
export const PAGE_WORDS = 32;
/** Maximum length of a page in bytes. */
export const PAGE_BYTES = PAGE_WORDS * (2 * TIMES_BYTES + 32) + 8;

/** The duty of a fleet's devices to attest. */
export interface Duty {
  readonly fleetId: number;
  /** Identifies an uninterrupted period in which the fleet has a policy, by the policy version that began it. */
  readonly term: number;
}

/** The deadlines of the 256 devices from index 256 x word, which all belong to one fleet. Immutable. */
export interface DeadlineWord extends Duty {
  readonly word: number;
  /** A time for each device; zero until it has a record or has missed its first deadline. */
  readonly deadlines: Uint8Array;
  /** The times of the records that set the deadlines. */
  readonly issued: Uint8Array;
}

/** The deadline update from a record that was appraised under its fleet's policy. Times are seconds since 1970. */
export interface Heartbeat extends Duty {
  readonly index: number;
  readonly issued: number;
  /** When the device must attest again. Equals `issued` if the attestation failed. */
  readonly deadline: number;
}

/** A word with its path to the root. */
export interface WordProof extends Omit<DeadlineWord, "issued"> {
  readonly issuedHash: Uint8Array;
  readonly position: number;
  /** Number of words in the table. */
  readonly words: number;
  readonly path: readonly Uint8Array[];
}

const viewOf = (times: Uint8Array): DataView => new DataView(times.buffer, times.byteOffset, times.length);

const leaves = new WeakMap<DeadlineWord, Uint8Array>();

function leafOf(one: DeadlineWord): Uint8Array {
  let leaf = leaves.get(one);
  if (leaf === undefined) {
    const names = [toBytes(one.word, 4), toBytes(one.fleetId, 8), toBytes(one.term, 8)];
    leaves.set(one, (leaf = merkleLeaf(keccak_256, ...names, one.deadlines, keccak_256(one.issued))));
  }
  return leaf;
}

/** Returns a bitmask of the word's devices whose deadline is `time` or earlier. */
export function passedIn({ deadlines }: DeadlineWord, time: number): bigint {
  const view = viewOf(deadlines);
  let bits = 0n;
  for (let bit = 0; bit < WORD_BITS; bit++) {
    const deadline = view.getUint32(TIME_BYTES * bit);
    if (deadline !== 0 && deadline <= time) bits |= 1n << BigInt(bit);
  }
  return bits;
}

/** Returns a copy of a word in which no record is later than `time`. */
export function issuedBy(one: DeadlineWord, time: number): DeadlineWord {
  const issued = Uint8Array.from(one.issued);
  const view = viewOf(issued);
  for (let at = 0; at < TIMES_BYTES; at += TIME_BYTES) view.setUint32(at, Math.min(view.getUint32(at), time));
  return { ...one, issued };
}

/**
 * Returns a copy of a word with these heartbeats applied. If they belong to a new policy term (see `Duty`), the word's
 * old deadlines are dropped.
 */
function wordAfter(word: number, known: DeadlineWord | undefined, beats: readonly Heartbeat[]): DeadlineWord {
  const { fleetId, term } = beats[0] as Heartbeat;
  const kept = known?.fleetId === fleetId && known.term === term ? known : undefined;
  const deadlines = new Uint8Array(TIMES_BYTES);
  const issued = new Uint8Array(TIMES_BYTES);
  deadlines.set(kept?.deadlines ?? []);
  issued.set(kept?.issued ?? []);
  const [until, since] = [viewOf(deadlines), viewOf(issued)];
  for (const beat of beats) {
    const at = TIME_BYTES * (beat.index % WORD_BITS);
    const deadline = Math.min(beat.deadline, LAST_TIME);
    const newest = since.getUint32(at);
    // Records based on the same revocation head have the same timestamp. The earlier deadline, such as a failure's,
    // wins.
    if (beat.issued < newest || (beat.issued === newest && deadline >= until.getUint32(at))) continue;
    since.setUint32(at, beat.issued);
    until.setUint32(at, deadline);
  }
  return { word, fleetId, term, deadlines, issued };
}

/** All devices' attestation deadlines. Immutable, so successive tables share unchanged words. */
export class DeadlineTable {
  /** The words, sorted by word number. */
  readonly words: readonly DeadlineWord[];
  /** The table's Merkle root, 32 bytes; zeros for an empty table. */
  readonly root: Uint8Array;
  readonly #positions: ReadonlyMap<number, number>;

  /** @param words ascending */
  constructor(words: readonly DeadlineWord[] = []) {
    this.words = words;
    this.root = words.length === 0 ? new Uint8Array(32) : merkleRoot(keccak_256, words.map(leafOf));
    this.#positions = new Map(words.map(({ word }, position) => [word, position]));
  }

  /** Returns the table after these heartbeats, whose order does not matter. The newest record of a device counts. */
  after(beats: readonly Heartbeat[]): DeadlineTable {
    if (beats.length === 0) return this;
    const byWord = new Map<number, Heartbeat[]>();
    for (const beat of beats) {
      const word = Math.floor(beat.index / WORD_BITS);
      const others = byWord.get(word);
      if (others === undefined) byWord.set(word, [beat]);
      else others.push(beat);
    }
    const changed = [...byWord].map(([word, own]) => wordAfter(word, this.#word(word), own));
    const unchanged = this.words.filter(({ word }) => !byWord.has(word));
    return new DeadlineTable([...unchanged, ...changed].toSorted((a, b) => a.word - b.word));
  }

  /** Returns the deadline of a device in a policy term (see `Duty`), seconds since 1970; 0 if it has none. */
  deadlineOf(index: number, duty: Duty): number {
    return this.#time("deadlines", index, duty);
  }

  /** Returns the time of the record that set a device's deadline; 0 if it has none. */
  issuedOf(index: number, duty: Duty): number {
    return this.#time("issued", index, duty);
  }

  /** Returns the first device without a deadline among `count` devices from the start of a word. */
  firstWithoutDeadline(first: number, count: number, { fleetId, term }: Duty): number | undefined {
    const known = this.#word(first / WORD_BITS);
    if (known?.fleetId !== fleetId || known.term !== term) return first;
    const view = viewOf(known.deadlines);
    for (let bit = 0; bit < count; bit++) if (view.getUint32(TIME_BYTES * bit) === 0) return first + bit;
    return undefined;
  }

  /** Returns the Merkle proof for a word of this table. */
  proofOf({ issued, ...one }: DeadlineWord): WordProof {
    const position = this.#positions.get(one.word) ?? -1;
    const path = merklePath(keccak_256, this.words.map(leafOf), position);
    return { ...one, issuedHash: keccak_256(issued), position, words: this.words.length, path };
  }

  #time(times: "deadlines" | "issued", index: number, { fleetId, term }: Duty): number {
    const known = this.#word(Math.floor(index / WORD_BITS));
    if (known?.fleetId !== fleetId || known.term !== term) return 0;
    return viewOf(known[times]).getUint32(TIME_BYTES * (index % WORD_BITS));
  }

  #word(word: number): DeadlineWord | undefined {
    return this.words[this.#positions.get(word) ?? -1];
  }
}

const readWord = tuple<DeadlineWord>({
  word: uint(0xffff_ffff),
  fleetId: uint(),
  term: uint(),
  deadlines: bytes(TIMES_BYTES),
  issued: bytes(TIMES_BYTES),
});

export function encodeDeadlineWords(words: readonly DeadlineWord[]): Uint8Array {
  return encodeCbor(
    words.map(({ word, fleetId, term, deadlines, issued }) => [word, fleetId, term, deadlines, issued]),
  );
}

/**
 * Decodes CBOR-encoded words of the deadline table.
 * @param pages the maximum length in pages
 * @throws Refusal `malformed`
 */
export function decodeDeadlineWords(encoded: Uint8Array, pages = 1): readonly DeadlineWord[] {
  const limits: CborLimits = { maximumLength: pages * PAGE_BYTES, maximumDepth: 2 };
  const words = list(readWord, 0, pages * PAGE_WORDS)(decodeCbor(encoded, "deadlines", limits), "deadlines");
  expectAscending(
    words.map(({ word }) => word),
    "deadlines",
  );
  return words;
}

/**
 * Downloads the deadline table from an untrusted source, and verifies it against the Merkle root `root`.
 * @param maximumWords number of words that have devices
 * @param page returns the encoded words from a position on; fewer than `PAGE_WORDS` in the last page
 * @throws Refusal `malformed` if the source has another table; errors of `page`
 */
export async function readDeadlineTable(
  root: Uint8Array,
  maximumWords: number,
  page: (from: number) => Promise<Uint8Array>,
): Promise<DeadlineTable> {
  const words: DeadlineWord[] = [];
  for (let isLast = false; !isLast && words.length <= maximumWords;) {
    const next = decodeDeadlineWords(await page(words.length));
    words.push(...next);
    isLast = next.length < PAGE_WORDS;
  }
  const table = new DeadlineTable(words);
  if (equalBytes(table.root, root)) return table;
  throw malformed("deadlines", "do not have the root on the ledger");
}
