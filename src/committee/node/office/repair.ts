/**
 * Recovers this member's missing share (docs/protocol/committee.md, section 1.9). It asks t other members for help, and
 * retries without any helpers that fail.
 */
import { randomBytes, randomInt } from "node:crypto";

import { CryptoError } from "../../../base/crypto/errors.js";
import { type PartCommitments, repairShare } from "../../../base/crypto/repair.js";
import type { SharePair } from "../../../base/crypto/sealing.js";
import type { Office, Projection } from "../../../ledger/projection.js";
import { RemoteError } from "../../../base/net/error-body.js";
import { PATH } from "../../core/api.js";
import {
  type RepairRequest,
  decodePartCommitments,
  decodeRepairRequest,
  decodeSharePair,
  encodeRepairRequest,
  encodeSumRequest,
  repairId,
} from "../../core/repair.js";
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Committee } from "./committee.js";
import { type MemberChannel, type Peers, registeredPeers } from "../network/peers.js";
import { repairUnconfirmed } from "./repair-guard.js";
import { REPAIR_RATE, checkAll, wipePair } from "./repair-helper.js";

/** Milliseconds until the next attempt. */
const RETRY = 5_000;

export interface OwnRepairOptions {
  readonly channel: MemberChannel;
  readonly projection: Projection;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called before each attempt. */
  readonly onAttempt: (epoch: number) => void;
  readonly onRepaired: (office: Office, shares: SharePair) => void;
}

/** Repair of this member's own share, while its committee is in office. */
export class OwnRepair {
  readonly #options: OwnRepairOptions;
  #stop: AbortController | undefined;
  /** Identifier of the order that this process has sent last, while it lacks its share. */
  #order: string | undefined;
  #advice: string | undefined;

  constructor(options: OwnRepairOptions) {
    this.#options = options;
  }

  /** The operator's next step, if helpers refuse the repair. */
  get advice(): string | undefined {
    return this.#advice;
  }

  /**
   * Answers a helper that asks whether this process has sent an order.
   * @throws SwarmkeepError `repair-unconfirmed` if it has not; Refusal `malformed`
   */
  confirm(body: Uint8Array): void {
    if (repairId(decodeRepairRequest(body)) !== this.#order)
      throw repairUnconfirmed("this process has not asked for it");
  }

  /** Starts the repair. Returns immediately. */
  begin(office: Office, committee: Committee, seat: number): void {
    this.close();
    const { channel, projection, clock, log, onAttempt, onRepaired } = this.#options;
    this.#stop = new AbortController();
    const { signal } = this.#stop;
    const peers = registeredPeers(projection, committee.accounts, seat, channel);
    const ceremony = Number(office.ceremony);
    const onOrder = (order: RepairRequest): void => {
      this.#order = repairId(order);
      onAttempt(committee.epoch);
    };
    const onRefusal = ({ code }: RemoteError): void => {
      const advice = adviceFor(code, committee.accounts.get(seat) as string);
      if (advice === undefined || advice === this.#advice) return;
      this.#advice = advice;
      log.warn({ seat, code }, `this validator waits for its share: ${advice}`);
    };
    repairOwnShare({ committee, ceremony, seat, peers, clock, log, signal, onOrder, onRefusal })
      .then((shares) => {
        log.info({ seat, ceremony }, "the share was repaired");
        onRepaired(office, shares);
      })
      .catch((error: unknown) => {
        if (!signal.aborted) log.error({ error }, "the share was not repaired");
      })
      .finally(() => peers.close());
  }

  close(): void {
    this.#stop?.abort(new Error("another committee took office, or the validator stops"));
    this.#stop = this.#order = this.#advice = undefined;
  }
}

/** A helper's own advice is not shown, since a dishonest one could name another account. */
function adviceFor(code: string, account: string): string | undefined {
  if (code === "repair-not-approved")
    return `propose \`swarmkeep mesh handover --restored ${account} --mesh mesh.json\`, and have the other operators approve it`;
  if (code === "repair-unconfirmed")
    return "open its registered address to the other members, and stop any other process of this validator";
  return undefined;
}

export interface LateOptions {
  readonly committee: Committee;
  readonly ceremony: number;
  /** Seat of this member, which has no share. */
  readonly seat: number;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
  /** Called before each order is sent. */
  readonly onOrder?: (order: RepairRequest) => void;
  readonly onRefusal?: (error: RemoteError) => void;
}

/** Repeats attempts until the shares are complete. @throws the signal's reason */
export async function repairOwnShare(options: LateOptions): Promise<SharePair> {
  const { committee, seat, peers, clock, log, signal } = options;
  /** Helpers that failed, and pairs in which one helper accused the other, so that one of the two is faulty. */
  let [failed, quarrels]: [Set<number>, Quarrel[]] = [new Set(), []];
  let attempts = 0;
  for (;;) {
    signal.throwIfAborted();
    const left = peers.seats.filter((one) => !failed.has(one));
    const helpers = withoutQuarrel(left, quarrels, committee.quorum.t);
    if (helpers === undefined) {
      // Try all again: unavailable members may have returned.
      [failed, quarrels] = [new Set(), []];
      await clock.sleep(RETRY, signal);
      continue;
    }
    const attempted = await attempt(options, helpers);
    if ("shares" in attempted) return attempted.shares;
    log.info({ seat, helpers, error: attempted.error }, "the share was not repaired; asking other members");
    for (const one of attempted.failed) failed.add(one);
    quarrels.push(...attempted.quarrels);
    if (attempted.failed.length + attempted.quarrels.length === 0) await clock.sleep(RETRY, signal);
    // Honest helpers would refuse faster attempts, and so count as failed.
    else if (++attempts >= REPAIR_RATE.burst) await clock.sleep(1_000 / REPAIR_RATE.perSecond, signal);
  }
}

type Quarrel = readonly [accuser: number, accused: number];

type Attempted =
  | { readonly shares: SharePair }
  | { readonly failed: readonly number[]; readonly quarrels: readonly Quarrel[]; readonly error: unknown };

async function attempt(
  { committee, ceremony, seat, peers, signal, onOrder, onRefusal }: LateOptions,
  helpers: readonly number[],
): Promise<Attempted> {
  const order: RepairRequest = { ceremony, late: seat, helpers, nonce: Uint8Array.from(randomBytes(16)) };
  onOrder?.(order);
  const [failed, quarrels]: [number[], Quarrel[]] = [[], []];
  let first: unknown;
  const askAll = async <Answer>(path: string, body: Uint8Array, read: (answer: Uint8Array) => Answer) =>
    Promise.all(
      helpers.map(async (helper) => {
        try {
          return read(await peers.post(helper, path, body, signal));
        } catch (error) {
          signal.throwIfAborted();
          first ??= error;
          if (error instanceof RemoteError) onRefusal?.(error);
          const accused = accusedBy(error, helper, helpers);
          if (accused !== undefined) quarrels.push([helper, accused]);
          // A rate limit counts too, or a dishonest helper could claim it in every attempt.
          else failed.push(helper);
          return undefined;
        }
      }),
    );
  const commitments = await askAll(PATH.repairCommit, encodeRepairRequest(order), decodePartCommitments);
  if (first !== undefined) return { failed, quarrels, error: first };
  try {
    const all = commitments as PartCommitments[];
    checkAll(order, all, committee);
    const sums = await askAll(PATH.repairSum, encodeSumRequest({ order, commitments: all }), decodeSharePair);
    if (first !== undefined) return { failed, quarrels, error: first };
    const own = committee.keys.verificationKeys.find((key) => key.seat === seat);
    if (own === undefined) throw new RangeError(`seat ${seat} does not exist`);
    const shares = repairShare(order, sums as SharePair[], all, own);
    for (const sum of sums as SharePair[]) wipePair(sum);
    return { shares };
  } catch (error) {
    if (!(error instanceof CryptoError)) throw error;
    return { failed: error.culprits.length > 0 ? error.culprits : helpers, quarrels: [], error };
  }
}

/** Returns the helper that another helper reported for not returning its part. */
function accusedBy(error: unknown, helper: number, helpers: readonly number[]): number | undefined {
  if (!(error instanceof RemoteError)) return undefined;
  const accused = Number(error.details["culprits"]);
  return accused !== helper && helpers.includes(accused) ? accused : undefined;
}

/**
 * Selects random seats of which none has reported another, ascending; undefined if there are too few. Honest members
 * never report each other, so a selection exists as long as `count` honest ones remain, whatever dishonest ones report.
 */
function withoutQuarrel(seats: readonly number[], quarrels: readonly Quarrel[], count: number): number[] | undefined {
  if (seats.length < count) return undefined;
  const quarrel = quarrels.find(([one, other]) => seats.includes(one) && seats.includes(other));
  if (quarrel === undefined) return chosen(seats, count);
  const [one, other] = randomInt(2) === 0 ? quarrel : [quarrel[1], quarrel[0]];
  return (
    withoutQuarrel(
      seats.filter((seat) => seat !== one),
      quarrels,
      count,
    ) ??
    withoutQuarrel(
      seats.filter((seat) => seat !== other),
      quarrels,
      count,
    )
  );
}

/** Returns `count` randomly chosen seats, in ascending order. */
function chosen(seats: readonly number[], count: number): number[] {
  const left = [...seats];
  while (left.length > count) left.splice(randomInt(left.length), 1);
  return left.sort((a, b) => a - b);
}
