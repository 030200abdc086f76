/** The content of a cross-certificate that the root chooses, and that the ledger therefore cannot confirm. */
import { addressBytes } from "../../base/encoding/ip-address.js";
import type { X509Certificate } from "../../base/encoding/x509/x509.js";
import { meshDomain, meshLabel } from "../../base/encoding/x509/x509-names.js";
import { readOwnNames, readSharedNames } from "../../base/encoding/x509/x509-own-names.js";
import { readMeshFacts } from "../../base/encoding/x509/x509-root.js";
import type { MemberHosts } from "../../base/encoding/x509/x509-root-use.js";
import { visibleText } from "../../base/statements/text.js";
import { hostTexts } from "../../ca/core/names/validator-hosts.js";
import { permittedHosts } from "../../ca/core/x509/x509-authority.js";

export interface CertifiedNames {
  /** Hosts of members. */
  readonly hosts: MemberHosts;
  /** DNS names for all members. */
  readonly shared: readonly string[];
  /** Name spaces for registrars. */
  readonly names: readonly string[];
  readonly crlUrl: string | undefined;
}

/** @throws Refusal `malformed` */
export function namesOf(cross: X509Certificate): CertifiedNames {
  const [{ meshId, crlUrl }, hosts] = [readMeshFacts(cross, "crossCertificate"), permittedHosts(cross.encoded)];
  const dns = hosts.dns.filter((host) => host !== meshDomain(meshLabel(meshId)));
  return { hosts: { ...hosts, dns }, shared: readSharedNames(cross), names: readOwnNames(cross), crlUrl };
}

/** Returns the hosts with other shared names in place of the present ones. */
export function withSharedNames({ dns, ip, shared: before = [] }: MemberHosts, shared: readonly string[]): MemberHosts {
  return { dns: [...new Set([...dns.filter((name) => !before.includes(name)), ...shared])], ip, shared };
}

/** Returns a text for a person. Each value is quoted, so that different names never give the same text. */
export function describeNames({ hosts, shared, names, crlUrl }: CertifiedNames): string {
  const list = (all: readonly string[]): string => all.map((one) => JSON.stringify(one)).join(", ") || "none";
  const dns = hosts.dns.map((name) => (addressBytes(name) === undefined ? name : `DNS name ${name}`));
  const parts = [
    `hosts: ${list(hostTexts({ ...hosts, dns }))}`,
    `shared names: ${list(shared)}`,
    `domains: ${list(names)}`,
    `CRL address: ${list(crlUrl === undefined ? [] : [crlUrl])}`,
  ];
  return visibleText(`[${parts.join("; ")}]`);
}
