/** Facts that the pages of a fleet and of a device share. */
import { plural, span } from "../../web/format.js";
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
