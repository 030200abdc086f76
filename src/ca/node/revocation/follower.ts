/**
 * Keeps the newest committee list and revocation head while this validator is not in office, verified with the group
 * keys. A device whose outdated list still names this validator can thus find the current committee. The validator also
 * knows the newest head and list when it is drawn into office.
 */
import { decodeBundle } from "../../core/bundle.js";
import { decodeCommitteeList, verifyCommitteeList } from "../../core/committee-list.js";
import { type HeadTrust, decodeSignedDrlHead, drlHeadToSign } from "../../core/drl.js";
import { type SignatureChecks, verifyByGroup } from "../../../base/encoding/signatures.js";
import type { Projection } from "../../../ledger/projection.js";
import { tickAt } from "../../../ledger/ticks.js";
import { CA_PATH } from "../../core/paths.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { Logger } from "../../../base/runtime/log.js";
import { COSE_ALG } from "../../../base/statements/cose.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import {
  type Committee,
  type FinalisedBlock,
  type MemberChannel,
  type MeshContext,
  type Peers,
  registeredPeers,
} from "../../../committee/node/published.js";
import type { HeadStore } from "./head-store.js";

export interface FollowingOptions {
  readonly context: MeshContext;
  readonly projection: Projection;
  readonly committee: Committee;
  readonly heads: HeadStore;
  /** File of the signed committee list. */
  readonly listPath: string;
  readonly checks: SignatureChecks;
  readonly channel: MemberChannel;
  readonly log: Logger;
  /** The time from which ticks are counted, in seconds since 1970. */
  readonly start: number;
}

const MAXIMUM_BUNDLE_BYTES = 100_000;

export class Following {
  readonly #options: FollowingOptions;
  readonly #peers: Peers;
  readonly #stop = new AbortController();
  /** Ledger time of the next request. */
  #next = 0;
  #looking = false;

  constructor(options: FollowingOptions) {
    this.#options = options;
    this.#peers = registeredPeers(options.projection, options.committee.accounts, undefined, options.channel);
  }

  /** Fetches the committee list and head in the background, at most once per head interval. */
  advance(finalised: FinalisedBlock): void {
    if (this.#looking || finalised.timestamp < this.#next) return;
    this.#next = finalised.timestamp + Number(this.#options.projection.genesis?.parameters.headSeconds ?? 0n);
    this.#looking = true;
    this.#look(this.#lastTick(finalised))
      .catch((error: unknown) => this.#options.log.debug({ error }, "no new committee list"))
      .finally(() => (this.#looking = false));
  }

  close(): void {
    this.#stop.abort(new Error("the validator takes office or stops"));
    this.#peers.close();
  }

  /**
   * Returns the highest tick that an honest committee can have signed. Its view of the ledger may be ahead of this
   * validator's, by up to a head's lifetime.
   */
  #lastTick({ timestamp }: FinalisedBlock): number {
    const { projection, start } = this.#options;
    const parameters = projection.genesis?.parameters;
    if (parameters === undefined) return 0;
    const clock = { start, tickSeconds: Number(parameters.tickSeconds) };
    return tickAt(clock, timestamp + Number(parameters.headLifetimeSeconds));
  }

  /** Asks members until one returns both committee list and head. Starts at a random member to spread the load. */
  async #look(lastTick: number): Promise<void> {
    const { seats } = this.#peers;
    const first = Math.floor(Math.random() * seats.length);
    let last: unknown;
    for (let i = 0; i < seats.length && !this.#stop.signal.aborted; i++) {
      const seat = seats[(first + i) % seats.length] as number;
      try {
        await this.#takeList(seat, lastTick);
        await this.#takeHead(seat, lastTick);
        return;
      } catch (error) {
        last = error;
      }
    }
    throw last;
  }

  async #takeList(seat: number, lastTick: number): Promise<void> {
    const { context, committee, listPath, checks } = this.#options;
    const { signal } = this.#stop;
    const answer = await this.#peers.get(seat, CA_PATH.bundle, { signal, maximumAnswerBytes: MAXIMUM_BUNDLE_BYTES });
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
    if (list.tick > lastTick) throw tickAhead(seat, "committee list", list.tick, lastTick);
    const stored = await readIfPresent(listPath, 32_768);
    const known = stored && decodeCommitteeList(stored);
    // A list of other group keys may be a thief's, so its tick does not count.
    if (known?.generation === generation && known.tick >= list.tick) return;
    if (!signal.aborted) await writeAtomically(listPath, committeeList);
  }

  async #takeHead(seat: number, lastTick: number): Promise<void> {
    const { context, committee, heads, checks } = this.#options;
    const signed = decodeSignedDrlHead(await this.#peers.get(seat, CA_PATH.drlHead, { signal: this.#stop.signal }));
    const { head, bls, ed25519 } = signed;
    const { anchor, revocations } = context.separators;
    const trust: HeadTrust = { revocations, externalAad: anchor, keys: committee.keys };
    if (!verifyByGroup(COSE_ALG.bls, committee.keys, drlHeadToSign(COSE_ALG.bls, head, trust), bls, checks)) {
      throw new SwarmkeepError(`seat ${seat} returned a head that the committee did not sign`, {
        kind: "refused",
        code: "bad-head-signature",
        advice: "No action is needed: another member is asked.",
      });
    }
    if (head.number > lastTick) throw tickAhead(seat, "head", head.number, lastTick);
    if (this.#stop.signal.aborted) return;
    await heads.put({ head, bls, ed25519: null }, trust, checks);
    if (ed25519 !== null) await heads.putSignature(head.number, ed25519, trust, checks);
  }
}

function tickAhead(seat: number, what: string, tick: number, lastTick: number): SwarmkeepError {
  return new SwarmkeepError(
    `seat ${seat} returned a ${what} of tick ${tick}, but the ledger allows at most ${lastTick}`,
    {
      kind: "refused",
      code: "head-future",
      advice: "Check that this validator keeps up with the ledger. If it does, the group keys are stolen.",
    },
  );
}
