/** Reads binary structures of hardware vendors: fixed fields and fields with a length before them. */
import { malformed } from "../../base/encoding/refusal.js";

/**
 * Reads fields in sequence. If the bytes end early, every method throws Refusal `malformed`, naming the field given to
 * the constructor.
 */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #isLittleEndian: boolean;
  readonly #field: string;
  #at = 0;

  constructor(bytes: Uint8Array, field: string, order: "big-endian" | "little-endian") {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#field = field;
    this.#isLittleEndian = order === "little-endian";
  }

  get position(): number {
    return this.#at;
  }

  get done(): boolean {
    return this.#at === this.#bytes.length;
  }

  bytes(length: number, name: string): Uint8Array {
    const left = this.#bytes.length - this.#at;
    if (length > left) throw this.problem(`ends within ${name}: ${length} bytes are needed, ${left} are left`);
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  u8(name: string): number {
    return this.bytes(1, name)[0] as number;
  }

  u16(name: string): number {
    this.bytes(2, name);
    return this.#view.getUint16(this.#at - 2, this.#isLittleEndian);
  }

  u32(name: string): number {
    this.bytes(4, name);
    return this.#view.getUint32(this.#at - 4, this.#isLittleEndian);
  }

  /** Reads a field after its length in 16 bits. */
  sized(maximum: number, name: string): Uint8Array {
    const length = this.u16(`the length of ${name}`);
    if (length > maximum) throw this.problem(`${name} has ${length} bytes, above the limit of ${maximum}`);
    return this.bytes(length, name);
  }

  /** Reads everything that is left. */
  rest(name: string): Uint8Array {
    return this.bytes(this.#bytes.length - this.#at, name);
  }

  /** Checks that all bytes were read. */
  end(): void {
    if (!this.done) throw this.problem(`has ${this.#bytes.length - this.#at} unexpected bytes at the end`);
  }

  problem(text: string): Error {
    return malformed(this.#field, text);
  }
}
