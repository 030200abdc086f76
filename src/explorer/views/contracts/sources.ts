/**
 * Compares deployed contracts with the compiled ones of this program, and reads their sources. Code ends with a hash over
 * all sources and settings of the compiler, so equal code has equal sources.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { posix } from "node:path";
import { brotliDecompressSync } from "node:zlib";

import type { AnyContractName } from "../../../base/ledger/contracts.js";
import { NEWEST_RELEASE } from "../../../base/ledger/release.js";
import type { SourceFile } from "./view.js";
import { PACKAGE_FOLDER } from "../../../base/runtime/package-folder.js";

/** Names of the contracts in Solidity. */
const TITLES: Readonly<Record<AnyContractName, string>> = {
  anchor: "TrustAnchor",
  registry: "ValidatorRegistry",
  ceremony: "KeyCeremony",
  groupKeys: "GroupKeys",
  fleets: "FleetRegistry",
  revocations: "RevocationList",
  rotation: "Rotation",
  shards: "ShardMap",
  generations: "Generations",
  recovery: "Recovery",
  measurement: "Measurement",
  reputation: "Reputation",
  rewards: "RewardPool",
  directory: "KeyDirectory",
  attestations: "AttestationLog",
};

/** The constructor of the ceremony creates them, from code that was compiled with the settings of the ceremony. */
const COMPILED_IN: Partial<Record<AnyContractName, string>> = { generations: "KeyCeremony", recovery: "KeyCeremony" };

/** The code of earlier releases has these only within that of the contract which creates them. */
const CREATED_BY: Partial<Record<AnyContractName, string>> = {
  ...COMPILED_IN,
  shards: "FleetRegistry",
  measurement: "Rotation",
  reputation: "Rotation",
  rewards: "Rotation",
};

/** Undefined if the package was installed without its contracts. */
const ROOT = existsSync(new URL("deploy/compiled/sources.json", PACKAGE_FOLDER)) ? PACKAGE_FOLDER : undefined;

interface Artifact {
  readonly sourceName: string;
  /** Code that creates the contract. It contains the contract's code, with places for addresses of libraries. */
  readonly bytecode: string;
  readonly linkReferences: Readonly<
    Record<string, Readonly<Record<string, readonly { readonly start: number; readonly length: number }[]>>>
  >;
}

async function readJson<T>(path: string): Promise<T> {
  return JSON.parse(await readFile(new URL(path, ROOT), "utf8")) as T;
}

const BYTE = 2;
const WORD = "0".repeat(64);
const ADDRESS = "0".repeat(40);
/** PUSH32 and PUSH20. The compiler writes zeros only for values that are known at the deployment. */
const [PUSH32, PUSH20] = ["7f", "73"];

/**
 * Compares the code of a contract with the compiled one. Immutable values, and addresses of libraries, are written into
 * the code at the deployment.
 * @param code hexadecimal, with `0x`
 * @returns addresses of libraries by their position in the compiled code; undefined if the code differs
 */
export function compareCode(compiled: string, code: string): ReadonlyMap<number, string> | undefined {
  const [made, found] = [compiled.slice(2), code.slice(2).toLowerCase()];
  // The last two bytes are the length of the compiler's data, which ends the code.
  const length = BYTE * (Number.parseInt(found.slice(-2 * BYTE), 16) + 2);
  if (!(length > 0 && length < found.length)) return undefined;
  const end = made.indexOf(found.slice(-length)) + length;
  const start = end - found.length;
  if (end < length || start < 0) return undefined;
  const libraries = new Map<number, string>();
  for (let at = 0; at < found.length;) {
    const place = start + at;
    const next = made.slice(place, place + BYTE);
    if (next === "__") {
      libraries.set(place / BYTE, `0x${found.slice(at, at + ADDRESS.length)}`);
      at += ADDRESS.length;
    } else if (next !== found.slice(at, at + BYTE)) return undefined;
    else {
      at += BYTE;
      if (next === PUSH32 && made.startsWith(WORD, place + BYTE)) at += WORD.length;
      // A library begins with its own address.
      else if (next === PUSH20 && at === BYTE && made.startsWith(ADDRESS, place + BYTE)) at += ADDRESS.length;
    }
  }
  return libraries;
}

/** Reads the code at an address. */
type CodeAt = (address: string) => Promise<string>;

/** Whether a contract and its libraries have the compiled code. */
export async function isCompiledHere(name: AnyContractName, address: string, codeAt: CodeAt): Promise<boolean> {
  return ROOT !== undefined && hasCode(COMPILED_IN[name] ?? TITLES[name], address, codeAt);
}

/** Returns the earlier release whose code a contract and its libraries have, if there is one. */
export async function earlierReleaseOf(
  name: AnyContractName,
  address: string,
  codeAt: CodeAt,
): Promise<number | undefined> {
  if (ROOT === undefined) return undefined;
  for (let release = NEWEST_RELEASE - 1; release > 0; release--) {
    const packed = await readFile(new URL(`deploy/released/release-${release}.json.br`, ROOT));
    const { bytecode } = JSON.parse(brotliDecompressSync(packed).toString()) as { bytecode: Record<string, string> };
    if (await hasCode(CREATED_BY[name] ?? TITLES[name], address, codeAt, bytecode)) return release;
  }
  return undefined;
}

/** @param released the code of an earlier release by title, in place of the compiled one. It links the same libraries */
async function hasCode(
  title: string,
  address: string,
  codeAt: CodeAt,
  released?: Readonly<Record<string, string>>,
): Promise<boolean> {
  const { bytecode, linkReferences } = await readJson<Artifact>(`deploy/compiled/${title}.json`);
  const made = released === undefined ? bytecode : released[title];
  const linked = made === undefined ? undefined : compareCode(made, await codeAt(address));
  if (made === undefined || linked === undefined) return false;
  const markAt = (code: string, start: number): string => code.slice(2 + BYTE * start).slice(0, ADDRESS.length);
  for (const [library, [first]] of Object.values(linkReferences).flatMap((one) => Object.entries(one))) {
    // The compiler's mark for a library is a hash of its name, and so the same in all releases.
    const mark = markAt(bytecode, first?.start ?? 0);
    const addresses = new Set([...linked].flatMap(([start, one]) => (markAt(made, start) === mark ? one : [])));
    for (const one of addresses) if (!(await hasCode(library, one, codeAt, released))) return false;
  }
  return true;
}

/** The file of a contract, and all that it imports. Files that were changed since the compilation have no text. */
export async function sourcesOf(name: AnyContractName): Promise<readonly SourceFile[]> {
  if (ROOT === undefined) return [];
  const { files } = await readJson<{ readonly files: Readonly<Record<string, string>> }>(
    "deploy/compiled/sources.json",
  );
  const { sourceName } = await readJson<Artifact>(`deploy/compiled/${TITLES[name]}.json`);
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

/** @param path from the list of compiled files, never from a request */
async function readSource(path: string): Promise<string | undefined> {
  try {
    const file = path.startsWith("@") ? createRequire(import.meta.url).resolve(path) : new URL(path, ROOT);
    return (await readFile(file, "utf8")).replaceAll("\r\n", "\n");
  } catch {
    return undefined;
  }
}
