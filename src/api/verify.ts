/**
 * Creates and verifies the objects that devices exchange, without network, chain library or Node modules: the package
 * export `swarmkeep/verify`.
 *
 * In the examples, `trust` comes from `nextBundle`, `checks` is `{ bls: nobleBls, device: nobleSignatures }`, `device`
 * has a device's `key` and its `sign`, `signByGroup` and `signByBls` are the committee's signatures, and `now` is in seconds.
 * A function that verifies takes the system's time if `now` is undefined.
 * `signedMessage` is a result of `signMessage` for the audience `telemetry`.
 */
import * as read from "./verify-read.js";

export { Refusal, type RefusalCode, type RefusalOptions, malformed } from "../base/encoding/refusal.js";
export {
  type CborKey,
  type CborLimits,
  type CborValue,
  DEFAULT_LIMITS,
  decodeCbor,
  encodeCbor,
} from "../base/encoding/cbor.js";
export { read };
export {
  type DeviceSignatures,
  type GroupKeys,
  type SignatureChecks,
  type SignatureScheme,
  type SwarmSignatures,
  nobleSignatures,
  verifyByGroup,
} from "../base/encoding/signatures.js";
export { nobleBls } from "../base/crypto/bls.js";
export {
  type CoseHeader,
  type CoseSign1,
  type ObjectKind,
  type SignedObject,
  type Signer,
  bytesToSign,
  decodeCoseSign1,
  decodeSignedObject,
  encodeCoseSign1,
  encodeSignedObject,
  sigStructure,
  signObject,
} from "../base/encoding/cose.js";
export {
  type DeviceKey,
  algorithmOf,
  coseKey,
  isSignedByDevice,
  readCoseKey,
  verifyByDevice,
} from "../base/encoding/cose-key.js";
export {
  type Certificate,
  type CertificateFields,
  type CertificateTrust,
  MAXIMUM_CERTIFICATE_LENGTH,
  type SerialFields,
  certificatePayload,
  certificateSerial,
  certificateToSign,
  checkCertificateSignature,
  checkValidity,
  decodeCertificate,
  decodeCertificatePayload,
  encodeCertificate,
  verifyCertificate,
} from "../ca/core/certificate.js";
export {
  DrlTree,
  MAXIMUM_INDEXES,
  MAXIMUM_WORDS,
  type WordProof,
  drlDepth,
  drlLeaf,
  drlNode,
} from "../ca/core/drl-tree.js";
export {
  type DrlHead,
  type DrlProof,
  type HeadDomains,
  type HeadTrust,
  MINIMUM_WORDS,
  type ProofVerifier,
  type SignedDrlHead,
  WORD_BITS,
  checkNotRevoked,
  decodeDrlProof,
  decodeSignedDrlHead,
  drlHeadDigest,
  drlHeadToSign,
  drlPosition,
  encodeDrlProof,
  encodeSignedDrlHead,
  isListed,
  verifyDrlHead,
  verifyDrlProof,
} from "../ca/core/drl.js";
export { type GraceUsed, MAXIMUM_GRACE_SECONDS } from "../ca/core/grace.js";
export type { DeviceProof, KnownList, KnownListing, KnownProof, SeenHead } from "../ca/core/head-mark.js";
export { type HeadMark, HeadMemory, type ShownHead } from "../ca/core/head-memory.js";
export {
  type Answer,
  CHALLENGE_LENGTH,
  MAXIMUM_AUDIENCE_LENGTH,
  type Presentation,
  type PresentationRequest,
  checkAnswerSignature,
  decodeAnswer,
  decodePresentation,
  encodePresentation,
  makePresentation,
} from "../ca/core/presentation.js";
export { type Accepted, type Refused, type VerificationRequest, verifyPresentation } from "../ca/core/verify.js";
export {
  MAXIMUM_CONTENT_LENGTH,
  MAXIMUM_MESSAGE_LENGTH,
  MESSAGE_ID_LENGTH,
  type MessageClaims,
  type MessageRequest,
  type SignedMessage,
  decodeSignedMessage,
  encodeSignedMessage,
  messageToSign,
  signMessage,
} from "../ca/core/signed-message.js";
export {
  type AcceptedMessage,
  DEFAULT_MESSAGE_AGE_SECONDS,
  type MessageVerification,
  verifyMessage,
} from "../ca/core/verify-message.js";
export {
  COMMITTEE_LIST_LIMITS,
  type CommitteeList,
  type CommitteeMember,
  committeeListPayload,
  committeeListToSign,
  decodeCommitteeList,
  encodeCommitteeList,
  listedEndpoint,
  listedScope,
  verifyCommitteeList,
} from "../ca/core/committee-list.js";
export {
  type ManifestEntry,
  type ManifestProof,
  ManifestTree,
  checkManifest,
  manifestLeaf,
} from "../ca/core/manifest.js";
export { ManifestNodes, type ManifestWalk } from "../ca/core/manifest-nodes.js";
export {
  type CertificateRequest,
  EXTENSION_REQUEST,
  MAXIMUM_CSR_LENGTH,
  REQUEST_LABELS,
  decodeCertificateRequest,
  verifyCertificateRequest,
} from "../ca/core/x509/pkcs10.js";
export { type RequestedNames, readRequestedNames, requestedNames } from "../ca/core/x509/csr-names.js";
export { requestIdentity } from "../ca/core/x509/request-identity.js";
export {
  type CsrAttribute,
  WANTED_ATTRIBUTES,
  decodeCsrAttributes,
  encodeCsrAttributes,
} from "../ca/core/x509/csr-attributes.js";
export {
  type CertificateRequestFields,
  type CsrEnrolment,
  enrolmentAttribute,
  enrolmentOf,
  makeCertificateRequest,
  renewalAttribute,
  renewalProofOf,
  renewedKeyProof,
} from "../ca/core/x509/csr-proofs.js";
export { MAXIMUM_CERTS_ONLY_LENGTH, decodeCertsOnly, encodeCertsOnly } from "../ca/core/x509/cms.js";
export {
  type EnrolRequest,
  type Enrolment,
  type IssuanceRequest,
  REQUEST_KIND,
  REQUEST_LIMITS,
  type RenewRequest,
  type RequestedFields,
  type SignedRequest,
  certifiedKeyProof,
  decodeRequest,
  encodeRequestPayload,
  enrolmentValue,
  readEnrolment,
  requestedCertificate,
  signRequest,
} from "../ca/core/request.js";
export { type CheckedRequest, type RequestMemory, checkRequest } from "../ca/core/request-check.js";
export { type Candidacy, decodeCandidacy, signCandidacy, verifyCandidacy } from "../ca/core/candidacy.js";
export {
  type DeviceRevocation,
  decodeDeviceRevocation,
  signDeviceRevocation,
  verifyDeviceRevocation,
} from "../ca/core/revocation-request.js";
export {
  MAXIMUM_X509_LENGTH,
  type TbsFields,
  type X509Certificate,
  caExtensions,
  decodeX509Certificate,
  distinguishedName,
  encodeTbsCertificate,
  encodeX509Certificate,
  extension,
  isIssuedBy,
  keyIdentifier,
  readAlgorithm,
} from "../base/encoding/x509/x509.js";
export { type PemBlock, isPem, parsePem, parseSinglePem, pem, unexpected } from "../base/encoding/pem.js";
export {
  type CrossCertificateRequest,
  GROUP_KEYS,
  type MeshFacts,
  type RootRequest,
  type Validity,
  createCrossCertificate,
  createRootCertificate,
  isCrlUrl,
  readMeshFacts,
  verifyCrossCertificate,
  verifyRootCertificate,
} from "../base/encoding/x509/x509-root.js";
export {
  type MemberHosts,
  expectUsableRoot,
  hostsPermittedBy,
  isPermittedBy,
} from "../base/encoding/x509/x509-root-use.js";
export {
  deviceName,
  deviceNames,
  deviceUri,
  isDnsName,
  isOwnName,
  isWithin,
  memberName,
  memberUri,
  meshDomain,
  meshLabel,
  meshName,
  scopeDomain,
  standardNames,
} from "../base/encoding/x509/x509-names.js";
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
export {
  type BundlePins,
  MAXIMUM_GENERATIONS,
  type MeshTrust,
  type TrustBundle,
  decodeBundle,
  encodeBundle,
  trustFrom,
  verifyBundle,
} from "../ca/core/bundle.js";
export { type TrustPins, type TrustedBundle, nextBundle } from "../ca/core/next-bundle.js";
export {
  type Holder,
  MAXIMUM_HOLDERS,
  type ShardMapTerms,
  decodeHolders,
  decodeShardMap,
  decodeShardMapPayload,
  encodeHolders,
  encodeShardMap,
  shardMapPayload,
  shardMapToSign,
  verifyShardMap,
} from "../shards/core/shard-map.js";
export { compareBytes } from "../base/crypto/bytes.js";
export {
  ATTESTATION_REASON,
  type AttestationReason,
  type AttestationRecord,
  type AttestationVerdict,
  MAXIMUM_RECORD_LENGTH,
  attestationPayload,
  attestationToSign,
  decodeAttestationPayload,
  decodeAttestationRecord,
  encodeAttestationRecord,
  verifyAttestationRecord,
} from "../ca/core/attestation-record.js";
export {
  type AttestationClaim,
  type AttestationRequest,
  type AttestedSubject,
  type Enrolling,
  MAXIMUM_ATTESTATION_LENGTH,
  MAXIMUM_EVIDENCE_LENGTH,
  MAXIMUM_POLICY_LENGTH,
  attestationNonce,
  decodeAttestationClaim,
  decodeAttestationRequest,
  encodeAttestationRequest,
  signAttestationClaim,
  verifyAttestationRequest,
  type CodeProof,
} from "../attestation/core/attestation-request.js";
export { type DisclosedClaims, verifyClaimDisclosure } from "../attestation/core/anonymous/claim-disclosure.js";
export {
  type AnonymousClaim,
  type AnonymousSession,
  verifyAnonymousPresentation,
} from "../attestation/core/anonymous/anonymous-presentation.js";
export { SwarmkeepError } from "../base/statements/errors.js";
export { type RevocationReasonName, revocationReason } from "../base/statements/revocation-reason.js";

// Types and constants that the exports above refer to. test/api.medium.test.ts finds missing ones.
export type { Subject } from "../attestation/core/anonymous/claim-disclosure.js";
export type { Bls, SignatureSet } from "../base/crypto/bls.js";
export type { Hash, NodePlace } from "../base/crypto/merkle.js";
export type { PackedTree } from "../base/crypto/packed-tree.js";
export type { CertifiedKey, TlsOnlyKey } from "../base/encoding/certified-key.js";
export type { DerReader } from "../base/encoding/der.js";
export type { AlternativeNames } from "../base/encoding/x509/x509-extensions.js";
export type { X509Frame } from "../base/encoding/x509/x509-frame.js";
export {
  COSE_ALG,
  type DeviceAlgorithm,
  type GroupAlgorithm,
  KEY_TYPE,
  type KeyType,
  REVOCATION_REASON,
  type RevocationReason,
} from "../base/statements/cose.js";
export type { ErrorKind, ErrorOptions } from "../base/statements/errors.js";
export type { VerifierTime } from "../base/statements/verifier-time.js";
export type {
  CertificateProfile,
  ColumnText,
  ConstantText,
  DeviceProfile,
  ProfileText,
} from "../ca/core/profiles/profile.js";
export type { SubjectAttribute } from "../ca/core/profiles/subject-attributes.js";
export { KEY_USAGES, type KeyUsage, type NamedUsages } from "../ca/core/profiles/usages.js";
export type { ExpectedAttestation } from "../ca/core/expected-attestation.js";
export type { ScopeRequirement } from "../ca/core/required-scope.js";
export type { RequestSignature } from "../ca/core/x509/csr-signature.js";
export type { LeafFields } from "../ca/core/x509/x509-leaf.js";
export type {
  CertificateClaims,
  FormerKeys,
  GenerationTrust,
  KnownGeneration,
  Succession,
} from "../committee/core/succession.js";
export type { KnownRoots, RootHistory, RootHistoryFields, RootMark } from "../ca/core/roots/root-history.js";
export type { RootStep } from "../ca/core/roots/root-steps.js";
