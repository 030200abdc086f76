/** embedded/cmake/firmware.cmake, for other processors than the sample's. */
import { cpSync, readFileSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";

import { ed25519 } from "@noble/curves/ed25519.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";

import { seed } from "../../scripts/tooling/docs/vectors/keys.js";
import { CHECKOUT, output } from "../../scripts/tooling/packages/files.js";
import { COSE_ALG } from "../../src/base/statements/cose.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { SIGNATURES, expectResults } from "../docs/vectors/file.js";
import { withTool } from "../tools.js";

const PROJECT = "test/embedded/any-processor";
/** The headers of Debian's newlib suit all of these. Many kernels forbid vector registers. */
const BARE_METAL = {
  "x86_64-none-elf": "-mgeneral-regs-only",
  "aarch64-none-elf": "-mgeneral-regs-only",
  "riscv64-none-elf": "-march=rv64imac",
};
/** What a firmware has from its SDK, its C library and its linker. */
const SUPPLIED = /^(psa_|mbedtls_|mem|str|calloc$|free$|abort$|__errno$|_GLOBAL_OFFSET_TABLE_$)/;
/** Only functions of libsodium that the linker drops refer to these. */
const DROPPED = ["malloc", "randombytes_buf", "sodium_misuse"];

const hex = (bytes: Uint8Array = new Uint8Array()): string => Buffer.from(bytes).toString("hex");

function built(name: string, target: string, ...settings: string[]): string {
  const build = join(CHECKOUT, "cache/lite", `firmware-${name}`);
  output("cmake", ["-S", PROJECT, "-B", build, ...settings]);
  output("cmake", ["--build", build, "--parallel", "2", "--target", target]);
  return build;
}

describe("a firmware's build", function () {
  this.timeout(600_000);

  after(removeScratchFolders);

  withTool("cmake", "on this machine's processor", () => {
    let build: string;
    const primitive = (name: string, message: Uint8Array, key?: Uint8Array, signature?: Uint8Array): string =>
      output(join(build, "primitive"), [name, hex(message), hex(key), hex(signature)]);

    before(() => (build = built("host", "primitive")));

    it("has the results of the vectors for Ed25519 and BLS on a 64-bit processor", async () => {
      const cases = SIGNATURES.filter(({ algorithm }) => algorithm !== COSE_ALG.es256);
      await expectResults(cases, ({ algorithm, key, message, signature }) =>
        primitive(algorithm === COSE_ALG.eddsa ? "ed25519" : "bls", message, key, signature),
      );
    });

    it("hashes and signs as another library does, around the ends of the blocks of SHA-512 and Keccak", () => {
      const secret = seed("firmware");
      for (const size of [0, 47, 48, 63, 64, 79, 80, 95, 96, 135, 136, 137, 5000]) {
        const message = Uint8Array.from({ length: size }, (_, at) => at * 7);
        expect(primitive("sign", message, secret), `${size} bytes`).to.equal(hex(ed25519.sign(message, secret)));
        expect(primitive("keccak", message), `${size} bytes`).to.equal(hex(keccak_256(message)));
      }
    });

    it("fetches no mbed TLS, which the SDK has", async () => {
      const cache = /^SWARMKEEP_DEPENDENCIES:PATH=(.*)/m.exec(readFileSync(join(build, "CMakeCache.txt"), "utf8"))?.[1];
      const [sources, other] = [await scratchFolder(), await scratchFolder()];
      const isMbedTls = (path: string): boolean => basename(path).startsWith("mbedtls-");
      cpSync(cache as string, sources, { recursive: true, filter: (path) => !isMbedTls(path) });
      output("cmake", ["-S", PROJECT, "-B", other, "-DWITHOUT_SDK=ON", `-DSWARMKEEP_DEPENDENCIES=${sources}`]);
      expect(readdirSync(sources).filter(isMbedTls)).to.deep.equal([]);
    });
  });

  withTool("clang-22", "without an operating system", () => {
    for (const [processor, flags] of Object.entries(BARE_METAL)) {
      it(`compiles for ${processor}, and needs no assembly of blst`, () => {
        const settings = [
          "-DCMAKE_SYSTEM_NAME=Generic",
          "-DCMAKE_TRY_COMPILE_TARGET_TYPE=STATIC_LIBRARY",
          "-DCMAKE_C_COMPILER=clang-22",
          `-DCMAKE_C_FLAGS=--target=${processor} ${flags} -nostdlibinc -isystem /usr/include/newlib`,
        ];
        const library = join(built(processor, "swarmkeep", ...settings), "libswarmkeep.a");
        const symbols = (kind: string): string[] =>
          output("llvm-nm-22", [kind, "--just-symbol-name", library]).match(/^\w+$/gm) ?? [];
        const defined = new Set([...symbols("--defined-only"), ...DROPPED]);
        const missing = symbols("--undefined-only").filter((name) => !defined.has(name) && !SUPPLIED.test(name));
        expect(missing).to.deep.equal([]);
      });
    }
  });
});
