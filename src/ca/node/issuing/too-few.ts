/** The error for a certificate that lacks a quorum. */
import { HttpError } from "../../../base/net/error-body.js";

export function tooFewToSign(cause: unknown): HttpError {
  return new HttpError("too few validators respond to sign a certificate", {
    status: 503,
    kind: "network",
    code: "too-few-validators",
    advice: "Send the same request again after the time in Retry-After.",
    retryAfter: 2,
    cause,
  });
}
