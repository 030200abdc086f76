/**
 * FROST(Ed25519, SHA-512) (RFC 9591): t members create an ordinary Ed25519 signature (RFC 8032) in two rounds.
 *
 * Two signatures with one nonce reveal the share. A nonce is therefore an object that signs at most once, even if
 * signing fails, and is then erased. It has no encoding, so it cannot be stored on disk or restored.
 */
import { bytesToNumberLE, concatBytes, equalBytes, expectLength, toBytes, type Randomness } from "./bytes.js";
import { edwards } from "./edwards.js";
import { CryptoError } from "./errors.js";
import { decodeScalar, ed, modulo } from "./group.js";
import { expectSeats, lagrangeAtZero } from "./lagrange.js";

/** Domain separation of RFC 9591, section 6.1. H2 has none, since its challenge must be that of RFC 8032. */
const CONTEXT = "FROST-ED25519-SHA512-v1";
const [RHO, NONCE, MESSAGE, COMMITMENTS] = ["rho", "nonce", "msg", "com"].map((name) =>
  new TextEncoder().encode(`${CONTEXT}${name}`),
) as [Uint8Array, Uint8Array, Uint8Array, Uint8Array];

/** The encoded neutral element, whose y is 1. */
const IDENTITY = littleEndian(1n);

/** A member's round-one message: the commitments to its two nonces, 32 bytes each. */
export interface NonceCommitment {
  readonly seat: number;
  readonly hiding: Uint8Array;
  readonly binding: Uint8Array;
}

/** Public data of a shared key. */
export interface SharedEdKey {
  /** 32 bytes. */
  readonly groupKey: Uint8Array;
  readonly t: number;
  readonly n: number;
  /** V_j = share_j * B, 32 bytes, by seat. */
  readonly verificationKeys: ReadonlyMap<number, Uint8Array>;
}

/** A message, and the commitments of the members that sign it, in any order. */
export interface SigningSession {
  readonly message: Uint8Array;
  readonly commitments: readonly NonceCommitment[];
}

/**
 * Encodes a scalar little-endian, as RFC 9591 requires. Key shares need this conversion, because Swarmkeep stores them
 * big-endian, like its BLS shares.
 */
function littleEndian(scalar: bigint): Uint8Array {
  return toBytes(scalar, 32).reverse();
}

function hashToScalar(...parts: readonly Uint8Array[]): bigint {
  return modulo(bytesToNumberLE(edwards().hash(...parts)), ed.order);
}

/** Values shared by all signature shares of a session: R, and for each seat its binding factor and c * lambda. */
interface Prepared {
  readonly nonceSum: Uint8Array;
  readonly factors: ReadonlyMap<number, { readonly binding: bigint; readonly share: bigint }>;
}

/**
 * Computes the binding factors, the group commitment and the challenge (RFC 9591, sections 4.3 to 4.6).
 * @param own the caller's seat, and a function that returns its combined nonce for a binding factor. Using the nonce is
 *   ten times faster than multiplying the commitment
 * @param isVerified whether the caller verifies the final signature. Invalid commitments make it invalid, so they then
 *   need checking only after a failure
 * @throws CryptoError as `checkSession` does
 */
function prepare(
  key: SharedEdKey,
  session: SigningSession,
  own?: { readonly seat: number; nonce(binding: bigint): bigint },
  isVerified = false,
): Prepared {
  checkSeats(key, session);
  const { hash, combine, isValid, multiplyBase } = edwards();
  const commitments = session.commitments.toSorted((a, b) => a.seat - b.seat);
  const seats = commitments.map(({ seat }) => seat);
  const encoded = commitments.map(({ seat, hiding, binding }) =>
    concatBytes(littleEndian(BigInt(seat)), hiding, binding),
  );
  const prefix = concatBytes(RHO, key.groupKey, hash(MESSAGE, session.message), hash(COMMITMENTS, ...encoded));
  const bindings = new Map(seats.map((seat) => [seat, hashToScalar(prefix, littleEndian(BigInt(seat)))]));
  const bindingOf = (seat: number): bigint => bindings.get(seat) as bigint;

  const others = commitments.filter(({ seat }) => seat !== own?.seat);
  const points = others.map(({ hiding }) => hiding);
  let nonceSum: Uint8Array;
  try {
    if (!isVerified && !points.every(isValid))
      throw new Error("a hiding commitment is not in the prime-order subgroup");
    if (own !== undefined) points.push(multiplyBase(own.nonce(bindingOf(own.seat))));
    nonceSum = combine(
      points,
      others.map(({ binding }) => binding),
      others.map(({ seat }) => bindingOf(seat)),
    );
  } catch (cause) {
    checkSession(key, session);
    throw new CryptoError("proof", `the commitments cannot be added: ${(cause as Error).message}`, [], cause);
  }
  const challenge = hashToScalar(nonceSum, key.groupKey, session.message);
  const lambdas = lagrangeAtZero(seats, ed.order);
  const factors = seats.map((seat, i) => {
    const share = (challenge * (lambdas[i] as bigint)) % ed.order;
    return [seat, { binding: bindingOf(seat), share }] as const;
  });
  return { nonceSum, factors: new Map(factors) };
}

/**
 * Checks that there are commitments of t to n distinct seats of the committee, with the right length. @throws
 * CryptoError `seats` or `length`
 */
function checkSeats(key: SharedEdKey, session: SigningSession): void {
  const seats = session.commitments.map(({ seat }) => seat);
  expectSeats(seats);
  if (seats.length < key.t || seats.length > key.n) {
    throw new CryptoError("seats", `${seats.length} members cannot sign: ${key.t} to ${key.n} are required`);
  }
  for (const commitment of session.commitments) checkForm(key, commitment);
}

function checkForm(key: SharedEdKey, { seat, hiding, binding }: NonceCommitment): void {
  if (!key.verificationKeys.has(seat)) throw new CryptoError("seats", `seat ${seat} has no share of this key`, [seat]);
  expectLength(hiding, 32, `the hiding commitment of seat ${seat}`);
  expectLength(binding, 32, `the binding commitment of seat ${seat}`);
}

/**
 * Checks that a member's commitment belongs to a seat of the committee and consists of two points of the subgroup other
 * than the identity.
 * @throws CryptoError `seats`, `length` or `point` with the culprit
 */
export function checkCommitment(key: SharedEdKey, commitment: NonceCommitment): void {
  checkForm(key, commitment);
  const { seat, hiding, binding } = commitment;
  if ([hiding, binding].every(edwards().isValid)) return;
  throw new CryptoError("point", `a nonce commitment of seat ${seat} is not in the prime-order subgroup`, [seat]);
}

/**
 * Checks that the session has commitments of t to n distinct seats, each valid for `checkCommitment`. Signing and
 * verifying refuse invalid sessions too; this function also identifies the culprit.
 * @throws CryptoError `seats`, `length` or `point` with the culprit
 */
export function checkSession(key: SharedEdKey, session: SigningSession): void {
  checkSeats(key, session);
  for (const commitment of session.commitments) checkCommitment(key, commitment);
}

/** Nonces of one member for one signature. Must stay in memory. */
export class FrostNonces {
  readonly commitment: NonceCommitment;
  /** 32 bytes each, big-endian. */
  readonly #hiding: Uint8Array;
  readonly #binding: Uint8Array;
  #used = false;

  private constructor(seat: number, hiding: Uint8Array, binding: Uint8Array) {
    this.#hiding = hiding;
    this.#binding = binding;
    const [first, second] = [hiding, binding].map((nonce) => edwards().multiplyBase(decodeScalar(ed, nonce)));
    this.commitment = { seat, hiding: first as Uint8Array, binding: second as Uint8Array };
  }

  /** First round. The nonces also depend on the share, so that a broken random source alone does not reveal them. */
  static draw(seat: number, share: Uint8Array, random: Randomness): FrostNonces {
    const secret = littleEndian(decodeScalar(ed, share));
    const draw = (): Uint8Array => {
      const fresh = random(32);
      expectLength(fresh, 32, "the source of randomness");
      return toBytes(hashToScalar(NONCE, fresh, secret), 32);
    };
    const nonces = new FrostNonces(seat, draw(), draw());
    secret.fill(0);
    return nonces;
  }

  /**
   * Second round: returns this member's signature share, 32 bytes. The nonces are used up even if it throws.
   * @throws CryptoError `used` for the second call; errors of `checkSession`; `proof` if the session does not contain
   * this member's own commitment unchanged
   */
  sign(key: SharedEdKey, share: Uint8Array, session: SigningSession): Uint8Array {
    return this.#sign(key, share, session).own;
  }

  /**
   * Round two for the last signer, who has received all other signature shares. Returns the complete signature, using
   * half as many multiplications as `sign` followed by `aggregateShares`.
   * @throws the errors of `sign` and `aggregateShares`
   */
  signLast(
    key: SharedEdKey,
    share: Uint8Array,
    session: SigningSession,
    others: ReadonlyMap<number, Uint8Array>,
  ): Uint8Array {
    const { own, prepared } = this.#sign(key, share, session);
    return aggregate(key, session, new Map([...others, [this.commitment.seat, own]]), prepared);
  }

  #sign(key: SharedEdKey, share: Uint8Array, session: SigningSession): { own: Uint8Array; prepared: Prepared } {
    if (this.#used)
      throw new CryptoError("used", "these nonces were already used: draw new ones and start a new session");
    try {
      const { seat, hiding, binding } = this.commitment;
      const own = session.commitments.find((commitment) => commitment.seat === seat);
      if (own === undefined || !equalBytes(own.hiding, hiding) || !equalBytes(own.binding, binding)) {
        checkSession(key, session);
        throw new CryptoError(
          "proof",
          `no signature share was created: the session's commitments of seat ${seat} are not its own`,
        );
      }
      const secret = decodeScalar(ed, share);
      const [d, e] = [decodeScalar(ed, this.#hiding), decodeScalar(ed, this.#binding)];
      let nonce = 0n;
      const prepared = prepare(key, session, {
        seat,
        nonce(factor) {
          nonce = (d + e * factor) % ed.order;
          return nonce;
        },
      });
      const { share: factor } = prepared.factors.get(seat) as { readonly share: bigint };
      return { own: littleEndian((nonce + factor * secret) % ed.order), prepared };
    } finally {
      this.discard();
    }
  }

  /** Erases the nonces of a session that was abandoned. */
  discard(): void {
    this.#used = true;
    this.#hiding.fill(0);
    this.#binding.fill(0);
  }
}

/**
 * Checks z * B = D + binding * E + share * V, for the seat's commitments D and E and its verification key V. V is the
 * identity if the member has made its share zero, which the last dealer of a ceremony can do.
 */
function isRight(
  key: SharedEdKey,
  session: SigningSession,
  seat: number,
  share: Uint8Array,
  { factors }: Prepared,
): boolean {
  const own = session.commitments.find((commitment) => commitment.seat === seat);
  const factor = factors.get(seat);
  const verificationKey = key.verificationKeys.get(seat);
  if (own === undefined || factor === undefined || verificationKey === undefined || share.length !== 32) return false;
  const scalar = bytesToNumberLE(share);
  if (scalar === 0n || scalar >= ed.order) return false;
  const { multiplyBase, combine, isValid } = edwards();
  const isZero = equalBytes(verificationKey, IDENTITY);
  if (!isZero && !isValid(verificationKey)) return false;
  const owed = isZero
    ? combine([own.hiding], [own.binding], [factor.binding])
    : combine([own.hiding], [own.binding, verificationKey], [factor.binding, factor.share]);
  return equalBytes(multiplyBase(scalar), owed);
}

/** Whether a member's signature share is valid. @throws CryptoError errors of `checkSession` */
export function verifySignatureShare(
  key: SharedEdKey,
  session: SigningSession,
  seat: number,
  share: Uint8Array,
): boolean {
  if (share.length !== 32 || !session.commitments.some((commitment) => commitment.seat === seat)) return false;
  return isRight(key, session, seat, share, prepare(key, session));
}

/**
 * Combines the shares of all members of the session to the signature, 64 bytes. Shares are verified individually only
 * if the signature is invalid (RFC 9591, section 5.3).
 * @throws CryptoError `seats` if shares are missing; `proof` with the culprits if shares are invalid; errors of
 * `checkSession`
 */
export function aggregateShares(
  key: SharedEdKey,
  session: SigningSession,
  shares: ReadonlyMap<number, Uint8Array>,
): Uint8Array {
  return aggregate(key, session, shares, prepare(key, session, undefined, true));
}

function aggregate(
  key: SharedEdKey,
  session: SigningSession,
  shares: ReadonlyMap<number, Uint8Array>,
  prepared: Prepared,
): Uint8Array {
  const seats = session.commitments.map(({ seat }) => seat);
  const missing = seats.filter((seat) => !shares.has(seat));
  if (missing.length > 0) {
    throw new CryptoError("seats", `signature shares of seats ${missing.join(", ")} are missing`, missing);
  }
  const given = seats.map((seat) => shares.get(seat) as Uint8Array);
  const sum = given.reduce((total, share) => total + bytesToNumberLE(share), 0n) % ed.order;
  const signature = concatBytes(prepared.nonceSum, littleEndian(sum));
  const isCanonical = given.every((share) => share.length === 32 && bytesToNumberLE(share) < ed.order);
  if (isCanonical && edwards().verify(key.groupKey, session.message, signature)) return signature;
  checkSession(key, session);
  const culprits = seats.filter((seat, i) => !isRight(key, session, seat, given[i] as Uint8Array, prepared));
  const reason = `signature shares of seats ${culprits.join(", ")} are invalid: start a new session without them`;
  throw new CryptoError("proof", reason, culprits);
}
