/**
 * Identifies a cheating signer after the second signing round has produced no valid signature ("blame"). The owner,
 * which coordinates the signature, checks all answers against its own copies of the request, the dealings and the
 * partial signatures.
 *
 * Each pair of signers has a secret "seed", from which it derives "masks": numbers that hide the partial signatures and
 * cancel out in their sum. No answer reveals a share or a mask that only two honest members know.
 */
import { equalBytes } from "../bytes.js";
import { CryptoError } from "../errors.js";
import { CURVES, type Point, sumOfCommitments } from "./curve.js";
import { unseal } from "./dealing.js";
import type { Account, Complaint, Dealing, Testimony } from "./messages.js";
import { allOf, type Run } from "./peers.js";
import { isProven } from "./proof.js";
import { maskNumbers, NONCE_POLYNOMIALS, openCommitment, partClaim, type Round, testimonyDigest } from "./signing.js";
import { isSignedWith, openedSeed, type TermKey } from "./term-keys.js";

export interface Dealer {
  readonly key: TermKey;
  readonly dealing: Dealing;
  readonly commitments: readonly Point[];
  readonly digest: Uint8Array;
}

export interface Signer extends Dealer {
  /** The partial signature (u, v); undefined if the signer reported that it received invalid shares. */
  readonly part: readonly bigint[] | undefined;
}

interface Witness extends Signer {
  readonly testimony: Testimony;
  readonly blinds: readonly Point[];
}

/**
 * Finds at least one signer that cheated or fails to answer, and records its fault in `run`.
 * @param order the digest of the signing request
 */
export async function blame(run: Run, order: Uint8Array, round: Round, signers: readonly Signer[]): Promise<void> {
  const witnesses = await allOf(signers.map((signer) => testimonyOf(run, signer)));
  if (witnesses === undefined) return;
  // A signer that reported invalid shares must accuse a dealer. One of the two is at fault, so nobody else is asked.
  const spoilt = witnesses.filter(({ part }) => part === undefined);
  const asked = spoilt.length > 0 ? spoilt : witnesses;
  const accounts = await allOf(asked.map((witness) => accountOf(run, order, round, witnesses, witness)));
  if (accounts === undefined) return;

  for (const [i, one] of accounts.entries()) {
    for (const [j, other] of accounts.entries()) {
      if (i < j && !equalBytes(one.masks[j] as Uint8Array, other.masks[i] as Uint8Array)) {
        return resolveMaskDispute(
          run,
          round,
          signers[i] as Signer,
          one.masks[j] as Uint8Array,
          signers[j] as Signer,
          other,
        );
      }
    }
  }
  throw new CryptoError("proof", "all signers have proved their parts, and the signature is wrong");
}

function testimonyOf(run: Run, signer: Signer): Promise<Witness | undefined> {
  const { engine, term } = run.peers;
  const { key, dealing, digest } = signer;
  return run.ask(key.seat, "testify", { session: dealing.salt }, (testimony) => {
    const blinds = CURVES[term.curve].points(testimony.blinds, term.f + 1, "testimony.blinds");
    return isSignedWith(engine, key, testimonyDigest(engine, digest, testimony.blinds), testimony.signature)
      ? { ...signer, testimony, blinds }
      : run.convict(key.seat, "it does not sign the dealing that it sent");
  });
}

/**
 * Asks a signer to prove that its partial signature is correct, and returns the proof. Otherwise records a fault of
 * that signer, or of the dealer that it rightly accuses, and returns undefined.
 */
function accountOf(
  run: Run,
  order: Uint8Array,
  round: Round,
  witnesses: readonly Witness[],
  signer: Witness,
): Promise<Account | undefined> {
  const { engine, term } = run.peers;
  const { key, part } = signer;
  const { seat } = key;
  return run.ask(seat, "account", { session: signer.dealing.salt, dealings: witnesses }, ({ kind, value }) => {
    if (kind === "complaint") {
      return isJustified(run, order, witnesses, signer, value)
        ? run.convict(value.dealer, "it dealt a wrong share of a nonce")
        : run.convict(seat, `false complaint about dealer ${value.dealer}`);
    }
    if (part === undefined) return run.convict(seat, "it reported spoilt shares, and names no dealer");
    const blinds = sumOfCommitments(witnesses.map((witness) => witness.blinds));
    const claim = partClaim(engine, round, { seat, part, masks: value.masks, blinds });
    const isRight =
      isSignedWith(engine, key, claim.context, value.signature) &&
      isProven(engine, CURVES[term.curve], claim, value.proof);
    return isRight ? value : run.convict(seat, "it does not prove its part of the signature");
  });
}

function isJustified(
  run: Run,
  order: Uint8Array,
  witnesses: readonly Witness[],
  signer: Witness,
  complaint: Complaint,
): boolean {
  const { engine, term } = run.peers;
  const curve = CURVES[term.curve];
  const accused = witnesses.find(({ key }) => key.seat === complaint.dealer);
  const seed = accused && openedSeed(engine, signer.key, accused.key, complaint.opening);
  if (accused === undefined || seed === undefined) return false;
  const { salt, sealed } = accused.dealing;
  const own = sealed[witnesses.indexOf(signer)] as Uint8Array;
  const [k, blind, hider] = unseal(engine, { order, dealer: accused.key, salt, seed }, own, NONCE_POLYNOMIALS) ?? [];
  if (k === undefined || blind === undefined || hider === undefined) return true;
  const { seat } = signer.key;
  return (
    !curve.base(engine, curve.reduce(k)).equals(curve.commitmentAt(accused.commitments, seat)) ||
    !openCommitment(curve, blind, hider).equals(curve.commitmentAt(accused.blinds, seat))
  );
}

/**
 * Resolves a conflict between two signers that committed to different values for their common masks. `opener` reveals
 * the pair's seed, from which the owner recomputes the masks and convicts the signer that lied.
 */
async function resolveMaskDispute(
  run: Run,
  round: Round,
  opener: Signer,
  committed: Uint8Array,
  peer: Signer,
  { masks, signature }: Account,
): Promise<void> {
  const { engine, term } = run.peers;
  const curve = CURVES[term.curve];
  const request = { session: opener.dealing.salt, peer: peer.key.seat, masks, signature };
  await run.ask(opener.key.seat, "dispute", request, (opening) => {
    const seed = openedSeed(engine, opener.key, peer.key, opening);
    if (seed === undefined) return run.convict(opener.key.seat, "its opening of a seed is wrong");
    const numbers = maskNumbers(engine, seed, round.context, 4);
    const points = [0, 1].map((j) => openCommitment(curve, numbers[j] as Uint8Array, numbers[j + 2] as Uint8Array));
    return run.convict(
      (equalBytes(curve.encode(...points), committed) ? peer : opener).key.seat,
      "it used a wrong mask",
    );
  });
}
