// The compiler's whole output for the committed sources, in one committed archive. Tests in Solidity and stack traces
// need it, and compiling takes minutes. Each run of the compiler is stored under the hash of its input, so a run with a
// changed source or setting finds nothing. `contracts.mjs --check` compares the archive with a real compilation.
import { existsSync, readFileSync } from "node:fs";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";

import { inCheckout, pathsIn, readText, replaceFile } from "./checkout-files.mjs";
import { hashOf } from "./contract-sources.mjs";

export const OUTPUTS = "test/contracts/fixtures/compiler-output.json.br";

/** @param roots the sources of the input whose code is wanted */
const keyOf = (version, input, roots) => hashOf(JSON.stringify([version, input, roots.toSorted()]));

/** Returns the archive's text for the runs that have written a folder of artifacts. */
export function compiledOutputs(folder) {
  const runs = pathsIn(`${folder}/build-info`, ".output.json").map((path) => {
    const { solcLongVersion, input, userSourceNameMap } = JSON.parse(readText(path.replace(".output.", ".")));
    return [keyOf(solcLongVersion, input, Object.values(userSourceNameMap)), JSON.parse(readText(path)).output];
  });
  return JSON.stringify(Object.fromEntries(runs.toSorted(([one], [other]) => (one < other ? -1 : 1))));
}

export function archivedOutputs() {
  return existsSync(inCheckout(OUTPUTS)) ? brotliDecompressSync(readFileSync(inCheckout(OUTPUTS))).toString() : "{}";
}

export function writeOutputs(text) {
  replaceFile(
    OUTPUTS,
    brotliCompressSync(text, { params: { [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS } }),
  );
}

/** Returns the committed output of a run of the compiler, if there is one. */
export const committedOutput = (version, input, roots) => JSON.parse(archivedOutputs())[keyOf(version, input, roots)];
