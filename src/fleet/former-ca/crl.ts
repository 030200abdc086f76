/** Decodes a former CA's CRL, and decides for which certificates it is complete (RFC 5280, sections 5 and 6.3.3). */
import { type KeyObject, constants, verify } from "node:crypto";

import { DER, DerReader, dottedOid, readSequence } from "../../base/encoding/der.js";
import { when } from "../../base/statements/time.js";
import { type FormerCertificate, elementsOf, issuerName, listIn, readNumber } from "./certificate.js";

const OID = {
  number: "2.5.29.20",
  reason: "2.5.29.21",
  delta: "2.5.29.27",
  issuingPoint: "2.5.29.28",
  certificateIssuer: "2.5.29.29",
  points: "2.5.29.31",
  freshest: "2.5.29.46",
} as const;
const UNDERSTOOD: readonly string[] = [OID.number, OID.reason, OID.issuingPoint];
const ENUMERATED = 0x0a;
const ONLY_USERS = 0x81;
const ONLY_SOME_REASONS = 0x83;
const INDIRECT = 0x84;
const HASHES = ["sha256", "sha384", "sha512"];
const PADDINGS = [constants.RSA_PKCS1_PADDING, constants.RSA_PKCS1_PSS_PADDING];

export const REASON = { unspecified: 0, hold: 6, removeFromCrl: 8 } as const;
/** keyCompromise, cACompromise and aACompromise. */
export const isCompromise = (reason: number): boolean => reason === 1 || reason === 2 || reason === 10;

type Extensions = ReadonlyMap<string, { readonly isCritical: boolean; readonly value: Uint8Array }>;

export interface FormerCrl {
  /** As `issuerName` returns it. */
  readonly issuer: string;
  readonly nextUpdate: number | undefined;
  /** The reasons by issuer and serial. Only an indirect CRL has other issuers than its own. */
  readonly entries: ReadonlyMap<string, ReadonlyMap<bigint, number>>;
  /** Why it may omit revoked devices, even those of its distribution point. */
  readonly limit: string | undefined;
  /** The names of its distribution point; empty if it is for all. */
  readonly point: readonly string[];
  readonly number: bigint | undefined;
  /** For a delta CRL, the number of the oldest CRL that it updates. */
  readonly base: bigint | undefined;
  readonly announcesDeltas: boolean;
  readonly signed: Uint8Array;
  readonly signature: Uint8Array;
}

/** @throws Refusal `malformed` */
export function decodeFormerCrl(der: Uint8Array): FormerCrl {
  const outer = readSequence(der, "CRL", "list");
  const signed = outer.whole(DER.sequence);
  outer.whole(DER.sequence);
  const fields = readSequence(signed, "CRL", "content");
  if (fields.has(DER.integer)) fields.any();
  fields.whole(DER.sequence);
  const issuer = issuerName(fields.whole(DER.sequence));
  fields.any();
  const nextUpdate = fields.has(DER.utcTime) || fields.has(DER.generalizedTime) ? fields.time() : undefined;
  const { entries, limit: ofEntries } = readEntries(fields, issuer);
  const extensions = extensionsIn(fields.done ? fields : fields.enter(DER.context(0), "extensions"));
  const [number, base] = [OID.number, OID.delta].map((oid) => {
    const value = valueOf(extensions, oid);
    return value && readNumber(value);
  });
  // Some CAs fail to mark the delta's indicator and the distribution point as critical.
  const { point, limit: ofScope } = readScope(valueOf(extensions, OID.issuingPoint)?.enter(DER.sequence, "scope"));
  const limit = base === undefined ? (ofScope ?? unknownAmong(extensions) ?? ofEntries) : "a delta CRL";
  const [announcesDeltas, signature] = [extensions.has(OID.freshest), outer.bitString()];
  return { issuer, nextUpdate, entries, limit, point, number, base, announcesDeltas, signed, signature };
}

/** Reads the optional extensions of a CRL or its entry, by their dotted identifiers. */
function extensionsIn(parent: DerReader): Extensions {
  const found = new Map<string, { isCritical: boolean; value: Uint8Array }>();
  if (parent.done) return found;
  for (const list = parent.enter(DER.sequence, "list"); !list.done;) {
    const item = list.enter(DER.sequence, "extension");
    found.set(dottedOid(item.whole(DER.oid)), { isCritical: item.isTrue(), value: item.content(DER.octetString) });
  }
  return found;
}

function valueOf(extensions: Extensions, oid: string): DerReader | undefined {
  const extension = extensions.get(oid);
  return extension && new DerReader(extension.value, `extension ${oid}`);
}

function unknownAmong(extensions: Extensions): string | undefined {
  const unknown = [...extensions].find(([oid, { isCritical }]) => isCritical && !UNDERSTOOD.includes(oid));
  return unknown && `a CRL with the critical extension ${unknown[0]}`;
}

function readEntries(fields: DerReader, ownIssuer: string): Pick<FormerCrl, "entries" | "limit"> {
  const entries = new Map<string, Map<bigint, number>>();
  if (!fields.has(DER.sequence)) return { entries, limit: undefined };
  let issuer = ownIssuer;
  let limit: string | undefined;
  for (const list = fields.enter(DER.sequence, "entries"); !list.done;) {
    const entry = list.enter(DER.sequence, "entry");
    const serial = readNumber(entry);
    entry.any();
    const extensions = extensionsIn(entry);
    limit ??= unknownAmong(extensions);
    // Another issuer also applies to the following entries (section 5.3.3).
    const names = valueOf(extensions, OID.certificateIssuer)?.enter(DER.sequence, "names");
    if (names !== undefined) {
      while (!names.done && !names.has(DER.context(4))) names.any();
      if (!names.done) issuer = issuerName(names.content(DER.context(4)));
    }
    const reason = valueOf(extensions, OID.reason)?.content(ENUMERATED).at(-1) ?? REASON.unspecified;
    const serials = entries.get(issuer) ?? new Map<bigint, number>();
    if ((serials.get(serial) ?? REASON.removeFromCrl) === REASON.removeFromCrl || isCompromise(reason))
      entries.set(issuer, serials.set(serial, reason));
  }
  return { entries, limit };
}

/** Reads an IssuingDistributionPoint (section 5.2.5). */
function readScope(fields: DerReader | undefined): Pick<FormerCrl, "point" | "limit"> {
  if (fields === undefined) return { point: [], limit: undefined };
  const point = readPointNames(fields);
  while (!fields.done) {
    const [tag, , value] = fields.any();
    if (tag === ONLY_SOME_REASONS) return { point, limit: "a partial CRL, for some reasons only" };
    if (tag !== ONLY_USERS && value !== 0)
      return { point, limit: tag === INDIRECT ? "an indirect CRL" : "a partial CRL, which lists no devices" };
  }
  return { point, limit: undefined };
}

/** Reads an optional DistributionPointName. Certificates and CRLs have to encode it identically. */
function readPointNames(fields: DerReader): string[] {
  if (!fields.has(DER.context(0))) return [];
  const name = fields.enter(DER.context(0), "point");
  return elementsOf(name.has(DER.context(0)) ? name.enter(DER.context(0), "fullName") : name);
}

/** Returns why a CRL is not current. Without nextUpdate, which section 5.1.2.5 requires, one of any age would pass. */
export function stalenessOf({ nextUpdate }: FormerCrl, now: number): string | undefined {
  if (nextUpdate === undefined) return "a CRL without nextUpdate, so it may be outdated";
  return nextUpdate < now ? `a CRL that expired at ${when(nextUpdate)}` : undefined;
}

/**
 * Whether a certificate belongs to a CRL's distribution point. Unlike in section 6.3.3, one that names no point belongs
 * to any: step-ca names a point in its only CRL, but none in its certificates.
 * @throws Refusal `malformed`
 */
export function isInScope(certificate: FormerCertificate, { point }: FormerCrl): boolean {
  const list = point.length === 0 ? undefined : listIn(certificate, OID.points);
  if (list === undefined) return true;
  while (!list.done) {
    const fields = list.enter(DER.sequence, "point");
    // Further fields limit the point to some reasons, or give it another issuer.
    if (readPointNames(fields).some((name) => point.includes(name)) && fields.done) return true;
  }
  return false;
}

/** Tries each accepted scheme, which saves decoding the parameters of the one that the CRL names. */
export function isSignedBy({ signed, signature }: FormerCrl, key: KeyObject): boolean {
  const type = key.asymmetricKeyType;
  if (type === "ed25519") return verify(undefined, signed, key, signature);
  // OpenSSL throws if a key for PSS is restricted to another hash.
  const permitted = HASHES.filter((hash) => hash === (key.asymmetricKeyDetails?.hashAlgorithm ?? hash));
  if (type === "ec" || type === "rsa-pss") return permitted.some((hash) => verify(hash, signed, key, signature));
  return (
    type === "rsa" &&
    HASHES.some((hash) => PADDINGS.some((padding) => verify(hash, signed, { key, padding }, signature)))
  );
}
