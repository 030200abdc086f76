/**
 * A name space is a DNS domain with all its subdomains, or an IP address range (docs/protocol/certificates.md, section
 * 2.4). Each has exactly one canonical text, such as `example.com` or `10.20.0.0/16`, so name spaces can be compared as
 * strings.
 */
import { concatBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../crypto/bytes.js";
import { SwarmkeepError } from "../../statements/errors.js";
import { NAME_SUFFIX } from "../../statements/x509.js";
import { addressBytes, addressText } from "../ip-address.js";
import { isDnsName, isWithin } from "./x509-names.js";

/**
 * A domain must be short enough to fit into one scope of a grant. Its subdomains are subject only to the DNS limits.
 */
const DOMAIN = { characters: 55, labels: 7 } as const;
/**
 * The IPv4-mapped range, which is not allowed: Go and other verifiers treat its addresses as IPv4 addresses, and those
 * may belong to another registrar.
 */
const MAPPED_IPV4 = "::ffff:0:0/96";
const WILDCARD = "*.";

export interface AddressRange {
  /** 4 or 16 bytes. */
  readonly base: Uint8Array;
  /** Length of the prefix. */
  readonly bits: number;
}

/** Returns the range of a text such as `10.20.0.0/16`, or of one address; undefined for any other text. */
export function rangeOf(text: string): AddressRange | undefined {
  const [, address = "", digits] = /^([^/]+)(?:\/(0|[1-9][0-9]{0,2}))?$/.exec(text) ?? [];
  const base = addressBytes(address);
  if (base === undefined) return undefined;
  const bits = digits === undefined ? 8 * base.length : Number(digits);
  return bits <= 8 * base.length ? { base, bits } : undefined;
}

export const rangeText = ({ base, bits }: AddressRange): string => `${addressText(base)}/${bits}`;

function maskOf({ base, bits }: AddressRange): Uint8Array {
  return base.map((_, i) => 0xff00 >> Math.min(8, Math.max(0, bits - 8 * i)));
}

/** Returns a range as in name constraints: base and mask (RFC 5280, section 4.2.1.10). */
export const baseAndMask = (range: AddressRange): Uint8Array => concatBytes(range.base, maskOf(range));

/** Returns the first address of a range. */
function firstOf(range: AddressRange): Uint8Array {
  return maskOf(range).map((byte, i) => byte & (range.base[i] as number));
}

/** Whether a name is a DNS name whose last label is not a number, which programs would read as an address. */
export function isHostName(name: string): boolean {
  return isDnsName(name) && !/(?:^|\.)(?:[0-9]+|0x[0-9a-f]*)$/.test(name);
}

export const isWildcard = (name: string): boolean => name.startsWith(WILDCARD);

/** Returns the domain of a wildcard, and any other name unchanged. */
export const withoutWildcard = (name: string): string => (isWildcard(name) ? name.slice(WILDCARD.length) : name);

/** Whether `space` fully contains `inner`, which is a name space, a DNS name, a wildcard or an IP address. */
export function covers(space: string, inner: string): boolean {
  const [outer, range] = [rangeOf(space), rangeOf(inner)];
  if (outer === undefined || range === undefined) return outer === range && isWithin(inner, space);
  return outer.bits <= range.bits && equalBytes(firstOf(outer), firstOf({ base: range.base, bits: outer.bits }));
}

/** Whether two name spaces share a name. Domains and ranges overlap only if one contains the other. */
export const overlap = (one: string, other: string): boolean => covers(one, other) || covers(other, one);

function problemOf(space: string): string | undefined {
  const range = rangeOf(space);
  if (range !== undefined) {
    const first = rangeText({ ...range, base: firstOf(range) });
    if (first !== space) return `its range begins at ${first}`;
    return overlap(space, MAPPED_IPV4) ? `it overlaps ${MAPPED_IPV4}, the IPv4 addresses in IPv6` : undefined;
  }
  if (isWildcard(space)) return `a domain includes all names below it, so write ${withoutWildcard(space).slice(0, 80)}`;
  if (!isHostName(space)) return "it is neither a DNS name in ASCII nor an address with the length of its prefix";
  if (overlap(space, NAME_SUFFIX)) return `it overlaps ${NAME_SUFFIX}, whose names follow from scopes`;
  const isShort = space.length <= DOMAIN.characters && space.split(".").length <= DOMAIN.labels;
  return isShort ? undefined : `a domain has at most ${DOMAIN.characters} characters and ${DOMAIN.labels} labels`;
}

/** Whether a text is the canonical form of a name space. */
export const isNameSpace = (text: string): boolean => problemOf(text) === undefined;

/** Returns the canonical form of a domain, an address or a range. @throws SwarmkeepError `bad-domain` */
export function checkedNameSpace(text: string): string {
  const range = rangeOf(text);
  // Convert only ASCII letters: `toLowerCase` would turn the Kelvin sign (U+212A) into "k".
  const domain = text.replace(/[A-Z]/g, (letter) => letter.toLowerCase()).replace(/\.$/, "");
  const space = range === undefined ? domain : rangeText(range);
  const problem = problemOf(space);
  if (problem === undefined) return space;
  throw new SwarmkeepError(`${JSON.stringify(text.slice(0, 80))} is not a domain or range to certify: ${problem}`, {
    kind: "usage",
    code: "bad-domain",
    advice: "Write a domain such as example.com or xn--bcher-kva.example, or a range such as 10.20.0.0/16.",
  });
}
