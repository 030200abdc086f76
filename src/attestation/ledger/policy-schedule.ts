/**
 * Computes when a device hears of its fleet's appraisal policy, and by when it needs its first record
 * (docs/protocol/attestation.md, section 7). Times are seconds since 1970.
 */
import { fromHex0x } from "../../base/encoding/hex.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { Projection } from "../../ledger/projection.js";
import type { PolicyNews } from "../core/policy-news.js";
import { RECORD_AGE, decodePolicy } from "../evidence/policy.js";
import { AttestationLogState, type ChangedPolicy, type RunningTerm } from "./attestation-log-state.js";

/** The rate at which a fleet's devices hear of a policy. On Ethereum, the log takes 14 records a second. */
const DEVICES_PER_SECOND = 10;
/** Minimum time for a first record: four of an agent's regular checks. */
const MINIMUM_ALLOWANCE = 86_400;
/** Batch intervals between the time at which a record is due and the deadline, to let it reach the ledger. */
const GRACE_INTERVALS = 2;

export function graceOf({ genesis }: Projection): number {
  return GRACE_INTERVALS * Number(genesis?.parameters.headSeconds ?? 0n);
}

/** Returns the seconds that a device has for its first record, from the time at which members announce the policy. */
export function allowanceFor(maximumAge: number): number {
  return Math.max(maximumAge, MINIMUM_ALLOWANCE);
}

const ages = new WeakMap<ChangedPolicy, number>();

export function maximumAgeOf(change: ChangedPolicy): number {
  let age = ages.get(change);
  if (age === undefined) ages.set(change, (age = decodedAge(change)));
  return age;
}

function decodedAge({ policy }: ChangedPolicy): number {
  try {
    return decodePolicy(fromHex0x(policy)).maximumAge;
  } catch (error) {
    // The contract takes any bytes, and a later version may know further forms of policies.
    if (error instanceof Refusal) return RECORD_AGE.maximum;
    throw error;
  }
}

const delayAt = (position: number): number => Math.floor(position / DEVICES_PER_SECOND);

/** Returns the term of a fleet's policy; undefined if it has none, or if a false successor may have set the policy. */
export function trustedTerm(projection: Projection, fleetId: bigint): RunningTerm | undefined {
  if (!projection.attestation.isTrusted(fleetId)) return undefined;
  return projection.stateOf(AttestationLogState).runningTerm(fleetId);
}

/** Returns the number of devices of a fleet that have a lower index. */
export function positionIn({ fleets }: Projection, fleetId: bigint, index: number): number {
  let position = 0;
  for (const { base, count } of fleets.get(fleetId)?.batches ?? []) {
    position += Math.max(0, Math.min(Number(count), index - Number(base)));
  }
  return position;
}

/** Returns the deadline of the device at a position of its fleet, as long as the log has no record of it. */
export function firstDeadline(projection: Projection, { began, current }: RunningTerm, position: number): number {
  return began.time + delayAt(position) + allowanceFor(maximumAgeOf(current)) + graceOf(projection);
}

/** Returns the policy to announce to a device; undefined if its fleet has none, or its turn has not come. */
export function policyNewsFor(projection: Projection, index: number, now: number): PolicyNews | undefined {
  const fleetId = projection.batchOf(BigInt(index))?.fleetId ?? 0n;
  const term = trustedTerm(projection, fleetId);
  if (term === undefined) return undefined;
  const delay = delayAt(positionIn(projection, fleetId, index));
  // The first deadline counts from the start of the term, so further changes must not postpone the announcement.
  const since = [Number(term.current.time), term.began.time].find((time) => time + delay <= now);
  return since === undefined ? undefined : { since, maximumAge: maximumAgeOf(term.current) };
}
