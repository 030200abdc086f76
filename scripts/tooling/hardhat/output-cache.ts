/**
 * Keeps the Solidity compiler's output by the hash of its version and its whole input: sources and settings. Hardhat's
 * own cache is tied to the path of one checkout, so every fresh clone would compile all contracts again.
 */
import { createHash } from "node:crypto";
import { mkdir, readFile, readdir, rename, rm, stat, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

import type { CompilerOutput } from "hardhat/types/solidity";

/** An output that nobody has used for this long is removed. */
const UNUSED_MILLISECONDS = 30 * 86_400_000;

/** Returns the output that `folder` has for this input, or else compiles, and stores a successful result. */
export async function cachedOutput(
  folder: string,
  input: unknown,
  compile: () => Promise<CompilerOutput>,
): Promise<CompilerOutput> {
  const path = join(folder, `${createHash("sha256").update(JSON.stringify(input)).digest("hex")}.json.gz`);
  try {
    await utimes(path, new Date(), new Date());
    return JSON.parse(gunzipSync(await readFile(path)).toString());
  } catch {
    // The file is missing, or fails the checksum of gzip.
  }
  const output = await compile();
  if (output.errors?.some(({ severity }) => severity === "error")) return output;
  try {
    await mkdir(folder, { recursive: true });
    await writeFile(`${path}.${process.pid}`, gzipSync(JSON.stringify(output)));
    await rename(`${path}.${process.pid}`, path);
    for (const other of (await readdir(folder)).map((name) => join(folder, name))) {
      if (!/[0-9a-f]{64}\.json\.gz$/.test(other)) continue;
      if (Date.now() - (await stat(other)).mtimeMs > UNUSED_MILLISECONDS) await rm(other);
    }
  } catch (error) {
    console.error(`warning: the compiler's cache cannot be updated: ${(error as Error).message}`);
  }
  return output;
}
