/** Errors in the form that ACME clients read (RFC 7807; types of RFC 8555, section 6.7). */
import { Refusal } from "../../base/encoding/refusal.js";
import { retryAfterOf, statusOf } from "../../base/net/error-body.js";
import type { Answer } from "../../base/net/server.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { ALGORITHM_NAMES } from "./jws.js";

const TYPES: Readonly<Record<string, string>> = {
  "bad-nonce": "badNonce",
  "bad-jws": "malformed",
  "bad-algorithm": "badSignatureAlgorithm",
  "bad-contact": "invalidContact",
  "unsupported-contact": "unsupportedContact",
  "already-replaced": "alreadyReplaced",
  "bad-key": "badPublicKey",
  "account-unknown": "accountDoesNotExist",
  "binding-needed": "externalAccountRequired",
  "no-credential": "unauthorized",
  "credential-outdated": "unauthorized",
  "name-not-allowed": "rejectedIdentifier",
  "unsupported-identifier": "unsupportedIdentifier",
  "caa-forbids": "caa",
  "order-not-ready": "orderNotReady",
  "bad-csr": "badCSR",
  "bad-reason": "badRevocationReason",
  "already-revoked": "alreadyRevoked",
  "too-many-revocations": "rateLimited",
  "quota-exceeded": "rateLimited",
  "challenge-dns": "dns",
  "challenge-address": "connection",
  "challenge-unreachable": "connection",
  "challenge-failed": "incorrectResponse",
};
const BY_STATUS: Readonly<Record<number, string>> = { 401: "unauthorized", 403: "unauthorized", 429: "rateLimited" };

export interface Problem {
  readonly type: string;
  readonly title: string;
  readonly detail: string;
  readonly status: number;
  /** The supported signature algorithms, sent with badSignatureAlgorithm (RFC 8555, section 6.2). */
  readonly algorithms?: readonly string[];
}

export function problemOf(error: SwarmkeepError): Problem {
  const status = error instanceof Refusal && error.code === "malformed" ? 400 : statusOf(error);
  const other = status >= 500 ? "serverInternal" : (BY_STATUS[status] ?? "malformed");
  return {
    type: `urn:ietf:params:acme:error:${TYPES[error.code] ?? other}`,
    title: error.code,
    detail: `${error.message}. ${error.advice}`,
    status,
    ...(error.code === "bad-algorithm" && { algorithms: ALGORITHM_NAMES }),
  };
}

/** Answers with the problem instead of the port's usual form of errors. */
export function problemAnswer(error: SwarmkeepError): Answer {
  const problem = problemOf(error);
  const retryAfter = retryAfterOf(error);
  return {
    status: problem.status,
    type: "application/problem+json",
    body: Buffer.from(JSON.stringify(problem)),
    ...(retryAfter === undefined ? {} : { headers: { "retry-after": String(retryAfter) } }),
  };
}

export function tooFew(cause: unknown): SwarmkeepError {
  return new SwarmkeepError("too few validators have answered", {
    kind: "network",
    code: "too-few-validators",
    advice: "Repeat the request in a minute.",
    cause,
  });
}
