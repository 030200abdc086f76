/** The mesh's certificate authority as the finalised ledger has it: the newest cross-certificate of the generation in office. */
import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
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
import { ifValid } from "../../client/roots/ledger-roots.js";

export interface KnownAuthority {
  /** The root's certificate for the group keys, DER. */
  readonly crossCertificate: Uint8Array;
  readonly facts: MeshFacts;
  readonly authority: MeshAuthority;
  /** TBSCertificate of the mesh certificate. */
  readonly toSign: Uint8Array;
  /** Hosts that members' certificates may contain in addition to their names in the mesh. */
  readonly hosts: MemberHosts;
  /** Name spaces that the root permits for registrars. */
  readonly names: readonly string[];
}

/** Caches the last decoded cross-certificate, which changes only when the root certifies the keys again. */
let last: { readonly hex: string; readonly generation: number; readonly known: KnownAuthority } | undefined;

/** Returns undefined before the root has certified the group keys. The contract verified the root's signature. */
export function knownAuthority(projection: Projection, generation: number): KnownAuthority | undefined {
  const hex = projection.certificates.get(BigInt(generation));
  if (hex === undefined) return undefined;
  if (last?.hex !== hex || last.generation !== generation) {
    // Use the newest certificate that matches the ledger. A thief of the root key can publish arbitrary bytes, which
    // must not stop the members who have to replace that key.
    const fits = (one: string): boolean => isOfLedger(decoded(one)?.facts, projection, generation);
    const known = decoded(projection.certifications.get(BigInt(generation))?.findLast(fits) ?? hex);
    if (known === undefined) return undefined;
    last = { hex, generation, known };
  }
  return last.known;
}

function isOfLedger(facts: MeshFacts | undefined, projection: Projection, generation: number): boolean {
  return (
    facts?.generation === generation &&
    toHex0x(facts.meshId) === projection.genesis?.meshId &&
    toHex0x(facts.keys.ed25519) === projection.generation(BigInt(generation))?.edKey
  );
}

function decoded(hex: string): KnownAuthority | undefined {
  return ifValid(() => {
    const crossCertificate = fromHex0x(hex);
    const cross = decodeX509Certificate(crossCertificate, "crossCertificate");
    const facts = readMeshFacts(cross, "crossCertificate");
    return {
      crossCertificate,
      facts,
      authority: meshAuthority(facts),
      toSign: authorityToSign(crossCertificate),
      hosts: permittedHosts(crossCertificate),
      names: readOwnNames(cross),
    };
  });
}

/** Returns the mesh's CA for a key generation. @throws SwarmkeepError `no-bundle` */
export function neededAuthority(projection: Projection, generation: number): KnownAuthority {
  const known = knownAuthority(projection, generation);
  if (known !== undefined) return known;
  throw new SwarmkeepError("the root CA has not certified the group keys yet", {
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
