/**
 * Determines the names in a device's certificate from those in its request (docs/protocol/est.md, section 5).
 * Firmware often adds its own host name to every request. Such a name cannot be certified as it is, since two devices
 * may request the same one. If the fleet permits the name, it becomes a subdomain of the device's unique default name.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { RequestedNames } from "../x509/csr-names.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import {
  deviceName,
  deviceUri,
  isDnsName,
  isOwnName,
  isWithin,
  standardNames,
} from "../../../base/encoding/x509/x509-names.js";
import { NAME_SUFFIX } from "../../../base/statements/x509.js";

/** A fleet's rule for requested names that a device is not entitled to. */
export interface HostNames {
  /**
   * Patterns of DNS names in lower case, where `*` matches any characters of one label: matching names are certified as
   * subdomains of the device's default name.
   */
  readonly allowed: readonly string[];
  /**
   * Whether requested names that are not allowed are left out of the certificate. If false, the request is rejected.
   */
  readonly dropsOthers: boolean;
  /** Own names of each device, with `{index}` or `{serial}` (docs/protocol/est.md, section 6); undefined for none. */
  readonly patterns?: readonly string[];
}

/** Maximum number of patterns of one fleet. */
export const MAXIMUM_PATTERNS = 8;
/** Default without a rule of the fleet's registrar. */
export const REFUSED: HostNames = { allowed: [], dropsOthers: false };

/**
 * Returns whether `text` can be a pattern: a DNS name with at most one `*` in a label, so that matching is fast.
 * Patterns cannot contain names of the mesh's own domain.
 */
export function isNamePattern(text: string): boolean {
  const isSimple = text.split(".").every((label) => label.split("*").length <= 2);
  return isSimple && isDnsName(text.replaceAll("*", "x")) && !isWithin(text, NAME_SUFFIX);
}

function matches(name: string, pattern: string): boolean {
  const [labels, wanted] = [name.split("."), pattern.split(".")];
  return labels.length === wanted.length && labels.every((label, i) => matchesLabel(label, wanted[i] as string));
}

function matchesLabel(label: string, wanted: string): boolean {
  const [start = "", end] = wanted.split("*");
  if (end === undefined) return label === start;
  return label.length >= start.length + end.length && label.startsWith(start) && label.endsWith(end);
}

/** The properties of a device that determine its names. */
export interface NamedDevice {
  /** The mesh's DNS label (`meshLabel`). */
  readonly label: string;
  readonly index: number;
  readonly scope: string;
  /** The device's current additional names, which are kept if the request contains no names. */
  readonly names: readonly string[];
}

/**
 * Returns the names in addition to the standard ones, ascending. A request may repeat all names of the current
 * certificate, as RFC 7030 (section 4.2.2) requires for renewals. @throws Refusal `name-not-allowed`
 */
export function certifiedNames(
  asked: RequestedNames,
  device: NamedDevice,
  hostNames: () => HostNames,
): readonly string[] {
  const { label, index, scope } = device;
  const own = deviceName(label, index);
  const isOwn = (name: string): boolean => isOwnName(label, index, scope, name);
  const wanted = new Set(asked.dns.filter(isOwn));
  const others = [
    ...asked.dns.filter((name) => !isOwn(name)),
    ...asked.uri.filter((uri) => uri !== deviceUri(label, index, scope)),
    ...asked.ip.map((address) => `address ${address.length === 4 ? address.join(".") : bytesToHex(address)}`),
    ...Array<string>(asked.others).fill("(of another kind)"),
  ];
  if (others.length > 0) {
    const rule = hostNames();
    for (const name of others) {
      if (isAllowed(name, rule)) wanted.add(`${name}.${own}`);
      else if (!rule.dropsOthers) throw notAllowed(name, own);
    }
  }
  if (wanted.size === 0) return device.names;
  const standard = standardNames(label, index, scope);
  return [...wanted].filter((name) => !standard.includes(name)).sort();
}

function isAllowed(name: string, { allowed }: HostNames): boolean {
  return isDnsName(name) && !isWithin(name, NAME_SUFFIX) && allowed.some((pattern) => matches(name, pattern));
}

function notAllowed(name: string, own: string): Refusal {
  return new Refusal(
    "name-not-allowed",
    `the request contains the name ${name.slice(0, 80)}, which this device cannot have: it is neither below ${own} nor given by a rule of the fleet`,
    {
      field: "csr.names",
      advice: `Use names below ${own}, or none; the fleet's registrar can give, permit or omit others with \`swarmkeep fleet host-names\`.`,
    },
  );
}
