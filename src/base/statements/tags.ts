/**
 * All domain tags of hashes, signatures and key derivations; they are defined only here. Each tag has a single use, so
 * that bytes created for one purpose are invalid for any other.
 */

/** Hash-to-curve domain separation tags (RFC 9380; draft-irtf-cfrg-bls-signature, section 4.2.3). */
export const DST = {
  /** Committee signatures, partial signatures, identity signatures. */
  signature: "BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_",
  /** Proofs of possession of a validator's identity key. */
  possession: "BLS_POP_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_",
  /** Bases of anonymous credentials. */
  credential: "BLS_CREDENTIAL_BLS12381G2_XMD:SHA-256_SSWU_RO_SWARMKEEP_",
} as const;

/**
 * Prefixes of hashes and `info` strings of HKDF (docs/protocol/committee.md, sections 1 and 2 and 3;
 * docs/protocol/certificates.md, sections 2 and 3).
 */
export const TAG = {
  dealingProof: "swarmkeep/dealing-proof/v1",
  dealingWeight: "swarmkeep/dealing-weight/v1",
  shareOpening: "swarmkeep/share-opening/v1",
  sealedShare: "swarmkeep/sealed-share/v1",
  serial: "swarmkeep/serial/v1",
  memberSerial: "swarmkeep/member-serial/v1",
  authoritySerial: "swarmkeep/authority-serial/v1",
  linkSerial: "swarmkeep/link-serial/v1",
  rootHistory: "swarmkeep/root-history/v1",
  issuerChain: "swarmkeep/issuer-chain/v1",
  companyChain: "swarmkeep/company-chain/v1",
  issuerOverlap: "swarmkeep/issuer-overlap/v1",
  relayedRenewal: "swarmkeep/relayed-renewal/v1",
  smallDevice: "swarmkeep/small-device/v1",
  serialSpent: "swarmkeep/serial-spent/v1",
  crlReport: "swarmkeep/crl-report/v1",
  certifiedKey: "swarmkeep/certified-key/v1",
  requestProof: "swarmkeep/request-proof/v1",
  renewedKey: "swarmkeep/renewed-key/v1",
  preSharedKey: "swarmkeep/psk/v1",
  gatewayPreSharedKey: "swarmkeep/gateway-psk/v1",
  acmeCredential: "swarmkeep/acme-credential/v1",
  acmeCapsule: "swarmkeep/acme-capsule/v1",
  acmeSecret: "swarmkeep/acme-secret/v1",
  acmeBindingKey: "swarmkeep/acme-binding-key/v1",
  acmeAccount: "swarmkeep/acme-account/v1",
  signedTime: "swarmkeep/signed-time/v1",
  firstBoot: "swarmkeep/first-boot/v1",
  manifestKey: "swarmkeep/manifest-key/v1",
  draw: "swarmkeep/draw/v1",
  probeWork: "swarmkeep/probe-work/v1",
  /**
   * Shards (docs/protocol/shards.md): values derived from the generator's master, the device's root, and the rebuilt
   * seed.
   */
  shardMaster: "swarmkeep/shard-master/v1",
  shardRatchet: "swarmkeep/shard-ratchet/v1",
  shardDevice: "swarmkeep/shard-device/v1",
  shardStream: "swarmkeep/shard-stream/v1",
  shardSeal: "swarmkeep/shard-seal/v1",
  shardId: "swarmkeep/shard-id/v1",
  shardSeed: "swarmkeep/shard-seed/v1",
  shardRoot: "swarmkeep/shard-root/v1",
  shardPlacement: "swarmkeep/shard-placement/v1",
  shardTopic: "swarmkeep/shards/v1",
  sealedRoot: "swarmkeep/sealed-root/v1",
  rootRequest: "swarmkeep/root-request/v1",
  rootSignature: "swarmkeep/root-signature/v1",
  masterApproval: "swarmkeep/master-approval/v1",
  rootName: "swarmkeep/root-name/v1",
  carriedKey: "swarmkeep/carried-key/v1",
  oneTimeKey: "swarmkeep/one-time-key/v1",
  oneTimeSignature: "swarmkeep/one-time-signature/v1",
  shardRequest: "swarmkeep/shard-request/v1",
  jointSettings: "swarmkeep/joint-settings/v1",
  jointOffset: "swarmkeep/joint-offset/v1",
  jointOwner: "swarmkeep/joint-owner/v1",
  jointShard: "swarmkeep/joint-shard/v1",
  jointEnvelope: "swarmkeep/joint-envelope/v1",
  jointSignature: "swarmkeep/joint-signature/v1",
  syntheticIv: "swarmkeep/synthetic-iv/v1",
  sealedMessage: "swarmkeep/sealed-message/v1",
  openingKey: "swarmkeep/opening-key/v1",
  openingChain: "swarmkeep/opening-chain/v1",
  retainedKeys: "swarmkeep/retained-keys/v1",
  /**
   * Custody (docs/protocol/custody.md): hashes of a plan, a transcript, a dealer's dealings and a record, and
   * custodians' signatures.
   */
  custodyPlan: "swarmkeep/custody-plan/v1",
  custodyLabel: "swarmkeep/custody-label/v1",
  custodyKeyId: "swarmkeep/custody-key-id/v1",
  custodyTranscript: "swarmkeep/custody-transcript/v1",
  custodyDealings: "swarmkeep/custody-dealings/v1",
  custodyRecord: "swarmkeep/custody-record/v1",
  custodyMessage: "swarmkeep/custody-message/v1",
  custodyPolicy: "swarmkeep/custody-policy/v1",
  custodyPart: "swarmkeep/custody-part/v1",
  /** ECDSA keys in custody: the pad of a dealt share, and a custodian's signature over its term keys. */
  custodyEcdsaShare: "swarmkeep/custody-ecdsa-share/v1",
  custodyTermKey: "swarmkeep/custody-term-key/v1",
  /** Entries in a custodian's audit log, and its signature over the newest entry. */
  custodyAudit: "swarmkeep/custody-audit/v1",
  custodyAuditHead: "swarmkeep/custody-audit-head/v1",
  custodyAnchor: "swarmkeep/custody-anchor/v1",
  custodyBeacon: "swarmkeep/custody-beacon/v1",
  /** A device's permission for a custody client to act in its name. */
  custodyDeviceGrant: "swarmkeep/custody-device-grant/v1",
  /** An attested machine's statement that a custodian runs on it. */
  custodyVoucher: "swarmkeep/custody-voucher/v1",
  /** A client's request to a coordinator, and the sequence in which custodians act as coordinator. */
  custodyOrder: "swarmkeep/custody-order/v1",
  custodyTurn: "swarmkeep/custody-turn/v1",
  /** Proof of a custodian's part of an X25519 secret, and the proof's nonce. */
  sharedSecretProof: "swarmkeep/shared-secret-proof/v1",
  sharedSecretNonce: "swarmkeep/shared-secret-nonce/v1",
  /** The proof nonce for a custodian's partial PRF evaluation, and the PRF's two uses: key derivation and MACs. */
  evaluationNonce: "swarmkeep/evaluation-nonce/v1",
  custodyDerivation: "swarmkeep/custody-derivation/v1",
  custodyMac: "swarmkeep/custody-mac/v1",
  /** `info` of HPKE for data that is encrypted to an X25519 custody key. */
  custodyData: "swarmkeep/custody-data/v1",
  /** Data to which evidence of a machine is bound (docs/protocol/attestation.md). */
  attestationNonce: "swarmkeep/attestation-nonce/v1",
  /**
   * Anonymous credentials (docs/protocol/anonymous-credentials.md): the dealing of their key, their issuance, and
   * proofs.
   */
  credentialRound: "swarmkeep/credential-round/v1",
  credentialContribution: "swarmkeep/credential-contribution/v1",
  credentialClaim: "swarmkeep/credential-claim/v1",
  credentialBlinding: "swarmkeep/credential-blinding/v1",
  credentialRequest: "swarmkeep/credential-request/v1",
  credentialProof: "swarmkeep/credential-proof/v1",
  /** Disclosure of single measurements. */
  claimSalt: "swarmkeep/claim-salt/v1",
  claimCommitment: "swarmkeep/claim-commitment/v1",
  /**
   * Threshold ECDSA (docs/protocol/issuer.md, section 1): prefix of all its hashes, and the tag of its second
   * generator.
   */
  thresholdEcdsa: "swarmkeep/threshold-ecdsa/v1",
  /** Not part of the protocol: files on the local disk. */
  sealedFile: "swarmkeep/sealed-file/v1",
  backupSecret: "swarmkeep/backup-secret/v1",
  journalRecord: "swarmkeep/journal-record/v1",
} as const;

/** First byte of every Merkle hash, so that a leaf cannot be read as a node. */
export const MERKLE = { leaf: 0x00, node: 0x01 } as const;
