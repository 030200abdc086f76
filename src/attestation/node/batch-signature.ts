/**
 * Collects the swarm's signature over a batch of attestation records. Records that too few members can confirm are left
 * for a later batch, so that a single one never prevents the others from being logged. A batch here is a set of
 * attestation records whose Merkle root one transaction appends to the log.
 */
import { type PartialSignature, assembleSignature } from "../../base/crypto/threshold-bls.js";
import type { Bls } from "../../base/crypto/bls.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import {
  type BatchAnswer,
  type BatchProposal,
  PAGE_RECORDS,
  decodeBatchAnswer,
  encodeBatchProposal,
} from "../core/attestation-batches.js";
import { MAXIMUM_BATCH } from "../core/attestation-chain.js";
import type { Clock } from "../../base/runtime/clock.js";
import { type Committee, type Peers, type Signer, pollMembers } from "../../committee/node/published.js";
import { leafOf } from "./record-summary.js";

/**
 * Grace: how long to wait for slower members after enough have answered, per page of records. Patience: how long to
 * wait before continuing with fewer answers.
 */
const TIMES = { graceMilliseconds: 1_000, patienceMilliseconds: 30_000 } as const;
/** A member receives some megabytes, and may have to read the pending records of all others before it answers. */
const LIMITS = {
  timeoutMilliseconds: TIMES.patienceMilliseconds,
  maximumAnswerBytes: 3 * MAXIMUM_BATCH + 1_024,
} as const;
/** Maximum number of rounds that replace excluded records with others. Kept low, since members rate-limit proposers. */
const REFILLS = 3;

export interface BatchSigning {
  readonly committee: Committee;
  readonly signer: Signer;
  readonly peers: Peers;
  readonly bls: Bls;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Returns the message to sign for these records. */
  readonly messageOf: (payloads: readonly Uint8Array[]) => Uint8Array;
  /** Stores the batch before this member signs it. */
  readonly store: (payloads: readonly Uint8Array[]) => Promise<void>;
}

export interface SignedBatch {
  readonly payloads: readonly Uint8Array[];
  readonly signature: Uint8Array;
}

type SeatAnswer = BatchAnswer & { readonly seat: number };

/** Returns the positions of the records to drop from the batch, so that `needed` members can sign the rest. */
function excluded(answers: readonly SeatAnswer[], needed: number): ReadonlySet<number> {
  const objections = new Map<number, number>();
  for (const { unknown = [] } of answers) {
    for (const position of new Set(unknown)) objections.set(position, (objections.get(position) ?? 0) + 1);
  }
  // First exclude only records that no quorum can confirm, so that a dishonest member cannot get good records excluded
  // by objecting to a few of them.
  const hopeless = [...objections].flatMap(([position, count]) => (answers.length - count < needed ? [position] : []));
  if (hopeless.length > 0) return new Set(hopeless);
  const best = answers.toSorted((a, b) => (a.unknown?.length ?? 0) - (b.unknown?.length ?? 0)).slice(0, needed);
  return new Set(best.flatMap(({ unknown = [] }) => unknown));
}

/**
 * Collects a quorum's signature over a batch with as many of the records as the members can confirm.
 * @param all the payloads, in order of priority
 * @returns undefined if too few members answer or can confirm any of the records
 */
export async function signBatch(
  batch: Omit<BatchProposal, "payloads">,
  all: readonly Uint8Array[],
  { committee, signer, peers, bls, clock, signal, messageOf, store }: BatchSigning,
): Promise<SignedBatch | undefined> {
  const needed = committee.quorum.t - 1;
  const trusted = new Set(peers.seats);
  let [waiting, size] = [all, MAXIMUM_BATCH];
  for (let round = 0; waiting.length > 0 && trusted.size >= needed; round++) {
    if (round === REFILLS) waiting = waiting.slice(0, size);
    const payloads = waiting.slice(0, size).sort((a, b) => (leafOf(a) < leafOf(b) ? -1 : 1));
    const body = encodeBatchProposal({ ...batch, payloads });
    const answers = await pollMembers<SeatAnswer>({
      seats: [...trusted],
      ask: async (seat, stop) => ({
        ...decodeBatchAnswer(await peers.post(seat, ATTESTATION_PATH.batch, body, stop, LIMITS)),
        seat,
      }),
      needed,
      ...TIMES,
      graceMilliseconds: TIMES.graceMilliseconds * Math.ceil(payloads.length / PAGE_RECORDS),
      clock,
      signal,
    });
    if (answers.length < needed) {
      if (payloads.length <= PAGE_RECORDS) return undefined;
      // Retry with a smaller batch: members may have slow connections.
      size = PAGE_RECORDS;
      continue;
    }
    const parts = answers.flatMap(({ part, seat }): PartialSignature[] =>
      part === undefined ? [] : [{ seat, signature: part.partial }],
    );
    if (parts.length >= needed) {
      const message = messageOf(payloads);
      await store(payloads);
      const own = { seat: signer.seat, signature: signer.partial(message).partial };
      try {
        return { payloads, signature: assembleSignature(bls, committee.blsKey, message, [own, ...parts]).signature };
      } catch (error) {
        if (!(error instanceof CryptoError) || error.culprits.length === 0) throw error;
        for (const seat of error.culprits) trusted.delete(seat);
        continue;
      }
    }
    const left = excluded(answers, needed);
    // A member that refuses to sign has to name records that it cannot confirm. If the named positions do not exist,
    // nothing is dropped, so stop asking the members that refused.
    const dropped = new Set(payloads.filter((_, position) => left.has(position)));
    if (dropped.size === 0) {
      for (const { seat, part } of answers) if (part === undefined) trusted.delete(seat);
    }
    waiting = waiting.filter((payload) => !dropped.has(payload));
  }
  return undefined;
}
