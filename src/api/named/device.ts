/** Types and constants that the exports of `swarmkeep/device` name. test/api.test.ts finds those that are missing. */
export type { EvidenceSource, ObtainedRecord } from "../../attestation/client/attestation.js";
export type { EndorsementKey, StoredCertificates } from "../../attestation/client/collectors/endorsement-key.js";
export type { EvidenceSettings, MachineEvidence } from "../../attestation/client/collectors/settings.js";
export type { AttestationKey, Selection, Tpm } from "../../attestation/client/collectors/tpm.js";
export type { Activate, Endorsing, WantedActivation } from "../../attestation/client/collectors/tpm2.js";
export type {
  AnonymousClaim,
  AnonymousSession,
  ContractSession,
} from "../../attestation/core/anonymous/anonymous-presentation.js";
export type { BootChain, BootRules, Digests } from "../../attestation/evidence/boot/rules.js";
export type { CollectedEvidence } from "../../attestation/evidence/evidence-file.js";
export type { Hash } from "../../attestation/evidence/keys.js";
export type { AttestationPolicy, KindPolicy } from "../../attestation/evidence/policy.js";
export type { Bank } from "../../attestation/evidence/tpm/banks.js";
export type { TpmCredential } from "../../attestation/evidence/tpm/make-credential.js";
export type { SignedQuote } from "../../attestation/evidence/tpm/quote.js";
export type { Bls, SignatureSet } from "../../base/crypto/bls.js";
export type { NonceCommitment } from "../../base/crypto/frost.js";
export type { CertifiedKey, DeviceKey, TlsOnlyKey } from "../../base/encoding/certified-key.js";
export type {
  DeviceSignatures,
  GroupKeys,
  SignatureChecks,
  SignatureScheme,
  SwarmSignatures,
} from "../../base/encoding/signatures.js";
export type { X509Frame } from "../../base/encoding/x509/x509-frame.js";
export type { MeshFacts, Validity } from "../../base/encoding/x509/x509-root.js";
export type { X509Certificate } from "../../base/encoding/x509/x509.js";
export type { Client, ClientAnswer, ClientRequest } from "../../base/net/client.js";
export type { ClientCredentials, Trust } from "../../base/net/connection.js";
export type { HttpError, HttpErrorOptions } from "../../base/net/error-body.js";
export type { Clock } from "../../base/runtime/clock.js";
export type { DataFolder } from "../../base/runtime/data-folder.js";
export type { HighMark } from "../../base/runtime/high-mark.js";
export type { KdfCost, Sealer } from "../../base/runtime/sealed-file.js";
export {
  COSE_ALG,
  type GroupAlgorithm,
  KEY_TYPE,
  type KeyType,
  REVOCATION_REASON,
  type RevocationReason,
} from "../../base/statements/cose.js";
export type { ErrorKind, ErrorOptions } from "../../base/statements/errors.js";
export type { Quorum } from "../../base/statements/quorum.js";
export type { AheadPlan } from "../../ca/client/device/ahead.js";
export type { SignedAdmission } from "../../ca/client/device/candidacy.js";
export type { IssuanceContext } from "../../ca/client/device/issuance.js";
export type { Asking, AskingOptions, Mesh, MeshOptions } from "../../ca/client/device/mesh.js";
export type { KEY_TYPE_NAMES, KeyTypeName } from "../../ca/client/device/provisioning.js";
export type { DeviceTwins, TwinFiles, TwinFilesOptions } from "../../ca/client/issuer/device-twins.js";
export {
  ATTESTATION_REASON,
  type AttestationReason,
  type AttestationRecord,
  type AttestationVerdict,
} from "../../ca/core/attestation-record.js";
export type { MeshTrust } from "../../ca/core/bundle.js";
export type { Certificate, CertificateFields, CertificateTrust } from "../../ca/core/certificate.js";
export type { CommitteeList, CommitteeMember } from "../../ca/core/committee-list.js";
export type { DrlHead, HeadDomains, HeadTrust, SignedDrlHead } from "../../ca/core/drl.js";
export type { HeadMark, HeadMemory } from "../../ca/core/head-memory.js";
export { ISSUER_NAMES } from "../../ca/core/issuer/issuer-name.js";
export type { ManifestEntry, ManifestProof } from "../../ca/core/manifest.js";
export type { Enrolment } from "../../ca/core/request.js";
export type { MeshAuthority } from "../../ca/core/x509/x509-authority.js";
export type { DeviceCertificate, LeafFields } from "../../ca/core/x509/x509-leaf.js";
export type { AnnouncingEvent } from "../../ca/nearby/mdns/announcing.js";
export type { FetchLimits } from "../../ca/nearby/nearby.js";
export type { CommitmentAnswer } from "../../committee/core/api.js";
export type { Gathered, GatherOptions, MemberFailure, MemberPart } from "../../committee/core/gather.js";
export type { FormerKeys, GenerationTrust, KnownGeneration, Succession } from "../../committee/core/succession.js";
export type { MODES } from "../../device/tls-folder.js";
export type { SealingShards } from "../../sealing/client/device.js";
export type { WriteSealed } from "../../sealing/client/sealing.js";
export type { DataContext, OpenedData, Origin } from "../../sealing/keys/sealed-data.js";
export type { UseOptions } from "../../shards/client/device/key-user.js";
export type { DeviceShards, Rebuilt } from "../../shards/client/device/shards.js";
export type { Holder, ShardMapTerms } from "../../shards/core/shard-map.js";
export type { MessageBudget, MessageKeys, Source } from "../../shards/keys/deterministic-aead.js";
export type { ShardEntry } from "../../shards/keys/entry.js";
export type { OneTimeSignature } from "../../shards/keys/one-time-keys.js";
export type { Pieces } from "../../shards/keys/pieces.js";
export type { FetchedShards } from "../../shards/keys/reconstruct.js";
export type { Scheme, SCHEME, Sharing } from "../../shards/keys/splitting.js";
