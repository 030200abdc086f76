/**
 * The device's side of Swarmkeep: the package export `swarmkeep/device`. Needs no chain library.
 *
 * ```ts
 * await joinDevice("/var/lib/swarmkeep", passphrase, token);
 * const { agent, keystore } = await openDevice("/var/lib/swarmkeep", passphrase);
 * const presentation = await agent.prove(challenge, { audience: "gate 7" });
 *
 * const tls = await DeviceTls.open({ agent, keystore });
 * const server = tls.protect(createServer(handler)); // node:tls or node:https; admits this device's fleet
 * server.listen(8443);
 * await Promise.all([agent.keepCertified(signal), tls.keepFresh(signal, server)]); // until `signal` is aborted
 * server.close();
 * await agent.close();
 * ```
 *
 * `createAgent` takes a keystore (a TPM, a PKCS#11 token) and a transport of the caller's own.
 *
 * In the examples, `agent`, `keystore` and `store` belong to an open device, and `provisioning` and `secret` to a delivery.
 * `bundle` is the trust bundle of their mesh at the time `now`, and `token` is the join token of the device `SN-1`.
 */
export {
  type Agent,
  type AgentEvent,
  type AgentOptions,
  type AskOptions,
  type CertificateOptions,
  type EnrolOptions,
  type MessageOptions,
  type ProveOptions,
  type RenewOptions,
  type TlsFiles,
  createAgent,
} from "../device/agent.js";
export type { AnonymousCredentials, CredentialEvent, ObtainOptions } from "../device/attestation/anonymous.js";
export { backoffMilliseconds, handoverMilliseconds, renewalTime } from "../device/mesh/backoff.js";
export { openHeadMemory } from "../device/revocation/head-file.js";
export { type StoredVerifier, type VerifierOptions, openVerifier } from "../device/verifier/verifier.js";
export {
  type DeviceIdentity,
  deviceKeyOf,
  generateDeviceKey,
  preSharedIdentityKey,
  softwareIdentity,
} from "../ca/client/provisioning/identity.js";
export {
  type DeviceKeystore,
  type DeviceSecret,
  DEVICE_KDF,
  SHARD_ROOT_FILE,
  type SealedFile,
  type SealedKeystore,
  type KeystoreOptions,
  createSealedKeystore,
  openSealedKeystore,
  readPreSharedKey,
  writeDelivery,
  deliveryFile,
  sealShardRoot,
  shardRootFile,
  readShardRoot,
  readDelivery,
  manifestKeyOf,
} from "../ca/client/provisioning/keystore.js";
export type { Nearby, NeighbourOptions } from "../device/nearby/nearby.js";
export type { DeviceSealing, SealOptions, SealedVersion } from "../sealing/client/sealing.js";
export { type Transport } from "../device/mesh/transport.js";
export {
  type DeviceNames,
  DeviceTls,
  type DeviceTlsEvent,
  type DeviceTlsOptions,
  type IssuerName,
  type IssuerOptions,
  type PeerLapse,
  type ReconnectOptions,
  type TlsMaterial,
  tlsMaterial,
} from "../device/tls/tls.js";
export { type ExpectedPeers, type PeerName, peerDevice } from "../device/tls/tls-peers.js";
export {
  MODES,
  type TlsFileName,
  type TlsForm,
  COMBINED_PEM,
  type TlsFolderOptions,
  type TlsFolderEvent,
  writeTlsFolder,
  keepTlsFolder,
  runHook,
} from "../device/tls/tls-folder.js";
export {
  tlsTransport,
  loadChecks,
  initDevice,
  type OpenOptions,
  openNearby,
  withStoredEvidence,
  openDevice,
} from "../device/open.js";
export { joinDevice } from "../device/joining/join.js";
export type { JoinOptions, JoinResult } from "../device/joining/join-types.js";
export {
  DEVICE_ROLE,
  JOIN_METHOD_BITS,
  type JoinMethod,
  KEY_TYPE_NAMES,
  type KeyTypeName,
  MAXIMUM_PROVISIONING_LENGTH,
  PROVISIONING_FORMAT,
  type Provisioning,
  decodeProvisioning,
  encodeProvisioning,
  keyTypeName,
} from "../ca/client/provisioning/provisioning.js";
export {
  type DatedData,
  type DeviceFiles,
  type DeviceStore,
  PEM_FILES,
  type PemFile,
  type PendingRequest,
  createDeviceStore,
  damagedFile,
  openDeviceStore,
  readDeviceFiles,
  readProvisioning,
} from "../device/store.js";
export { type SigningChecks } from "../device/mesh/swarm-signing.js";
export { isSameKey } from "../base/encoding/same-key.js";
export { RemoteError } from "../base/net/error-body.js";
export { SwarmkeepError } from "../base/statements/errors.js";
export { type RevocationReasonName, revocationReason } from "../base/statements/revocation-reason.js";

// Types and constants that the exports above refer to. test/api.medium.test.ts finds missing ones.
export type { ObtainedRecord } from "../device/attestation/attestation.js";
export type { EndorsementKey, StoredCertificates } from "../attestation/client/collectors/endorsement-key.js";
export type { EvidenceSettings, MachineEvidence } from "../attestation/client/collectors/settings.js";
export type { AttestationKey, Selection, Tpm } from "../attestation/client/collectors/tpm.js";
export type { Activate, Endorsing, WantedActivation } from "../attestation/client/collectors/tpm2.js";
export type {
  AnonymousClaim,
  AnonymousSession,
  ContractSession,
} from "../attestation/core/anonymous/anonymous-presentation.js";
export type { BootChain, BootRules, Digests } from "../attestation/evidence/boot/rules.js";
export type { CollectedEvidence } from "../attestation/evidence/evidence-file.js";
export type { Hash } from "../attestation/evidence/keys.js";
export type { AttestationPolicy, KindPolicy } from "../attestation/evidence/policy.js";
export type { Bank } from "../attestation/evidence/tpm/banks.js";
export type { TpmCredential } from "../attestation/evidence/tpm/make-credential.js";
export type { SignedQuote } from "../attestation/evidence/tpm/quote.js";
export type { Bls, SignatureSet } from "../base/crypto/bls.js";
export type { NonceCommitment } from "../base/crypto/frost.js";
export type { CertifiedKey, DeviceKey, TlsOnlyKey } from "../base/encoding/certified-key.js";
export type {
  DeviceSignatures,
  GroupKeys,
  SignatureChecks,
  SignatureScheme,
  SwarmSignatures,
} from "../base/encoding/signatures.js";
export type { X509Frame } from "../base/encoding/x509/x509-frame.js";
export type { MeshFacts, Validity } from "../base/encoding/x509/x509-root.js";
export type { X509Certificate } from "../base/encoding/x509/x509.js";
export type { Client, ClientAnswer, ClientRequest } from "../base/net/client.js";
export type { ClientCredentials, Trust } from "../base/net/connection.js";
export type { HttpError, HttpErrorOptions } from "../base/net/error-body.js";
export type { Clock } from "../base/runtime/clock.js";
export type { DataFolder } from "../base/runtime/data-folder.js";
export type { DeliveredTrust } from "../ca/client/provisioning/delivered-trust.js";
export type { HighMark } from "../base/runtime/high-mark.js";
export type { KdfCost, Sealer } from "../base/runtime/sealed-file.js";
export {
  COSE_ALG,
  type GroupAlgorithm,
  KEY_TYPE,
  type KeyType,
  REVOCATION_REASON,
  type RevocationReason,
} from "../base/statements/cose.js";
export type { ErrorKind, ErrorOptions } from "../base/statements/errors.js";
export type { VerifierTime } from "../base/statements/verifier-time.js";
export type { Quorum } from "../base/statements/quorum.js";
export type { AheadPlan } from "../device/certificates/ahead.js";
export type { SignedAdmission } from "../device/certificates/candidacy.js";
export type { IssuanceContext } from "../device/certificates/issuance.js";
export type { Asking, AskingOptions, Mesh } from "../device/mesh/mesh.js";
export type { MeshOptions } from "../device/mesh/mesh-options.js";
export type { DeviceTwins, TwinFiles, TwinFilesOptions } from "../device/certificates/device-twins.js";
export {
  ATTESTATION_REASON,
  type AttestationReason,
  type AttestationRecord,
  type AttestationVerdict,
} from "../ca/core/attestation-record.js";
export type { MeshTrust } from "../ca/core/bundle.js";
export type { Certificate, CertificateFields, CertificateTrust } from "../ca/core/certificate.js";
export type { CommitteeList, CommitteeMember } from "../ca/core/committee-list.js";
export type { DrlHead, HeadDomains, HeadTrust, SignedDrlHead } from "../ca/core/drl.js";
export type { DeviceProof, KnownList, KnownListing, KnownProof, SeenHead } from "../ca/core/head-mark.js";
export type { HeadMark, HeadMemory, ShownHead } from "../ca/core/head-memory.js";
export { ISSUER_NAMES } from "../ca/core/issuer-name.js";
export type { ManifestEntry, ManifestProof } from "../ca/core/manifest.js";
export type { Enrolment } from "../ca/core/request.js";
export type { MeshAuthority } from "../ca/core/x509/x509-authority.js";
export type { DeviceCertificate, LeafFields } from "../ca/core/x509/x509-leaf.js";
export type { AnnouncingEvent } from "../base/net/mdns/announcing.js";
export type { FetchLimits } from "../device/nearby/nearby.js";
export type { CommitmentAnswer } from "../committee/core/api.js";
export type { Gathered, GatherOptions, MemberFailure, MemberPart } from "../committee/core/gather.js";
export type {
  CertificateClaims,
  FormerKeys,
  GenerationTrust,
  KnownGeneration,
  Succession,
} from "../committee/core/succession.js";
export type { SealingShards } from "../device/sealing.js";
export type { WriteSealed } from "../sealing/client/sealing.js";
export type { DataContext, OpenedData, Origin } from "../sealing/keys/sealed-data.js";
export type { UseOptions } from "../shards/client/key-user.js";
export type { DeviceShards, Rebuilt } from "../device/shards/shards-interface.js";
export type { Holder, ShardMapTerms } from "../shards/core/shard-map.js";
export type { MessageBudget, MessageKeys, Source } from "../shards/keys/deterministic-aead.js";
export type { ShardEntry } from "../shards/keys/entry.js";
export type { OneTimeSignature } from "../shards/keys/one-time-keys.js";
export type { Pieces } from "../shards/keys/pieces.js";
export type { FetchedShards } from "../shards/keys/reconstruct.js";
export type { Scheme, SCHEME, Sharing } from "../shards/keys/splitting.js";
export type { KnownRoots, RootHistory, RootHistoryFields, RootMark } from "../ca/core/roots/root-history.js";
export type { RootStep } from "../ca/core/roots/root-steps.js";
export type { EvidenceSource } from "../attestation/client/evidence-source.js";
export type { RootNews } from "../ca/client/roots/device-roots.js";
export type { Mirror, MirrorRequest } from "../device/mesh/mirrors.js";
export type { Fetching } from "../device/mesh/public-data.js";
export type { Question } from "../device/mesh/transport.js";
