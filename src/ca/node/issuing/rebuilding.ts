/**
 * Rebuilds a lost database of certificates and claims (used serials) from the other members' databases
 * (docs/protocol/committee.md, section 2.7). This member counts as one of the f faulty ones meanwhile, so any n - f
 * others include more than f signers of each certificate.
 */
import type { Office } from "../../../ledger/projection.js";
import type { Logger } from "../../../base/runtime/log.js";
import { Pace } from "../../../base/runtime/pace.js";
import { backoff, retry } from "../../../base/runtime/retry.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { officeName } from "../../../committee/node/published.js";
import { END_OF_INDEXES } from "../../record/entries.js";
import {
  beginningOf,
  confirmedCertificates,
  confirmedClaims,
  confirmedLateMarks,
  countsOf,
  witnessesOf,
} from "../../record/merging.js";
import type { DeviceRange } from "../../record/pages.js";
import { FellowMembers, type FellowOptions } from "./fellow-members.js";
import type { IssuedStore } from "./issued-store.js";

const DELAYS = { firstMilliseconds: 250, longestMilliseconds: 5_000 } as const;
type Rebuilt = "claims" | "certificates";

export interface RebuildingOptions extends FellowOptions {
  readonly issued: IssuedStore;
  /** The previous committee, unless a recovery has replaced it. */
  readonly before: Office | undefined;
  readonly log: Logger;
}

export function recordsLost(): SwarmkeepError {
  return new SwarmkeepError("this validator's database was damaged, and is being rebuilt", {
    kind: "refused",
    code: "records-lost",
    advice: "Use the reports of the other members.",
  });
}

/**
 * Returns the error for requests during a rebuild. It uses `counters-pending`, because agents of all versions retry
 * after that code.
 */
export function stillRebuilding(): SwarmkeepError {
  return new SwarmkeepError(
    "this validator is rebuilding its database of certificates, for which a quorum of the other members has to answer",
    {
      kind: "network",
      code: "counters-pending",
      advice: "Use another validator, or try again in a moment.",
    },
  );
}

export class Rebuilding {
  /** Devices below these indexes are rebuilt. */
  readonly reached: Record<Rebuilt, number> = { claims: 0, certificates: 0 };
  readonly #options: RebuildingOptions;
  readonly #current: FellowMembers;
  readonly #previous: FellowMembers | undefined;
  /** The time from which the other members' record of certificates is complete. */
  #begins: number | null = null;

  constructor(options: RebuildingOptions) {
    this.#options = options;
    this.#current = new FellowMembers(options);
    this.#previous = options.before && new FellowMembers(options, options.before);
  }

  /**
   * Rebuilds the database, retrying until that succeeds.
   * @throws the signal's reason
   */
  async run(): Promise<void> {
    const { issued, clock, log, signal } = this.#options;
    const delayAfter = (error: unknown, failed: number): number => {
      if (failed === 1 && !signal.aborted) log.warn({ error }, "the database is not rebuilt yet; trying again");
      return backoff(failed - 1, DELAYS);
    };
    const pace = new Pace("background");
    const rebuild = async (): Promise<void> => {
      for (const table of ["claims", "certificates"] as const) {
        for (; this.reached[table] < END_OF_INDEXES; await pace.step())
          this.reached[table] = await this.#take(
            table,
            { from: this.reached[table], to: END_OF_INDEXES },
            this.#current,
          );
      }
      // If at most f members have a record left, all signers may have forgotten a certificate.
      await issued.remember({ isLost: false, begins: this.#begins ?? issued.state.lostAt ?? null });
    };
    await retry(rebuild, { delayAfter, clock, signal });
    log.warn({}, "the database of certificates was rebuilt");
  }

  /**
   * Copies one page of records from the beginning of a range, and returns the device index at which the next page
   * begins.
   */
  async #take(table: Rebuilt, range: DeviceRange, members: FellowMembers): Promise<number> {
    const { issued, office } = this.#options;
    const { firstPeriod, lostPeriod = Infinity } = issued.state;
    const { end, reports, missing } = await members.read({
      table,
      since: table === "claims" ? firstPeriod : 0,
      ...range,
    });
    const { n, t, f } = members.quorum;
    // Another member that has lost its database counts among the f faulty members, so one fewer of the rest can be
    // lying.
    const lost = [...missing.values()].filter(
      (error) => error instanceof SwarmkeepError && error.code === "records-lost",
    ).length;
    const liars = Math.max(0, f - lost);
    const isTooFew = reports.length + lost < Math.min(n - f, reports.length + missing.size);
    // The previous committee may be gone, so it is awaited only for claims whose period is still open. If more than f
    // members have lost their records, all signers may have forgotten a serial, and the rebuild waits until that period
    // is over.
    if (isTooFew && members !== this.#current && (table !== "claims" || firstPeriod > lostPeriod)) return range.to;
    if (isTooFew || (lost > f && firstPeriod <= lostPeriod)) throw stillRebuilding();
    if (table === "claims") await issued.inherit(confirmedClaims(reports, { n, f: liars }));
    else {
      const witnesses = witnessesOf(reports, liars);
      // A certificate that too few members report may have been completed by this member's own forgotten signature, or
      // never. It is copied, but not marked as known to be signed.
      await issued.certificates.takeOver(
        confirmedCertificates(countsOf(reports, liars), liars),
        (entry) => (witnesses.get(entry) ?? 0) >= t - lost,
      );
      await issued.certificates.store(confirmedLateMarks(reports, liars));
      this.#begins ??= beginningOf(reports, f);
    }
    const inHandover = reports.filter(({ known }) => known !== officeName(office)).length;
    if (members === this.#current && this.#previous !== undefined && inHandover > liars) {
      for (let from = range.from; from < end;) from = await this.#take(table, { from, to: end }, this.#previous);
    }
    return end;
  }
}
