/**
 * Entries of a member's three tables: claims (used serials), certificates and refused requests
 * (docs/protocol/committee.md, section 2.7). Those of one table have the same length and begin with the device's
 * index, so that they sort by device, and two members agree if their bytes are equal. They are held as hexadecimal
 * text, which compares and counts faster than arrays of bytes.
 */
import type { SwarmkeepError } from "../../base/statements/errors.js";
import type { IssuedRecord } from "../core/claims.js";

/** Bytes of an entry in each table, and of a digest of certificates (`digests.ts`), which is sent like an entry. */
export const ENTRY_BYTES = { claims: 48, certificates: 65, refusals: 512, digests: 38 } as const;
export type PageContent = keyof typeof ENTRY_BYTES;
export type Table = Exclude<PageContent, "digests">;
/** The position in this list is the table's number on the wire. */
export const TABLES = ["claims", "certificates", "refusals", "digests"] as const satisfies readonly PageContent[];

/** Lower-case hexadecimal digits. */
export type Entry = string;

/** The number of hex digits in a claim that identify the serial. The digest of the signed bytes follows them. */
export const SERIAL_DIGITS = 32;

/**
 * Returns the claim that blocks a serial for every request, since no message has its digest. It sorts after all other
 * claims of that serial, and overrides them.
 */
export const blockingClaim = (claim: Entry): Entry => claim.slice(0, SERIAL_DIGITS) + "f".repeat(64);

/** Upper bound of all indexes, including those that members use for their own certificates. */
export const END_OF_INDEXES = 2 ** 48 - 1;

/** How long certificates and refusals are retained. */
export const RECORD_KEPT = {
  /** Seconds for which an entry is retained after a certificate's expiry, or after a refusal. */
  seconds: 7 * 86_400,
  /** Number of each device's newest certificates that are retained indefinitely. */
  lastCertificates: 4,
  /** Number of distinct refusal reasons retained per device, for authenticated and for unauthenticated requests. */
  reasons: { proven: 8, unproven: 2 },
} as const;

/**
 * Enrolment protocols; the position is the encoded number. Signers record `own` (the agent's protocol), `est` or
 * `acme`. A `coap` or `twin` entry is a mark: it annotates the certificate with the same fields, at the members
 * involved. `unknown` is used for serials without details (`ca/node/record/bare-serials.ts`).
 */
export const WAYS = ["unknown", "own", "est", "acme", "coap", "twin"] as const;
export type Way = (typeof WAYS)[number];

export const digits = (value: number, bytes: number): string => value.toString(16).padStart(2 * bytes, "0");
const numberAt = (entry: Entry, offset: number, bytes: number): number =>
  Number.parseInt(entry.slice(2 * offset, 2 * (offset + bytes)), 16);
export const bytesOf = (hex: string): Uint8Array => new Uint8Array(Buffer.from(hex, "hex"));
export const hexOf = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("hex");
const wayAt = (entry: Entry, offset: number): Way => WAYS[numberAt(entry, offset, 1)] ?? "unknown";

export const deviceOf = (entry: Entry): number => numberAt(entry, 0, 6);
/** Returns the beginning of a certificate, or the time of a refusal. */
export const timeOf = (entry: Entry): number => numberAt(entry, 6, 5);

/** Groups sorted entries by device. */
export function byDevice(entries: readonly Entry[]): Entry[][] {
  const devices: Entry[][] = [];
  let prefix = "-";
  for (const entry of entries) {
    if (entry.startsWith(prefix)) devices.at(-1)?.push(entry);
    else {
      prefix = entry.slice(0, 12);
      devices.push([entry]);
    }
  }
  return devices;
}

/** Encodes a claim, the record that a serial was used: u48 index | u48 period | u32 k | SHA-256 of the signed bytes. */
export function claimEntry({ index, period, k, digest }: IssuedRecord): Entry {
  return digits(index, 6) + digits(period, 6) + digits(k, 4) + hexOf(digest);
}

export const periodOfClaim = (entry: Entry): number => numberAt(entry, 6, 6);

export function claimOf(entry: Entry): IssuedRecord {
  const digest = bytesOf(entry.slice(32));
  return { index: deviceOf(entry), period: periodOfClaim(entry), k: numberAt(entry, 12, 4), digest };
}

export interface CertificateEntry {
  readonly index: number;
  /** Seconds since 1970. If `way` is `unknown`, the two times are the start and the end of the period. */
  readonly notBefore: number;
  readonly expires: number;
  /** 32 hexadecimal digits. */
  readonly serial: string;
  /** SHA-256 of the SubjectPublicKeyInfo, 64 hexadecimal digits; zeros if `way` is `unknown`. */
  readonly key: string;
  readonly way: Way;
}

const LAST_TIME = 2 ** 40 - 1;

/** u48 index | u40 notBefore | u40 expires | serial 16 | key 32 | u8 way */
export function certificateEntry({ index, notBefore, expires, serial, key, way }: CertificateEntry): Entry {
  const times = digits(Math.min(notBefore, LAST_TIME), 5) + digits(Math.min(expires, LAST_TIME), 5);
  return digits(index, 6) + times + serial + key + digits(WAYS.indexOf(way), 1);
}

export const expiryOf = (entry: Entry): number => numberAt(entry, 11, 5);
export const serialOf = (entry: Entry): string => entry.slice(32, 64);
/**
 * Marks an entry that a member copied although fewer than t members vouched for it.
 */
const HEARSAY = "06";
export const isHearsay = (entry: Entry): boolean => entry.endsWith(HEARSAY);
export const hearsayOf = (entry: Entry): Entry => withoutWay(entry) + HEARSAY;
export const isMark = (entry: Entry): boolean => entry.endsWith("04") || entry.endsWith("05") || isHearsay(entry);
/** Returns the fields that a certificate has in common with its marks. */
export const withoutWay = (entry: Entry): string => entry.slice(0, -2);
/** Returns an EST certificate's entry with the way `own`; undefined for any other entry. */
export const ownWayOf = (entry: Entry): Entry | undefined =>
  entry.endsWith("02") ? `${withoutWay(entry)}01` : undefined;

const TWIN_END = "f".repeat(54);
/** Returns the device, the times and the serial of a certificate or mark. */
export const withoutKey = (entry: Entry): string => entry.slice(0, 64);
/** Returns the mark for the end of a twin's issuer. It has the time in place of the key. */
export const twinEndMark = (entry: Entry, end: number): Entry => `${withoutKey(entry)}${TWIN_END}${digits(end, 5)}05`;
/** Returns undefined for any other entry than a `twinEndMark`. */
export const twinEndOf = (entry: Entry): number | undefined =>
  entry.startsWith(TWIN_END, 64) ? numberAt(entry, 59, 5) : undefined;

/** The beginning of the key field in a note (`notes.ts`), which is otherwise a mark 4. */
export const NOTE_START = "f".repeat(9);
export const isNote = (entry: Entry): boolean => entry.startsWith(NOTE_START, 64) && entry.endsWith("04");

export function certificateOf(entry: Entry): CertificateEntry {
  return {
    index: deviceOf(entry),
    notBefore: timeOf(entry),
    expires: expiryOf(entry),
    serial: serialOf(entry),
    key: entry.slice(64, 128),
    way: wayAt(entry, 64),
  };
}

/** Returns the last `count` certificates in the ascending entries of one device, with their marks. */
export function lastOf(entries: readonly Entry[], count: number): readonly Entry[] {
  for (let [at, left] = [entries.length - 1, count]; at > 0; at--) {
    if (!isMark(entries[at] as Entry) && --left === 0) return entries.slice(at);
  }
  return entries;
}

export interface RefusalEntry extends Pick<SwarmkeepError, "code" | "message" | "advice"> {
  readonly index: number;
  /** Seconds since 1970. */
  readonly time: number;
  /** Whether the request had the device's signature, code or account. Otherwise it only named the device. */
  readonly isProven: boolean;
  /** Whether the refusal was copied from a member of an earlier committee. */
  readonly isRelayed: boolean;
  readonly way: Way;
}

const TEXT_BYTES = { code: 35, message: 232, advice: 232 } as const;

/** Replaces all but printable ASCII, since the texts quote requests, come from single members, and reach terminals. */
export const printable = (text: string): string => text.replace(/[^ -~]/g, "?");

function textDigits(text: string, bytes: number): string {
  const cut = text.length > bytes ? `${text.slice(0, bytes - 3)}...` : text;
  return Buffer.from(printable(cut).padEnd(bytes), "latin1").toString("hex");
}

/** u48 index | u40 time | u8 flags | u8 way | code 35 | message 232 | advice 232, the texts padded with spaces */
export function refusalEntry(refusal: RefusalEntry): Entry {
  const { index, time, isProven, isRelayed, way } = refusal;
  const flags = digits(Number(isProven) + 2 * Number(isRelayed), 1) + digits(WAYS.indexOf(way), 1);
  const texts = (["code", "message", "advice"] as const).map((name) => textDigits(refusal[name], TEXT_BYTES[name]));
  return digits(index, 6) + digits(time, 5) + flags + texts.join("");
}

export function refusalOf(entry: Entry): RefusalEntry {
  const texts = printable(Buffer.from(entry.slice(26), "hex").toString("latin1"));
  const [flags, adviceAt] = [numberAt(entry, 11, 1), TEXT_BYTES.code + TEXT_BYTES.message];
  return {
    index: deviceOf(entry),
    time: timeOf(entry),
    isProven: (flags & 1) !== 0,
    isRelayed: (flags & 2) !== 0,
    way: wayAt(entry, 12),
    code: texts.slice(0, TEXT_BYTES.code).trimEnd(),
    message: texts.slice(TEXT_BYTES.code, adviceAt).trimEnd(),
    advice: texts.slice(adviceAt).trimEnd(),
  };
}

/** Splits a hexadecimal string of concatenated entries. */
export function entriesIn(all: string, table: PageContent): Entry[] {
  const length = 2 * ENTRY_BYTES[table];
  const entries: Entry[] = [];
  for (let at = 0; at < all.length; at += length) entries.push(all.slice(at, at + length));
  return entries;
}
