/**
 * Keeps a withheld version from superseding the last usable shares of a key (docs/protocol/custody.md, section 3).
 * Receipts show only that custodians once stored a version: some may have failed and been replaced since. A refusal
 * has the effect of a lost request, so all custodians still agree on the order of versions.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { CustodianClient } from "../client/custodian-client.js";
import { isAmong } from "../core/approval.js";
import { type Custodian, type KeyPlan, positionOf, shareCount } from "../core/plan.js";
import { type KeyRecord, recordDigest } from "../core/record.js";
import type { KeptKey } from "./kept-key.js";
import { parentOf } from "./key-versions.js";
import type { AddressBook } from "../client/address-book.js";

/** The digests of the records that each custodian holds, by hexadecimal pin. Silent custodians have no entry. */
export type Roll = ReadonlyMap<string, readonly Uint8Array[]>;

/** A version that is to be finished, and the stored versions that it endangers. */
export interface Contest {
  readonly next: KeyRecord;
  /** The custodians of `next` whose shares count. */
  readonly witnesses: readonly Custodian[];
  readonly endangered: readonly KeyRecord[];
  /** The digests of this custodian's own records. */
  readonly held: readonly Uint8Array[];
  /** Whether `next` leaves this custodian out, other than by undoing the repair by which it joined. */
  readonly isLeaving: boolean;
}

/**
 * Whether `other` may be usable while a plan and its stored ancestors are not, as after a repair that the plan lacks.
 * Without a mandate there are no repairs, and custodians need not be able to reach one another.
 */
export function endangers(plan: KeyPlan, other: KeyPlan, kept: KeptKey): boolean {
  const isCovered =
    plan.threshold <= other.threshold &&
    other.custodians.every(({ pin, shares }) => (plan.custodians[positionOf(plan, pin) ?? -1]?.shares ?? 0) >= shares);
  if (isCovered || other.mandate === undefined) return false;
  const parent = parentOf(plan, kept);
  return parent === undefined || endangers(parent, other, kept);
}

/** Whether witnesses hold a threshold of the next version, or no endangered version is worth keeping. */
export function isSafe({ next, witnesses, endangered, isLeaving }: Contest, roll: Roll): boolean {
  const isUsable = (record: KeyRecord, among: readonly Custodian[], ifSilent: boolean): boolean => {
    const digest = recordDigest(record);
    const custodians = among.filter(({ pin }) => {
      const held = roll.get(bytesToHex(pin));
      return held === undefined ? ifSilent : isAmong(held, digest);
    });
    return shareCount({ custodians }) >= record.plan.threshold;
  };
  // A dishonest peer could otherwise make a leaving custodian keep old shares, and reach the threshold with them.
  const isGivenUp = (record: KeyRecord): boolean =>
    witnesses.some(({ pin }) => {
      const held = roll.get(bytesToHex(pin)) ?? [];
      const hasErased = positionOf(record.plan, pin) !== undefined && !isAmong(held, recordDigest(record));
      return hasErased && isAmong(held, recordDigest(next));
    });
  const isNeeded = (one: KeyRecord): boolean =>
    isUsable(one, one.plan.custodians, true) && !(isLeaving && isGivenUp(one));
  return !endangered.some(isNeeded) || isUsable(next, witnesses, false);
}

/** Asks the custodians of a contest for their versions, until the answers show that it is safe or all have arrived. */
export function callRoll(identity: TlsIdentity, book: AddressBook, contest: Contest): Promise<Roll> {
  const named = [...contest.endangered.flatMap(({ plan }) => plan.custodians), ...contest.witnesses];
  const isEnough = (roll: Roll): boolean => isSafe(contest, roll);
  return askVersions(identity, book, { keyId: contest.next.plan.keyId, named, held: contest.held, isEnough });
}

interface Question extends Pick<Contest, "held"> {
  readonly keyId: Uint8Array;
  readonly named: readonly Custodian[];
  readonly isEnough: (roll: Roll) => boolean;
}

/** Asks custodians for their versions of a key, until the answers are enough or all have arrived. */
export async function askVersions(
  identity: TlsIdentity,
  book: AddressBook,
  { keyId, named, held, isEnough }: Question,
): Promise<Roll> {
  const roll = new Map([[bytesToHex(identity.pin), held]]);
  const peers = new Map(named.map((one) => [bytesToHex(one.pin), one]));
  peers.delete(bytesToHex(identity.pin));
  const client = CustodianClient.following(identity, { book });
  await Promise.allSettled(
    [...peers].map(async ([pin, target]) => {
      roll.set(pin, (await client.status(target, keyId)).records);
      if (isEnough(roll)) client.abort();
    }),
  );
  client.close();
  return roll;
}
