/**
 * Parser for JSON (RFC 8259) with comments and trailing commas, as people edit it. Errors contain the problem and its
 * position. A separate parser, because the line of each field is needed for errors about its value, whole numbers above
 * 2^53 (amounts in wei) must be exact, and the device agent has to stay small.
 */
import { placeOf } from "./text.js";

const MAXIMUM_DEPTH = 32;

/** A file that consists of one object. */
export interface JsonObject {
  /** Whole numbers above 2^53 are strings of their digits. */
  readonly fields: Readonly<Record<string, unknown>>;
  /** Returns `line 3: ` as a prefix for errors about a field; empty if the field is missing. */
  lineOf(name: string): string;
}

/**
 * Parses a file that contains one object.
 * @param refuse creates the error from a problem such as `line 3, column 7: a comma is missing`
 */
export function parseJsonObject(text: string, refuse: (problem: string) => Error): JsonObject {
  const parser = new Parser(text, refuse);
  const fields = parser.file();
  return {
    fields,
    lineOf: (name) => {
      const offset = parser.offsets.get(name);
      return offset === undefined ? "" : `line ${placeOf(text, offset).line}: `;
    },
  };
}

/** Whether a parsed value is an object, and neither null nor a list. */
export function isJsonObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Comments, and white space of any kind, which copied text may contain. */
const SPACE = /(?:\s+|\/\/[^\r\n]*|\/\*[^]*?\*\/)*/y;
const NUMBER = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?(?![\w.+-])/y;
const WORD = /[\w$.+-]+/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;
const WORDS: ReadonlyMap<string, unknown> = new Map<string, unknown>([
  ["true", true],
  ["false", false],
  ["null", null],
]);

class Parser {
  /** Positions of the outermost object's fields. */
  readonly offsets = new Map<string, number>();
  readonly #text: string;
  readonly #refuse: (problem: string) => Error;
  #at = 0;
  #depth = 0;

  constructor(text: string, refuse: (problem: string) => Error) {
    this.#text = text;
    this.#refuse = refuse;
  }

  file(): Record<string, unknown> {
    this.#skip();
    if (this.#at === this.#text.length) throw this.#refuse("it is empty");
    if (this.#text[this.#at] !== "{") {
      throw this.#problem(`expected the { of a JSON object, found ${this.#found()}`);
    }
    const fields = this.#object();
    this.#skip();
    if (this.#at < this.#text.length)
      throw this.#problem(`unexpected ${this.#found()} after the end of the JSON object`);
    return fields;
  }

  #value(): unknown {
    const first = this.#text[this.#at];
    if (first === "{") return this.#object();
    if (first === "[") return this.#list();
    if (first === '"') return this.#string();
    const number = this.#match(NUMBER);
    if (number !== undefined) return exactNumber(number);
    const at = this.#at;
    const word = this.#match(WORD) ?? "";
    if (WORDS.has(word)) return WORDS.get(word);
    if (word !== "")
      throw this.#problem(`${JSON.stringify(word.slice(0, 40))} is not a number, and a text needs double quotes`, at);
    throw this.#problem(`expected a value, found ${this.#found()}`);
  }

  #object(): Record<string, unknown> {
    const entries = new Map<string, unknown>();
    const isOutermost = this.#depth === 0;
    this.#items("}", () => {
      const at = this.#at;
      if (this.#text[at] !== '"') throw this.#problem(`expected a name in double quotes, found ${this.#found()}`);
      const name = this.#string();
      if (entries.has(name)) throw this.#problem(`the field ${JSON.stringify(name.slice(0, 40))} appears twice`, at);
      if (isOutermost) this.offsets.set(name, at);
      this.#skip();
      if (this.#text[this.#at] !== ":") {
        throw this.#problem(`expected a colon after ${JSON.stringify(name.slice(0, 40))}, found ${this.#found()}`);
      }
      this.#at += 1;
      this.#skip();
      entries.set(name, this.#value());
    });
    return Object.fromEntries(entries);
  }

  #list(): unknown[] {
    const items: unknown[] = [];
    this.#items("]", () => items.push(this.#value()));
    return items;
  }

  /** Reads items separated by commas up to `end`; a trailing comma is allowed. */
  #items(end: string, item: () => void): void {
    const begin = this.#at;
    if (++this.#depth > MAXIMUM_DEPTH) throw this.#problem(`more than ${MAXIMUM_DEPTH} lists and objects are nested`);
    this.#at += 1;
    for (let needsComma = false; ; needsComma = true) {
      this.#skip();
      if (this.#text[this.#at] === "," && needsComma) {
        this.#at += 1;
        this.#skip();
        needsComma = false;
      }
      if (this.#text[this.#at] === end) break;
      if (this.#at === this.#text.length) {
        throw this.#problem(`the ${this.#text[begin]} here has no closing ${end}`, begin);
      }
      if (needsComma) throw this.#problem(`a comma or ${end} is missing before ${this.#found()}`);
      item();
    }
    this.#at += 1;
    this.#depth -= 1;
  }

  #string(): string {
    const begin = this.#at;
    for (this.#at += 1; this.#text[this.#at] !== '"';) {
      const character = this.#text.charCodeAt(this.#at);
      if (Number.isNaN(character) || character === 0x0a || character === 0x0d) {
        throw this.#problem("a text has no closing quote on its line", begin);
      }
      if (character < 0x20)
        throw this.#problem(`${this.#found()} is not allowed in a text: write it as an escape, such as \\t`);
      if (character === 0xfffd) throw this.#problem("a character is not in UTF-8: save the file in that encoding");
      if (character !== 0x5c) this.#at += 1;
      else if (this.#match(ESCAPE) === undefined) {
        throw this.#problem("invalid escape: write \\\\ for a backslash");
      }
    }
    this.#at += 1;
    return JSON.parse(this.#text.slice(begin, this.#at)) as string;
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  #skip(): void {
    this.#match(SPACE);
    if (this.#text.startsWith("/*", this.#at)) throw this.#problem("a comment has no closing */");
  }

  /** Describes the character at the position of an error. */
  #found(): string {
    const character = String.fromCodePoint(this.#text.codePointAt(this.#at) ?? 0);
    if (this.#at >= this.#text.length) return "the end of the file";
    if (/[“”„‟″«»]/.test(character)) return `the typographic quote ${character}`;
    return /[\p{L}\p{N}\p{P}\p{S}]/u.test(character)
      ? character
      : `the character U+${character.charCodeAt(0).toString(16).padStart(4, "0").toUpperCase()}`;
  }

  #problem(problem: string, at = this.#at): Error {
    const { line, column } = placeOf(this.#text, at);
    return this.#refuse(`line ${line}, column ${column}: ${problem}`);
  }
}

/** Returns a number, or the digits of a whole number that would be rounded: 1e18 wei is 1 ether. */
function exactNumber(literal: string): number | string {
  const value = Number(literal);
  if (Number.isSafeInteger(value) || !Number.isFinite(value)) return value;
  const [, whole = "", fraction = "", exponent = "0"] =
    /^([0-9]+)(?:\.([0-9]+))?(?:[eE]\+?([0-9]+))?$/.exec(literal) ?? [];
  const places = Number(exponent);
  if (whole === "" || fraction.length > places || places > 78) return value;
  return (whole + fraction.padEnd(places, "0")).replace(/^0+(?=[0-9])/, "");
}
