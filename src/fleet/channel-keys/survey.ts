/**
 * Asks the members which channel keys they have (docs/protocol/certificates.md, section 3). It signs and changes
 * nothing.
 */
import { RemoteError } from "../../base/net/error-body.js";
import { uplink } from "../../base/net/link-speed.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { Sealer } from "../../base/runtime/sealed-file.js";
import { MAXIMUM_KEY_COUNTS_BYTES, decodeKeyCounts } from "../../ca/core/messages.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { type KeyedBatch, isReleased } from "./keyed-batch.js";
import { storedKeys } from "./member-keys.js";
import type { KeyMember } from "./members.js";

/** Timeout for one member, so that a slow member cannot stall the survey. */
const SURVEY_MILLISECONDS = 20_000;

export interface Survey {
  /** The registrar's account address. */
  readonly registrar: string;
  readonly batches: readonly KeyedBatch[];
  readonly members: readonly KeyMember[];
  /** Decrypts the registrar's key files; needed only to probe members older than Swarmkeep 0.4.0. */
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
  /** Whether the member answers like a version before 0.4.0. */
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
    return unknown.map((one) => {
      const { all = 0, addressed = 0 } = counts.get(one.keyed.batch.facts.base) ?? {};
      // Keys that were uploaded without a recipient may be another member's. Count them only if the batch is not marked
      // as released, which is the case for batches that an older version sent.
      const held = one.isReleased ? addressed : all;
      return { ...one, held, unconfirmed: Math.max(0, all - held) };
    });
  } catch (error) {
    if (!(error instanceof RemoteError) || error.status !== 404) return unknown.map((one) => ({ ...one, error }));
  }
  const holdings: Holding[] = [];
  for (const one of unknown) {
    const found = await probe(one, survey.sealer, signal).then(
      (held) => ({ held }),
      (error: unknown) => ({ error }),
    );
    holdings.push({ ...one, isOutdated: true, ...found });
  }
  return holdings;
}

/**
 * Checks a member that is too old to report its key counts, by TLS handshakes with the batch's first and last channel
 * key. This detects a lost upload, but not keys in between that another member has overwritten.
 */
async function probe(
  { keyed: { batch }, member }: Holding,
  sealer: Sealer | undefined,
  signal: AbortSignal,
): Promise<number> {
  signal.throwIfAborted();
  if (sealer === undefined) {
    throw new SwarmkeepError("a member before Swarmkeep 0.4.0 does not count its channel keys", {
      kind: "environment",
      code: "members-outdated",
      advice: "Run `swarmkeep fleet list`, which tries the keys themselves.",
    });
  }
  const keys = [...((await storedKeys(batch, sealer, member.account)) ?? [])];
  try {
    for (const [position, key] of keys.filter((_, i) => i === 0 || i === keys.length - 1)) {
      if (!(await member.accepts(batch.facts.base + position, key, signal))) return 0;
    }
    return keys.length;
  } finally {
    for (const [, key] of keys) key.fill(0);
  }
}
