/**
 * Content of a certificate revocation list (docs/protocol/certificates.md, section 4.1).
 *
 * The possible serials of a device follow from its index, the period and the quota. A CRL has those of them that the
 * members' reports select (`crl-reports.ts`), from the device's revocation until the certificate has expired.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import type { Hash } from "../../base/crypto/merkle.js";
import { meshSerials } from "./mesh-serials.js";
import type { CrlEntry } from "./x509/x509-crl.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { MAXIMUM_SERIALS_PER_DEVICE } from "../../base/statements/x509.js";
import { type CrlTimes, type Lifetimes, listedPeriods, periodAt, slack, spanOf, tiersOf } from "./periods.js";

/** Returns how many serial numbers a single revoked device can add to a CRL. */
export function serialsPerDevice(policy: Lifetimes, times: CrlTimes): number {
  return tiersOf(policy, times).reduce((sum, tier) => sum + policy.quota * listedPeriods(tier, times), 0);
}

/**
 * Returns whether a fleet's devices can have X.509 certificates. They cannot if revoking one device would add too many
 * serials to the CRL; the devices of such a fleet never appear on CRLs.
 */
export function isX509Offered(policy: Lifetimes, times: CrlTimes): boolean {
  return serialsPerDevice(policy, times) <= MAXIMUM_SERIALS_PER_DEVICE;
}

/** A device that is revoked or held on the ledger. */
export interface ListedDevice extends Lifetimes {
  readonly index: number;
  /** Time of the block since which the device has been continuously revoked or held, in seconds since 1970. */
  readonly since: number;
  /** Held but not revoked, so it may be released. */
  readonly held: boolean;
  /** The serials to list, as ascending positions in the order of period and k. By default all possible ones. */
  readonly positions?: readonly number[] | undefined;
  /** The result of `periodsOf`, if the caller has it. */
  readonly periods?: readonly number[];
}

/**
 * Returns the periods whose certificates of a revoked device may be unexpired at a list's time, ascending.
 * @param issued time of the list, seconds since 1970
 */
export function periodsOf(device: Lifetimes & Pick<ListedDevice, "since">, issued: number, times: CrlTimes): number[] {
  const periods = new Set<number>();
  for (const { lifetime, span } of tiersOf(device, times)) {
    // The certificates of a period p have expired if (p + 1) * seconds + slack + lifetime <= issued.
    const first = periodAt(Math.max(0, issued - slack(times) - lifetime), times, span);
    const last = periodAt(device.since + CLOCK_SKEW_SECONDS, times, span);
    for (let period = first; period <= last; period += span) periods.add(period);
  }
  return [...periods].sort((a, b) => a - b);
}

/** Returns whether a CRL issued at `issued` still has entries for this revoked or held device. */
export function isOnList(device: ListedDevice, issued: number, times: CrlTimes): boolean {
  return (device.periods ?? periodsOf(device, issued, times)).length > 0;
}

/**
 * Adjusts revocation dates to the mesh's CRL format. A CRL is backdated by the clock skew, and in the second format no
 * entry may be dated later than the CRL.
 */
export function* datedEntries(entries: Iterable<CrlEntry>, issued: number, times: CrlTimes): Generator<CrlEntry> {
  const latest = times.secondListFormat === true ? issued - CLOCK_SKEW_SECONDS : Infinity;
  for (const entry of entries) yield entry.revoked > latest ? { ...entry, revoked: latest } : entry;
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
  const serialOf = meshSerials(meshId, hash);
  for (const device of devices) {
    const { index, since, held, quota, periods = periodsOf(device, issued, times) } = device;
    for (const position of device.positions ?? Array.from({ length: periods.length * quota }).keys()) {
      const period = periods[Math.floor(position / quota)];
      if (period === undefined) break;
      const serial = serialOf(index, period, position % quota);
      yield { serial, revoked: since, reason: reason ?? (held ? "certificateHold" : undefined) };
    }
  }
}

/** Minimum age of a delta CRL's base, in scheduled heads. */
const DELTA_HEADS = 6;

/** Returns the number of the CRL on which a head's delta CRL is based; undefined if the mesh is too young to have one. */
export function deltaBase(number: number, times: { tickSeconds: number; headSeconds: number }): number | undefined {
  const each = times.headSeconds / times.tickSeconds;
  const base = (Math.floor(number / each) - DELTA_HEADS) * each;
  return base < 1 ? undefined : base;
}

/** Changes of a delta CRL compared with the complete list at its base, and with every list in between. */
export interface ListChanges {
  /** Devices listed since the base CRL, or held then and revoked now. */
  readonly added: readonly ListedDevice[];
  /** Devices that were held at or after the base CRL, and have been released. */
  readonly removed: readonly ListedDevice[];
}

/** Input of a delta CRL, each list ascending by index. */
export interface ListedSince {
  /** The devices listed at the base CRL's block. */
  readonly before: readonly ListedDevice[];
  /** The devices listed at the delta CRL's block. */
  readonly after: readonly ListedDevice[];
  /**
   * The devices that were on hold at some block since the base CRL, and are released at the delta CRL's block. This
   * includes holds that began after the base, because a client may apply the delta CRL to any later complete CRL (RFC
   * 5280, section 5.2.4).
   */
  readonly released: readonly ListedDevice[];
}

/** Returns the devices that a delta CRL adds and removes. @param issued the delta CRL's issue time */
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

/** Returns whether CRLs would still cover the serials of a fleet's existing certificates after a parameter change. */
export function keepsSerials(policy: Lifetimes, before: CrlTimes, after: CrlTimes): boolean {
  if (!isX509Offered(policy, before)) return true;
  return isX509Offered(policy, after) && spanOf(policy, before) === spanOf(policy, after);
}
