/** One signer's side of one nonce: its dealing, its part of the signature, and its answers during blame. */
import { concatBytes, equalBytes, type Randomness } from "../bytes.js";
import { type Point, scalarBytes, sumOfCommitments } from "./curve.js";
import { commitmentsOfDealing, deal, dealingDigest, unsealShares } from "./dealing.js";
import { type Engine, wipe } from "./engine.js";
import { badRequest, nonceGone } from "./errors.js";
import type { Answer, Dealing, Request, Testimony } from "./messages.js";
import { prove } from "./proof.js";
import type { Secrets } from "./secrets.js";
import {
  accountDigest,
  maskNumbers,
  NONCE_POLYNOMIALS,
  partClaim,
  type Round,
  roundOf,
  testimonyDigest,
  weightOf,
} from "./signing.js";
import { isSignedWith, type Keyring, type Pair } from "./term-keys.js";
import type { KeyShare, SharedKey } from "./types.js";

export interface Tools {
  readonly engine: Engine;
  readonly secrets: Secrets;
  readonly random: Randomness;
  readonly keyring: Keyring;
}

export interface SessionOptions {
  /** Digest of the signing request. */
  readonly order: Uint8Array;
  readonly signers: readonly Pair[];
  readonly share: KeyShare;
  readonly h: bigint;
}

/**
 * Shares of three secrets: the nonce k, the "blind" b by which k is multiplied before it is revealed, and the "hider",
 * which is the randomness of the Pedersen commitments to b.
 */
type Shares = [Uint8Array, Uint8Array, Uint8Array];

/** The states of a session. It never returns to `dealt`, so a nonce signs at most once. */
type State =
  | { readonly name: "dealt" }
  /** The session was erased, or a step was started and did not complete. */
  | { readonly name: "closed" }
  /** The second round was answered. `signed` is missing if the received shares were invalid. */
  | {
      readonly name: "answered";
      readonly dealings: Request<"sign">["dealings"];
      readonly signed?: { readonly round: Round; readonly part: Uint8Array };
    }
  | { readonly name: "accounted"; readonly round: Round; readonly disputed: Set<number> };

export class NonceSession {
  readonly dealing: Dealing;
  readonly #tools: Tools;
  readonly #order: Uint8Array;
  readonly #signers: readonly Pair[];
  readonly #place: number;
  readonly #key: SharedKey;
  readonly #h: bigint;
  readonly #digest: Uint8Array;
  /** A copy of the key share, because the host may erase its own copy between the two rounds. */
  readonly #share: Uint8Array;
  readonly #blind: readonly Uint8Array[];
  readonly #hider: readonly Uint8Array[];
  #state: State = { name: "dealt" };
  #testimony: Testimony | undefined;

  constructor(tools: Tools, { order, signers, share, h }: SessionOptions) {
    const { engine, secrets, random, keyring } = tools;
    this.#tools = tools;
    this.#order = order;
    this.#signers = signers;
    this.#place = signers.findIndex(({ key }) => key.seat === keyring.own.seat);
    this.#key = share.key;
    this.#h = h;
    this.#share = Uint8Array.from(share.secret);
    const size = share.key.term.f + 1;
    const drawn = secrets.draw(NONCE_POLYNOMIALS * size);
    const nonce = drawn.slice(0, size);
    this.#blind = drawn.slice(size, 2 * size);
    this.#hider = drawn.slice(2 * size);
    const polynomials = [nonce, this.#blind, this.#hider] as const;
    this.dealing = deal({ engine, secrets, random, order, dealer: keyring.own, receivers: signers, polynomials });
    this.#digest = dealingDigest(engine, order, keyring.own, this.dealing);
    wipe(...nonce);
  }

  sign(request: Request<"sign">): Answer<"sign"> {
    if (this.#state.name !== "dealt") throw nonceGone("was used");
    // Close the session first: two partial signatures with the same nonce would reveal the key share.
    this.#state = { name: "closed" };
    try {
      return this.#sign(request);
    } finally {
      wipe(this.#share);
    }
  }

  #sign({ dealings: relayed, commitments }: Request<"sign">): Answer<"sign"> {
    const { engine, secrets, keyring } = this.#tools;
    const { curve, field } = secrets;
    const { seat } = keyring.own;
    this.#expectAll(relayed);
    const own = relayed[this.#place];
    // Require this session's fresh dealing. Otherwise an owner could repeat a request and relay the earlier dealings,
    // which still decrypt and would reproduce the earlier nonce.
    if (own === undefined || !equalBytes(own.salt, this.dealing.salt) || !equalBytes(own.digest, this.#digest)) {
      throw badRequest(`the dealing of seat ${seat} is missing or changed`);
    }
    const nonce = curve.points(commitments, this.#key.term.f + 1, "commitments");
    // Copies, since the decoder can return views of the caller's buffer.
    const dealings = relayed.map(({ salt, digest, sealed }) => ({
      salt: Uint8Array.from(salt),
      digest: Uint8Array.from(digest),
      sealed: Uint8Array.from(sealed),
    }));
    const received = dealings.flatMap(({ salt, sealed }, i) => {
      const shares = this.#unseal(i, salt, sealed);
      return shares === undefined ? [] : [shares];
    });
    const k = secrets.sum(received.map((shares) => shares[0]));
    const blind = secrets.sum(received.map((shares) => shares[1]));
    wipe(...received.flat());
    if (received.length < dealings.length || !secrets.matches(k, curve.commitmentAt(nonce, seat))) {
      wipe(k, blind);
      this.#state = { name: "answered", dealings };
      return { kind: "spoilt", value: {} };
    }

    const round = roundOf(engine, {
      key: this.#key,
      seats: this.#signers.map(({ key }) => key.seat),
      h: this.#h,
      nonce,
      order: this.#order,
      dealings,
      commitments,
    });
    const weighted = field.multiply(blind, scalarBytes(weightOf(round, seat)));
    const shifted = field.add(k, scalarBytes(round.shift));
    const keyed = secrets.multiplyAdd(this.#share, scalarBytes(round.r), scalarBytes(this.#h));
    const [maskU, maskV] = this.#sumOfMasks(round, 2) as [Uint8Array, Uint8Array];
    const part = concatBytes(
      secrets.multiplyAdd(weighted, shifted, maskU),
      secrets.multiplyAdd(weighted, keyed, maskV),
    );
    wipe(k, blind, weighted, shifted, keyed, maskU, maskV);
    this.#state = { name: "answered", dealings, signed: { round, part } };
    return { kind: "part", value: part };
  }

  /**
   * First step of blame: signs this member's dealing, together with Pedersen commitments to its blinding polynomial.
   */
  testify(): Testimony {
    if (this.#testimony !== undefined) return this.#testimony;
    if (this.#state.name === "dealt" || this.#state.name === "closed") throw badRequest("blame needs a second round");
    const { engine, secrets, keyring } = this.#tools;
    const blinds = concatBytes(...this.#blind.map((value, i) => secrets.commit(value, this.#hider[i] as Uint8Array)));
    this.#testimony = { blinds, signature: keyring.sign(testimonyDigest(engine, this.#digest, blinds)) };
    return this.#testimony;
  }

  /**
   * Second step of blame: accuses a dealer that signed a wrong share, or proves that this member's part was correct.
   */
  account({ dealings }: Request<"account">): Answer<"account"> {
    const state = this.#state;
    if (state.name !== "answered") throw nonceGone("has no second round that is still to be accounted for");
    this.#state = { name: "closed" };
    const { engine, secrets, keyring } = this.#tools;
    const { curve } = secrets;
    const { seat } = keyring.own;
    const { term } = this.#key;
    this.#expectAll(dealings);

    const received: Shares[] = [];
    const allBlinds: Point[][] = [];
    try {
      for (const [i, { dealing, testimony }] of dealings.entries()) {
        const dealer = (this.#signers[i] as Pair).key;
        const digest = dealingDigest(engine, this.#order, dealer, dealing);
        const nonce = commitmentsOfDealing(term, term.t, dealing);
        const blinds = curve.points(testimony.blinds, term.f + 1, "testimony.blinds");
        const [sealed, used] = [dealing.sealed[this.#place] as Uint8Array, state.dealings[i]];
        if (
          !used ||
          !equalBytes(digest, used.digest) ||
          !equalBytes(sealed, used.sealed) ||
          !equalBytes(dealing.salt, used.salt)
        ) {
          throw badRequest(`the dealing of seat ${dealer.seat} is not that of the second round`);
        }
        if (!isSignedWith(engine, dealer, testimonyDigest(engine, digest, testimony.blinds), testimony.signature)) {
          throw badRequest(`the term key of seat ${dealer.seat} has not signed its dealing`);
        }
        const shares = this.#unseal(i, dealing.salt, sealed);
        if (shares !== undefined) received.push(shares);
        const isRight =
          shares !== undefined &&
          secrets.matches(shares[0], curve.commitmentAt(nonce, seat)) &&
          curve.computed(secrets.commit(shares[1], shares[2])).equals(curve.commitmentAt(blinds, seat));
        if (!isRight) return { kind: "complaint", value: { dealer: dealer.seat, opening: keyring.open(dealer) } };
        allBlinds.push(blinds);
      }
      if (state.signed === undefined) throw badRequest("the commitments of the second round are not the dealers' sum");

      const { round, part } = state.signed;
      const masks = this.#signers.map((pair, i) =>
        i === this.#place ? new Uint8Array(0) : this.#commitToMasks(round, pair),
      );
      const blinds = sumOfCommitments(allBlinds);
      const claim = partClaim(engine, round, { seat, part: curve.scalars(part, 2, "part"), masks, blinds });
      const sums = this.#sumOfMasks(round, 4);
      const witness = [
        ...[1, 2].map((j) => secrets.sum(received.map((shares) => shares[j] as Uint8Array))),
        ...sums.slice(2),
      ];
      const proof = prove(engine, secrets, claim, witness);
      wipe(...witness, ...sums);
      this.#state = { name: "accounted", round, disputed: new Set() };
      return { kind: "account", value: { masks, proof, signature: keyring.sign(claim.context) } };
    } finally {
      wipe(...received.flat());
    }
  }

  /**
   * Third step of blame: reveals the secret seed shared with a peer, but only if that peer has signed wrong commitments
   * to the masking values that both derive from this seed.
   */
  dispute({ peer, masks, signature }: Request<"dispute">): Uint8Array {
    const state = this.#state;
    if (state.name !== "accounted" || state.disputed.has(peer))
      throw nonceGone(`has no open dispute with seat ${peer}`);
    const { engine, keyring } = this.#tools;
    const pair = this.#signers.find(({ key }) => key.seat === peer);
    if (pair === undefined || peer === keyring.own.seat) throw badRequest(`seat ${peer} is not another signer`);
    state.disputed.add(peer);
    this.#expectAll(masks);
    if (!isSignedWith(engine, pair.key, accountDigest(engine, state.round.context, peer, masks), signature)) {
      throw badRequest(`the term key of seat ${peer} has not signed these masks for this context`);
    }
    if (equalBytes(masks[this.#place] as Uint8Array, this.#commitToMasks(state.round, pair))) {
      throw badRequest(`seat ${peer} has committed to the right masks`);
    }
    return keyring.open(pair.key);
  }

  erase(): void {
    this.#state = { name: "closed" };
    wipe(this.#share, ...this.#blind, ...this.#hider);
  }

  #expectAll(items: readonly unknown[]): void {
    const { length } = this.#signers;
    if (items.length !== length) throw badRequest(`it has ${items.length} items for ${length} signers`);
  }

  #unseal(place: number, salt: Uint8Array, sealed: Uint8Array): Shares | undefined {
    const { key: dealer, seed } = this.#signers[place] as Pair;
    const envelope = { order: this.#order, dealer, salt, seed };
    return unsealShares(this.#tools.engine, this.#tools.secrets, envelope, sealed, NONCE_POLYNOMIALS) as
      Shares | undefined;
  }

  #masksWith({ context }: Round, { seed }: Pair, count: 2 | 4): Uint8Array[] {
    const numbers = maskNumbers(this.#tools.engine, seed, context, count);
    const masks = numbers.map((number) => this.#tools.secrets.field.reduce(number));
    wipe(...numbers);
    return masks;
  }

  #sumOfMasks(round: Round, count: 2 | 4): Uint8Array[] {
    const { add, subtract } = this.#tools.secrets.field;
    let sums: Uint8Array[] = Array.from({ length: count }, () => new Uint8Array(32));
    for (const [i, pair] of this.#signers.entries()) {
      if (i === this.#place) continue;
      const masks = this.#masksWith(round, pair, count);
      sums = sums.map((sum, j) => (this.#place < i ? add : subtract)(sum, masks[j] as Uint8Array));
      wipe(...masks);
    }
    return sums;
  }

  #commitToMasks(round: Round, pair: Pair): Uint8Array {
    const masks = this.#masksWith(round, pair, 4);
    const points = [0, 1].map((j) => this.#tools.secrets.commit(masks[j] as Uint8Array, masks[j + 2] as Uint8Array));
    wipe(...masks);
    return concatBytes(...points);
  }
}
