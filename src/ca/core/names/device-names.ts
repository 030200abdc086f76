/**
 * Own names of devices (docs/protocol/est.md, section 6). A device proves no control of a name, so it has exactly
 * those that its registrar has listed for it, or that follow from its patterns, index and registered serial number.
 */
import { Refusal } from "../../../base/encoding/refusal.js";
import { isHostName } from "../../../base/encoding/x509/name-spaces.js";
import { isWithin } from "../../../base/encoding/x509/x509-names.js";
import { NAME_SUFFIX } from "../../../base/statements/x509.js";
import type { ProfileInputs } from "../profiles/device-profile.js";
import { type RightsBesideHosts, grantedUntil, nameRefused } from "./name-grants.js";

const PLACEHOLDER = /\{(index|serial)\}/;

/** Whether a text is a DNS name with `{index}` or `{serial}` once, in its first label. */
export function isDevicePattern(text: string): boolean {
  const [first = "", ...domain] = text.split(".");
  const name = [first.replace(PLACEHOLDER, "0"), ...domain].join(".");
  return PLACEHOLDER.test(first) && domain.length > 0 && isHostName(name) && !isWithin(name, NAME_SUFFIX);
}

/** Returns a serial number as part of a label: in lower case, with a hyphen for each run of other characters. */
export function labelOfSerial(serial: string): string {
  return (serial.toLowerCase().match(/[a-z0-9]+/g) ?? []).join("-");
}

/** Returns a device's name; undefined if the pattern needs a serial number that it lacks, or that is too long. */
export function patternName(pattern: string, index: number, serial: string | undefined): string | undefined {
  const value = pattern.includes("{index}") ? String(index) : labelOfSerial(serial ?? "");
  const name = pattern.replace(PLACEHOLDER, value);
  return value !== "" && isHostName(name) ? name : undefined;
}

/** Returns the text that stands for the placeholder if a name fits a pattern. */
export function patternValue(pattern: string, name: string): string | undefined {
  const [start = "", , end = ""] = pattern.split(PLACEHOLDER);
  const fits = name.length > start.length + end.length && name.startsWith(start) && name.endsWith(end);
  return fits ? name.slice(start.length, -end.length) : undefined;
}

/** A registrar's statements about one device, and the rights of that registrar. */
export interface DeviceNaming {
  readonly patterns: readonly string[];
  readonly serialNumber: string | undefined;
  /** The common name that the registrar has chosen, whether or not it has a grant for it. */
  readonly commonName?: string | undefined;
  /** The DNS name and the IP address from the inventory, whether or not the registrar has a grant for them. */
  readonly listed?: readonly string[] | undefined;
  /** Undefined if the device's fleet has the profile `peer`. */
  readonly profile?: ProfileInputs | undefined;
  /** Returns the registrar's name grants. Called only if the device has a name to check. */
  readonly rights: () => RightsBesideHosts;
}

export interface OwnNames {
  /** The names and the address that the device may use, sorted, each with its grant's expiry in seconds since 1970. */
  readonly granted: ReadonlyMap<string, number>;
  /** Names that the registrar has given the device, but for which it has no valid grant. */
  readonly refused: ReadonlyMap<string, Refusal>;
}

/**
 * Returns when a registrar's right to a device's DNS name or address expires, in seconds since 1970.
 * @throws Refusal `name-not-allowed`
 */
export function ownNameUntil(name: string, rights: RightsBesideHosts): number {
  if (rights.hosts.includes(name)) throw nameRefused(name, "it is the host of a validator", OTHER_PATTERN);
  return grantedUntil(name, rights);
}

export function ownNamesOf(index: number, naming: DeviceNaming | undefined): OwnNames {
  const own = { granted: new Map<string, number>(), refused: new Map<string, Refusal>() };
  if (naming === undefined) return own;
  const { patterns, serialNumber, listed = [] } = naming;
  const names = [...patterns.flatMap((pattern) => patternName(pattern, index, serialNumber) ?? []), ...listed];
  if (names.length === 0) return own;
  const rights = naming.rights();
  for (const name of names.sort()) {
    try {
      own.granted.set(name, ownNameUntil(name, rights));
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      own.refused.set(name, error);
    }
  }
  return own;
}

/** Returns the own names that are granted until a certificate expires, sorted. */
export function namesUntil({ granted }: OwnNames, expires: number): string[] {
  return [...granted].flatMap(([name, until]) => (until >= expires ? [name] : []));
}

const OTHER_PATTERN = "The fleet's registrar sets the patterns and columns with `swarmkeep fleet host-names`.";

/**
 * Checks that a device may use the own names that its agent requests, until the requested expiry.
 * @throws Refusal `name-not-allowed`
 */
export function expectOwnNames(names: readonly string[], expires: number, { granted, refused }: OwnNames): void {
  for (const name of names) {
    const until = granted.get(name);
    if (until === undefined) {
      const own = [...granted.keys()].join(", ") || "none";
      const rule = `outside ${NAME_SUFFIX} a device has only the names of its fleet's patterns and inventory (${own})`;
      throw refused.get(name) ?? nameRefused(name, rule, OTHER_PATTERN);
    }
    if (expires <= until) continue;
    throw nameRefused(
      name,
      "the registrar's grant for this name ends before the certificate would",
      "The validators' operators can grant it again with `swarmkeep mesh grant --domain`.",
    );
  }
}

/**
 * Whether a serial number looks like a scope or a common name to software that searches the subject as one text. A
 * registrar could so leave its grant.
 */
export const imitatesAttribute = (serial: string): boolean => /(OU|CN) *=[^=]/i.test(serial);

/** Checks a device's registered serial number, and those in its request's subject. @throws Refusal `name-not-allowed` */
export function expectSerialNumber(asked: readonly string[], index: number, registered: string): void {
  const advice = "The fleet's registrar can correct it with `swarmkeep fleet serials`.";
  if (imitatesAttribute(registered)) {
    throw nameRefused(`serialNumber=${registered}`, "a serial number may not contain OU= or CN=", advice);
  }
  const other = asked.find((one) => one !== registered);
  if (other === undefined) return;
  throw nameRefused(
    `serialNumber=${other}`,
    `device ${index} is registered with the serial number ${registered}`,
    advice,
  );
}

/** The registrar's statements about a device's names, which a member forwards to the signers with a request. */
export interface ForwardedNames {
  /** The registrar's signed rule on host names (docs/protocol/est.md, section 5), if the request needs it. */
  readonly hostNames?: Uint8Array | undefined;
  /** The registrar's signed page with the device's serial number (docs/protocol/est.md, section 6), if it has one. */
  readonly serials?: Uint8Array | undefined;
  /** The device's common name as the contacted member knows it. Each signer compares it with its own page. */
  readonly commonName?: string | undefined;
  /** The device's DNS name and IP address from the inventory, if it has either. Signers compare them likewise. */
  readonly listed?: readonly string[] | undefined;
  /** The SHA-256 of the fleet's profile and the device's cells, unless the profile is `peer`. Signers compare it likewise. */
  readonly profileDigest?: Uint8Array | undefined;
}
