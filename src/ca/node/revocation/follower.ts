/**
 * Fetches the newest revocation head and CRLs from members, verified with the group keys, so that no port of this
 * validator serves superseded ones. Members do so too, since they can miss a signature or lose their ledger node.
 * A validator out of office also fetches the committee list, by which a device with an outdated list finds the members.
 */
import { decodeBundle } from "../../core/bundle.js";
import { decodeCommitteeList, verifyCommitteeList } from "../../core/committee-list.js";
import { deltaBase } from "../../core/crl.js";
import { type DrlHead, type HeadTrust, decodeSignedDrlHead, drlHeadToSign } from "../../core/drl.js";
import { type SignatureChecks, verifyByGroup } from "../../../base/encoding/signatures.js";
import type { Projection } from "../../../ledger/projection.js";
import { tickAt } from "../../../ledger/ticks.js";
import { CA_PATH } from "../../core/paths.js";
import { meshAuthority } from "../../core/x509/x509-authority.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { Logger } from "../../../base/runtime/log.js";
import { type Clock, pause, seconds, steadySeconds } from "../../../base/runtime/clock.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { CLOCK_SKEW_SECONDS, COSE_ALG } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Committee, FinalisedBlock, MeshContext, Peers } from "../../../committee/node/published.js";
import { type ListTrust, type ListsToFollow, fetchLists } from "./followed-lists.js";
import type { HeadStore } from "./head-store.js";
import { CRL_DOWNLOAD } from "./x509-files.js";

export interface FollowingOptions {
  readonly context: MeshContext;
  readonly projection: Projection;
  readonly committee: Pick<Committee, "generation" | "epoch"> & Pick<HeadTrust, "keys">;
  readonly heads: HeadStore;
  /** File of the signed committee list. */
  readonly listPath: string;
  readonly checks: SignatureChecks;
  readonly lists: readonly ListsToFollow[];
  readonly isInOffice: boolean;
  /** Set if a head of this term is stored already. A member skips that tick, and so fetches the committee list once. */
  readonly isLate?: boolean;
  /** The other members. `close` closes them. */
  readonly peers: Pick<Peers, "seats" | "get" | "close">;
  readonly clock: Clock;
  readonly log: Logger;
  /** The time from which ticks are counted, in seconds since 1970. */
  readonly start: number;
}

const MAXIMUM_BUNDLE_BYTES = 100_000;
const SECONDS = {
  /** Between two requests if no change is expected. */
  calm: 10,
  /** Between two requests after a failure, or while a change is expected. */
  urgent: 2,
  /** For which a change is expected after its tick. */
  expected: 60,
  /** The wait for a member before the next one is asked too. */
  patience: 5,
} as const;
/** Limit for the members that are read at once, since each can send a CRL of 64 MiB. */
const AT_ONCE = 3;

export class Following {
  readonly #options: FollowingOptions;
  readonly #tickSeconds: number;
  readonly #headSeconds: number;
  readonly #stop = new AbortController();
  readonly #listWrites = new WorkQueue();
  /** The seats that are being read. */
  readonly #reading = new Set<number>();
  #finalised: FinalisedBlock | undefined;
  /** In steady seconds. */
  #urgentUntil = -Infinity;
  /** The tick of the last committee list that was fetched. */
  #listTick = -1;

  constructor(options: FollowingOptions) {
    this.#options = options;
    this.#tickSeconds = Number(options.projection.genesis?.parameters.tickSeconds ?? 1n);
    this.#headSeconds = Number(options.projection.genesis?.parameters.headSeconds ?? 1n);
  }

  /** Asks the members in turn until `close`. It follows the clock, since this validator may get no more blocks. */
  async run(): Promise<void> {
    const [{ peers, clock }, { signal }] = [this.#options, this.#stop];
    this.#expectChange();
    // Start at a random member to spread the load.
    for (let turn = Math.floor(Math.random() * peers.seats.length); !signal.aborted; turn++) {
      const hasAnswered = await this.#ask(peers.seats[turn % peers.seats.length]);
      const next = steadySeconds(clock) + (hasAnswered ? SECONDS.calm : 0);
      do await pause(1_000 * SECONDS.urgent, signal, clock);
      while (!signal.aborted && steadySeconds(clock) < next && steadySeconds(clock) >= this.#urgentUntil);
    }
  }

  /** Asks more often after a revocation on the ledger, since devices may be waiting for it at this validator. */
  advance(finalised: FinalisedBlock): void {
    const before = this.#finalised;
    this.#finalised = finalised;
    if (before !== undefined && this.#options.projection.listDiffers(before.number, finalised.number))
      this.#expectChange();
  }

  close(): void {
    this.#stop.abort(new Error("the term ends or the validator stops"));
    this.#options.peers.close();
  }

  #expectChange(): void {
    const { isInOffice, clock } = this.#options;
    if (!isInOffice) this.#urgentUntil = steadySeconds(clock) + this.#tickSeconds + SECONDS.expected;
  }

  /** Returns the highest tick that an honest committee can have signed. Either the ledger or the clock may be behind. */
  #lastTick(): number {
    const { start, clock } = this.#options;
    const now = Math.max(this.#finalised?.timestamp ?? 0, seconds(clock));
    return tickAt({ start, tickSeconds: this.#tickSeconds }, now + CLOCK_SKEW_SECONDS);
  }

  /** Returns whether a member has answered in time. A slow one is read on in the background. */
  async #ask(seat: number | undefined): Promise<boolean> {
    if (seat === undefined || this.#reading.has(seat) || this.#reading.size >= AT_ONCE) return false;
    const over = new AbortController();
    let hasAnswered = false;
    this.#reading.add(seat);
    void this.#read(seat)
      .then(() => (hasAnswered = true), this.#logFailure)
      .finally(() => {
        this.#reading.delete(seat);
        over.abort();
      });
    await pause(1_000 * SECONDS.patience, over.signal, this.#options.clock);
    return hasAnswered;
  }

  readonly #logFailure = (error: unknown): void => this.#options.log.debug({ error }, "no newer list from a member");

  async #read(seat: number): Promise<void> {
    const { context, committee, lists, isInOffice, isLate = false, peers, checks, clock } = this.#options;
    const [{ generation, keys }, { signal }] = [committee, this.#stop];
    const { number, expires } = await this.#takeHead(seat);
    const lacksList = isInOffice ? isLate && this.#listTick < 0 : this.#listTick < number;
    if (lacksList) await this.#takeList(seat).catch(this.#logFailure);
    if (expires <= seconds(clock)) return;
    const trust: ListTrust = {
      generation,
      authority: meshAuthority({ meshId: context.meshId, keys, crlUrl: undefined }),
      groupKey: keys.ed25519,
      signatures: checks.device,
      nowSeconds: () => seconds(clock),
    };
    // After the term, a CRL of its keys must not replace one of the next keys.
    const get = (path: string) =>
      peers.get(seat, path, { ...CRL_DOWNLOAD, signal }).finally(() => signal.throwIfAborted());
    const times = { tickSeconds: this.#tickSeconds, headSeconds: this.#headSeconds };
    const hasDelta = (crl: number): boolean => deltaBase(crl, times) !== undefined;
    for (const ofIssuer of lists.flatMap((of) => of(trust)))
      await fetchLists(ofIssuer, number, this.#lastTick(), hasDelta, get).catch(this.#logFailure);
  }

  async #takeList(seat: number): Promise<void> {
    const { context, committee, listPath, peers, checks } = this.#options;
    const { signal } = this.#stop;
    const answer = await peers.get(seat, CA_PATH.bundle, { signal, maximumAnswerBytes: MAXIMUM_BUNDLE_BYTES });
    const { committeeList } = decodeBundle(answer);
    const { generation, keys } = committee;
    const trust = { externalAad: context.separators.anchor, meshId: context.meshId, generation, keys };
    const list = committeeList === undefined ? undefined : verifyCommitteeList(committeeList, trust, checks.bls);
    if (committeeList === undefined || list === undefined || list.epoch < committee.epoch) {
      throw new SwarmkeepError(`seat ${seat} has no list of the committee of epoch ${committee.epoch} yet`, {
        kind: "network",
        code: "no-committee",
        advice: "No action is needed: the request is repeated.",
      });
    }
    const lastTick = this.#lastTick();
    if (list.tick > lastTick) throw tickAhead(seat, "committee list", list.tick, lastTick);
    await this.#listWrites.run(async () => {
      const stored = await readIfPresent(listPath, 32_768);
      const known = stored && decodeCommitteeList(stored);
      // A list of other group keys may be a thief's, so its tick does not count.
      if (known?.generation === generation && known.tick >= list.tick) return;
      if (!signal.aborted) await writeAtomically(listPath, committeeList);
    });
    this.#listTick = list.tick;
  }

  /** Returns the member's head. It is verified only if it is newer than the stored one. */
  async #takeHead(seat: number): Promise<DrlHead> {
    const { context, committee, heads, peers, checks } = this.#options;
    const signed = decodeSignedDrlHead(await peers.get(seat, CA_PATH.drlHead, { signal: this.#stop.signal }));
    const { head, bls, ed25519 } = signed;
    const { anchor, revocations } = context.separators;
    const trust: HeadTrust = { revocations, externalAad: anchor, keys: committee.keys };
    const isNew = head.number > (heads.newestBy(trust, checks)?.head.number ?? -1);
    if (isNew && !verifyByGroup(COSE_ALG.bls, committee.keys, drlHeadToSign(COSE_ALG.bls, head, trust), bls, checks)) {
      throw new SwarmkeepError(`seat ${seat} returned a head that the committee did not sign`, {
        kind: "refused",
        code: "bad-head-signature",
        advice: "No action is needed: another member is asked.",
      });
    }
    const lastTick = this.#lastTick();
    if (head.number > lastTick) throw tickAhead(seat, "head", head.number, lastTick);
    this.#stop.signal.throwIfAborted();
    if (isNew) await heads.put({ head, bls, ed25519: null }, trust, checks);
    if (ed25519 !== null) await heads.putSignature(head.number, ed25519, trust, checks);
    return head;
  }
}

function tickAhead(seat: number, what: string, tick: number, lastTick: number): SwarmkeepError {
  return new SwarmkeepError(
    `seat ${seat} returned a ${what} of tick ${tick}, but the time allows at most ${lastTick}`,
    {
      kind: "refused",
      code: "head-future",
      advice: "Check this validator's clock. If it is right, the group keys are stolen.",
    },
  );
}
