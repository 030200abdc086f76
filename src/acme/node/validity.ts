/**
 * The validity that an order requests (RFC 8555, section 7.4). It is either granted exactly, or the order is rejected.
 */
import { HttpError } from "../../base/net/error-body.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { parseTime, when } from "../../base/statements/time.js";
import type { JsonObject } from "./jws.js";

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/i;

/** Seconds since 1970, both inclusive. */
export interface Validity {
  readonly notBefore?: number;
  readonly notAfter?: number;
}

/** Converts `notBefore` to the start time to request, since members backdate X.509 certificates by the allowed skew. */
export function startOf(notBefore: number | undefined): number | undefined {
  return notBefore === undefined ? undefined : notBefore + CLOCK_SKEW_SECONDS;
}

/**
 * Reads and validates `notBefore` and `notAfter` of an order.
 * @param latestEnd returns the end of a certificate that begins now
 * @throws HttpError `bad-validity`
 */
export function validityIn(payload: JsonObject, now: number, latestEnd: () => number): Validity {
  const [notBefore, notAfter] = [timeIn(payload, "notBefore"), timeIn(payload, "notAfter")];
  const start = startOf(notBefore) ?? now;
  // Members sign only certificates that start now, since serials and CRL entries are derived from the current period.
  if (start <= now - CLOCK_SKEW_SECONDS || start > now + CLOCK_SKEW_SECONDS) {
    throw badValidity(`notBefore is not within the ${2 * CLOCK_SKEW_SECONDS} s before ${when(now)}, the current time`);
  }
  if (notAfter !== undefined) {
    const latest = latestEnd() - Math.max(0, now - start);
    if (notAfter <= Math.max(now, start) || notAfter > latest) {
      throw badValidity(
        `notAfter is ${when(notAfter)}, but the fleet and its issuer permit a time from now to ${when(latest)}`,
      );
    }
  }
  return { ...(notBefore !== undefined && { notBefore }), ...(notAfter !== undefined && { notAfter }) };
}

function timeIn(payload: JsonObject, field: keyof Validity): number | undefined {
  const value = payload[field];
  if (value === undefined || value === null || value === "") return undefined;
  const time = typeof value === "string" && RFC_3339.test(value) ? parseTime(value.toUpperCase()) : undefined;
  if (time === undefined)
    throw badValidity(`${field} is ${JSON.stringify(value).slice(0, 40)}, which is not a time of RFC 3339`);
  return time;
}

function badValidity(problem: string): HttpError {
  return new HttpError(problem, {
    status: 400,
    kind: "usage",
    code: "bad-validity",
    advice: "Order without notBefore and notAfter, for the longest lifetime that the fleet's registrar permits.",
  });
}
