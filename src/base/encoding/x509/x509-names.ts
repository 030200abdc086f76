/**
 * Names in X.509 certificates (docs/protocol/certificates.md, section 2.3). The names of devices and members are
 * unique, so that TLS software which only compares names cannot confuse them.
 *
 * Each mesh has a domain, each device a name in it, and each scope a domain. A scope that contains another has a domain
 * that contains the other's: a geohash is reversed with one character per label, and a group's path is reversed.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { MAXIMUM_REQUESTED_NAMES, NAME_SUFFIX } from "../../statements/x509.js";
import { Refusal } from "../refusal.js";

/**
 * First 4 bytes of the mesh id in hexadecimal digits, which identify the mesh in names.
 * @example
 * ```ts
 * meshLabel(meshId).length; // => 8
 * ```
 */
export function meshLabel(meshId: Uint8Array): string {
  return bytesToHex(meshId.subarray(0, 4));
}

/**
 * The common name of the mesh's certificate authority.
 * @example
 * ```ts
 * meshName("m1"); // => "Swarmkeep mesh m1"
 * ```
 */
export function meshName(label: string): string {
  return `Swarmkeep mesh ${label}`;
}

/**
 * @param label `meshLabel`
 * @example
 * ```ts
 * meshDomain("m1"); // => "m1.swarm.internal"
 * ```
 */
export function meshDomain(label: string): string {
  return `${label}.${NAME_SUFFIX}`;
}

/**
 * Returns a device's DNS name in the mesh's domain.
 * @example
 * ```ts
 * deviceName("m1", 260); // => "260.m1.swarm.internal"
 * ```
 */
export function deviceName(label: string, index: number): string {
  return `${index}.${meshDomain(label)}`;
}

/**
 * Converts `grp:city/lamps` to `lamps.city.grp.<mesh>`, `geo:u33` to `3.3.u.geo.<mesh>`.
 * @example
 * ```ts
 * scopeDomain("m1", "geo:u33"); // => "3.3.u.geo.m1.swarm.internal"
 * ```
 */
export function scopeDomain(label: string, scope: string): string {
  const [kind, path] = scope.split(":") as [string, string];
  const labels = kind === "geo" ? [...path] : path.split("/");
  return `${labels.toReversed().join(".")}.${kind}.${meshDomain(label)}`;
}

/**
 * The SPIFFE ID of a device: `spiffe://<mesh>/grp/city/lamps/7`.
 * @example
 * ```ts
 * deviceUri("m1", 260, "geo:u33"); // => "spiffe://m1.swarm.internal/geo/u33/260"
 * ```
 */
export function deviceUri(label: string, index: number, scope: string): string {
  return `spiffe://${meshDomain(label)}/${scope.replace(":", "/")}/${index}`;
}

/**
 * Name of a member in the mesh: its account, 40 hexadecimal digits, below `validator`.
 * @example
 * ```ts
 * isWithin(memberName("m1", account), meshDomain("m1")); // => true
 * ```
 */
export function memberName(label: string, account: Uint8Array): string {
  return `${bytesToHex(account)}.validator.${meshDomain(label)}`;
}

/**
 * Returns a validator's SPIFFE ID.
 * @example
 * ```ts
 * memberUri("m1", account).startsWith("spiffe://"); // => true
 * ```
 */
export function memberUri(label: string, account: Uint8Array): string {
  return `spiffe://${meshDomain(label)}/validator/${bytesToHex(account)}`;
}

const MAXIMUM_NAME_LENGTH = 253;
const DNS_NAME = /^(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

/**
 * Whether `text` is a DNS name in lower case, without a wildcard.
 * @example
 * ```ts
 * isDnsName("lamp-7.example"); // => true
 * ```
 */
export function isDnsName(text: string): boolean {
  return text.length <= MAXIMUM_NAME_LENGTH && DNS_NAME.test(text);
}

/**
 * Whether `name` equals `domain` or is below it.
 * @example
 * ```ts
 * isWithin("a.lamp.example", "lamp.example"); // => true
 * ```
 */
export function isWithin(name: string, domain: string): boolean {
  return name === domain || name.endsWith(`.${domain}`);
}

/**
 * DNS names of every device certificate: the device's own name, and that of its scope.
 * @example
 * ```ts
 * standardNames("m1", 260, "geo:u33"); // => [deviceName("m1", 260), scopeDomain("m1", "geo:u33")]
 * ```
 */
export function standardNames(label: string, index: number, scope: string): string[] {
  return [deviceName(label, index), scopeDomain(label, scope)];
}

/**
 * Whether a device may have a DNS name: a standard one, one below its own name, or one below its index in its scope's
 * domain. Only the names at or below its own are exclusive: the others are also the names of narrower scopes.
 * @example
 * ```ts
 * isOwnName("m1", 260, "geo:u33", deviceName("m1", 261)); // => false
 * ```
 */
export function isOwnName(label: string, index: number, scope: string, name: string): boolean {
  const domains = [deviceName(label, index), `${index}.${scopeDomain(label, scope)}`];
  return name === scopeDomain(label, scope) || (isDnsName(name) && domains.some((domain) => isWithin(name, domain)));
}

/**
 * The names of a device's certificate: the standard ones and the requested ones.
 * @param requested strictly ascending; standard names in it are ignored
 * @throws Refusal `name-not-allowed`
 * @example
 * ```ts
 * deviceNames("m1", 260, "geo:u33", [`door.${deviceName("m1", 260)}`]).length; // => 3
 * ```
 */
export function deviceNames(label: string, index: number, scope: string, requested: readonly string[]): string[] {
  const standard = standardNames(label, index, scope);
  for (const [position, name] of requested.entries()) {
    if (!isOwnName(label, index, scope, name)) {
      const [own, inScope] = standard as [string, string];
      throw notAllowed(`${JSON.stringify(name.slice(0, 80))} is neither below ${own} nor below ${index}.${inScope}`);
    }
    const before = requested[position - 1];
    if (before !== undefined && before >= name) throw notAllowed(`${name} is a duplicate or not in ascending order`);
  }
  const others = requested.filter((name) => !standard.includes(name));
  if (others.length > MAXIMUM_REQUESTED_NAMES) {
    throw notAllowed(`${others.length} requested names exceed the limit of ${MAXIMUM_REQUESTED_NAMES}`);
  }
  return [...standard, ...others];
}

function notAllowed(message: string): Refusal {
  return new Refusal("name-not-allowed", message, { field: "names" });
}
