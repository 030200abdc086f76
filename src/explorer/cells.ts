/** Items of lists as rows of named cells, for downloads and for the search in lists. */
import { deviceOfOperator } from "../base/statements/device-operator.js";
import type { Labels } from "./labels.js";
import type { Part } from "./sentence.js";
import { solidityName } from "./solidity-names.js";

export type Cells = ReadonlyMap<string, string>;

/** Names of fields that are seconds since 1970, in any list. */
const TIMES: ReadonlySet<string> = new Set([
  "time",
  "deadline",
  "commitDeadline",
  "revealDeadline",
  "issued",
  "expires",
  "expiry",
  "validFrom",
  "validUntil",
  "until",
  "at",
]);
/** Names of fields whose array is one sentence of text and links, and so must not be formatted as a list. */
const SENTENCES: ReadonlySet<string> = new Set(["words", "devices"]);

/** Flattens an item: fields of objects have names like "source.hash". */
export function cellsOf(item: unknown): Cells {
  const cells = new Map<string, string>();
  add(cells, "", item);
  return cells;
}

const lastName = (path: string): string => path.slice(path.lastIndexOf(".") + 1);

function add(cells: Map<string, string>, path: string, value: unknown): void {
  const name = lastName(path);
  if (value === null || value === undefined) return;
  if (Array.isArray(value)) cells.set(path, SENTENCES.has(name) ? sentence(value as readonly Part[]) : listed(value));
  else if (name === "args") cells.set(path, JSON.stringify(value));
  else if (typeof value === "object") {
    for (const [key, one] of Object.entries(value)) add(cells, path === "" ? key : `${path}.${key}`, one);
  } else if (typeof value === "number" && TIMES.has(name) && value > 0) cells.set(path, isoTime(value));
  else cells.set(path, String(value as string | number | boolean));
}

function sentence(parts: readonly Part[]): string {
  return parts.map((part) => (typeof part === "string" ? part : (part.label ?? part.value))).join("");
}

function listed(values: readonly unknown[]): string {
  return values.map((value) => (typeof value === "object" ? JSON.stringify(value) : String(value))).join(", ");
}

function isoTime(seconds: number): string {
  const date = new Date(1000 * seconds);
  return Number.isNaN(date.getTime()) ? String(seconds) : date.toISOString().replace(".000Z", "Z");
}

/** Returns the devices that an item refers to, as "device 7", which its cells may have as a bare number or not at all. */
export function subjectsOf(value: unknown): string[] {
  if (typeof value !== "object" || value === null) return [];
  const { kind, value: linked, name, device, subject, operator } = value as Readonly<Record<string, unknown>>;
  // The subject of a shard map is a device's index + 1.
  const ofMap = typeof subject === "string" && /^[1-9]\d*$/.test(subject) ? String(BigInt(subject) - 1n) : undefined;
  const gateway = typeof operator === "string" ? deviceOfOperator(operator) : undefined;
  const index = kind === "device" ? (linked ?? name) : (device ?? ofMap ?? gateway);
  const own = typeof index === "string" || typeof index === "number" ? [`device ${index}`] : [];
  return [...own, ...Object.values(value).flatMap(subjectsOf)];
}

/** Returns a cell in the words that pages show for it. @param name the last part of the cell's name */
function inWords(name: string, value: string): string {
  if (name === "fleetId") return `fleet ${value}`;
  if (name === "ok") return value === "true" ? "succeeded" : "failed";
  if (name === "cancelledBy") return `cancelled by the committee ${value}`;
  return value;
}

/**
 * Whether the cells contain each word of a search text. A number matches only a whole number, since its digits would
 * occur in most hashes. Times are not searched, because they have their own filters.
 */
export function contains(cells: Cells, text: string, labels: Labels = new Map()): boolean {
  // Pages show an event as "GroupKeys.OfficeTaken".
  const contract = cells.get("contract");
  const shown = contract === undefined ? [] : `${solidityName(contract)}.${cells.get("name") ?? ""}`;
  const all = [...cells]
    .flatMap(([path, value]) => (TIMES.has(lastName(path)) ? [] : inWords(lastName(path), value)))
    .concat(shown)
    .join("\n")
    .replace(THOUSANDS, "")
    .toLowerCase();
  const names = [...labels].filter(([subject]) => hasWhole(all, subject)).map(([, label]) => label.toLowerCase());
  return text
    .replace(THOUSANDS, "")
    .toLowerCase()
    .split(/\s+/)
    .every(
      (word) =>
        names.some((name) => name.includes(word)) || (/^\d+$/.test(word) ? hasWhole(all, word) : all.includes(word)),
    );
}

/** Whether `word` is in the text, and not a part of a longer word. */
function hasWhole(text: string, word: string): boolean {
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1)) {
    if (!WORD.test(text.charAt(at - 1)) && !WORD.test(text.charAt(at + word.length))) return true;
  }
  return false;
}

/** Separators in numbers, which a search may have or omit. */
const THOUSANDS = /(?<=\d),(?=\d{3}(?!\d))/g;
const WORD = /[0-9a-z]/;
