/** Types and constants that the exports of `swarmkeep/verify` name. test/api.test.ts finds those that are missing. */
export type { Subject } from "../../attestation/core/anonymous/claim-disclosure.js";
export type { Bls, SignatureSet } from "../../base/crypto/bls.js";
export type { Hash, NodePlace } from "../../base/crypto/merkle.js";
export type { PackedTree } from "../../base/crypto/packed-tree.js";
export type { CertifiedKey, TlsOnlyKey } from "../../base/encoding/certified-key.js";
export type { DerReader } from "../../base/encoding/der.js";
export type { AlternativeNames } from "../../base/encoding/x509/x509-extensions.js";
export type { X509Frame } from "../../base/encoding/x509/x509-frame.js";
export {
  COSE_ALG,
  type DeviceAlgorithm,
  type GroupAlgorithm,
  KEY_TYPE,
  type KeyType,
  REVOCATION_REASON,
  type RevocationReason,
} from "../../base/statements/cose.js";
export type { ErrorKind, ErrorOptions } from "../../base/statements/errors.js";
export type { RequestedFields } from "../../ca/core/request.js";
export type { ScopeRequirement } from "../../ca/core/required-scope.js";
export type { RequestSignature } from "../../ca/core/x509/csr-signature.js";
export type { LeafFields } from "../../ca/core/x509/x509-leaf.js";
export type { FormerKeys, GenerationTrust, KnownGeneration, Succession } from "../../committee/core/succession.js";
