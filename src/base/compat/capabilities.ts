/**
 * The capabilities that some released version of Swarmkeep lacks, grouped by how a peer shows them. The released
 * programs fix these forms on the wire. Other code names a capability, and `peer.ts` does the rest.
 */

interface Row {
  /** The first version that has the capability. It is for people: no decision compares version numbers. */
  readonly since: `${number}.${number}.${number}`;
  /** The description in messages. */
  readonly what: string;
}

/** The routes at which a validator reports capabilities: a list of names, and the revision of its appraisal rules. */
export const CAPABILITY_PATH = { list: "/v1/abilities", revision: "/v1/attestation/revision" } as const;

export interface ReportedRow extends Row {
  /** The lowest revision that implies the capability. Without it, the validator lists the capability's name. */
  readonly revision?: number;
}

/** Capabilities that are checked in advance, because a failed attempt would do harm, such as using up a serial. */
export const REPORTED = {
  "second-list-format": { since: "0.4.0", what: "revocation lists with long periods" },
  "common-names": { since: "0.4.0", what: "common names that a registrar has chosen" },
  "key-types": { since: "0.3.0", what: "requests with RSA, P-384 or another hash than SHA-256" },
  "any-key": { since: "0.4.0", what: "codes for a key that is made at first boot" },
  "issuer-end": { since: "0.5.0", what: "certificates that end with their issuer" },
  "listed-names": { since: "0.5.0", what: "host names and IP addresses from an inventory" },
  "not-after": { since: "0.3.0", what: "orders with notAfter" },
  "own-names": { since: "0.3.0", what: "names outside swarm.internal, more than 8 names, or serial numbers" },
  "factory-keys": { since: "0.4.0", what: "an enrolment with a factory certificate" },
  "new-key": { since: "0.3.0", what: "a renewal by EST with a new key" },
  "single-revocation": { since: "0.3.0", what: "the revocation of one certificate" },
  "tightened-fleets": { since: "0.6.0", what: "tightened fleets" },
  "small-devices": { since: "0.7.0", what: "certificates for small devices" },
  "signed-uses": { since: "0.7.0", what: "signed uses of first-boot codes" },
  "outage-budget": { since: "0.6.0", what: "an outage budget" },
  "joint-shards": { since: "0.6.0", what: "joint shards" },
  "fleet-settings": { since: "0.7.0", what: "certificate profiles" },
  "second-appraisal-rules": { since: "0.3.0", what: "revision 2 of the appraisal rules", revision: 2 },
} as const satisfies Record<string, ReportedRow>;

export interface TriedRow extends Row {
  /** The error codes with which a peer without the capability refuses the request. */
  readonly refusals: readonly string[];
}

/** The error code of every version for a route that it does not have. */
export const NO_ROUTE = "not-found";

/** Capabilities that are simply used, which costs no extra request. A peer's refusal shows that it lacks one. */
export const TRIED = {
  "vote-batches": { since: "0.2.0", what: "several votes in one request", refusals: [NO_ROUTE] },
  // A daemon of any version lacks these routes unless it is set up as a custodian.
  custody: { since: "0.2.0", what: "the routes of a custodian", refusals: [NO_ROUTE] },
  "acme-records": { since: "0.3.0", what: "stored ACME accounts and certificates", refusals: [NO_ROUTE] },
  "certificate-record": { since: "0.3.0", what: "the record of certificates", refusals: [NO_ROUTE] },
  // Members of any version refuse such an update if the group key was replaced since the listed one.
  "directory-gaps": {
    since: "0.3.0",
    what: "directory updates that skip versions of a key",
    refusals: ["malformed", "custody-change", "directory-record"],
  },
  "ecdsa-keys": { since: "0.3.0", what: "custody keys for ECDSA", refusals: ["malformed"] },
  "policy-trials": { since: "0.3.0", what: "trials of appraisal policies", refusals: [NO_ROUTE] },
  "root-documents": { since: "0.3.0", what: "the issuer chain and the root's CRL", refusals: [NO_ROUTE] },
  snapshots: { since: "0.3.0", what: "snapshots of the ledger's state", refusals: [NO_ROUTE] },
  // A client of custodians reports each missing route as `not-custodian`.
  "held-keys": { since: "0.4.0", what: "the list of a customer's keys", refusals: ["not-custodian"] },
  // Version 0.3.0 has the route, but cannot decode a batch that contains a renewal.
  "frost-batches": { since: "0.4.0", what: "batches of FROST requests", refusals: [NO_ROUTE, "malformed"] },
  "key-counts": { since: "0.4.0", what: "counts of channel keys", refusals: [NO_ROUTE] },
  "relayed-renewal": { since: "0.4.0", what: "a renewal through one member", refusals: [NO_ROUTE] },
  replication: { since: "0.4.0", what: "the common routes for replicated records", refusals: [NO_ROUTE] },
  // Version 0.3.0 limits the body of an unknown route to 16 KiB.
  "step-batches": { since: "0.4.0", what: "batches of ECDSA steps", refusals: [NO_ROUTE, "body-too-large"] },
  "first-boot-attestation": { since: "0.5.0", what: "an attestation with a first-boot code", refusals: ["malformed"] },
  "record-signatures": { since: "0.5.0", what: "the return of a signed attestation record", refusals: [NO_ROUTE] },
  "crl-reports": { since: "0.5.0", what: "reports of the issued serials for a CRL", refusals: [NO_ROUTE] },
  "record-gaps": { since: "0.5.0", what: "the gaps in a record of certificates", refusals: ["malformed"] },
  "tightening-routes": { since: "0.6.0", what: "the routes for tightened fleets", refusals: [NO_ROUTE] },
  "committee-list": { since: "0.5.0", what: "the committee list without a bundle", refusals: [NO_ROUTE] },
  "custodian-addresses": { since: "0.5.0", what: "addresses of custodians that have moved", refusals: [NO_ROUTE] },
  "device-grants": { since: "0.5.0", what: "a device's grant for a custody client", refusals: ["malformed"] },
  "repair-confirmation": { since: "0.6.0", what: "the confirmation of a repair order", refusals: [NO_ROUTE] },
  "term-keys": { since: "0.6.0", what: "the route for a member's term key", refusals: [NO_ROUTE] },
  "joint-shard-routes": { since: "0.6.0", what: "the routes for joint shards", refusals: [NO_ROUTE] },
  "record-digests": { since: "0.7.0", what: "digests of a record of certificates", refusals: ["malformed", NO_ROUTE] },
  "settings-routes": { since: "0.7.0", what: "the routes for fleets' settings", refusals: [NO_ROUTE] },
  "record-changes": { since: "0.7.0", what: "the list of newly stored codes and uses", refusals: [NO_ROUTE] },
  "stored-pages": { since: "0.7.0", what: "the route that returns a registrar's pages", refusals: [NO_ROUTE] },
} as const satisfies Record<string, TriedRow>;

interface AnnouncedRow extends Row {
  /** The query parameter, exactly as it is sent: mirrors cache by URL. Only its name counts. */
  readonly parameter: string;
}

/**
 * Capabilities of a client, which a server cannot ask for. The client announces them in its request, since it would
 * reject an answer that it does not know. An older server ignores the announcement.
 */
export const ANNOUNCED = {
  "chosen-name": { since: "0.4.0", what: "a retry after the refusal `common-name-differs`", parameter: "common-name" },
  "own-address": { since: "0.5.0", what: "an IP address among the offered names", parameter: "address=1" },
  condition: { since: "0.4.0", what: "a status with the validator's condition", parameter: "condition=1" },
  "ledger-nodes": { since: "0.5.0", what: "a status with the votes on the ledger", parameter: "nodes=1" },
  "issuer-overlap": { since: "0.5.0", what: "issuer chains with a replaced P-256 root", parameter: "overlap=1" },
  "short-twins": { since: "0.5.0", what: "twins that end before their originals", parameter: "short=1" },
  "brief-waits": { since: "0.6.0", what: "waits that end without large changes of a list", parameter: "brief" },
  "root-history": { since: "0.4.0", what: "documents under a renewed or replaced root", parameter: "roots=1" },
  "postponed-x509": { since: "0.7.0", what: "a later request for a refused X.509 form", parameter: "postpone" },
  profiles: { since: "0.7.0", what: "a retry after the refusal `profile-differs`", parameter: "profile" },
} as const satisfies Record<string, AnnouncedRow>;

export type ReportedCapability = keyof typeof REPORTED;
export type TriedCapability = keyof typeof TRIED;
export type AnnouncedCapability = keyof typeof ANNOUNCED;

export const CAPABILITIES: Readonly<Record<ReportedCapability | TriedCapability | AnnouncedCapability, Row>> = {
  ...REPORTED,
  ...TRIED,
  ...ANNOUNCED,
};
