/** Constants of the X.509 profile (docs/protocol/certificates.md, section 2.2). */

/**
 * Object identifiers of Swarmkeep's extensions: UUIDs in Microsoft's arc for them, seven numbers each, which need no
 * registration. The arc 2.25 (ITU-T X.667), which takes a UUID as one number, does not work with GnuTLS: it limits
 * numbers to 64 bits.
 */
export const X509_OID = {
  /** In the cross-certificate and the mesh's own certificate: the BLS group key and the location of the mesh. */
  groupKeys: "1.2.840.113556.1.8000.2554.64817.37933.4410.58733.834.3333292.542243",
  /** In the cross-certificate: the domains and ranges that the root permits for registrars. */
  ownNames: "1.2.840.113556.1.8000.2554.56923.24719.45817.18901.33122.7918058.14368022",
  /** In the cross-certificate: the DNS names that every validator's certificate has. */
  sharedNames: "1.2.840.113556.1.8000.2554.21307.44912.3311.19745.40871.5382916.9471203",
  /**
   * In the cross-certificate: tells members to build CRLs in the second format (`ca/core/x509/list-format.ts`).
   */
  secondListFormat: "1.2.840.113556.1.8000.2554.30871.9254.51406.17993.41620.7265113.11840637",
  /** In a device's certificate: generation, index, class and scope. */
  device: "1.2.840.113556.1.8000.2554.50735.38475.40223.17717.46433.13378754.12565955",
  /** In a validator's certificate: generation, account and scope. */
  member: "1.2.840.113556.1.8000.2554.39744.51765.31155.17142.35099.6505306.916981",
  /** In a server certificate: the key generation, the index of the device whose quota it uses, and the ACME account. */
  server: "1.2.840.113556.1.8000.2554.49248.43186.50658.18827.34216.8063849.16234504",
  /** In a twin of a certificate or revocation list: the signature and the key identifier of its Ed25519 original. */
  twin: "1.2.840.113556.1.8000.2554.26192.47078.7847.20034.45566.14926813.4366921",
  /** In a twin that ends with its issuer: the later notAfter of its original. */
  originalEnd: "1.2.840.113556.1.8000.2554.62658.43390.53174.19617.48090.1081588.2214906",
  /** In a certificate request: the device's position in the manifest, and the requested scope. */
  enrolment: "1.2.840.113556.1.8000.2554.40408.44586.16413.18470.47216.14022407.14959157",
  /** In a certificate request with a new key: the old key's signature over it. */
  renewal: "1.2.840.113556.1.8000.2554.45449.5302.20324.18989.48204.7843443.1561640",
} as const;

/**
 * Domain of device names: `internal` is reserved for private use (ICANN, July 2024), so these names never exist on the
 * public Internet.
 */
export const NAME_SUFFIX = "swarm.internal";

/** Maximum number of additional names in a certificate. */
export const MAXIMUM_REQUESTED_NAMES = 8;

/** Maximum number of a device's DNS names outside `NAME_SUFFIX`: one for each host name pattern in its fleet. */
export const MAXIMUM_OWN_NAMES = 2;

/** Maximum length in bytes of a server's certificate, which has up to 100 names, and of the request for it. */
export const MAXIMUM_SERVER_LENGTH = 10_240;

/**
 * Maximum number of serials that a CRL may have to list for one revoked device. Fleets whose lifetime, quota and period
 * lead to more get no X.509 certificates, which limits the size of the CRL
 * (docs/protocol/certificates.md, section 4.1).
 */
export const MAXIMUM_SERIALS_PER_DEVICE = 256;

/** Maximum lifetime of a validator's own certificate, and maximum number of them in a certificate period. */
export const MEMBER_CERTIFICATE = { maximumLifetime: 86_400, quota: 64 } as const;
