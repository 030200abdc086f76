/**
 * The file that records which PKCS#11 token holds a key. It also stores the key's identity, so that a substituted key
 * is detected.
 */
import * as v from "../../base/encoding/schema.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { TokenKeyLocation } from "../../base/runtime/pkcs11.js";

const FORMAT = "swarmkeep-token/1";

export interface TokenFile {
  readonly place: TokenKeyLocation;
  /** Name of the key: an address, or a hash derived from it. */
  readonly name: string;
}

export function formatTokenFile({ place, name }: TokenFile): string {
  return `${JSON.stringify({ format: FORMAT, ...place, name }, undefined, 2)}\n`;
}

const TEXT = v.text("a text", (text) => text !== "" && text.length < 4_096);
const TOKEN = v.object({ format: v.literal(FORMAT), module: TEXT, token: TEXT, key: TEXT, name: TEXT });

/**
 * Parses the file's content.
 * @throws SwarmkeepError `folder-damaged`, naming the path
 */
export function parseTokenFile(content: Uint8Array, path: string): TokenFile {
  // Errors name the field and line, because operators edit `module` by hand when the vendor's library moves.
  const { module, token, key, name } = v.readEdited(TOKEN, content, (problem) => damaged(path, problem));
  return { place: { module, token, key }, name };
}

export function damaged(path: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${path} cannot be read: ${problem}`, {
    kind: "environment",
    code: "folder-damaged",
    advice: "Correct this field, or restore the file from a backup: it identifies the token with the key.",
    details: { path },
  });
}
