/**
 * The mesh's certificate authority in X.509 (docs/protocol/certificates.md, section 2.2): its own certificate, signed
 * by the committee with the Ed25519 group key for software that trusts only this mesh, and the fields that issued
 * certificates take from it.
 *
 * It repeats the content of the root's cross-certificate: key, name, validity, name constraints and facts. So all
 * members can build the same bytes from the ledger, and the committee cannot grant itself more than the root did.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { equalBytes, toBytes } from "../../../base/crypto/bytes.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { TAG } from "../../../base/statements/tags.js";
import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import {
  type X509Certificate,
  caExtensions,
  decodeX509Certificate,
  distinguishedName,
  encodeTbsCertificate,
  encodeX509Certificate,
  extension,
  keyIdentifier,
} from "../../../base/encoding/x509/x509.js";
import { NAME_CONSTRAINTS, readNameConstraints, isPlaceholder } from "../../../base/encoding/x509/x509-extensions.js";
import { rangeOf } from "../../../base/encoding/x509/name-spaces.js";
import { meshLabel, meshName } from "../../../base/encoding/x509/x509-names.js";
import { readOwnNames, readSharedNames } from "../../../base/encoding/x509/x509-own-names.js";
import { GROUP_KEYS, type MeshFacts, readMeshFacts } from "../../../base/encoding/x509/x509-root.js";
import { type MemberHosts } from "../../../base/encoding/x509/x509-root-use.js";

/** Data of the authority that certificates and revocation lists contain. */
export interface MeshAuthority {
  /** First 4 bytes of the mesh id, hexadecimal. */
  readonly label: string;
  /** Identifier of the Ed25519 group key, 20 bytes. */
  readonly keyId: Uint8Array;
  readonly crlUrl: string | undefined;
}

/**
 * Derives the description of the mesh's X.509 CA from the mesh id and the group keys.
 * @example
 * ```ts
 * meshAuthority(facts).label; // => meshLabel(meshId)
 * ```
 */
export function meshAuthority({ meshId, keys, crlUrl }: Pick<MeshFacts, "meshId" | "keys" | "crlUrl">): MeshAuthority {
  return {
    label: meshLabel(meshId),
    keyId: keyIdentifier({ type: KEY_TYPE.ed25519, bytes: keys.ed25519 }),
    crlUrl,
  };
}

/**
 * The authority's name, DER.
 * @example
 * ```ts
 * authorityName(meshLabel(meshId)); // => decodeX509Certificate(crossCertificate, "cross").subject
 * ```
 */
export function authorityName(label: string): Uint8Array {
  return distinguishedName(meshName(label));
}

/** Fields of a certificate or revocation list that depend on its issuer. */
export interface X509Issuer extends Pick<MeshAuthority, "keyId" | "crlUrl"> {
  /** DER. */
  readonly name: Uint8Array;
  readonly keyType: DeviceKey["type"];
}

export function authorityAsIssuer({ label, keyId, crlUrl }: MeshAuthority): X509Issuer {
  return { name: authorityName(label), keyType: KEY_TYPE.ed25519, keyId, crlUrl };
}

/**
 * The TBSCertificate of the mesh's own certificate.
 * @param crossCertificate of the generation, DER; the caller has to verify its signature
 * @throws Refusal
 * @example
 * ```ts
 * const tbs = authorityToSign(crossCertificate);
 * const own = signedBySwarm(tbs, signByGroup(tbs));
 * verifyAuthority(own, crossCertificate, checks.device).isAuthority; // => true
 * ```
 */
export function authorityToSign(crossCertificate: Uint8Array): Uint8Array {
  const cross = decodeX509Certificate(crossCertificate, "crossCertificate");
  const { meshId, generation } = readMeshFacts(cross, "crossCertificate");
  const facts = cross.extensions.get(bytesToHex(GROUP_KEYS)) as Uint8Array;
  const tag = utf8ToBytes(TAG.authoritySerial);
  return encodeTbsCertificate({
    serial: sha256(concatBytes(tag, meshId, toBytes(generation, 8), sha256(crossCertificate))).slice(0, 16),
    issuer: cross.subject,
    subject: cross.subject,
    notBefore: cross.notBefore,
    notAfter: cross.notAfter,
    key: cross.key,
    issuerKeyType: KEY_TYPE.ed25519,
    extensions: [
      ...caExtensions(cross.key, 0, keyIdentifier(cross.key)),
      ...(cross.nameConstraints === undefined ? [] : [extension(NAME_CONSTRAINTS, true, cross.nameConstraints)]),
      extension(GROUP_KEYS, false, facts),
    ],
  });
}

/**
 * Assembles a DER certificate from its TBSCertificate and the committee's signature.
 * @param tbs result of `authorityToSign`, or the TBSCertificate of a leaf.
 * @param signature 64 bytes, by the Ed25519 group key
 * @example
 * ```ts
 * const tbs = authorityToSign(crossCertificate);
 * decodeX509Certificate(signedBySwarm(tbs, signByGroup(tbs)), "authority").tbs; // => tbs
 * ```
 */
export function signedBySwarm(tbs: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeX509Certificate(tbs, KEY_TYPE.ed25519, signature);
}

/**
 * Checks that the mesh's own certificate matches a verified cross-certificate.
 * @throws Refusal `malformed`, `wrong-kind`, `wrong-mesh` or `bad-signature`
 * @example
 * ```ts
 * const tbs = authorityToSign(crossCertificate);
 * verifyAuthority(signedBySwarm(tbs, signByGroup(tbs)), crossCertificate, checks.device).tbs; // => tbs
 * ```
 */
export function verifyAuthority(
  encoded: Uint8Array,
  crossCertificate: Uint8Array,
  signatures: DeviceSignatures,
): X509Certificate {
  const field = "authority";
  const certificate = decodeX509Certificate(encoded, field);
  if (!equalBytes(certificate.tbs, authorityToSign(crossCertificate))) {
    throw new Refusal("wrong-mesh", "the mesh's certificate does not match this cross-certificate", { field });
  }
  checkSignedBySwarm(certificate, certificate.key.bytes, signatures, field);
  return certificate;
}

/**
 * Verifies that the Ed25519 group key has signed a certificate.
 * @param groupKey Ed25519, 32 bytes.
 * @throws Refusal `bad-signature`
 * @example
 * ```ts
 * const x509 = decodeX509Certificate(deviceCertificate, "certificate");
 * checkSignedBySwarm(x509, trust.keys.ed25519, checks.device, "certificate"); // => undefined
 * ```
 */
export function checkSignedBySwarm(
  { tbs, signature, issuerKeyType }: Pick<X509Certificate, "tbs" | "signature" | "issuerKeyType">,
  groupKey: Uint8Array,
  signatures: DeviceSignatures,
  field: string,
): void {
  if (issuerKeyType === KEY_TYPE.ed25519 && signatures.verifyEd25519(groupKey, tbs, signature)) return;
  throw new Refusal("bad-signature", `the ${field} is not signed by this mesh's Ed25519 group key`, { field });
}

/**
 * Hosts that members' certificates may contain under this cross-certificate: DNS domains, and single addresses. @throws
 * Refusal
 * @example
 * ```ts
 * permittedHosts(crossCertificate).dns; // => [meshDomain(meshLabel(meshId))]
 * ```
 */
export function permittedHosts(crossCertificate: Uint8Array): MemberHosts {
  const cross = decodeX509Certificate(crossCertificate, "crossCertificate");
  if (cross.nameConstraints === undefined) return { dns: [], ip: [] };
  const { domains, ip } = readNameConstraints(cross.nameConstraints, "crossCertificate.nameConstraints");
  // Strip the own names, which the constraints list last. A member's host that is also an own name appears twice.
  const ranges = readOwnNames(cross).map(rangeOf);
  const ownDomains = ranges.filter((range) => range === undefined).length;
  const ownAddresses = ranges.filter((range) => range !== undefined && range.bits === 8 * range.base.length).length;
  const hosts = {
    dns: domains.slice(0, domains.length - ownDomains),
    ip: ip.slice(0, ip.length - ownAddresses).filter((one) => !isPlaceholder(one)),
  };
  const shared = readSharedNames(cross);
  return shared.length === 0 ? hosts : { ...hosts, shared };
}
