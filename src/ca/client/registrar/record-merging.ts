/** Turns the members' entries into the certificates and refusals that a registrar sees. */
import { type Entry, type Way, certificateOf, isMark, refusalOf, serialOf, withoutWay } from "../../record/entries.js";
import { type Report, confirmedCertificates, countsOf } from "../../record/merging.js";

export interface IssuedCertificate {
  /** The device. A server's certificate by ACME has that of its credential. */
  readonly index: number;
  /** 32 hexadecimal digits; the same in the compact form, in X.509 and in a twin. */
  readonly serial: string;
  /** SHA-256 of the SubjectPublicKeyInfo in hexadecimal; undefined for the way `unknown`. */
  readonly key: string | undefined;
  /** Seconds since 1970; for the way `unknown` the beginning of its period. */
  readonly notBefore: number;
  /** Undefined for the way `unknown`. */
  readonly expires: number | undefined;
  /** `unknown` if members of a version before 0.3.0 signed it. One member's word is enough to show `coap` instead of `est`. */
  readonly way: Exclude<Way, "twin">;
  /** Whether any member reports a P-256 twin of it. */
  readonly hasTwin: boolean;
  /** Number of members that report it: more than f. */
  readonly witnesses: number;
}

export interface DeviceRefusal {
  readonly index: number;
  /** The last time of this reason, seconds since 1970. */
  readonly time: number;
  readonly code: string;
  /** Printable ASCII, as is the remedy. */
  readonly message: string;
  readonly advice: string;
  readonly way: Way;
  /** False if the request only named the device, which anyone can do. Show that beside the refusal. */
  readonly isProven: boolean;
  /** Whether more than f members refused with these texts themselves. EST and ACME clients ask only one. */
  readonly isConfirmed: boolean;
  /** Accounts of the members that report it. */
  readonly members: readonly string[];
}

/** Returns the certificates that more than f members report, by device and then by time. */
export function certificatesIn(reports: readonly Report[], f: number): IssuedCertificate[] {
  const counts = countsOf(reports);
  const entries = confirmedCertificates(counts, f);
  const marks = new Set(entries.filter(isMark));
  const certificates = entries
    .filter((entry) => !marks.has(entry))
    .map((entry): IssuedCertificate => {
      const { way, ...fields } = certificateOf(entry);
      const witnesses = counts.get(entry) ?? 0;
      if (way === "unknown" || way === "twin") return withoutDetails(entry, witnesses);
      const has = (mark: string): boolean => marks.size > 0 && marks.has(withoutWay(entry) + mark);
      return { ...fields, way: way === "est" && has("04") ? "coap" : way, hasTwin: has("05"), witnesses };
    });
  // A committee that is upgraded one member at a time has details at some signers, and only the serial at others.
  const detailed = new Set(certificates.flatMap(({ way, serial }) => (way === "unknown" ? [] : serial)));
  const all = [...certificates.filter(({ way }) => way !== "unknown"), ...bySerialAlone(reports, detailed, f)];
  return all.sort((a, b) => a.index - b.index || a.notBefore - b.notBefore || (a.serial < b.serial ? -1 : 1));
}

function withoutDetails(entry: Entry, witnesses: number): IssuedCertificate {
  return { ...certificateOf(entry), key: undefined, expires: undefined, way: "unknown", hasTwin: false, witnesses };
}

/** Returns the other serials that more than f members report for a device, one of them without details. */
function bySerialAlone(reports: readonly Report[], detailed: ReadonlySet<string>, f: number): IssuedCertificate[] {
  const serials = new Map<string, Map<string, Entry>>();
  for (const { name, entries } of reports) {
    for (const entry of entries) {
      if (isMark(entry) || detailed.has(serialOf(entry))) continue;
      const key = entry.slice(0, 12) + serialOf(entry);
      const members = serials.get(key) ?? new Map<string, Entry>();
      if (!members.has(name)) serials.set(key, members.set(name, entry));
    }
  }
  return [...serials.values()].flatMap((members) => {
    const entries = [...members.values()].sort().reverse();
    // The latest time that an honest member does not exceed.
    const entry = entries[f];
    return entry && entries.some((one) => one.endsWith("00")) ? withoutDetails(entry, members.size) : [];
  });
}

/** Seconds within which members' refusals for one reason confirm each other. */
const SAME_SECONDS = 600;

/** Returns each reason of each device once, as its newest confirmed report has it or else its newest, by device and then by time. @param now later ones are ignored */
export function refusalsIn(reports: readonly Report[], f: number, now: number): DeviceRefusal[] {
  const reasons = new Map<string, Map<string, ReturnType<typeof refusalOf>>>();
  for (const { name, entries } of reports) {
    for (const refusal of entries.map(refusalOf).filter(({ time }) => time <= now)) {
      const key = `${refusal.index} ${refusal.isProven} ${refusal.code}`;
      reasons.set(key, (reasons.get(key) ?? new Map()).set(name, refusal));
    }
  }
  const merged = [...reasons.values()].flatMap((members): DeviceRefusal[] => {
    const newestFirst = [...members.values()].sort((a, b) => b.time - a.time);
    const [newest] = newestFirst;
    if (newest === undefined) return [];
    const recent = newestFirst.filter(({ isRelayed, time }) => !isRelayed && time > newest.time - SAME_SECONDS);
    // With the code alone, one member could put its own remedy into a refusal that others confirm.
    const agreed = recent.find(
      ({ message, advice }) => recent.filter((one) => one.message === message && one.advice === advice).length > f,
    );
    const { isRelayed: _, ...refusal } = agreed ?? newest;
    return [{ ...refusal, isConfirmed: agreed !== undefined, members: [...members.keys()].sort() }];
  });
  return merged.sort((a, b) => a.index - b.index || a.time - b.time);
}
