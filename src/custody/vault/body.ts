/** Bodies of requests: JSON or a form, with the limits and status codes of Vault. */
import * as v from "../../base/encoding/schema.js";
import { isJsonObject } from "../../base/statements/json.js";
import { type Fields, TransitError } from "./values.js";

export const MAXIMUM_BODY_BYTES = 8 << 20;
/** Maximum length of a JSON string. Vault allows only 1 MiB, but older versions of this agent accepted this much. */
export const MAXIMUM_TEXT_LENGTH = 4 << 20;
/** Maximum number of entries in a JSON array, such as a batch, or in an object. */
const MAXIMUM_ENTRIES = 10_000;
const MAXIMUM_DEPTH = 300;

/** Parses a JSON or form body. Errors never quote its values, which may be secret. @throws TransitError */
export function parseTransitBody(content: string, contentType = ""): Fields {
  const first = /\S/.exec(content)?.[0];
  if (first === undefined) return {};
  const isContainer = "{[".includes(first);
  // `curl -d` labels JSON as form data, so a body that looks like JSON is never parsed as a form.
  if (!isContainer && /^application\/x-www-form-urlencoded\b/i.test(contentType)) return fieldsOfForm(content);
  expectLimits(content);
  const body = v.tryJson(v.unknown(), content);
  if (body === undefined && isContainer) {
    // Vault detects malformed JSON while checking its limits, and reports all such errors as 500.
    throw new TransitError("malformed JSON", 500);
  }
  if (body === null) return {};
  if (isJsonObject(body)) return body;
  throw new TransitError("error parsing JSON: failed to parse JSON input: it must be an object");
}

/** Parses a form body or a URL's query string. @throws TransitError for a repeated name */
export function fieldsOfForm(content: string): Fields {
  const entries = [...new URLSearchParams(content)];
  const fields = Object.fromEntries(entries);
  if (Object.keys(fields).length === entries.length) return fields;
  throw new TransitError("a parameter is given twice");
}

/** Checks sizes and duplicate keys before `JSON.parse`, which has no limits and silently keeps the last duplicate. */
function expectLimits(json: string): void {
  const refuse = (problem: string): TransitError => new TransitError(problem, 500);
  const open: { commas: number; readonly names: Set<string> | undefined }[] = [];
  for (let at = 0; at < json.length; at++) {
    const [character, inner] = [json[at], open.at(-1)];
    if (character === "{" || character === "[") {
      const depth = open.push({ commas: 0, names: character === "{" ? new Set() : undefined });
      if (depth > MAXIMUM_DEPTH) throw refuse("JSON input exceeds allowed nesting depth");
    } else if (character === "}" || character === "]") open.pop();
    else if (character === "," && inner !== undefined && ++inner.commas >= MAXIMUM_ENTRIES) {
      throw refuse(
        inner.names ? "JSON object exceeds allowed entry count" : "JSON array exceeds allowed element count",
      );
    } else if (character === '"') {
      const start = at + 1;
      for (at = start; at < json.length && json[at] !== '"';) at += json[at] === "\\" ? 2 : 1;
      if (at >= json.length) throw refuse("malformed JSON, unclosed string");
      // Exempt ciphertexts, which exceed the limit if their plaintext was close to it.
      if (at - start > MAXIMUM_TEXT_LENGTH && !json.startsWith("vault:v", start)) {
        throw refuse("JSON string value exceeds allowed length");
      }
      if (inner?.names === undefined || inner.names.size > inner.commas) continue;
      const name = json.slice(start, at);
      if (inner.names.has(name)) throw refuse(`duplicate key '${name.slice(0, 40)}' in object`);
      inner.names.add(name);
    }
  }
  if (open.length > 0) throw refuse("malformed JSON, unclosed containers");
}
