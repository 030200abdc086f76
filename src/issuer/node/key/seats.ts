/** This validator's part in threshold ECDSA for each term: its term keys, which stay in memory, and its connections. */
import { randomBytes } from "node:crypto";

import type { Engine } from "../../../base/crypto/ecdsa/engine.js";
import { Member } from "../../../base/crypto/ecdsa/member.js";
import {
  decodeEcdsaAnswer,
  decodeEcdsaRequest,
  encodeEcdsaAnswer,
  encodeEcdsaRequest,
} from "../../../base/crypto/ecdsa/messages.js";
import { Peers as SharingPeers } from "../../../base/crypto/ecdsa/peers.js";
import type { Fault, Transport } from "../../../base/crypto/ecdsa/types.js";
import { expectToken } from "../../../base/net/server-errors.js";
import type { TlsIdentity } from "../../../base/net/tls-identity.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Peers, SigningStatus } from "../../../committee/node/published.js";
import { ISSUER_KEY_PATH } from "../../core/key-messages.js";
import { keyPending, unconfirmedTermKey } from "./errors.js";
import type { KeyFiles } from "./key-files.js";
import type { KeyMetrics } from "./metrics.js";
import { BLAME_QUOTA, type KeyPolicy } from "./policy.js";
import { StepLink } from "./step-link.js";
import { TermKeyCheck, trustedTermKeys } from "./term-key-check.js";
import { type IssuerTerm, type IssuerEpochs, signAsSeat } from "./terms.js";

export interface SeatsOptions {
  readonly engine: Engine;
  readonly terms: IssuerEpochs;
  readonly files: KeyFiles;
  readonly policy: KeyPolicy;
  readonly signingStatus: SigningStatus;
  readonly account: string;
  readonly identity: TlsIdentity;
  /** Opens connections to the other members of a term. */
  readonly connect: (term: IssuerTerm) => Peers;
  /** Returns milliseconds from a monotonic clock. */
  readonly monotonic: () => number;
  readonly clock: Clock;
  readonly metrics: KeyMetrics;
  readonly log: Logger;
}

/** This validator's connections to the members of one term. */
export interface Reach {
  readonly peers: Peers;
  /** Tracks the other members' term keys, and which members are excluded for faults. */
  readonly sharing: SharingPeers;
  /** Lets steps share batches. Use it only for steps that are answered quickly: a batch waits for its slowest step. */
  readonly batched: Transport;
  readonly check: TermKeyCheck;
}

/**
 * Rate limit for runs of the blame protocol that this member starts, with up to three steps each. It stays below the
 * signers' quota, yet allows more than one run a minute for each of 10 cheaters.
 */
export const OWN_BLAMES = { perSecond: BLAME_QUOTA.perSecond / 4, burst: BLAME_QUOTA.burst / 4 } as const;
/** Smallest wall-clock jump, in milliseconds, that ages nonces. Counting smaller steps would add up rounding errors. */
const CLOCK_STEP = 5_000;
/** The timeout is shorter than that of the order which waits for the term key. */
const TERM_KEY_LIMITS = { timeoutMilliseconds: 3_000, maximumAnswerBytes: 4_096 } as const;

/**
 * Returns a time that never goes back, and also follows each jump of the wall clock forwards. Such a jump may be the only sign that
 * the machine has resumed from a snapshot, whose nonces may have been used since.
 */
function ageing({ monotonic, clock }: Pick<SeatsOptions, "monotonic" | "clock">): () => number {
  let [time, steady, wall] = [0, monotonic(), clock.now()];
  return () => {
    const now = [monotonic(), clock.now()] as const;
    time += Math.max(now[0] - steady, now[1] - wall > CLOCK_STEP ? now[1] - wall : 0);
    [steady, wall] = now;
    return time;
  };
}

export class Seats {
  readonly #options: SeatsOptions;
  readonly #members = new Map<IssuerTerm, Member>();
  readonly #reaches = new Map<IssuerTerm, Reach>();
  readonly #blames: TokenBuckets;
  #office: IssuerTerm | undefined;
  #stop = new AbortController();

  constructor(options: SeatsOptions) {
    this.#options = options;
    this.#blames = new TokenBuckets({ ...OWN_BLAMES, now: () => options.clock.now() });
  }

  /** Aborted when another committee takes office, or the validator stops. */
  get signal(): AbortSignal {
    this.#follow();
    return this.#stop.signal;
  }

  /** Epochs for which this process has term keys. */
  get epochs(): number[] {
    return [...this.#members.keys()].map(({ epoch }) => epoch);
  }

  /**
   * Handles a current member's request to the seat that this validator holds, or held, in `epoch`.
   * @throws SwarmkeepError `issuer-key-pending`, `issuer-term-key`, `place-in-doubt`, those of `KeyPolicy` and of
   *   threshold ECDSA
   */
  async answer(epoch: number, caller: string, request: Uint8Array): Promise<Uint8Array> {
    const { terms, policy, signingStatus } = this.#options;
    const { office, seat } = policy.expectMember(caller);
    const decoded = decodeEcdsaRequest(request);
    const unconfirmed = await this.reach(office).check.objection(trustedTermKeys(decoded), seat);
    if (policy.expectMember(caller).office !== office) throw keyPending("key of the next committee yet");
    const term = terms.of(epoch);
    if (term?.seat === undefined || !this.#isNeeded(term)) throw keyPending(`seat or share in epoch ${epoch}`);
    // The instance lease is checked here because the second signing round does not consult the policy. A former member
    // has no lease and needs none, since it only creates fresh dealings for handovers.
    if (term === office) signingStatus.inOffice();
    if (unconfirmed === undefined) return this.#memberOf(term, term.seat).answer(caller.toLowerCase(), request);
    // An honest owner may still have the keys that the signers had before they restarted.
    if (decoded.kind === "dealNonce") return encodeEcdsaAnswer("dealNonce", { kind: "stale", value: unconfirmed });
    throw unconfirmedTermKey(unconfirmed);
  }

  /** Returns this process's public term key, as the answer to step 0. @throws SwarmkeepError `issuer-key-pending` */
  async termKey(epoch: number): Promise<Uint8Array> {
    const { terms, account } = this.#options;
    const term = terms.current;
    if (term?.epoch !== epoch || term.seat === undefined) throw keyPending(`seat in office in epoch ${epoch}`);
    return this.#memberOf(term, term.seat).answer(account, encodeEcdsaRequest("termKey", {}));
  }

  reach(term: IssuerTerm): Reach {
    this.#follow();
    const known = this.#reaches.get(term);
    if (known !== undefined) return known;
    const { engine, connect, account, monotonic, metrics, log } = this.#options;
    const { epoch, seat: own } = term;
    const peers = connect(term);
    const links = Array.from({ length: term.sharing.n }, (_, i) => new StepLink({ peers, seat: i + 1, epoch }));
    const transport =
      (method: "send" | "sendBatched"): Transport =>
      (seat, request, signal) =>
        seat === own ? this.answer(epoch, account, request) : (links[seat - 1] as StepLink)[method](request, signal);
    const onFault = ({ seat, isProven, reason, cause }: Fault): void => {
      metrics.faults.inc({ kind: isProven ? "proven" : "silent" });
      if (isProven)
        log.warn(
          { seat, epoch, reason },
          "a member cheated with the P-256 issuer's key, and is excluded for this term",
        );
      else log.debug({ seat, epoch, reason, error: cause }, "a member took no part in work of the P-256 issuer");
    };
    const sharing = new SharingPeers({
      engine,
      term: term.sharing,
      ask: transport("send"),
      now: monotonic,
      onFault,
      admitBlame: () => expectToken(this.#blames.take(""), "for blame after wrong signatures of the P-256 issuer"),
      ...(own && { first: own }),
    });
    const check = new TermKeyCheck(term.sharing.f, async (seat) => {
      const path = `${ISSUER_KEY_PATH.termKey}/${epoch}`;
      const answer = seat === own ? this.termKey(epoch) : peers.get(seat, path, TERM_KEY_LIMITS);
      return decodeEcdsaAnswer(await answer, "termKey");
    });
    const reach = { peers, sharing, batched: transport("sendBatched"), check };
    this.#reaches.set(term, reach);
    return reach;
  }

  /** Drops old nonces, and erases the term keys of each past term of which no share is left. */
  sweep(): void {
    this.#follow();
    for (const [term, member] of this.#members) {
      if (this.#isNeeded(term)) member.sweep();
      else this.#erase(term);
    }
  }

  close(): void {
    this.#disconnect("key while it stops");
    for (const term of this.#members.keys()) this.#erase(term);
  }

  #isNeeded(term: IssuerTerm): boolean {
    const { terms, files } = this.#options;
    if (term === terms.current) return true;
    return files.shares().some(({ record }) => record.generation === term.generation && record.epoch === term.epoch);
  }

  #memberOf(term: IssuerTerm, seat: number): Member {
    const { engine, identity, policy } = this.#options;
    const member =
      this.#members.get(term) ??
      new Member({
        engine,
        random: (length) => randomBytes(length),
        now: ageing(this.#options),
        term: term.sharing,
        seat,
        signAsSeat: (message) => signAsSeat(identity, message),
        host: policy.hostOf(term),
      });
    this.#members.set(term, member);
    return member;
  }

  #erase(term: IssuerTerm): void {
    this.#members.get(term)?.erase();
    this.#members.delete(term);
  }

  #follow(): void {
    const { current } = this.#options.terms;
    if (current === this.#office) return;
    this.#office = current;
    this.#disconnect("key of the next committee yet");
    this.#stop = new AbortController();
  }

  #disconnect(lacking: string): void {
    this.#stop.abort(keyPending(lacking));
    for (const { peers } of this.#reaches.values()) peers.close();
    this.#reaches.clear();
  }
}
