/**
 * The envelope that adds a replaced P-256 root to an issuer chain (docs/protocol/issuer.md, section 4). Both current
 * roots sign it, so that neither key alone can give TLS software a further root.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import type { Signer } from "../../base/encoding/cose.js";
import { normalizeP256Signature } from "../../base/encoding/public-key-info.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import {
  MAXIMUM_X509_LENGTH,
  type X509Certificate,
  decodeX509Certificate,
  isIssuedBy,
} from "../../base/encoding/x509/x509.js";
import { verifyRootCertificate } from "../../base/encoding/x509/x509-root.js";
import { TAG } from "../../base/statements/tags.js";
import type { Overlap } from "../../ca/core/roots/overlap.js";
import { hasSameKey } from "../../ca/core/roots/root-steps.js";
import { MAXIMUM_ROOT_CRL_LENGTH, type RootCrl, verifyRootCrl } from "../../ca/core/roots/root-crl.js";

export interface ChainOverlap extends Overlap {
  /** The replaced root's CRL. */
  readonly rootCrl: RootCrl;
}

const FIELD = "issuerChain.overlap";
const LIMITS: CborLimits = { maximumLength: 32_768, maximumDepth: 2 };
const [part, certificate] = [bytes(1, LIMITS.maximumLength), bytes(1, MAXIMUM_X509_LENGTH)];
const readEnvelope = tuple({ chain: part, body: part, byFirstRoot: bytes(64), byP256Root: bytes(64) });
const readBody = tuple({
  root: certificate,
  until: uint(),
  rootCrl: bytes(1, MAXIMUM_ROOT_CRL_LENGTH),
  certificates: list(certificate, 0, 2),
});

type Envelope = ReturnType<typeof readEnvelope>;

const signedBytes = (chain: Uint8Array, body: Uint8Array): Uint8Array => encodeCbor([TAG.issuerOverlap, chain, body]);

/** Returns undefined for a chain without an overlap. Nothing is verified. @throws Refusal `malformed` */
export function envelopeOf(value: CborValue): Envelope | undefined {
  return Array.isArray(value) && value.length === 4 ? readEnvelope(value, FIELD) : undefined;
}

/** Adds an overlap to a signed chain. The same inputs give the same signed bytes. */
export async function encodeWithOverlap(
  chain: Uint8Array,
  { root, until, rootCrl, certificates }: ChainOverlap,
  sign: { readonly first: Signer; readonly p256: Signer },
): Promise<Uint8Array> {
  const body = encodeCbor([root.encoded, until, rootCrl.encoded, certificates.map(({ encoded }) => encoded)]);
  const message = signedBytes(chain, body);
  return encodeCbor([chain, body, await sign.first(message), await sign.p256(message)]);
}

/**
 * Verifies the envelope of a verified chain, and returns it with the low s in both signatures.
 * @throws Refusal `malformed`, `wrong-kind`, `wrong-mesh` or `bad-signature`
 */
export function verifyOverlap(
  { chain, body, byFirstRoot, byP256Root }: Envelope,
  known: {
    readonly first: X509Certificate;
    readonly p256: X509Certificate;
    readonly issuers: readonly X509Certificate[];
  },
  signatures: DeviceSignatures,
): { readonly overlap: ChainOverlap; readonly encoded: Uint8Array } {
  const isSigned = ({ key }: X509Certificate, signature: Uint8Array): boolean =>
    signatures.verifyP256(key.bytes, signedBytes(chain, body), signature);
  if (!isSigned(known.first, byFirstRoot) || !isSigned(known.p256, byP256Root))
    throw new Refusal("bad-signature", "the overlap of the issuer chain is not signed by both roots", { field: FIELD });
  const read = readBody(decodeCbor(body, FIELD, LIMITS), FIELD);
  const root = verifyRootCertificate(read.root, signatures);
  const certificates = read.certificates.map((one) => decodeX509Certificate(one, FIELD));
  const isOfIssuer = (one: X509Certificate): boolean =>
    known.issuers.some((issuer) => hasSameKey(issuer, one) && equalBytes(issuer.subject, one.subject));
  if (!certificates.every((one) => isOfIssuer(one) && isIssuedBy(one, root, signatures)))
    throw malformed(FIELD, "has a certificate that its root has not signed for an issuer of the chain");
  return {
    overlap: { root, until: read.until, rootCrl: verifyRootCrl(read.rootCrl, root, signatures), certificates },
    encoded: encodeCbor([chain, body, normalizeP256Signature(byFirstRoot), normalizeP256Signature(byP256Root)]),
  };
}
