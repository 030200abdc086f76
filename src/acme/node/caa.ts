/**
 * CAA records (RFC 8659), by which the holder of a domain names the CAs that may issue for it. They are written for
 * public CAs, so a validator reads them only if its operator has given the mesh a name for them.
 */
import type { CaaRecord } from "node:dns";

import { isWildcard, withoutWildcard } from "../../base/encoding/x509/name-spaces.js";
import { refused } from "../../base/statements/errors.js";

/** A record with this flag forbids issuance by a CA that does not know its tag. */
const CRITICAL = 0x80;
/** The tags of RFC 8659, and other registered tags that do not restrict server certificates. */
const KNOWN_TAGS = new Set(["issue", "issuewild", "iodef", "issuemail", "issuevmc", "contactemail", "contactphone"]);

export interface CaaQuestion {
  /** A DNS name or a wildcard. */
  readonly name: string;
  /** The type of the challenge. */
  readonly method: string;
  /** The mesh's name in CAA records. */
  readonly issuer: string;
}

/**
 * Checks the records of a name, or else those of the closest domain above it that has some.
 * @param lookUp returns the records of one name, and throws if they are unknown
 * @throws SwarmkeepError `caa-forbids`
 */
export async function expectCaaPermits(
  question: CaaQuestion,
  lookUp: (name: string) => Promise<readonly CaaRecord[]>,
): Promise<void> {
  const labels = withoutWildcard(question.name).split(".");
  for (const domain of labels.map((_, first) => labels.slice(first).join("."))) {
    const records = await lookUp(domain);
    if (records.length === 0) continue;
    if (permits(records, question)) return;
    throw refused(
      "caa-forbids",
      `the CAA records of ${domain} do not permit ${question.issuer} to certify ${question.name} by ${question.method}`,
      `The holder of ${domain} can add the record: CAA 0 ${isWildcard(question.name) ? "issuewild" : "issue"} "${question.issuer}"`,
    );
  }
}

function permits(records: readonly CaaRecord[], question: CaaQuestion): boolean {
  // Node returns the tag as a key beside the flags.
  const properties = records.flatMap(({ critical, ...rest }) =>
    Object.entries(rest)
      .filter(([tag, value]) => tag !== "type" || value !== "CAA")
      .map(([tag, value]) => ({ flags: critical, tag: tag.toLowerCase(), value: String(value) })),
  );
  if (properties.some(({ flags, tag }) => (flags & CRITICAL) !== 0 && !KNOWN_TAGS.has(tag))) return false;
  const valuesOf = (wanted: string): string[] => properties.flatMap(({ tag, value }) => (tag === wanted ? value : []));
  const wild = isWildcard(question.name) ? valuesOf("issuewild") : [];
  const values = wild.length > 0 ? wild : valuesOf("issue");
  return values.length === 0 || values.some((value) => namesMesh(value, question));
}

/** Follows `validationmethods` (RFC 8657). `accounturi` never matches, since an account has a URL at each validator. */
function namesMesh(value: string, { issuer, method }: CaaQuestion): boolean {
  const [domain = "", ...parameters] = value.split(";").map((part) => part.trim());
  const allows = (parameter: string): boolean => {
    const [tag = "", text = ""] = parameter.split("=").map((part) => part.trim());
    if (tag.toLowerCase() === "validationmethods") return text.split(",").includes(method);
    return tag.toLowerCase() !== "accounturi";
  };
  return domain.toLowerCase() === issuer && parameters.every(allows);
}
