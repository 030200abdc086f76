/** File with the token that contains a key, and the key's name, which detects another key in its place. */
import { JsonFields } from "../../base/encoding/json-fields.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { TokenPlace } from "../../base/runtime/pkcs11.js";
import { parseJsonObject } from "../../base/statements/json.js";
import { decodeText } from "../../base/statements/text.js";

const FORMAT = "swarmkeep-token/1";

export interface TokenFile {
  readonly place: TokenPlace;
  /** Name of the key: an address, or a hash derived from it. */
  readonly name: string;
}

export function formatTokenFile({ place, name }: TokenFile): string {
  return `${JSON.stringify({ format: FORMAT, ...place, name }, undefined, 2)}\n`;
}

/** @throws SwarmkeepError `folder-damaged`, naming the path */
export function parseTokenFile(content: Uint8Array, path: string): TokenFile {
  // Operators edit `module` after the vendor's library has moved.
  const object = parseJsonObject(decodeText(content), (problem) => damaged(path, problem));
  const fields = new JsonFields(object, ({ name, wanted, line }) => damaged(path, `${line}${name} must be ${wanted}`));
  const textOf = (name: string): string => fields.text(name, "a text", (text) => text !== "" && text.length < 4_096);
  if (fields.value("format") !== FORMAT) throw fields.invalid("format", JSON.stringify(FORMAT));
  return { place: { module: textOf("module"), token: textOf("token"), key: textOf("key") }, name: textOf("name") };
}

function damaged(path: string, problem: string): SwarmkeepError {
  return new SwarmkeepError(`${path} cannot be read: ${problem}`, {
    kind: "environment",
    code: "folder-damaged",
    advice: "Correct this field, or restore the file from a backup: it identifies the token with the key.",
    details: { path },
  });
}
