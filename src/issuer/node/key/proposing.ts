/**
 * One member's attempt (a "proposal") to give the committee in office a P-256 issuer key. It searches for issuer
 * records, the signed descriptions of earlier sharings, and then leads a handover from one of them or a key generation.
 */
import type { Bls } from "../../../base/crypto/bls.js";
import { shareKey } from "../../../base/crypto/ecdsa/proposer.js";
import type { SharedKey } from "../../../base/crypto/ecdsa/types.js";
import { combinePartials, verifyPartial } from "../../../base/crypto/threshold-bls.js";
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { SigningStatus } from "../../../committee/node/published.js";
import { ISSUER_KEY_PATH, encodeSharingSubject } from "../../core/key-messages.js";
import {
  MAXIMUM_RECORDS_LENGTH,
  type SignedIssuerRecord,
  decodeIssuerRecords,
  encodeIssuerRecord,
  recordToSign,
} from "../../core/record.js";
import type { KeyLifecycle } from "./key-lifecycle.js";
import { idOf } from "./key-files.js";
import type { KeyMetrics } from "./metrics.js";
import { recordOf, sharedKeyOf } from "./policy.js";
import type { Seats } from "./seats.js";
import type { IssuerTerm, IssuerEpochs } from "./terms.js";

export interface ProposingOptions {
  readonly lifecycle: KeyLifecycle;
  readonly terms: IssuerEpochs;
  readonly seats: Seats;
  readonly signingStatus: SigningStatus;
  readonly externalAad: Uint8Array;
  readonly nowSeconds: () => number;
  readonly bls: Bls;
  readonly clock: Clock;
  readonly metrics: KeyMetrics;
  readonly log: Logger;
}

/** Longest wait for unresponsive members during a search for records. Later answers are still processed. */
const PATIENCE_MILLISECONDS = 1_000;

/**
 * Fetches and stores the records of a term's members. Never rejects.
 * @param asked accounts to skip; the accounts that this call asks are added
 */
export async function fetchRecords(
  { lifecycle, seats, clock }: Pick<ProposingOptions, "lifecycle" | "seats" | "clock">,
  term: IssuerTerm,
  number: number,
  asked = new Set<string>(),
): Promise<void> {
  const { signal } = seats;
  const answers = [...term.accounts].map(async ([seat, account]) => {
    if (seat === term.seat || asked.has(account)) return;
    asked.add(account);
    const path = `${ISSUER_KEY_PATH.records}/${number}`;
    const body = await seats.reach(term).peers.get(seat, path, { signal, maximumAnswerBytes: MAXIMUM_RECORDS_LENGTH });
    // The first forged record aborts the loop, so a response causes at most one failed verification.
    for (const record of decodeIssuerRecords(body).toReversed())
      if (lifecycle.isAlive(record)) await lifecycle.take(record);
  });
  const patience = new AbortController();
  await Promise.race([
    Promise.allSettled(answers),
    clock.sleep(PATIENCE_MILLISECONDS, patience.signal).catch(() => undefined),
  ]);
  patience.abort();
}

/**
 * Resolves once this member has a share and its signed record. It tries records from newest to oldest, since the
 * holders of the newest record may be a committee that failed its probation and is unreachable.
 * @param isServed returns whether the records found make a proposal unnecessary
 * @throws the error of the last proposal; SwarmkeepError `issuer-key-pending` if the committee changes
 */
export async function obtainKey(
  options: ProposingOptions,
  office: IssuerTerm,
  number: number,
  isServed: () => boolean,
): Promise<void> {
  const { lifecycle, terms, seats, nowSeconds } = options;
  const { signal } = seats;
  const [asked, tried] = [new Set<string>(), new Set<string>()];
  let failure: unknown;
  for await (const term of terms.recent(nowSeconds())) {
    signal.throwIfAborted();
    await fetchRecords(options, term, number, asked);
    if (isServed()) return;
    // A former member may be the only one with the record of a later committee.
    for (const previous of lifecycle.sources(number)) {
      if (previous.epoch < term.epoch || tried.has(idOf(previous))) continue;
      tried.add(idOf(previous));
      try {
        return await propose(options, office, number, previous, signal);
      } catch (error) {
        signal.throwIfAborted();
        failure = error;
      }
    }
    // Stops searching for an uncertified key if two committees know none. The root can still certify an older key.
    if (term !== office && lifecycle.isWanted(number) && !(await lifecycle.hasKey(number))) break;
  }
  if (lifecycle.isWanted(number) && !(await lifecycle.hasKey(number)))
    return propose(options, office, number, null, signal);
  throw failure ?? new Error(`no member of the last seven days has a record of P-256 issuer ${number}`);
}

async function propose(
  options: ProposingOptions,
  office: IssuerTerm,
  number: number,
  previous: SignedIssuerRecord | null,
  signal: AbortSignal,
): Promise<void> {
  const { lifecycle, terms, seats, signingStatus, externalAad, bls, metrics, log } = options;
  const { blsKey } = signingStatus.inOffice().committee;
  const dealers = previous === null ? undefined : terms.of(previous.epoch);
  const from = previous && dealers && { dealers: seats.reach(dealers).sharing, key: sharedKeyOf(dealers, previous) };
  const isVote = (seat: number, key: SharedKey, signature: Uint8Array): boolean =>
    verifyPartial(bls, blsKey, recordToSign(externalAad, recordOf(office, number, key)), { seat, signature });
  const subject = encodeSharingSubject({ number, epoch: office.epoch, previous });
  const { key, votes } = await shareKey(
    { receivers: seats.reach(office).sharing, ...(from && { from }), subject, isVote },
    signal,
  ).catch((error: unknown) => {
    metrics.proposals.inc({ result: "failed" });
    throw error;
  });
  const partials = [...votes].slice(0, blsKey.t).map(([seat, signature]) => ({ seat, signature }));
  const record = { ...recordOf(office, number, key), signature: combinePartials(partials, bls) };
  await lifecycle.take(record);
  metrics.proposals.inc({ result: "signed" });
  const facts = { number, epoch: office.epoch, from: previous?.epoch, holders: votes.size };
  log.info(facts, previous === null ? "key of the P-256 issuer generated" : "key of the P-256 issuer handed over");
  await announce(seats, record, dealers === undefined ? [office] : [office, dealers], signal);
}

/** Sends a record once to each member of these terms. Members that miss it fetch it later. */
async function announce(
  seats: Seats,
  record: SignedIssuerRecord,
  terms: readonly IssuerTerm[],
  signal: AbortSignal,
): Promise<void> {
  const body = encodeIssuerRecord(record);
  const told = new Set<string>();
  const posts = terms.flatMap((term) =>
    [...term.accounts].map(async ([seat, account]) => {
      if (seat === term.seat || told.has(account)) return;
      told.add(account);
      await seats.reach(term).peers.post(seat, ISSUER_KEY_PATH.records, body, signal);
    }),
  );
  await Promise.allSettled(posts);
}
