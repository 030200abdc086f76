/**
 * Stores the revocations and holds that this validator has seen finalised, to detect a chain that loses them
 * (docs/protocol/certificates.md, section 4.4). Each word is stored with its batch: a chain that has lost a batch
 * reassigns its indexes, and the batch may be registered again at other indexes.
 */
import { toBytes } from "../../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../../base/encoding/reader.js";
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import type { Batch, Projection } from "../../../ledger/projection.js";
import { isHistoryMissing } from "../../../ledger/pruning.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { ownTurn } from "../../../base/runtime/pace.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

export const SEEN_REVOCATIONS_FILE = "revocations.cbor";
const WORD_BITS = 256;
/** A word takes some 110 bytes, so this is enough for over a hundred million devices. */
const MAXIMUM = { bytes: 64 << 20, words: 1 << 20, sightings: 1_024 } as const;

export interface Bits {
  readonly word: number;
  readonly revoked: bigint;
  readonly held: bigint;
}

interface SeenWord extends Bits {
  /** Manifest root and first index of the word's batch. */
  readonly root: string;
  readonly base: number;
}

/** The revocation list as seen at one finalised block. */
interface Sighting {
  readonly number: number;
  readonly hash: string;
  readonly words: readonly SeenWord[];
}

export interface Lacking {
  /** Missing bits of devices that are still on the chain, at their current indexes, ascending. */
  readonly words: readonly Bits[];
  /** Missing bits of devices whose batch was lost too, at their former indexes. */
  readonly withBatch: readonly Bits[];
}

type Ledger = Pick<Projection, "bitmap" | "batchOf" | "fleets">;
type Block = Pick<Sighting, "number" | "hash">;

const readWord = tuple({ word: uint(), base: uint(), root: bytes(32), revoked: bytes(32), held: bytes(32) });
const readSightings = list(
  tuple({ number: uint(), hash: bytes(32), words: list(readWord, 0, MAXIMUM.words) }),
  0,
  MAXIMUM.sightings,
);

export class SeenRevocations {
  readonly #path: string;
  readonly #ledger: Ledger;
  /** The lists seen by earlier runs of this validator, reduced to the bits that are missing from the chain. */
  #earlier: readonly Sighting[];
  /** Hashes of previously seen blocks that are no longer on the chain. */
  readonly #replaced = new Set<string>();
  /** The words that this process last wrote to the file. */
  #stored: readonly SeenWord[] | undefined;
  #isDirty = false;

  private constructor(path: string, ledger: Ledger, earlier: readonly Sighting[]) {
    [this.#path, this.#ledger, this.#earlier] = [path, ledger, earlier];
  }

  /**
   * Loads the file, or starts empty if there is none.
   * @throws SwarmkeepError `revocations-file-damaged`
   */
  static async open(path: string, ledger: Ledger): Promise<SeenRevocations> {
    const content = await readIfPresent(path, MAXIMUM.bytes);
    try {
      return new SeenRevocations(path, ledger, content === undefined ? [] : sightingsOf(content));
    } catch (cause) {
      throw new SwarmkeepError(`${path} has invalid content`, {
        kind: "environment",
        code: "revocations-file-damaged",
        advice: "Restore it; without a backup, check that the ledger has lost no final blocks, and remove it.",
        details: { path },
        cause,
      });
    }
  }

  /** Merges the file `from` into the file `to` when a backup replaces a data folder. A damaged file is skipped. */
  static async carry(from: string, to: string): Promise<void> {
    const read = (path: string): Promise<Sighting[]> =>
      readIfPresent(path, MAXIMUM.bytes)
        .then((content) => (content === undefined ? [] : sightingsOf(content)))
        .catch(() => []);
    const later = await read(from);
    if (later.length > 0) await writeAtomically(to, encoded([...(await read(to)), ...later].slice(-MAXIMUM.sightings)));
  }

  /** Returns the bits that earlier runs saw, but that are missing from the ledger at `block`. */
  lacking(block: number): Lacking {
    const [words, withBatch] = [new Map<number, Bits>(), new Map<number, Bits>()];
    for (const seen of this.#earlier.flatMap((sighting) => this.#reduced(sighting, block).words)) {
      const place = this.#placeOf(seen);
      const [all, word] = place === undefined ? [withBatch, seen.word] : [words, place];
      const { revoked = 0n, held = 0n } = all.get(word) ?? {};
      all.set(word, { word, revoked: revoked | seen.revoked, held: (held | seen.held) & ~(revoked | seen.revoked) });
    }
    const ascending = (all: Map<number, Bits>): Bits[] => [...all.values()].sort((a, b) => a.word - b.word);
    return { words: ascending(words), withBatch: ascending(withBatch) };
  }

  /**
   * Drops earlier bits that the chain still has or has legitimately cleared, and stores the list at `block`.
   * @param hashOf returns the hash of a final block
   */
  async advance(block: Block, hashOf: (number: number) => Promise<string>): Promise<void> {
    const earlier: Sighting[] = [];
    for (const sighting of this.#earlier) {
      const rest = this.#reduced(sighting, block.number);
      // If the block is still on the chain, a missing bit is no loss: a hold was released, or a mesh move did not copy
      // it.
      const isKept = rest.words.length > 0 && !(await this.#isOnChain(sighting, block, hashOf));
      if (isKept) earlier.push(rest);
      this.#isDirty ||= !isKept || !areSame(rest.words, sighting.words);
    }
    this.#earlier = earlier;
    const words = this.#wordsAt(block.number);
    if (!this.#isDirty && areSame(words, this.#stored ?? [])) return;
    // Yield first: encoding the words of a million devices takes as long as all other steps of a block.
    await ownTurn();
    await writeAtomically(this.#path, encoded([...earlier, { ...block, words }]));
    [this.#stored, this.#isDirty] = [words, false];
  }

  async #isOnChain({ number, hash }: Block, newest: Block, hashOf: (number: number) => Promise<string>) {
    if (number > newest.number || this.#replaced.has(hash)) return false;
    const found = await hashOf(number).catch((error: unknown) => {
      if (!isHistoryMissing(error)) throw error;
    });
    // Treat a pruned block as still on the chain, since it is older than any loss.
    if (found === undefined || found === hash) return true;
    this.#replaced.add(hash);
    return false;
  }

  #wordsAt(block: number): SeenWord[] {
    const { bitmap } = this.#ledger;
    return bitmap.touchedWords().flatMap((word) => {
      const { revoked, held } = bitmap.at(word, block);
      const batch = this.#ledger.batchOf(BigInt(word * WORD_BITS));
      if (batch === undefined || (revoked | held) === 0n) return [];
      return [{ word, revoked, held, root: batch.manifestRoot, base: Number(batch.base) }];
    });
  }

  #reduced(sighting: Sighting, block: number): Sighting {
    const words = sighting.words.map((seen) => {
      const place = this.#placeOf(seen);
      if (place === undefined) return seen;
      const { revoked, held } = this.#ledger.bitmap.at(place, block);
      return { ...seen, revoked: seen.revoked & ~revoked, held: seen.held & ~(revoked | held) };
    });
    return { ...sighting, words: words.filter(({ revoked, held }) => (revoked | held) !== 0n) };
  }

  /** Returns a word's current position, which changes if its batch was registered again. Batches are word-aligned. */
  #placeOf({ word, root, base }: SeenWord): number | undefined {
    const isIt = (batch: Batch | undefined): boolean => batch?.manifestRoot === root;
    const inPlace = this.#ledger.batchOf(BigInt(base));
    const batch = isIt(inPlace)
      ? inPlace
      : [...this.#ledger.fleets.values()].flatMap(({ batches }) => batches).find(isIt);
    const place = batch && word + (Number(batch.base) - base) / WORD_BITS;
    return place !== undefined && this.#ledger.batchOf(BigInt(place * WORD_BITS)) === batch ? place : undefined;
  }
}

/** Returns the first devices of these words, ascending. */
export function devicesOf(words: readonly Bits[], kind: "revoked" | "held" | "both", limit: number): number[] {
  const devices: number[] = [];
  for (const { word, revoked, held } of words) {
    const bits = { revoked, held, both: revoked | held }[kind];
    for (let bit = 0; bit < WORD_BITS && devices.length < limit; bit++) {
      if (((bits >> BigInt(bit)) & 1n) === 1n) devices.push(word * WORD_BITS + bit);
    }
  }
  return devices;
}

function areSame(a: readonly SeenWord[], b: readonly SeenWord[]): boolean {
  const isSame = (one: SeenWord, i: number): boolean =>
    one.word === b[i]?.word && one.revoked === b[i].revoked && one.held === b[i].held;
  return a.length === b.length && a.every(isSame);
}

function encoded(sightings: readonly Sighting[]): Uint8Array {
  const listOf = ({ word, base, root, revoked, held }: SeenWord) =>
    [word, base, fromHex0x(root), toBytes(revoked, 32), toBytes(held, 32)] as const;
  return encodeCbor(sightings.map(({ number, hash, words }) => [number, fromHex0x(hash), words.map(listOf)]));
}

function sightingsOf(content: Uint8Array): Sighting[] {
  const value = decodeCbor(content, "revocations", { maximumLength: MAXIMUM.bytes, maximumDepth: 4 });
  return readSightings(value, "revocations").map(({ number, hash, words }) => ({
    number,
    hash: toHex0x(hash),
    words: words.map(({ word, base, root, revoked, held }) => ({
      word,
      base,
      root: toHex0x(root),
      revoked: BigInt(toHex0x(revoked)),
      held: BigInt(toHex0x(held)),
    })),
  }));
}
