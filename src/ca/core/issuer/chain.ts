/**
 * The issuer chain (docs/protocol.md, section 27.4): the P-256 root, its revocation list and its issuers, in one
 * document. The mesh's first root signs it as a statement, so that validators and devices verify it with the root that
 * they pin. A certificate instead would make that root vouch for P-256 leaves. Experimental.
 */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import type { Signer } from "../../../base/encoding/cose.js";
import { normalizeP256Signature } from "../../../base/encoding/public-key-info.js";
import { bytes, expectAscending, list, tuple, uint } from "../../../base/encoding/reader.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import {
  MAXIMUM_X509_LENGTH,
  type X509Certificate,
  decodeX509Certificate,
  distinguishedName,
  isIssuedBy,
} from "../../../base/encoding/x509/x509.js";
import { meshLabel, meshName } from "../../../base/encoding/x509/x509-names.js";
import { verifyRootCertificate } from "../../../base/encoding/x509/x509-root.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { TAG } from "../../../base/statements/tags.js";
import { MAXIMUM_ROOT_CRL_LENGTH, type RootCrl, isListed, verifyRootCrl } from "./root-crl.js";

export const CHAIN_PATH = {
  /** GET: the newest chain. POST: a chain; the answer is the newest. */
  chain: "/v1/issuer/chain",
  /** The same for the revocation list of the mesh's first root. */
  firstRootCrl: "/v1/root-crl",
} as const;

/** Files for TLS software, also on the plain port. */
export const CHAIN_FILE_PATH = {
  /** DER. */
  firstRootCrl: "/crl/mesh-root.crl",
  rootCrl: "/crl/mesh-p256-root.crl",
  root: "/p256/root.cer",
  /** PEM: the root, and the certificates of its issuers. */
  rootPem: "/p256/root.pem",
  issuersPem: "/p256/issuers.pem",
} as const;

/** Maximum number of issuers in a chain: two during an overlap. */
export const MAXIMUM_ISSUERS = 2;
/** Maximum length of a chain in bytes. */
export const MAXIMUM_CHAIN_LENGTH = 32_768;

/** An issuer whose key the P-256 root has certified. */
export interface CertifiedIssuer {
  /** From 1; each key has a number of its own. */
  readonly number: number;
  /** Generation of the group keys that signed its record. It signs nothing under another generation. */
  readonly generation: number;
  /**
   * Seconds since 1970 from which it signs leaves. Until then it signs only CRLs, so that verifiers have its CRL before
   * they see its first leaf.
   */
  readonly leavesFrom: number;
  /** `key.bytes` is the public key (SEC 1, compressed); `subject` and `subjectKeyId` go into its leaves and CRLs. */
  readonly certificate: X509Certificate;
}

export interface IssuerChainFields {
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  /** From 1; a chain replaces those with lower numbers. */
  readonly sequence: number;
  /** The P-256 root. */
  readonly root: X509Certificate;
  readonly rootCrl: RootCrl;
  /** The highest issuer number so far. */
  readonly lastNumber: number;
  /** The number for which the committee has to generate a key: `lastNumber`, or undefined if it has to generate none. */
  readonly wanted: number | undefined;
  /** Ascending by number; none is revoked. Empty before the first key is certified. Members keep no other keys. */
  readonly issuers: readonly CertifiedIssuer[];
}

/** A verified chain. */
export interface IssuerChain extends IssuerChainFields {
  /** As signed by the first root, with the low s. */
  readonly encoded: Uint8Array;
}

/** The mesh under which a chain is verified. */
export interface ChainTrust {
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  /** The mesh's first root, DER. */
  readonly rootCertificate: Uint8Array;
}

/** The subject of an issuer, DER. Each number has its own, so that verifiers tell CRLs apart by name alone. */
export function issuerName(meshId: Uint8Array, number: number): Uint8Array {
  return distinguishedName(`${meshName(meshLabel(meshId))} P-256 issuer ${number}`);
}

/**
 * Returns the issuers that sign CRLs at `now`, oldest first: those of this generation whose certificate is valid.
 * Members sign under no other key.
 */
export function usableIssuers(
  { issuers }: Pick<IssuerChain, "issuers">,
  generation: number,
  now: number,
): CertifiedIssuer[] {
  return issuers.filter(
    (issuer) =>
      issuer.generation === generation && issuer.certificate.notBefore <= now && now <= issuer.certificate.notAfter,
  );
}

/** Returns the issuer that signs leaves at `now`: the newest usable one that has begun, or else any usable one. */
export function leafIssuer(
  chain: Pick<IssuerChain, "issuers">,
  generation: number,
  now: number,
): CertifiedIssuer | undefined {
  const usable = usableIssuers(chain, generation, now);
  return usable.findLast(({ leavesFrom }) => leavesFrom <= now) ?? usable[0];
}

/** An array of more than 32 bytes, and so neither DER nor an EIP-712 digest, which the first root signs otherwise. */
function signedBytes(body: Uint8Array): Uint8Array {
  return encodeCbor([TAG.issuerChain, body]);
}

/** Creates a chain. The same fields give the same signed bytes. @param sign signs with the key of the first root */
export async function createIssuerChain(fields: IssuerChainFields, sign: Signer): Promise<IssuerChain> {
  const { meshId, sequence, root, rootCrl, lastNumber, wanted, issuers } = fields;
  const listed = issuers.map((each) => [each.number, each.generation, each.leavesFrom, each.certificate.encoded]);
  const body = encodeCbor([meshId, sequence, root.encoded, rootCrl.encoded, lastNumber, wanted ?? 0, listed]);
  const encoded = encodeCbor([body, await sign(signedBytes(body))]);
  return { meshId, sequence, root, rootCrl, lastNumber, wanted, issuers, encoded };
}

const FIELD = "issuerChain";
const LIMITS: CborLimits = { maximumLength: MAXIMUM_CHAIN_LENGTH, maximumDepth: 3 };
const certificateBytes = bytes(1, MAXIMUM_X509_LENGTH);
const issuerNumber = uint(0xffff_ffff);
const readSigned = tuple({ body: bytes(1, MAXIMUM_CHAIN_LENGTH), signature: bytes(64) });
const readBody = tuple({
  meshId: bytes(32),
  sequence: uint(),
  root: certificateBytes,
  rootCrl: bytes(1, MAXIMUM_ROOT_CRL_LENGTH),
  lastNumber: issuerNumber,
  wanted: issuerNumber,
  issuers: list(
    tuple({ number: issuerNumber, generation: uint(), leavesFrom: uint(), certificate: certificateBytes }),
    0,
    MAXIMUM_ISSUERS,
  ),
});

/**
 * Decodes a chain and verifies all its signatures. The caller has to check the times (`usableIssuers`), and that the
 * sequence number is not below one that it has seen.
 * @throws Refusal `malformed`, `wrong-kind`, `wrong-mesh`, `revoked` or `bad-signature`
 */
export function verifyIssuerChain(encoded: Uint8Array, trust: ChainTrust, signatures: DeviceSignatures): IssuerChain {
  const { body, signature } = readSigned(decodeCbor(encoded, FIELD, LIMITS), FIELD);
  const first = decodeX509Certificate(trust.rootCertificate, "root");
  if (!signatures.verifyP256(first.key.bytes, signedBytes(body), signature)) {
    throw new Refusal("bad-signature", "the issuer chain is not signed by the mesh's root", { field: FIELD });
  }
  const read = readBody(decodeCbor(body, FIELD, LIMITS), FIELD);
  if (!equalBytes(read.meshId, trust.meshId)) {
    throw new Refusal("wrong-mesh", "the issuer chain belongs to another mesh", { field: `${FIELD}.meshId` });
  }
  const root = verifyRootCertificate(read.root, signatures);
  if (equalBytes(root.key.bytes, first.key.bytes)) {
    throw new Refusal("wrong-kind", "the P-256 root has the key of the mesh's first root", {
      field: `${FIELD}.root`,
      advice: "Use another key: under the first root, f + 1 members could deceive all that trust it.",
    });
  }
  const rootCrl = verifyRootCrl(read.rootCrl, root, signatures);
  const wanted = read.wanted === 0 ? undefined : read.wanted;
  if (wanted !== undefined && wanted !== read.lastNumber) throw malformed(`${FIELD}.wanted`, "is not the last number");
  const above = wanted ?? read.lastNumber + 1;
  expectAscending([0, ...read.issuers.map(({ number }) => number), above], `${FIELD}.issuers`);
  const issuers = read.issuers.map((issuer, position) => {
    const field = `${FIELD}.issuers[${position}]`;
    const certificate = decodeX509Certificate(issuer.certificate, field);
    const isNamed = equalBytes(certificate.subject, issuerName(read.meshId, issuer.number));
    if (
      !isNamed ||
      certificate.key.type !== KEY_TYPE.p256 ||
      !certificate.isAuthority ||
      certificate.pathLength !== 0
    ) {
      const profile = "the name of its number, a P-256 key, CA:TRUE, keyCertSign and a path length of 0";
      throw new Refusal("wrong-kind", `the certificate of issuer ${issuer.number} must have ${profile}`, { field });
    }
    if (!isIssuedBy(certificate, root, signatures)) {
      throw new Refusal("bad-signature", `issuer ${issuer.number} is not certified by the P-256 root`, { field });
    }
    if (isListed(rootCrl, certificate)) {
      const advice = "Sign a chain without this issuer.";
      throw new Refusal("revoked", `the P-256 root has revoked issuer ${issuer.number}`, { field, advice });
    }
    return { ...issuer, certificate };
  });
  // Anyone can negate s, and the operator counts only validators that have the same bytes.
  return { ...read, root, rootCrl, wanted, issuers, encoded: encodeCbor([body, normalizeP256Signature(signature)]) };
}
