/**
 * The contracts of a mesh, for programs that call them: the package export `swarmkeep/contracts`.
 *
 * In the examples, `address` is that of a mesh's first TrustAnchor, and `provider` a provider of ethers.
 * `signature` is a device's one-time signature over `digest`; `signedMessage` is signed with `certificate`, of a P-256 key.
 */
export {
  type AcceptingName,
  type AnyContractName,
  CONTRACT_NAMES,
  CREATED_NAMES,
  type ContractName,
  INTERFACES,
  type MeshAddresses,
  type MeshContracts,
  type NamedAddresses,
  addressesAt,
  allAddresses,
  contractsAt,
} from "../ledger/contracts.js";
export { type SignerOptions, type VerifierMesh, verifyDeviceSignature } from "../shards/client/one-time-verifier.js";
export {
  type Move,
  type MoveEvidence,
  type NamedSuccessor,
  type Place,
  type PlaceReader,
  Places,
  addressesOf,
  followSuccessors,
  placesOf,
} from "../ledger/places.js";
export {
  type CertificateArgument,
  type MessageArgument,
  certificateArgument,
  contractAudience,
  messageArgument,
} from "../ca/client/contract-arguments.js";
export { blsPublicKey } from "../ledger/points.js";
export { SwarmkeepError } from "../base/statements/errors.js";

// Types and constants that the exports above refer to. test/api.medium.test.ts finds missing ones.
export type { FleetRegistry } from "../../typechain-types/FleetRegistry.js";
export type { Generations } from "../../typechain-types/Generations.js";
export type { GroupKeys } from "../../typechain-types/GroupKeys.js";
export type { KeyCeremony } from "../../typechain-types/KeyCeremony.js";
export type { Measurement } from "../../typechain-types/Measurement.js";
export type { Recovery } from "../../typechain-types/Recovery.js";
export type { Reputation } from "../../typechain-types/Reputation.js";
export type { RevocationList } from "../../typechain-types/RevocationList.js";
export type { RewardPool } from "../../typechain-types/RewardPool.js";
export type { Rotation } from "../../typechain-types/Rotation.js";
export type { ShardMap } from "../../typechain-types/ShardMap.js";
export type { TrustAnchor } from "../../typechain-types/TrustAnchor.js";
export type { ValidatorRegistry } from "../../typechain-types/ValidatorRegistry.js";
export { KEY_TYPE, type KeyType } from "../base/statements/cose.js";
export type { ErrorKind, ErrorOptions } from "../base/statements/errors.js";
export type { JointOrigin } from "../shards/core/joint/verify-entry.js";
export type { ExpectedSigner, JointKey, OneTimeSigner } from "../shards/keys/one-time-signer.js";
export type { OneTimeSignature } from "../shards/keys/one-time-keys.js";
export type { CompanionAddresses, MeshFile } from "../base/runtime/mesh-file.js";
