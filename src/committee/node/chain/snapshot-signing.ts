/**
 * Collects the committee's signature on each snapshot, and publicly serves the newest signed snapshot
 * (docs/protocol/ledger.md, section 2.2). A member signs only a snapshot that it has built itself. Votes are pulled
 * instead of pushed, and do not count towards a member's participation.
 */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import { type PartialSignature, assembleSignature } from "../../../base/crypto/threshold-bls.js";
import {
  type EncodedSnapshot,
  SNAPSHOT_PATH,
  type SnapshotHeader,
  decodeSnapshotHeader,
  encodeSnapshotHeader,
  snapshotDigest,
  statementOf,
} from "../../../ledger/snapshot.js";
import { addressKey } from "../../../base/net/addresses.js";
import { indexParameter } from "../../../base/net/parameters.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { type Clock, pause } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { backoff, retry } from "../../../base/runtime/retry.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { DaemonHost, DaemonModule, MemberHost } from "../module.js";
import type { CalledRoute } from "../network/caller.js";
import type { Peers } from "../network/peers.js";
import type { Signer } from "../signing/signer.js";
import type { InOffice } from "../signing-status.js";

/** Retry schedule, about three minutes in total. The initial delay lets other members reach the same block. */
const ATTEMPTS = { count: 9, firstMilliseconds: 1_000, longestMilliseconds: 60_000 } as const;
/** Rate limit on snapshot downloads for each client address. */
const DOWNLOADS = { perSecond: 0.5, burst: 30 } as const;

export interface SnapshotSigningOptions extends Pick<MemberHost, "bls"> {
  /** EIP-712 domain separator of the mesh's first trust anchor. */
  readonly separator: Uint8Array;
  /**
   * Returns the committee in office and this member's signer.
   * @throws SwarmkeepError while this member may not sign
   */
  readonly inOffice: () => Pick<InOffice, "committee" | "signer">;
  /** Undefined while this member may not sign. */
  readonly peers: () => Pick<Peers, "seats" | "get"> | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Own {
  readonly statement: Omit<SnapshotHeader, "signature">;
  /** This member's partial signature, cached by signer because the share changes with each committee. */
  readonly votes: WeakMap<Signer, Uint8Array>;
}

export class SnapshotSigning {
  readonly #options: SnapshotSigningOptions;
  /** This member's last two snapshots by block number, since other members may be one snapshot behind. */
  readonly #own = new BoundedMap<number, Own>(2);
  #newest: EncodedSnapshot | undefined;
  #signed: { readonly header: SnapshotHeader; readonly content: Uint8Array; readonly generation: number } | undefined;
  #collecting:
    { readonly snapshot: EncodedSnapshot; readonly signer: Signer; readonly stop: AbortController } | undefined;
  /** The last failure that was logged. */
  #failure = "";

  constructor(options: SnapshotSigningOptions) {
    this.#options = options;
  }

  /** Takes this member's newest snapshot. */
  offer(snapshot: EncodedSnapshot): void {
    this.#newest = snapshot;
    this.#own.set(snapshot.block, { statement: statementOf(snapshot), votes: new WeakMap() });
    void this.advance();
  }

  /** Collects votes unless the newest snapshot is signed by the keys in office. Never rejects. */
  async advance(): Promise<void> {
    const { inOffice, log } = this.#options;
    const [snapshot, peers] = [this.#newest, this.#options.peers()];
    if (snapshot === undefined || peers === undefined) return;
    const stop = new AbortController();
    try {
      const { committee, signer } = inOffice();
      if (this.#signed?.content === snapshot.content && this.#signed.generation === committee.generation) return;
      if (this.#collecting?.snapshot === snapshot && this.#collecting.signer === signer) return;
      this.close();
      this.#collecting = { snapshot, signer, stop };
      const header = await this.#collect(snapshot.block, { committee, signer }, peers, stop.signal);
      if (stop.signal.aborted) return;
      this.#signed = { header, content: snapshot.content, generation: committee.generation };
      this.#failure = "";
      log.info({ block: header.block, bytes: header.length }, "snapshot signed");
    } catch (error) {
      const { message } = error as Error;
      if (stop.signal.aborted || message === this.#failure) return;
      this.#failure = message;
      log.warn({ block: snapshot.block }, `the snapshot was not signed, so new validators need history: ${message}`);
    }
  }

  close(): void {
    this.#collecting?.stop.abort(new Error("there is a newer snapshot or committee, or the validator stops"));
  }

  /** Returns the header of the signed snapshot. @throws SwarmkeepError `no-snapshot` */
  header(): SnapshotHeader {
    if (this.#signed !== undefined) return this.#signed.header;
    throw noSnapshot(`it has no signed snapshot${this.#failure === "" ? " yet" : `, since ${this.#failure}`}`);
  }

  /**
   * Returns the content of the signed snapshot, which must have been taken at `block`.
   * @throws SwarmkeepError `no-snapshot`
   */
  content(block: number): Uint8Array {
    if (this.#signed?.header.block === block) return this.#signed.content;
    throw noSnapshot(`it has no signed snapshot of block ${block}`);
  }

  /**
   * Returns this member's partial signature on its own snapshot of `block`.
   * @throws SwarmkeepError `no-snapshot`, and errors of `inOffice`
   */
  vote(block: number): SnapshotHeader {
    const { signer } = this.#options.inOffice();
    const own = this.#own.get(block);
    if (own === undefined) throw noSnapshot(`it has made no snapshot of block ${block}`);
    const signature =
      own.votes.get(signer) ?? signer.partial(snapshotDigest(this.#options.separator, own.statement)).partial;
    own.votes.set(signer, signature);
    return { ...own.statement, signature };
  }

  async #collect(
    block: number,
    { committee, signer }: Pick<InOffice, "committee" | "signer">,
    peers: Pick<Peers, "seats" | "get">,
    signal: AbortSignal,
  ): Promise<SnapshotHeader> {
    const { bls, separator, clock } = this.#options;
    const path = `${SNAPSHOT_PATH.vote}/${block}`;
    const { t, f } = committee.quorum;
    const attempt = async (): Promise<SnapshotHeader> => {
      const own = this.vote(block);
      const ask = async (seat: number) => ({ seat, ...decodeSnapshotHeader(await peers.get(seat, path, { signal })) });
      const answers = await Promise.allSettled(peers.seats.map(ask));
      const votes = answers.flatMap((answer) => (answer.status === "fulfilled" ? [answer.value] : []));
      const same = votes.filter(({ hash }) => equalBytes(hash, own.hash));
      if (votes.length - same.length > f) {
        throw new RangeError(
          "more than f members have a different ledger state: check the mesh file and the node, then restart without snapshot.cbor",
        );
      }
      const partials: PartialSignature[] = [{ seat: signer.seat, signature: own.signature }, ...same];
      if (partials.length < t) throw new RangeError(`only ${partials.length} of the ${t} required members sign it`);
      const { signature } = assembleSignature(bls, committee.blsKey, snapshotDigest(separator, own), partials);
      return { ...own, signature };
    };
    await pause(ATTEMPTS.firstMilliseconds, signal, clock);
    signal.throwIfAborted();
    const delayAfter = (_: unknown, failed: number): number => backoff(failed, ATTEMPTS);
    return retry(attempt, { attempts: ATTEMPTS.count, signal, clock, delayAfter });
  }
}

function noSnapshot(message: string): SwarmkeepError {
  return new SwarmkeepError(message, {
    kind: "network",
    code: "no-snapshot",
    advice: "Ask another member, or try again in a minute.",
  });
}

export function snapshotRoutes(signing: SnapshotSigning): CalledRoute[] {
  const downloads = new TokenBuckets(DOWNLOADS);
  return [
    { method: "GET", path: SNAPSHOT_PATH.header, handle: () => ({ body: encodeSnapshotHeader(signing.header()) }) },
    {
      method: "GET",
      path: `${SNAPSHOT_PATH.content}/:block`,
      handle({ parameters, peer }) {
        expectToken(downloads.take(addressKey(peer.address)), "for snapshots from this address");
        return { body: signing.content(indexParameter(parameters["block"])) };
      },
    },
    {
      method: "GET",
      path: `${SNAPSHOT_PATH.vote}/:block`,
      handle({ parameters }) {
        return { body: encodeSnapshotHeader(signing.vote(indexParameter(parameters["block"]))) };
      },
    },
  ];
}

export interface SnapshotModule extends DaemonModule {
  readonly offer: (snapshot: EncodedSnapshot) => void;
}

export function openSnapshots({ clock, log, atEnd }: DaemonHost, member: MemberHost): SnapshotModule {
  const signing = new SnapshotSigning({
    separator: member.context.separators.anchor,
    inOffice: () => member.signingStatus.inOffice(),
    peers: () => member.term().speaking?.peers,
    bls: member.bls,
    clock,
    log,
  });
  atEnd(() => signing.close());
  return {
    routes: snapshotRoutes(signing),
    // Not awaited, so that block processing does not wait for other members.
    onFinalised: () => void signing.advance(),
    offer: (snapshot) => signing.offer(snapshot),
  };
}
