/** Merges several members' records of certificates into the certificates and refused requests that a registrar sees. */
import {
  type Entry,
  type Way,
  certificateOf,
  deviceOf,
  isMark,
  serialOf,
  timeOf,
  refusalOf,
  twinEndOf,
  withoutKey,
  withoutWay,
} from "../ca/record/entries.js";
import { type Report, confirmedCertificates, countsOf, witnessesOf } from "../ca/record/merging.js";
import {
  type CertificateDetails,
  type Forwarder,
  type RevocationNote,
  certificateReference,
  detailsIn,
  forwarderOf,
  forwardersIn,
  isDetailNote,
  isForwarderNote,
  reenrolmentNote,
  revocationNote,
  revocationsIn,
  twinNote,
} from "../ca/record/notes.js";
import { confirmedSecondHolders, isSecondHolder } from "../ca/record/second-holder.js";
import { agreedByMoreThan } from "../base/statements/quorum.js";
import { bareSerialCounts, bySerialAlone } from "./bare-serials.js";

export interface IssuedCertificate {
  /** The device's index. An ACME server certificate is attributed to the device of its credential. */
  readonly index: number;
  /** 32 hexadecimal digits; the same in the compact form, in X.509 and in a twin. */
  readonly serial: string;
  /** SHA-256 of the SubjectPublicKeyInfo in hexadecimal; undefined if `way` is `unknown`. */
  readonly key: string | undefined;
  /** Seconds since 1970. If `way` is `unknown`, this is the start of the certificate's period. */
  readonly notBefore: number;
  /** Undefined if `way` is `unknown`. */
  readonly expires: number | undefined;
  /**
   * The enrolment protocol; `unknown` if members before 0.3.0 signed the certificate. A single member's
   * report suffices to show `coap` instead of `est`.
   */
  readonly way: Exclude<Way, "twin">;
  /** Whether any member reports a P-256 twin of the certificate. */
  readonly hasTwin: boolean;
  /** The latest end of an issuer that has signed a twin, if its signers have recorded one. */
  readonly twinEnd?: number;
  /** Set if more than f members report the twin, and their version notes it. */
  readonly isTwinConfirmed?: true;
  /**
   * The names and the proof, if more than f members report them. The proof is `unknown` if they agree only on the
   * names. Older versions record neither.
   */
  readonly details?: CertificateDetails;
  /** The members that more than f signers name as the sender of the request. Absent for the agent's protocol. */
  readonly forwardedBy?: readonly Forwarder[];
  /** Set if more than f members report that this enrolment gave a certified device another key. */
  readonly isReenrolment?: true;
  /** The number of members that report the certificate, always more than f. */
  readonly witnesses: number;
  /** Set if fewer than t members vouch for it: the request failed, or one of its signers does not report it. */
  readonly isUnconfirmed?: true;
}

export interface DeviceRefusal {
  readonly index: number;
  /** When the device was last refused for this reason, in seconds since 1970. */
  readonly time: number;
  readonly code: string;
  /** Printable ASCII, like `advice`. */
  readonly message: string;
  readonly advice: string;
  readonly way: Way;
  /** False if the request only named the device, which anyone can do. Show that beside the refusal. */
  readonly isProven: boolean;
  /**
   * Whether more than f members refused with the same message and advice. EST and ACME clients contact only one member,
   * so a real refusal of theirs can be unconfirmed.
   */
  readonly isConfirmed: boolean;
  /** Accounts of the members that report it. */
  readonly members: readonly string[];
}

/**
 * Returns the certificates that more than f members report, by device and then by time.
 * @param needed a certificate for which fewer members vouch is marked `isUnconfirmed`
 */
export function certificatesIn(reports: readonly Report[], f: number, needed: number): IssuedCertificate[] {
  const counts = countsOf(reports);
  const entries = confirmedCertificates(counts, f);
  const vouching = witnessesOf(reports);
  const bare = bareSerialCounts(reports);
  const marks = new Set(entries.filter(isMark));
  // The entries ascend, so the latest end of a certificate's twins remains.
  const twinEnds = new Map([...marks].map((mark) => [withoutKey(mark), twinEndOf(mark)]));
  const detailsOf = agreedDetails(reports, f, counts, detailsIn(entries));
  const forwardersOf = forwardersIn(entries);
  const certificates = entries
    .filter((entry) => !marks.has(entry))
    .map((entry): IssuedCertificate => {
      const { way, ...fields } = certificateOf(entry);
      const witnesses = counts.get(entry) ?? 0;
      if (way === "unknown" || way === "twin") return withoutDetails(entry, witnesses);
      const has = (mark: string): boolean => marks.size > 0 && marks.has(withoutWay(entry) + mark);
      const twinEnd = twinEnds.get(withoutKey(entry));
      const [details, forwardedBy] = [detailsOf(entry), forwardersOf(entry)];
      const isSigned = (vouching.get(entry) ?? 0) + (bare.get(fields.serial) ?? 0) >= needed;
      return {
        ...fields,
        way: way === "est" && has("04") ? "coap" : way,
        hasTwin: has("05"),
        ...(twinEnd !== undefined && { twinEnd }),
        ...(marks.size > 0 && marks.has(twinNote(entry)) && { isTwinConfirmed: true }),
        ...(details && { details }),
        ...(forwardedBy && { forwardedBy }),
        ...(marks.size > 0 && marks.has(reenrolmentNote(entry)) && { isReenrolment: true }),
        witnesses,
        ...(!isSigned && { isUnconfirmed: true }),
      };
    });
  // A record from the time of the upgrade to 0.3.0 has details at some signers, and only the serial at others.
  const detailed = new Set(certificates.flatMap(({ way, serial }) => (way === "unknown" ? [] : serial)));
  const all = [
    ...certificates.filter(({ way }) => way !== "unknown"),
    ...bySerialAlone(reports, detailed, f).map(({ entry, witnesses }) => withoutDetails(entry, witnesses)),
  ];
  return inOrderOfIssuance(all);
}

/** Number of renewals within a second that are put in order. It limits the work for a device with a large quota. */
const ORDERED_RENEWALS = 16;

/**
 * Sorts by device and time. Within one second, a renewal follows the certificate that it renews: an agent that is
 * offered new names renews again at once, and serials are hashes, which show no order.
 */
function inOrderOfIssuance(certificates: IssuedCertificate[]): IssuedCertificate[] {
  const byTime = (a: IssuedCertificate, b: IssuedCertificate): number => a.index - b.index || a.notBefore - b.notBefore;
  const tied = certificates
    .sort(byTime)
    .filter((one, i, all) => [all[i - 1], all[i + 1]].some((other) => other && byTime(one, other) === 0));
  const byReference = new Map(
    tied.map((one) => [`${one.index} ${certificateReference(one.serial, one.notBefore)}`, one]),
  );
  const renewalsBefore = ({ index, details, notBefore }: IssuedCertificate, limit = ORDERED_RENEWALS): number => {
    const renewed = byReference.get(`${index} ${details?.reference}`);
    return limit > 0 && renewed?.notBefore === notBefore ? 1 + renewalsBefore(renewed, limit - 1) : 0;
  };
  return certificates.sort(
    (a, b) => byTime(a, b) || renewalsBefore(a) - renewalsBefore(b) || (a.serial < b.serial ? -1 : 1),
  );
}

type FindDetails = ReturnType<typeof detailsIn>;

const hasNames = ({ hasStandardNames, names }: CertificateDetails): boolean => hasStandardNames || names.length > 0;

function withProof(details: CertificateDetails): CertificateDetails {
  const { isFresh: _, ...rest } = details;
  return rest;
}

function withoutProof(details: CertificateDetails): CertificateDetails {
  const { reference: _, ...rest } = withProof(details);
  return { ...rest, proof: "unknown" };
}

/**
 * A dishonest collector can show each signer another valid proof, so that their notes differ. Their names still agree,
 * since each signer reads them from the bytes that it signs. For such a certificate this compares the members' details
 * field by field.
 * @param confirmed finds the details in the notes that more than f members report
 */
function agreedDetails(
  reports: readonly Report[],
  f: number,
  counts: ReadonlyMap<Entry, number>,
  confirmed: FindDetails,
): FindDetails {
  const differing = new Set<string>();
  for (const [entry, count] of counts) if (count <= f && isDetailNote(entry)) differing.add(withoutKey(entry));
  if (differing.size === 0) return confirmed;
  const members = reports.map(({ entries }) => detailsIn(entries.filter((one) => differing.has(withoutKey(one)))));
  return (certificate) => {
    const found = confirmed(certificate);
    if (!differing.has(withoutKey(certificate)) || (found && hasNames(found))) return found;
    const all = members.flatMap((detailsOf) => detailsOf(certificate) ?? []);
    const candidates = [withProof, withoutProof]
      .flatMap((fieldsOf) => agreedByMoreThan(f, all.map(fieldsOf), (one) => JSON.stringify(one)))
      // Confirmed details without names are those of the compact form, which only names can improve.
      .filter((one) => found === undefined || hasNames(one));
    return candidates.find(hasNames) ?? candidates[0] ?? found;
  };
}

function withoutDetails(entry: Entry, witnesses: number): IssuedCertificate {
  return { ...certificateOf(entry), key: undefined, expires: undefined, way: "unknown", hasTwin: false, witnesses };
}

/** A serial for which a member has sent different requests to the signers, which spends it without a certificate. */
export interface SplitSerial extends Forwarder {
  readonly index: number;
  readonly serial: string;
}

/** Returns the serials whose forwarder more than f members name, although they agree on no certificate. */
export function splitSerialsIn(
  reports: readonly Report[],
  f: number,
  certificates: readonly IssuedCertificate[],
): SplitSerial[] {
  const accepted = new Set(certificates.map(({ serial }) => serial));
  const nameOf = (one: SplitSerial): string => JSON.stringify(one);
  const reported = reports.flatMap(({ entries }) => {
    const notes = entries.filter((entry) => isForwarderNote(entry) && !accepted.has(serialOf(entry)));
    const own = notes.map((note) => ({ index: deviceOf(note), serial: serialOf(note), ...forwarderOf(note) }));
    // Each member counts once for a serial.
    return [...new Map(own.map((one) => [nameOf(one), one])).values()];
  });
  return agreedByMoreThan(f, reported, nameOf);
}

/** Returns the notes of revocations that more than f members report. */
export function revocationNotesIn(reports: readonly Report[], f: number): RevocationNote[] {
  const notes = reports.map(({ entries }) => ({ entries: revocationsIn(entries).map(revocationNote) }));
  return revocationsIn(confirmedCertificates(countsOf(notes), f));
}

/**
 * Returns the times of the entries that at most f members report, although more may have them: the others did not
 * answer, or their records begin later. Either a member has invented such an entry, or another one hides it.
 * @param absent the number of members without a report
 */
export function disputedTimes(reports: readonly Report[], f: number, absent: number): number[] {
  if (absent === 0 && reports.every(({ begins }) => begins === 0)) return [];
  // A request for a revocation is no entry: the ledger shows whether it took effect.
  const revoked = reports.flatMap(({ entries }) => revocationsIn(entries)).filter(({ kind }) => kind === "certificate");
  const revocations = new Set(revoked.map(revocationNote));
  return [...countsOf(reports)].flatMap(([entry, count]) => {
    if (count > f || (isMark(entry) && !revocations.has(entry))) return [];
    const unable = reports.filter(({ begins }) => begins === null || begins > timeOf(entry)).length;
    return count + absent + unable > f ? timeOf(entry) : [];
  });
}

/** Seconds within which members' refusals for one reason confirm each other. */
const SAME_SECONDS = 600;

/**
 * Returns one refusal per device and reason, sorted by device and time. Prefers the newest confirmed report.
 * @param now refusals dated later are ignored
 */
export function refusalsIn(reports: readonly Report[], f: number, now: number): DeviceRefusal[] {
  const reasons = new Map<string, Map<string, ReturnType<typeof refusalOf>>>();
  for (const { name, entries } of reports) {
    for (const refusal of entries.map(refusalOf).filter(({ time }) => time <= now)) {
      const key = `${refusal.index} ${refusal.isProven} ${refusal.code}`;
      reasons.set(key, (reasons.get(key) ?? new Map()).set(name, refusal));
    }
  }
  const secondHolders = confirmedSecondHolders(reports, f, now);
  const merged = [...reasons.values()].flatMap((members): DeviceRefusal[] => {
    const newestFirst = [...members.values()].sort((a, b) => b.time - a.time);
    const [newest] = newestFirst;
    if (newest === undefined) return [];
    const recent = newestFirst.filter(({ isRelayed, time }) => !isRelayed && time > newest.time - SAME_SECONDS);
    // Compare the texts too. Otherwise one member could insert its own advice into a refusal that others confirm.
    const [agreed] = isSecondHolder(newest)
      ? [secondHolders.get(newest.index)]
      : agreedByMoreThan(f, recent, ({ message, advice }) => JSON.stringify([message, advice]));
    const { isRelayed: _, ...refusal } = agreed ?? newest;
    return [{ ...refusal, isConfirmed: agreed !== undefined, members: [...members.keys()].sort() }];
  });
  return merged.sort((a, b) => a.index - b.index || a.time - b.time);
}
