/**
 * Finds the errors in the source: each object literal with a `code` and an `advice`, with the message before it, and the
 * tables of codes.
 */
import { readFileSync, readdirSync } from "node:fs";
import { join, sep } from "node:path";

export interface Place {
  readonly code: string;
  readonly problem: string;
  readonly advice: string;
}

/** Causes of codes whose message is assembled at run time. */
const PROBLEMS: Readonly<Record<string, string>> = {
  "clients-locked-out": "tightening a fleet would lock out the EST clients of the named devices",
  "ledger-unconfirmed": "the node fails or has no new blocks, the index is behind, or the mesh has moved",
  "option-conflict": "the given options exclude each other",
  "validator-ended": "a validator of a local mesh has ended, or was stopped while it started",
  "account-closed": "the ACME account is deactivated, or the request uses a key that the account no longer has",
  "account-unknown": "the request names no valid ACME account",
  "bad-chain-data": "a file or option of a consortium's ledger has an invalid value",
  "bad-owner-code": "the text is not an owner's code, or its checksum fails",
  "bad-session": "the options do not say for which verifier or contract the presentation is made",
  "bad-validity": "an ACME order asks for a validity period that is not permitted",
  "cometbft-missing": "a usable CometBFT program was not found",
  "geth-missing": "a usable geth program was not found",
  "not-attested": "the machine does not satisfy the appraisal policy",
  "other-operator": "the operator has no validator, or is not that of the given account or member file",
  "other-device": "the attestation record is for another device",
  "other-policy": "the attestation record was made under another appraisal policy",
  "policy-missing": "the command needs either a policy file or --none",
  "ssh-certificate": "the file is not a usable SSH certificate",
  "trial-expired": "the time in a request to try a policy differs too much from the validator's clock",
  "demonstration-failed": "a step of `swarmkeep start` did not have the expected result",
  "endpoints-disagree": "ledger endpoints contradict each other",
  "bad-parameters": "a parameter of the mesh is invalid, or cannot be changed",
  "bad-policy": "an appraisal policy has a mistake at the place in the message",
  "bad-number": "the value of an option is not a valid number",
  "file-error": "a file cannot be read or written; the message contains the reason",
  internal: "a fault in this program",
  "mesh-unknown": "the explorer has not read the mesh from the ledger yet",
  "not-http": "the server at the endpoint does not respond with HTTP",
  "settings-damaged": "the settings have an invalid field",
  "statement-unknown": "the member has not built this statement yet",
  timeout: "the ledger endpoint does not respond in time",
  "too-few-endpoints": "a single ledger endpoint is sufficient only if it is a local node",
  "too-few-validators": "fewer validators responded than are needed for a signature",
  "wrong-chain": "the endpoint serves another chain than the mesh's",
  "ambiguous-device": "the text matches more than one device",
  "bad-candidate": "a line in the list of candidate custodians is invalid",
  "bad-evidence-settings": "the device's stored settings for evidence are invalid",
  "bad-nonce": "the nonce of an ACME request is not accepted",
  "custody-silent": "the custodians that responded hold too few shares of the key",
  "grant-used-up": "the grant has expired, or has no room for these devices",
  "listen-failed": "the program cannot listen on the address and port",
  "not-published": "too few members have stored the document",
  "port-in-use": "the port is in use",
  "tpm-failed": "a command of the TPM tools has failed",
  "wrong-signer": "the file is signed by another device than the expected one",
  "bad-change": "the change of a consortium's chain names an unknown node or fork, or is not possible",
  "bad-copy": "`--copy-of` does not fit the invitation or the data folder",
  "bad-filter": "a filter of the list of devices is invalid",
  "bad-replacement": "the node of a consortium cannot be replaced in this way",
  "conflicting-option": "fields of a request to the registrar exclude each other, or one needs another",
  "ssh-request": "the SSH agent refuses a client's request",
};

const OF_ITS_CAUSE = "Follow the error's advice, which depends on the cause";
/** Remedies of codes whose advice is always assembled at run time. */
const REMEDIES: Readonly<Record<string, string>> = {
  "network-unreachable":
    "Start the network's node, such as `npx hardhat swarm`, or correct its `url` in hardhat.config.ts.",
  "bad-change": OF_ITS_CAUSE,
  "bad-company-chain": OF_ITS_CAUSE,
  "bad-contact": "Use one address in each, such as mailto:ops@example.com",
  "bad-copy": OF_ITS_CAUSE,
  "bad-filter": OF_ITS_CAUSE,
  "bad-former-ca": OF_ITS_CAUSE,
  "bad-profile-grant": "Use the form that the error names for this option",
  "bad-replacement": OF_ITS_CAUSE,
  "certificate-foreign":
    "If the founder signed it from another copy of this folder, run `swarmkeep mesh root adopt`. Otherwise the root key is stolen",
  "clients-locked-out": "Let each client renew its own certificate, or run `swarmkeep fleet tighten --fleet FLEET`",
  "conflicting-option": OF_ITS_CAUSE,
  "inventory-exists": "--replace discards the inventory; devices that the new list lacks lose their labels",
  "key-kept": "Check the network and this device's clock: it needs the validators for a new key by then",
  "ssh-request": OF_ITS_CAUSE,
  "unsupported-contact": "Use one address in each, such as mailto:ops@example.com",
};

const QUOTES = ["'", '"', "`"];

/** Returns the position after the string that begins at `from`. */
function endOfString(source: string, from: number): number {
  const quote = source[from];
  let at = from + 1;
  while (at < source.length && source[at] !== quote) {
    if (source[at] === "\\") at += 2;
    else if (quote === "`" && source.startsWith("${", at)) at = endOfBlock(source, at + 1);
    else at++;
  }
  return at + 1;
}

/** Returns the position after the brace that closes the one at `from`. */
function endOfBlock(source: string, from: number): number {
  let at = from + 1;
  while (at < source.length && source[at] !== "}") {
    // An apostrophe in a comment does not begin a string.
    if (source.startsWith("//", at)) at = source.indexOf("\n", at);
    else if (source.startsWith("/*", at)) at = source.indexOf("*/", at) + 2;
    else if (QUOTES.includes(source[at] as string)) at = endOfString(source, at);
    else if (source[at] === "{") at = endOfBlock(source, at);
    else at++;
  }
  return at + 1;
}

/** Returns the string, or concatenated strings, at the beginning of an expression. */
function textAt(source: string, from: number): string {
  let [text, at] = ["", from];
  for (;;) {
    while (/[\s+(]/.test(source[at] ?? "")) at++;
    if (!QUOTES.includes(source[at] as string)) return text;
    const end = endOfString(source, at);
    let inner = source.slice(at + 1, end - 1);
    for (let hole = inner.indexOf("${"); source[at] === "`" && hole >= 0; hole = inner.indexOf("${")) {
      inner = `${inner.slice(0, hole)}…${inner.slice(endOfBlock(inner, hole + 1))}`;
    }
    text += inner.replaceAll(/\\(.)/g, "$1");
    at = end;
    if (!/^\s*\+/.test(source.slice(at, at + 40))) return text;
  }
}

/** Returns the position after the strings that `textAt` returns. */
function endOfText(source: string, from: number): number {
  let at = from;
  while (/[\s+(]/.test(source[at] ?? "")) at++;
  if (!QUOTES.includes(source[at] as string)) return at;
  const end = endOfString(source, at);
  return /^\s*\+/.test(source.slice(end, end + 40)) ? endOfText(source, end) : end;
}

/** Returns both texts of an expression `condition ? "text" : "text"`, or its first if the second is not literal. */
function alternativesAt(source: string, from: number): string {
  const condition = /^[^?,{}]*\s\?\s/.exec(source.slice(from));
  if (condition === null) return "";
  const first = from + condition[0].length;
  const [one, end] = [textAt(source, first), endOfText(source, first)];
  const other = one === "" ? "" : textAt(source, source.indexOf(":", end) + 1);
  return other === "" ? one : `${one} Or: ${other}`;
}

function property(object: string, name: string): string {
  const found = new RegExp(`\\b${name}:\\s*(?:[\\w.?]+ \\?\\? )?`).exec(object);
  if (found === null) return "";
  const from = found.index + found[0].length;
  return textAt(object, from) || alternativesAt(object, from);
}

/** Returns the possible codes of an expression. `${code}-x` is one code for each constant of the file with a `code`. */
function codesIn(expression: string, source: string): string[] {
  const suffix = /^`\$\{code\}(-[a-z-]+)`/.exec(expression)?.[1];
  if (suffix !== undefined) return [...source.matchAll(/^ {2}code: "([a-z]+)",$/gm)].map(([, code]) => code + suffix);
  return [...expression.matchAll(/(?<!=== )"([a-z][a-z0-9-]+)"/g)].map(([, code = ""]) => code);
}

/** Returns the errors of one file, from the object around each `code` and the call before the object. */
function placesOf(source: string): Place[] {
  const places: Place[] = [];
  for (const { index, 1: expression = "" } of source.matchAll(/\bcode: ([^,\n]+)/g)) {
    const codes = codesIn(expression, source);
    if (codes.length === 0) continue;
    let begin = index;
    for (let depth = 0; begin > 0 && !(source[begin] === "{" && depth === 0); begin--) {
      if (source[begin] === "}") depth++;
      if (source[begin] === "{") depth--;
    }
    const object = source.slice(begin, endOfBlock(source, begin));
    const advice = property(object, "advice") || (REMEDIES[codes[0] as string] ?? "");
    if (advice === "") continue;
    const call = [...source.slice(Math.max(0, begin - 700), begin).matchAll(/\w+\(/g)];
    const message = call
      .toReversed()
      .map((found) => ({ found, text: textAt(source, Math.max(0, begin - 700) + found.index + found[0].length) }))
      .find(({ found, text }) => text.trim() !== "" && /(Error|fault|failure|refused?|damaged|bad)\($/i.test(found[0]));
    const predicate = property(object, "problem");
    // The subject is the file or server at the beginning of the message.
    const problem = predicate === "" ? property(object, "message") || (message?.text ?? "") : `… ${predicate}`;
    for (const code of codes) places.push({ code, problem, advice });
  }
  return places;
}

/** Returns the errors of calls `refused(code, message, advice)`. */
function refusalsOf(source: string): Place[] {
  return [...source.matchAll(/\brefused\(\s*"([a-z][a-z0-9-]+)",\s*/g)].flatMap(({ 0: found, 1: code = "", index }) => {
    const from = index + found.length;
    const next = endOfText(source, from);
    const advice = textAt(source, source.indexOf(",", next) + 1);
    return advice === "" ? [] : [{ code, problem: textAt(source, from), advice }];
  });
}

/** Returns the rows `code: "advice"` of a table, with the cause from a comment that lists the codes or precedes the row. */
function placesOfTable(source: string, table: string): Place[] {
  const begin = source.indexOf("{", source.indexOf(`const ${table}`));
  const rows = source.slice(begin, endOfBlock(source, begin));
  const listed = source.replaceAll(/\n \* {3}/g, " ");
  return [...rows.matchAll(/^ {2}"?([a-z][a-z-]+)"?:\s+(\[?)/gm)].map(
    ({ 0: found, 1: code = "", 2: bracket, index }) => {
      const after = index + found.length;
      const advice = bracket === "" ? textAt(rows, after) : textAt(rows, rows.indexOf(",", after) + 1);
      const above = /\/\*\* ([^\n]*?) \*\/\s*$/.exec(rows.slice(0, index))?.[1];
      const line = new RegExp(`^ \\* - [^:\\n]*\`${code}\`[^:\\n]*: ([^\\n]+)$`, "m").exec(listed)?.[1];
      const inline = new RegExp(`\`${code}\`: ([^\`\\n]+)`).exec(listed)?.[1];
      return { code, problem: (above ?? inline ?? line ?? "").trim(), advice };
    },
  );
}

const TABLES: readonly (readonly [file: string, table: string])[] = [
  ["base/encoding/refusal.ts", "ADVICE"],
  ["ledger/errors.ts", "CODES"],
  ["shards/core/errors.ts", "ADVICE"],
  ["attestation/evidence/errors.ts", "ADVICE"],
];

/** A message with fewer letters consists mostly of placeholders, and explains nothing. */
const FEWEST_LETTERS = 9;

function explained(place: Place): Place {
  const problem = PROBLEMS[place.code];
  // If message and advice are both parameters, the text that was found belongs to a neighbouring error.
  const isOwn = !(problem !== undefined && place.code in REMEDIES);
  if (isOwn && place.problem.replaceAll(/[^a-z]/gi, "").length >= FEWEST_LETTERS) return place;
  if (problem !== undefined) return { ...place, problem };
  throw new Error(`the message of ${place.code} states no cause: add one to PROBLEMS in ${import.meta.filename}`);
}

/** Returns the errors of each file, by its path below the folder `sources`. */
export function errorsByFile(sources: string): Map<string, Place[]> {
  const files = readdirSync(sources, { recursive: true, encoding: "utf8" }).filter((name) => /\.tsx?$/.test(name));
  const read = (name: string): string => readFileSync(join(sources, name), "utf8");
  const errors = new Map<string, Place[]>();
  for (const name of files) {
    const source = read(name);
    errors.set(name.replaceAll(sep, "/"), [...placesOf(source), ...refusalsOf(source)].map(explained));
  }
  for (const [file, table] of TABLES) {
    errors.set(file, [...(errors.get(file) ?? []), ...placesOfTable(read(file), table).map(explained)]);
  }
  const listed = new Set([...errors.values()].flat().map(({ code }) => code));
  for (const name of files) {
    for (const [, code = ""] of read(name).matchAll(/\bkind: "\w+",\s+code: "([a-z0-9-]+)"/g)) {
      if (!listed.has(code))
        throw new Error(`${code} has no literal advice: add it to REMEDIES in ${import.meta.filename}`);
    }
  }
  return errors;
}
