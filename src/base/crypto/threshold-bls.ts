/**
 * Threshold BLS: t partial signatures, each an ordinary BLS signature by a share of the group key, are interpolated to
 * the signature of the group key (Boldyreva 2003). The result is unique, whichever t members sign.
 */
import { type Bls, nobleBls } from "./bls.js";
import { CryptoError } from "./errors.js";
import { g1 } from "./group.js";
import { shortLagrangeAtZero } from "./lagrange.js";

/** A member's signature under its share. */
export interface PartialSignature {
  readonly seat: number;
  /** 96 bytes. */
  readonly signature: Uint8Array;
}

/** Public data of a shared key. */
export interface SharedBlsKey {
  /** 48 bytes. */
  readonly groupKey: Uint8Array;
  readonly t: number;
  /** V_j = share_j * G, 48 bytes, by seat. */
  readonly verificationKeys: ReadonlyMap<number, Uint8Array>;
}

/**
 * Interpolates partial signatures of at least t seats at zero. Does not verify them: see `assembleSignature`. Seats are
 * public, so the duration may depend on them.
 * @throws CryptoError `seats`, `length` or `point`
 */
export function combinePartials(
  partials: readonly PartialSignature[],
  bls: Pick<Bls, "weightedSum"> = nobleBls,
): Uint8Array {
  if (partials.length === 0) throw new CryptoError("seats", "no partial signatures were given");
  const { integers, factor } = shortLagrangeAtZero(
    partials.map(({ seat }) => seat),
    g1.order,
  );
  const sum = bls.weightedSum(
    partials.map(({ signature }, i) => ((integers[i] as bigint) < 0n ? negated(signature) : signature)),
    integers.map((integer) => (integer < 0n ? -integer : integer)),
  );
  return factor === 1n ? sum : bls.weightedSum([sum], [factor]);
}

/** Negates a compressed point by flipping its third bit, which selects the sign of y. */
function negated(point: Uint8Array): Uint8Array {
  return Uint8Array.from(point, (byte, i) => (i === 0 ? byte ^ 0x20 : byte));
}

/** Whether the partial signature is valid under its seat's verification key. */
export function verifyPartial(bls: Bls, key: SharedBlsKey, message: Uint8Array, partial: PartialSignature): boolean {
  const verificationKey = key.verificationKeys.get(partial.seat);
  return verificationKey !== undefined && bls.verify(verificationKey, message, partial.signature);
}

export interface AssembledSignature {
  /** The committee signature, verified. 96 bytes. */
  readonly signature: Uint8Array;
  /** Seats whose partial signature was found invalid. */
  readonly culprits: readonly number[];
}

/**
 * Combines the first t partial signatures and verifies the result once. Only if that fails, it verifies every partial
 * signature and excludes invalid ones.
 * @throws CryptoError `seats` with the culprits if fewer than t valid ones are left
 */
export function assembleSignature(
  bls: Bls,
  key: SharedBlsKey,
  message: Uint8Array,
  partials: readonly PartialSignature[],
): AssembledSignature {
  const bySeat = new Map(partials.map((partial) => [partial.seat, partial]));
  const first = [...bySeat.values()].slice(0, key.t);
  const optimistic = first.length === key.t ? combineVerified(bls, key, message, first) : undefined;
  if (optimistic !== undefined) return { signature: optimistic, culprits: [] };

  const good = partials.filter((partial) => verifyPartial(bls, key, message, partial));
  const goodSeats = new Set(good.map(({ seat }) => seat));
  const culprits = [...bySeat.keys()].filter((seat) => !goodSeats.has(seat));
  const chosen = [...new Map(good.map((partial) => [partial.seat, partial])).values()].slice(0, key.t);
  if (chosen.length < key.t) {
    const reason = `only ${chosen.length} of ${key.t} required partial signatures are valid: ask other members`;
    throw new CryptoError("seats", reason, culprits);
  }
  const signature = combinePartials(chosen, bls);
  // Fails only if group key and verification keys do not match.
  if (!bls.verify(key.groupKey, message, signature)) {
    throw new CryptoError("proof", "the verification keys do not match the group key: check the committee list");
  }
  return { signature, culprits };
}

/**
 * Combines partial signatures of t seats.
 * @returns undefined unless the result is the committee signature of `message`
 */
export function combineVerified(
  bls: Bls,
  key: SharedBlsKey,
  message: Uint8Array,
  partials: readonly PartialSignature[],
): Uint8Array | undefined {
  try {
    const signature = combinePartials(partials, bls);
    return bls.verify(key.groupKey, message, signature) ? signature : undefined;
  } catch (error) {
    // A partial signature is not a valid point.
    if (error instanceof CryptoError) return undefined;
    throw error;
  }
}
