/**
 * The revocation list of a root (RFC 5280, section 5; docs/protocol/issuer.md, section 4), which its operator signs.
 * It lists issuers, never leaves. Software that checks a whole chain needs one for each root, also an empty one.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Signer } from "../../../base/encoding/cose.js";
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
import { readSignatureBits, signatureAlgorithm } from "../../../base/encoding/public-key-info.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { type X509Certificate, encodeX509Certificate, keyIdentifier } from "../../../base/encoding/x509/x509.js";
import { authorityKeyIdentifier, crlNumber, readNumber } from "../../../base/encoding/x509/x509-extensions.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";

/** Maximum number of entries. An entry is dropped when its certificate has expired. */
export const MAXIMUM_REVOKED_ISSUERS = 256;
/** Maximum length of a list in bytes. */
export const MAXIMUM_ROOT_CRL_LENGTH = 16_384;

/** CRLReason (RFC 5280, section 5.3.1) by the name that operators use: cACompromise and superseded. */
const REASON_CODE = { compromised: 2, replaced: 4 } as const;
export type IssuerRevocationReason = keyof typeof REASON_CODE;
export const ISSUER_REVOCATION_REASONS = Object.keys(REASON_CODE) as readonly IssuerRevocationReason[];

export interface RevokedIssuer {
  /** The serial of the issuer's certificate, 16 bytes. */
  readonly serial: Uint8Array;
  /** Seconds since 1970. */
  readonly revoked: number;
  readonly reason: IssuerRevocationReason;
}

export interface RootCrlFields {
  /** The CRL number, which increases with each CRL of the root. */
  readonly number: number;
  /** Seconds since 1970. */
  readonly thisUpdate: number;
  readonly nextUpdate: number;
  readonly entries: readonly RevokedIssuer[];
}

type CrlIssuer = Pick<X509Certificate, "subject" | "subjectKeyId" | "key">;

export interface RootCrl extends RootCrlFields {
  /** DER. */
  readonly encoded: Uint8Array;
}

const VERSION_2 = derInteger(Uint8Array.of(1));
const ENUMERATED = 0x0a;
const CRL_REASON = derOid("2.5.29.21");
const FIELD = "rootCrl";

function reasonExtension(reason: IssuerRevocationReason): Uint8Array {
  const code = der(ENUMERATED, Uint8Array.of(REASON_CODE[reason]));
  return derSequence(derSequence(CRL_REASON, der(DER.octetString, code)));
}

function toSign({ number, thisUpdate, nextUpdate, entries }: RootCrlFields, root: CrlIssuer): Uint8Array {
  const listed = entries.map(({ serial, revoked, reason }) =>
    derSequence(derInteger(serial), derTime(revoked), reasonExtension(reason)),
  );
  const keyId = root.subjectKeyId ?? keyIdentifier(root.key);
  return derSequence(
    VERSION_2,
    signatureAlgorithm(KEY_TYPE.p256),
    root.subject,
    derTime(thisUpdate),
    derTime(nextUpdate),
    // RFC 5280, section 5.1.2.6: omitted if nothing is revoked.
    ...(listed.length === 0 ? [] : [derSequence(...listed)]),
    der(DER.context(0), derSequence(authorityKeyIdentifier(keyId), crlNumber(number))),
  );
}

/** Creates a list. The same fields give the same signed bytes. @throws Refusal `malformed` for too many entries */
export async function createRootCrl(fields: RootCrlFields, root: CrlIssuer, sign: Signer): Promise<RootCrl> {
  expectFew(fields.entries.length);
  const tbs = toSign(fields, root);
  return { ...fields, encoded: encodeX509Certificate(tbs, KEY_TYPE.p256, await sign(tbs)) };
}

function expectFew(entries: number): void {
  if (entries > MAXIMUM_REVOKED_ISSUERS) throw malformed(FIELD, `has more than ${MAXIMUM_REVOKED_ISSUERS} entries`);
}

function readEntries(list: DerReader): RevokedIssuer[] {
  const entries: RevokedIssuer[] = [];
  while (!list.done) {
    const entry = list.enter(DER.sequence, "entry");
    const [serial, revoked] = [entry.integer(16), entry.time()];
    const reason = ISSUER_REVOCATION_REASONS.find((name) => entry.skipIf(reasonExtension(name)));
    if (reason === undefined) throw entry.problem("has an unknown reason");
    expectFew(entries.push({ serial, revoked, reason }));
  }
  return entries;
}

/**
 * Decodes a list and verifies it under its root. The caller has to check its times.
 * @throws Refusal `malformed`, `wrong-mesh` or `bad-signature`
 */
export function verifyRootCrl(encoded: Uint8Array, root: CrlIssuer, signatures: DeviceSignatures): RootCrl {
  if (encoded.length > MAXIMUM_ROOT_CRL_LENGTH) {
    throw malformed(FIELD, `has ${encoded.length} bytes, above the limit of ${MAXIMUM_ROOT_CRL_LENGTH}`);
  }
  const list = readSequence(encoded, FIELD, "list");
  const tbs = list.whole(DER.sequence);
  if (!list.skipIf(signatureAlgorithm(KEY_TYPE.p256))) throw list.problem("is not signed with ECDSA and SHA-256");
  const signature = readSignatureBits(KEY_TYPE.p256, list, `${FIELD}.signature`);
  list.end();

  const reader = new DerReader(tbs, FIELD).enter(DER.sequence, "tbs");
  // The version, the algorithm and the key identifier are checked when the list is encoded again.
  reader.content(DER.integer);
  reader.content(DER.sequence);
  if (!reader.skipIf(root.subject)) {
    throw new Refusal("wrong-mesh", "the revocation list belongs to another root", { field: `${FIELD}.issuer` });
  }
  const [thisUpdate, nextUpdate] = [reader.time(), reader.time()];
  const entries = reader.has(DER.sequence) ? readEntries(reader.enter(DER.sequence, "entries")) : [];
  const extensions = reader.enter(DER.context(0), "extensions").enter(DER.sequence, "list");
  extensions.content(DER.sequence);
  const numbered = extensions.enter(DER.sequence, "number");
  numbered.content(DER.oid);
  const number = readNumber(new DerReader(numbered.content(DER.octetString), `${FIELD}.number`));
  const fields = { number, thisUpdate, nextUpdate, entries };
  if (!equalBytes(tbs, toSign(fields, root))) throw malformed(FIELD, "is not in the required encoding");
  if (!signatures.verifyP256(root.key.bytes, tbs, signature)) {
    throw new Refusal("bad-signature", "the revocation list is not signed by its root", { field: FIELD });
  }
  // Re-encodes with the low s: anyone can negate s, and the operator compares the validators' copies byte for byte.
  return { ...fields, encoded: encodeX509Certificate(tbs, KEY_TYPE.p256, signature) };
}

/** Whether the list contains the certificate. */
export function isListed({ entries }: Pick<RootCrlFields, "entries">, { serial }: X509Certificate): boolean {
  return entries.some((entry) => equalBytes(derInteger(entry.serial), derInteger(serial)));
}
