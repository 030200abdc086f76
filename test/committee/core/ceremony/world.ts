/**
 * A simulation of members and a ledger in an order that the test chooses, with crashes, delays, and unavailable or
 * dishonest members.
 */
import { concatBytes, equalBytes, type Randomness } from "../../../../src/base/crypto/bytes.js";
import { encodeDealing, makeDealing, parseDealing, type Dealing } from "../../../../src/base/crypto/dealing.js";
import { ed, g1, type GroupName } from "../../../../src/base/crypto/group.js";
import { openShare } from "../../../../src/base/crypto/opening.js";
import { verificationRoot } from "../../../../src/base/crypto/outcome.js";
import { type CeremonyKind } from "../../../../src/base/crypto/transcript.js";
import { assembleSignature, type PartialSignature } from "../../../../src/base/crypto/threshold-bls.js";
import type { CeremonyEffect } from "../../../../src/committee/core/ceremony/effects.js";
import { CeremonyMember, type Incumbents } from "../../../../src/committee/core/ceremony/engine.js";
import {
  decodeState,
  encodeState,
  wipeState,
  type CeremonyState,
  type HeldShares,
} from "../../../../src/committee/core/ceremony/state.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import { EIGHT_TORSION, seeded } from "../../../base/crypto/ceremony-fixture.js";
import { Ledger } from "./ledger.js";
import { rogueDealing } from "./rogue-dealer.js";
import { INFINITE_SIGNATURE, NONZERO_SHARES, zeroingDealing } from "./zero-dealer.js";

/** A member's deviation from the protocol. */
export type Behaviour =
  | "honest"
  | "silent"
  | "never-deals"
  | "bad-g1-share"
  | "bad-ed25519-share"
  | "garbage-share"
  | "wrong-commitment"
  | "malformed-g1"
  | "malformed-ed25519"
  | "small-order"
  | "copied-key"
  | "false-complaint"
  /** Deals a constant other than its own share. */
  | "other-constant"
  /** Deals last, for an Ed25519 key of its own, and never complains. */
  | "rogue-key"
  /** Deals last, so that both of its combined shares are zero. Its partial signature is the point at infinity. */
  | "zero-share"
  /** Never complains. */
  | "accomplice";

export interface WorldSetup {
  readonly n: number;
  readonly kind?: CeremonyKind;
  readonly ceremony?: bigint;
  /** Candidates in order; the first n are invited. */
  readonly behaviours: readonly Behaviour[];
  /**
   * The committee in office of a resharing, with the shares of its members, whose accounts are also in the simulation.
   */
  readonly incumbents?: Incumbents;
  readonly incumbentShares?: ReadonlyMap<string, Incumbents["shares"]>;
  /** Behaviour by seat (index 0 is seat 1) of members in office that are not candidates. */
  readonly incumbentBehaviours?: readonly Behaviour[];
  /** Number of the first candidate, so that committees can have different members. */
  readonly firstAccount?: number;
  readonly seed: string;
  /** As at contracts before release 5. */
  readonly sumsDealings?: boolean;
  /** Probability in percent that a member is restarted between storing its state and sending. */
  readonly crashes?: number;
  /** Restarts a member whenever its stored state has changed, before it sends anything. */
  readonly crashAtEveryState?: boolean;
}

export function accountOf(index: number): string {
  return `0x${(0xa0 + index).toString(16).repeat(20)}`;
}

interface Player {
  readonly account: string;
  readonly behaviour: Behaviour;
  engine: CeremonyMember;
  /** The state on disk. */
  stored: Uint8Array | undefined;
  /** The stored state, in memory. */
  state: CeremonyState | undefined;
  read: number;
  signature: { effect: Extract<CeremonyEffect, { name: "sign-activation" }>; partial: PartialSignature } | undefined;
  complained: boolean;
}

export class World {
  readonly ledger: Ledger;
  readonly players: Player[];
  readonly #setup: WorldSetup;
  readonly #random: Randomness;
  readonly meshId = new Uint8Array(32).fill(7);
  readonly contract = new Uint8Array(20).fill(8);

  constructor(setup: WorldSetup) {
    this.#setup = setup;
    this.#random = seeded(setup.seed);
    const candidates = setup.behaviours.map((_, i) => accountOf((setup.firstAccount ?? 0) + i));
    const inOffice = setup.incumbents?.accounts ?? [];
    this.ledger = new Ledger({
      kind: setup.kind ?? "generation",
      n: setup.n,
      candidates,
      incumbents: inOffice,
      verificationRoot: setup.incumbents && verificationRoot(setup.incumbents.keys.verificationKeys),
      meshId: this.meshId,
      contract: this.contract,
      ceremony: setup.ceremony ?? 1n,
    });
    const extra = inOffice.filter((account) => !candidates.includes(account));
    this.players = [...candidates, ...extra].map((account, i) => ({
      account,
      behaviour: setup.behaviours[i] ?? setup.incumbentBehaviours?.[inOffice.indexOf(account)] ?? "honest",
      engine: this.#start(account),
      stored: undefined,
      state: undefined,
      read: 0,
      signature: undefined,
      complained: false,
    }));
  }

  /** Runs until the committee is in office, or the ceremony is abandoned. */
  run(maximumRounds = 400): void {
    for (let round = 0; round < maximumRounds && this.ledger.phase !== "active"; round++) this.round();
    // All members process the end.
    for (const player of this.players) if (player.behaviour !== "silent") this.#turn(player, false);
  }

  round(): void {
    const order = this.players.map((player) => ({ player, key: this.#percent() })).sort((a, b) => a.key - b.key);
    for (const { player } of order) {
      if (player.behaviour !== "silent" && this.#percent() < 80) this.#turn(player, true);
    }
    this.#activate();
    this.ledger.now += 11;
  }

  /** Returns the shares of honest members by seat. */
  held(): Map<number, HeldShares> {
    const held = new Map<number, HeldShares>();
    for (const player of this.players) {
      const state = player.stored && decodeState(player.stored);
      if (state?.held) held.set(state.held.seat, state.held);
    }
    return held;
  }

  restart(player: Player, sumsDealings?: boolean): void {
    player.engine = this.#start(player.account, player.stored, sumsDealings);
    player.state = undefined;
    player.read = 0;
  }

  #turn(player: Player, mayCrash: boolean): void {
    const { events } = this.ledger;
    while (player.read < events.length) player.engine.apply(events[player.read++] as (typeof events)[0]);
    const { state, effects } = player.engine.step(this.ledger.now);
    const before = player.stored;
    player.stored = encodeState(state);
    // Erases the old state, like after storing the new one.
    if (player.state !== undefined && player.state !== state) wipeState(player.state, state);
    player.state = state;
    const changed = before === undefined || !equalBytes(before, player.stored);
    if (mayCrash && changed && this.#setup.crashAtEveryState) return this.restart(player);
    if (mayCrash && this.#percent() < (this.#setup.crashes ?? 0)) return this.restart(player);
    for (const effect of [...effects].map((own) => this.#corrupt(player, own))) {
      if (effect === undefined) continue;
      if (effect.name === "sign-activation") {
        const share = decodeState(player.stored).held?.shares.g1 as Uint8Array;
        const signature = player.behaviour === "zero-share" ? INFINITE_SIGNATURE : blstBls.sign(share, effect.digest);
        player.signature = { effect, partial: { seat: effect.receiver, signature } };
      } else {
        this.ledger.submit(player.account, effect);
      }
    }
  }

  /** Members exchange partial signatures, and one of them activates. */
  #activate(): void {
    const signed = this.players.flatMap((player) => {
      const { signature } = player;
      return signature && signature.effect.attempt === this.ledger.attempt ? [signature] : [];
    });
    const { t } = quorumOf(this.#setup.n);
    const ready = signed.find(({ effect }) => effect.ready);
    if (ready === undefined || signed.filter(({ partial }) => partial.signature !== INFINITE_SIGNATURE).length < t)
      return;
    const { outcome, digest } = ready.effect;
    const verificationKeys = new Map(outcome.verificationKeys.map((key) => [key.seat, key.g1]));
    const key = { groupKey: outcome.bls, t, verificationKeys };
    const partials = signed.map(({ partial }) => partial);
    this.ledger.activate(ready.effect, assembleSignature(blstBls, key, digest, partials).signature);
  }

  #start(account: string, stored?: Uint8Array, sumsDealings = this.#setup.sumsDealings ?? false): CeremonyMember {
    const { incumbents, incumbentShares, ceremony = 1n } = this.#setup;
    const held = incumbentShares?.get(account);
    // The engine refuses to deal zero, so it makes another dealing, which `#dealZero` replaces.
    const shares = held?.g1.every((byte) => byte === 0) ? NONZERO_SHARES : held;
    return new CeremonyMember(
      {
        account,
        ceremony,
        meshId: this.meshId,
        chainId: 31337n,
        contract: this.contract,
        office: { generation: 0n, epoch: 0n },
        ...(incumbents && { incumbents: shares ? { ...incumbents, shares } : incumbents }),
        sumsDealings,
        random: this.#random,
      },
      stored && decodeState(stored),
    );
  }

  /** Returns what a dishonest member sends instead. */
  #corrupt(player: Player, effect: CeremonyEffect): CeremonyEffect | undefined {
    const { behaviour } = player;
    if (effect.name === "complain" && (behaviour === "rogue-key" || behaviour === "accomplice")) return undefined;
    if (effect.name === "deal") {
      if (behaviour === "rogue-key") return this.#dealRogue(player, effect);
      if (behaviour === "zero-share") return this.#dealZero(player, effect);
      if (behaviour === "never-deals") return undefined;
      const { kind, n, t } = player.engine.view;
      if (behaviour === "other-constant") return { ...effect, dealing: this.#dealOther(player, effect) };
      const dealing = corruptDealing(behaviour, parseDealing(effect.dealing, kind, n, t), effect.seat, player.engine);
      return { ...effect, dealing: encodeDealing(dealing) };
    }
    if (
      effect.name === "acknowledge" &&
      player.engine.view.phase === "complain" &&
      behaviour === "false-complaint" &&
      !player.complained
    ) {
      player.complained = true;
      return this.#falseComplaint(player, effect);
    }
    return effect;
  }

  #dealRogue(
    { engine: { view } }: Player,
    effect: Extract<CeremonyEffect, { name: "deal" }>,
  ): CeremonyEffect | undefined {
    if (view.dealings.size < view.seated.length - 1) return undefined;
    const others = [...view.dealings].filter(([seat]) => seat <= view.t).map(([, dealing]) => dealing);
    const honest = this.players.flatMap(({ account, behaviour }) =>
      behaviour === "honest" ? (view.seatOf(account) ?? []) : [],
    );
    const own = parseDealing(effect.dealing, view.kind, view.n, view.t);
    return { ...effect, dealing: encodeDealing(rogueDealing(own, others, honest)) };
  }

  #dealZero(player: Player, effect: Extract<CeremonyEffect, { name: "deal" }>): CeremonyEffect | undefined {
    const { account, engine, state } = player;
    const { view } = engine;
    if (view.dealings.size < view.seated.length - 1) return undefined;
    const { ceremony, attempt, seat } = effect;
    const dealing = zeroingDealing(view, {
      context: { meshId: this.meshId, contract: this.contract, ceremony, attempt },
      dealer: seat,
      receiver: view.seatOf(account) as number,
      secret: state?.receivingSecret as Uint8Array,
      held: this.#setup.incumbentShares?.get(account),
      random: this.#random,
    });
    return { ...effect, dealing };
  }

  /** Creates a valid dealing of another constant. */
  #dealOther({ engine }: Player, { ceremony, attempt, seat }: Extract<CeremonyEffect, { name: "deal" }>): Uint8Array {
    const context = { meshId: this.meshId, contract: this.contract, ceremony, attempt };
    const { t } = engine.view;
    const receivers = engine.view.receivingKeys();
    const constants = { g1: 5n, ed25519: 6n };
    return makeDealing({ context, dealer: seat, t, receivers, constants, random: this.#random });
  }

  #falseComplaint(player: Player, effect: Extract<CeremonyEffect, { name: "acknowledge" }>): CeremonyEffect {
    const { view } = player.engine;
    const stored = decodeState(player.stored as Uint8Array).receivingSecret as Uint8Array;
    const secret = BigInt(`0x${Buffer.from(stored).toString("hex")}`);
    const [dealer, dealing] = [...view.dealings].find(([seat]) => seat !== effect.receiver) as [number, Dealing];
    const { ceremony, attempt, receiver } = effect;
    const context = { meshId: this.meshId, contract: this.contract, ceremony, attempt };
    const defect: GroupName = "ed25519";
    const opening = openShare(context, dealer, dealing, receiver, secret, defect, this.#random);
    return { name: "complain", ceremony, attempt, dealer, receiver, defect, opening };
  }

  #percent(): number {
    const [high, low] = this.#random(2) as unknown as [number, number];
    return ((high * 256 + low) / 65536) * 100;
  }
}

function corruptDealing(behaviour: Behaviour, dealing: Dealing, seat: number, engine: CeremonyMember): Dealing {
  const victim = seat % engine.view.seated.length;
  const changeShare = (change: (sealed: Uint8Array) => Uint8Array): Dealing => ({
    ...dealing,
    sealedShares: dealing.sealedShares.map((sealed, i) => (i === victim ? change(sealed) : sealed)),
  });
  const flipLast = (bytes: Uint8Array, at: number) =>
    concatBytes(bytes.subarray(0, at), Uint8Array.of((bytes[at] as number) ^ 1), bytes.subarray(at + 1));
  const replace = (list: readonly Uint8Array[], by: Uint8Array) => list.map((own, i) => (i === 1 ? by : own));
  switch (behaviour) {
    case "bad-g1-share":
      return changeShare((sealed) => flipLast(sealed, 31));
    case "bad-ed25519-share":
      return changeShare((sealed) => flipLast(sealed, 63));
    case "garbage-share":
      return changeShare((sealed) => sealed.map((byte) => byte ^ 0xa5));
    case "wrong-commitment":
      return { ...dealing, edCommitments: replace(dealing.edCommitments, ed.base.toBytes()) };
    case "malformed-g1":
      return { ...dealing, g1Commitments: replace(dealing.g1Commitments, new Uint8Array(48).fill(0xff)) };
    case "malformed-ed25519":
      return { ...dealing, edCommitments: replace(dealing.edCommitments, new Uint8Array(32).fill(0xff)) };
    case "small-order":
      return {
        ...dealing,
        edCommitments: dealing.edCommitments.map((own) => ed.decode(own).add(EIGHT_TORSION).toBytes()),
      };
    case "copied-key":
      return { ...dealing, ephemeralKey: [...engine.view.dealings.values()][0]?.ephemeralKey ?? g1.base };
    default:
      return dealing;
  }
}
