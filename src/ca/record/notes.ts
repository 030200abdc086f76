/**
 * Notes in the table of certificates: the details of a certificate, and revocations that the ledger does not explain
 * (docs/protocol/committee.md, section 2.7). A note has the form of a mark, with data in place of the key, so members
 * keep and hand it over like any entry. It counts only if more than f members report it.
 */
import {
  type Entry,
  NOTE_START,
  certificateEntry,
  certificateOf,
  digits,
  bytesOf,
  hexOf,
  isNote,
  printable,
  withoutKey,
} from "./entries.js";

/** How a requester proved its identity. The position in this list is the encoded number. */
export const PROOFS = [
  "unknown",
  "manifest-key",
  "pre-shared-key",
  "factory-certificate",
  "code",
  "acme-credential",
  "certificate",
] as const;
export type Proof = (typeof PROOFS)[number];

/** Whether a proof gives a device a certificate without the consent of its current key. */
export const isEnrolment = (proof: Proof): boolean => !["unknown", "acme-credential", "certificate"].includes(proof);

/** The proof of a request. */
export interface Origin {
  readonly proof: Proof;
  /** `codeReference` of a code or credential, or `certificateReference` of the renewed certificate. */
  readonly reference?: string | undefined;
  /** Set for a renewal that the renewed key has signed just now, so that it cannot be a member's replay. */
  readonly isFresh?: boolean | undefined;
}

export interface CertificateDetails extends Origin {
  readonly scope: string;
  /** Whether it has a device's X.509 form, whose standard names are left out of the other fields. */
  readonly hasStandardNames: boolean;
  readonly commonName?: string | undefined;
  /** The subject's serialNumber attribute. */
  readonly serialNumber?: string | undefined;
  /** DNS names and IP addresses. The last is `...` if they do not fit into `MAXIMUM_PARTS` notes. */
  readonly names: readonly string[];
}

const DETAILS_START = `${NOTE_START}f`;
export const REVOCATION_START = `${NOTE_START}e`;
const TWIN_KEY = `${NOTE_START}d`.padEnd(64, "0");
const FORWARDER_START = `${NOTE_START}c`;
const REENROLMENT_START = `${NOTE_START}b`;
const REFERENCE_DIGITS = 16;
const NO_REFERENCE = "0".repeat(REFERENCE_DIGITS);
const FLAG = { isFresh: 0x80, hasStandardNames: 0x40 } as const;
const PROOF_BITS = 0x0f;
/** A note of details: 5 bytes `DETAILS_START` | 12 bits of the key | 4 bits form | u8 position | 24 bytes of data */
const PART_DIGITS = 48;
const LAST_PART = 0x80;
const MAXIMUM_PARTS = 128;
const MAXIMUM_TEXT = (MAXIMUM_PARTS * PART_DIGITS - 2 - REFERENCE_DIGITS) / 2;
const MORE_NAMES = "\nN...";

export const codeReference = (codeHash: Uint8Array): string => hexOf(codeHash).slice(0, REFERENCE_DIGITS);

/** Identifies a certificate among those of its device. @param serial in hexadecimal, with or without leading zeros */
export const certificateReference = (serial: string, notBefore: number): string =>
  serial.padStart(8, "0").slice(-8) + digits(notBefore % 2 ** 32, 4);

/** Whether a renewal refers to a certificate that begins at this time. */
export const renewsCertificateFrom = ({ reference }: Origin, notBefore: number): boolean =>
  reference?.slice(8) === certificateReference("", notBefore).slice(8);

/** Identifies a certificate among notes. Its two forms share a serial, but may have different keys. */
const nameOf = (entry: Entry, keyAt: number): string => withoutKey(entry) + entry.slice(keyAt, keyAt + 3);

/**
 * Encodes u8 flags and proof | reference 8 | the scope, and a line for each name that begins with its kind.
 * @param form 0 for the compact form, 1 for X.509
 */
export function detailNotes(certificate: Entry, form: number, details: CertificateDetails): Entry[] {
  const {
    proof,
    reference = NO_REFERENCE,
    isFresh,
    hasStandardNames,
    scope,
    commonName,
    serialNumber,
    names,
  } = details;
  const subject = [commonName && `C${commonName}`, serialNumber && `S${serialNumber}`].flatMap((line) => line || []);
  let text = [scope, ...subject, ...names.map((name) => `N${name}`)].map(printable).join("\n");
  if (text.length > MAXIMUM_TEXT) {
    text = text.slice(0, text.lastIndexOf("\n", MAXIMUM_TEXT - MORE_NAMES.length)) + MORE_NAMES;
  }
  const flags = PROOFS.indexOf(proof) + (isFresh ? FLAG.isFresh : 0) + (hasStandardNames ? FLAG.hasStandardNames : 0);
  const data = digits(flags, 1) + reference + hexOf(Buffer.from(text, "latin1"));
  const start = withoutKey(certificate) + DETAILS_START + certificate.slice(64, 67) + String(form);
  const count = Math.ceil(data.length / PART_DIGITS);
  return Array.from({ length: count }, (_, i) => {
    const part = data.slice(i * PART_DIGITS, (i + 1) * PART_DIGITS).padEnd(PART_DIGITS, "0");
    return `${start}${digits(i + (i === count - 1 ? LAST_PART : 0), 1)}${part}04`;
  });
}

/**
 * Returns a function that finds a certificate's details, if none of their parts is missing. Those of the X.509 form
 * come first, since they have the names.
 * @param entries ascending
 */
export function detailsIn(entries: readonly Entry[]): (certificate: Entry) => CertificateDetails | undefined {
  const whole = new Map<string, string>();
  let [start, data] = ["-", ""];
  for (const entry of entries) {
    if (!isDetailNote(entry)) continue;
    if (!entry.startsWith(start)) [start, data] = [entry.slice(0, 78), ""];
    const position = Number.parseInt(entry.slice(78, 80), 16);
    if (position % LAST_PART !== data.length / PART_DIGITS) continue;
    data += entry.slice(80, 128);
    if (position >= LAST_PART) whole.set(nameOf(entry, DETAILS_START.length + 64), data);
  }
  return (certificate) => {
    const found = whole.size === 0 ? undefined : whole.get(nameOf(certificate, 64));
    return found === undefined ? undefined : detailsOf(found);
  };
}

export const isDetailNote = (entry: Entry): boolean => entry.startsWith(DETAILS_START, 64) && isNote(entry);

function detailsOf(data: string): CertificateDetails {
  const [flags, reference] = [Number.parseInt(data.slice(0, 2), 16), data.slice(2, 2 + REFERENCE_DIGITS)];
  const text = Buffer.from(bytesOf(data.slice(2 + REFERENCE_DIGITS))).toString("latin1");
  const [scope = "", ...lines] = (text.split("\0", 1)[0] as string).split("\n").map(printable);
  const ofKind = (kind: string): string[] => lines.flatMap((line) => (line.startsWith(kind) ? line.slice(1) : []));
  const [[commonName], [serialNumber]] = [ofKind("C"), ofKind("S")];
  return {
    proof: PROOFS[flags & PROOF_BITS] ?? "unknown",
    ...(reference !== NO_REFERENCE && { reference }),
    ...((flags & FLAG.isFresh) !== 0 && { isFresh: true }),
    scope,
    hasStandardNames: (flags & FLAG.hasStandardNames) !== 0,
    ...(commonName !== undefined && { commonName }),
    ...(serialNumber !== undefined && { serialNumber }),
    names: ofKind("N"),
  };
}

/** Returns the note that a certificate has a twin. Unlike the mark 5, one member cannot forge it. */
export const twinNote = (certificate: Entry): Entry => `${withoutKey(certificate)}${TWIN_KEY}04`;

/**
 * Returns the note that a certificate is a re-enrolment. It has nothing of the proof, so that signers agree on it even
 * if each was shown another code.
 */
export const reenrolmentNote = (certificate: Entry): Entry =>
  `${withoutKey(certificate)}${REENROLMENT_START}${certificate.slice(64, 118)}04`;

export const isReenrolmentNote = (entry: Entry): boolean => entry.startsWith(REENROLMENT_START, 64) && isNote(entry);

/** The member that a client contacted, and that sent its request to the signers. */
export type Forwarder = {
  /** Its seat at that time. */
  readonly seat: number;
  /** Its account in lower case, which identifies it after handovers too. */
  readonly account: string;
};

const forwarderStart = (certificate: Entry): string =>
  withoutKey(certificate) + FORWARDER_START + certificate.slice(64, 74);

/** 5 bytes `FORWARDER_START` | 5 bytes of the key | u16 seat | account 20 */
export const forwarderNote = (certificate: Entry, { seat, account }: Forwarder): Entry =>
  `${forwarderStart(certificate)}${digits(seat, 2)}${account.slice(2).toLowerCase()}04`;

export const isForwarderNote = (entry: Entry): boolean => entry.startsWith(FORWARDER_START, 64) && isNote(entry);

export const forwarderOf = (note: Entry): Forwarder => ({
  seat: Number.parseInt(note.slice(84, 88), 16),
  account: `0x${note.slice(88, 128)}`,
});

/** Returns a function that finds a certificate's forwarders. A request that is repeated elsewhere can have several. */
export function forwardersIn(entries: readonly Entry[]): (certificate: Entry) => readonly Forwarder[] | undefined {
  const found = new Map<string, Forwarder[]>();
  for (const note of entries.filter(isForwarderNote)) {
    const start = note.slice(0, 84);
    found.set(start, [...(found.get(start) ?? []), forwarderOf(note)]);
  }
  return (certificate) => (found.size === 0 ? undefined : found.get(forwarderStart(certificate)));
}

/**
 * A `device` or an `acme` client has requested the revocation of the device, or a single `certificate` was revoked. The
 * position in this list is the encoded number.
 */
const REVOCATION_KINDS = ["device", "acme", "certificate"] as const;

export interface RevocationNote {
  readonly kind: (typeof REVOCATION_KINDS)[number];
  readonly index: number;
  /** The expiry of the requested statement, or when the certificate was revoked, in seconds since 1970. */
  readonly time: number;
  /** The first 32 hexadecimal digits of the statement's digest, or the certificate's serial. */
  readonly subject: string;
}

export function revocationNote({ kind, index, time, subject }: RevocationNote): Entry {
  const key = (REVOCATION_START + digits(REVOCATION_KINDS.indexOf(kind), 1)).padEnd(64, "0");
  return certificateEntry({ index, notBefore: time, expires: time, serial: subject, key, way: "coap" });
}

/** Whether an entry notes a request for a device's revocation. It needs no quota, and need never be submitted. */
export const isRequestNote = (entry: Entry): boolean =>
  revocationsIn([entry]).some(({ kind }) => kind !== "certificate");

export function revocationsIn(entries: readonly Entry[]): RevocationNote[] {
  return entries.flatMap((entry) => {
    if (!entry.startsWith(REVOCATION_START, 64) || !isNote(entry)) return [];
    const { index, notBefore: time, serial: subject, key } = certificateOf(entry);
    const kind = REVOCATION_KINDS[Number.parseInt(key.slice(10, 12), 16)];
    return kind === undefined ? [] : { kind, index, time, subject };
  });
}
