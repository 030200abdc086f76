/**
 * Dealings in the run of a plan: the format, sharing and proofs of a committee's key ceremony (`src/base/crypto`),
 * between custodians.
 *
 * For a new key, each custodian deals one polynomial, and the key is their sum. For a resharing, each old share is
 * dealt separately, and the new shares are interpolated from all of them, so the public key is unchanged. An imported
 * key is a single old share, which its customer deals. A seat here is the number of one share; a custodian may hold
 * several.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { type Randomness, bytesToNumberBE, chunks, concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import {
  type Dealing,
  type DealingInput,
  dealingLength,
  makeDealing,
  parseDealing,
  verifyDealingProof,
} from "../../base/crypto/dealing.js";
import { CURVES } from "../../base/crypto/ecdsa/curve.js";
import type { Secrets } from "../../base/crypto/ecdsa/secrets.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { type G1Point, decodeScalar, ed, g1, randomScalar } from "../../base/crypto/group.js";
import { type Commitments, decodeCommitments, isShareOf } from "../../base/crypto/judging.js";
import { proveOpening, verifyOpening } from "../../base/crypto/opening.js";
import { combineShares, deriveGroupKeys } from "../../base/crypto/outcome.js";
import type { CeremonyKind, CeremonyContext } from "../../base/crypto/transcript.js";
import { packG1, unpackG1 } from "../../base/crypto/points.js";
import { type SharePair, unsealShares, wipe } from "../../base/crypto/sealing.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import {
  type Delivery,
  type EcdsaDealing,
  combineEcdsaDealings,
  combineEcdsaShares,
  ecdsaDealingLength,
  isRightEcdsaShare,
  makeEcdsaDealing,
  readEcdsaDealing,
  receiveEcdsaShare,
} from "./ecdsa-dealings.js";
import { type KeyPlan, isEcdsa, isImport, planId, positionOf, seatsOf, shareCount } from "./plan.js";
import { type KeyRecord, type RecordKeys, ecdsaPublicKey, haveSameKeys } from "./record.js";

/** One seat's shares of a key, 32 bytes each, big-endian. */
export interface Share extends SharePair {
  /** Present only for ECDSA keys. */
  readonly ecdsa?: Uint8Array;
}

export function wipeShares(shares: Iterable<Share>): void {
  for (const share of shares) {
    wipe(share);
    share.ecdsa?.fill(0);
  }
}

/** Context in which dealings are checked: the plan, and the previous record, undefined for a new key. */
export interface Dealt {
  readonly plan: KeyPlan;
  readonly previous: KeyRecord | undefined;
  /** The customer's dealing, if the plan imports a key. */
  readonly imported?: Uint8Array;
}

/** Special custodian index that stands for the customer, who deals an imported key. */
export const CUSTOMER = -1;

/** The dealer of one polynomial: a custodian's first seat for a new key, every old seat in a resharing. */
export interface Dealer {
  /** Position in the plan, or `CUSTOMER`. */
  readonly custodian: number;
  readonly seat: number;
}

export interface CheckedDealing extends Dealer {
  readonly dealing: Dealing;
  readonly commitments: Commitments;
  /** Only for ECDSA keys. */
  readonly ecdsa?: EcdsaDealing;
}

function kindOf({ plan, previous }: Dealt): CeremonyKind {
  return previous === undefined && !isImport(plan) ? "generation" : "resharing";
}

/**
 * Returns the context to which dealings are bound. The plan's hash replaces the mesh id, so that proofs cannot be
 * replayed between custody runs and committee ceremonies.
 */
function contextOf({ plan }: Dealt): CeremonyContext {
  return { meshId: planId(plan), contract: new Uint8Array(20), ceremony: BigInt(plan.version), attempt: 1 };
}

export function dealersOf({ plan, previous }: Dealt): Dealer[] {
  if (isImport(plan)) return [{ custodian: CUSTOMER, seat: 1 }];
  if (previous === undefined) {
    return seatsOf(plan).map(([seat = 0], custodian) => ({ custodian, seat }));
  }
  const before = seatsOf(previous.plan);
  return plan.custodians.flatMap(({ pin }, custodian) =>
    (before[positionOf(previous.plan, pin) ?? -1] ?? []).map((seat) => ({ custodian, seat })),
  );
}

/**
 * Returns one custodian's dealings, concatenated.
 * @param receivers keys of 96 bytes, one of each custodian. @param held its old shares by seat; empty for a new key
 * @param ecdsa arithmetic on the curve of an ECDSA key, as in all functions here
 * @throws CryptoError `point` if a receiver's key is invalid
 */
export function makeDealings(
  dealt: Dealt,
  custodian: number,
  receivers: readonly Uint8Array[],
  held: ReadonlyMap<number, Share>,
  random: Randomness,
  ecdsa?: Secrets,
): Uint8Array {
  const bySeat = receiversBySeat(dealt.plan, receivers);
  const own = dealersOf(dealt).filter((dealer) => dealer.custodian === custodian);
  const dealings = own.map(({ seat }) => {
    const pair = held.get(seat);
    if (dealt.previous !== undefined && pair === undefined) {
      throw new CryptoError("seats", `the share of seat ${seat} is missing`, [seat]);
    }
    const constants = pair && { g1: decodeScalar(g1, pair.g1), ed25519: decodeScalar(ed, pair.ed25519) };
    const input = { dealer: seat, receivers: bySeat, ...(constants && { constants }), random };
    return dealOnce(dealt.plan, input, ecdsa, pair?.ecdsa);
  });
  return concatBytes(...dealings);
}

/** Makes one dealing. For an ECDSA key, appends a dealing on its curve with `constant` as the secret. */
function dealOnce(
  plan: KeyPlan,
  input: Omit<DealingInput, "context" | "t">,
  ecdsa: Secrets | undefined,
  constant: Uint8Array | undefined,
): Uint8Array {
  const [context, t] = [contextOf({ plan, previous: undefined }), plan.threshold];
  if (!isEcdsa(plan.kind)) return makeDealing({ ...input, context, t });
  const deliveries: Delivery[] = [];
  const onShared = (receiver: number, shared: G1Point): void =>
    void deliveries.push({ context, dealer: input.dealer, receiver, shared });
  const dealing = makeDealing({ ...input, context, t, onShared });
  return concatBytes(dealing, makeEcdsaDealing(ecdsa as Secrets, t, constant, deliveries));
}

function receiversBySeat(plan: KeyPlan, receivers: readonly Uint8Array[]): G1Point[] {
  const keys = receivers.map(unpackG1);
  return seatsOf(plan).flatMap((seats, position) => seats.map(() => keys[position] as G1Point));
}

/**
 * Returns the customer's dealing of an existing key. Every dealing shares secrets on both BLS12-381 and edwards25519;
 * those that the key does not use are random.
 * @param secret a scalar of edwards25519 or of the ECDSA curve, 32 bytes, big-endian
 * @param receivers see `makeDealings`
 */
export function dealImported(
  plan: KeyPlan,
  secret: Uint8Array,
  receivers: readonly Uint8Array[],
  random: Randomness,
  ecdsa?: Secrets,
): Uint8Array {
  const ed25519 = isEcdsa(plan.kind) ? randomScalar(ed, random) : decodeScalar(ed, secret);
  const constants = { g1: randomScalar(g1, random), ed25519 };
  return dealOnce(plan, { dealer: 1, receivers: receiversBySeat(plan, receivers), constants, random }, ecdsa, secret);
}

/**
 * A custodian's commitment to its dealings, published before any dealing. Without it, the last dealer could choose a
 * dealing that reveals the complete key to it if fewer than `threshold` custodians are honest. The hash includes the
 * sender's pin, so that no custodian can copy another's commitment.
 */
export function dealingsHash(pin: Uint8Array, dealings: Uint8Array): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyDealings), pin, dealings));
}

/**
 * Performs the public checks of all dealings.
 * @param bodies one custodian's dealings each. @param hashes the commitment of each
 * @throws SwarmkeepError `custody-dealing` naming the custodian
 */
export function checkDealings(
  dealt: Dealt,
  bodies: readonly Uint8Array[],
  hashes: readonly Uint8Array[],
): CheckedDealing[] {
  const { plan, previous, imported = new Uint8Array() } = dealt;
  const [kind, n, t] = [kindOf(dealt), shareCount(plan), plan.threshold];
  const curve = isEcdsa(plan.kind) ? CURVES[plan.kind] : undefined;
  const split = dealingLength(kind, n, t);
  const length = split + (curve ? ecdsaDealingLength(n, t) : 0);
  const before = previous && curve?.points(previous.keys.ecdsa as Uint8Array, previous.plan.threshold, "record.ecdsa");
  const dealers = dealersOf(dealt);
  const checked = (custodian: number, body: Uint8Array, refuse: Refuse): CheckedDealing[] => {
    const own = dealers.filter((dealer) => dealer.custodian === custodian);
    if (body.length !== own.length * length) throw refuse(`has ${body.length} bytes instead of ${own.length * length}`);
    return chunks(body, length).map((encoded, i): CheckedDealing => {
      const dealer = own[i] as Dealer;
      let dealing: Dealing;
      let ecdsa: EcdsaDealing | undefined;
      try {
        dealing = parseDealing(encoded.subarray(0, split), kind, n, t);
        ecdsa = curve && readEcdsaDealing(curve, t, encoded.subarray(split));
      } catch (cause) {
        throw refuse("cannot be read", cause);
      }
      if (!verifyDealingProof(contextOf(dealt), dealer.seat, dealing)) throw refuse("has a wrong proof");
      const owed = previous?.keys.verificationKeys[dealer.seat - 1];
      const [firstG1, firstEd] = [dealing.g1Commitments[0] as Uint8Array, dealing.edCommitments[0] as Uint8Array];
      if (owed !== undefined && !(equalBytes(firstG1, owed.g1) && equalBytes(firstEd, owed.ed25519))) {
        throw refuse("is not of the share that it holds");
      }
      const owedEcdsa = before && curve?.commitmentAt(before, dealer.seat);
      if (owedEcdsa !== undefined && !ecdsa?.commitments[0]?.equals(owedEcdsa)) {
        throw refuse("is not of the share that it holds");
      }
      const commitments = decodeCommitments(dealing);
      if ("kind" in commitments) throw refuse(`contains a commitment that is not a valid point of ${commitments.kind}`);
      return { ...dealer, dealing, commitments, ...(ecdsa && { ecdsa }) };
    });
  };
  const byCustodians = plan.custodians.flatMap(({ pin, endpoint }, custodian) => {
    const refuse: Refuse = (problem, cause) => wrongDealing(endpoint, problem, cause);
    const body = bodies[custodian] as Uint8Array;
    if (!equalBytes(dealingsHash(pin, body), hashes[custodian] as Uint8Array)) {
      throw refuse("is not the one that it has committed to");
    }
    return checked(custodian, body, refuse);
  });
  if (!isImport(plan)) return byCustodians;
  return checked(CUSTOMER, imported, (problem, cause) => wrongDealing(undefined, problem, cause));
}

type Refuse = (problem: string, cause?: unknown) => SwarmkeepError;

/**
 * Returns the error that blames a dealer for an invalid dealing.
 * @param custodian the custodian's endpoint; undefined for the customer
 */
function wrongDealing(custodian: string | undefined, problem: string, cause: unknown): SwarmkeepError {
  if (custodian === undefined) {
    return new SwarmkeepError(`the dealing of the customer ${problem}`, {
      kind: "refused",
      code: "custody-dealing",
      advice: "Run `swarmkeep keys import` again, with the same Swarmkeep version as the custodians.",
      cause,
    });
  }
  return new SwarmkeepError(`the dealing of custodian ${custodian} ${problem}`, {
    kind: "refused",
    code: "custody-dealing",
    advice: "Start again without this custodian: its signed message proves that it is dishonest.",
    details: { custodian },
    cause,
  });
}

/**
 * Returns the keys that result from the dealings.
 * @throws SwarmkeepError `custody-outcome` if a new dealing changes the public key
 */
export function outcomeOf(dealt: Dealt, dealings: readonly CheckedDealing[]): KeyRecord {
  const { plan, previous } = dealt;
  const seats = dealings.map(({ seat }) => seat);
  const committed = dealings.map(({ commitments }) => commitments);
  const ofCurve = dealings.flatMap(({ ecdsa }) => ecdsa ?? []);
  const keys: RecordKeys = {
    ...deriveGroupKeys(kindOf(dealt), seats, committed, shareCount(plan)),
    ...(isEcdsa(plan.kind) && { ecdsa: combineEcdsaDealings(CURVES[plan.kind], kindOf(dealt), seats, ofCurve) }),
  };
  const record = { plan, keys };
  const used = isEcdsa(plan.kind) ? ecdsaPublicKey(record) : keys.ed25519;
  if (previous === undefined ? equalBytes(used, plan.imported ?? used) : haveSameKeys(record, previous)) return record;
  throw new SwarmkeepError("the dealings would change the public key", {
    kind: "internal",
    code: "custody-outcome",
    advice: "Report this error; the previous shares remain valid.",
  });
}

/** Result of a custodian's checks: the new record, or the first share that does not match its commitment. */
export type Verdict =
  | { readonly kind: "good"; readonly record: Uint8Array }
  | {
      readonly kind: "bad-share";
      readonly dealer: number;
      readonly receiver: number;
      /**
       * The Diffie-Hellman point of dealer and receiver (96 bytes), which decrypts the share. The next two fields prove
       * that it is correct.
       */
      readonly shared: Uint8Array;
      readonly challenge: Uint8Array;
      readonly response: Uint8Array;
    };

const readGood = tuple({ kind: oneOf(0), record: bytes(32) });
const readBad = tuple({
  kind: oneOf(1),
  dealer: uint(MAXIMUM_COMMITTEE),
  receiver: uint(MAXIMUM_COMMITTEE),
  shared: bytes(96),
  challenge: bytes(32),
  response: bytes(32),
});

export function encodeVerdict(verdict: Verdict): Uint8Array {
  if (verdict.kind === "good") return encodeCbor([0, verdict.record]);
  const { dealer, receiver, shared, challenge, response } = verdict;
  return encodeCbor([1, dealer, receiver, shared, challenge, response]);
}

/** Decodes a CBOR-encoded `Verdict`. @throws Refusal `malformed` */
export function decodeVerdict(encoded: Uint8Array): Verdict {
  const value = decodeCbor(encoded, "verdict", { maximumLength: 300, maximumDepth: 1 });
  if (!Array.isArray(value)) throw malformed("verdict", "takes an array");
  return value[0] === 0
    ? { ...readGood(value, "verdict"), kind: "good" }
    : { ...readBad(value, "verdict"), kind: "bad-share" };
}

/**
 * Decrypts and verifies a custodian's new shares. Returns them by seat, or a complaint about the first bad share.
 * @param secret the custodian's private receiving key, 32 bytes
 */
export function receiveShares(
  dealt: Dealt,
  custodian: number,
  dealings: readonly CheckedDealing[],
  secret: Uint8Array,
  random: Randomness,
  ecdsa?: Secrets,
): ReadonlyMap<number, Share> | Extract<Verdict, { kind: "bad-share" }> {
  const [context, scalar] = [contextOf(dealt), decodeScalar(g1, secret)];
  const shares = new Map<number, Share>();
  for (const receiver of seatsOf(dealt.plan)[custodian] ?? []) {
    const received: Share[] = [];
    for (const { seat: dealer, dealing, commitments, ecdsa: ofCurve } of dealings) {
      const { ephemeralKey, sealedShares } = dealing;
      const shared = ephemeralKey.multiply(scalar);
      const pair = unsealShares(context, dealer, receiver, shared, sealedShares[receiver - 1] as Uint8Array);
      const share = ofCurve && receiveEcdsaShare(ecdsa as Secrets, ofCurve, { context, dealer, receiver, shared });
      received.push({ ...pair, ...(share && { ecdsa: share }) });
      if (isPairOf(commitments, receiver, pair) && (ofCurve === undefined || share !== undefined)) continue;
      wipeShares([...received, ...shares.values()]);
      const points = { receiverKey: g1.multiplyBase(scalar), ephemeralKey, shared };
      const proof = proveOpening(context, dealer, receiver, points, scalar, random);
      return {
        kind: "bad-share",
        dealer,
        receiver,
        shared: packG1(points.shared),
        challenge: toBytes(proof.challenge, 32),
        response: toBytes(proof.response, 32),
      };
    }
    const seats = dealings.map(({ seat }) => seat);
    const onCurve = received.flatMap((share) => share.ecdsa ?? []);
    shares.set(receiver, {
      ...combineShares(kindOf(dealt), seats, received),
      ...(onCurve.length > 0 && { ecdsa: combineEcdsaShares(ecdsa as Secrets, kindOf(dealt), seats, onCurve) }),
    });
    wipeShares(received);
  }
  return shares;
}

function isPairOf(commitments: Commitments, seat: number, pair: SharePair): boolean {
  return isShareOf(g1, commitments.g1, seat, pair.g1) && isShareOf(ed, commitments.ed25519, seat, pair.ed25519);
}

/**
 * Returns the position in the plan of the party at fault for a complaint: the dealer if it sent a bad share, otherwise
 * the complaining custodian. The result follows from the run's messages alone.
 * @param receiverKey the custodian's key from the step `join`, 96 bytes
 */
export function culpritOf(
  dealt: Dealt,
  custodian: number,
  complaint: Extract<Verdict, { kind: "bad-share" }>,
  dealings: readonly CheckedDealing[],
  receiverKey: Uint8Array,
): number {
  const { dealer, receiver } = complaint;
  const found = dealings.find(({ seat }) => seat === dealer);
  const sealed = found?.dealing.sealedShares[receiver - 1];
  if (found === undefined || sealed === undefined || !seatsOf(dealt.plan)[custodian]?.includes(receiver)) {
    return custodian;
  }
  try {
    const context = contextOf(dealt);
    const shared = unpackG1(complaint.shared);
    const points = { receiverKey: unpackG1(receiverKey), ephemeralKey: found.dealing.ephemeralKey, shared };
    const proof = {
      challenge: bytesToNumberBE(complaint.challenge),
      response: bytesToNumberBE(complaint.response),
    };
    if (!verifyOpening(context, dealer, receiver, points, proof)) return custodian;
    const shares = unsealShares(context, dealer, receiver, shared, sealed);
    const { kind } = dealt.plan;
    const delivery = { context, dealer, receiver, shared };
    const isGood =
      (!isEcdsa(kind) || isRightEcdsaShare(CURVES[kind], found.ecdsa as EcdsaDealing, delivery)) &&
      isPairOf(found.commitments, receiver, shares);
    return isGood ? custodian : found.custodian;
  } catch (error) {
    if (error instanceof CryptoError) return custodian;
    throw error;
  }
}
