/**
 * Creates and verifies the objects that devices exchange, without network, chain library or Node modules: the package
 * export `swarmkeep/verify`.
 *
 * In the examples, `trust` is a result of `verifyBundle`, `checks` is `{ bls: nobleBls, device: nobleSignatures }`, `device`
 * has a device's `key` and its `sign`, `signByGroup` and `signByBls` are the committee's signatures, and `now` is in seconds.
 * `signedMessage` is a result of `signMessage` for the audience `telemetry`.
 */
export * from "../base/encoding/refusal.js";
export * from "../base/encoding/cbor.js";
export * as read from "../base/encoding/reader.js";
export * from "../base/encoding/signatures.js";
export { nobleBls } from "../base/crypto/bls.js";
export * from "../base/encoding/cose.js";
export * from "../base/encoding/cose-key.js";
export * from "../ca/core/certificate.js";
export * from "../ca/core/drl-tree.js";
export * from "../ca/core/drl.js";
export { type GraceUsed, MAXIMUM_GRACE_SECONDS } from "../ca/core/grace.js";
export * from "../ca/core/head-memory.js";
export * from "../ca/core/presentation.js";
export * from "../ca/core/verify.js";
export * from "../ca/core/signed-message.js";
export * from "../ca/core/verify-message.js";
export * from "../ca/core/committee-list.js";
export * from "../ca/core/manifest.js";
export * from "../ca/core/manifest-nodes.js";
export * from "../ca/core/x509/pkcs10.js";
export * from "../ca/core/x509/csr-names.js";
export * from "../ca/core/x509/request-identity.js";
export * from "../ca/core/x509/csr-attributes.js";
export * from "../ca/core/x509/csr-proofs.js";
export * from "../ca/core/x509/cms.js";
export * from "../ca/core/request.js";
export * from "../ca/core/request-check.js";
export * from "../ca/core/candidacy.js";
export * from "../ca/core/revocation-request.js";
export * from "../base/encoding/x509/x509.js";
export * from "../base/encoding/pem.js";
export * from "../base/encoding/x509/x509-root.js";
export * from "../base/encoding/x509/x509-root-use.js";
export * from "../base/encoding/x509/x509-names.js";
export {
  type MeshAuthority,
  authorityName,
  authorityToSign,
  checkSignedBySwarm,
  meshAuthority,
  permittedHosts,
  signedBySwarm,
  verifyAuthority,
} from "../ca/core/x509/x509-authority.js";
export {
  type DeviceCertificate,
  type MemberCertificate,
  type MemberFields,
  type X509Trust,
  decodeDeviceCertificate,
  decodeMemberCertificate,
  deviceCertificateToSign,
  isMemberCertificate,
  memberCertificateToSign,
  memberSerial,
  trusted,
  verifyDeviceCertificate,
  verifyMemberCertificate,
} from "../ca/core/x509/x509-leaf.js";
export {
  type CrlEntry,
  type CrlFields,
  type EntryReason,
  MAXIMUM_CRL_LENGTH,
  type RevocationListFile,
  crlToSign,
  decodeCrl,
  deltaUrl,
  verifyCrl,
} from "../ca/core/x509/x509-crl.js";
export * from "../ca/core/bundle.js";
export * from "../shards/core/shard-map.js";
export { compareBytes } from "../base/crypto/bytes.js";
export * from "../ca/core/attestation-record.js";
export * from "../attestation/core/attestation-request.js";
export { type DisclosedClaims, verifyClaimDisclosure } from "../attestation/core/anonymous/claim-disclosure.js";
export {
  type AnonymousClaim,
  type AnonymousSession,
  verifyAnonymousPresentation,
} from "../attestation/core/anonymous/anonymous-presentation.js";
export { SwarmkeepError } from "../base/statements/errors.js";
export { type RevocationReasonName, revocationReason } from "../base/statements/revocation-reason.js";
export * from "./named/verify.js";
