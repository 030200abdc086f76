/** Assertions that files, logs and messages do not contain a secret in any common encoding. */
import { KeyObject } from "node:crypto";
import { link, readFile, readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { scratchFolder } from "./base/runtime/scratch.js";

/** For a private key, only the scalar or seed is searched for, so that the key is found in any container. */
export type Secret = Uint8Array | string | KeyObject;

/** Two layers cover, for example, base64 of a JSON text that has the secret in hex. */
const LAYERS = 2;
/** Shorter secrets would occur by chance. */
const MINIMUM_BYTES = 4;
/** Secrets of at least this length are also searched for as numbers, in both byte orders. */
const NUMBER_BYTES = 16;
/** Line breaks, also escaped ones, separators of hex dumps, and the indices in the JSON form of a `Uint8Array`. */
const SEPARATORS = /\\*"\d+\\*":|\\+[nrx]|[\s:]/g;

/** Fails if `content` contains one of `secrets`. Also fails if the search could find nothing because an input is empty. */
export function expectNoSecret(content: Uint8Array | string, secrets: readonly Secret[], name = "the content"): void {
  expect(content.length, `${name} is empty`).to.be.greaterThan(0);
  expect(secrets.length, "no secret was given").to.be.greaterThan(0);
  const texts = decodingsOf(Buffer.from(content).toString("latin1"), LAYERS);
  for (const [index, secret] of secrets.entries()) {
    const found = formsOf(secret).some((form) => texts.some((text) => text.includes(form)));
    expect(found, `${name} contains secret ${index}`).to.equal(false);
  }
}

/** Like `expectNoSecret`, for the names and contents of all files in a folder and its subfolders. */
export async function expectNoSecretInFolder(folder: string, secrets: readonly Secret[]): Promise<void> {
  let searched = 0;
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    const content = entry.isFile() ? await readFile(path) : Buffer.alloc(0);
    expectNoSecret(Buffer.concat([Buffer.from(`${entry.name}\0`), content]), secrets, path);
    searched += content.length;
  }
  expect(searched, `${folder} is empty`).to.be.greaterThan(0);
}

/** Fails unless `erase` overwrites the file with zeros. A hard link keeps the file's blocks readable after its removal. */
export async function expectOverwritten(path: string, erase: () => Promise<unknown>): Promise<void> {
  const blocks = join(await scratchFolder(), "blocks");
  await link(path, blocks);
  await erase();
  expect([...new Set(await readFile(blocks))], `the former blocks of ${path}`).to.deep.equal([0]);
}

/** Returns `text`, and the results of decoding its runs of base64, base64url and hex from every alignment. */
function decodingsOf(text: string, layers: number): string[] {
  const joined = text.replace(SEPARATORS, "");
  if (layers === 0) return [text, joined];
  const decode = (runs: RegExp, encoding: BufferEncoding, offset: number): string =>
    (joined.match(runs) ?? []).map((run) => Buffer.from(run.slice(offset), encoding).toString("latin1")).join("\0");
  const decoded = [
    ...[0, 1, 2, 3].map((offset) => decode(/[\w+/-]{6,}/g, "base64", offset)),
    ...[0, 1].map((offset) => decode(/[\da-f]{8,}/gi, "hex", offset)),
  ];
  return [text, joined, ...decoded.flatMap((inner) => decodingsOf(inner, layers - 1))];
}

function formsOf(secret: Secret): string[] {
  const bytes =
    secret instanceof KeyObject
      ? Buffer.from(secret.export({ format: "jwk" }).d ?? "", "base64url")
      : Buffer.from(secret);
  expect(bytes.length, "the secret is too short").to.be.at.least(MINIMUM_BYTES);
  expect(bytes.some(Boolean), "the secret was erased before the search").to.equal(true);
  const forms = [bytes.toString("latin1"), bytes.join(",")];
  if (typeof secret === "string") forms.push(encodeURIComponent(secret));
  if (bytes.length < NUMBER_BYTES) return forms;
  const reversed = Buffer.from(bytes.toReversed());
  const numbers = [bytes, reversed].map((ordered) => BigInt(`0x${ordered.toString("hex")}`));
  return [...forms, reversed.toString("latin1"), ...numbers.flatMap((value) => [`${value}`, value.toString(16)])];
}
