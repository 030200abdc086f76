/** Reads the sources of the contracts that this program deploys. */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { posix } from "node:path";

import * as v from "../../../base/encoding/schema.js";
import type { AnyContractName } from "../../../ledger/contracts.js";
import { solidityName } from "../../solidity-names.js";
import type { SourceFile } from "./view.js";
import { PACKAGE_FOLDER } from "../../../base/runtime/package-folder.js";

/** The package's root folder; undefined if it was installed without its contracts. */
const ROOT = existsSync(new URL("deploy/compiled/sources.json", PACKAGE_FOLDER)) ? PACKAGE_FOLDER : undefined;

async function readJson<T>(schema: v.Schema<T>, path: string): Promise<T> {
  return v.readJson(schema, await readFile(new URL(path, ROOT)), v.unexpected(path));
}

/** The file of a contract, and all that it imports. Files that were changed since the compilation have no text. */
export async function sourcesOf(name: AnyContractName): Promise<readonly SourceFile[]> {
  if (ROOT === undefined) return [];
  const { files } = await readJson(v.object({ files: v.record(v.string()) }), "deploy/compiled/sources.json");
  const { sourceName } = await readJson(
    v.object({ sourceName: v.string() }),
    `deploy/compiled/${solidityName(name)}.json`,
  );
  const found = new Map<string, SourceFile>();
  const add = async (path: string): Promise<void> => {
    if (found.has(path) || files[path] === undefined) return;
    const text = await readSource(path);
    const isSame = text !== undefined && createHash("sha256").update(text).digest("hex") === files[path];
    found.set(path, isSame ? { path, text } : { path, problem: text === undefined ? "not installed" : "changed" });
    for (const [, target = ""] of (text ?? "").matchAll(/^import [^;]*?"([^"]+)";/gm)) {
      await add(target.startsWith(".") ? posix.join(posix.dirname(path), target) : target);
    }
  };
  await add(sourceName);
  return [...found.values()];
}

/**
 * Reads a Solidity source file; undefined if it cannot be read.
 * @param path from the list of compiled files, never from a request
 */
async function readSource(path: string): Promise<string | undefined> {
  try {
    const file = path.startsWith("@") ? createRequire(import.meta.url).resolve(path) : new URL(path, ROOT);
    return (await readFile(file, "utf8")).replaceAll("\r\n", "\n");
  } catch {
    return undefined;
  }
}
