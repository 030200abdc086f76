/**
 * Splits a key into pieces (docs/protocol/shards.md, section 2). Segments: the key stream is divided into n pieces
 * of 32 bytes, and HKDF over all of them gives the seed. Shamir: 32 bytes of the stream are split over GF(2^8) into n
 * shares, of which t rebuild it (`shamir-secret-sharing`, audited). Shamir's scheme does not detect a wrong share; the
 * caller verifies each one against the map first.
 */
import { randomBytes } from "node:crypto";

import { combine, split } from "shamir-secret-sharing";

import { TAG } from "../../base/statements/tags.js";
import { hkdf, u64, wipe } from "../../base/runtime/kdf.js";
import { KEY_LENGTH, type ShardContext } from "./derivation.js";
import { ShardError } from "../core/errors.js";

/** Schemes by their number in the map. */
export const SCHEME = { segments: 1, shamir: 2 } as const;
export type Scheme = (typeof SCHEME)[keyof typeof SCHEME];

export const MAXIMUM_SHARDS = 32;

export interface Sharing {
  readonly scheme: Scheme;
  /** Number of pieces that rebuild the seed. */
  readonly threshold: number;
  readonly shards: number;
}

/**
 * Checks that the threshold and the number of shards are valid for the sharing scheme.
 * @throws ShardError `bad-scheme`
 * @example
 * ```ts
 * checkSharing({ scheme: SCHEME.shamir, threshold: 4, shards: 3 }); // throws "bad-scheme"
 * ```
 */
export function checkSharing({ scheme, threshold, shards }: Sharing): void {
  const whole = Number.isInteger(threshold) && Number.isInteger(shards) && shards >= 1 && shards <= MAXIMUM_SHARDS;
  const fits = scheme === SCHEME.segments ? threshold === shards : threshold >= 2 && threshold <= shards;
  if (whole && fits && (scheme === SCHEME.segments || scheme === SCHEME.shamir)) return;
  const name =
    scheme === SCHEME.segments ? "segments" : scheme === SCHEME.shamir ? "Shamir shares" : `scheme ${scheme}`;
  throw new ShardError("bad-scheme", `a key cannot be split into ${shards} ${name} with threshold ${threshold}`, {
    scheme,
    threshold,
    shards,
  });
}

/**
 * Length of the key stream for a sharing.
 * @example
 * ```ts
 * streamLength({ scheme: SCHEME.segments, threshold: 3, shards: 3 }); // => 96
 * ```
 */
export function streamLength({ scheme, shards }: Sharing): number {
  return scheme === SCHEME.segments ? KEY_LENGTH * shards : KEY_LENGTH;
}

/**
 * Bytes of one piece.
 * @example
 * ```ts
 * pieceLength({ scheme: SCHEME.shamir }); // => 33
 * ```
 */
export function pieceLength({ scheme }: Pick<Sharing, "scheme">): number {
  return scheme === SCHEME.segments ? KEY_LENGTH : KEY_LENGTH + 1;
}

/**
 * Splits a key stream of `streamLength` bytes into pieces, by index. The caller erases them.
 * @example
 * ```ts
 * const sharing = { scheme: SCHEME.shamir, threshold: 2, shards: 3 };
 * (await splitStream(new Uint8Array(32).fill(7), sharing)).length; // => 3
 * ```
 */
export async function splitStream(stream: Uint8Array, sharing: Sharing): Promise<Uint8Array[]> {
  checkSharing(sharing);
  if (sharing.scheme === SCHEME.segments) {
    return Array.from({ length: sharing.shards }, (_, i) => stream.slice(KEY_LENGTH * i, KEY_LENGTH * (i + 1)));
  }
  // The library requires a plain Uint8Array, not a Buffer.
  const secret = Uint8Array.from(stream);
  try {
    return sharing.threshold <= MAXIMUM_INTERPOLATED
      ? await interpolated(secret, sharing)
      : await split(secret, sharing.shards, sharing.threshold);
  } finally {
    wipe(secret);
  }
}

/** Largest threshold for which `interpolated` is faster than `split`, which draws random numbers for each byte. */
const MAXIMUM_INTERPOLATED = 6;

/**
 * Makes Shamir shares by choosing the first t - 1 at random and interpolating the rest. With the secret at 0, that is
 * equivalent to choosing a random polynomial. `combine` evaluates only at 0, so the value at x is obtained by adding x
 * to all coordinates.
 */
async function interpolated(secret: Uint8Array, { threshold, shards }: Sharing): Promise<Uint8Array[]> {
  const drawn = randomBytes(KEY_LENGTH * (threshold - 1));
  const pieces = Array.from({ length: threshold - 1 }, (_, i) =>
    pointAt(i + 1, drawn.subarray(KEY_LENGTH * i, KEY_LENGTH * (i + 1))),
  );
  const known = [pointAt(0, secret), ...pieces];
  for (let x = threshold; x <= shards; x++) {
    const moved = known.map((point) => pointAt((point[KEY_LENGTH] as number) ^ x, point.subarray(0, KEY_LENGTH)));
    const value = await combine(moved);
    pieces.push(pointAt(x, value));
    wipe(value, ...moved);
  }
  wipe(drawn, known[0]);
  return pieces;
}

/**
 * Encodes a Shamir share as the library expects: one polynomial value for each byte of the secret, then the x
 * coordinate.
 */
function pointAt(x: number, values: Uint8Array): Uint8Array {
  const point = new Uint8Array(KEY_LENGTH + 1);
  point.set(values);
  point[KEY_LENGTH] = x;
  return point;
}

/**
 * Computes the seed of the device's keys from verified pieces, by index. The caller erases it.
 * @throws ShardError `too-few-shards`
 * @example
 * ```ts
 * const sharing = { scheme: SCHEME.shamir, threshold: 2, shards: 3 };
 * const [first, second, third] = await splitStream(new Uint8Array(32).fill(7), sharing);
 * const rebuilt = await joinPieces(new Map([[0, first], [2, third]]), sharing, context);
 * await joinPieces(new Map([[1, second], [2, third]]), sharing, context); // => rebuilt
 * ```
 */
export async function joinPieces(
  pieces: ReadonlyMap<number, Uint8Array>,
  sharing: Sharing,
  { meshId, device, version }: ShardContext,
): Promise<Uint8Array> {
  checkSharing(sharing);
  const indexes = [...pieces.keys()].sort((a, b) => a - b);
  if (indexes.length < sharing.threshold) {
    throw new ShardError("too-few-shards", `only ${indexes.length} of ${sharing.threshold} required shards are valid`, {
      good: indexes,
      needed: sharing.threshold,
    });
  }
  const taken = indexes.slice(0, sharing.threshold).map((index) => Uint8Array.from(pieces.get(index) as Uint8Array));
  let material: Uint8Array | undefined;
  try {
    material = sharing.scheme === SCHEME.segments ? Buffer.concat(taken) : await combine(taken);
    const info = Buffer.concat([Buffer.from(TAG.shardSeed), meshId, u64(device), u64(version)]);
    return hkdf(material, undefined, info, KEY_LENGTH);
  } finally {
    wipe(material, ...taken);
  }
}
