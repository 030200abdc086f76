/** Turns any error into the API's answer: a status, and a text that shows nothing of the server. */
import type { FastifyError } from "fastify";

import { HttpError } from "../../base/net/error-body.js";
import { type ErrorFormat, typed } from "../../base/net/server-errors.js";
import type { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import * as s from "./schema.js";

export const ERROR = s.named(
  "Failure",
  s.object({
    error: s.object({
      code: s.string("Stable name of the error, as in docs/reference/errors.md"),
      message: s.string("What went wrong"),
      advice: s.string("The next step"),
    }),
  }),
);

export const STATUS_MEANINGS = {
  400: "The request does not match its schema",
  401: "The token is missing, unknown, revoked, or older than a restore",
  403: "The token lacks the operation or the fleet, or the request comes from a browser",
  404: "The fleet, batch or device does not exist",
  409: "The present state forbids the request",
  413: "The body is too large",
  415: "The body is not application/json",
  422: "A value cannot be used, or the idempotency key belongs to another request",
  429: "Too many failed logins, open requests, or holds and releases; repeat after Retry-After",
  503: "The ledger, the validators or the registrar's folder are unavailable; repeat with the same idempotency key",
} as const;

/** Codes whose status does not follow from their kind. */
const STATUS_OF_CODE: Readonly<Record<string, number>> = {
  "no-such-device": 404,
  "no-batch": 404,
  "unknown-fleet": 404,
  "no-such-fleet": 404,
  "batch-exists": 409,
  "base-moved": 409,
  "batch-waiting": 409,
  "too-many-idempotency-keys": 429,
};

export const JSON_ERRORS: ErrorFormat = {
  type: "application/json",
  encode: ({ code, message, advice }) => Buffer.from(JSON.stringify({ error: { code, message, advice } })),
};

/** @param folder the path of the registrar's folder, which is removed from texts */
export function answerTo(raised: unknown, folder: string): HttpError {
  const error = typed(raised, requestError);
  if (error instanceof HttpError && error.name !== "RemoteError") return error;
  const { kind, code } = error;
  if (kind === "usage" || kind === "refused") {
    const hide = (text: string): string => text.replaceAll(folder, "…");
    const status = STATUS_OF_CODE[code] ?? (kind === "usage" ? 422 : 409);
    return new HttpError(hide(error.message), { status, kind, code, advice: hide(error.advice) });
  }
  // These texts may name files, other fleets' batches, or the address of a ledger endpoint.
  return new HttpError("the registrar could not complete the request", {
    status: kind === "internal" ? 500 : 503,
    kind,
    code,
    advice: "Repeat it with the same idempotency key. The daemon's log has the cause, under the answer's X-Request-Id.",
  });
}

/** Explains why Fastify has refused a request. Values are not quoted, since they may be misplaced secrets. */
function requestError(raised: unknown): SwarmkeepError | undefined {
  const { validation: [wrong] = [], validationContext: part, code = "" } = Object(raised) as Partial<FastifyError>;
  if (wrong !== undefined) {
    const { additionalProperty: extra, allowedValues: allowed } = wrong.params;
    const detail = typeof extra === "string" ? `: ${quotedText(extra.slice(0, 40))}` : "";
    const choices = Array.isArray(allowed) ? `: ${allowed.join(", ")}` : "";
    return invalid(`${part}${wrong.instancePath.slice(0, 100)} ${wrong.message}${detail}${choices}`);
  }
  if (/^FST_ERR_CTP_(EMPTY|INVALID)_JSON_BODY$/.test(code)) return invalid("the body is not valid JSON");
  if (code !== "FST_ERR_CTP_INVALID_MEDIA_TYPE") return undefined;
  return new HttpError("the body does not have the media type application/json", {
    status: 415,
    kind: "usage",
    code: "wrong-media-type",
    advice: "Send it with the header content-type: application/json.",
  });
}

function invalid(problem: string): HttpError {
  return new HttpError(`the request does not match its schema: ${problem}`, {
    status: 400,
    kind: "usage",
    code: "invalid-request",
    advice: "Compare it with /v1/openapi.json.",
  });
}

/** @param allowed the methods that the path has */
export function noRoute(allowed: readonly string[]): HttpError {
  if (allowed.length === 0) {
    return new HttpError("the API does not have this path", {
      status: 404,
      kind: "usage",
      code: "not-found",
      advice: "/v1/openapi.json lists the paths.",
    });
  }
  const allow = allowed.join(", ");
  return new HttpError("the path does not have this method", {
    status: 405,
    kind: "usage",
    code: "method-not-allowed",
    advice: `Use ${allow}.`,
    allow,
  });
}

export function stopped(): HttpError {
  return new HttpError("the registrar's daemon is stopping", {
    status: 503,
    kind: "network",
    code: "daemon-stopping",
    advice: "Repeat the request when the daemon has started again.",
  });
}
