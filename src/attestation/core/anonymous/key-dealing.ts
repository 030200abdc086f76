/**
 * Generation of a committee's key for anonymous credentials without a trusted dealer
 * (docs/protocol/anonymous-credentials.md, section 2). Each of t members deals x, y and z as in a key ceremony, and
 * the key is the sum. Shares are sealed to the identity keys in the registry, so that a member needs no state: it
 * computes its shares from the public dealings, also if it was absent when they were made.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { type Bls, answer } from "../../../base/crypto/bls.js";
import { type Randomness, bytesToNumberBE, concatBytes, equalBytes, toBytes } from "../../../base/crypto/bytes.js";
import { type Triple, credentialKeyHash, decodeCredentialKey, mapTriple, thirds } from "./credential.js";
import { CredentialShares } from "./credential-issuance.js";
import {
  type Dealing,
  dealingLength,
  makeDealing,
  parseDealing,
  verifyDealingProof,
} from "../../../base/crypto/dealing.js";
import { CryptoError } from "../../../base/crypto/errors.js";
import { type G1Point, decodeScalar, encodeScalar, g1 } from "../../../base/crypto/group.js";
import { isShareOf } from "../../../base/crypto/judging.js";
import { evaluateCommitments } from "../../../base/crypto/lagrange.js";
import { proveOpening, verifyOpening } from "../../../base/crypto/opening.js";
import { packG1, unpackG1 } from "../../../base/crypto/points.js";
import { unsealShares, wipe } from "../../../base/crypto/sealing.js";
import type { CeremonyContext } from "../../../base/crypto/transcript.js";
import { statementDigest } from "../../../base/statements/eip712.js";
import { type SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import { TAG } from "../../../base/statements/tags.js";
import type { Complaint, Contribution } from "./messages.js";

/** Identifies a round: one committee's generation of one credential key. */
export interface KeyRound {
  /** EIP-712 domain separator of the contract AnonymousCredentials. */
  readonly separator: Uint8Array;
  /** The number of the key being generated. */
  readonly number: number;
  readonly epoch: number;
  /** Identity keys in seat order; undefined for an empty seat. */
  readonly identities: readonly (G1Point | undefined)[];
}

/** A member of the committee. */
export interface KeyHolder {
  readonly seat: number;
  /** The member's private identity key, 32 bytes. */
  readonly secret: Uint8Array;
}

/** A contribution that has passed all public checks. */
export interface CheckedContribution extends Contribution {
  readonly scalars: Triple<{ readonly dealing: Dealing; readonly commitments: readonly G1Point[] }>;
}

/** The public keys that result: the points X | Y | Z for the committee, and for each seat's shares. */
export interface DealtKey {
  readonly key: Uint8Array;
  readonly memberKeys: readonly Uint8Array[];
}

const SCALARS: Triple<number> = [0, 1, 2];

/**
 * Returns the round's identifier. Dealings are bound to it where a key ceremony binds them to the mesh id, so they
 * cannot be replayed in a ceremony or in another round.
 */
function roundId({ separator, number, epoch }: KeyRound): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.credentialRound), separator, toBytes(number, 8), toBytes(epoch, 8)));
}

export function isSameRound(a: KeyRound, b: KeyRound): boolean {
  const isSameKey = (key: G1Point | undefined, i: number): boolean => {
    const other = b.identities[i];
    return key === undefined || other === undefined ? key === other : key.equals(other);
  };
  return (
    equalBytes(roundId(a), roundId(b)) && a.identities.length === b.identities.length && a.identities.every(isSameKey)
  );
}

/** The context of the dealings of one scalar: 0 for x, 1 for y, 2 for z. */
export function dealingContext(round: KeyRound, scalar: number): CeremonyContext {
  return { meshId: roundId(round), contract: new Uint8Array(20), ceremony: 0n, attempt: scalar + 1 };
}

export function contributionToSign(round: KeyRound, dealer: number, dealt: Uint8Array): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.credentialContribution), roundId(round), toBytes(dealer, 1), sha256(dealt));
}

/** The digest of the statement CredentialKey. @param dealings encoded */
export function keyStatement(
  { separator, number, epoch }: KeyRound,
  key: Uint8Array,
  dealings: Uint8Array,
): Uint8Array {
  const keyHash = credentialKeyHash(decodeCredentialKey(key));
  return statementDigest(separator, "CredentialKey", { number, epoch, keyHash, dealingsHash: sha256(dealings) });
}

export function contribute(round: KeyRound, { seat, secret }: KeyHolder, bls: Bls, random: Randomness): Contribution {
  const { identities: receivers } = round;
  const { t } = quorumOf(receivers.length);
  const deal = (scalar: number): Uint8Array =>
    makeDealing({ context: dealingContext(round, scalar), dealer: seat, t, receivers, random });
  const dealt = concatBytes(...SCALARS.map(deal));
  return { dealer: seat, dealt, signature: bls.sign(secret, contributionToSign(round, seat, dealt)) };
}

export function wrongDealings(problem: string): SwarmkeepError {
  return refused(
    "credential-dealings",
    `the dealings of a key for credentials are invalid: ${problem}`,
    "Report the member that sent them: a correct validator checks dealings before it passes them on.",
  );
}

/** Performs the public checks. The Ed25519 half of a dealing is not used. @throws SwarmkeepError `credential-dealings` */
export function checkContribution(round: KeyRound, contribution: Contribution, bls: Bls): CheckedContribution {
  const { dealer, dealt, signature } = contribution;
  const { n, t } = quorumOf(round.identities.length);
  const identity = round.identities[dealer - 1];
  if (identity === undefined || !bls.verify(g1.encode(identity), contributionToSign(round, dealer, dealt), signature)) {
    throw wrongDealings(`those of seat ${dealer} are not signed by it for key ${round.number}`);
  }
  if (dealt.length !== 3 * dealingLength("generation", n, t)) {
    throw wrongDealings(`those of seat ${dealer} have ${dealt.length} bytes`);
  }
  try {
    const scalars = mapTriple(thirds(dealt), (encoded, scalar) => {
      const dealing = parseDealing(encoded, "generation", n, t);
      if (!verifyDealingProof(dealingContext(round, scalar), dealer, dealing)) {
        throw wrongDealings(`those of seat ${dealer} have a wrong proof`);
      }
      return { dealing, commitments: dealing.g1Commitments.map(g1.decode) };
    });
    return { ...contribution, scalars };
  } catch (error) {
    throw error instanceof CryptoError ? wrongDealings(`in those of seat ${dealer}, ${error.message}`) : error;
  }
}

export function keyOf({ identities }: KeyRound, contributions: readonly CheckedContribution[]): DealtKey {
  const sums = SCALARS.map((scalar) =>
    contributions
      .map(({ scalars }) => scalars[scalar]?.commitments ?? [])
      .reduce((sum, next) => sum.map((point, k) => point.add(next[k] as G1Point))),
  );
  const at = (seat: number): Uint8Array =>
    concatBytes(...sums.map((committed) => g1.encode(evaluateCommitments(g1, committed, seat))));
  return { key: at(0), memberKeys: identities.map((_, i) => at(i + 1)) };
}

/**
 * Decrypts a share with the Diffie-Hellman point of dealer and receiver. Returns undefined if it does not match the
 * commitments.
 */
function shareUnder(
  round: KeyRound,
  { dealer, scalars }: CheckedContribution,
  { receiver, scalar }: Pick<Complaint, "receiver" | "scalar">,
  shared: G1Point,
): bigint | undefined {
  const { dealing, commitments } = scalars[scalar as 0];
  const sealed = dealing.sealedShares[receiver - 1] as Uint8Array;
  const pair = unsealShares(dealingContext(round, scalar), dealer, receiver, shared, sealed);
  const share = isShareOf(g1, commitments, receiver, pair.g1) ? decodeScalar(g1, pair.g1) : undefined;
  wipe(pair);
  return share;
}

/**
 * Returns a member's three shares from one dealer, or its complaint. A complaint publishes their Diffie-Hellman point.
 * The dealer learns nothing about the member's identity key from it: having proven that it knows its one-time secret,
 * it could compute that point itself.
 */
export function receive(
  round: KeyRound,
  contribution: CheckedContribution,
  holder: KeyHolder,
  random: Randomness,
): readonly bigint[] | Complaint {
  const [{ dealer }, receiver, secret] = [contribution, holder.seat, decodeScalar(g1, holder.secret)];
  const shares: bigint[] = [];
  for (const [scalar, { dealing }] of contribution.scalars.entries()) {
    const { ephemeralKey } = dealing;
    const shared = ephemeralKey.multiply(secret);
    const share = shareUnder(round, contribution, { receiver, scalar }, shared);
    if (share === undefined) {
      const points = { receiverKey: g1.base.multiply(secret), ephemeralKey, shared };
      const proof = proveOpening(dealingContext(round, scalar), dealer, receiver, points, secret, random);
      const [challenge, response] = [encodeScalar(proof.challenge), encodeScalar(proof.response)];
      return { dealer, receiver, scalar, shared: packG1(shared), challenge, response };
    }
    shares.push(share);
  }
  return shares;
}

/** Adds the shares from all dealers. */
export function sumShares(received: readonly (readonly bigint[])[]): CredentialShares {
  const sum = (scalar: number): bigint => received.reduce((total, shares) => total + (shares[scalar] ?? 0n), 0n);
  return new CredentialShares(mapTriple(SCALARS, (scalar) => sum(scalar) % g1.order));
}

/** Whether the complaint proves that one of these dealers sent a bad share. */
export function isJustified(
  round: KeyRound,
  contributions: readonly CheckedContribution[],
  complaint: Complaint,
): boolean {
  const { dealer, receiver, scalar } = complaint;
  const accused = contributions.find((one) => one.dealer === dealer);
  const receiverKey = round.identities[receiver - 1];
  const ephemeralKey = accused?.scalars[scalar]?.dealing.ephemeralKey;
  if (accused === undefined || receiverKey === undefined || ephemeralKey === undefined) return false;
  return answer(() => {
    const points = { receiverKey, ephemeralKey, shared: unpackG1(complaint.shared) };
    const proof = { challenge: bytesToNumberBE(complaint.challenge), response: bytesToNumberBE(complaint.response) };
    return (
      verifyOpening(dealingContext(round, scalar), dealer, receiver, points, proof) &&
      shareUnder(round, accused, complaint, points.shared) === undefined
    );
  });
}
