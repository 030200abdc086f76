/**
 * Limits the records of a committee that a recovery has replaced to what the ledger permitted it to sign
 * (docs/protocol/committee.md, section 2.5). A thief may hold more than f of its seats, and so confirm any entry.
 */
import type { Projection } from "../../../ledger/projection.js";
import { MEMBER_CERTIFICATE } from "../../../base/statements/x509.js";
import { type CrlTimes, type Lifetimes, tiersOf } from "../../core/periods.js";
import { RECOVERY_LAG_SECONDS } from "../../core/renewed-certificate.js";
import {
  type Entry,
  RECORD_KEPT,
  type Table,
  byDevice,
  claimOf,
  deviceOf,
  expiryOf,
  lastOf,
  timeOf,
} from "../../record/entries.js";
import type { DeviceRange } from "../../record/pages.js";
import { crlTimesOf } from "./fleet-periods.js";
import { FORM, MEMBER_SERIALS, SWEEP_SECONDS, X509_BIT } from "./issued-store.js";

type Allocation = DeviceRange & Lifetimes;

export class RecoveryLimits {
  /** Batches and then the members' own indexes, ascending. */
  readonly #allocations: readonly Allocation[];
  readonly #times: CrlTimes;
  readonly #latest: number;

  /**
   * @param projection includes the block in which the new committee took office. The previous one signed only on the
   *   basis of earlier blocks, so no batch is missing, even if this validator has not read the newest blocks.
   * @param time of that block, in seconds since 1970
   */
  constructor(projection: Projection, time: number) {
    const batches = projection.fleetsWithUncopied().flatMap(({ policy, batches }) =>
      batches.map(({ base, count }) => ({
        from: Number(base),
        to: Number(base + count),
        quota: Number(policy.quota),
        maximumLifetime: Number(policy.maximumLifetime),
      })),
    );
    const members = { from: MEMBER_SERIALS, to: MEMBER_SERIALS + projection.members().length, ...MEMBER_CERTIFICATE };
    this.#allocations = [...batches.toSorted((a, b) => a.from - b.from), members];
    this.#times = crlTimesOf(projection);
    this.#latest = time + RECOVERY_LAG_SECONDS;
  }

  /** Returns the remaining indexes of devices from `index` on, or else those of members; undefined after both. */
  rangeFrom(index: number): DeviceRange | undefined {
    const devicesEnd = this.#allocations.at(-2)?.to ?? 0;
    if (index < devicesEnd) return { from: index, to: devicesEnd };
    const [from, to] = [Math.max(index, MEMBER_SERIALS), this.#allocations.at(-1)?.to ?? 0];
    return from < to ? { from, to } : undefined;
  }

  /**
   * Returns the entries of a report that an honest member can have.
   * @param since for claims, the first period that was requested
   */
  permitted(table: Table, entries: readonly Entry[], since: number): Entry[] {
    return byDevice(entries).flatMap((own) => {
      const allocation = this.#allocationOf(deviceOf(own[0] as Entry));
      if (allocation === undefined) return [];
      if (table === "refusals") return own;
      if (table === "certificates") {
        // An entry that is dated ahead would displace true ones, and never be deleted.
        const end = this.#latest + allocation.maximumLifetime + this.#times.certificatePeriodSeconds;
        const possible = own.filter((entry) => timeOf(entry) <= this.#latest && expiryOf(entry) <= end);
        return lastOf(possible, this.#mostCertificates(allocation));
      }
      return own.filter((entry) => {
        const { period, k } = claimOf(entry);
        return period >= since && k % X509_BIT < allocation.quota;
      });
    });
  }

  /** Returns the number of certificates of a device that has used its whole quota for as long as they are retained. */
  #mostCertificates(policy: Lifetimes): number {
    const periods = tiersOf(policy, this.#times).map(({ lifetime, span }) => {
      const retained = lifetime + RECORD_KEPT.seconds + SWEEP_SECONDS;
      // The time may begin and end within a period.
      return Math.ceil(retained / (span * this.#times.certificatePeriodSeconds)) + 2;
    });
    const serials = policy.quota * periods.reduce((sum, count) => sum + count, 0);
    return Object.keys(FORM).length * serials + RECORD_KEPT.lastCertificates;
  }

  #allocationOf(index: number): Allocation | undefined {
    for (let [low, high] = [0, this.#allocations.length]; low < high;) {
      const middle = (low + high) >>> 1;
      const allocation = this.#allocations[middle] as Allocation;
      if (index < allocation.from) high = middle;
      else if (index >= allocation.to) low = middle + 1;
      else return allocation;
    }
    return undefined;
  }
}
