/** The mesh's certificate authority as the finalised ledger has it: the newest cross-certificate of the generation in office. */
import type { X509Certificate } from "../../../base/encoding/x509/x509.js";
import { type MeshAuthority, authorityToSign, meshAuthority, permittedHosts } from "../../core/x509/x509-authority.js";
import { isWithin } from "../../../base/encoding/x509/x509-names.js";
import { readOwnNames } from "../../../base/encoding/x509/x509-own-names.js";
import { type RightsBesideHosts, nameGrantsOf } from "../../core/names/name-grants.js";
import { hostTexts } from "../../core/names/validator-hosts.js";
import { type MeshFacts, readMeshFacts } from "../../../base/encoding/x509/x509-root.js";
import type { MemberHosts } from "../../../base/encoding/x509/x509-root-use.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Projection } from "../../../ledger/projection.js";
import { endpointHosts } from "../../../base/net/endpoint.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { crossCertificateOf } from "../../client/roots/ledger-certificates.js";
import type { SigningStatus } from "../../../committee/node/published.js";

export interface KnownAuthority {
  /** The root's certificate for the group keys, DER. */
  readonly crossCertificate: Uint8Array;
  /** The first second after its validity. No leaf may expire later. */
  readonly expires: number;
  readonly facts: MeshFacts;
  readonly authority: MeshAuthority;
  /** TBSCertificate of the mesh certificate. */
  readonly toSign: Uint8Array;
  /** Hosts that members' certificates may contain in addition to their names in the mesh. */
  readonly hosts: MemberHosts;
  /** Name spaces that the root permits for registrars. */
  readonly names: readonly string[];
}

const authorities = new WeakMap<X509Certificate, KnownAuthority>();

/** Returns undefined unless the root has certified the group keys with a certificate that agrees with the ledger. */
export function knownAuthority(projection: Projection, generation: number): KnownAuthority | undefined {
  const cross = crossCertificateOf(projection, generation);
  if (cross === undefined) return undefined;
  const known = authorities.get(cross) ?? authorityOf(cross);
  authorities.set(cross, known);
  return known;
}

function authorityOf(cross: X509Certificate): KnownAuthority {
  const [crossCertificate, facts] = [cross.encoded, readMeshFacts(cross, "crossCertificate")];
  return {
    crossCertificate,
    expires: cross.notAfter + 1,
    facts,
    authority: meshAuthority(facts),
    toSign: authorityToSign(crossCertificate),
    hosts: permittedHosts(crossCertificate),
    names: readOwnNames(cross),
  };
}

/** Returns the mesh's CA for a key generation. @throws SwarmkeepError `no-bundle` */
export function neededAuthority(projection: Projection, generation: number): KnownAuthority {
  const known = knownAuthority(projection, generation);
  if (known !== undefined) return known;
  throw notCertified();
}

/** Returns the latest expiry for a leaf of the group keys in office. @throws as `inOffice` and `neededAuthority` */
export function authorityEnd(signingStatus: SigningStatus): number {
  const { projection, committee } = signingStatus.inOffice();
  return neededAuthority(projection, committee.generation).expires;
}

export function notCertified(): SwarmkeepError {
  return new SwarmkeepError("the root CA has not certified the group keys yet", {
    kind: "network",
    code: "no-bundle",
    advice: "Run `swarmkeep mesh certify` once the first committee is in office.",
  });
}

/**
 * Returns the grants and root constraints that decide which DNS names a device's registrar may assign. @throws
 * SwarmkeepError `no-bundle`
 */
export function nameRightsOf(
  projection: Projection,
  generation: number,
  index: number,
  now: number,
): RightsBesideHosts {
  const fleet = projection.fleets.get(projection.batchOf(BigInt(index))?.fleetId ?? 0n);
  const { names, hosts } = neededAuthority(projection, generation);
  return {
    registrar: fleet?.registrar ?? "",
    permitted: names,
    hosts: hostTexts(hosts),
    grants: nameGrantsOf(projection.grants.values(), now),
  };
}

/**
 * Matches names in a mesh's own domain. They belong to devices, servers and members, so an endpoint must not claim one.
 */
const IN_MESH_DOMAIN = /(?:^|\.)[0-9a-f]{8}\.swarm\.internal$/;

/**
 * Returns the hosts of an endpoint that the authority permits, and the shared names. A validator chooses its endpoint, so in the registrars' name
 * spaces it gets only hosts that the root has named, and none in the domain of a mesh.
 */
export function namedHosts(endpoint: string, permitted: MemberHosts, spaces: readonly string[] = []): MemberHosts {
  const { dns, ip } = endpointHosts([endpoint]);
  const isOwnName = (name: string): boolean => spaces.some((space) => isWithin(name, space));
  const { shared = [] } = permitted;
  const isPermitted = (name: string): boolean =>
    !IN_MESH_DOMAIN.test(name) &&
    permitted.dns.some((host) => (isOwnName(name) || shared.includes(host) ? name === host : isWithin(name, host)));
  return {
    dns: [...new Set([...dns.filter(isPermitted), ...shared])],
    ip: ip.filter((address) => permitted.ip.some((allowed) => equalBytes(allowed, address))),
  };
}
