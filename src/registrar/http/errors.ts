/** FolderTurns any error into the API's answer: a status, and a text that shows nothing of the server. */
import type { FastifyError } from "fastify";

import { HttpError } from "../../base/net/error-body.js";
import { type ErrorFormat, typed } from "../../base/net/server-errors.js";
import type { SwarmkeepError } from "../../base/runtime/errors.js";
import { quotedText } from "../../base/statements/text.js";
import { refusalsIn } from "../../fleet/deliveries.js";
import { FINALITY_MINUTES } from "../line/completion.js";
import { WAIT_SECONDS } from "../folder-turns.js";
import { LIMITS } from "./limits.js";
import { badUrl } from "./request-text.js";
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
  400: "The request does not match its schema, or its text is not validly encoded",
  401: "The token is missing, unknown, revoked, or older than a restore",
  403: "The token lacks the operation or the fleet, or the request comes from a browser",
  404: "The fleet, batch or device does not exist",
  405: "The path does not have this method",
  408: "The request took too long to arrive",
  409: "The present state forbids the request",
  413: "The body is too large",
  415: "The body is not application/json, is compressed, or has an unknown charset",
  421: "Without TLS, the Host header does not name loopback",
  422: "A value cannot be used, or the idempotency key belongs to another request",
  429: "Too many failed logins, connections, operations, repetitions, keys, holds and releases, or rotations; repeat after Retry-After",
  431: "The URL and the header fields are too large",
  500: "The daemon has a fault; its log has the cause",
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
  // No repetition brings back a missing batch.
  if (kind === "usage" || kind === "refused" || code === "batch-missing") {
    const hide = (text: string): string => text.replaceAll(folder, "…");
    const status = STATUS_OF_CODE[code] ?? (kind === "usage" ? 422 : 409);
    return new HttpError(hide(error.message), { status, kind, code, advice: hide(error.advice) });
  }
  const needsRepair = kind === "environment" && code !== "folder-locked";
  const when = needsRepair ? " once the registrar's operator has removed the cause" : "";
  // These texts may name files, other fleets' batches, or the address of a ledger endpoint.
  return new HttpError(limitBehind(error) ?? "the registrar could not complete the request", {
    status: kind === "internal" ? 500 : 503,
    kind,
    code,
    advice: `Repeat it with the same idempotency key${when}. The daemon's log has the cause, under the answer's X-Request-Id.`,
  });
}

/** Names the limit that has ended an operation, without the error's own text. */
function limitBehind(error: SwarmkeepError): string | undefined {
  if (error.code === "folder-locked")
    return `the registrar's folder is busy, and an operation waits at most ${WAIT_SECONDS} s for its turn`;
  if (error.code === "batch-not-final")
    return `a batch is not final on the ledger yet, and an operation waits at most ${FINALITY_MINUTES} minutes for that`;
  if (refusalsIn(error).includes("too-many-requests"))
    return "the registrar has reached the validators' limit on the rate of its uploads";
  return undefined;
}

/** Explains why Fastify or Node has refused a request. Values are not quoted, since they may be misplaced secrets. */
export function requestError(raised: unknown): SwarmkeepError | undefined {
  const { validation: [wrong] = [], validationContext: part, code = "" } = Object(raised) as Partial<FastifyError>;
  if (wrong !== undefined) {
    const { additionalProperty: extra, allowedValues: allowed } = wrong.params;
    const detail = typeof extra === "string" ? `: ${quotedText(extra.slice(0, 40))}` : "";
    const choices = Array.isArray(allowed) ? `: ${allowed.join(", ")}` : "";
    return invalid(`${part}${wrong.instancePath.slice(0, 100)} ${wrong.message}${detail}${choices}`);
  }
  switch (code) {
    case "FST_ERR_CTP_EMPTY_JSON_BODY":
    case "FST_ERR_CTP_INVALID_JSON_BODY":
      return invalid("the body is not valid JSON");
    case "FST_ERR_CTP_INVALID_MEDIA_TYPE":
    case "ERR_INVALID_MIME_SYNTAX":
      return wrongMediaType();
    case "FST_ERR_BAD_URL":
    case "HPE_INVALID_URL":
      return badUrl();
    case "FST_ERR_CTP_BODY_TOO_LARGE":
      return bodyTooLarge();
    case "HPE_HEADER_OVERFLOW":
      return headerTooLarge();
    case "ERR_HTTP_REQUEST_TIMEOUT":
      return arrivedLate();
    default:
      return undefined;
  }
}

function bodyTooLarge(): HttpError {
  return new HttpError(`the body exceeds the limit of ${LIMITS.bodyBytes} bytes`, {
    status: 413,
    kind: "usage",
    code: "body-too-large",
    advice: "Divide the devices among several requests.",
  });
}

/** Node counts the URL as part of the header, so there is no 414. */
function headerTooLarge(): HttpError {
  return new HttpError(`the URL and the header fields together exceed the limit of ${LIMITS.headerBytes} bytes`, {
    status: 431,
    kind: "usage",
    code: "header-too-large",
    advice: "Send a shorter URL, or fewer and shorter fields.",
  });
}

export function arrivedLate(): HttpError {
  const [header, whole] = [LIMITS.headerMilliseconds / 1_000, LIMITS.requestMilliseconds / 1_000];
  return new HttpError(
    `the request did not arrive within the limit of ${header} s for its header and ${whole} s in all`,
    {
      status: 408,
      kind: "usage",
      code: "timeout",
      advice: "Check the connection and the Content-Length, and try again.",
    },
  );
}

function wrongMediaType(): HttpError {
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
