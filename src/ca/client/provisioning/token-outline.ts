/** Checks a join token and reads its first fields, at a fraction of the cost of decoding it. A file may have a million. */
import { hash } from "node:crypto";

import { leadingScalars } from "../../../base/encoding/cbor.js";
import { CHECK_DIGITS, PREFIX, TOKEN_LIMITS, fromTokenText, toTokenText } from "./join-token.js";

/** Characters that contain the first fields, unless the serial number is long. */
const HEAD = 160;

export interface TokenOutline {
  readonly serialNumber: string;
  /** Seconds since 1970. */
  readonly issued: number;
  readonly index: number;
  readonly fleetId: number;
}

/** Returns undefined unless the whole text is a token with a correct checksum. Does not verify the other fields. */
export function outlineOfToken(token: string): TokenOutline | undefined {
  if (!token.startsWith(PREFIX) || token.length > TOKEN_LIMITS.characters) return undefined;
  const body = token.slice(0, -CHECK_DIGITS);
  if (!hash("sha256", body).startsWith(token.slice(-CHECK_DIGITS))) return undefined;
  return outlineOf(body.slice(PREFIX.length, HEAD)) ?? outlineOf(body.slice(PREFIX.length));
}

function outlineOf(text: string): TokenOutline | undefined {
  // A code is null, or two values.
  const values = leadingScalars(fromTokenText(text), 6) ?? [];
  const [serialNumber, issued, code] = values;
  const [index, fleetId] = values.slice(code === null ? 3 : 4);
  if (typeof serialNumber !== "string" || typeof issued !== "number") return undefined;
  return typeof index === "number" && typeof fleetId === "number"
    ? { serialNumber, issued, index, fleetId }
    : undefined;
}

/** Returns a test for a mesh's tokens. It searches for the three forms that the mesh's ID can take in base64. */
export function ofMesh(meshId: Uint8Array): (token: string) => boolean {
  const forms = [0, 1, 2].map((from) => toTokenText(meshId.subarray(from, from + 30)));
  return (token) => forms.some((form) => token.includes(form));
}
