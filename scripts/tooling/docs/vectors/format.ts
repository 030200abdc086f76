/** The text of docs/protocol/vectors.json, whose format docs/protocol/vectors.md describes. */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { RefusalCode } from "../../../../src/base/encoding/refusal.js";

type Result =
  | RefusalCode
  | "accepted"
  | "wrong-signer"
  | "key-used"
  | "key-ended"
  | "map-pending"
  | "bad-join-token"
  | "join-token-cut";
type Value = string | number | boolean | null | Uint8Array | readonly Value[] | Fields;
export interface Fields {
  readonly [field: string]: Value;
}
export interface Section {
  readonly defaults: Fields;
  readonly cases: readonly Fields[];
}

/** A case. Its result is always written in the generator, and never computed by a verifier. */
export function expecting(expect: Result, name: string, fields: Fields = {}): Fields {
  return { name, expect, ...fields };
}

/** A case whose steps go to one verifier, which keeps its state. `fields` apply to all steps. */
export function sequence(name: string, steps: readonly Fields[], fields: Fields = {}): Fields {
  return { name, ...fields, steps };
}

/** Marks cases whose result depends on a feature that a small verifier may lack. */
export function needing(
  feature: "bls" | "root-history" | "later-pin" | "known-words" | "x509",
  cases: readonly Fields[],
): Fields[] {
  return cases.map(({ needs = [], ...fields }) => ({ ...fields, needs: [...(needs as string[]), feature] }));
}

const parts = new Map<string, string>();

/** Names bytes that several cases contain, so that the file has them once. */
export function part(name: string, bytes: Uint8Array): Uint8Array {
  if (parts.has(name)) throw new Error(`two parts have the name ${name}`);
  parts.set(name, bytesToHex(bytes));
  return bytes;
}

/** Bytes for cases at a size limit. They take little room in the file, since each part repeats the previous one. */
export const filler = (length: number): Uint8Array => new Uint8Array(length).fill(0x5a);
for (const length of [32, 256, 2_048, 16_384, 131_072]) part(`filler-${length}`, filler(length));

/** Replaces the digits of parts by their names. `candidates` are sorted, the longest first. */
function words(digits: string, candidates: readonly (readonly [string, string])[]): string[] {
  for (const [name, content] of candidates) {
    const at = digits.indexOf(content);
    if (at < 0 || at % 2 !== 0) continue;
    const [before, after] = [digits.slice(0, at), digits.slice(at + content.length)];
    return [...words(before, candidates), `$${name}`, ...words(after, candidates)];
  }
  return digits === "" ? [] : [digits];
}

/** Writes each part, case and step on a line of its own. */
export function formatVectors(sections: Readonly<Record<string, Section>>): string {
  const longestFirst = [...parts].toSorted(([, a], [, b]) => b.length - a.length);
  const line = (value: Value): string =>
    JSON.stringify(value, function (this: Record<string, unknown>, key, item: unknown) {
      // A Buffer arrives as the result of its `toJSON`, so read the original.
      const original = this[key];
      return original instanceof Uint8Array ? words(bytesToHex(original), longestFirst).join(" ") : item;
    });
  const list = (lines: readonly string[], indent: string): string =>
    `\n${lines.map((text) => `${indent}  ${text}`).join(",\n")}\n${indent}`;
  const caseText = ({ steps, ...fields }: Fields): string =>
    steps === undefined
      ? line(fields)
      : `${line(fields).slice(0, -1)},"steps":[${list((steps as Fields[]).map(line), "      ")}]}`;
  const partLines = [...parts].map(([name, digits]) => {
    const shorter = longestFirst.filter(([, other]) => other.length < digits.length);
    return `"${name}": "${words(digits, shorter).join(" ")}"`;
  });
  const sectionTexts = Object.entries(sections).map(([name, { defaults, cases }]) => {
    const fields = [`"defaults": ${line(defaults)}`, `"cases": [${list(cases.map(caseText), "    ")}]`];
    return `"${name}": {${list(fields, "  ")}}`;
  });
  return `{${list([`"format": "swarmkeep-vectors/1"`, ...sectionTexts, `"parts": {${list(partLines, "  ")}}`], "")}}\n`;
}
