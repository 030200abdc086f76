/** Compares code on the chain with compiled code, except for the places that a deployment fills in. */

/** A place in the code, in bytes. */
export interface Gap {
  readonly start: number;
  readonly length: number;
}

/** The compiler's mark for the address of a library, which is as long as an address. */
export const LINK = /__\$[0-9a-f]{34}\$__/g;
/** The beginning of a library, into which its deployment writes its own address: PUSH20 0, ADDRESS, EQ. */
const LIBRARY_START = `0x73${"00".repeat(20)}3014`;

export class CodePattern {
  /** Characters of the code, with `0x`. */
  readonly length: number;
  readonly #pieces: { readonly at: number; readonly text: string }[] = [];

  /** @param code `0x` and digits in lower case, with marks for libraries */
  constructor(code: string, immutables: readonly Gap[] = []) {
    this.length = code.length;
    const gaps = [
      ...immutables,
      ...[...code.matchAll(LINK)].map(({ index }) => ({ start: index / 2 - 1, length: 20 })),
      ...(code.startsWith(LIBRARY_START) ? [{ start: 1, length: 20 }] : []),
    ];
    let at = 0;
    for (const { start, length } of gaps.toSorted((a, b) => a.start - b.start)) {
      this.#pieces.push({ at, text: code.slice(at, 2 + 2 * start) });
      at = 2 + 2 * (start + length);
    }
    this.#pieces.push({ at, text: code.slice(at) });
  }

  /** Whether `data` begins with this code. An interface or abstract contract has no code, and matches nothing. */
  begins(data: string): boolean {
    const fits = this.length > "0x".length && data.length >= this.length;
    return fits && this.#pieces.every(({ at, text }) => data.startsWith(text, at));
  }

  equals(code: string): boolean {
    return code.length === this.length && this.begins(code);
  }
}
