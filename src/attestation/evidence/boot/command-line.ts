/** Command lines of the kernel, as GRUB (PCR 8) and systemd's boot loader and stub (PCR 12, before version 251 PCR 8) measure them. */
import type { LogEvent } from "../event-log.js";
import type { Bank } from "../tpm/banks.js";
import { type Objection, isMarker, measuredData } from "./events.js";

/** Limits that bound the work of matching to 8 million characters. */
export const MAXIMUM_LINE = 4_096;
export const MAXIMUM_PATTERNS = 256;
const MAXIMUM_LINES = 8;
const MAXIMUM_WORDS = 256;

const LINUX = /^linux(?:efi|16)? /;
/** Commands of GRUB that start a system whose arguments no `linux` command shows. */
const OTHER_LOADER =
  /^(?:chainloader|multiboot2?|k(?:free|net|open)bsd|legacy_kernel|xen_hypervisor|xnu_kernel(?:64)?|appleloader)(?: |$)/;

export interface CommandLines {
  readonly lines: readonly { readonly event: LogEvent; readonly text: string }[];
  /** Events of PCR 12 without a measured text: credentials, add-ons and device trees, or a command line that is concealed. */
  readonly addOns: readonly LogEvent[];
  /** Set if the log may contain command lines that were not recognised, with the reason. */
  readonly objection: Objection | undefined;
}

const withoutEnd = (text: string): string => text.slice(0, text.split("").findLastIndex((one) => one !== "\0") + 1);
const isWide = (data: Buffer): boolean => data[0] !== 0 && data[1] === 0;

/**
 * Extracts the kernel command lines from the events. GRUB's label "kernel_cmdline" is not measured and could be forged,
 * so only measured text is used: a command line follows a `linux` command, or starts with the kernel's path.
 */
export function commandLinesOf(
  commands: readonly LogEvent[],
  parameters: readonly LogEvent[],
  bank: Bank,
): CommandLines {
  const lines: CommandLines["lines"][number][] = [];
  const addOns: LogEvent[] = [];
  const objections: Objection[] = [];
  let isExpected = false;
  for (const event of commands) {
    const data = measuredData(event, bank);
    if (data === undefined) {
      objections.push({ event, problem: "has data that was not measured" });
      continue;
    }
    const text = withoutEnd(data.toString(isWide(data) ? "utf16le" : "utf8"));
    if (isExpected || isWide(data) || /^[/(]/.test(text)) lines.push({ event, text });
    if (OTHER_LOADER.test(text)) objections.push({ event, problem: "starts another loader" });
    isExpected = LINUX.test(text);
  }
  if (isExpected) objections.push({ event: commands.at(-1), problem: "is not followed by a command line" });
  for (const event of parameters.filter((one) => !isMarker(one, bank))) {
    const data = measuredData(event, bank);
    if (data !== undefined && isWide(data)) lines.push({ event, text: withoutEnd(data.toString("utf16le")) });
    else addOns.push(event);
  }
  const excess = lines.find(
    ({ text }, at) => at >= MAXIMUM_LINES || text.length > MAXIMUM_LINE || wordsOf(text).length > MAXIMUM_WORDS,
  );
  if (excess === undefined) return { lines, addOns, objection: objections[0] };
  return { lines: [], addOns, objection: { event: excess.event, problem: "exceeds the limits of command lines" } };
}

const wordsOf = (text: string): string[] => text.split(" ").filter((word) => word !== "");
/** The wildcard that matches any number of words. */
const REST = "**";
/**
 * Whether a wildcard may match this text. It must contain no double quote, which would merge the following words into
 * one parameter, and no character that the kernel may treat as a space.
 */
const isPlain = (text: string): boolean => /^[!#-~]*$/.test(text);

/** Returns the pattern that only this command line matches. */
export function exactPattern(line: string): string {
  return wordsOf(line).join(" ").replaceAll("*", "\\*");
}

/** Returns what is wrong with a pattern; undefined if it is valid. */
export function patternProblem(pattern: string): string | undefined {
  if (pattern.length > MAXIMUM_LINE) return `has more than ${MAXIMUM_LINE} characters`;
  const rests = wordsOf(pattern).filter((word) => /(?<!\\)\*\*/.test(word));
  return rests.length > 1 || rests.some((word) => word !== REST)
    ? `may have ${REST} only once, as a word of its own`
    : undefined;
}

/** Matches a word against a wildcard pattern without backtracking, using the first occurrence of each literal part. */
function matchesWord(pattern: string, word: string): boolean {
  const [head = "", ...parts] = pattern.includes("\\*")
    ? pattern.split(/(?<!\\)\*/).map((part) => part.replaceAll("\\*", "*"))
    : pattern.split("*");
  if (!word.startsWith(head)) return false;
  let at = head.length;
  for (const [position, part] of parts.entries()) {
    const found = position === parts.length - 1 ? word.length - part.length : word.indexOf(part, at);
    if (found < at || !word.startsWith(part, found) || !isPlain(word.slice(at, found))) return false;
    at = found + part.length;
  }
  return at === word.length;
}

/** Returns the position of the first word that does not match; undefined if the line matches. */
function mismatch(pattern: readonly string[], words: readonly string[]): number | undefined {
  const rest = pattern.indexOf(REST);
  const spare = Math.max(0, words.length - pattern.length + 1);
  const wanted = rest < 0 ? pattern : pattern.toSpliced(rest, 1, ...Array<string>(spare).fill(REST));
  const at = words.findIndex((word, position) => {
    const one = wanted[position];
    return one === undefined || !(one === REST ? isPlain(word) : matchesWord(one, word));
  });
  if (at >= 0) return at;
  return words.length < wanted.length ? words.length : undefined;
}

/** Returns the first word that departs from the closest pattern, or "" if words are missing; undefined if a pattern matches. */
export function unmatchedWord(patterns: readonly string[], line: string): string | undefined {
  const words = wordsOf(line);
  let furthest = 0;
  for (const pattern of patterns) {
    const at = mismatch(wordsOf(pattern), words);
    if (at === undefined) return undefined;
    furthest = Math.max(furthest, at);
  }
  return words[furthest] ?? "";
}
