/**
 * The helper's side of share repair (docs/protocol/committee.md, section 1.9). Each helper splits its contribution to
 * the missing share into one part for each helper. It then returns the sum of the parts that it received to the member
 * that lacks its share (the "late" member).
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
  type RepairRequest,
  decodeRepairRequest,
  decodeSharePair,
  decodeSumRequest,
  encodePartCommitments,
  encodeRepairRequest,
  encodeSharePair,
  repairId,
} from "../../core/repair.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type Caller, expectMember, expectValidator } from "../network/caller.js";
import type { Committee } from "./committee.js";
import type { Peers } from "../network/peers.js";
import type { RepairGuard } from "./repair-guard.js";
import type { Signer } from "../signing/signer.js";
import type { InOffice, SigningStatus } from "../signing-status.js";

/** Milliseconds for which a helper keeps its parts. */
const KEPT = 60_000;
/** Timeout for fetching another helper's part, in milliseconds. Shorter than the late member's timeout for the sum. */
const PART_TIMEOUT = 2_000;
/** Rate limit of repairs for each member. */
export const REPAIR_RATE = { perSecond: 0.5, burst: 8 } as const;

/** The state kept between the requests of a share repair, for each member whose share is being repaired. */
interface Kept {
  readonly id: string;
  readonly contribution: Contribution;
  /** The signer whose share produced the parts. It is valid for one term only. */
  readonly signer: Signer;
  readonly until: number;
}

type Guard = Pick<RepairGuard, "expectAllowed" | "recordHelp">;

export class RepairHelper {
  readonly #guard: Guard;
  readonly #signingStatus: SigningStatus;
  readonly #clock: Clock;
  readonly #begun = new TokenBuckets(REPAIR_RATE);
  /** Rate limit for sums, each of which verifies t^2 commitments and sends t - 1 requests. */
  readonly #summed = new TokenBuckets(REPAIR_RATE);
  /** Repairs in progress, by the late member's seat. */
  readonly #kept = new Map<number, Kept>();

  constructor(signingStatus: SigningStatus, clock: Clock, guard: Guard) {
    this.#guard = guard;
    this.#signingStatus = signingStatus;
    this.#clock = clock;
  }

  /**
   * Step 1: splits this helper's contribution into parts, and returns their commitments to the late member.
   * @throws the errors of `#expectRequest` and `RepairGuard.expectAllowed`; CryptoError
   */
  async commit(body: Uint8Array, caller: Caller): Promise<Uint8Array> {
    const order = decodeRepairRequest(body);
    const inOffice = this.#expectRequest(order);
    const { account } = expectMember(caller, this.#signingStatus, order.late);
    const id = repairId(order);
    if (this.#kept.get(order.late)?.id !== id) {
      expectToken(this.#begun.take(String(order.late)), `of repairs for seat ${order.late}`);
      await this.#guard.expectAllowed(order, account, inOffice);
    }
    // The same order may have arrived meanwhile, and must not be split twice. The term may have ended too.
    const known = this.#kept.get(order.late);
    if (known?.id === id) return encodePartCommitments(known.contribution.commitments);
    const { signer } = this.#expectRequest(order);
    const contribution = signer.contributeToRepair(order, (length) => randomBytes(length));
    this.#forget(order.late);
    this.#kept.set(order.late, { id, contribution, signer, until: this.#clock.now() + KEPT });
    return encodePartCommitments(contribution.commitments);
  }

  /**
   * Returns a helper's part to that helper. @throws the errors of `#expectRequest`; SwarmkeepError `not-a-member`,
   * `session-unknown`
   */
  part(body: Uint8Array, caller: Caller): Uint8Array {
    const order = decodeRepairRequest(body);
    const { committee } = this.#expectRequest(order);
    const { account } = expectValidator(caller);
    const position = order.helpers.findIndex((seat) => isSame(committee.accounts.get(seat), account));
    if (position < 0) {
      throw new SwarmkeepError(`${account} is not a helper of this repair`, {
        kind: "refused",
        code: "not-a-member",
        advice: "Request contributions to a share only for a repair request that contains this member's seat.",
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
    const inOffice = this.#expectRequest(order);
    const { committee, signer } = inOffice;
    const { account } = expectMember(caller, this.#signingStatus, order.late);
    const own = this.#contribution(order);
    expectToken(this.#summed.take(String(order.late)), `of repairs for seat ${order.late}`);
    const asked = encodeRepairRequest(order);
    checkAll(order, commitments, committee);
    const parts = await Promise.all(
      order.helpers.map(async (seat, position) =>
        seat === signer.seat ? (own.parts[position] as SharePair) : await partOf(peers, seat, asked, signal),
      ),
    );
    try {
      // Another order may have erased the parts meanwhile. A sum without this helper's own part would reveal that part.
      if (this.#contribution(order) !== own) throw sessionUnknown();
      const sum = sumParts(order, signer.seat, parts, commitments);
      await this.#guard.recordHelp(order, account, inOffice);
      return encodeSharePair(sum);
    } finally {
      for (const part of parts) if (!own.parts.includes(part)) wipePair(part);
    }
  }

  /** Erases the state of expired repairs, or of all. */
  forget(isAll = false): void {
    for (const [late, { until }] of this.#kept) if (isAll || until < this.#clock.now()) this.#forget(late);
  }

  #forget(late: number): void {
    for (const part of this.#kept.get(late)?.contribution.parts ?? []) wipePair(part);
    this.#kept.delete(late);
  }

  #contribution(order: RepairRequest): Contribution {
    const kept = this.#kept.get(order.late);
    const isOfNow =
      kept?.signer === this.#signingStatus.signer && kept !== undefined && kept.until >= this.#clock.now();
    if (isOfNow && kept.id === repairId(order)) return kept.contribution;
    throw sessionUnknown();
  }

  /**
   * Checks that a repair request is for the committee in office, and names valid seats.
   * @throws SwarmkeepError `wrong-ceremony`, `bad-request`, and errors of `SigningStatus.inOffice`
   */
  #expectRequest({ ceremony, late, helpers }: RepairRequest): InOffice {
    this.forget();
    const inOffice = this.#signingStatus.inOffice();
    const { committee, signer, projection } = inOffice;
    const { office } = this.#signingStatus;
    // All helpers must be in the same term: mixing shares of two committees would reveal more than the repaired share.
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

function sessionUnknown(): SwarmkeepError {
  return new SwarmkeepError("this member has no contributions for this share repair", {
    kind: "refused",
    code: "session-unknown",
    advice: "Start the repair again.",
  });
}

/**
 * Fetches a helper's part.
 * @throws CryptoError `proof`, which always blames that helper, even if its response accuses others
 */
async function partOf(peers: Peers, seat: number, asked: Uint8Array, signal: AbortSignal): Promise<SharePair> {
  const inTime = AbortSignal.any([signal, AbortSignal.timeout(PART_TIMEOUT)]);
  try {
    return decodeSharePair(await peers.post(seat, PATH.repairPart, asked, inTime));
  } catch (cause) {
    throw new CryptoError("proof", `helper ${seat} returned no part`, [seat], cause);
  }
}

/**
 * Verifies each helper's commitments against the public keys of its shares.
 * @throws CryptoError `proof` naming the helper
 */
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
