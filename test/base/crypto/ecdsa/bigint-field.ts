/** A field on big integers, which are not constant-time: the reference for results and for speed. */
import { invert, mod } from "@noble/curves/abstract/modular.js";

import { bytesToNumberBE as numberOf } from "../../../../src/base/crypto/bytes.js";
import { scalarBytes } from "../../../../src/base/crypto/ecdsa/curve.js";
import type { Field } from "../../../../src/base/crypto/ecdsa/engine.js";

export function bigIntField(prime: bigint): Field {
  const reduced = (value: bigint): Uint8Array => scalarBytes(mod(value, prime));
  return {
    reduce: (number) => reduced(numberOf(number)),
    add: (a, b) => reduced(numberOf(a) + numberOf(b)),
    subtract: (a, b) => reduced(numberOf(a) - numberOf(b)),
    multiply: (a, b) => reduced(numberOf(a) * numberOf(b)),
    invert: (a) => reduced(numberOf(a) === 0n ? 0n : invert(numberOf(a), prime)),
  };
}
