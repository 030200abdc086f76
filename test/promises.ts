/** Compares the promises of docs/design/threat-model.md with their tests, their citations, and the secrets in `src`. */

export const THREAT_MODEL = "docs/design/threat-model.md";
export const PROMISE_TESTS = "docs/design/promise-tests.md";
export const ALLOWED_SKIPS = "test/allowed-skips.json";
const MAXIMUM_PROMISES = 40;

/** The text of each page, source file and test file, by its path. */
export type Files = ReadonlyMap<string, string>;

/** Ways in which mocha omits a test or all others. */
const LEFT_OUT = /\b(?:describe|context|it|specify)\.(?:skip|only)\b|\bx(?:describe|context|it|specify)\b|\.skip\(/;
/** Calls that put a secret into a file. */
const STORES_SECRET = /[sS]ealer[?!]?\.(?:seal|write)\(|\bwrite\w+Keystore\(/;
/** The role of a data folder, which is also the role of its backup. */
const ROLE = /\bconst (?:\w*ROLE|OWN_MESH) = "([\w-]+)"|\bopen(?:DataFolder|Workspace)\([^()"]*"([\w-]+)"/g;
/** "promise 7", or several numbers as in "promises 1, 2 and 24 to 27". */
const CITATION = /(\[?)\bpromises?\s(\d+(?:(?:,\s|\sand\s|\sto\s)\d+)*)(?:\]\(([^)]*)\))?/gi;

const numbersIn = (text: string): number[] => (text.match(/\d+/g) ?? []).map(Number);

function sectionOf(files: Files, page: string, heading: string): string {
  const sections = (files.get(page) ?? "").split(/^## /m);
  return sections.find((section) => section.startsWith(`${heading}\n`))?.slice(heading.length) ?? "";
}

/** Returns the items of the list, each on one line. */
function promisesOf(files: Files): string[] {
  const items = sectionOf(files, THREAT_MODEL, "Promises").match(/^\d+\. .*(?:\n(?!\d+\. ).+)*/gm) ?? [];
  return items.map((item) => item.replaceAll(/\s+/g, " "));
}

function listProblems(promises: readonly string[]): string[] {
  const problems = promises.flatMap((item, i) => {
    const [start, end] = [`${i + 1}. `, ` ([tests](promise-tests.md#promise-${i + 1}))`];
    if (!item.startsWith(start)) return [`promise ${i + 1} has another number`];
    if (!item.endsWith(end)) return [`promise ${i + 1} does not link to its tests`];
    const sentence = item.slice(start.length, -end.length);
    if (!sentence.endsWith(".") || /[.;!?] /.test(sentence)) return [`promise ${i + 1} is not one sentence`];
    return /\bcannot\b/.test(sentence) ? [] : [`promise ${i + 1} does not say what its attacker cannot do`];
  });
  if (promises.length === 0 || promises.length > MAXIMUM_PROMISES) {
    problems.push(`there are ${promises.length} promises, instead of 1 to ${MAXIMUM_PROMISES}`);
  }
  return problems;
}

function testProblems(files: Files, number: number): string[] {
  const [, ...entries] = sectionOf(files, PROMISE_TESTS, `Promise ${number}`).split(/^- /m);
  if (entries.length === 0) return [`promise ${number} has no test`];
  const allowedSkips = JSON.parse(files.get(ALLOWED_SKIPS) ?? "[]") as { file?: string }[];
  return entries.flatMap((entry) => {
    const [first = "", ...lines] = entry.trim().split("\n");
    const file = first.replaceAll("`", "");
    const source = files.get(file);
    if (source === undefined || !file.endsWith(".test.ts")) return [`promise ${number}: ${file} is not a test file`];
    if (LEFT_OUT.test(source) || allowedSkips.some((skip) => skip.file === file)) return [`${file} skips tests`];
    if (lines.length === 0) return [`promise ${number} names no test of ${file}`];
    const code = source.replaceAll(/^ *\/\*[^]*?\*\//gm, "");
    const titles = [...code.matchAll(/^ *it\((["'`])(.*?)\1,/gm)].map(([, , title]) => title);
    const missing = lines.map((line) => line.replace("  - ", "")).filter((title) => !titles.includes(title));
    return missing.map((title) => `promise ${number}: ${file} has no test "${title}"`);
  });
}

function citationProblems(path: string, text: string, count: number): string[] {
  const needsLink = path.endsWith(".md") && path !== THREAT_MODEL && path !== PROMISE_TESTS;
  return [...text.matchAll(CITATION)].flatMap(([, bracket, list = "", target]) => {
    const unknown = numbersIn(list).filter((number) => number < 1 || number > count);
    if (unknown.length > 0) return unknown.map((number) => `${path} cites promise ${number}, which does not exist`);
    const isLinked = bracket === "[" && target?.endsWith("threat-model.md#promises") === true;
    return needsLink && !isLinked ? [`${path} cites promise ${list} without a link to the list`] : [];
  });
}

function secretProblems(files: Files, count: number): string[] {
  const rows = (sectionOf(files, THREAT_MODEL, "Secrets").match(/^\| .*/gm) ?? []).slice(1).map((row) => {
    const [, secret = "", , promises = "", stores = ""] = row.split("|").map((cell) => cell.trim());
    return { secret, promises: numbersIn(promises), stores: stores.match(/[\w/-]+\.ts/g) ?? [] };
  });
  const sources = [...files].filter(([path]) => /^src\/.*\.ts$/.test(path));
  const stores = rows.flatMap((row) => row.stores);
  const roles = new Set(sources.flatMap(([, text]) => [...text.matchAll(ROLE)].map(([, a, b]) => a ?? b)));
  return [
    ...rows
      .filter(({ promises }) => promises.length === 0 || promises.some((number) => number < 1 || number > count))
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
  const promises = promisesOf(files);
  return [
    ...listProblems(promises),
    ...promises.flatMap((_, i) => testProblems(files, i + 1)),
    ...[...files]
      .filter(([path]) => !path.startsWith("test/"))
      .flatMap(([path, text]) => citationProblems(path, text, promises.length)),
    ...secretProblems(files, promises.length),
  ];
}
