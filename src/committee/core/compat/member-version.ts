/**
 * The Swarmkeep version that a validator reports with its status. It is sent as an HTTP header, because older clients
 * reject a status body with an extra field. It is only shown to people: programs ask for capabilities.
 */
const HEADER = "swarmkeep-version";
/** Three numbers and an optional suffix, without any character that a terminal interprets. */
const VERSION = /^\d{1,4}\.\d{1,4}\.\d{1,4}([-+][\dA-Za-z.+-]{1,32})?$/;

export function versionHeaders(version: string): Record<string, string> {
  return { [HEADER]: version };
}

/** Returns the version in the headers of a status: `<=0.3.0` if there is none, and `invalid` in place of any other text. */
export function reportedVersion(headers: Readonly<Record<string, unknown>> = {}): string {
  const version = headers[HEADER];
  if (version === undefined) return "<=0.3.0";
  return typeof version === "string" && VERSION.test(version) ? version : "invalid";
}
