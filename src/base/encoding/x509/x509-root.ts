/**
 * The root CA and its cross-certificate for the group keys (docs/protocol/certificates.md, section 1), by which a
 * single key delegates trust to the committee. The cross-certificate certifies the Ed25519 group key for any X.509
 * software, and in an extension the BLS key and the location of the mesh for Swarmkeep's devices.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { KEY_TYPE } from "../../statements/cose.js";
import { X509_OID } from "../../statements/x509.js";
import { equalBytes } from "../../crypto/bytes.js";
import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../cbor.js";
import type { Signer } from "../cose.js";
import type { DeviceKey } from "../cose-key.js";
import { DER, DerReader, der, derOid, derSequence } from "../der.js";
import { bytes, entry, map, optional, text, uint, uint64 } from "../reader.js";
import { Refusal, malformed } from "../refusal.js";
import type { DeviceSignatures, GroupKeys } from "../signatures.js";
import {
  MAXIMUM_X509_LENGTH,
  type X509Certificate,
  caExtensions,
  decodeX509Certificate,
  distinguishedName,
  encodeTbsCertificate,
  encodeX509Certificate,
  extension,
  isIssuedBy,
  keyIdentifier,
} from "./x509.js";
import { NAME_CONSTRAINTS, nameConstraints } from "./x509-extensions.js";
import { meshDomain, meshLabel, meshName } from "./x509-names.js";
import { namesExtensions } from "./x509-own-names.js";
import { type MemberHosts, hostsPermittedBy } from "./x509-root-use.js";

/** The facts that the root certifies: the keys of one generation, and the location of the mesh. */
export interface MeshFacts {
  readonly generation: number;
  readonly keys: GroupKeys;
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  readonly chainId: bigint;
  /** Contract addresses, 20 bytes each. */
  readonly anchor: Uint8Array;
  readonly registry: Uint8Array;
  readonly revocationList: Uint8Array;
  /** Address of the mesh's certificate revocation list; undefined for none. */
  readonly crlUrl?: string | undefined;
}

export interface Validity {
  /** Seconds since 1970. */
  readonly notBefore: number;
  readonly notAfter: number;
}

/** The extension with the facts, DER. */
export const GROUP_KEYS = derOid(X509_OID.groupKeys);
/** The most bytes that the outer SEQUENCE, the algorithm and an ECDSA signature add to a TBSCertificate. */
const SIGNATURE_BYTES = 91;
const LIMITS: CborLimits = { maximumLength: 1_024, maximumDepth: 1 };
const KEY = {
  bls: 1,
  meshId: 2,
  chainId: 3,
  anchor: 4,
  registry: 5,
  revocationList: 6,
  generation: 7,
  crlUrl: 8,
} as const;
/**
 * Matches a CRL URL in printable ASCII. CRLs usually use plain HTTP, because verifying an HTTPS server needs a CRL
 * first.
 */
const CRL_URL = /^https?:\/\/[\x21-\x7e]{1,240}$/;

/**
 * Whether `url` is a valid address for the mesh's certificate revocation list.
 * @example
 * ```ts
 * isCrlUrl("http://pki.example/crl/mesh.crl"); // => true
 * ```
 */
export function isCrlUrl(url: string): boolean {
  return CRL_URL.test(url);
}

const readFacts = map({
  bls: entry(KEY.bls, bytes(48)),
  meshId: entry(KEY.meshId, bytes(32)),
  chainId: entry(KEY.chainId, uint64),
  anchor: entry(KEY.anchor, bytes(20)),
  registry: entry(KEY.registry, bytes(20)),
  revocationList: entry(KEY.revocationList, bytes(20)),
  generation: entry(KEY.generation, uint()),
  crlUrl: optional(KEY.crlUrl, text("an address `http://`", isCrlUrl)),
});

export interface RootRequest extends Validity {
  /** P-256. */
  readonly key: DeviceKey;
  readonly commonName: string;
  /** 16 random bytes. */
  readonly serial: Uint8Array;
  /** Signs with the root's key: ECDSA with SHA-256, r | s. */
  readonly sign: Signer;
}

/**
 * Creates a root certificate: self-signed, CA:TRUE, path length 1. DER.
 * @example
 * ```ts
 * const validity = { notBefore: now, notAfter: now + 3600 };
 * const serial = new Uint8Array(16).fill(1);
 * const created = await createRootCertificate({ ...rootHolder, ...validity, commonName: "Example root", serial });
 * verifyRootCertificate(created, checks.device).notAfter; // => now + 3600
 * ```
 */
export async function createRootCertificate(request: RootRequest): Promise<Uint8Array> {
  const { key, serial, notBefore, notAfter, sign } = request;
  const name = distinguishedName(request.commonName);
  const tbs = encodeTbsCertificate({
    serial,
    issuer: name,
    subject: name,
    notBefore,
    notAfter,
    key,
    issuerKeyType: KEY_TYPE.p256,
    extensions: caExtensions(key, 1, keyIdentifier(key)),
  });
  return encodeX509Certificate(tbs, KEY_TYPE.p256, await sign(tbs));
}

/**
 * Decodes and verifies a root certificate. @throws Refusal `malformed`, `wrong-kind` or `bad-signature`
 * @example
 * ```ts
 * verifyRootCertificate(root, checks.device).key; // => rootHolder.key
 * ```
 */
export function verifyRootCertificate(encoded: Uint8Array, signatures: DeviceSignatures): X509Certificate {
  const root = decodeX509Certificate(encoded, "root");
  if (root.key.type !== KEY_TYPE.p256 || !root.isAuthority || root.pathLength < 1) {
    const wanted = "a P-256 key, CA:TRUE, keyCertSign and a path length of at least 1";
    throw new Refusal("wrong-kind", `the root certificate must have ${wanted}`, { field: "root" });
  }
  if (!isIssuedBy(root, root, signatures)) {
    throw new Refusal("bad-signature", "the root certificate is not signed by its own key", { field: "root" });
  }
  return root;
}

export interface CrossCertificateRequest extends Validity {
  /** The root certificate, DER. */
  readonly root: Uint8Array;
  readonly facts: MeshFacts;
  /** Hosts of members, which their certificates may contain besides names in the mesh's own domain. */
  readonly hosts?: MemberHosts;
  /** Domains and ranges for registrars, such as `example.com` and `10.20.0.0/16`, in their canonical form. */
  readonly names?: readonly string[];
  /** Tells the members to build revocation lists in the second format. */
  readonly secondListFormat?: boolean | undefined;
  /** 16 random bytes. */
  readonly serial: Uint8Array;
  /** Signs with the root's key: ECDSA with SHA-256, r | s. */
  readonly sign: Signer;
}

/**
 * Creates the root's certificate for the group keys. DER.
 * @example
 * ```ts
 * const validity = { notBefore: now, notAfter: now + 3600 };
 * const serial = new Uint8Array(16).fill(1);
 * const created = await createCrossCertificate({ root, facts, ...validity, serial, sign: rootHolder.sign });
 * verifyCrossCertificate(created, verifyRootCertificate(root, checks.device), checks.device).generation; // => 1
 * ```
 */
export async function createCrossCertificate(request: CrossCertificateRequest): Promise<Uint8Array> {
  const { facts, names = [], serial, notBefore, notAfter, sign } = request;
  const label = meshLabel(facts.meshId);
  const root = decodeX509Certificate(request.root, "root");
  // Omit hosts that the root's name constraints forbid: TLS software would reject member certificates that contain
  // them.
  const hosts = hostsPermittedBy(root, request.hosts ?? { dns: [], ip: [] });
  const key: DeviceKey = { type: KEY_TYPE.ed25519, bytes: facts.keys.ed25519 };
  const tbs = encodeTbsCertificate({
    serial,
    issuer: root.subject,
    subject: distinguishedName(meshName(label)),
    notBefore,
    notAfter,
    key,
    issuerKeyType: KEY_TYPE.p256,
    extensions: [
      ...caExtensions(key, 0, root.subjectKeyId ?? keyIdentifier(root.key)),
      extension(NAME_CONSTRAINTS, true, nameConstraints([meshDomain(label), ...hosts.dns], hosts.ip, names)),
      extension(GROUP_KEYS, false, der(DER.octetString, encodeFacts(facts))),
      ...(request.secondListFormat === true
        ? [extension(derOid(X509_OID.secondListFormat), false, derSequence())]
        : []),
      ...namesExtensions(
        names,
        request.hosts?.shared?.filter((name) => hosts.dns.includes(name)),
      ),
    ],
  });
  // Check the size here, because the ledger would accept an oversized certificate that no member or device can parse.
  if (tbs.length > MAXIMUM_X509_LENGTH - SIGNATURE_BYTES) {
    throw new Refusal("malformed", `the cross-certificate would exceed ${MAXIMUM_X509_LENGTH} bytes`, {
      field: "crossCertificate",
      advice: "Permit fewer or shorter names, or give validators shorter host names.",
    });
  }
  return encodeX509Certificate(tbs, KEY_TYPE.p256, await sign(tbs));
}

function encodeFacts(facts: MeshFacts): Uint8Array {
  const fields = new Map<number, CborValue>([
    [KEY.bls, facts.keys.bls],
    [KEY.meshId, facts.meshId],
    [KEY.chainId, facts.chainId],
    [KEY.anchor, facts.anchor],
    [KEY.registry, facts.registry],
    [KEY.revocationList, facts.revocationList],
    [KEY.generation, facts.generation],
  ]);
  if (facts.crlUrl !== undefined) fields.set(KEY.crlUrl, facts.crlUrl);
  return encodeCbor(fields);
}

/**
 * Reads the facts about the mesh in an authority's certificate. @throws Refusal `malformed`
 * @example
 * ```ts
 * readMeshFacts(decodeX509Certificate(crossCertificate, "cross"), "cross").meshId; // => meshId
 * ```
 */
export function readMeshFacts(certificate: X509Certificate, field: string): MeshFacts {
  const value = certificate.extensions.get(bytesToHex(GROUP_KEYS));
  if (value === undefined) throw malformed(field, `lacks the extension ${X509_OID.groupKeys} with the BLS group key`);
  const outer = new DerReader(value, field);
  const content = outer.content(DER.octetString);
  outer.end();
  const { bls, crlUrl, ...facts } = readFacts(decodeCbor(content, `${field}.groupKeys`, LIMITS), `${field}.groupKeys`);
  const name = meshName(meshLabel(facts.meshId));
  if (!equalBytes(certificate.subject, distinguishedName(name)))
    throw malformed(`${field}.subject`, `is not CN=${name}`);
  const keys = { bls, ed25519: certificate.key.bytes };
  return { ...facts, keys, ...(crlUrl === undefined ? {} : { crlUrl }) };
}

/**
 * Decodes a cross-certificate and verifies it under a verified root. The caller has to check its validity period.
 * @throws Refusal `malformed`, `wrong-kind` or `bad-signature`
 * @example
 * ```ts
 * verifyCrossCertificate(crossCertificate, verifyRootCertificate(root, checks.device), checks.device).meshId; // => meshId
 * ```
 */
export function verifyCrossCertificate(
  encoded: Uint8Array,
  root: X509Certificate,
  signatures: DeviceSignatures,
): MeshFacts & Validity {
  const field = "crossCertificate";
  const certificate = decodeX509Certificate(encoded, field);
  if (certificate.key.type !== KEY_TYPE.ed25519 || !certificate.isAuthority || certificate.pathLength !== 0) {
    const wanted = "an Ed25519 key, CA:TRUE, keyCertSign and a path length of 0";
    throw new Refusal("wrong-kind", `the cross-certificate must have ${wanted}`, { field });
  }
  const facts = readMeshFacts(certificate, field);
  if (!isIssuedBy(certificate, root, signatures)) {
    throw new Refusal("bad-signature", "the cross-certificate is not signed by the root", { field });
  }
  const { notBefore, notAfter } = certificate;
  return { ...facts, notBefore, notAfter };
}
