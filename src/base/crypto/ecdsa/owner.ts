/** Coordinates the two rounds of a signature. The coordinator ("owner") holds no secret, and need not be a member. */
import { malformed } from "../../encoding/refusal.js";
import { concatBytes, equalBytes, expectLength } from "../bytes.js";
import { blame, type Dealer, type Signer } from "./blame.js";
import { CURVES, scalarBytes, sumOfCommitments } from "./curve.js";
import { commitmentsOfDealing, dealingDigest } from "./dealing.js";
import type { PublicEngine } from "./engine.js";
import { badRequest } from "./errors.js";
import type { NonceRequest } from "./messages.js";
import { allOf, type Peers, Run } from "./peers.js";
import { nonceOrderDigest, type Round, roundOf } from "./signing.js";
import type { TermKey } from "./term-keys.js";
import { keyIdOf, publicKeyOf } from "./term.js";
import type { SharedKey, Transport } from "./types.js";

export type SigningRequest = {
  readonly key: SharedKey;
  /** Passed to `MemberHost.approveSigning` of each signer, which derives the digest from it. */
  readonly subject: Uint8Array;
  /** Carries the two signing rounds in place of `Peers.ask`, for example in batches. Blame does not use it. */
  readonly roundTransport?: Transport | undefined;
} & (
  | {
      /** The message to sign, which is hashed with SHA-256. */
      readonly message: Uint8Array;
    }
  | {
      /** 32 bytes. */
      readonly digest: Uint8Array;
    }
);

export interface Signed {
  /** r | s, with the low s. */
  readonly signature: Uint8Array;
  /** The recovery identifier, 0 to 3 (SEC 1, section 4.1.6). */
  readonly recovery: number;
  /** Number of attempts. Each fault or replaced term key can add one. */
  readonly attempts: number;
}

/**
 * Returns a verified signature. The retry loop ends, because each failed attempt excludes a seat, refreshes a term key
 * (at most once for each seat), or waits for a concurrent run to identify a cheater.
 * @throws TooFewMembers; the error of `PeersOptions.admitBlame`
 */
export async function sign(peers: Peers, wanted: SigningRequest, signal?: AbortSignal): Promise<Signed> {
  const { engine, term } = peers;
  const digest = "digest" in wanted ? wanted.digest : engine.sha256(wanted.message);
  expectLength(digest, 32, "a digest");
  const h = CURVES[term.curve].reduce(digest);
  if (h === 0n) throw badRequest("its digest is zero");
  if (!equalBytes(wanted.key.term.id, term.id)) throw badRequest("its key is shared in another term");
  const run = new Run(peers, signal, wanted.roundTransport);
  const renewed = new Set<number>();
  for (let attempts = 1; ; attempts++) {
    const { blames } = peers;
    const keys = await chooseSigners(run);
    const signers = keys.map(({ encoded }) => encoded);
    const order = { key: keyIdOf(wanted.key), digest, subject: wanted.subject, signers };
    const orderDigest = nonceOrderDigest(engine, term, order);
    const dealers = await firstRound(run, keys, order, orderDigest, renewed);
    if (dealers === undefined) continue;

    const nonce = sumOfCommitments(dealers.map(({ commitments }) => commitments));
    const commitments = CURVES[term.curve].encode(...nonce);
    const seats = keys.map(({ seat }) => seat);
    const dealings = dealers.map((dealer) => ({ salt: dealer.dealing.salt, digest: dealer.digest }));
    const round = roundOf(engine, { key: wanted.key, seats, h, nonce, order: orderDigest, dealings, commitments });
    const answered = await secondRound(run, dealers, commitments);
    if (answered === undefined) continue;
    const signed = combine(round, answered);
    if (signed !== undefined && isValid(engine, wanted, signed.signature)) return { ...signed, attempts };
    await peers.blameOnce(blames, () => blame(run, orderDigest, round, answered));
  }
}

/** Chooses the t most preferred seats with a valid term key, and returns their keys, sorted by seat. */
async function chooseSigners(run: Run): Promise<TermKey[]> {
  const { term, termKeys } = run.peers;
  for (;;) {
    const seats = run.candidates(term.t).slice(0, term.t);
    const keys = await allOf(seats.map(async (seat) => termKeys.get(seat) ?? run.fetchTermKey(seat)));
    if (keys !== undefined) return keys.sort((one, other) => one.seat - other.seat);
  }
}

async function firstRound(
  run: Run,
  keys: readonly TermKey[],
  order: NonceRequest,
  orderDigest: Uint8Array,
  renewed: Set<number>,
): Promise<Dealer[] | undefined> {
  const { engine, term } = run.peers;
  /** The signers that report a term key as stale, by that key. */
  const stale = new Map<TermKey, number[]>();
  const dealers = await allOf(
    keys.map((key) =>
      run.ask(key.seat, "dealNonce", order, ({ kind, value }): Dealer | undefined => {
        if (kind === "dealing") {
          const commitments = commitmentsOfDealing(term, term.t, value);
          return { key, dealing: value, commitments, digest: dealingDigest(engine, orderDigest, key, value) };
        }
        const named = keys.find(({ seat }) => seat === value);
        if (named === undefined) throw malformed("dealNonce.stale", `must be a signer, not seat ${value}`);
        stale.set(named, [...(stale.get(named) ?? []), key.seat]);
        return undefined;
      }),
    ),
  );
  await Promise.all(
    [...stale].map(async ([{ seat, encoded }, reporters]) => {
      const current = await run.fetchTermKey(seat);
      if (current === undefined) return;
      if (equalBytes(current.encoded, encoded)) {
        for (const reporter of reporters) run.skip(reporter, `it refuses the valid term key of seat ${seat}`);
      } else if (renewed.has(seat)) run.skip(seat, "its term key changed twice");
      else renewed.add(seat);
    }),
  );
  return dealers;
}

function secondRound(run: Run, dealers: readonly Dealer[], commitments: Uint8Array): Promise<Signer[] | undefined> {
  const curve = CURVES[run.peers.term.curve];
  return allOf(
    dealers.map((dealer, place) => {
      const dealings = dealers.map(({ dealing: { salt, sealed }, digest }) => ({
        salt,
        digest,
        sealed: sealed[place] as Uint8Array,
      }));
      const request = { session: dealer.dealing.salt, dealings, commitments };
      return run.ask(dealer.key.seat, "sign", request, ({ kind, value }) => ({
        ...dealer,
        part: kind === "part" ? curve.scalars(value, 2, "part") : undefined,
      }));
    }),
  );
}

/** s = sum(v) / sum(u) */
function combine({ key, r, recovery }: Round, signers: readonly Signer[]): Omit<Signed, "attempts"> | undefined {
  const { Fn } = CURVES[key.term.curve].Point;
  let [u, v] = [0n, 0n];
  for (const { part } of signers) {
    if (part === undefined) return undefined;
    [u, v] = [Fn.add(u, part[0] as bigint), Fn.add(v, part[1] as bigint)];
  }
  if (u === 0n || v === 0n) return undefined;
  const s = Fn.div(v, u);
  const isHigh = s > Fn.ORDER / 2n;
  const signature = concatBytes(scalarBytes(r), scalarBytes(isHigh ? Fn.neg(s) : s));
  return { signature, recovery: recovery ^ Number(isHigh) };
}

/** Verifies the signature. The native engine cannot verify a bare digest, so that case uses `@noble/curves`. */
function isValid(engine: PublicEngine, wanted: SigningRequest, signature: Uint8Array): boolean {
  const { curve } = wanted.key.term;
  const publicKey = publicKeyOf(wanted.key);
  return "digest" in wanted
    ? CURVES[curve].ecdsa.verify(signature, wanted.digest, publicKey, { prehash: false })
    : engine.verify(curve, publicKey, wanted.message, signature);
}
