/**
 * Twins of the complete and the delta CRL (docs/protocol/issuer.md, section 5). A twin has the serial of its
 * original, so the entries are copied. Like the twin of a certificate it contains the original's signature.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { DER, DerReader, readSequence } from "../../base/encoding/der.js";
import { readSignatureBits, signatureAlgorithm } from "../../base/encoding/public-key-info.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { CLOCK_SKEW_SECONDS, KEY_TYPE } from "../../base/statements/cose.js";
import { type MeshAuthority, authorityAsIssuer, signedBySwarm } from "../../ca/core/x509/x509-authority.js";
import {
  type CrlContent,
  MAXIMUM_CRL_LENGTH,
  type RevocationListFile,
  crlUnder,
  readCrlFrame,
  readListExtensions,
  verifyCrl,
} from "../../ca/core/x509/x509-crl.js";
import { type TwinIssuer, asX509Issuer, issuerNamed, twinExtension } from "./twin-frame.js";
import { type OriginalParts, TWIN, originalCrlUrl, readOriginalParts } from "../../ca/core/x509/twin-original.js";

/** Maximum length in bytes: that of a list, and room for the issuer's name, signature and extension. */
export const MAXIMUM_CRL_TWIN_LENGTH = MAXIMUM_CRL_LENGTH + 1_024;

/**
 * Returns the TBSCertList of a list's twin.
 * @param original DER, verified by the caller
 * @throws Refusal `malformed` or `wrong-kind`
 */
export function crlTwinToSign(original: Uint8Array, issuer: TwinIssuer): Uint8Array {
  const { authority, signature, ...content } = readCrlFrame(original);
  // The extension is non-critical, because mbed TLS rejects a CRL with any critical extension.
  const own = twinExtension({ signature, keyId: authority.keyId, addresses: [] });
  return crlUnder(content, asX509Issuer(issuer, authority.crlUrl), [own]);
}

export interface CrlTwin extends CrlContent {
  readonly tbs: Uint8Array;
  /** The issuer's distinguished name, DER. */
  readonly issuer: Uint8Array;
  /** r | s, 64 bytes. */
  readonly signature: Uint8Array;
  readonly crlUrl: string | undefined;
  readonly original: OriginalParts;
}

/** Decodes a list's twin except its entries, without verification. @throws Refusal `malformed` or `wrong-kind` */
export function decodeCrlTwin(encoded: Uint8Array): CrlTwin {
  const field = "crl";
  if (encoded.length > MAXIMUM_CRL_TWIN_LENGTH) {
    throw malformed(field, `has more than ${MAXIMUM_CRL_TWIN_LENGTH} bytes`);
  }
  const list = readSequence(encoded, field, "list");
  const tbs = list.whole(DER.sequence);
  if (!list.skipIf(signatureAlgorithm(KEY_TYPE.p256))) {
    throw new Refusal("wrong-kind", "the revocation list is not signed with ECDSA and SHA-256", { field });
  }
  const signature = readSignatureBits(KEY_TYPE.p256, list, `${field}.signature`);
  list.end();
  const reader = new DerReader(tbs, field).enter(DER.sequence, "tbs");
  // Skips the version and the algorithm, which `verifyCrlTwin` checks by comparing all bytes.
  reader.content(DER.integer);
  reader.content(DER.sequence);
  const issuer = reader.whole(DER.sequence);
  const [thisUpdate, nextUpdate] = [reader.time() + CLOCK_SKEW_SECONDS, reader.time()];
  const encodedEntries = reader.has(DER.sequence) ? reader.whole(DER.sequence) : undefined;
  const { number, base, crlUrl, further } = readListExtensions(reader.whole(DER.context(0)), field, TWIN);
  reader.end();
  const original = readOriginalParts(further, field);
  return { tbs, issuer, signature, number, base, thisUpdate, nextUpdate, encodedEntries, crlUrl, original };
}

export interface CrlTwinTrust<Issuer extends TwinIssuer> {
  readonly issuers: readonly Issuer[];
  readonly authority: MeshAuthority;
  /** Ed25519, 32 bytes. */
  readonly groupKey: Uint8Array;
}

/**
 * Verifies a list's twin under its issuer, and its rebuilt original as `verifyCrl` does.
 * @param now seconds since 1970
 * @returns the issuer and the original
 * @throws Refusal `malformed`, `wrong-kind`, `wrong-mesh`, `head-stale`, `head-future` or `bad-signature`
 */
export function verifyCrlTwin<Issuer extends TwinIssuer>(
  encoded: Uint8Array,
  trust: CrlTwinTrust<Issuer>,
  now: number,
  signatures: DeviceSignatures,
): { readonly issuer: Issuer; readonly original: Omit<RevocationListFile, "entries"> } {
  const field = "crl";
  const twin = decodeCrlTwin(encoded);
  const issuer = issuerNamed(twin.issuer, trust.issuers, field);
  if (!signatures.verifyP256(issuer.certificate.key.bytes, twin.tbs, twin.signature)) {
    throw new Refusal("bad-signature", `the revocation list is not signed by P-256 issuer ${issuer.number}`, { field });
  }
  const crlUrl = twin.crlUrl === undefined ? undefined : originalCrlUrl(twin.crlUrl);
  const authority = authorityAsIssuer({ label: trust.authority.label, keyId: twin.original.keyId, crlUrl });
  const rebuilt = signedBySwarm(crlUnder(twin, authority), twin.original.signature);
  const original = verifyCrl(rebuilt, trust, now, signatures);
  if (!equalBytes(twin.tbs, crlTwinToSign(rebuilt, issuer))) throw malformed(field, "differs from its original");
  return { issuer, original };
}
