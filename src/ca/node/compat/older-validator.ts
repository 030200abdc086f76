/**
 * Reads replicated records from a validator that runs Swarmkeep 0.3.0 or earlier. Such a validator has a route for each
 * kind instead of the routes of `serving.ts`, and none for one-time codes.
 */
import { NO_ROUTE } from "../../../base/compat/capabilities.js";
import type { Projection } from "../../../ledger/projection.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { CHAIN_PATH } from "../../core/roots/document-paths.js";
import { FLEET_ISSUER_PATH, CA_PATH } from "../../core/paths.js";
import { pageOf } from "../../core/names/device-page.js";
import type { RecordSummary } from "../../core/replication.js";
import { MAXIMUM_REVOKED_LENGTH } from "../../core/revoked-certificates.js";
import type { Ask, Intake } from "../replication/reading.js";
import { splitRecordList } from "../replication/record-files.js";
import { RecordStore } from "../replication/record-store.js";

/** The longest answer is the list of revoked certificates. */
export const OLDER_ANSWER_BYTES = MAXIMUM_REVOKED_LENGTH;
/**
 * Number of rules of one kind requested per sync. Each takes its own request, so the next sync continues with the rest.
 */
const RULES_PER_READING = 64;
const ABSENT = new Set([NO_ROUTE, "no-host-names", "no-serials", "no-root-document"]);

type Fleets = Pick<Projection, "fleets">;

/** The older versions' routes, by record kind. */
const LISTS: Readonly<Record<string, string>> = {
  "revoked-certificates": CA_PATH.revokedCertificates,
  "fleet-issuers": FLEET_ISSUER_PATH.choices,
};
const DOCUMENTS: Readonly<Record<string, string>> = {
  "issuer-chain": CHAIN_PATH.chain,
  "root-crl": CHAIN_PATH.firstRootCrl,
};
const RULES: Readonly<Record<string, (projection: Fleets) => string[]>> = {
  "host-names": ({ fleets }) => [...fleets.keys()].map((fleetId) => `${CA_PATH.hostNames}/${fleetId}`),
  serials: ({ fleets }) =>
    [...fleets.values()]
      .flatMap(({ batches }) => batches)
      .flatMap(({ base, count }) => {
        const first = pageOf(Number(base));
        const length = pageOf(Number(base + count) - 1) - first + 1;
        return Array.from({ length }, (_, i) => `${CA_PATH.serials}/${first + i}`);
      }),
};

/** An older validator cannot say which term it follows, so it counts as ready for the one before the reader's. */
export function assumedSummary(term: number): Pick<RecordSummary, "readyTerm" | "isRestored"> {
  return { readyTerm: term - 1, isRestored: false };
}

export class OlderValidator {
  readonly #projection: Fleets;
  /** The number of successful syncs, which selects the rules to request next. */
  #readings = 0;

  constructor(projection: Fleets) {
    this.#projection = projection;
  }

  /**
   * Runs one sync with the older validator.
   * @returns whether every rule has been requested by now
   * @throws errors of requests, and of `Intake`
   */
  async read(ask: Ask, intakes: readonly Intake[]): Promise<boolean> {
    const askIfPresent = (path: string, body?: Uint8Array): Promise<Uint8Array[]> =>
      ask(path, body).then(
        (answer) => [answer],
        (error: unknown) => (error instanceof SwarmkeepError && ABSENT.has(error.code) ? [] : Promise.reject(error)),
      );
    let isWhole = true;
    for (const intake of intakes) {
      const { name } = intake.store.kind;
      const [list, document, rules] = [LISTS[name], DOCUMENTS[name], RULES[name]?.(this.#projection) ?? []];
      if (list !== undefined) {
        await intake.take((await askIfPresent(list)).flatMap((all) => splitRecordList(all, OLDER_ANSWER_BYTES)));
      }
      // An older validator that has no issuer chain or root CRL yet never asks for one, so the request carries this
      // validator's version.
      if (document !== undefined && intake.store instanceof RecordStore) {
        await intake.take(await askIfPresent(document, intake.store.all()[0]?.encoded));
      }
      const parts = Math.max(1, Math.ceil(rules.length / RULES_PER_READING));
      const first = (this.#readings % parts) * RULES_PER_READING;
      for (const path of rules.slice(first, first + RULES_PER_READING)) await intake.take(await askIfPresent(path));
      isWhole &&= this.#readings + 1 >= parts;
    }
    this.#readings++;
    return isWhole;
  }
}
