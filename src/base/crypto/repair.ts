/**
 * Share repair: t helpers restore a member's share of both group keys after it was late or lost its disk, without
 * learning anything about it (Stinson and Wei 2018, section 2.4, "enrollment"; as in ZcashFoundation/frost, module
 * `repairable`). The group keys, all other shares and the verification keys do not change.
 *
 * 1. Each helper i splits lambda_i(late) * s_i into random parts, one for each helper, and commits to them.
 * 2. Each helper j adds the parts it received, delta_1j + ... + delta_tj, and sends the sum sigma_j to the late member.
 * 3. The late member adds all sums: f(late).
 *
 * The sums hide every share as long as one helper keeps its parts secret. The commitments make them verifiable: the
 * parts of helper i add up to lambda_i * V_i, and each part and sum must match its commitment, so that the sender of a
 * wrong one is identified. Parts and sums are secret: they are sent over a channel between two members, and erased
 * after use.
 */
import type { Randomness } from "./bytes.js";
import { CryptoError } from "./errors.js";
import {
  commit,
  decodeScalar,
  ed,
  encodeScalar,
  g1,
  modulo,
  randomScalar,
  type EdPoint,
  type G1Point,
  type Group,
  type GroupPoint,
} from "./group.js";
import { expectSeats, lagrangeAt } from "./lagrange.js";
import type { VerificationKey } from "./outcome.js";
import type { SharePair } from "./sealing.js";

/** The seat whose share is repaired, and its helpers. */
export interface RepairPlan {
  /** t seats or more, ascending, none of them `late`. */
  readonly helpers: readonly number[];
  readonly late: number;
}

/** A helper's commitments to its parts, in the order of helpers: part * base. */
export interface PartCommitments {
  /** 48 bytes each. */
  readonly g1: readonly Uint8Array[];
  /** 32 bytes each. */
  readonly ed25519: readonly Uint8Array[];
}

export interface Contribution {
  /** In the order of helpers; each part is sent to its helper only. */
  readonly parts: readonly SharePair[];
  /** Sent to all helpers and to the late member. */
  readonly commitments: PartCommitments;
}

/** @throws CryptoError `seats` if seats are repeated or out of range, or the late member is a helper */
function expectPlan({ helpers, late }: RepairPlan): void {
  expectSeats([...helpers, late]);
  if (helpers.length === 0) throw new CryptoError("seats", "a repair needs t helpers");
}

function positionOf({ helpers }: RepairPlan, helper: number): number {
  const position = helpers.indexOf(helper);
  if (position === -1) throw new CryptoError("seats", `seat ${helper} is not one of the helpers ${helpers.join(", ")}`);
  return position;
}

/** Splits lambda_i(late) * share into parts that are random except for their sum. */
function split<P extends GroupPoint<P>>(
  group: Group<P>,
  plan: RepairPlan,
  helper: number,
  share: Uint8Array,
  random: Randomness,
): { parts: Uint8Array[]; commitments: Uint8Array[] } {
  const lambda = lagrangeAt(plan.helpers, plan.late, group.order)[positionOf(plan, helper)] as bigint;
  const parts = plan.helpers.slice(1).map(() => randomScalar(group, random));
  const sum = parts.reduce((total, part) => total + part, 0n);
  parts.push(modulo(lambda * decodeScalar(group, share) - sum, group.order));
  return {
    parts: parts.map(encodeScalar),
    commitments: parts.map((part) => group.encode(commit(group, part))),
  };
}

/**
 * Step 1, by one helper.
 * @param share its combined shares
 * @param random 64 bytes for each part and key
 * @throws CryptoError `seats`, `length`, `scalar`
 */
export function contributeToRepair(
  plan: RepairPlan,
  helper: number,
  share: SharePair,
  random: Randomness,
): Contribution {
  expectPlan(plan);
  const bls = split(g1, plan, helper, share.g1, random);
  const edwards = split(ed, plan, helper, share.ed25519, random);
  return {
    parts: bls.parts.map((part, i) => ({ g1: part, ed25519: edwards.parts[i] as Uint8Array })),
    commitments: { g1: bls.commitments, ed25519: edwards.commitments },
  };
}

function decodeAll<P extends GroupPoint<P>>(group: Group<P>, encoded: readonly Uint8Array[], helper: number): P[] {
  try {
    return encoded.map((bytes) => group.decode(bytes));
  } catch (cause) {
    throw blame(helper, `committed to points of ${group.name} that cannot be decoded`, cause);
  }
}

function scalarOf<P extends GroupPoint<P>>(group: Group<P>, encoded: Uint8Array, helper: number): bigint {
  try {
    return decodeScalar(group, encoded);
  } catch (cause) {
    throw blame(helper, `sent an invalid scalar of ${group.name}`, cause);
  }
}

function blame(helper: number, what: string, cause?: unknown): CryptoError {
  return new CryptoError("proof", `helper ${helper} ${what}`, [helper], cause);
}

/**
 * Checks that a helper's parts add up to the expected value, which follows from its verification key.
 * @throws CryptoError `proof` with the helper; `seats`
 */
export function checkPartCommitments(
  plan: RepairPlan,
  helper: number,
  commitments: PartCommitments,
  verificationKey: VerificationKey,
): void {
  expectPlan(plan);
  const position = positionOf(plan, helper);
  const check = <P extends GroupPoint<P>>(group: Group<P>, encoded: readonly Uint8Array[], owed: Uint8Array): void => {
    if (encoded.length !== plan.helpers.length) {
      throw blame(helper, `committed to ${encoded.length} parts for ${plan.helpers.length} helpers`);
    }
    const lambda = lagrangeAt(plan.helpers, plan.late, group.order)[position] as bigint;
    const sum = decodeAll(group, encoded, helper).reduce((total, point) => total.add(point), group.zero);
    if (!sum.equals(group.decode(owed).multiplyUnsafe(lambda))) {
      throw blame(helper, `committed to parts of ${group.name} that do not add up to its share`);
    }
  };
  check<G1Point>(g1, commitments.g1, verificationKey.g1);
  check<EdPoint>(ed, commitments.ed25519, verificationKey.ed25519);
}

/**
 * Step 2, by helper `own`: verifies and adds the parts from all helpers, including itself.
 * @param received in the order of helpers
 * @param commitments of each helper in the same order, already verified
 * @throws CryptoError `proof` with the helper whose part does not match its commitment; `seats`, `length`, `scalar`
 */
export function sumParts(
  plan: RepairPlan,
  own: number,
  received: readonly SharePair[],
  commitments: readonly PartCommitments[],
): SharePair {
  expectPlan(plan);
  const position = positionOf(plan, own);
  expectOneEach(plan, received.length, commitments.length);
  const add = <P extends GroupPoint<P>>(
    group: Group<P>,
    part: (pair: SharePair) => Uint8Array,
    committed: (all: PartCommitments) => readonly Uint8Array[],
  ): Uint8Array => {
    let sum = 0n;
    for (const [i, helper] of plan.helpers.entries()) {
      const value = scalarOf(group, part(received[i] as SharePair), helper);
      const [point] = decodeAll(
        group,
        committed(commitments[i] as PartCommitments).slice(position, position + 1),
        helper,
      );
      if (point === undefined || !commit(group, value).equals(point)) {
        throw blame(helper, `sent helper ${own} a part of ${group.name} that does not match its commitment`);
      }
      sum += value;
    }
    return encodeScalar(sum % group.order);
  };
  return {
    g1: add<G1Point>(
      g1,
      (pair) => pair.g1,
      (all) => all.g1,
    ),
    ed25519: add<EdPoint>(
      ed,
      (pair) => pair.ed25519,
      (all) => all.ed25519,
    ),
  };
}

/**
 * Step 3, by the late member: computes its shares from the sums of all helpers.
 * @param sums in the order of helpers
 * @param commitments of each helper in the same order, already verified
 * @param verificationKey of the late member, which the shares must match
 * @throws CryptoError `proof` with the helpers whose sums do not match the commitments; `seats`, `length`, `scalar`
 */
export function repairShare(
  plan: RepairPlan,
  sums: readonly SharePair[],
  commitments: readonly PartCommitments[],
  verificationKey: VerificationKey,
): SharePair {
  expectPlan(plan);
  expectOneEach(plan, sums.length, commitments.length);
  const repair = <P extends GroupPoint<P>>(
    group: Group<P>,
    sumOf: (pair: SharePair) => Uint8Array,
    committed: (all: PartCommitments) => readonly Uint8Array[],
    expected: Uint8Array,
  ): Uint8Array => {
    const values = sums.map((pair, j) => scalarOf(group, sumOf(pair), plan.helpers[j] as number));
    const share = values.reduce((total, value) => total + value, 0n) % group.order;
    if (commit(group, share).equals(group.decode(expected))) return encodeScalar(share);
    const culprits = plan.helpers.filter((_, j) => {
      const points = commitments.map((all, i) =>
        decodeAll(group, committed(all).slice(j, j + 1), plan.helpers[i] as number).reduce(
          (total, point) => total.add(point),
          group.zero,
        ),
      );
      const promised = points.reduce((total, point) => total.add(point), group.zero);
      return !commit(group, values[j] as bigint).equals(promised);
    });
    throw new CryptoError(
      "proof",
      `the repaired share of ${group.name} of seat ${plan.late} does not match the committee's verification key`,
      culprits,
    );
  };
  return {
    g1: repair<G1Point>(
      g1,
      (pair) => pair.g1,
      (all) => all.g1,
      verificationKey.g1,
    ),
    ed25519: repair<EdPoint>(
      ed,
      (pair) => pair.ed25519,
      (all) => all.ed25519,
      verificationKey.ed25519,
    ),
  };
}

function expectOneEach({ helpers }: RepairPlan, ...counts: readonly number[]): void {
  for (const count of counts) {
    if (count !== helpers.length) {
      throw new CryptoError("seats", `there are ${count} values from ${helpers.length} helpers`);
    }
  }
}
