/**
 * Asks the members which channel keys they have (docs/protocol/certificates.md, section 3). It signs and changes
 * nothing.
 */
import { lacks } from "../../base/compat/peer.js";
import { uplink } from "../../base/net/link-speed.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { MAXIMUM_KEY_COUNTS_BYTES, decodeKeyCounts } from "../../ca/core/messages.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { probedKeys } from "../compat/key-probe.js";
import { countedKeys } from "../compat/unaddressed-keys.js";
import { type KeyedBatch, isReleased } from "./keyed-batch.js";
import type { KeyMember } from "./members.js";

/** Timeout for one member, so that a slow member cannot stall the survey. */
const SURVEY_MILLISECONDS = 20_000;

export interface Survey {
  /** The registrar's account address. */
  readonly registrar: string;
  readonly batches: readonly KeyedBatch[];
  readonly members: readonly KeyMember[];
  /** Decrypts the registrar's key files; needed only to probe members that lack `key-counts`. */
  readonly sealer?: Sealer | undefined;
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
  /** Whether the member lacks the capability `key-counts`. */
  readonly isOutdated: boolean;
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
    isOutdated: false,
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
    if (!lacks("key-counts", error)) return unknown.map((one) => ({ ...one, error }));
  }
  const holdings: Holding[] = [];
  for (const one of unknown) {
    holdings.push({ ...one, isOutdated: true, ...(await probedKeys(one, survey.sealer, signal)) });
  }
  return holdings;
}
