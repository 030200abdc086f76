/**
 * Certificate revocation lists (RFC 5280, section 5) under the Ed25519 group key (docs/protocol/certificates.md,
 * section 4.1): complete lists, and delta lists since an earlier one. Both are functions of the ledger, so all members
 * build the same bytes. Lists may have tens of thousands of entries, so these are written and read without an object
 * for each.
 */
import { CLOCK_SKEW_SECONDS, KEY_TYPE } from "../../../base/statements/cose.js";
import {
  DER,
  DerReader,
  der,
  derInteger,
  derOid,
  derSequence,
  derTime,
  readSequence,
} from "../../../base/encoding/der.js";
import { signatureAlgorithm } from "../../../base/encoding/public-key-info.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import {
  type MeshAuthority,
  type X509Issuer,
  authorityAsIssuer,
  authorityName,
  checkSignedBySwarm,
} from "./x509-authority.js";
import {
  AUTHORITY_KEY_IDENTIFIER,
  CRL_NUMBER,
  DELTA_CRL_INDICATOR,
  FRESHEST_CRL,
  authorityKeyIdentifier,
  crlNumber,
  deltaCrlIndicator,
  freshestCrl,
  readDistributionPoint,
  readNumber,
} from "../../../base/encoding/x509/x509-extensions.js";
import { when } from "../../../base/statements/time.js";
import { type GraceUsed, checkedGrace, graceUsed } from "../grace.js";
import { clockTime } from "../../../base/statements/verifier-time.js";

/** Maximum length of a list in bytes. */
export const MAXIMUM_CRL_LENGTH = 1 << 26;

/** CRLReason of an entry, if it has one (RFC 5280, section 5.3.1). */
export type EntryReason = "certificateHold" | "removeFromCRL" | undefined;

export interface CrlEntry {
  /** 16 bytes, as in the certificate. */
  readonly serial: Uint8Array;
  /** Seconds since 1970. */
  readonly revoked: number;
  readonly reason: EntryReason;
}

export interface CrlFields {
  /** The CRL number, which is the number of the revocation head on which the CRL is based. */
  readonly number: number;
  /** Delta lists only: the number of the complete list that it is based on. */
  readonly base: number | undefined;
  /**
   * Seconds since 1970: `issued` and `expires` of the head. The encoded list is valid from CLOCK_SKEW_SECONDS before
   * `thisUpdate`.
   */
  readonly thisUpdate: number;
  readonly nextUpdate: number;
  /** Each serial appears once. */
  readonly entries: Iterable<CrlEntry>;
}

const REASON_CODE = { certificateHold: 6, removeFromCRL: 8 } as const;
const ENUMERATED = 0x0a;
const CRL_REASON = derOid("2.5.29.21");
const VERSION_2 = derInteger(Uint8Array.of(1));

const REASONS = new Map(
  (["certificateHold", "removeFromCRL"] as const).map((reason) => [
    reason as EntryReason,
    derSequence(derSequence(CRL_REASON, der(DER.octetString, der(ENUMERATED, Uint8Array.of(REASON_CODE[reason]))))),
  ]),
);

/** Bytes of entries that are encoded at a time. */
const PIECE_BYTES = 8_192;
const NO_REASON = new Uint8Array();

/** Yields the encoded entries in pieces. @throws RangeError above MAXIMUM_CRL_LENGTH */
export function* crlEntryPieces(entries: Iterable<CrlEntry>): Generator<Uint8Array> {
  let [piece, at, length] = [new Uint8Array(PIECE_BYTES), 0, 0];
  let time: { readonly seconds: number; readonly encoded: Uint8Array } | undefined;
  for (const { serial, revoked, reason } of entries) {
    // Consecutive entries usually have the same time.
    if (time?.seconds !== revoked) time = { seconds: revoked, encoded: derTime(revoked) };
    const parts = [derInteger(serial), time.encoded, REASONS.get(reason) ?? NO_REASON];
    const content = parts.reduce((sum, part) => sum + part.length, 0);
    // X.690, section 8.1.3.4: the length has one byte.
    if (content >= 0x80) throw new RangeError(`a serial has 16 bytes, not ${serial.length}`);
    if ((length += 2 + content) > MAXIMUM_CRL_LENGTH) {
      throw new RangeError(`the revocation list exceeds the limit of ${MAXIMUM_CRL_LENGTH} bytes`);
    }
    if (at + 2 + content > PIECE_BYTES) {
      yield piece.subarray(0, at);
      [piece, at] = [new Uint8Array(PIECE_BYTES), 0];
    }
    piece[at++] = DER.sequence;
    piece[at++] = content;
    for (const part of parts) {
      piece.set(part, at);
      at += part.length;
    }
  }
  if (at > 0) yield piece.subarray(0, at);
}

/**
 * Address of the delta list for the list at `url`: `x-delta.crl` for `x.crl`.
 * @example
 * ```ts
 * deltaUrl("http://pki.example/crl/mesh.crl"); // => "http://pki.example/crl/mesh-delta.crl"
 * ```
 */
export function deltaUrl(url: string): string {
  return url.endsWith(".crl") ? `${url.slice(0, -4)}-delta.crl` : `${url}-delta`;
}

/** Address of the complete list for a delta list. */
function completeUrl(delta: string): string {
  return delta.replace(/-delta(\.crl)?$/, "$1");
}

function listExtensions(
  { number, base }: Pick<CrlFields, "number" | "base">,
  { keyId, crlUrl }: Pick<MeshAuthority, "keyId" | "crlUrl">,
  further: readonly Uint8Array[] = [],
): Uint8Array {
  const extensions = [
    authorityKeyIdentifier(keyId),
    crlNumber(number),
    ...(base === undefined ? [] : [deltaCrlIndicator(base)]),
    ...(base === undefined && crlUrl !== undefined ? [freshestCrl(deltaUrl(crlUrl))] : []),
  ];
  return der(DER.context(0), derSequence(...extensions, ...further));
}

/**
 * TBSCertList: the bytes that the swarm signs. @throws RangeError above MAXIMUM_CRL_LENGTH
 * @example
 * ```ts
 * const list = { number: 7, base: undefined, thisUpdate: now, nextUpdate: now + 900, entries: [] };
 * const tbs = crlToSign(list, meshAuthority(facts));
 * decodeCrl(signedBySwarm(tbs, signByGroup(tbs))).number; // => 7
 * ```
 */
export function crlToSign(fields: CrlFields, authority: MeshAuthority): Uint8Array {
  return crlOfPieces(fields, [...crlEntryPieces(fields.entries)], authority);
}

/** Builds the TBSCertList from entries that `crlEntryPieces` has already encoded. */
export function crlOfPieces(
  fields: Omit<CrlFields, "entries">,
  pieces: readonly Uint8Array[],
  authority: MeshAuthority,
): Uint8Array {
  // RFC 5280, section 5.1.2.6: omitted if nothing is revoked.
  const encodedEntries = pieces.length === 0 ? undefined : derSequence(...pieces);
  return crlUnder({ ...fields, encodedEntries }, authorityAsIssuer(authority));
}

/** A list whose entries stay encoded. */
export interface CrlContent extends Omit<CrlFields, "entries"> {
  readonly encodedEntries: Uint8Array | undefined;
}

/** TBSCertList under any issuer. @param further extensions after the standard ones */
export function crlUnder(content: CrlContent, issuer: X509Issuer, further: readonly Uint8Array[] = []): Uint8Array {
  const { thisUpdate, nextUpdate, encodedEntries } = content;
  return derSequence(
    VERSION_2,
    signatureAlgorithm(issuer.keyType),
    issuer.name,
    // Backdate the CRL like a certificate, since TLS software tolerates no clock skew.
    derTime(thisUpdate - CLOCK_SKEW_SECONDS),
    derTime(nextUpdate),
    ...(encodedEntries === undefined ? [] : [encodedEntries]),
    listExtensions(content, issuer, further),
  );
}

export interface RevocationListFile {
  readonly encoded: Uint8Array;
  readonly tbs: Uint8Array;
  readonly issuerKeyType: typeof KEY_TYPE.ed25519;
  readonly signature: Uint8Array;
  readonly authority: MeshAuthority;
  readonly number: number;
  readonly base: number | undefined;
  readonly thisUpdate: number;
  readonly nextUpdate: number;
  readonly entries: readonly CrlEntry[];
}

/**
 * Decodes a list without verification. @throws Refusal `malformed` or `wrong-kind`
 * @example
 * ```ts
 * decodeCrl(crl).number; // => 7
 * ```
 */
export function decodeCrl(encoded: Uint8Array): RevocationListFile {
  const { encodedEntries, ...list } = readCrlFrame(encoded);
  return { ...list, entries: encodedEntries === undefined ? [] : readEntries(encodedEntries) };
}

/** The list without its entries. */
export interface CrlFrame extends Omit<RevocationListFile, "entries">, CrlContent {}

/** Decodes a list except its entries, without verification. @throws Refusal `malformed` or `wrong-kind` */
export function readCrlFrame(encoded: Uint8Array): CrlFrame {
  const field = "crl";
  if (encoded.length > MAXIMUM_CRL_LENGTH) throw malformed(field, `has more than ${MAXIMUM_CRL_LENGTH} bytes`);
  const list = readSequence(encoded, field, "list");
  const tbs = list.whole(DER.sequence);
  const reader = new DerReader(tbs, field).enter(DER.sequence, "tbs");
  if (!reader.skipIf(VERSION_2)) throw reader.problem("does not have version 2");
  const algorithm = signatureAlgorithm(KEY_TYPE.ed25519);
  for (const place of [reader, list]) {
    if (place.skipIf(algorithm)) continue;
    place.content(DER.sequence);
    throw new Refusal("wrong-kind", "the revocation list is not signed with Ed25519", { field });
  }
  const issuer = reader.whole(DER.sequence);
  const label = /Swarmkeep mesh ([0-9a-f]{8})$/.exec(String.fromCharCode(...issuer.subarray(0, 64)))?.[1] ?? "";
  if (!equalBytes(issuer, authorityName(label))) throw malformed(`${field}.issuer`, "is not the name of a mesh");
  const [validFrom, nextUpdate] = [reader.time(), reader.time()];
  const thisUpdate = validFrom + CLOCK_SKEW_SECONDS;
  if (validFrom >= nextUpdate) throw malformed(`${field}.nextUpdate`, "is not after thisUpdate");
  const encodedEntries = reader.has(DER.sequence) ? reader.whole(DER.sequence) : undefined;
  const extensions = reader.whole(DER.context(0));
  reader.end();
  const { keyId, crlUrl, number, base } = readListExtensions(extensions, field);
  const [authority, numbers] = [
    { label, keyId, crlUrl },
    { number, base },
  ];
  if (!equalBytes(extensions, listExtensions(numbers, authority))) {
    throw malformed(`${field}.extensions`, "are not in the required encoding");
  }
  const signature = list.bitString();
  if (signature.length !== 64) throw list.problem(`has an Ed25519 signature of ${signature.length} bytes`);
  list.end();
  const issuerKeyType = KEY_TYPE.ed25519;
  return { encoded, tbs, issuerKeyType, signature, authority, thisUpdate, nextUpdate, encodedEntries, ...numbers };
}

function readEntries(encoded: Uint8Array): CrlEntry[] {
  const list = new DerReader(encoded, "crl").enter(DER.sequence, "entries");
  const entries: CrlEntry[] = [];
  while (!list.done) {
    const entry = list.enter(DER.sequence, "entry");
    const serial = entry.integer(16);
    const revoked = entry.time();
    let reason: EntryReason;
    if (!entry.done) {
      const found = [...REASONS].find(([, encoded]) => entry.skipIf(encoded));
      if (found === undefined) throw entry.problem("has an unknown extension");
      [reason] = found;
    }
    entry.end();
    entries.push({ serial, revoked, reason });
  }
  if (entries.length === 0) throw list.problem("is empty: a list without entries must omit this field");
  return entries;
}

interface ListExtensions {
  readonly keyId: Uint8Array;
  readonly number: number;
  readonly base: number | undefined;
  /** Address of the complete list; a delta list has none. */
  readonly crlUrl: string | undefined;
  /** Value of the extension `further`, if the list has it. */
  readonly further: Uint8Array | undefined;
}

/** Reads the extensions in their fixed order; unexpected ones are detected when the list is encoded again. */
export function readListExtensions(encoded: Uint8Array, field: string, further?: Uint8Array): ListExtensions {
  const explicit = new DerReader(encoded, field).enter(DER.context(0), "extensions");
  const list = explicit.enter(DER.sequence, "list");
  const value = (oid: Uint8Array): Uint8Array | undefined => {
    const item = list.done ? undefined : list.peek(DER.sequence, "extension");
    if (item?.skipIf(oid) !== true) return undefined;
    list.content(DER.sequence);
    item.isTrue();
    return item.content(DER.octetString);
  };
  const number = (bytes: Uint8Array): number => readNumber(new DerReader(bytes, `${field}.number`));
  const identifier = new DerReader(value(AUTHORITY_KEY_IDENTIFIER) ?? new Uint8Array(), `${field}.authority`);
  const keyId = identifier.enter(DER.sequence, "keyIdentifier").content(0x80);
  const own = number(value(CRL_NUMBER) ?? new Uint8Array());
  const base = value(DELTA_CRL_INDICATOR);
  const freshest = value(FRESHEST_CRL);
  return {
    keyId,
    number: own,
    base: base && number(base),
    crlUrl: freshest && completeUrl(readDistributionPoint(freshest, `${field}.freshest`)),
    further: further && value(further),
  };
}

/**
 * Verifies the authority, validity and signature of a list. The entries are not read here, since there may be millions
 * of them and they are untrusted before the signature is verified: use `decodeCrl`.
 * @param groupKey Ed25519, 32 bytes
 * @param now seconds since 1970, or undefined for the system's time
 * @param graceSeconds for which an expired list is accepted, at most a day; the result then has `grace`
 * @throws Refusal `malformed`, `wrong-kind`, `wrong-mesh`, `head-stale`, `head-future` or `bad-signature`
 * @example
 * ```ts
 * verifyCrl(crl, { authority: meshAuthority(facts), groupKey: trust.keys.ed25519 }, now, checks.device).number; // => 7
 * ```
 */
export function verifyCrl(
  encoded: Uint8Array,
  { authority, groupKey }: { readonly authority: MeshAuthority; readonly groupKey: Uint8Array },
  now: number | undefined,
  signatures: DeviceSignatures,
  graceSeconds = 0,
): Omit<RevocationListFile, "entries"> & { readonly grace?: GraceUsed } {
  const time = clockTime(now);
  const { encodedEntries: _, ...list } = readCrlFrame(encoded);
  if (list.authority.label !== authority.label) {
    throw new Refusal("wrong-mesh", "the revocation list belongs to another mesh", { field: "crl.issuer" });
  }
  if (!(time < list.nextUpdate + checkedGrace(graceSeconds))) {
    throw new Refusal(
      "head-stale",
      `the revocation list expired at ${when(list.nextUpdate)}, and the current time is ${when(time)}`,
    );
  }
  if (!(list.thisUpdate <= time + CLOCK_SKEW_SECONDS)) {
    throw new Refusal(
      "head-future",
      `the revocation list was issued at ${when(list.thisUpdate)}, but the current time is ${when(time)}`,
    );
  }
  checkSignedBySwarm(list, groupKey, signatures, "revocation list");
  const grace = graceUsed(list.nextUpdate, time, graceSeconds);
  return grace === undefined ? list : { ...list, grace };
}
