/**
 * After an ECDSA signature fails, each signer gives an "account": a proof that its partial signature was correct, with
 * all data needed to verify it (docs/protocol/custody.md, section 15). An honest signer has checked every input of
 * that proof, so a client cannot trick it into signing a false account. A seat here is the number of one share; a
 * custodian may hold several.
 */
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { CURVES, POINT_BYTES, sumOfCommitments } from "../../base/crypto/ecdsa/curve.js";
import type { PublicEngine } from "../../base/crypto/ecdsa/engine.js";
import { SALT_BYTES } from "../../base/crypto/ecdsa/messages.js";
import { isProven } from "../../base/crypto/ecdsa/proof.js";
import { partClaim, roundOf } from "../../base/crypto/ecdsa/signing.js";
import { MAXIMUM_SUBJECT, type SharedKey } from "../../base/crypto/ecdsa/types.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";

export interface AccountStatement {
  /** Digest of the request that started the nonce generation. */
  readonly order: Uint8Array;
  readonly seats: readonly number[];
  /** The digest that was to be signed. */
  readonly digest: Uint8Array;
  readonly dealings: readonly { readonly salt: Uint8Array; readonly digest: Uint8Array }[];
  /** The sum of all signers' commitments to the polynomials that share the signing nonce. */
  readonly commitments: Uint8Array;
  /**
   * Each dealer's commitments to its polynomial for the blind, the random factor that hides the nonce while it is
   * inverted.
   */
  readonly blinds: readonly Uint8Array[];
  readonly masks: readonly Uint8Array[];
  readonly proof: Uint8Array;
}

const points = bytes(POINT_BYTES, MAXIMUM_COMMITTEE * POINT_BYTES);
const readStatement = tuple<AccountStatement>({
  order: bytes(32),
  seats: list(uint(MAXIMUM_COMMITTEE), 1, MAXIMUM_COMMITTEE),
  digest: bytes(32),
  dealings: list(tuple({ salt: bytes(SALT_BYTES), digest: bytes(32) }), 1, MAXIMUM_COMMITTEE),
  commitments: points,
  blinds: list(points, 1, MAXIMUM_COMMITTEE),
  masks: list(bytes(0, 2 * POINT_BYTES), 1, MAXIMUM_COMMITTEE),
  proof: bytes(5 * 32),
});

export function encodeAccountStatement(statement: AccountStatement): Uint8Array {
  const { order, seats, digest, dealings, commitments, blinds, masks, proof } = statement;
  const relayed = dealings.map((one) => [one.salt, one.digest]);
  return encodeCbor([order, [...seats], digest, relayed, commitments, [...blinds], [...masks], proof]);
}

/** Whether an encoded statement proves a seat's partial signature u | v correct. Returns false if it is malformed. */
export function provesPart(
  engine: PublicEngine,
  key: SharedKey,
  seat: number,
  encoded: Uint8Array,
  part: Uint8Array,
): boolean {
  const { curve: name, f } = key.term;
  const curve = CURVES[name];
  try {
    const value = decodeCbor(encoded, "account", { maximumLength: MAXIMUM_SUBJECT, maximumDepth: 3 });
    const { digest, masks, proof, ...statement } = readStatement(value, "account");
    const { seats } = statement;
    if (!seats.includes(seat) || !seats.every((one, i) => one > (seats[i - 1] ?? 0))) return false;
    const nonce = curve.points(statement.commitments, f + 1, "account.commitments");
    const round = roundOf(engine, { ...statement, key, h: curve.reduce(digest), nonce });
    const blinds = sumOfCommitments(statement.blinds.map((one) => curve.points(one, f + 1, "account.blinds")));
    const claim = partClaim(engine, round, { seat, part: curve.scalars(part, 2, "part"), masks, blinds });
    return isProven(engine, curve, claim, proof);
  } catch (error) {
    if (error instanceof Refusal) return false;
    throw error;
  }
}
