/** Decides who may call the API: no browser, and a token only within its rights (RFC 6750). */
import type { IncomingHttpHeaders } from "node:http";

import { addressKey } from "../../base/net/addresses.js";
import { namesLoopback } from "../../base/net/endpoint.js";
import { HttpError } from "../../base/net/error-body.js";
import { expectToken } from "../../base/net/server-errors.js";
import { TokenBuckets } from "../../base/net/token-buckets.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { LIMITS } from "./limits.js";
import { type Operation, type Token, findToken } from "./tokens.js";

const CHALLENGE = 'Bearer realm="swarmkeep"';
const PROBLEMS = {
  unknown: "the request has no known token",
  revoked: "the token is revoked",
  restored: "the token ended when the registrar's folder was restored from a backup",
} as const;

/**
 * Browsers add one of two headers that a page cannot remove, except to a GET of the page's own origin without TLS. There
 * the page has reached loopback by DNS rebinding, and the Host header shows that.
 * @throws HttpError `browser-request`, `wrong-host`
 */
export function expectNoBrowser(headers: IncomingHttpHeaders, hasTls: boolean): void {
  if ((headers.origin ?? headers["sec-fetch-site"]) !== undefined) {
    throw new HttpError("the registrar's API does not answer browsers", {
      status: 403,
      kind: "refused",
      code: "browser-request",
      advice: "Call it from a backend, without the headers Origin and Sec-Fetch-Site.",
    });
  }
  if (hasTls || namesLoopback(headers.host)) return;
  throw new HttpError("without TLS, the registrar's API only answers requests addressed to a loopback name", {
    status: 421,
    kind: "usage",
    code: "wrong-host",
    advice: "Call it as http://127.0.0.1, or start it with --api-cert and --api-key.",
  });
}

export class Logins {
  readonly #folder: DataFolder;
  readonly #failures = new TokenBuckets({ burst: LIMITS.failedLogins, perSecond: LIMITS.failedLogins / 60 });

  constructor(folder: DataFolder) {
    this.#folder = folder;
  }

  /**
   * Returns the valid token of an Authorization header. Failures never lock out a valid token: many clients share an
   * address, and 256 bits cannot be guessed.
   * @throws HttpError `bad-token`, `too-many-requests`
   */
  async tokenOf(authorization: string | undefined, address: string | undefined): Promise<Token> {
    const [, text] = /^Bearer +(\S+)$/i.exec(authorization ?? "") ?? [];
    const token = text === undefined ? undefined : await findToken(this.#folder, text);
    if (token?.state === "valid") return token;
    expectToken(
      this.#failures.take(addressKey(address)),
      `without a valid token from this address: the limit is ${LIMITS.failedLogins} a minute`,
    );
    throw new HttpError(`the login failed: ${PROBLEMS[token?.state ?? "unknown"]}`, {
      status: 401,
      kind: "refused",
      code: "bad-token",
      advice: "Send the header `Authorization: Bearer TOKEN`, with a token from `swarmkeep fleet token create`.",
      challenge: text === undefined ? CHALLENGE : `${CHALLENGE}, error="invalid_token"`,
    });
  }
}

/**
 * Depends on the token alone, so that a refusal does not show whether a fleet exists.
 * @param fleet the value in the path; undefined for an operation on batches
 * @throws HttpError `not-permitted`
 */
export function expectRight({ name, fleets, operations }: Token, operation: Operation, fleet: unknown): void {
  const hasFleet = fleets === "all" || fleets.some((one) => one === fleet);
  if (hasFleet && operations.includes(operation)) return;
  const place = fleet === undefined ? "" : " in this fleet";
  throw notPermitted(name, `the operation ${operation}${place}`);
}

export function notPermitted(name: string, what: string): HttpError {
  return new HttpError(`the token ${name} does not permit ${what}`, {
    status: 403,
    kind: "refused",
    code: "not-permitted",
    advice: "Use a token with this right; `swarmkeep fleet token list` shows the rights.",
    challenge: `${CHALLENGE}, error="insufficient_scope"`,
  });
}
