/** Events of a mesh with seven seats, daily rotation and blocks of 2 s, as its contracts would emit them. */
import { createHash } from "node:crypto";

import type { LedgerEvent } from "../../../src/ledger/events.js";
import type { Projection } from "../../../src/ledger/projection.js";

export const BLOCK_SECONDS = 2;
export const DAY_BLOCKS = 86_400 / BLOCK_SECONDS;
const SEATS = 7;
/** About the length of a dealing for seven seats. */
const DEALING_BYTES = 1_500;

export interface Rates {
  /** Words of the revocation list in which devices are revoked and held. */
  readonly words: number;
  readonly revocationsADay: number;
  /** Each is released some hours later. */
  readonly holdsADay: number;
  /** Time of block 0. */
  readonly start: number;
}

export const madeUpWord = (name: string): string => `0x${createHash("sha256").update(name).digest("hex")}`;
export const MADE_UP_ACCOUNTS = Array.from({ length: SEATS }, (_, i) => madeUpWord(`account ${i}`).slice(0, 42));
const big = (name: string): bigint => BigInt(madeUpWord(name));
const point = (name: string) => ({
  xHigh: big(`${name} 1`) >> 128n,
  xLow: big(`${name} 2`),
  yHigh: 1n,
  yLow: big(name),
});

/**
 * Returns the events of day 1, 2, ... in order. The committee of day d has epoch d + 1, except that every tenth one
 * fails its probation: then the previous one returns, under the same epoch for simplicity.
 * @param keys of the group, as in `OfficeTaken`
 */
export function madeUpDay(day: number, rates: Rates, keys: object = { blsKey: point("key"), edKey: "0x01" }) {
  const events: LedgerEvent[] = [];
  const emit = (offset: number, contract: string, name: string, args: object): void => {
    const place = { blockNumber: day * DAY_BLOCKS + offset, logIndex: 0 };
    const transactionHash = madeUpWord(`${day} ${events.length}`);
    events.push({ contract, name, args, transactionHash, ...place } as LedgerEvent);
  };
  const epoch = BigInt(day + 1);
  const of = { ceremony: epoch, attempt: 1n };
  const word = (name: string): string => madeUpWord(`${name} ${day}`);
  const candidates = BigInt(SEATS);
  const time = BigInt(rates.start + day * 86_400);

  for (let i = 0; i < 144; i++) {
    const number = BigInt(20 * (144 * day + i));
    emit(300 * i, "revocations", "HeadPosted", { number, root: word("root"), words: BigInt(rates.words) });
    emit(300 * i, "revocations", "CheckpointPosted", { number, blockHash: word("block") });
  }
  const entry = (name: string): string => {
    const index = Number(big(`${name} ${day}`) % BigInt(256 * rates.words));
    return `0x${(index >> 8).toString(16).padStart(8, "0")}${(1n << BigInt(index % 256)).toString(16).padStart(64, "0")}`;
  };
  for (let i = 0; i < rates.revocationsADay; i++) {
    const offset = 7 + Math.floor((i * 43_000) / rates.revocationsADay);
    emit(offset, "revocations", "Revoked", { entries: entry(`revoked ${i}`), reason: BigInt(1 + (i % 3)) });
  }
  for (let i = 0; i < rates.holdsADay; i++) {
    const offset = 11 + Math.floor((i * 36_000) / rates.holdsADay);
    emit(offset, "revocations", "Held", { entries: entry(`held ${i}`) });
    emit(offset + 7_000, "revocations", "Released", { entries: entry(`held ${i}`) });
  }

  emit(1_000, "rotation", "Frozen", {
    epoch,
    blockNumber: 1n,
    prevrandao: word("random"),
    seats: candidates,
    candidates,
  });
  emit(1_010, "rotation", "BeaconPosted", { epoch, beacon: word("beacon"), previous: word(""), signature: point("s") });
  emit(1_020, "ceremony", "CeremonyStarted", { ceremony: epoch, kind: 1n, seats: candidates, threshold: 5n });
  emit(1_020, "ceremony", "Invited", { ...of, accounts: MADE_UP_ACCOUNTS, deadline: time });
  emit(1_040, "ceremony", "Seated", { ...of, accounts: MADE_UP_ACCOUNTS, deadline: time });
  emit(1_060, "ceremony", "Dealings", { ...of, dealt: 127n, deadline: time });
  emit(1_070, "ceremony", "Closed", { ...of, counted: 127n, qualifiedHash: word("qualified"), deadline: time });
  emit(1_090, "ceremony", "Activated", { ...of, generation: 1n, epoch, outcomeHash: word("outcome") });
  const office = {
    generation: 1n,
    epoch,
    ceremony: epoch,
    verificationRoot: word("keys"),
    committee: MADE_UP_ACCOUNTS,
  };
  emit(1_090, "groupKeys", "OfficeTaken", { ...office, ...keys });
  emit(1_090, "groupKeys", "ProbationBegan", { epoch, head: BigInt(20 * (144 * day + 6)) });
  if (day % 10 === 3) emit(3_000, "groupKeys", "OfficeTaken", { ...office, ...keys, ceremony: epoch - 1n });
  emit(5_000, "measurement", "RoundOpened", {
    epoch,
    commitDeadline: time,
    revealDeadline: time,
    first: 0n,
    sampled: 7n,
  });
  emit(9_000, "measurement", "RoundSettled", {
    epoch,
    isMeasured: true,
    qualities: big(`q ${day}`),
    participation: 1n,
  });
  emit(9_500, "rewards", "PaidIn", { payer: MADE_UP_ACCOUNTS[0], grantId: 1n, amount: 7n });
  for (const [i, account] of MADE_UP_ACCOUNTS.entries()) {
    const seat = BigInt(i + 1);
    const hashes = {
      ephemeralHash: word(`a${i}`),
      g1Hash: word(`b${i}`),
      edHash: word(`c${i}`),
      sealedRoot: word(`d${i}`),
    };
    emit(900, "rotation", "WeightChanged", { rank: BigInt(i), account, weight: BigInt(100 + ((day + i) % 9)) });
    emit(1_030, "ceremony", "Accepted", { ...of, account, key: point(`key ${day} ${i}`) });
    emit(1_050, "ceremony", "Dealt", { ...of, dealer: seat, ...hashes });
    emit(1_080, "ceremony", "Acknowledged", { ...of, receiver: seat, outcomeHash: word("outcome") });
    emit(6_000, "measurement", "ReportCommitted", { epoch, seat });
    emit(7_000, "measurement", "ReportRevealed", { epoch, seat, qualities: big(`r ${day} ${i}`), participation: 1n });
    emit(9_100, "reputation", "Credited", { epoch, account, participated: 15n, score: BigInt((day + i) % 16) });
    emit(9_600, "rewards", "Earned", { epoch, account, amount: 1n });
    emit(9_700, "registry", "StakeAdded", { account, stake: 10n ** 18n + epoch });
  }
  const validity = { validFrom: time, validUntil: time + 10n * 86_400n, graceSeconds: 3_600n };
  const terms = { version: BigInt(day), threshold: 3n, shards: 5n, root: word("map"), ...validity };
  emit(9_800, "shards", "MapRotated", { fleetId: 1n, subject: 0n, terms, holders: word("holders") });
  return events.sort((a, b) => a.blockNumber - b.blockNumber);
}

/** Applies an event, and gives the projection the dealing that a node would have. */
export function applyMadeUp(projection: Projection, event: LedgerEvent): void {
  projection.apply(event);
  if (event.name === "Dealt")
    projection.dealings.set(event.transactionHash, Buffer.alloc(DEALING_BYTES, event.transactionHash));
}
