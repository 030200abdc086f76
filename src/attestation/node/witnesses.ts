/**
 * Collects the attestation records that other members have signed and that are not logged yet. If more than f members
 * of a committee report a record, an honest member has appraised its evidence, unless more than f are dishonest. This
 * member can then sign a log batch with that record without having seen the evidence. `record-confirmer.ts` demands
 * more for a passing record.
 */
import { ZeroAddress } from "ethers";

import type { Office, Projection } from "../../ledger/projection.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import { PENDING_PAGE_BYTES, decodePendingPage } from "../core/attestation-batches.js";
import type { Clock } from "../../base/runtime/clock.js";
import { quorumOf } from "../../base/statements/quorum.js";
import {
  type MemberChannel,
  type Peers,
  pollMembers,
  registeredPeers,
  seatOf,
} from "../../committee/node/published.js";
import { hashLeaf } from "./record-summary.js";

/** Grace: how long to wait for slower members after n - f have answered. Patience: how long to wait for those n - f. */
const TIMES = { graceMilliseconds: 500, patienceMilliseconds: 3_000 } as const;
/**
 * Limit on the pages read from one member: its capacity for pending records, plus a margin for fleets that exceed it.
 */
const MAXIMUM_PAGES = 64;
/** Milliseconds after which no further page is requested. */
const READING_MILLISECONDS = 15_000;

/** The other members of one committee. */
export interface Witnesses {
  readonly peers: Peers;
  /** Members of the committee that may be faulty. */
  readonly f: number;
  /** Number of reports that replace a signature; Infinity once a re-key has retired this committee's shares. */
  readonly t: number;
  /**
   * Whether a recovery replaced this committee. All its members may be dishonest, so only ledger-confirmed data is
   * used.
   */
  readonly isOusted?: boolean;
}

/** Connects to the committee in office and to the previous one, whose last records may be in no batch yet. */
export function witnessesOf(projection: Projection, office: Office, account: string, channel: MemberChannel) {
  const before = projection.takeoverOf(office)?.before;
  // Compare the ceremony numbers too: a committee that returns to office keeps its original, lower number, and its
  // return is not a recovery.
  const isRecovery = projection.recoveries.has(office.ceremony) && office.ceremony > (before?.ceremony ?? 0n);
  return [office, ...(before === undefined ? [] : [before])].map(({ committee, generation }, position): Witnesses => {
    const seats = committee.flatMap((one, i) => (one === ZeroAddress ? [] : [[i + 1, one] as const]));
    const accounts = new Map(seats);
    const peers = registeredPeers(projection, accounts, seatOf(accounts, account), channel);
    const { f, t } = quorumOf(committee.length);
    return { peers, f, t: generation === office.generation ? t : Infinity, isOusted: position > 0 && isRecovery };
  });
}

/** Reports of the other members of one committee. */
interface Tally extends Pick<Witnesses, "f" | "t"> {
  /** For each record's Merkle leaf, the number of members that report having signed it. */
  readonly counts: ReadonlyMap<string, number>;
  /** Number of members whose records were not read to the end. */
  readonly unread: number;
  /** For each member, the committee's signatures that it reports, by leaf. They are not verified. */
  readonly signatures: readonly ReadonlyMap<string, Uint8Array>[];
}

/** The pending records of the other members. */
export class Reports {
  /** Payloads by leaf that more than f other members of one committee report. */
  readonly confirmed: ReadonlyMap<string, Uint8Array>;
  readonly #tallies: readonly Tally[];
  readonly #unproven: ReadonlySet<string>;

  /** @param tallies that of the committee in office first */
  constructor(
    confirmed: ReadonlyMap<string, Uint8Array>,
    tallies: readonly Tally[],
    unproven: ReadonlySet<string> = new Set(),
  ) {
    this.confirmed = confirmed;
    this.#tallies = tallies;
    this.#unproven = unproven;
  }

  /** The unverified signatures that each member reports, by leaf. */
  get signatures(): readonly ReadonlyMap<string, Uint8Array>[] {
    return this.#tallies.flatMap(({ signatures }) => signatures);
  }

  /** Whether t members of one committee have the record. @param isOwn counts this member too */
  hasQuorum(leaf: string, isOwn: boolean): boolean {
    return this.#tallies.some(({ t, counts }) => (counts.get(leaf) ?? 0) + Number(isOwn) >= t);
  }

  /** Returns these reports, in which the given records count as lacking the proof that they need. */
  without(unproven: ReadonlySet<string>): Reports {
    return new Reports(new Map([...this.confirmed].filter(([leaf]) => !unproven.has(leaf))), this.#tallies, unproven);
  }

  /** Whether at least f other members also signed this member's record, and everyone else can confirm it. */
  isSeconded(leaf: string): boolean {
    return !this.#unproven.has(leaf) && this.#tallies.some(({ f, counts }) => (counts.get(leaf) ?? 0) >= f);
  }

  /**
   * Whether this member's record has at most f signers, even if every silent member signed it. No quorum can then have
   * signed it, since a quorum includes more than f honest members. An unproven record is refuted as soon as at most f
   * members are silent, since a device returns its signature to more than f signers.
   * @param isOverdue ignores silent members, provided that at most f members of the committee in office are silent
   */
  isRefuted(leaf: string, isOverdue: boolean): boolean {
    const [inOffice] = this.#tallies;
    if (inOffice === undefined) return false;
    const waitsForAll = !isOverdue || inOffice.unread > inOffice.f;
    if (this.#unproven.has(leaf)) return !waitsForAll || this.#tallies.every(({ f, unread }) => unread <= f);
    return this.#tallies.every(({ f, counts, unread }) => (counts.get(leaf) ?? 0) + (waitsForAll ? unread : 0) < f);
  }
}

/** Counts the pending records of a committee's members, and adds those that more than f of them report to `confirmed`. */
async function tallyOf(
  { peers, f, t }: Witnesses,
  confirmed: Map<string, Uint8Array>,
  clock: Clock,
  signal: AbortSignal,
): Promise<Tally> {
  const counts = new Map<string, number>();
  const readers = new Map(
    peers.seats.map((seat) => [
      seat,
      { seen: new Set<string>(), signed: new Map<string, Uint8Array>(), from: 0, pages: 0 },
    ]),
  );
  const signatures = [...readers.values()].map(({ signed }) => signed);
  const end = clock.now() + READING_MILLISECONDS;
  let pages = 0;
  const read = async (seat: number, stop: AbortSignal): Promise<number | undefined> => {
    const reader = readers.get(seat);
    if (reader === undefined) return seat;
    for (; reader.pages < MAXIMUM_PAGES; reader.pages++) {
      const path = `${ATTESTATION_PATH.pending}?from=${reader.from}`;
      const page = decodePendingPage(
        await peers.get(seat, path, { signal: stop, maximumAnswerBytes: PENDING_PAGE_BYTES }),
      );
      pages++;
      for (const [position, payload] of page.payloads.entries()) {
        const leaf = hashLeaf(payload);
        if (reader.seen.has(leaf)) continue;
        reader.seen.add(leaf);
        const signature = page.signatures?.[position];
        if (signature) reader.signed.set(leaf, signature);
        const count = (counts.get(leaf) ?? 0) + 1;
        counts.set(leaf, count);
        if (count === f + 1) confirmed.set(leaf, payload);
      }
      if (page.next === null) return seat;
      reader.from = page.next;
    }
    return undefined;
  };
  // Reading many pages can outlast one poll, so poll again as long as any member returns pages.
  for (let needed = Math.max(0, peers.seats.length - f); ;) {
    const before = pages;
    const ended = await pollMembers({ seats: [...readers.keys()], ask: read, needed, ...TIMES, clock, signal });
    for (const seat of ended) if (seat !== undefined) readers.delete(seat);
    needed = [...readers.values()].filter((reader) => reader.pages > 0).length;
    if (needed === 0 || pages === before || clock.now() >= end) break;
  }
  return { f, t, counts, unread: readers.size, signatures };
}

/**
 * Requests the pending records of the other members.
 * @param isPossible whether an honest member can have signed a payload; no number of reports confirms any other
 * @throws the signal's reason
 */
export async function collectReports(
  committees: readonly Witnesses[],
  clock: Clock,
  signal: AbortSignal,
  isPossible: (leaf: string, payload: Uint8Array) => boolean = () => true,
): Promise<Reports> {
  const confirmed = new Map<string, Uint8Array>();
  const trusted = committees.filter(({ isOusted }) => isOusted !== true);
  const tallies = await Promise.all(trusted.map((witnesses) => tallyOf(witnesses, confirmed, clock, signal)));
  for (const [leaf, payload] of confirmed) if (!isPossible(leaf, payload)) confirmed.delete(leaf);
  return new Reports(confirmed, tallies);
}
