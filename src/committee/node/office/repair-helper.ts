/**
 * Share repair as a helper (docs/protocol.md, section 4.9): creates parts for another member's share, one for each
 * other helper, and returns the sum of the parts that it received to the late member.
 */
import { randomBytes } from "node:crypto";

import { CryptoError } from "../../../base/crypto/errors.js";
import {
  type Contribution,
  type PartCommitments,
  type RepairPlan,
  checkPartCommitments,
  sumParts,
} from "../../../base/crypto/repair.js";
import type { SharePair } from "../../../base/crypto/sealing.js";
import { expectToken } from "../../../base/net/server-errors.js";
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import { PATH } from "../../core/api.js";
import {
  type RepairOrder,
  decodeRepairOrder,
  decodeSharePair,
  decodeSumRequest,
  encodePartCommitments,
  encodeRepairOrder,
  encodeSharePair,
  repairId,
} from "../../core/repair.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type Caller, expectMember, expectValidator } from "../network/caller.js";
import type { Committee } from "./committee.js";
import type { Peers } from "../network/peers.js";
import type { Signer } from "../signing/signer.js";
import type { InOffice, SigningStatus } from "../signing-status.js";

/** Milliseconds for which a helper keeps its parts. */
const KEPT = 60_000;
/** Timeout for another helper's part in milliseconds, shorter than the late member's for the sum. */
const PART_TIMEOUT = 2_000;
/** Rate limit of repairs for each member. */
const RATE = { perSecond: 0.5, burst: 8 } as const;

/** State between the calls of one repair, one for each late member. */
interface Kept {
  readonly id: string;
  readonly contribution: Contribution;
  /** The share from which the parts were made, of one committee term. */
  readonly signer: Signer;
  readonly until: number;
}

export class RepairHelper {
  readonly #signingStatus: SigningStatus;
  readonly #clock: Clock;
  readonly #begun = new TokenBuckets(RATE);
  /** A sum requires checking t^2 commitments, and t - 1 requests to others. */
  readonly #summed = new TokenBuckets(RATE);
  /** By the late member's seat. */
  readonly #kept = new Map<number, Kept>();

  constructor(signingStatus: SigningStatus, clock: Clock) {
    this.#signingStatus = signingStatus;
    this.#clock = clock;
  }

  /** Step 1, for the late member. @throws the errors of `#expectOrder`; CryptoError */
  commit(body: Uint8Array, caller: Caller): Uint8Array {
    const order = decodeRepairOrder(body);
    const { signer } = this.#expectOrder(order);
    expectMember(caller, this.#signingStatus, order.late);
    const id = repairId(order);
    const known = this.#kept.get(order.late);
    if (known?.id === id) return encodePartCommitments(known.contribution.commitments);
    expectToken(this.#begun.take(String(order.late)), `of repairs for seat ${order.late}`);
    const contribution = signer.contributeToRepair(order, (length) => randomBytes(length));
    this.#forget(order.late);
    this.#kept.set(order.late, { id, contribution, signer, until: this.#clock.now() + KEPT });
    return encodePartCommitments(contribution.commitments);
  }

  /**
   * Returns a helper's part to that helper. @throws the errors of `#expectOrder`; SwarmkeepError `not-a-member`,
   * `session-unknown`
   */
  part(body: Uint8Array, caller: Caller): Uint8Array {
    const order = decodeRepairOrder(body);
    const { committee } = this.#expectOrder(order);
    const { account } = expectValidator(caller);
    const position = order.helpers.findIndex((seat) => isSame(committee.accounts.get(seat), account));
    if (position < 0) {
      throw new SwarmkeepError(`${account} is not a helper of this repair`, {
        kind: "refused",
        code: "not-a-member",
        advice: "Request parts only for an order that contains this member's seat.",
        details: { account },
      });
    }
    return encodeSharePair(this.#contribution(order).parts[position] as SharePair);
  }

  /**
   * Step 2, for the late member: requests the parts of the other helpers. @throws the errors of `commit`, and those of
   * the connection
   */
  async sum(body: Uint8Array, caller: Caller, peers: Peers, signal: AbortSignal): Promise<Uint8Array> {
    const { order, commitments } = decodeSumRequest(body);
    const { committee, signer } = this.#expectOrder(order);
    expectMember(caller, this.#signingStatus, order.late);
    const own = this.#contribution(order);
    expectToken(this.#summed.take(String(order.late)), `of repairs for seat ${order.late}`);
    const asked = encodeRepairOrder(order);
    checkAll(order, commitments, committee);
    const parts = await Promise.all(
      order.helpers.map(async (seat, position) =>
        seat === signer.seat ? (own.parts[position] as SharePair) : await partOf(peers, seat, asked, signal),
      ),
    );
    const sum = sumParts(order, signer.seat, parts, commitments);
    for (const part of parts) if (!own.parts.includes(part)) wipePair(part);
    return encodeSharePair(sum);
  }

  /** Erases the state of expired repairs, or of all. */
  forget(isAll = false): void {
    for (const [late, { until }] of this.#kept) if (isAll || until < this.#clock.now()) this.#forget(late);
  }

  #forget(late: number): void {
    for (const part of this.#kept.get(late)?.contribution.parts ?? []) wipePair(part);
    this.#kept.delete(late);
  }

  #contribution(order: RepairOrder): Contribution {
    const kept = this.#kept.get(order.late);
    const isOfNow =
      kept?.signer === this.#signingStatus.signer && kept !== undefined && kept.until >= this.#clock.now();
    if (isOfNow && kept.id === repairId(order)) return kept.contribution;
    throw new SwarmkeepError("this member has no parts for this repair", {
      kind: "refused",
      code: "session-unknown",
      advice: "Start the repair again.",
    });
  }

  /** @throws SwarmkeepError `wrong-ceremony`, `bad-request`, and those of `SigningStatus.inOffice` */
  #expectOrder({ ceremony, late, helpers }: RepairOrder): InOffice {
    this.forget();
    const inOffice = this.#signingStatus.inOffice();
    const { committee, signer, projection } = inOffice;
    const { office } = this.#signingStatus;
    // The sum of shares of two committees would reveal more than one share.
    if (office?.ceremony !== BigInt(ceremony) || office !== projection.office) {
      throw new SwarmkeepError(`the committee in office is not that of ceremony ${ceremony}`, {
        kind: "refused",
        code: "wrong-ceremony",
        advice: "Try again when both members have read the same blocks.",
        details: { ceremony, expected: String(office?.ceremony) },
      });
    }
    const isPlan =
      helpers.length === committee.quorum.t &&
      helpers.every((seat, i) => seat > (helpers[i - 1] ?? 0) && committee.accounts.has(seat) && seat !== late);
    if (isPlan && helpers.includes(signer.seat)) return inOffice;
    throw new SwarmkeepError(
      `the repair of a share needs ${committee.quorum.t} seats in ascending order, including this one`,
      {
        kind: "refused",
        code: "bad-request",
        advice: "Choose as many helpers as are needed for a signature, without the seat to repair.",
        details: { late, helpers: helpers.join(", ") },
      },
    );
  }
}

/** @throws CryptoError `proof` naming the helper for any failure, whatever it reports about others */
async function partOf(peers: Peers, seat: number, asked: Uint8Array, signal: AbortSignal): Promise<SharePair> {
  const inTime = AbortSignal.any([signal, AbortSignal.timeout(PART_TIMEOUT)]);
  try {
    return decodeSharePair(await peers.post(seat, PATH.repairPart, asked, inTime));
  } catch (cause) {
    throw new CryptoError("proof", `helper ${seat} returned no part`, [seat], cause);
  }
}

/** @throws CryptoError `proof` naming the helper */
export function checkAll(plan: RepairPlan, commitments: readonly PartCommitments[], { keys }: Committee): void {
  for (const [i, helper] of plan.helpers.entries()) {
    const key = keys.verificationKeys.find(({ seat }) => seat === helper);
    const given = commitments[i];
    if (key === undefined || given === undefined) {
      throw new CryptoError(
        "seats",
        `there are commitments of only ${commitments.length} helpers, or seat ${helper} does not exist`,
      );
    }
    checkPartCommitments(plan, helper, given, key);
  }
}

export function wipePair({ g1, ed25519 }: SharePair): void {
  g1.fill(0);
  ed25519.fill(0);
}

function isSame(one: string | undefined, other: string): boolean {
  return one?.toLowerCase() === other.toLowerCase();
}
