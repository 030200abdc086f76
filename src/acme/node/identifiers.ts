/** Identifiers of orders (RFC 8555, section 7.1.3; RFC 8738), and their texts as the names of a certificate. */
import { addressBytes, addressText } from "../../base/encoding/ip-address.js";
import * as v from "../../base/encoding/schema.js";
import { isHostName, isWildcard, withoutWildcard } from "../../base/encoding/x509/name-spaces.js";
import { HttpError } from "../../base/net/error-body.js";
import { ACME_CHALLENGE, type AcmeChallengeType } from "../core/acme.js";
import { nameRefused } from "../../ca/core/names/name-grants.js";
import { expectDnsName, isAddress } from "../../ca/core/names/server-names.js";
import type { CertificateRequest } from "../../ca/core/x509/pkcs10.js";
import { readRequestedNames } from "../../ca/core/x509/csr-names.js";
import { readSubjectValues } from "../../ca/core/x509/subject.js";
import { badRequest } from "./jws.js";

export interface Identifier {
  readonly type: "dns" | "ip";
  readonly value: string;
}

const canonical = (names: readonly string[]): string[] => [...new Set(names)].sort();
/** Lower-cases ASCII only, since `toLowerCase` would turn the Kelvin sign (U+212A) into k. */
const lowerCase = (name: string): string => name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

/**
 * Returns the names of an order, ascending.
 * @throws HttpError `bad-jws`, `unsupported-identifier`; Refusal `name-not-allowed`
 */
export function namesOf(identifiers: unknown): string[] {
  if (!Array.isArray(identifiers) || identifiers.length === 0) throw badRequest("an order has a list of identifiers");
  return canonical(identifiers.map(nameOf));
}

function nameOf(identifier: unknown): string {
  const { type, value } = v.fieldsOf(identifier);
  if (typeof type !== "string" || typeof value !== "string") throw badRequest("an identifier has a type and a value");
  if (type === "dns") {
    expectDnsName(lowerCase(value));
    return lowerCase(value);
  }
  if (type !== "ip") {
    throw new HttpError(`identifiers of type ${JSON.stringify(type.slice(0, 40))} are not certified`, {
      status: 400,
      kind: "usage",
      code: "unsupported-identifier",
      advice: "Order names of type dns, and addresses of type ip.",
    });
  }
  const address = addressBytes(value);
  if (address !== undefined) return addressText(address);
  throw nameRefused(value, "an identifier of type ip is one address", "Correct the address in the client.");
}

/**
 * Returns the names of a certificate request, ascending: those of subjectAltName, and common names (RFC 8555, section
 * 7.4). A common name that is not a host's name is ignored, and so is a single label beside other names: it may name a
 * service.
 * @throws Refusal `malformed`; HttpError `bad-csr`
 */
export function namesInRequest(request: CertificateRequest): string[] {
  const { dns, ip, uri, others } = readRequestedNames(request);
  if (uri.length + others > 0 || dns.some(isAddress)) {
    throw new HttpError("the certificate request has a URI, an e-mail address, or an IP address as a DNS name", {
      status: 400,
      kind: "usage",
      code: "bad-csr",
      advice: "Request the identifiers of the order, each with its type, and no other names.",
    });
  }
  const common = readSubjectValues(request, "commonName").flatMap((name) => {
    const address = addressBytes(name);
    if (address !== undefined) return addressText(address);
    const isMeant = name.includes(".") || dns.length + ip.length === 0;
    return isMeant && isHostName(withoutWildcard(lowerCase(name))) ? lowerCase(name) : [];
  });
  return canonical([...dns, ...ip.map(addressText), ...common]);
}

export const identifierOf = (name: string): Identifier => ({ type: isAddress(name) ? "ip" : "dns", value: name });

/** Returns the fields of a name's authorization, which has the domain of a wildcard (RFC 8555, section 7.1.4). */
export function authorizedIdentifier(name: string): { readonly identifier: Identifier; readonly wildcard?: true } {
  return { identifier: identifierOf(withoutWildcard(name)), ...(isWildcard(name) && { wildcard: true }) };
}

/**
 * Returns the challenge types for a name. A wildcard needs dns-01, since one server does not control a whole domain. IP
 * addresses have no DNS records.
 */
export function challengeTypesOf(name: string): AcmeChallengeType[] {
  if (isWildcard(name)) return ["dns-01"];
  return (Object.keys(ACME_CHALLENGE) as AcmeChallengeType[]).filter((type) => type !== "dns-01" || !isAddress(name));
}
