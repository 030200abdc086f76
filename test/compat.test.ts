/** Knowledge of older versions stays in `compat` folders (docs/design/architecture.md). */
import { readFileSync, readdirSync } from "node:fs";
import { sep } from "node:path";

import { expect } from "chai";

interface Rule {
  readonly name: string;
  readonly remedy: string;
  readonly patterns: readonly RegExp[];
  /** Lines that the rule has to find, and similar ones that it must not find. */
  readonly offenders: readonly string[];
  readonly harmless: readonly string[];
  /** Whether comments count too. */
  readonly readsComments?: true;
  /** The files to which the rule does not apply. */
  readonly except?: RegExp;
}

const RULES: readonly Rule[] = [
  {
    name: "version numbers of Swarmkeep",
    remedy: "name a capability, or move the code and its comment",
    patterns: [/(?<![\d.@])0\.[1-9]\.[\dx](?!\.?\d)/, /\bswarmkeep[\s*/@]+v?\d+\.\d/i],
    offenders: ['if (version === "0.3.0") return;', "// Agents before 0.4.0.", "/** As in Swarmkeep\n * 1.2. */"],
    harmless: ['listen("10.0.1.0")', 'const OID = "1.2.840.0.1.1";', "const share = 0.3;", "age-encryption@0.3.1"],
    readsComments: true,
  },
  {
    name: "checks of a program's version",
    remedy: "use supports, lacks or announces",
    patterns: [
      /"swarmkeep-version"|from "semver/,
      /\b(packageVersion|reportedVersion|firstVersionWith)\([^()]*\)(\s+([<>]=?|[!=]==) |\.(startsWith|split|localeCompare))/,
      / ([<>]=?|[!=]==)\s+(packageVersion|reportedVersion|firstVersionWith)\(/,
      /\.version\??\.(startsWith|split|localeCompare)\(/,
    ],
    offenders: [
      'headers["swarmkeep-version"]',
      "reportedVersion(headers) < wanted",
      "reply.version !== packageVersion()",
      'reply.version.split(".")',
    ],
    harmless: ["return { version: reportedVersion(headers) };", "plan.version < listed.version"],
  },
  {
    name: "tests for a missing route",
    remedy: "use lacks or ifSupported",
    patterns: [
      /(?<!\bcode: )"(not-found|status-404)"/,
      /\bNO_ROUTE\b/,
      /([!=]==\s+|case |\[[\d, ]*)404\b|\b404 [!=]==/,
    ],
    offenders: [
      'error.code === "not-found"',
      'isRefusal(error, "not-found")',
      'const ABSENT = ["not-found"];',
      "error.code === NO_ROUTE",
      "error.status !== 404",
      "[400, 404].includes(status)",
      "case 404:",
    ],
    harmless: ['throw new HttpError(text, { status: 404, code: "not-found" });', "plain(response, 404, text)"],
    // A page and its server are one build, so `not-found` there means an unknown block or device.
    except: /^explorer\/.*\.tsx$/,
  },
  {
    name: "direct questions about capabilities",
    remedy: "use supports, announcing or announces",
    patterns: [
      /\b(get|request|ask)\([^;]*\b(CA|ATTESTATION|CAPABILITY)_PATH\.(abilities|list|revision)\b/,
      /\/v1\/(abilities|attestation\/revision)"(?!:)/,
      /query\.(has|get)\("(roots|condition|common-name)"\)|\}[?&](roots|condition|common-name)\b/,
    ],
    offenders: [
      "peers.get(seat, CA_PATH.abilities)",
      'get("/v1/abilities")',
      'query.has("roots")',
      "`${path}?roots=1`",
    ],
    harmless: ['{ method: "GET", path: ATTESTATION_PATH.revision, handle }', 'query.has("device")'],
  },
  {
    name: "comparisons of contract releases",
    remedy: "add a rule to ReleaseRules",
    patterns: [/\b(release|releaseOf\([^()]*\)|release\(\))\)* ([<>]=? |([!=]==|\?\?) \d)/, /\bRELEASES\[\d/],
    offenders: [
      "release > 1",
      "(await ledger.release()) === 2",
      "(await releaseOf(anchor, provider)) < wanted",
      "RELEASES[3].rekey",
    ],
    harmless: ["RELEASES[await ledger.release()].hasRemedies", "release === NEWEST_RELEASE"],
  },
  {
    name: "numbers of appraisal revisions",
    remedy: "use attestation/evidence/compat",
    patterns: [/\brevision(OfPolicy\([^()]*\))?( [<>]=?| [!=]==| \?\?|:) [1-9]/, / ([<>]=?|[!=]==) REVISION\b/],
    offenders: ["revision > 1", "revisionOfPolicy(policy) === 2", "({ revision: 2 })", "known < REVISION"],
    harmless: ["revision === undefined", "encodeCbor(REVISION)"],
  },
];

function breaks({ patterns, readsComments }: Rule, text: string): boolean {
  const searched = readsComments ? text : text.replace(/^ *(\/\*\*[^]*?\*\/|\/\/.*)/gm, "");
  return patterns.some((pattern) => pattern.test(searched));
}

const sources = readdirSync("src", { recursive: true, encoding: "utf8" })
  .filter((name) => /\.tsx?$/.test(name) && !name.split(sep).includes("compat"))
  .map((name) => ({ path: name.split(sep).join("/"), text: readFileSync(`src/${name}`, "utf8") }));

describe("the boundary around older versions", () => {
  for (const rule of RULES) {
    it(`recognises ${rule.name} in sample code`, () => {
      expect([...rule.offenders, ...rule.harmless].filter((line) => breaks(rule, line))).to.deep.equal(rule.offenders);
    });

    it(`finds no ${rule.name} outside the compat folders`, () => {
      const found = sources
        .filter(({ path, text }) => !rule.except?.test(path) && breaks(rule, text))
        .map(({ path }) => path);
      expect(found, rule.remedy).to.deep.equal([]);
    });
  }
});
