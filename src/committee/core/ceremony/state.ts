/**
 * State of one member in a ceremony that must not be lost or changed. All of it is secret: encrypted at rest, and
 * written atomically and durably before the effects of the same step.
 */
import { bytesToHex, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import type { SharePair } from "../../../base/crypto/sealing.js";
import * as v from "../../../base/encoding/schema.js";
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

const UINT32 = v.pipe(
  v.count,
  v.check((number) => number <= 0xffff_ffff, "a number of 32 bits"),
);
const BYTES = v.pipe(
  v.text("bytes in hexadecimal", /^([0-9a-f]{2})*$/),
  v.transform((text): Uint8Array => hexToBytes(text)),
);
const WORD = v.pipe(
  BYTES,
  v.check(({ length }) => length === 32, "32 bytes"),
);
const HELD = v.pipe(
  v.strictObject({ seat: UINT32, outcomeHash: WORD, g1: WORD, ed25519: WORD }),
  v.transform(({ seat, outcomeHash, ...shares }) => ({ seat, outcomeHash, shares })),
);
const STATE = v.strictObject({
  version: v.literal(VERSION),
  ceremony: v.text("a number in decimal text", /^(0|[1-9][0-9]{0,19})$/),
  attempt: UINT32,
  receivingSecret: v.exactOptional(WORD),
  dealing: v.exactOptional(BYTES),
  held: v.exactOptional(HELD),
});

/**
 * Decodes the result of `encodeState`.
 * @throws CeremonyError `state`, without any of the content, which is secret
 */
export function decodeState(bytes: Uint8Array): CeremonyState {
  if (bytes.length > MAXIMUM_LENGTH) throw unreadable("it is too long");
  const { version: _version, ceremony, ...state } = v.readJson(STATE, bytes, unreadable);
  return { ceremony: BigInt(ceremony), ...state };
}

function unreadable(why: string): CeremonyError {
  return new CeremonyError(
    "state",
    `the stored state of the ceremony cannot be read: ${why}; restore it from a backup`,
  );
}
