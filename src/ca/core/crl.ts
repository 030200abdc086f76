/**
 * Content of a certificate revocation list (docs/protocol.md, section 8.1), as a function of the ledger at a head's
 * block.
 *
 * No record of issued certificates is needed: the possible serials of a device follow from its index, the period and
 * the quota. A device is listed from its revocation until its last possible certificate has expired, with all serials
 * that may be unexpired.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import type { Hash } from "../../base/crypto/merkle.js";
import { periodSerials } from "./period-serials.js";
import type { CrlEntry } from "./x509/x509-crl.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { MAXIMUM_SERIALS_PER_DEVICE } from "../../base/statements/x509.js";

interface Lifetimes {
  readonly maximumLifetime: number;
  readonly quota: number;
}

export interface CrlTimes {
  readonly certificatePeriodSeconds: number;
  readonly headLifetimeSeconds: number;
}

/**
 * Returns the seconds from the end of a certificate period until its last certificate is on no list, without its
 * lifetime. A validator determines the period from the block time, within the clock skew; that block may be as old as a
 * head; notBefore may be ahead by the skew; and an entry remains on one more list after its certificate's expiry (RFC
 * 5280, section 3.3).
 */
function slack({ headLifetimeSeconds }: CrlTimes): number {
  return 2 * CLOCK_SKEW_SECONDS + 2 * headLifetimeSeconds;
}

/** Returns the maximum number of serials of one revoked device on a list. */
export function serialsPerDevice({ maximumLifetime, quota }: Lifetimes, times: CrlTimes): number {
  const span = maximumLifetime + slack(times) + CLOCK_SKEW_SECONDS;
  return (Math.ceil(span / times.certificatePeriodSeconds) + 1) * quota;
}

/**
 * Returns whether devices of a fleet can have X.509 certificates: a revoked one must not fill the list. Devices of
 * other fleets are never listed.
 */
export function isX509Offered(policy: Lifetimes, times: CrlTimes): boolean {
  return serialsPerDevice(policy, times) <= MAXIMUM_SERIALS_PER_DEVICE;
}

/** A device that is revoked or held on the ledger. */
export interface ListedDevice extends Lifetimes {
  readonly index: number;
  /** Seconds since 1970: time of the block since which it has been so without interruption. */
  readonly since: number;
  /** Held but not revoked, so it may be released. */
  readonly held: boolean;
}

/**
 * Returns the first and last period whose certificates of a revoked device may be unexpired at a list's time; none if
 * first > last.
 * @param issued time of the list, seconds since 1970
 */
function periodsOf(
  { since, maximumLifetime }: Pick<ListedDevice, "since" | "maximumLifetime">,
  issued: number,
  times: CrlTimes,
): { readonly first: number; readonly last: number } {
  const seconds = times.certificatePeriodSeconds;
  // Periods whose certificates have expired: (p + 1) * seconds + slack + lifetime <= issued.
  const ended = Math.floor((issued - slack(times) - maximumLifetime) / seconds) - 1;
  return { first: Math.max(0, ended + 1), last: Math.floor((since + CLOCK_SKEW_SECONDS) / seconds) };
}

/** Returns whether a device is on a list of this time. */
export function isOnList(
  device: Pick<ListedDevice, "since" | "maximumLifetime">,
  issued: number,
  times: CrlTimes,
): boolean {
  const { first, last } = periodsOf(device, issued, times);
  return first <= last;
}

/**
 * Yields the entries of devices, in order of device, period and k.
 * @param reason for all entries; by default each device's own
 * @param hash SHA-256
 */
export function* crlEntries(
  meshId: Uint8Array,
  devices: Iterable<ListedDevice>,
  issued: number,
  times: CrlTimes,
  reason?: "removeFromCRL",
  hash: Hash = sha256,
): Generator<CrlEntry> {
  for (const device of devices) {
    const { index, since, held, quota } = device;
    const { first, last } = periodsOf(device, issued, times);
    for (let period = first; period <= last; period++) {
      const serialOf = periodSerials({ meshId, index, period }, hash);
      for (let k = 0; k < quota; k++) {
        yield { serial: serialOf(k), revoked: since, reason: reason ?? (held ? "certificateHold" : undefined) };
      }
    }
  }
}

/** Changes of a delta CRL compared with the complete list at its base, and with every list in between. */
export interface ListChanges {
  /** New since the base, or held then and revoked now. */
  readonly added: readonly ListedDevice[];
  /** Held at the base or since, and released. */
  readonly removed: readonly ListedDevice[];
}

/** Input of a delta CRL, each list ascending by index. */
export interface ListedSince {
  /** At the base's block. */
  readonly before: readonly ListedDevice[];
  /** At the list's block. */
  readonly after: readonly ListedDevice[];
  /**
   * Released at the list's block, and held after any block from the base's on: a client may apply the delta CRL to any
   * complete list since the base (RFC 5280, section 5.2.4), so devices that only such a list contains are removed as
   * well.
   */
  readonly released: readonly ListedDevice[];
}

/** @param issued time of the list */
export function listChanges({ before, after, released }: ListedSince, issued: number, times: CrlTimes): ListChanges {
  const known = new Map(before.map((device) => [device.index, device]));
  const isKnown = ({ index, held, since }: ListedDevice): boolean => {
    const then = known.get(index);
    return then?.held === held && then.since === since;
  };
  return {
    added: after.filter((device) => !isKnown(device) && isOnList(device, issued, times)),
    removed: released.filter((device) => isOnList(device, issued, times)),
  };
}
