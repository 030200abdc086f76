/**
 * Opens the sealed data of devices on a backend: the package export `swarmkeep/sealing`. Needs no connection.
 *
 * In the examples, `registrar` is a registrar's folder with its `passphrase`, `delegated` the content of a file from
 * `swarmkeep shards delegate`, and `sealedByDevice` that of one from `swarmkeep device seal` on `context.device`.
 * `sealedJointly` was sealed under joint shards, and `ownerKey` is the file of `swarmkeep shards owner-key`, read by
 * `createPrivateKey` of `node:crypto`. `trust` and `checks` are those of `swarmkeep/verify`.
 */
export { ShardError } from "../shards/core/errors.js";
export { type FleetKey, decodeFleetKey } from "../shards/keys/fleet-key.js";
export { type OpenOptions, openWithFleetKey } from "../sealing/keys/fleet-opening.js";
export {
  type ClaimedOrigin,
  type OriginTrust,
  type OwnerKey,
  type OwnerOpenOptions,
  type OwnerOpenedData,
  type ProvenOrigin,
  type SealingKey,
  openWithOwnerKey,
} from "../sealing/keys/owner-opening.js";
export type { OpenedData } from "../sealing/keys/sealed-data.js";
export {
  type Delegation,
  type SealingMaster,
  type SealingMasterOptions,
  openSealingMaster,
} from "../sealing/client/shard-opening.js";
export { SwarmkeepError } from "../base/statements/errors.js";

// Types and constants that the exports above refer to. test/api.medium.test.ts finds missing ones.
export type { Clock } from "../base/runtime/clock.js";
export type { ErrorKind, ErrorOptions } from "../base/statements/errors.js";
export type { DataContext, ExpectedOrigin, Origin } from "../sealing/keys/sealed-data.js";
export type { ShardErrorCode } from "../shards/core/errors.js";
export type { JointOrigin, JointTrust } from "../shards/core/joint/verify-entry.js";
export type { GroupKeys, SwarmSignatures } from "../base/encoding/signatures.js";
export type { CertificateTrust } from "../ca/core/certificate.js";
export type { Bls, SignatureSet } from "../base/crypto/bls.js";
export type { CertifiedKey, DeviceKey, TlsOnlyKey } from "../base/encoding/certified-key.js";
export { KEY_TYPE, type KeyType } from "../base/statements/cose.js";
export type {
  CertificateClaims,
  FormerKeys,
  GenerationTrust,
  KnownGeneration,
  Succession,
} from "../committee/core/succession.js";
export type { Retained, RetainedVersion } from "../shards/keys/fleet-key.js";
export type { Pieces } from "../shards/keys/pieces.js";
