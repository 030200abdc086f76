/**
 * Keys in custody for programs: the package export `swarmkeep/keys`.
 *
 * In the examples, `client` is the folder of a client with its `passphrase`, `custodians` has three custodians as `pin@host:port`, `keys` is
 * a result of `openCustodyKeys`, `payer` is a signer of ethers with funds, and `message` has bytes.
 */
export {
  CustodyKeys,
  type RotationSettings,
  initialiseCustodyClient,
  openCustodyKeys,
} from "../custody/client/library.js";
export {
  type AccountOwner,
  type AccountSignerOptions,
  BATCH_MODE,
  CustodyAccountSigner,
  type EntryPointVersion,
  type UserOperation,
  deployCustodyAccount,
} from "../custody/ethereum/account-signer.js";
export { type DigestKey, DigestSigner } from "../ledger/digest-signer.js";
export { SwarmkeepError } from "../base/statements/errors.js";

// Types and constants that the exports above refer to. test/api.medium.test.ts finds missing ones.
export type { CurveName } from "../base/crypto/ecdsa/types.js";
export type { GroupKeys, VerificationKey } from "../base/crypto/outcome.js";
export type { DeviceSignatures, SignatureScheme } from "../base/encoding/signatures.js";
export type { RemoteAccount } from "../ledger/account.js";
export type { Client, ClientAnswer, ClientOptions, ClientRequest } from "../base/net/client.js";
export type {
  ClientCredentials,
  Connection,
  openConnection,
  RawAnswer,
  Trust as ConnectionTrust,
} from "../base/net/connection.js";
export type { Endpoint } from "../base/net/endpoint.js";
export type { IdleConnections, IdleLimits } from "../base/net/idle-connections.js";
export type { TlsIdentity } from "../base/net/tls-identity.js";
export type { Clock } from "../base/runtime/clock.js";
export type { CompanionAddresses, MeshFile } from "../base/runtime/mesh-file.js";
export type { ErrorKind, ErrorOptions } from "../base/statements/errors.js";
export type { OpenAccess } from "../custody/client/access.js";
export type { AuditFinding, KeyAudit } from "../custody/client/audit.js";
export type { PendingChange } from "../custody/client/changes.js";
export type { AccountGrant, ClientSettings } from "../custody/client/client-settings.js";
export type { CustodianClient } from "../custody/client/custodian-client.js";
export type { CustodianReport, KeyAccess } from "../custody/client/custody-keys.js";
export type { DirectoryClient, DirectoryOptions, EarlierVersions } from "../custody/client/directory-client.js";
export type { DirectoryEntry, DirectoryReader, DirectoryState, Listing } from "../custody/client/directory-reader.js";
export type { Successor } from "../custody/client/following.js";
export type { SecretKey } from "../custody/client/import/secret-key.js";
export type { DirectoryMesh, KeyFolder, KeyLedger, PendingKey, StoredKey } from "../custody/client/key-folder.js";
export type { ListedRecords } from "../custody/client/listed-records.js";
export type { KeySettings, OfferedCustodian } from "../custody/client/new-key.js";
export type { DataBinding } from "../custody/client/sealed-data.js";
export type { Network, ReputationStore } from "../custody/client/reputation-store.js";
export type { RequestedChange } from "../custody/core/approval.js";
export type { AttestationRequirement, AttestationState } from "../custody/core/attested.js";
export type { AnchoredPositions, AuditAnchor } from "../custody/core/audit-anchor.js";
export type { Finding, LogProblem, ShownLog } from "../custody/core/audit-check.js";
export type { AuditedEvent, MergeProblem } from "../custody/core/audit-merge.js";
export type { AuditEntry, AuditHead, AuditPosition } from "../custody/core/audit.js";
export type { BeaconAnswer } from "../custody/core/beacon.js";
export type { AgreedKey, Coordination } from "../custody/core/ceremony.js";
export type { Candidate, ChoiceInputs } from "../custody/core/choice.js";
export type { DirectoryChange, ListedEntry, ShortRecord, SignedListing } from "../custody/core/directory.js";
export type { EcdsaInput } from "../custody/core/ecdsa-requests.js";
export type { EcdsaSignature } from "../custody/core/ecdsa-signing.js";
export type { Holding, LabelMessage } from "../custody/core/holdings.js";
export type { PermittedHours } from "../custody/core/hours.js";
export type { KeyEntry, KeyProof } from "../custody/core/key-tree.js";
export type { Mandate, Target } from "../custody/core/mandate.js";
export { STEP, type Step } from "../custody/core/message.js";
export type { ApprovalSubject, OperationRequest } from "../custody/core/operation-approval.js";
export type { Custodian, KeyKind, KeyPlan } from "../custody/core/plan.js";
export { type KeyPolicy, type Operation, OPERATION } from "../custody/core/policy.js";
export type { KeyRecord, RecordKeys } from "../custody/core/record.js";
export type { CustodyStatus } from "../custody/core/requests.js";
export type { Standing } from "../custody/core/selection.js";
export type { PartProof, PartSubject, Report, SignedPart } from "../custody/core/signed-part.js";
export type { HeldSubkey } from "../custody/core/subkeys.js";
export type { CompleteRecord } from "../custody/core/succession.js";
export type { Observation, Outcome, Trust, TrustInputs } from "../custody/core/trust.js";
export type { WeighedCustodian, WeightInputs } from "../custody/core/weights.js";
export type { CopyHolders, DirectoryCopies } from "../custody/client/directory-copies.js";
export type { DirectoryCopy } from "../custody/core/directory-copy.js";
export type { AddressBook } from "../custody/client/address-book.js";
export type { Addresses } from "../custody/client/locator.js";
