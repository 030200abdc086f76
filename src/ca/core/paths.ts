/** Paths of the CA's routes (docs/protocol/http.md, section 1). */

export const CA_PATH = {
  bundle: "/v1/bundle",
  /** The committee list alone, which does not depend on the root. */
  committeeList: "/v1/committee-list",
  drlHead: "/v1/drl/head",
  drlProof: "/v1/drl/proof",
  issue: "/v1/issue",
  /**
   * Renewal through one member (`relayed-renewal.ts`). The device calls `renew`, and that member calls `renewalPartial`
   * at the other signers.
   */
  renew: "/v1/renew",
  renewalPartial: "/v1/renew/partial",
  /** A small device's join or renewal through one member, which answers with finished certificates (`small-device.ts`). */
  certificate: "/v1/certificate",
  time: "/v1/time",
  revoke: "/v1/revoke",
  revocations: "/v1/revocations",
  /** Between members (`lost-revocations.ts`). */
  lostRevocations: "/v1/revocations/lost",
  candidacy: "/v1/candidacy",
  preSharedKeys: "/v1/psk",
  enrolmentCodes: "/v1/codes",
  hostNames: "/v1/host-names",
  serials: "/v1/serials",
  factoryKeys: "/v1/factory-keys",
  commonNames: "/v1/common-names",
  dnsNames: "/v1/dns-names",
  ipAddresses: "/v1/ip-addresses",
  profileCells: "/v1/profile-cells",
  batchScopes: "/v1/batch-scopes",
  lateRenewals: "/v1/late-renewals",
  /** A registrar reads back the pages that it has sent to the routes above (src/ca/record/stored-pages.ts). */
  storedPages: "/v1/stored-pages",
  names: "/v1/names",
  log: "/v1/log",
  logEntries: "/v1/log/entries",
  /** The record of certificates (src/ca/record/pages.ts). Registrars read `issued`; members copy from `records`. */
  issued: "/v1/issued",
  records: "/v1/records",
  /** Asked only by validators and registrars of 0.7.0. */
  abilities: "/v1/abilities",
  /** Members ask each other whether they have signed a given certificate. */
  signed: "/v1/signed",
  /** A member's part of a fleet's tightening, and the signed records (`tightening.ts`). */
  tighten: "/v1/tighten",
  tightenedFleets: "/v1/tightened-fleets",
  /** A member's part of the signature over a fleet's settings, and the signed records (`fleet-settings.ts`). */
  signSettings: "/v1/sign-settings",
  fleetSettings: "/v1/fleet-settings",
  firstBootBatches: "/v1/first-boot-batches",
  /** Revocations of single certificates (`revoked-certificates.ts`). */
  revokedCertificates: "/v1/revoked-certificates",
  /** Members' reports of the serials for a CRL (`crl-reports.ts`). */
  crlReport: "/v1/crl-report",
  /** Replication of records between validators (`replication.ts`). */
  replicationSummary: "/v1/replication",
  replicationChanges: "/v1/replication/changes",
  replicationListing: "/v1/replication/listing",
  replicationRecords: "/v1/replication/records",
  frostResult: "/v1/frost/result",
  /** ACME requests between members (src/acme/core). */
  acmeChallenge: "/v1/acme/challenge",
  acmeOpening: "/v1/acme/opening",
  acmeRecord: "/v1/acme/record",
  acmeRecords: "/v1/acme/records",
  acmePlace: "/v1/acme/place",
  /** For TLS software: files in DER. */
  authority: "/x509/mesh.crt",
  link: "/x509/link.crt",
  crl: "/crl/mesh.crl",
  deltaCrl: "/crl/mesh-delta.crl",
} as const;

/** Asks for the bundle with the root history. */
export const WHOLE_BUNDLE = `${CA_PATH.bundle}?roots=1`;

/**
 * Returns the path of an agent's certificate request. Its query states that the agent can correct a common name, and
 * takes an IP address among the offered names. With an X.509 form, it also states that the agent can ask for that form
 * later, and can correct a profile.
 * @param ahead the parameter with the agent's commitments (`ahead.ts`)
 */
export function issuePath(ahead: string, hasX509: boolean): string {
  return `${CA_PATH.issue}?${ahead}&common-name&address=1${hasX509 ? "&postpone&profile" : ""}`;
}

export const FLEET_ISSUER_PATH = {
  /** POST: submits a signed choice. GET with `/<fleet>`: returns that fleet's choice, if any. */
  choices: "/v1/fleet-issuers",
} as const;
