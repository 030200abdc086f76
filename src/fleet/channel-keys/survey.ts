/**
 * Asks the members which channel keys they have (docs/protocol/certificates.md, section 3). It signs and changes
 * nothing.
 */
import { uplink } from "../../base/net/link-speed.js";
import { type KeyCount, MAXIMUM_KEY_COUNTS_BYTES, decodeKeyCounts } from "../../ca/core/messages.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { type KeyedBatch, isReleased } from "./keyed-batch.js";
import type { KeyMember } from "./members.js";

/** Timeout for one member, so that a slow member cannot stall the survey. */
const SURVEY_MILLISECONDS = 20_000;

export interface Survey {
  /** The registrar's account address. */
  readonly registrar: string;
  readonly batches: readonly KeyedBatch[];
  readonly members: readonly KeyMember[];
  readonly signal?: AbortSignal | undefined;
}

/** The keys of one batch at one member. */
export interface Holding {
  readonly keyed: KeyedBatch;
  readonly member: KeyMember;
  /** Whether this registrar has allowed the batch's keys to be sent. */
  readonly isReleased: boolean;
  /** Number of keys; undefined if the member gave no answer. */
  readonly held: number | undefined;
  /** Number of additional keys whose upload named no recipient. They work unless they were meant for another member. */
  readonly unconfirmed?: number;
  /** Why keys are missing, if that is known. */
  readonly error?: unknown;
}

export const missingOf = ({ keyed, held = 0 }: Holding): number => Math.max(0, keyed.positions.length - held);

/** Asks each member how many keys it stores, in one request regardless of the number of devices. */
export async function surveyKeys(survey: Survey): Promise<Holding[]> {
  const released = new Set<KeyedBatch>();
  for (const keyed of survey.batches) if (await isReleased(keyed.batch, survey.registrar)) released.add(keyed);
  return (await Promise.all(survey.members.map((member) => holdingsOf(member, survey, released)))).flat();
}

async function holdingsOf(member: KeyMember, survey: Survey, released: ReadonlySet<KeyedBatch>): Promise<Holding[]> {
  const signal = AbortSignal.any([uplink.timeout(SURVEY_MILLISECONDS), ...(survey.signal ? [survey.signal] : [])]);
  const unknown = survey.batches.map((keyed): Holding => ({
    keyed,
    member,
    isReleased: released.has(keyed),
    held: undefined,
  }));
  try {
    const path = `${CA_PATH.preSharedKeys}/${survey.registrar.toLowerCase()}`;
    const { body } = await member.request({
      method: "GET",
      path,
      maximumAnswerBytes: MAXIMUM_KEY_COUNTS_BYTES,
      signal,
    });
    const counts = new Map(decodeKeyCounts(body).map((one) => [one.base, one]));
    return unknown.map((one) => ({ ...one, ...countedKeys(counts.get(one.keyed.batch.facts.base), one.isReleased) }));
  } catch (error) {
    return unknown.map((one) => ({ ...one, error }));
  }
}

/**
 * Splits a validator's keys of a batch into those that count as its own, and the rest. Registrars before 0.4.0 uploaded
 * keys without a recipient, and such stored keys may be another member's. They count only if the batch is not marked as
 * released, as is the case if such a registrar sent it.
 */
function countedKeys(count: KeyCount | undefined, isReleased: boolean): { held: number; unconfirmed: number } {
  const { all = 0, addressed = 0 } = count ?? {};
  const held = isReleased ? addressed : all;
  return { held, unconfirmed: Math.max(0, all - held) };
}
