/**
 * Keys in shards, one-time keys, and sealing without randomness: the package export `swarmkeep/shards`. Needs Node, but
 * no network and no chain library.
 *
 * In the examples, `source` gives HMACs under a master, `context` names a device and a version of its map, `root` is the
 * device's root, `map` its fleet's map, and `kept` has the objects of its holders by CID. `joint` has a signature of joint
 * shards, and the values of a verifier from `swarmkeep/verify`.
 */
export { cidOf, hashOfCid } from "../shards/keys/cid.js";
export {
  type DeviceShardKeys,
  ENTRY_INDEX,
  KEY_LENGTH,
  type KeySource,
  type ShardContext,
  deviceRoot,
  deviceShardKeys,
  keyStream,
  masterName,
  nextChain,
  sealingKey,
  sealingKeys,
  shardId,
} from "../shards/keys/derivation.js";
export {
  CHUNK_LENGTH,
  HEADER_LENGTH,
  MAXIMUM_MESSAGES,
  type MessageBudget,
  type MessageContext,
  type MessageKeys,
  type Source,
  budgetSpent,
  inMemory,
  isSealedUnder,
  memoryBudget,
  messageKeys,
  open,
  openStream,
  seal,
  sealStream,
  syntheticIv,
} from "../shards/keys/deterministic-aead.js";
export {
  EntryTree,
  type PlacedEntry,
  type ShardEntry,
  checkEntry,
  decodeEntry,
  decodePlacedEntry,
  encodeEntry,
  encodePlacedEntry,
  entryLeaf,
  mapRoot,
} from "../shards/keys/entry.js";
export { ShardError, type ShardErrorCode } from "../shards/core/errors.js";
export { type GenerateOptions, type GeneratedDevice, generateDevice } from "../shards/keys/generate.js";
export {
  DEFAULT_ONE_TIME_KEYS,
  MAXIMUM_SIGNATURE_BYTES,
  type OneTimeKey,
  type OneTimeSignature,
  decodeOneTimeSignature,
  encodeOneTimeSignature,
  messageDigest,
  oneTimeKey,
  oneTimeRoot,
  signOnce,
  verifyOnce,
} from "../shards/keys/one-time-keys.js";
export { MAXIMUM_ONE_TIME_KEYS } from "../shards/core/joint/settings.js";
export { type JointClaims, type JointEntry, decodeJointEntry } from "../shards/core/joint/entry.js";
export { type JointSigner, type JointVerification, verifyJointSignature } from "../shards/keys/joint-signature.js";
export { holdersOf } from "../shards/keys/placement.js";
export { checkMapTime } from "../shards/core/map-time.js";
export {
  type FetchShard,
  type FetchedShards,
  fetchShards,
  refusalOfAll,
  withSeed,
} from "../shards/keys/reconstruct.js";
export { openShard, sealShard, sealShards } from "../shards/keys/shard.js";
export {
  MAXIMUM_SHARDS,
  SCHEME,
  type Scheme,
  type Sharing,
  checkSharing,
  joinPieces,
  pieceLength,
  splitStream,
  streamLength,
} from "../shards/keys/splitting.js";
export { SwarmkeepError } from "../base/statements/errors.js";

// Types and constants that the exports above refer to. test/api.medium.test.ts finds missing ones.
export type { Bls, SignatureSet } from "../base/crypto/bls.js";
export type { Hash } from "../base/crypto/merkle.js";
export type { PackedTree } from "../base/crypto/packed-tree.js";
export { KEY_TYPE, type KeyType } from "../base/statements/cose.js";
export type { ErrorKind, ErrorOptions } from "../base/statements/errors.js";
export type { VerifierTime } from "../base/statements/verifier-time.js";
export type { Holder, ShardMapTerms } from "../shards/core/shard-map.js";
export type { JointTurn } from "../shards/core/joint/name.js";
export type { JointOrigin, JointTrust } from "../shards/core/joint/verify-entry.js";
export type { ExpectedSigner, JointKey, OneTimeSigner } from "../shards/keys/one-time-signer.js";
export type { CertifiedKey, TlsOnlyKey } from "../base/encoding/certified-key.js";
export type { DeviceKey } from "../base/encoding/cose-key.js";
export type {
  DeviceSignatures,
  GroupKeys,
  SignatureChecks,
  SignatureScheme,
  SwarmSignatures,
} from "../base/encoding/signatures.js";
export type { CertificateTrust } from "../ca/core/certificate.js";
export type { DrlHead, HeadDomains, HeadTrust, ProofVerifier } from "../ca/core/drl.js";
export type { GraceUsed } from "../ca/core/grace.js";
export type { DeviceProof, KnownList, KnownListing, KnownProof, SeenHead } from "../ca/core/head-mark.js";
export type { HeadMark, HeadMemory, ShownHead } from "../ca/core/head-memory.js";
export type { CertificateClaims, FormerKeys, GenerationTrust } from "../committee/core/succession.js";
