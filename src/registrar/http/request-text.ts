/** Decodes the text of a request exactly, or refuses it. Errors quote no content, which may be a misplaced secret. */
import { isAscii, isUtf8 } from "node:buffer";
import type { IncomingHttpHeaders } from "node:http";
import { MIMEType, TextDecoder } from "node:util";

import { HttpError } from "../../base/net/error-body.js";
import { encodingOf, quotedText } from "../../base/statements/text.js";

/** The Encoding Standard reads these labels as windows-1252. */
const ASCII = /^((us-)?ascii|ansi_x3\.4-1968)$/i;
/** Charsets that write other characters with the bytes of ASCII. */
const SHIFTING = /utf-?7|2022|^hz/i;
/** Matches each escape of JSON, and captures a surrogate that is not part of a pair. */
const ESCAPE = /\\(?:ud[89ab]..\\ud[c-f]..|(ud[89a-f][0-9a-f]{2})|.)/gi;

/**
 * Returns a JSON body's text without a byte order mark, decoded by the charset of its Content-Type or else as UTF-8.
 * @throws HttpError `bad-encoding`, `unsupported-encoding`
 */
export function decodeRequestBody(bytes: Uint8Array, headers: IncomingHttpHeaders): string {
  const [compression] = /\b(gzip|deflate|br|zstd|compress)\b/i.exec(headers["content-encoding"] ?? "") ?? [];
  if (compression !== undefined) throw unsupported(`the content coding ${compression}`);
  const charset = new MIMEType(headers["content-type"] ?? "application/json").params.get("charset")?.trim();
  const text = decoded(bytes, charset || "utf-8");
  for (const { 1: lone, index } of text.matchAll(ESCAPE)) {
    if (lone === undefined) continue;
    throw new HttpError(`the body has half of a surrogate pair, \\${lone}, at character ${index + 1}`, {
      status: 400,
      kind: "usage",
      code: "bad-encoding",
      advice: "Check where the client has cut or decoded this text, and send whole characters.",
    });
  }
  return text;
}

function decoded(bytes: Uint8Array, charset: string): string {
  const name = quotedText(charset);
  const unicode = encodingOf(bytes);
  // Such a body reads the same under any label, also a misspelt one.
  if (unicode === "utf-8" && isAscii(bytes) && !SHIFTING.test(charset)) return new TextDecoder().decode(bytes);
  const decoder = decoderOf(/^utf-16$/i.test(charset) && unicode === "utf-16be" ? unicode : charset);
  const isLegacy = !decoder.encoding.startsWith("utf-");
  const isEvident = unicode !== "utf-8" || (isUtf8(bytes) && !isAscii(bytes));
  if (isEvident && decoder.encoding !== unicode) throw misencoded(`looks like ${unicode}, but its charset is ${name}`);
  // Without `stream`, some versions of Node decode windows-1252 as ISO 8859-1.
  const text = unlessInvalid(() => decoder.decode(bytes, { stream: true }) + decoder.decode());
  // Decoders of single bytes turn the unassigned ones into control characters.
  if (text === undefined || ASCII.test(charset) || (isLegacy && /[\x80-\x9f]/.test(text)))
    throw misencoded(`has bytes that are not valid in the charset ${name}`);
  return text;
}

function decoderOf(charset: string): TextDecoder {
  const decoder = unlessInvalid(() => new TextDecoder(charset, { fatal: true }));
  if (decoder === undefined) throw unsupported(`the charset ${quotedText(charset)}`);
  return decoder;
}

/**
 * Fastify would leave a query's value undecoded if one of its escapes is invalid, and a search would find nothing. A
 * value such as `100%` has no escape, and means itself.
 * @throws HttpError `bad-request`
 */
export function expectDecodableUrl(url: string): void {
  const escaped = url.split(/[?&]/).filter((part) => /%u?[0-9a-f]{2}/i.test(part));
  if (/[^!-~]/.test(url) || unlessInvalid(() => escaped.map(decodeURIComponent)) === undefined) throw badUrl();
}

function unlessInvalid<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch {
    return undefined;
  }
}

export function badUrl(): HttpError {
  return new HttpError("the path or query is not percent-encoded UTF-8", {
    status: 400,
    kind: "usage",
    code: "bad-request",
    advice: "Encode each value, such as %C3%A4 for ä and %25 for %.",
  });
}

function misencoded(problem: string): HttpError {
  return new HttpError(`the body cannot be decoded as text: it ${problem}`, {
    status: 400,
    kind: "usage",
    code: "bad-encoding",
    advice:
      "Send UTF-8 without a charset, or name the true one, as in content-type: application/json; charset=windows-1252.",
  });
}

function unsupported(what: string): HttpError {
  return new HttpError(`the API cannot decode ${what}`, {
    status: 415,
    kind: "usage",
    code: "unsupported-encoding",
    advice: "Send uncompressed UTF-8, with the header content-type: application/json.",
  });
}
