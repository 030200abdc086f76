/** Reads docs/protocol/vectors.json as docs/protocol/vectors.md describes it, and compares a verifier's results. */
import { readFileSync } from "node:fs";

import { concatBytes, hexToBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { SwarmkeepError } from "../../../src/base/statements/errors.js";

export interface Case {
  readonly name: string;
  readonly expect: string;
  readonly needs?: readonly string[];
}
export interface SignatureCase extends Case {
  readonly algorithm: number;
  readonly key: Uint8Array;
  readonly message: Uint8Array;
  readonly signature: Uint8Array;
}
export interface BundleCase extends Case {
  readonly rootFingerprint: Uint8Array;
  readonly meshId: Uint8Array;
  readonly chainId: number;
  readonly anchor: Uint8Array;
  readonly bundle: Uint8Array;
  readonly now: number | null;
  readonly generation?: number;
}
export interface VerifierCase extends BundleCase {
  readonly audience: string;
  readonly scope: string;
  readonly scopeRule: "overlap" | "equal";
  readonly graceSeconds: number;
}
export interface PresentationCase extends VerifierCase {
  readonly challenge: Uint8Array;
  readonly presentation: Uint8Array;
}
export interface MessageCase extends VerifierCase {
  readonly now: number;
  readonly receivedAt: number;
  readonly maximumAgeSeconds: number;
  readonly proof: Uint8Array | null;
  readonly message: Uint8Array;
}

type Fields = Readonly<Record<string, unknown>>;

export const TEXT = readFileSync(new URL("../../../docs/protocol/vectors.json", import.meta.url), "utf8");
const file = JSON.parse(TEXT) as Record<string, { defaults: Fields; cases: Fields[] }>;
const parts = file["parts"] as unknown as Readonly<Record<string, string>>;
const TEXT_FIELDS = new Set(["name", "expect", "audience", "scope", "scopeRule"]);

function bytesOf(text: string): Uint8Array {
  const bytes = (word: string) => (word.startsWith("$") ? bytesOf(parts[word.slice(1)] as string) : hexToBytes(word));
  return concatBytes(...text.split(" ").map(bytes));
}

function decoded<T>(fields: Fields): T {
  const entries = Object.entries(fields).map(([name, value]) => [
    name,
    typeof value === "string" && !TEXT_FIELDS.has(name) ? bytesOf(value) : value,
  ]);
  return Object.fromEntries(entries) as T;
}

function casesOf<T>(section: string): T[] {
  const { defaults, cases } = file[section] as { defaults: Fields; cases: Fields[] };
  return cases.map((fields) => decoded<T>({ ...defaults, ...fields }));
}

export const SIGNATURES = casesOf<SignatureCase>("signatures");
export const BUNDLES = casesOf<BundleCase>("bundles");
export const PRESENTATIONS = casesOf<PresentationCase>("presentations");
export const MESSAGES = casesOf<MessageCase>("messages");

/** Runs all cases in order, and fails with those whose result differs. `verify` returns a result, or throws its code. */
export async function expectResults<T extends Case>(
  cases: readonly T[],
  verify: (one: T) => string | Promise<string>,
): Promise<void> {
  expect(cases).not.to.be.empty;
  const differences: string[] = [];
  for (const one of cases) {
    let result: string;
    try {
      result = await verify(one);
    } catch (error) {
      if (!(error instanceof SwarmkeepError)) throw error;
      result = error.code;
    }
    if (result !== one.expect) differences.push(`${one.name}: ${result} instead of ${one.expect}`);
  }
  expect(differences, differences.join("\n")).to.deep.equal([]);
}
