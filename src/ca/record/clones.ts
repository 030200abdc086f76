/**
 * The rule by which two keys of one device count as renewing side by side (docs/protocol/registrar.md).
 *
 * A renewal shows that somebody held the renewed certificate's key from that certificate's start until the
 * renewal. One device holds its certificates one after another. A lost answer leaves a certificate that is never
 * renewed, and a restored backup leaves one span around others. Spans cross only if two holders go on in turn.
 */
import { type Entry, certificateOf, isMark } from "./entries.js";
import { type Origin, certificateReference, detailsIn } from "./notes.js";

/** Number of a device's newest spans that are compared, which limits the work for a device with a large quota. */
const COMPARED = 256;

/** The fields of a recorded certificate that the rule reads. */
export interface Renewable {
  readonly serial: string;
  readonly key: string | undefined;
  readonly notBefore: number;
  readonly expires: number | undefined;
  readonly way: string;
  readonly isTwinConfirmed?: true;
  readonly details?: Origin | undefined;
}

export type Clone = {
  /** SHA-256 of the SubjectPublicKeyInfo of the two keys that renewed last, in hexadecimal. */
  readonly keys: readonly [string, string];
  /** The times of these two renewals, ascending, in seconds since 1970. */
  readonly renewed: readonly [number, number];
  /** When both resulting certificates have ended, and with them the warning. */
  readonly until: number;
  /** Set if one of the renewals had no fresh proof, so that it may be the replay of a request for a former key. */
  readonly mayBeReplay?: true;
};

interface Span {
  readonly held: Renewable;
  readonly next: Renewable;
  /** The `certificateReference` of `held`. Every pair of spans compares it, so it is computed only once. */
  readonly reference: string;
}

/** Returns the strongest sign of a clone. @param certificates those of one device, ascending by time */
export function cloneIn(certificates: readonly Renewable[]): Clone | undefined {
  if (certificates.every(({ key }) => key === certificates[0]?.key)) return undefined;
  // Enrolments do not count, since a device may need a while to change to a new one.
  const renewals = certificates.filter(({ details }) => details?.proof === "certificate");
  const fresh = renewals.filter(({ details }) => details?.isFresh === true);
  // These are compared alone, so that replays can neither displace their evidence nor cast doubt on it.
  const proven = longestCrossing(fresh);
  const possible = fresh.length < renewals.length ? longestCrossing(renewals) : undefined;
  if (possible === undefined) return proven;
  return proven ? { ...proven, until: Math.max(proven.until, possible.until) } : { ...possible, mayBeReplay: true };
}

function longestCrossing(renewals: readonly Renewable[]): Clone | undefined {
  const byReference = new Map(renewals.map((one) => [certificateReference(one.serial, one.notBefore), one]));
  const spans = renewals.slice(-COMPARED).flatMap((next): Span | [] => {
    const reference = next.details?.reference ?? "";
    const held = byReference.get(reference);
    return held === undefined ? [] : { held, next, reference };
  });
  let clone: Clone | undefined;
  for (const first of spans) {
    for (const second of spans) {
      if (!areCrossing(first, second) || areOfTwoIssuers(first.held, second.held)) continue;
      const until = Math.max(first.next.expires ?? 0, second.next.expires ?? 0);
      if (until < (clone?.until ?? 0)) continue;
      const keys = [first.held.key as string, second.held.key as string] as const;
      clone = { keys, renewed: [first.next.notBefore, second.next.notBefore], until };
    }
  }
  return clone;
}

function areCrossing(first: Span, second: Span): boolean {
  const [start, end] = [second.held.notBefore, second.next.notBefore];
  if (first.held.notBefore > start || start >= first.next.notBefore || first.next.notBefore > end) return false;
  // A request that a member has delayed can overtake the device's retry.
  return first.held.key !== second.held.key && !follows(first, second) && !follows(second, first);
}

const follows = ({ held }: Span, { reference }: Span): boolean => held.details?.reference === reference;

/** An EST client may keep a key for each issuer. An agent has one key for both. */
const areOfTwoIssuers = (a: Renewable, b: Renewable): boolean =>
  a.way !== "own" && b.way !== "own" && a.isTwinConfirmed !== b.isTwinConfirmed;

/** Whether a member's own entries of one device show a clone, if twins are left aside. @param entries ascending */
export function suggestsClone(entries: readonly Entry[]): boolean {
  const certificates = entries.filter((entry) => !isMark(entry));
  const key = certificates[0]?.slice(64, 128) ?? "";
  if (certificates.every((entry) => entry.startsWith(key, 64))) return false;
  const detailsOf = detailsIn(entries);
  const detailed = certificates.map((entry) => ({ ...certificateOf(entry), details: detailsOf(entry) }));
  return cloneIn(detailed) !== undefined;
}
