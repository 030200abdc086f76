/**
 * Constants of the COSE and CWT profile (docs/protocol/statements.md, section 2.2; docs/protocol/certificates.md,
 * section 2).
 */

/** COSE algorithms (RFC 9053). BLS has no registered number, so it uses one from the private range (below -65536). */
export const COSE_ALG = {
  eddsa: -8,
  es256: -7,
  /** BLS12-381, keys in G1, signatures in G2, proof-of-possession suite. */
  bls: -65601,
} as const;
export type GroupAlgorithm = typeof COSE_ALG.bls | typeof COSE_ALG.eddsa;
export type DeviceAlgorithm = typeof COSE_ALG.es256 | typeof COSE_ALG.eddsa;

/**
 * Header parameters (RFC 9052, section 3.1; `claims` is RFC 9597, `typ` RFC 9596), and two private ones of messages.
 */
export const COSE_HEADER = { alg: 1, kid: 4, claims: 15, typ: 16, certificate: -65537, drlProof: -65538 } as const;

/** `typ` of each signed object, from the experimental range of CoAP content formats (RFC 7252, section 12.3). */
export const COSE_TYP = {
  certificate: 65000,
  drlHead: 65001,
  committeeList: 65002,
  issuanceRequest: 65003,
  presentation: 65004,
  revocationRequest: 65005,
  healthStatement: 65006,
  probeStep: 65007,
  candidacy: 65008,
  instanceLease: 65009,
  shardMap: 65010,
  softwareEvidence: 65011,
  attestationRequest: 65012,
  attestationRecord: 65013,
  tpmActivation: 65014,
  jointEntry: 65015,
  credentialPeriod: 65026,
  claimCommitments: 65027,
  issuerRecord: 65040,
  revokedCertificate: 65050,
  message: 65070,
} as const;

/**
 * CWT claims (RFC 8392, RFC 8747, RFC 8693 `scope`, RFC 9711 `eat_nonce`) and two private ones: [generation, device index,
 * class] of a certificate, and the verdict of an attestation.
 */
export const CLAIM = {
  aud: 3,
  exp: 4,
  nbf: 5,
  iat: 6,
  cti: 7,
  cnf: 8,
  scope: 9,
  nonce: 10,
  member: -65537,
  attestation: -65538,
} as const;

/** Key types of a manifest leaf. */
export const KEY_TYPE = { ed25519: 1, p256: 2 } as const;
export type KeyType = (typeof KEY_TYPE)[keyof typeof KEY_TYPE];

/** Classes of devices in manifest and certificate; a fleet may define others. */
export const DEVICE_CLASS = { sensor: 0, actuator: 1, gateway: 2 } as const;

/** Methods by which a device may authenticate its enrolment: bits of a fleet's policy. */
export const JOIN_METHOD = { identityKey: 1, preSharedKey: 2, csr: 4, attestation: 8 } as const;

/** Reasons of a revocation: CRLReason of RFC 5280, section 5.3.1. */
export const REVOCATION_REASON = {
  unspecified: 0,
  keyCompromise: 1,
  affiliationChanged: 3,
  superseded: 4,
  cessationOfOperation: 5,
  certificateHold: 6,
  privilegeWithdrawn: 9,
  attestationFailed: 10,
} as const;
export type RevocationReason = (typeof REVOCATION_REASON)[keyof typeof REVOCATION_REASON];

/**
 * Seconds for which signatures of a replaced generation of keys remain valid: the default lifetime of a
 * certificate.
 */
export const TRANSITION_SECONDS = 86_400;

/** Maximum difference between two correct clocks, in seconds. */
export const CLOCK_SKEW_SECONDS = 60;
