/** Compares the promises in docs/security with their tests, their citations, and the secrets in `src`. */
import { posix } from "node:path";

const FOLDER = "docs/security/";
export const THREAT_MODEL = "docs/design/threat-model.md";
export const SECRETS = `${FOLDER}secrets.md`;
export const PROMISE_TESTS = "test/promise-tests.md";

/** The text of each page, source file and test file, by its path. */
export type Files = ReadonlyMap<string, string>;

/** The section of a page below a heading such as "Promise 15". */
interface PromiseSection {
  readonly number: number;
  readonly page: string;
  readonly claims: readonly Claim[];
}

interface Claim {
  /** "15a", or "6" for the only claim of a promise. */
  readonly label: string;
  /** The whole paragraph, on one line. */
  readonly text: string;
}

/** The page of each promise and each claim, by its number or label. */
type Pages = ReadonlyMap<string, string>;

/** Ways in which mocha omits a test or all others. */
const LEFT_OUT = /\b(?:describe|context|it|specify)\.(?:skip|only)\b|\bx(?:describe|context|it|specify)\b|\.skip\(/;
/** Calls that put a secret into a file. */
const STORES_SECRET = /[sS]ealer[?!]?\.(?:seal|write)\(|\bwrite\w+Keystore\(/;
/** The role of a data folder, which is also the role of its backup. */
const ROLE = /\bconst (?:\w*ROLE|OWN_MESH) = "([\w-]+)"|\bopen(?:DataFolder|Workspace)\([^()"]*"([\w-]+)"/g;
/** "promise 7", or several as in "promises 1, 2b and 24 to 27". */
const CITATION = /(\[?)\bpromises?\s+(\d+[a-z]?(?:(?:,|\s+and|\s+to)\s+\d+[a-z]?)*)(?:\]\(([^)]*)\))?/gi;
/** A paragraph that begins with a label. */
const CLAIM = /^\*\*(\d+[a-z]?)\. .*(?:\n.+)*/gm;
const LETTERS = "abcdefghijklmnopqrstuvwxyz";

const labelsIn = (text: string): string[] => text.match(/\d+[a-z]?/g) ?? [];

/** Returns the cells of the rows of a page's tables, without the first row. */
function rowsOf(files: Files, page: string): string[][] {
  const rows = files.get(page)?.match(/^\| .*/gm) ?? [];
  return rows.slice(1).map((row) => row.split(/ *\| */).slice(1));
}

function claimsIn(section: string): Claim[] {
  return [...section.matchAll(CLAIM)].map(([text, label = ""]) => ({ label, text: text.replaceAll(/\s+/g, " ") }));
}

/** Returns the promises of all pages, and the claims that stand below other headings. */
function readPromises(files: Files): { promises: PromiseSection[]; strays: Claim[] } {
  const promises: PromiseSection[] = [];
  const strays: Claim[] = [];
  for (const [page, text] of files) {
    if (!page.startsWith(FOLDER)) continue;
    for (const section of text.split(/^(?=#+ )/m)) {
      const [, number] = /^### Promise ([1-9]\d*)\n/.exec(section) ?? [];
      if (number === undefined) strays.push(...claimsIn(section));
      else promises.push({ number: Number(number), page, claims: claimsIn(section) });
    }
  }
  return { promises, strays };
}

function numberProblems(promises: readonly PromiseSection[]): string[] {
  const highest = Math.max(1, ...promises.map(({ number }) => number));
  return Array.from({ length: highest }, (_, i) => i + 1).flatMap((number) => {
    const count = promises.filter((promise) => promise.number === number).length;
    return count === 1 ? [] : [`promise ${number} has ${count} headings`];
  });
}

function claimProblems({ number, claims }: PromiseSection): string[] {
  if (claims.length === 0) return [`promise ${number} has no claim`];
  return claims.flatMap(({ label, text }, i) => {
    const expected = `${number}${claims.length === 1 ? "" : LETTERS.charAt(i)}`;
    if (label !== expected) return [`promise ${label} stands in the place of ${expected}`];
    const [, sentence] = /^\*\*\w+\. ([^*]+)\.\*\*$/.exec(text) ?? [];
    if (sentence === undefined || /[.;!?] /.test(sentence)) return [`promise ${label} is not one sentence in bold`];
    return /\bcannot\b/.test(sentence) ? [] : [`promise ${label} does not say what its attacker cannot do`];
  });
}

function indexProblems(files: Files, { number, page }: PromiseSection): string[] {
  const link = `(${posix.relative(posix.dirname(THREAT_MODEL), page)})`;
  const rows = rowsOf(files, THREAT_MODEL).filter(([numbers = ""]) => labelsIn(numbers).includes(String(number)));
  const isListed = rows.length === 1 && rows[0]?.[1]?.endsWith(link) === true;
  return isListed ? [] : [`${THREAT_MODEL} does not list promise ${number} with its page`];
}

function testListProblems(files: Files, labels: readonly string[]): string[] {
  const [, ...sections] = (files.get(PROMISE_TESTS) ?? "").split(/^## /m);
  const headings = sections.map((section) => section.split("\n")[0] ?? "");
  return [
    ...labels.flatMap((label) => testProblems(files, label, sections[headings.indexOf(`Promise ${label}`)] ?? "")),
    ...headings
      .filter((heading, i) => headings.indexOf(heading) < i || !labels.some((label) => heading === `Promise ${label}`))
      .map((heading) => `the section "${heading}" of ${PROMISE_TESTS} has no claim of its own`),
  ];
}

function testProblems(files: Files, label: string, section: string): string[] {
  const [, ...entries] = section.split(/^- /m);
  if (entries.length === 0) return [`promise ${label} has no test`];
  return entries.flatMap((entry) => {
    const [first = "", ...lines] = entry.trim().split("\n");
    const file = first.replaceAll("`", "");
    const source = files.get(file);
    if (source === undefined || !file.endsWith(".test.ts")) return [`promise ${label}: ${file} is not a test file`];
    if (LEFT_OUT.test(source)) return [`${file} skips tests`];
    if (lines.length === 0) return [`promise ${label} names no test of ${file}`];
    const code = source.replaceAll(/^ *\/\*[^]*?\*\//gm, "");
    const titles = [...code.matchAll(/^ *it\((["'`])(.*?)\1,/gm)].map(([, , title]) => title);
    const missing = lines.map((line) => line.replace("  - ", "")).filter((title) => !titles.includes(title));
    return missing.map((title) => `promise ${label}: ${file} has no test "${title}"`);
  });
}

/** Returns the link from the page at `path` to the heading of a promise or claim. */
function linkTo(label: string, path: string, pages: Pages): string {
  const page = pages.get(label) ?? path;
  return `${page === path ? "" : posix.relative(posix.dirname(path), page)}#promise-${Number.parseInt(label, 10)}`;
}

function citationProblems(path: string, text: string, pages: Pages): string[] {
  const needsLink = path.endsWith(".md") && !path.startsWith(FOLDER);
  return [...text.matchAll(CITATION)].flatMap(([, bracket, list = "", target]) => {
    const labels = labelsIn(list);
    const unknown = labels.filter((label) => !pages.has(label));
    if (unknown.length > 0) return unknown.map((label) => `${path} cites promise ${label}, which does not exist`);
    if (!needsLink && target === undefined) return [];
    const link = linkTo(labels[0] ?? "", path, pages);
    return bracket === "[" && target === link ? [] : [`${path} cites promise ${list} without a link to ${link}`];
  });
}

function secretProblems(files: Files, pages: Pages): string[] {
  const rows = rowsOf(files, SECRETS).map(([secret = "", , promises = "", stores = ""]) => ({
    secret,
    promises: labelsIn(promises),
    stores: stores.match(/[\w/-]+\.ts/g) ?? [],
  }));
  const sources = [...files].filter(([path]) => /^src\/.*\.ts$/.test(path));
  const stores = rows.flatMap((row) => row.stores);
  const roles = new Set(sources.flatMap(([, text]) => [...text.matchAll(ROLE)].map(([, a, b]) => a ?? b)));
  return [
    ...rows
      .filter(({ promises }) => promises.length === 0 || promises.some((label) => !pages.has(label)))
      .map(({ secret }) => `no valid promise covers ${secret}`),
    ...stores
      .filter((store) => sources.filter(([path]) => path.endsWith(`/${store}`)).length !== 1)
      .map((store) => `${store} in the table of secrets does not name one source file`),
    ...sources
      .filter(([path, text]) => STORES_SECRET.test(text) && !stores.some((store) => path.endsWith(`/${store}`)))
      .map(([path]) => `${path} stores a secret that the table of secrets lacks`),
    ...[...roles]
      .filter((role) => !rows.some(({ secret }) => secret.includes("backup") && secret.includes(`\`${role}\``)))
      .map((role) => `the table of secrets lacks the backup of the role ${role}`),
  ];
}

/** Returns a line for each fault; none if every promise is well-formed, tested and correctly cited. */
export function promiseProblems(files: Files): string[] {
  const { promises, strays } = readPromises(files);
  const labels = promises.flatMap(({ claims }) => claims.map(({ label }) => label));
  const pages = new Map<string, string>();
  for (const { number, page, claims } of promises) {
    pages.set(String(number), page);
    for (const { label } of claims) pages.set(label, page);
  }
  return [
    ...numberProblems(promises),
    ...strays.map(({ label }) => `promise ${label} is not below its heading`),
    ...promises.flatMap((promise) => [...claimProblems(promise), ...indexProblems(files, promise)]),
    ...testListProblems(files, labels),
    ...[...files]
      .filter(([path]) => !path.startsWith("test/"))
      .flatMap(([path, text]) => citationProblems(path, text, pages)),
    ...secretProblems(files, pages),
  ];
}
