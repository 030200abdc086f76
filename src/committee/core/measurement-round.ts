/**
 * Logic of an epoch's measurement round (docs/protocol/committee.md, section 3.4): a member's report, and the next
 * step that is due. Members commit to their reports, reveal them, and settle the round in `contracts/Measurement.sol`.
 * Then they credit reputation and allot rewards. This file performs no I/O: the caller supplies the ledger's state and
 * sends the transactions.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { bytesToNumberBE, concatBytes, toBytes } from "../../base/crypto/bytes.js";
import { CLASSES, packClasses } from "../../base/statements/classes.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";

/** The candidates measured in a round: `sampled` consecutive candidates, starting at `first`, a multiple of 64. */
export interface Sample {
  readonly first: number;
  readonly sampled: number;
}

/**
 * Selects the sample as the contract does: one group of up to 64 candidates, whose scores share a storage word.
 * @param candidates number of registered candidates
 * @param verificationRoot the current committee's, 32 bytes; unpredictable until the committee has its shares
 */
export function sampleOf(candidates: number, verificationRoot: Uint8Array, epoch: bigint): Sample {
  if (candidates === 0) return { first: 0, sampled: 0 };
  const words = Math.ceil(candidates / CLASSES.inWord);
  const hash = keccak_256(concatBytes(verificationRoot, toBytes(epoch, 32)));
  const first = Number(bytesToNumberBE(hash) % BigInt(words)) * CLASSES.inWord;
  return { first, sampled: Math.min(CLASSES.inWord, candidates - first) };
}

/** Returns the numbers of a sample's candidates, in the order of a report. */
export function ranksOf({ first, sampled }: Sample): number[] {
  return Array.from({ length: sampled }, (_, i) => first + i);
}

/** A member's report on an epoch, and the salt that hides it until all have committed. */
export interface Report {
  readonly epoch: number;
  readonly sample: Sample;
  /** Quality class (0 to 15) of each sampled candidate, in order. */
  readonly qualities: readonly number[];
  /** Participation class (0 to 15) of each seat, starting at seat 1. */
  readonly participation: readonly number[];
  /** Random, 32 bytes. */
  readonly salt: Uint8Array;
}

/** keccak256(abi.encode(epoch, account, qualities, participation, salt)), 32 bytes. @param account 20 bytes. */
export function commitmentOf({ epoch, qualities, participation, salt }: Report, account: Uint8Array): Uint8Array {
  const words = [epoch, bytesToNumberBE(account), packClasses(qualities), packClasses(participation)];
  return keccak_256(concatBytes(...words.map((value) => toBytes(value, 32)), salt));
}

const LIMITS: CborLimits = { maximumLength: 256, maximumDepth: 2 };
const classes = (maximum: number): Reader<number[]> => list(uint(CLASSES.best), 0, maximum);
const readReport = tuple<Report>({
  epoch: uint(),
  sample: tuple<Sample>({ first: uint(0xffff), sampled: uint(CLASSES.inWord) }),
  qualities: classes(CLASSES.inWord),
  participation: classes(MAXIMUM_COMMITTEE),
  salt: bytes(32),
});

/** Encodes a report for storage. */
export function encodeReport({ epoch, sample, qualities, participation, salt }: Report): Uint8Array {
  return encodeCbor([epoch, [sample.first, sample.sampled], [...qualities], [...participation], salt]);
}

/** Decodes a CBOR-encoded `Report`. @throws Refusal `malformed` */
export function decodeReport(encoded: Uint8Array): Report {
  return readReport(decodeCbor(encoded, "report", LIMITS), "report");
}

/** Phases allowed for a complete round (commit, reveal, settle, credit), including a safety margin. */
const PHASES_FOR_A_ROUND = 6;

/**
 * Returns when members commit: as late in the epoch as the round permits, and not all in the same second. Until then
 * they probe.
 * @param since when the committee took office; all times in seconds
 * @returns the first second, and the maximum delay
 */
export function commitTime(
  since: number,
  epochSeconds: number,
  phaseSeconds: number,
): { readonly from: number; readonly spread: number } {
  const from = since + Math.max(Math.ceil(epochSeconds / 2), epochSeconds - PHASES_FOR_A_ROUND * phaseSeconds);
  return { from, spread: Math.floor(Math.min(phaseSeconds, epochSeconds / 8) / 2) };
}

/**
 * Returns how many of an epoch's probes remain at `now`, between `since` and `until`: at least one while there is time.
 */
export function probesLeft(probesPerEpoch: number, since: number, until: number, now: number): number {
  const left = Math.min(until - now, until - since);
  return left <= 0 ? 0 : Math.ceil((probesPerEpoch * left) / (until - since));
}

/** State of a round on the ledger. Times are seconds since 1970. */
export interface RoundFacts {
  /** Last second for commitments; the phase ends earlier once all seats have committed. */
  readonly commitDeadline: number;
  /** Last second for reports; the phase ends earlier once all committed members have revealed. */
  readonly revealDeadline: number;
  readonly sample: Sample;
  readonly commitments: ReadonlySet<number>;
  readonly reports: ReadonlySet<number>;
  /** Whether enough reports were revealed; undefined until the round is settled. */
  readonly isMeasured: boolean | undefined;
  readonly isCredited: boolean;
  /** Whether the rewards were allotted. Also true if there is nothing to pay. */
  readonly isPaid: boolean;
}

export type RoundPhase = "none" | "commit" | "reveal" | "settle" | "settled";

/**
 * Returns the phase of a measurement round at `now`.
 * @param seats number of seats of the committee
 */
export function roundPhase(round: RoundFacts | undefined, seats: number, now: number): RoundPhase {
  if (round === undefined) return "none";
  if (round.isMeasured !== undefined) return "settled";
  const { commitments, reports, commitDeadline, revealDeadline } = round;
  if (now <= commitDeadline && commitments.size < seats) return "commit";
  return now <= revealDeadline && reports.size < commitments.size ? "reveal" : "settle";
}

export type RoundStep = "commit" | "reveal" | "settle" | "credit" | "allot";

/** This member's own state in a round, while it is in office. */
export interface OwnPart {
  readonly seat: number;
  /** Ledger time at which it plans to commit. */
  readonly commitAt: number;
  /** Sample of its stored report; undefined without one. */
  readonly sample: Sample | undefined;
}

export interface RoundView {
  /** Round of the epoch to check. */
  readonly round: RoundFacts | undefined;
  readonly seats: number;
  readonly now: number;
  readonly own: OwnPart | undefined;
}

/**
 * Returns the next due step, if any. Only this member can commit and reveal for itself; any account can send the
 * others.
 */
export function dueStep({ round, seats, now, own }: RoundView): RoundStep | undefined {
  switch (roundPhase(round, seats, now)) {
    case "none":
      return own !== undefined && now >= own.commitAt ? "commit" : undefined;
    case "commit":
      // A member commits immediately once the round has begun.
      return own === undefined || round?.commitments.has(own.seat) === true ? undefined : "commit";
    case "reveal": {
      if (round === undefined || own?.sample === undefined) return undefined;
      const isOwed = round.commitments.has(own.seat) && !round.reports.has(own.seat);
      return isOwed && isReportOn(own.sample, round.sample) ? "reveal" : undefined;
    }
    case "settle":
      return "settle";
    case "settled":
      if (round?.isMeasured !== true) return undefined;
      if (!round.isCredited) return "credit";
      return round.isPaid ? undefined : "allot";
  }
}

/**
 * Returns whether a report on `reported` can be revealed in a round that measures `asked`. Candidates admitted before
 * the first commitment can change the sample. The report stays valid if they were only appended, since nobody has
 * measured them yet.
 */
function isReportOn(reported: Sample, asked: Sample): boolean {
  return reported.first === asked.first && reported.sampled <= asked.sampled;
}
