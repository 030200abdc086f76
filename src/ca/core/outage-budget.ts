/** Fits certificates and CRLs to a mesh's outage budget (docs/protocol/times.md). */
import { SwarmkeepError } from "../../base/statements/errors.js";
import {
  type ListTimes,
  type MeshTimes,
  freshnessSeconds,
  outageBudgetSeconds,
  survivingOutage,
} from "../../base/statements/mesh-times.js";
import { durationText } from "../../base/statements/time.js";
import { isX509Offered, keepsSerials } from "./crl.js";
import type { CrlTimes, Lifetimes } from "./periods.js";

const [MINUTE, HOUR, DAY] = [60, 3_600, 86_400];
/**
 * The P-256 issuer is renewed 30 days before its end at the latest. Those days have to cover an external root's
 * signature, one budget until the next issuer signs, and another one for the outage.
 */
const LONGEST_BUDGET_SECONDS = 7 * DAY;
/** The outage that a mesh survives unless its founder chooses another. */
export const DEFAULT_OUTAGE_SECONDS = DAY;
/** Certificates and the roots' CRLs are renewed when a third of their lifetime is left. */
export const RENEWAL_DIVISOR = 3;
/** Certificates for a device in each period, unless its registrar chooses another number. */
export const DEFAULT_QUOTA = 4;

/** Returns the default lifetime of certificates. Their last third covers the budget, and a renewal that is late. */
export function lifetimeForBudget(times: ListTimes): number {
  const budget = outageBudgetSeconds(times);
  if (budget === 0) return DAY;
  return Math.max(DAY, HOUR * Math.ceil((RENEWAL_DIVISOR * (freshnessSeconds(times) + budget)) / HOUR));
}

/** Returns a clause about certificates or CRLs of this lifetime if they can expire within that outage. */
export function shortfallOf(lifetimeSeconds: number, outageSeconds: number): string | undefined {
  const left = Math.floor(lifetimeSeconds / RENEWAL_DIVISOR);
  if (left >= outageSeconds) return undefined;
  return `last ${durationText(lifetimeSeconds)}, so they can expire ${durationText(left)} into an outage, but the mesh is meant to survive ${durationText(outageSeconds)}`;
}

/** The state of a mesh that limits its budget. Longer lists keep serials for longer, and their number is limited. */
export interface ListedFleets {
  readonly secondListFormat: boolean;
  readonly fleets: readonly (Lifetimes & { readonly fleetId: bigint })[];
}

type Times = MeshTimes & CrlTimes;

/** Returns why the CRLs under `next` would not cover the certificates of an existing fleet. */
export function whySerialsLost(current: CrlTimes, next: CrlTimes, mesh: ListedFleets): string | undefined {
  const { secondListFormat, fleets } = mesh;
  const [before, after] = [
    { ...current, secondListFormat },
    { ...next, secondListFormat },
  ];
  const lost = fleets.find((fleet) => !keepsSerials(fleet, before, after));
  return lost && `CRLs would omit revoked certificates of fleet ${lost.fleetId}`;
}

function obstacleTo(outage: number, times: Times, mesh: ListedFleets): string | undefined {
  const { secondListFormat } = mesh;
  const next = { ...survivingOutage(times, Math.min(outage, LONGEST_BUDGET_SECONDS)), secondListFormat };
  if (outageBudgetSeconds(next) > LONGEST_BUDGET_SECONDS) return "a P-256 issuer could expire during such an outage";
  const isOffered = (maximumLifetime: number): boolean =>
    isX509Offered({ maximumLifetime, quota: DEFAULT_QUOTA }, next);
  if ([DAY, lifetimeForBudget(next)].every(isOffered)) return whySerialsLost(times, next, mesh);
  return `with periods of ${durationText(times.certificatePeriodSeconds)}, a revoked device of a new fleet would need too many CRL entries`;
}

/** Returns the longest outage up to `limit` that fits, in whole minutes; 0 if none does. */
function longestOutage(limit: number, times: Times, mesh: ListedFleets): number {
  // No bisection: a longer lifetime can fit again, since it gets longer periods.
  let longest = Math.min(LONGEST_BUDGET_SECONDS, limit - (limit % MINUTE));
  while (longest > 0 && obstacleTo(longest, times, mesh) !== undefined) longest -= MINUTE;
  return longest;
}

/** Returns a mesh's parameters for this outage. @throws SwarmkeepError `budget-too-long`, with the largest that fits */
export function fittedToBudget<T extends Times>(times: T, outageSeconds: number, mesh: ListedFleets): T {
  const obstacle = obstacleTo(outageSeconds, times, mesh);
  if (obstacle === undefined) return survivingOutage(times, outageSeconds);
  const largest = longestOutage(outageSeconds, times, mesh);
  throw new SwarmkeepError(`a budget for an outage of ${durationText(outageSeconds)} does not fit: ${obstacle}`, {
    kind: "usage",
    code: "budget-too-long",
    advice:
      largest === 0
        ? "No shorter budget fits either: keep the mesh's present times."
        : `The largest that fits is --survive-outage ${durationText(largest)}.`,
    details: { budgetSeconds: outageSeconds, largestSeconds: largest },
  });
}

/** Returns whether a mesh's lists last as long as the default outage needs, also without the mark of a budget. */
export function survivesDefaultOutage(times: MeshTimes): boolean {
  return times.headLifetimeSeconds >= survivingOutage(times, DEFAULT_OUTAGE_SECONDS).headLifetimeSeconds;
}

/** Returns the longest outage up to the default for which a move can lengthen a mesh's lists; undefined if none can. */
export function reachableOutage(times: Times, mesh: ListedFleets): number | undefined {
  const outage = longestOutage(DEFAULT_OUTAGE_SECONDS, times, mesh);
  return outage > 0 && survivingOutage(times, outage).headLifetimeSeconds > times.headLifetimeSeconds
    ? outage
    : undefined;
}

/** Returns a preset for this outage, with periods of a day if its own are too short. @throws as `fittedToBudget` */
export function presetWithBudget<T extends Times>(preset: T, outageSeconds = DEFAULT_OUTAGE_SECONDS): T {
  const mesh = { secondListFormat: true, fleets: [] };
  const fits = obstacleTo(outageSeconds, preset, mesh) === undefined;
  return fittedToBudget(fits ? preset : { ...preset, certificatePeriodSeconds: DAY }, outageSeconds, mesh);
}
