/** Facts that the pages of a fleet and of a device share. */
import type { JSX } from "preact";

import { plural, span } from "../../web/format.js";
import { Link } from "../../web/parts.js";
import type { Policy } from "./view.js";

export function policyFacts({
  scopes,
  maximumLifetime,
  quota,
  joinMethods,
  graceSeconds,
}: Policy): readonly (readonly [string, string])[] {
  return [
    ["Scopes of its certificates", scopes.join(", ")],
    ["Longest certificate", span(maximumLifetime)],
    ["Certificates per period", plural(quota, "for each device", "for each device")],
    ["Join methods", joinMethods.join(", ")],
    ["Renewal after expiry", graceSeconds === 0 ? "not possible" : `for ${span(graceSeconds)}`],
  ];
}

export function tenant(account: string): JSX.Element {
  return /^0x0+$/.test(account) ? (
    <span class="quiet">none: grant cancelled</span>
  ) : (
    <Link kind="tenant" value={account} />
  );
}
