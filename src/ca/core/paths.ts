/** Paths of the CA's routes (docs/protocol.md, section 9). */
export const CA_PATH = {
  bundle: "/v1/bundle",
  drlHead: "/v1/drl/head",
  drlProof: "/v1/drl/proof",
  issue: "/v1/issue",
  revoke: "/v1/revoke",
  revocations: "/v1/revocations",
  /** Between members (`lost-revocations.ts`). */
  lostRevocations: "/v1/revocations/lost",
  candidacy: "/v1/candidacy",
  preSharedKeys: "/v1/psk",
  enrolmentCodes: "/v1/codes",
  hostNames: "/v1/host-names",
  serials: "/v1/serials",
  names: "/v1/names",
  log: "/v1/log",
  logEntries: "/v1/log/entries",
  /** src/ca/record/pages.ts: for registrars, and for members after a handover. */
  issued: "/v1/issued",
  records: "/v1/records",
  /** Between members (`issued-serials.ts`, src/committee/core/member-messages.ts). */
  abilities: "/v1/abilities",
  counters: "/v1/counters",
  signed: "/v1/signed",
  /** `revoked-certificates.ts`. */
  revokedCertificates: "/v1/revoked-certificates",
  /** `replication.ts`. */
  replicationSummary: "/v1/replication",
  replicationListing: "/v1/replication/listing",
  replicationRecords: "/v1/replication/records",
  frostResult: "/v1/frost/result",
  /** `acme/acme.ts`. */
  acmeChallenge: "/v1/acme/challenge",
  acmeOpening: "/v1/acme/opening",
  acmeRecord: "/v1/acme/record",
  acmeRecords: "/v1/acme/records",
  acmePlace: "/v1/acme/place",
  /** For TLS software: files in DER. */
  authority: "/x509/mesh.crt",
  crl: "/crl/mesh.crl",
  deltaCrl: "/crl/mesh-delta.crl",
} as const;
