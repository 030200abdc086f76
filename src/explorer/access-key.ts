/**
 * The key to a registrar's or a customer's private data. Every user of the machine can reach a port on loopback, so a
 * request also needs the key that the explorer printed. Pages send it as a header: a cookie would go to all other ports
 * of the host too.
 */
import { randomBytes } from "node:crypto";

import { equalBytes } from "../base/crypto/bytes.js";

export function newAccessKey(): string {
  return randomBytes(24).toString("base64url");
}

/**
 * Whether a request has the access key as its bearer token.
 * @param authorization the request's header
 */
export function hasAccessKey(key: string, authorization = ""): boolean {
  return equalBytes(Buffer.from(authorization), Buffer.from(`Bearer ${key}`));
}
