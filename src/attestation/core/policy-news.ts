/** The header in which members tell a device of its fleet's appraisal policy (docs/protocol/attestation.md, section 7). */

export const POLICY_HEADER = "swarmkeep-appraisal";

export interface PolicyNews {
  /** When the policy was set, in seconds since 1970. */
  readonly since: number;
  /** The lifetime of its records, in seconds. */
  readonly maximumAge: number;
}

export function policyHeaders(news: PolicyNews | undefined): Record<string, string> {
  return news === undefined ? {} : { [POLICY_HEADER]: `${news.since} ${news.maximumAge}` };
}

/** Returns undefined for a missing or invalid header. */
export function policyNewsIn(headers: Readonly<Record<string, unknown>> | undefined): PolicyNews | undefined {
  const value = headers?.[POLICY_HEADER];
  const found = typeof value === "string" ? /^(\d{1,15}) (\d{1,15})$/.exec(value) : null;
  return found === null ? undefined : { since: Number(found[1]), maximumAge: Number(found[2]) };
}
