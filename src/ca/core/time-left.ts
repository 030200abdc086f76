/** Computes when devices begin to fail if nothing more is signed. Times are seconds since 1970. */
import { DEADLINES, type Deadline, type DeadlineSubject } from "../../base/statements/deadlines.js";
import { clientLagSeconds } from "../../base/statements/mesh-times.js";
import { timeLeftText, when } from "../../base/statements/time.js";
import { endText, failingText } from "./failure-text.js";
import { RENEWAL_DIVISOR } from "./outage-budget.js";
import { SERVED_NAMES, type ServedEnd, isServed } from "./served-end.js";

/** Whether peers refuse a device at this deadline. A grant, for example, ends without that. */
const isOfChain = (subject: DeadlineSubject): boolean =>
  subject === "device-certificate" || subject === "root" || isServed(subject);

/** The lists that clients fetch only every few hours. */
const LAGGING: ReadonlySet<FirstFailure["subject"]> = new Set(["revocation-head", "crl", "p256-crl"]);

type HeadTimes = Readonly<Record<"issued" | "expires", number>>;
export type FleetLifetime = Readonly<Record<"fleetId" | "lifetime", number>>;
export type FirstFailure = Pick<Deadline, "name" | "ends"> & {
  readonly subject: DeadlineSubject | ServedEnd["subject"];
  /** Set if `ends` is that of the oldest copies of a list that clients may have. The list itself ends later. */
  readonly onlyClients?: true;
};

export interface FailureSources {
  readonly head: HeadTimes | undefined;
  /** Whether `head` is the list that a device has stored, and not the newest of the mesh. */
  readonly isOwnList?: boolean;
  readonly fleets: readonly FleetLifetime[];
  readonly deadlines: readonly Pick<Deadline, "subject" | "ends">[];
  readonly servedEnd?: ServedEnd | undefined;
  /** Whether devices can renew now. If not, they are taken to have done so until the head was issued. */
  readonly isSigning: boolean;
  readonly now: number;
}

/** Returns what ends first; undefined without a head. */
export function firstFailure(sources: FailureSources): FirstFailure | undefined {
  const { head, fleets, deadlines, servedEnd, isSigning, now } = sources;
  if (head === undefined) return undefined;
  const renewedUntil = isSigning ? now : head.issued;
  const lag = sources.isOwnList === true ? 0 : clientLagSeconds(head);
  const all: FirstFailure[] = [
    { subject: "revocation-head", name: "the revocation list", ends: head.expires },
    ...fleets.map(({ fleetId, lifetime }): FirstFailure => ({
      subject: "device-certificate",
      name: `the oldest certificates of fleet ${fleetId}`,
      ends: Math.floor(renewedUntil + lifetime / RENEWAL_DIVISOR),
    })),
    ...deadlines
      .filter(({ subject, ends }) => isOfChain(subject) && ends > 0)
      .map(({ subject, ends }) => ({ subject, name: DEADLINES[subject].name, ends })),
    ...(servedEnd ? [{ ...servedEnd, name: SERVED_NAMES[servedEnd.subject] }] : []),
  ];
  const certain = earliest(all);
  if (lag === 0 || certain.ends <= now) return certain;
  // The ledger does not have the fleets' profiles, so any mesh may have clients.
  return earliest(
    all.map((one) => (LAGGING.has(one.subject) ? { ...one, ends: one.ends - lag, onlyClients: true } : one)),
  );
}

function earliest(all: readonly FirstFailure[]): FirstFailure {
  return all.reduce((first, one) => (one.ends < first.ends ? one : first));
}

export function describeFailure(first: FirstFailure, now: number): string {
  const { ends } = first;
  return now < ends
    ? `${timeLeftText(ends - now)} until devices fail if nothing more is signed, at ${endText(first)} (${when(ends)})`
    : `${failingText(first)} (${when(ends)})`;
}

interface LedgerFleet {
  readonly fleetId: bigint;
  readonly policy: { readonly maximumLifetime: bigint | number };
  readonly batches: readonly unknown[];
}

/** Returns the lifetimes of the fleets that have devices. */
export function lifetimesOf(fleets: ReadonlyMap<bigint, LedgerFleet>): FleetLifetime[] {
  return [...fleets.values()]
    .filter(({ batches }) => batches.length > 0)
    .map(({ fleetId, policy }) => ({ fleetId: Number(fleetId), lifetime: Number(policy.maximumLifetime) }));
}

/**
 * Returns the times of the newest head that the ledger or more than f members have. Not every head is posted.
 * @param reported the number of each member's newest head
 */
export function newestKnownHead(
  posted: (HeadTimes & { readonly number: number }) | undefined,
  reported: readonly number[],
  mesh: Readonly<Record<"f" | "start" | "tickSeconds" | "headLifetimeSeconds", number>>,
): HeadTimes | undefined {
  const ticks = (reported.toSorted((a, b) => b - a)[mesh.f] ?? 0) - (posted?.number ?? 0);
  if (ticks <= 0) return posted && { issued: posted.issued, expires: posted.expires };
  const issued = (posted?.issued ?? mesh.start) + ticks * mesh.tickSeconds;
  return { issued, expires: issued + mesh.headLifetimeSeconds };
}
