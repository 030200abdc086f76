/** The mesh's certificate authority as the finalised ledger has it: the newest cross-certificate of the generation in office. */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { decodeX509Certificate } from "../../../base/encoding/x509/x509.js";
import { type MeshAuthority, authorityToSign, meshAuthority, permittedHosts } from "../../core/x509/x509-authority.js";
import { isWithin } from "../../../base/encoding/x509/x509-names.js";
import { type MeshFacts, readMeshFacts } from "../../../base/encoding/x509/x509-root.js";
import { type MemberHosts } from "../../../base/encoding/x509/x509-root-use.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Projection } from "../../../base/ledger/projection.js";
import { endpointHosts } from "../../../base/net/endpoint.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

export interface KnownAuthority {
  /** DER. */
  readonly crossCertificate: Uint8Array;
  readonly facts: MeshFacts;
  readonly authority: MeshAuthority;
  /** TBSCertificate of the mesh certificate. */
  readonly toSign: Uint8Array;
  /** Hosts that members' certificates may contain in addition to their names in the mesh. */
  readonly hosts: MemberHosts;
}

/** The last decoded one: it changes only when the root certifies again, which is rare. */
let last: { readonly hex: string; readonly known: KnownAuthority } | undefined;

/** Returns undefined before the root has certified the group keys. The contract verified the root's signature. */
export function knownAuthority(projection: Projection, generation: number): KnownAuthority | undefined {
  const hex = projection.certificates.get(BigInt(generation));
  if (hex === undefined) return undefined;
  if (last?.hex !== hex) {
    const crossCertificate = fromHex0x(hex);
    const facts = readMeshFacts(decodeX509Certificate(crossCertificate, "crossCertificate"), "crossCertificate");
    const known = {
      crossCertificate,
      facts,
      authority: meshAuthority(facts),
      toSign: authorityToSign(crossCertificate),
      hosts: permittedHosts(crossCertificate),
    };
    last = { hex, known };
  }
  return last.known;
}

/** @throws SwarmkeepError `no-bundle` */
export function neededAuthority(projection: Projection, generation: number): KnownAuthority {
  const known = knownAuthority(projection, generation);
  if (known !== undefined) return known;
  throw new SwarmkeepError("the root CA has not certified the group keys yet", {
    kind: "network",
    code: "no-bundle",
    advice: "Run `swarmkeep mesh certify` once the first committee is in office.",
  });
}

/** Returns the hosts of an endpoint that the authority permits. */
export function namedHosts(endpoint: string, permitted: MemberHosts): MemberHosts {
  const { dns, ip } = endpointHosts([endpoint]);
  return {
    dns: dns.filter((name) => permitted.dns.some((domain) => isWithin(name, domain))),
    ip: ip.filter((address) => permitted.ip.some((allowed) => equalBytes(allowed, address))),
  };
}
