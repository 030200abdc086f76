/**
 * Constant-time arithmetic modulo a prime of 256 bits, by `Hacl_Bignum256_32` of HACL* in WebAssembly. Its authors prove
 * in F* that it is correct and that no branch or address depends on a number. The proof does not cover the translation
 * to WebAssembly or V8's compiler. The package `hacl-wasm` is an optional dependency, which only signers load.
 */
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";

import { toBytes } from "../crypto/bytes.js";
import type { Field } from "../crypto/ecdsa/engine.js";
import { SwarmkeepError } from "../statements/errors.js";
import { installCommand } from "./installation.js";

const BYTES = 32;
/** The stack bytes to erase: enough for the deepest function, exponentiation, with its 512-byte table. */
const STACK_BYTES = 2048;

/** Arguments are addresses of little-endian numbers; the last one is the result. */
type Operation = (...addresses: number[]) => number;
type Name = "add_mod" | "sub_mod" | "mul" | "mod_precomp" | "mod_exp_consttime_precomp" | "mont_ctx_init";

interface Memory {
  readonly buffer: ArrayBuffer;
}

/** The low-level WebAssembly loader of `hacl-wasm`, whose high-level API does not offer 256-bit numbers. */
interface Loader {
  setMyPrint(print: () => void): void;
  link(
    imports: object,
    modules: readonly { name: string; buf: Uint8Array }[],
  ): Promise<{ Karamel: { mem: Memory }; Hacl_Bignum256_32: Record<`Hacl_Bignum256_32_${Name}`, Operation> }>;
  reserve(memory: Memory, size: number, alignment: number): number;
}

function packageFiles(from: string): { loader: Loader; paths: { name: string; path: string }[] } {
  const require = createRequire(from);
  try {
    const names = ["WasmSupport", "Hacl_Bignum256_32"];
    const paths = names.map((name) => ({ name, path: require.resolve(`hacl-wasm/${name}.wasm`) }));
    return { loader: require("hacl-wasm/loader.js") as Loader, paths };
  } catch (cause) {
    throw new SwarmkeepError("threshold ECDSA needs the package hacl-wasm, which is not installed", {
      kind: "environment",
      code: "ecdsa-unavailable",
      advice: `Install the optional packages: ${installCommand("optional")}`,
      cause,
    });
  }
}

/**
 * Loads the WebAssembly code, and returns the arithmetic modulo `prime`.
 * @param from the file from which the package `hacl-wasm` is resolved
 * @throws SwarmkeepError `ecdsa-unavailable`
 */
export async function loadField(prime: bigint, from: string = import.meta.url): Promise<Field> {
  const { loader, paths } = packageFiles(from);
  loader.setMyPrint(() => undefined);
  const modules = await Promise.all(paths.map(async ({ name, path }) => ({ name, buf: await readFile(path) })));
  const { Karamel, Hacl_Bignum256_32: exports } = await loader.link({}, modules);
  const modulus = loader.reserve(Karamel.mem, 7 * BYTES, 8);
  // The operands come last, directly below the stack, so that one call erases both.
  const [exponent, a, b, wide, result] = [1, 2, 3, 4, 6].map((i) => modulus + i * BYTES) as [
    number,
    number,
    number,
    number,
    number,
  ];
  const memory = new Uint8Array(Karamel.mem.buffer);

  function put(address: number, number: Uint8Array, minimum = BYTES, maximum = BYTES): void {
    const { length } = number;
    if (length < minimum || length > maximum) throw new RangeError(`an operand must not have ${length} bytes`);
    for (let i = 0; i < length; i++) memory[address + i] = number[length - 1 - i] as number;
  }
  function take(): Uint8Array {
    const number = new Uint8Array(BYTES);
    for (let i = 0; i < BYTES; i++) number[i] = memory[result + BYTES - 1 - i] as number;
    memory.fill(0, a, result + BYTES + STACK_BYTES);
    return number;
  }
  const modular =
    (operation: Operation): Field["add"] =>
    (first, second) => {
      put(a, first);
      put(b, second);
      operation(modulus, a, b, result);
      return take();
    };

  put(modulus, toBytes(prime, BYTES));
  put(exponent, toBytes(prime - 2n, BYTES));
  const context = exports.Hacl_Bignum256_32_mont_ctx_init(modulus);
  return {
    add: modular(exports.Hacl_Bignum256_32_add_mod),
    subtract: modular(exports.Hacl_Bignum256_32_sub_mod),
    multiply: modular(() => {
      exports.Hacl_Bignum256_32_mul(a, b, wide);
      return exports.Hacl_Bignum256_32_mod_precomp(context, wide, result);
    }),
    reduce(number) {
      put(wide, number, 0, 2 * BYTES);
      exports.Hacl_Bignum256_32_mod_precomp(context, wide, result);
      return take();
    },
    invert(number) {
      put(a, number);
      exports.Hacl_Bignum256_32_mod_exp_consttime_precomp(context, a, 8 * BYTES, exponent, result);
      return take();
    },
  };
}
