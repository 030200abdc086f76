/**
 * Secret sharing for ECDSA keys (docs/protocol/custody.md, section 15). Each ordinary dealing is extended with
 * commitments to one more polynomial, and with its shares. These are encrypted with pads derived from the dealing's
 * Diffie-Hellman values, so the value that a complaint reveals also opens the ECDSA share. A seat here is the number of
 * one share; a custodian may hold several.
 */
import { mulAddUnsafe } from "@noble/curves/abstract/curve.js";
import { hkdf } from "@noble/hashes/hkdf.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { chunks, concatBytes } from "../../base/crypto/bytes.js";
import {
  type Curve,
  POINT_BYTES,
  type Point,
  SCALAR_BYTES,
  scalarBytes,
  sumOfCommitments,
} from "../../base/crypto/ecdsa/curve.js";
import { wipe } from "../../base/crypto/ecdsa/engine.js";
import type { Secrets } from "../../base/crypto/ecdsa/secrets.js";
import type { G1Point } from "../../base/crypto/group.js";
import { lagrangeAtZero } from "../../base/crypto/lagrange.js";
import { packG1 } from "../../base/crypto/points.js";
import { type CeremonyContext, type CeremonyKind, encodeContext } from "../../base/crypto/transcript.js";
import { TAG } from "../../base/statements/tags.js";

export interface EcdsaDealing {
  /** One commitment per coefficient, starting with the constant term. */
  readonly commitments: readonly Point[];
  /** The encrypted shares, 32 bytes per seat. */
  readonly sealed: readonly Uint8Array[];
}

/** Identifies the sender and receiver of one encrypted share, and holds their shared secret. */
export interface Delivery {
  readonly context: CeremonyContext;
  readonly dealer: number;
  readonly receiver: number;
  /** Diffie-Hellman value of the dealing and the receiving key. */
  readonly shared: G1Point;
}

export function ecdsaDealingLength(shares: number, threshold: number): number {
  return threshold * POINT_BYTES + shares * SCALAR_BYTES;
}

/** Encrypts or decrypts a 32-byte share, by XOR with a pad derived from the Diffie-Hellman value. */
function padded({ context, dealer, receiver, shared }: Delivery, bytes: Uint8Array): Uint8Array {
  const secret = packG1(shared);
  const info = concatBytes(utf8ToBytes(TAG.custodyEcdsaShare), encodeContext(context, dealer, receiver));
  const pad = hkdf(sha256, secret, context.meshId, info, SCALAR_BYTES);
  const result = pad.map((byte, i) => byte ^ (bytes[i] as number));
  wipe(secret, pad);
  return result;
}

/**
 * Shares a secret on the ECDSA curve, and returns the commitments and encrypted shares.
 * @param constant the dealer's previous share or an imported key; random for a new key.
 * @param deliveries one for each seat
 */
export function makeEcdsaDealing(
  secrets: Secrets,
  threshold: number,
  constant: Uint8Array | undefined,
  deliveries: readonly Delivery[],
): Uint8Array {
  const drawn = secrets.draw(threshold);
  const polynomial = constant === undefined ? drawn : [constant, ...drawn.slice(1)];
  const commitments = polynomial.map((coefficient) => secrets.base(coefficient));
  const shares = deliveries.map(({ receiver }) => secrets.evaluate(polynomial, receiver));
  const sealed = deliveries.map((delivery, i) => padded(delivery, shares[i] as Uint8Array));
  wipe(...drawn, ...shares);
  return concatBytes(...commitments, ...sealed);
}

/**
 * Parses the commitments and encrypted shares of an ECDSA dealing.
 * @param bytes of `ecdsaDealingLength`.
 * @throws Refusal `malformed` if a commitment is not a point of the curve
 */
export function readEcdsaDealing(curve: Curve, threshold: number, bytes: Uint8Array): EcdsaDealing {
  const split = threshold * POINT_BYTES;
  return {
    commitments: curve.points(bytes.subarray(0, split), threshold, "dealing.commitments"),
    sealed: chunks(bytes.subarray(split), SCALAR_BYTES),
  };
}

/**
 * Decrypts the receiver's share and reduces it modulo the curve's order. Returns undefined if it does not match the
 * commitments.
 */
export function receiveEcdsaShare(secrets: Secrets, dealing: EcdsaDealing, delivery: Delivery): Uint8Array | undefined {
  const number = padded(delivery, dealing.sealed[delivery.receiver - 1] as Uint8Array);
  const share = secrets.field.reduce(number);
  wipe(number);
  if (secrets.matches(share, secrets.curve.commitmentAt(dealing.commitments, delivery.receiver))) return share;
  wipe(share);
  return undefined;
}

/**
 * Checks a share that a complaint has made public against the commitments. Not constant-time, unlike
 * `receiveEcdsaShare`.
 */
export function isRightEcdsaShare(curve: Curve, dealing: EcdsaDealing, delivery: Delivery): boolean {
  const share = curve.reduce(padded(delivery, dealing.sealed[delivery.receiver - 1] as Uint8Array));
  return curve.Point.BASE.multiplyUnsafe(share).equals(curve.commitmentAt(dealing.commitments, delivery.receiver));
}

/** Commitments of the key, encoded: the sum of the dealings for a new key, and otherwise their interpolation. */
export function combineEcdsaDealings(
  curve: Curve,
  kind: CeremonyKind,
  dealers: readonly number[],
  dealings: readonly EcdsaDealing[],
): Uint8Array {
  const all = dealings.map(({ commitments }) => commitments);
  if (kind === "generation") return curve.encode(...sumOfCommitments(all));
  const weights = lagrangeAtZero(dealers, curve.order);
  const column = (i: number): Point[] => all.map((points) => points[i] as Point);
  return curve.encode(...(all[0] ?? []).map((_, i) => mulAddUnsafe(curve.Point, column(i), weights)));
}

/** A seat's share of the key from its share of each dealing, weighted as in `combineEcdsaDealings`. */
export function combineEcdsaShares(
  secrets: Secrets,
  kind: CeremonyKind,
  dealers: readonly number[],
  shares: readonly Uint8Array[],
): Uint8Array {
  if (kind === "generation") return secrets.sum(shares);
  const weights = lagrangeAtZero(dealers, secrets.curve.order);
  const terms = shares.map((share, i) => secrets.field.multiply(share, scalarBytes(weights[i] as bigint)));
  const sum = secrets.sum(terms);
  wipe(...terms);
  return sum;
}
