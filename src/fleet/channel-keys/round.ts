/** One round of delivery: asks each member which channel keys it has, and sends those that it lacks. */
import { type Account, signAsAccount } from "../../ledger/account.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import { statementDigest } from "../../base/statements/eip712.js";
import { encodePreSharedKeys, keysHashOf } from "../../ca/core/messages.js";
import { CA_PATH } from "../../ca/core/paths.js";
import { type KeySecrets, memberKeys } from "./member-keys.js";
import { type Holding, type Survey, missingOf, surveyKeys } from "./survey.js";
import { releaseUnmarked } from "./unmarked-batches.js";

/** Validity of a signed list of channel keys. */
const LIFETIME_SECONDS = 600;
/**
 * Maximum number of batches sent to one member per round, however many it reports missing. A validator accepts six
 * costly requests per 30 s from an address, and the registrar's revocations share that limit.
 */
export const BATCHES_IN_A_ROUND = 5;
/** Time after which a round begins no further batch for a member, since the next round waits for the slowest one. */
const TURN_SECONDS = 10;
/** Maximum number of rounds skipped between two attempts for the same batch and member. */
const LONGEST_REST = 10;

/** Backoff state, by member and batch, for keys that the member still reports missing after an attempt to send them. */
export type Attempts = Map<string, { readonly count: number; rest: number; readonly error: unknown }>;

export interface Round extends KeySecrets, Pick<Survey, "batches" | "members" | "signal"> {
  readonly wallet: Account;
  /** Domain separator of the fleet registry. */
  readonly separator: Uint8Array;
  /** Number of members that may lie. */
  readonly f: number;
  readonly nowSeconds: () => number;
  /** Backoff state, which the caller reuses across rounds. */
  readonly attempts?: Attempts;
}

export interface Delivered extends Holding {
  /** Whether the member has acknowledged keys in this round. */
  readonly isSent?: boolean;
}

const nameOf = ({ member, keyed }: Holding): string => `${member.account} ${keyed.batch.facts.base}`;

/** Sends missing keys, and returns each member's state afterwards. A member's failure is returned, not thrown. */
export async function deliverKeys(round: Round): Promise<Delivered[]> {
  const { attempts = new Map() as Attempts } = round;
  const survey = (): Promise<Holding[]> => surveyKeys({ ...round, registrar: round.wallet.address });
  let holdings = await survey();
  if (await releaseUnmarked(holdings, round.f, round.wallet.address)) holdings = await survey();

  const lacking = holdings.filter((one) => missingOf(one) > 0);
  const names = new Set(lacking.map(nameOf));
  for (const name of attempts.keys()) if (!names.has(name)) attempts.delete(name);
  const countOf = (one: Holding): number => attempts.get(nameOf(one))?.count ?? 0;
  const due = lacking
    .filter((one) => one.held !== undefined && one.isReleased && (attempts.get(nameOf(one))?.rest ?? 0) <= 0)
    // Batches that keep failing must not hold up the others.
    .toSorted((a, b) => countOf(a) - countOf(b));
  for (const attempt of attempts.values()) attempt.rest--;

  const results = new Map<Holding, Delivered>();
  const end = round.nowSeconds() + TURN_SECONDS;
  await Promise.all(
    round.members.map(async (member) => {
      for (const one of due.filter((other) => other.member === member).slice(0, BATCHES_IN_A_ROUND)) {
        const result = await send(one, round).catch((error: unknown) => ({ ...one, error }));
        const count = countOf(one);
        attempts.set(nameOf(one), { count: count + 1, rest: Math.min(count, LONGEST_REST), error: result.error });
        results.set(one, result);
        if (round.nowSeconds() >= end) break;
      }
    }),
  );
  return holdings.map((one) => results.get(one) ?? { ...one, error: one.error ?? attempts.get(nameOf(one))?.error });
}

/** Sends a batch's keys in one message: the limit on generated keys per batch is below the limit per message. */
async function send(holding: Holding, round: Round): Promise<Delivered> {
  const { keyed, member, held = 0 } = holding;
  const { fleetId, batch } = keyed;
  const { signal } = round;
  signal?.throwIfAborted();
  const { keys: byPosition, error } = await memberKeys(keyed, member.account, round);
  const keys = [...byPosition]
    .map(([position, key]) => ({ index: batch.facts.base + position, key }))
    .toSorted((a, b) => a.index - b.index);
  try {
    if (keys.length <= held) return { ...holding, error };
    const recipient = fromHex0x(member.account);
    const expiry = round.nowSeconds() + LIFETIME_SECONDS;
    const values = { fleetId, keysHash: keysHashOf({ keys, recipient }), expiry };
    const signature = await signAsAccount(round.wallet, statementDigest(round.separator, "PreSharedKeys", values));
    const body = encodePreSharedKeys({ fleetId, expiry, keys, signature, recipient });
    await member.request({ method: "POST", path: CA_PATH.preSharedKeys, body, ...(signal && { signal }) });
    return { ...holding, held: keys.length, unconfirmed: 0, isSent: true, error };
  } finally {
    for (const { key } of keys) key.fill(0);
  }
}
