/**
 * State of one member in a ceremony that must not be lost or changed. All of it is secret: encrypted at rest, and
 * written atomically and durably before the effects of the same step.
 */
import { bytesToHex, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import type { SharePair } from "../../../base/crypto/sealing.js";
import { isJsonObject } from "../../../base/statements/json.js";
import { CeremonyError } from "./errors.js";

/** Both combined shares and the outcome that they belong to. */
export interface HeldShares {
  readonly seat: number;
  /** 32 bytes, the outcome that this member acknowledges. */
  readonly outcomeHash: Uint8Array;
  readonly shares: SharePair;
}

export interface CeremonyState {
  readonly ceremony: bigint;
  /** The attempt to which the state belongs; 0 before the first. */
  readonly attempt: number;
  /** Secret of the one-time receiving key, 32 bytes. Erased when the ceremony or the attempt is over. */
  readonly receivingSecret?: Uint8Array;
  /** The dealing as posted, so that a repetition is identical. */
  readonly dealing?: Uint8Array;
  readonly held?: HeldShares;
}

export function newState(ceremony: bigint, attempt = 0): CeremonyState {
  return { ceremony, attempt };
}

/**
 * Erases the state's secrets in memory after `next` has replaced it on disk, except for those that `next` contains as
 * well.
 */
export function wipeState(state: CeremonyState, next?: CeremonyState): void {
  if (state.receivingSecret !== next?.receivingSecret) state.receivingSecret?.fill(0);
  if (state.held?.shares === next?.held?.shares) return;
  state.held?.shares.g1.fill(0);
  state.held?.shares.ed25519.fill(0);
}

const VERSION = 1;
/** Maximum length of a stored state: a dealing for 32 seats in hex, and a margin. */
const MAXIMUM_LENGTH = 16_384;

/** Encodes the state as JSON with hex strings. The caller must encrypt it. */
export function encodeState(state: CeremonyState): Uint8Array {
  const { receivingSecret, dealing, held } = state;
  return utf8ToBytes(
    JSON.stringify({
      version: VERSION,
      ceremony: state.ceremony.toString(),
      attempt: state.attempt,
      ...(receivingSecret && { receivingSecret: bytesToHex(receivingSecret) }),
      ...(dealing && { dealing: bytesToHex(dealing) }),
      ...(held && {
        held: {
          seat: held.seat,
          outcomeHash: bytesToHex(held.outcomeHash),
          g1: bytesToHex(held.shares.g1),
          ed25519: bytesToHex(held.shares.ed25519),
        },
      }),
    }),
  );
}

/** @throws CeremonyError `state`, without any of the content, which is secret */
export function decodeState(bytes: Uint8Array): CeremonyState {
  if (bytes.length > MAXIMUM_LENGTH) throw unreadable("it is too long");
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes));
  } catch {
    throw unreadable("it is not JSON");
  }
  const state = asRecord(value, ["version", "ceremony", "attempt", "receivingSecret", "dealing", "held"]);
  if (state["version"] !== VERSION) throw unreadable(`its version is not ${VERSION}`);
  const ceremony = state["ceremony"];
  if (typeof ceremony !== "string" || !/^(0|[1-9][0-9]{0,19})$/.test(ceremony))
    throw unreadable("ceremony is not a number");
  const held =
    state["held"] === undefined ? undefined : asRecord(state["held"], ["seat", "outcomeHash", "g1", "ed25519"]);
  return {
    ceremony: BigInt(ceremony),
    attempt: asInteger(state["attempt"], "attempt"),
    ...(state["receivingSecret"] !== undefined && { receivingSecret: asBytes(state["receivingSecret"], 32) }),
    ...(state["dealing"] !== undefined && { dealing: asBytes(state["dealing"]) }),
    ...(held && {
      held: {
        seat: asInteger(held["seat"], "seat"),
        outcomeHash: asBytes(held["outcomeHash"], 32),
        shares: { g1: asBytes(held["g1"], 32), ed25519: asBytes(held["ed25519"], 32) },
      },
    }),
  };
}

function unreadable(why: string): CeremonyError {
  return new CeremonyError(
    "state",
    `the stored state of the ceremony cannot be read: ${why}; restore it from a backup`,
  );
}

function asRecord(value: unknown, keys: readonly string[]): Record<string, unknown> {
  if (!isJsonObject(value)) throw unreadable("an object is missing");
  const unknown = Object.keys(value).find((key) => !keys.includes(key));
  if (unknown !== undefined) throw unreadable("it has an unknown member");
  return value as Record<string, unknown>;
}

function asInteger(value: unknown, what: string): number {
  if (!Number.isSafeInteger(value) || (value as number) < 0 || (value as number) > 0xffffffff) {
    throw unreadable(`${what} is not a number`);
  }
  return value as number;
}

function asBytes(value: unknown, length?: number): Uint8Array {
  if (typeof value !== "string" || value.length % 2 !== 0 || !/^[0-9a-f]*$/.test(value))
    throw unreadable("bytes are not in hexadecimal");
  const bytes = hexToBytes(value);
  if (length !== undefined && bytes.length !== length) throw unreadable(`a secret or hash is not ${length} bytes`);
  return bytes;
}
