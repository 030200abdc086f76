/**
 * Who may call each route of a validator or a holder. No port serves a route that has no row here, and
 * docs/reference/routes.md is generated from these rows. Paths are spelled out, since src/committee must not import the
 * components that define them.
 */

/**
 * `main` is the port of members, devices and clients, and `main-plain` the same port without TLS. `est` stands for the
 * ports of EST and ACME of both issuers.
 */
export type Port = "main" | "main-plain" | "est" | "plain" | "monitoring";

/** The clients that reach a handler, by their credentials in the TLS handshake. `expectAccess` defines each. */
export type Access = "anyone" | "key" | "device" | "validator" | "voter" | "member";

/**
 * The party that must have authorised a request. The handler verifies this, since it depends on the request's content.
 */
export type Authority =
  | "device"
  | "registrar"
  | "revoker"
  | "operator"
  | "root"
  | "swarm"
  | "session"
  | "own seat"
  | "seat"
  | "ACME account"
  | "party of a key";

export type RouteRow = { readonly authority?: Authority } & (
  | { readonly access: Access; readonly ports?: undefined }
  // Only the main port identifies its clients, and only with TLS.
  | { readonly access: "anyone"; readonly ports: readonly Port[] }
);

const ANYONE: RouteRow = { access: "anyone" };
const VALIDATOR: RouteRow = { access: "validator" };
const MEMBER: RouteRow = { access: "member" };
const OWN_SEAT: RouteRow = { access: "member", authority: "own seat" };
const CUSTODY: RouteRow = { access: "key", authority: "party of a key" };
const EST: RouteRow = { access: "anyone", authority: "device", ports: ["est"] };
const ACME: RouteRow = { access: "anyone", authority: "ACME account", ports: ["est"] };
const by = (authority: Authority): RouteRow => ({ access: "anyone", authority });
const openOn = (...ports: Port[]): RouteRow => ({ access: "anyone", ports });

export const ROUTE_TABLE: Readonly<Record<string, RouteRow>> = {
  // The committee.
  "GET /v1/status": ANYONE,
  "POST /v1/statement": by("operator"),
  "POST /v1/vote": { access: "voter" },
  "POST /v1/votes": { access: "voter" },
  "POST /v1/frost/commit": OWN_SEAT,
  "POST /v1/frost/batch": OWN_SEAT,
  "POST /v1/frost/sign": by("session"),
  "POST /v1/frost/result": MEMBER,
  "POST /v1/repair/commit": OWN_SEAT,
  "POST /v1/repair/confirm": MEMBER,
  "POST /v1/repair/part": OWN_SEAT,
  "POST /v1/repair/sum": OWN_SEAT,
  "GET /v1/presence": ANYONE,
  "POST /v1/presence": { ...VALIDATOR, authority: "own seat" },
  "POST /v1/probe/echo": MEMBER,
  "POST /v1/probe/work": MEMBER,
  "GET /v1/snapshot": ANYONE,
  "GET /v1/snapshot/content/:block": ANYONE,
  "GET /v1/snapshot/vote/:block": MEMBER,

  // Certificates.
  "GET /v1/bundle": openOn("main", "main-plain", "est", "plain"),
  "GET /v1/committee-list": openOn("main", "main-plain"),
  "POST /v1/time": openOn("main", "main-plain"),
  "GET /v1/names": ANYONE,
  "GET /v1/abilities": ANYONE,
  "GET /v1/log": ANYONE,
  "GET /v1/log/entries": ANYONE,
  "POST /v1/issue": by("device"),
  "POST /v1/renew": by("device"),
  "POST /v1/certificate": { access: "anyone", authority: "device", ports: ["main", "main-plain"] },
  "POST /v1/first-boot-batches": ANYONE,
  "GET /v1/first-boot-batches/:from": ANYONE,
  "POST /v1/tighten": by("registrar"),
  "POST /v1/tightened-fleets": by("swarm"),
  "GET /v1/tightened-fleets/:fleet": ANYONE,
  "POST /v1/sign-settings": by("registrar"),
  "POST /v1/fleet-settings": by("swarm"),
  "GET /v1/fleet-settings/:fleet": ANYONE,
  "POST /v1/renew/partial": OWN_SEAT,
  "POST /v1/candidacy": by("device"),
  "POST /v1/psk": by("registrar"),
  "GET /v1/psk/:registrar": ANYONE,
  "POST /v1/codes": by("registrar"),
  "POST /v1/host-names": by("registrar"),
  "POST /v1/serials": by("registrar"),
  "POST /v1/common-names": by("registrar"),
  "POST /v1/profile-cells": by("registrar"),
  "POST /v1/stored-pages": by("registrar"),
  "POST /v1/dns-names": by("registrar"),
  "POST /v1/ip-addresses": by("registrar"),
  "POST /v1/batch-scopes": by("registrar"),
  "POST /v1/late-renewals": by("registrar"),
  "POST /v1/factory-keys": by("registrar"),
  "POST /v1/issued": by("registrar"),
  "GET /v1/host-names/:fleet": ANYONE,
  "POST /v1/signed": MEMBER,
  "POST /v1/records": { access: "validator", authority: "seat" },
  "GET /x509/mesh.crt": openOn("main", "main-plain", "plain"),
  "GET /x509/link.crt": openOn("main", "main-plain", "plain"),

  // Revocations.
  "GET /v1/drl/head": openOn("main", "main-plain", "plain"),
  "GET /v1/drl/proof/:index": openOn("main", "main-plain"),
  "POST /v1/revoke": by("revoker"),
  "POST /v1/revocations": by("swarm"),
  "POST /v1/revocations/lost": MEMBER,
  "POST /v1/revoked-certificates": { access: "validator", authority: "swarm" },
  "GET /v1/revoked-certificates/:digest": MEMBER,
  "POST /v1/crl-report": MEMBER,
  "GET /crl/mesh.crl": openOn("main", "main-plain", "plain"),
  "GET /crl/mesh-delta.crl": openOn("main", "plain"),

  // Replicated records.
  "GET /v1/replication": VALIDATOR,
  "POST /v1/replication/changes": VALIDATOR,
  "POST /v1/replication/listing": VALIDATOR,
  "POST /v1/replication/records": VALIDATOR,

  // EST.
  "GET /ready": openOn("est"),
  "GET /.well-known/est/cacerts": openOn("est"),
  "GET /.well-known/est/:label/cacerts": openOn("est"),
  "GET /.well-known/est/csrattrs": openOn("est"),
  "GET /.well-known/est/:label/csrattrs": openOn("est"),
  "POST /.well-known/est/simpleenroll": EST,
  "POST /.well-known/est/:label/simpleenroll": EST,
  "POST /.well-known/est/simplereenroll": EST,
  "POST /.well-known/est/:label/simplereenroll": EST,

  // ACME.
  "GET /v1/acme/place": ANYONE,
  "POST /v1/acme/opening": OWN_SEAT,
  "POST /v1/acme/challenge": MEMBER,
  "POST /v1/acme/records": MEMBER,
  "POST /v1/acme/record": VALIDATOR,
  "GET /acme/directory": openOn("est"),
  "GET /acme/nonce": openOn("est"),
  "GET /acme/renewal-info/:id": openOn("est"),
  "POST /acme/directory": ACME,
  "POST /acme/nonce": ACME,
  "POST /acme/new-account": ACME,
  "POST /acme/account": ACME,
  "POST /acme/key-change": ACME,
  "POST /acme/orders": ACME,
  "POST /acme/new-order": ACME,
  "POST /acme/order/:id": ACME,
  "POST /acme/finalize/:id": ACME,
  "POST /acme/certificate/:id": ACME,
  "POST /acme/authorization/:id": ACME,
  "POST /acme/challenge/:id/:type": ACME,
  "POST /acme/revoke-certificate": { access: "anyone", authority: "revoker", ports: ["est"] },

  // The P-256 issuer, and the documents of the roots.
  "GET /v1/issuer/chain": openOn("main", "est"),
  "GET /v1/issuer/of-device/:index": openOn("main", "est"),
  "POST /v1/issuer/chain": by("root"),
  "POST /v1/root-crl": by("root"),
  "GET /v1/root-crl": openOn("main", "main-plain"),
  "POST /v1/company-chain": by("root"),
  "GET /v1/company-chain": openOn("main", "main-plain"),
  "GET /v1/company-history": ANYONE,
  "GET /v1/issuer/acme-place": ANYONE,
  "GET /v1/issuer/records/:number": ANYONE,
  "GET /v1/issuer/term-key/:epoch": ANYONE,
  "GET /v1/fleet-issuers/:fleet": ANYONE,
  "POST /v1/fleet-issuers": by("registrar"),
  "POST /v1/issuer/records": by("swarm"),
  "POST /v1/issuer/step/:epoch": MEMBER,
  "POST /v1/issuer/batch/:epoch": MEMBER,
  "POST /v1/issuer/list-result": MEMBER,
  "POST /v1/issuer/twin": { access: "anyone", authority: "swarm", ports: ["main", "est"] },
  "GET /crl/mesh-p256.pem": openOn("main", "est", "plain"),
  "GET /crl/mesh-p256-:name": openOn("main", "est", "plain"),
  "GET /crl/mesh-root.crl": openOn("main", "main-plain", "plain"),
  "GET /crl/mesh-company.crl": openOn("main", "main-plain", "plain"),
  "GET /crl/mesh-p256-root.crl": openOn("main", "plain"),
  "GET /p256/root.cer": openOn("main", "plain"),
  "GET /p256/root.pem": openOn("main", "plain"),
  "GET /p256/issuers.pem": openOn("main", "plain"),

  // Attestation and anonymous credentials.
  "POST /v1/attestation": by("device"),
  "POST /v1/attestation/record": ANYONE,
  "POST /v1/attestation/tpm": ANYONE,
  "POST /v1/attestation/trial": by("registrar"),
  "GET /v1/attestation/revision": ANYONE,
  "GET /v1/attestation/policy/:digest": ANYONE,
  "GET /v1/attestation/leaves/:number": ANYONE,
  "GET /v1/attestation/deadlines/:root": ANYONE,
  "GET /v1/attestation/pending": VALIDATOR,
  "GET /v1/attestation/batch/:number": VALIDATOR,
  "POST /v1/attestation/batch": MEMBER,
  "POST /v1/attestation/check": MEMBER,
  "GET /v1/credential/period": ANYONE,
  "POST /v1/credential": by("device"),
  "POST /v1/credential/claims": by("swarm"),
  "GET /v1/credential/contribution": MEMBER,
  "GET /v1/credential/dealings/:hash": MEMBER,
  "POST /v1/credential/key": MEMBER,

  // Key shards.
  "GET /v1/shard-map/:fleet/:subject": ANYONE,
  "POST /v1/shard-map/sign": ANYONE,
  "POST /v1/shard-map/master/:fleet": ANYONE,
  "POST /v1/shards": { access: "device" },
  "POST /v1/shards/signed": by("device"),
  "POST /v1/shards/deliver": by("registrar"),
  "POST /v1/shards/sample": by("registrar"),
  "POST /v1/shards/request-root": by("device"),
  "POST /v1/shards/root-requests": by("registrar"),
  "GET /v1/joint-shards/terms/:fleet": ANYONE,
  "POST /v1/joint-shards/shard": by("device"),
  "POST /v1/joint-shards/entry": by("device"),

  // Custody.
  "POST /v1/custody/directory": by("party of a key"),
  "POST /v1/custody/anchor": by("party of a key"),
  "POST /v1/custody/run": CUSTODY,
  "POST /v1/custody/finish": CUSTODY,
  "POST /v1/custody/commit": CUSTODY,
  "POST /v1/custody/sign": CUSTODY,
  "POST /v1/custody/begin": CUSTODY,
  "POST /v1/custody/multiply": CUSTODY,
  "POST /v1/custody/blinded": CUSTODY,
  "POST /v1/custody/evaluate": CUSTODY,
  "POST /v1/custody/message": CUSTODY,
  "POST /v1/custody/partial": CUSTODY,
  "POST /v1/custody/ecdsa": CUSTODY,
  "POST /v1/custody/status": CUSTODY,
  "POST /v1/custody/beacon": { access: "key" },
  "POST /v1/custody/address": { access: "key" },
  "POST /v1/custody/delete": CUSTODY,
  "POST /v1/custody/change": CUSTODY,
  "POST /v1/custody/report": CUSTODY,
  "POST /v1/custody/record": CUSTODY,
  "POST /v1/custody/approve": CUSTODY,
  "POST /v1/custody/audit": CUSTODY,
  "POST /v1/custody/subkeys": CUSTODY,
  "POST /v1/custody/held": CUSTODY,
  "POST /v1/custody/label": CUSTODY,
  "POST /v1/custody/copy": CUSTODY,
  "POST /v1/custody/granted": CUSTODY,
  "POST /v1/custody/coordinate": CUSTODY,
  "POST /v1/custody/ordered": CUSTODY,

  // Monitoring, on loopback.
  "GET /health": openOn("monitoring"),
  "GET /metrics": openOn("monitoring"),
  "GET /attestations/:batch": openOn("monitoring"),
};

interface RouteName {
  /** GET if not given. */
  readonly method?: string;
  readonly path: string;
}

export const portsOf = ({ ports = ["main"] }: RouteRow): readonly Port[] => ports;

/**
 * Returns a route's access rule.
 * @throws RangeError if the table does not list the route for this port
 */
export function rowOf(port: Port, { method = "GET", path }: RouteName): RouteRow {
  const row = ROUTE_TABLE[`${method} ${path}`];
  if (row !== undefined && portsOf(row).includes(port)) return row;
  throw new RangeError(`${method} ${path} has no row for the ${port} port: add one to ROUTE_TABLE in route-table.ts`);
}

/** Returns the routes for a port that identifies no clients. @throws as `rowOf` */
export function listedOn<R extends RouteName>(port: Exclude<Port, "main">, routes: readonly R[]): readonly R[] {
  for (const route of routes) rowOf(port, route);
  return routes;
}
