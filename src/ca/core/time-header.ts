/**
 * The signed time that a validator adds to a revocation proof (docs/protocol/agent.md, section 6). It has no nonce, so one
 * signature serves all devices for a second. It can therefore confirm a clock, but must never set one.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { encodeCbor } from "../../base/encoding/cbor.js";
import { readHex } from "../../base/encoding/hex.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../base/encoding/signatures.js";
import { TIME_NONCE_LENGTH, type TimeRequest, timeToSign, verifySignedTime } from "./signed-time.js";

export const TIME_HEADER = "swarmkeep-time";
/** The header's value at a validator that is not in office, or may not sign. */
export const NO_TIME = "none";

const NO_NONCE = new Uint8Array(TIME_NONCE_LENGTH);

/** @param time seconds since 1970 */
export function encodeTimeHeader(
  externalAad: Uint8Array,
  time: number,
  sign: (message: Uint8Array) => Uint8Array,
): string {
  return bytesToHex(encodeCbor([time, sign(timeToSign(externalAad, NO_NONCE, time))]));
}

/** Returns the member's time at the answer's arrival in milliseconds, or undefined if the header is not valid. */
export function verifyTimeHeader(
  value: unknown,
  request: Omit<TimeRequest, "nonce">,
  bls: SwarmSignatures,
): number | undefined {
  const encoded = readHex(value);
  try {
    return encoded && verifySignedTime(encoded, { ...request, nonce: NO_NONCE }, bls);
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}
