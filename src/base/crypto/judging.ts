/**
 * Verifies a dealing as a receiver: returns its two shares, or the kind of defect. Each defect has a proof that the
 * contract can check (`opening.ts`; a malformed commitment is its own proof).
 */
import { CryptoError } from "./errors.js";
import type { Dealing } from "./dealing.js";
import {
  commit,
  decodeScalar,
  ed,
  g1,
  type EdPoint,
  type G1Point,
  type Group,
  type GroupName,
  type GroupPoint,
} from "./group.js";
import { evaluateCommitments } from "./lagrange.js";
import { unsealShares, wipe, type SharePair } from "./sealing.js";
import type { CeremonyContext } from "./transcript.js";

/** A dealing's decoded commitments. The Ed25519 points may have a small-order component. */
export interface Commitments {
  readonly g1: readonly G1Point[];
  readonly ed25519: readonly EdPoint[];
}

/** A commitment that is not a point, which anybody can report to the ledger. */
export interface MalformedCommitment {
  readonly kind: GroupName;
  /** Its position among the dealing's commitments of that kind, from 0. */
  readonly index: number;
}

function decodeAll<P extends GroupPoint<P>>(
  group: Group<P>,
  encoded: readonly Uint8Array[],
): P[] | MalformedCommitment {
  const points: P[] = [];
  for (const [index, bytes] of encoded.entries()) {
    try {
      points.push(group.decode(bytes));
    } catch (error) {
      if (error instanceof CryptoError) return { kind: group.name, index };
      throw error;
    }
  }
  return points;
}

type Committing = Pick<Dealing, "g1Commitments" | "edCommitments">;

/** Cached, because decoding is most of the work on a dealing, and the keys are derived from it later. */
const decoded = new WeakMap<Committing, Commitments | MalformedCommitment>();

/**
 * Returns the commitments of a dealing, or the first one that cannot be decoded. A dealing must not be changed after
 * decoding.
 */
export function decodeCommitments(dealing: Committing): Commitments | MalformedCommitment {
  const known = decoded.get(dealing);
  if (known !== undefined) return known;
  const commitments = decodeAnew(dealing);
  decoded.set(dealing, commitments);
  return commitments;
}

function decodeAnew(dealing: Committing): Commitments | MalformedCommitment {
  const g1Points = decodeAll(g1, dealing.g1Commitments);
  if ("kind" in g1Points) return g1Points;
  const edPoints = decodeAll(ed, dealing.edCommitments);
  if ("kind" in edPoints) return edPoints;
  return { g1: g1Points, ed25519: edPoints };
}

/**
 * Whether `share` (32 bytes) is f(seat) for the committed f. Components of small order are ignored, as on the ledger:
 * they are removed from the keys (`outcome.ts`), so they have no effect.
 */
export function isShareOf<P extends GroupPoint<P>>(
  group: Group<P>,
  committed: readonly P[],
  seat: number,
  share: Uint8Array,
): boolean {
  let scalar: bigint;
  try {
    scalar = decodeScalar(group, share);
  } catch {
    return false;
  }
  const [own, owed] = [commit(group, scalar), evaluateCommitments(group, committed, seat)];
  return own.equals(owed) || own.equals(group.multiplyPublic(owed, 1n));
}

export type Judgement =
  | { readonly verdict: "good"; readonly shares: SharePair }
  | { readonly verdict: "bad-share"; readonly kind: GroupName; readonly shared: G1Point }
  | ({ readonly verdict: "malformed" } & MalformedCommitment);

/** Verifies the dealing of `dealer` as receiver `seat` with the one-time secret `secret`. */
export function judgeDealing(
  context: CeremonyContext,
  dealer: number,
  dealing: Dealing,
  seat: number,
  secret: bigint,
): Judgement {
  const sealed = dealing.sealedShares[seat - 1];
  if (sealed === undefined) throw new CryptoError("seats", `the dealing has no share for seat ${seat}`);
  const committed = decodeCommitments(dealing);
  if ("kind" in committed) return { verdict: "malformed", ...committed };

  const shared = dealing.ephemeralKey.multiply(secret);
  const shares = unsealShares(context, dealer, seat, shared, sealed);
  if (isShareOf(g1, committed.g1, seat, shares.g1)) {
    if (isShareOf(ed, committed.ed25519, seat, shares.ed25519)) return { verdict: "good", shares };
    wipe(shares);
    return { verdict: "bad-share", kind: "ed25519", shared };
  }
  wipe(shares);
  return { verdict: "bad-share", kind: "g1", shared };
}
