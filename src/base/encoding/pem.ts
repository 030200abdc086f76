/**
 * PEM (RFC 7468): DER objects in base64 between BEGIN and END lines, with any text around them. Invalid blocks are
 * refused and never skipped: a skipped block would change the numbers of those after it.
 */
import { placeOf } from "../statements/text.js";
import { pemParts } from "./pem-parts.js";
import { Refusal } from "./refusal.js";

export interface PemBlock {
  /** Label, such as `CERTIFICATE`. */
  readonly label: string;
  readonly der: Uint8Array;
  /** Description for errors: `block 2 (line 14)`. */
  readonly name: string;
}

const MARK = /-----(BEGIN|END) ([^\r\n]*?)-----/g;
/**
 * A line of base64 outside a block, which indicates an invalid BEGIN line. Lines of a single repeated character are
 * decoration.
 */
const STRAY = /^[ \t]*(?=[^\r\n]*[A-Z])(?=[^\r\n]*[a-z])[A-Za-z0-9+/]{59,}={0,2}[ \t]*$/m;

/**
 * Whether a text is intended as PEM.
 * @example
 * ```ts
 * isPem("-----BEGIN CERTIFICATE-----"); // => true
 * ```
 */
export function isPem(text: string): boolean {
  return /-{2,} ?BEGIN |BEGIN [A-Z0-9 ]+-{2,}/.test(text);
}

/**
 * Encodes a DER object. `label` is `CERTIFICATE`, or `X509 CRL` for a revocation list.
 * @example
 * ```ts
 * pem("CERTIFICATE", root).split("\n")[0]; // => "-----BEGIN CERTIFICATE-----"
 * ```
 */
export function pem(label: string, encoded: Uint8Array): string {
  return [...pemParts(label, encoded)].join("");
}

/**
 * Returns all blocks of a text in order. @throws Refusal `malformed` with the block and its line
 * @example
 * ```ts
 * parsePem(pem("CERTIFICATE", root))[0].der; // => root
 * ```
 */
export function parsePem(text: string): PemBlock[] {
  const blocks: PemBlock[] = [];
  let open: { readonly label: string; readonly from: number; readonly name: string } | undefined;
  let [end, line, counted] = [0, 1, 0];
  for (const mark of text.matchAll(MARK)) {
    const [whole, kind, label = ""] = mark;
    line += lineBreaks(text, counted, mark.index);
    counted = mark.index;
    const after = mark.index + whole.length;
    if (kind === "BEGIN") {
      if (open !== undefined) throw damaged(`${open.name} has no END line before the next block in line ${line}`);
      expectNoBlock(text, end, mark.index, blocks.length + 1);
      open = { label, from: after, name: `block ${blocks.length + 1} (line ${line})` };
      continue;
    }
    if (open === undefined) {
      throw damaged(`line ${line} ends block ${blocks.length + 1}, which has no valid BEGIN line`);
    }
    if (open.label !== label) {
      throw damaged(`${open.name} has the label ${open.label}, but its END line ${line} has ${label}`);
    }
    blocks.push({ label, der: decodeBody(text, open.from, mark.index, open.name), name: open.name });
    [open, end] = [undefined, after];
  }
  if (open !== undefined) throw damaged(`${open.name} has no END line: the text is truncated`);
  expectNoBlock(text, end, text.length, blocks.length + 1);
  return blocks;
}

/**
 * Returns the DER of a text's only block.
 * @param wanted accepted labels, the usual one first
 * @throws Refusal `malformed` with the found and the expected label
 * @example
 * ```ts
 * parseSinglePem(pem("CERTIFICATE", root), "CERTIFICATE"); // => root
 * ```
 */
export function parseSinglePem(text: string, ...wanted: readonly string[]): Uint8Array {
  const blocks = parsePem(text);
  const [block] = blocks;
  if (block === undefined) throw damaged(`there is no block; expected one ${wanted[0]}`);
  if (blocks.length > 1) throw damaged(`there are ${blocks.length} blocks; expected one ${wanted[0]}`);
  if (!wanted.includes(block.label)) throw unexpected(block, wanted[0] as string);
  return block.der;
}

/**
 * The error for a block of another kind.
 * @example
 * ```ts
 * unexpected(parsePem(pem("CERTIFICATE", root))[0], "a key").code; // => "malformed"
 * ```
 */
export function unexpected({ name, label }: PemBlock, wanted: string): Refusal {
  return damaged(`${name} is a ${label}; expected ${wanted}`);
}

function damaged(problem: string): Refusal {
  return new Refusal("malformed", problem, { field: "pem", advice: "Copy or export the complete text again." });
}

function lineBreaks(text: string, from: number, to: number): number {
  let count = 0;
  for (let at = text.indexOf("\n", from); at !== -1 && at < to; at = text.indexOf("\n", at + 1)) count++;
  return count;
}

function expectNoBlock(text: string, from: number, to: number, number: number): void {
  const stray = STRAY.exec(text.slice(from, to));
  if (stray === null) return;
  const { line } = placeOf(text, from + stray.index);
  throw damaged(`line ${line} is base64 outside a block: block ${number} has no valid BEGIN line`);
}

function decodeBody(text: string, from: number, to: number, name: string): Uint8Array {
  const body = text.slice(from, to);
  const bad = /[^A-Za-z0-9+/=\s]/.exec(body);
  if (bad !== null) {
    if (/^\s*[A-Za-z0-9-]+: /.test(body)) {
      throw damaged(`${name} has headers, which belong to encrypted keys or another format`);
    }
    const { line, column } = placeOf(text, from + bad.index);
    throw damaged(`${name} is damaged: ${JSON.stringify(bad[0])} in line ${line}, column ${column} is not base64`);
  }
  const digits = body.replace(/\s+/g, "");
  const data = digits.replace(/={1,2}$/, "");
  if (data === "" || data.includes("=") || data.length % 4 === 1) {
    throw damaged(`${name} is damaged: ${data.length} characters of base64 are not whole bytes`);
  }
  const decoded = atob(data);
  const der = new Uint8Array(decoded.length);
  for (let at = 0; at < der.length; at++) der[at] = decoded.charCodeAt(at);
  return der;
}
