/**
 * The revocation bitmap and its history (docs/protocol/ledger.md, section 1.6). Each device has one bit, in words of
 * 256 bits. A device is "listed" if it is revoked or on hold, and the "effective" word has a bit set for each listed
 * device.
 */
import { History, type Version } from "./history.js";

/** The two bitmaps of one word in the RevocationList, 256 bits each. */
export interface RevocationWord {
  /** Permanently revoked. */
  readonly revoked: bigint;
  /** Held by the registrar, until released. */
  readonly held: bigint;
}

/**
 * A word with the holds of the AttestationLog, which registrars cannot change (docs/protocol/attestation.md, section
 * 7).
 */
interface ListedWord extends RevocationWord {
  readonly unattested: bigint;
}

const union = ({ revoked, held, unattested }: ListedWord): bigint => revoked | held | unattested;
export const hasDevice = (bits: bigint, index: number): boolean => ((bits >> BigInt(index % WORD_BITS)) & 1n) === 1n;

/** A device within a word that is revoked or on hold. */
export interface ListedBit {
  readonly bit: number;
  /** The block since which the device has been continuously listed. */
  readonly since: number;
  /** Held and not revoked. */
  readonly held: boolean;
}

/** Lengths in hex digits. An event lists its devices as entries, each a word number followed by a 256-bit mask. */
const ENTRY_DIGITS = 72;
const WORD_DIGITS = 8;
const WORD_BITS = 256;

const EMPTY: ListedWord = { revoked: 0n, held: 0n, unattested: 0n };

export class RevocationBitmap {
  #words = new Map<number, History<ListedWord>>();
  /** Changed words in order, to compare two blocks without reading all words. */
  #touched: { readonly block: number; readonly word: number }[] = [];

  /** Revoked devices by their reason and word. */
  #reasons = new Map<number, Map<number, bigint>>();

  /**
   * Records a revocation reason. The first reason is kept, because a move to new contracts repeats revocations without
   * reasons.
   */
  explain(entries: string, reason: number): void {
    const masks = this.#reasons.get(reason) ?? new Map<number, bigint>();
    this.#reasons.set(reason, masks);
    for (const { word, mask } of entriesOf(entries)) {
      const known = [...this.#reasons.values()].reduce((bits, of) => bits | (of.get(word) ?? 0n), 0n);
      if ((mask & ~known) !== 0n) masks.set(word, (masks.get(word) ?? 0n) | (mask & ~known));
    }
  }

  /** The reason for which a device was first revoked. */
  reasonOf(index: number): number | undefined {
    const word = Math.floor(index / WORD_BITS);
    return [...this.#reasons].find(([, masks]) => hasDevice(masks.get(word) ?? 0n, index))?.[0];
  }

  /**
   * Changes words in `block`.
   * @param entries of an event: 36 bytes each in hex, the word in 4 bytes and the mask in 32
   */
  change(block: number, entries: string, to: (before: RevocationWord, mask: bigint) => RevocationWord): void {
    this.#change(block, entries, (before, mask) => ({ ...to(before, mask), unattested: before.unattested }));
  }

  /** Sets or clears holds of the AttestationLog in `block`. @param entries as for `change` */
  changeUnattested(block: number, entries: string, isHeld: boolean): void {
    this.#change(block, entries, (before, mask) => ({
      ...before,
      unattested: isHeld ? before.unattested | mask : before.unattested & ~mask,
    }));
  }

  /** Both bitmaps of the RevocationList at the end of `block`. */
  at(word: number, block: number): RevocationWord {
    const { revoked, held } = this.#at(word, block);
    return { revoked, held };
  }

  /**
   * Whether a device is revoked, or held by its registrar or because of its attestation, now or at the end of `block`.
   */
  lists(index: number, block?: number): boolean {
    return hasDevice(union(this.#wordOf(index, block)), index);
  }

  /**
   * Whether a device is revoked or held in the RevocationList. Ignores attestation holds, as the mesh's other contracts
   * do.
   */
  isBarred(index: number, block?: number): boolean {
    const { revoked, held } = this.#wordOf(index, block);
    return hasDevice(revoked | held, index);
  }

  /** Whether a device is revoked, which is final, and not only held. */
  isRevoked(index: number): boolean {
    return hasDevice(this.#wordOf(index).revoked, index);
  }

  /** Whether a device is held because of its attestation, now or at the end of `block`. */
  isUnattested(index: number, block?: number): boolean {
    return hasDevice(this.#wordOf(index, block).unattested, index);
  }

  /** The devices of a word that are held because of their attestation, now or at the end of `block`, as bits. */
  unattested(word: number, block?: number): bigint {
    return this.#at(word, block).unattested;
  }

  /** The value that heads commit to: revocations and both kinds of holds. */
  effective(word: number, block: number): bigint {
    return union(this.#at(word, block));
  }

  /** The set bits of a word at the end of `block`, ascending. */
  listedSince(word: number, block: number): ListedBit[] {
    const now = this.#at(word, block);
    let open = union(now);
    const since = new Map<number, number>();
    // Walk back through the versions to find where each bit's current, unbroken listing began.
    for (const version of this.#words.get(word)?.before(block) ?? []) {
      open &= union(version.value);
      if (open === 0n) break;
      for (const bit of bitsOf(open)) since.set(bit, version.block);
    }
    return [...since]
      .map(([bit, from]) => ({ bit, since: from, held: ((now.revoked >> BigInt(bit)) & 1n) === 0n }))
      .sort((a, b) => a.bit - b.bit);
  }

  /**
   * The bits that were set after some block from `from` to `to` and are not set after `to`, ascending: released holds.
   * `since` is the block in which each was last set, which may be before `from`.
   */
  releasedBetween(word: number, from: number, to: number): Omit<ListedBit, "held">[] {
    const since = new Map<number, number>();
    let following = 0n;
    let done = this.effective(word, to);
    let isWithin = true;
    for (const { block, value } of this.#words.get(word)?.before(to) ?? []) {
      const set = union(value);
      done |= following & ~set;
      following &= set;
      if (isWithin) following |= set & ~done;
      for (const bit of bitsOf(following)) since.set(bit, block);
      // The first version that is not after `from` is the one that was valid at `from`.
      isWithin &&= block > from;
      if (!isWithin && following === 0n) break;
    }
    return [...since].map(([bit, block]) => ({ bit, since: block })).sort((a, b) => a.bit - b.bit);
  }

  /** Words that were ever changed, ascending; all others are zero. */
  touchedWords(): readonly number[] {
    return [...this.#words.keys()].sort((a, b) => a - b);
  }

  /** Whether any effective word differs between two blocks; a hold that was released in between does not count. */
  differs(fromBlock: number, toBlock: number): boolean {
    for (let index = this.#touched.length - 1; index >= 0; index--) {
      const touched = this.#touched[index];
      if (touched === undefined || touched.block <= fromBlock) return false;
      if (touched.block > toBlock) continue;
      if (this.effective(touched.word, fromBlock) !== this.effective(touched.word, toBlock)) return true;
    }
    return false;
  }

  /** Discards the history before `block`, but keeps the block in which each listed device became listed. */
  prune(block: number): void {
    this.#touched = this.#touched.filter((touched) => touched.block > block);
    for (const [word, { versions }] of this.#words) {
      const old = versions.findLastIndex((version) => version.block <= block) + 1;
      this.#words.set(word, new History([...beginnings(versions.slice(0, old)), ...versions.slice(old)]));
    }
  }

  /**
   * Yields every block in which a word changed. This covers all blocks that `listedSince` and `releasedBetween` can
   * return.
   */
  *changedIn(): Generator<number> {
    for (const { versions } of this.#words.values()) for (const { block } of versions) yield block;
  }

  /** Returns the state as compact tuples, because the bitmap is the largest part of a snapshot. */
  save() {
    const listOf = ({ block, value }: Version<ListedWord>) =>
      [block, value.revoked, value.held, value.unattested] as const;
    return {
      words: [...this.#words].map(([word, { versions }]) => [word, versions.map(listOf)] as const),
      touched: this.#touched.map(({ block, word }) => [block, word] as const),
      reasons: this.#reasons,
    };
  }

  restore({ words, touched, reasons }: ReturnType<RevocationBitmap["save"]>): void {
    this.#reasons = reasons;
    this.#touched = touched.map(([block, word]) => ({ block, word }));
    this.#words = new Map();
    for (const [word, lists] of words) {
      const versions = lists.map(([block, revoked, held, unattested]) => ({
        block,
        value: { revoked, held, unattested },
      }));
      this.#words.set(word, new History(versions));
    }
  }

  #change(block: number, entries: string, to: (before: ListedWord, mask: bigint) => ListedWord): void {
    for (const { word, mask } of entriesOf(entries)) {
      const history = this.#words.get(word) ?? new History<ListedWord>();
      this.#words.set(word, history);
      history.set(block, to(history.latest ?? EMPTY, mask));
      this.#touched.push({ block, word });
    }
  }

  #at(word: number, block?: number): ListedWord {
    const history = this.#words.get(word);
    return (block === undefined ? history?.latest : history?.at(block)) ?? EMPTY;
  }

  #wordOf(index: number, block?: number): ListedWord {
    return this.#at(Math.floor(index / WORD_BITS), block);
  }
}

/** Reads the entries of a revocation event. */
export function* entriesOf(entries: string): Generator<{ readonly word: number; readonly mask: bigint }> {
  for (let at = 2; at < entries.length; at += ENTRY_DIGITS) {
    const word = Number.parseInt(entries.slice(at, at + WORD_DIGITS), 16);
    const mask = BigInt(`0x${entries.slice(at + WORD_DIGITS, at + ENTRY_DIGITS)}`);
    yield { word, mask };
  }
}

/**
 * Compacts a word's history to the versions in which a device that is still listed began its current listing. Each kept
 * version contains only the bits that stay set until the last version. Released holds thus leave no trace, and the
 * result is the same however often the history was compacted before.
 */
function beginnings(versions: readonly Version<ListedWord>[]): Version<ListedWord>[] {
  const last = versions.at(-1)?.value ?? EMPTY;
  const kept: Version<ListedWord>[] = [];
  for (let at = versions.length - 1, open = union(last); open !== 0n; at--) {
    const version = versions[at] as Version<ListedWord>;
    const earlier = open & union(versions[at - 1]?.value ?? EMPTY);
    if (earlier === open) continue;
    const value = { revoked: last.revoked & open, held: last.held & open, unattested: last.unattested & open };
    const isSame =
      version.value.revoked === value.revoked &&
      version.value.held === value.held &&
      version.value.unattested === value.unattested;
    // Reuse unchanged objects, to limit garbage collection for a large list.
    kept.push(isSame ? version : { block: version.block, value });
    open = earlier;
  }
  return kept.reverse();
}

export function bitsOf(word: bigint): number[] {
  const bits: number[] = [];
  const digits = word.toString(2);
  for (let at = digits.indexOf("1"); at >= 0; at = digits.indexOf("1", at + 1)) bits.push(digits.length - 1 - at);
  return bits.reverse();
}
