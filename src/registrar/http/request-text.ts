/** Decodes the text of a request exactly, or refuses it. Errors quote no content, which may be a misplaced secret. */
import { isAscii, isUtf8 } from "node:buffer";
import type { IncomingHttpHeaders } from "node:http";
import { MIMEType, TextDecoder } from "node:util";

import { HttpError } from "../../base/net/error-body.js";
import { encodingOf, quotedText } from "../../base/statements/text.js";

/** The Encoding Standard reads these labels as windows-1252. */
const ASCII = /^((us-)?ascii|ansi_x3\.4-1968)$/i;
/** HTTP libraries add this label by default, also to UTF-8. */
const LATIN_1 = /^iso-8859-1$/i;
/** In Latin-1, such an end of a word and a following sign can form valid UTF-8, as in `CAFÉ®`. */
const LATIN_1_ENDING = /[A-Za-z][ÉËÑÓÖØÜß]/;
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
  if (unicode === "utf-8" && meansUtf8(bytes, charset)) return new TextDecoder().decode(bytes);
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

/** Whether a body is UTF-8, and its label offers no other plausible reading. */
function meansUtf8(bytes: Uint8Array, charset: string): boolean {
  if (isAscii(bytes)) return !SHIFTING.test(charset);
  if (!isUtf8(bytes)) return false;
  if (LATIN_1.test(charset)) return !LATIN_1_ENDING.test(Buffer.from(bytes).toString("latin1"));
  return ASCII.test(charset) || /utf.?8/i.test(charset);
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
