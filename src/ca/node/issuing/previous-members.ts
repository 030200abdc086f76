/**
 * Reads the used serials and certificates that a member of an earlier committee has recorded
 * (docs/protocol/committee.md, section 2.5).
 */
import { ifSupported, lacks } from "../../../base/compat/peer.js";
import type { Clock } from "../../../base/runtime/clock.js";
import { backoff, retry } from "../../../base/runtime/retry.js";
import { CA_PATH } from "../../core/paths.js";
import type { RecordSource } from "../../record/merging.js";
import {
  type HandoverRequest,
  MAXIMUM_PAGE_BYTES,
  type RecordPage,
  decodeRecordPage,
  encodeHandoverRequest,
} from "../../record/pages.js";
import { SerialReport, type SerialReportOptions } from "../compat/serial-report.js";
import { ClaimLookups, isLookup } from "./claim-lookups.js";

const DELAYS = { firstMilliseconds: 100, longestMilliseconds: 1_000 } as const;

export interface PreviousMemberOptions extends SerialReportOptions {
  readonly account: string;
  readonly clock: Clock;
}

export class PreviousMember {
  readonly #options: PreviousMemberOptions;
  readonly #older: SerialReport;
  readonly #lookups: ClaimLookups;
  #knowsGaps = true;

  constructor(options: PreviousMemberOptions) {
    this.#options = options;
    this.#older = new SerialReport(options);
    this.#lookups = new ClaimLookups(async (request, expectWanted) => {
      const body = await this.#post(request);
      expectWanted();
      return decodeRecordPage(body, request.table, request);
    }, options);
  }

  get isOutdated(): boolean {
    return this.#older.isOutdated;
  }

  /**
   * Returns a source that retries until the member answers. The member may be down, or may not have seen the change of
   * committee yet.
   */
  source(request: Omit<HandoverRequest, "from" | "to">): RecordSource {
    const { account, clock } = this.#options;
    const delayAfter = (_: unknown, failed: number): number => backoff(failed - 1, DELAYS);
    return {
      name: account,
      read: (range, signal) => retry(() => this.#read({ ...request, ...range }, signal), { delayAfter, clock, signal }),
    };
  }

  /** Returns a source of digests like `source`, but one that fails at once if the member's version has none. */
  digests(request: Pick<HandoverRequest, "ceremony" | "since">): RecordSource {
    const { account, clock } = this.#options;
    const delayAfter = (error: unknown, failed: number): number | undefined =>
      lacks("record-digests", error) ? undefined : backoff(failed - 1, DELAYS);
    return {
      name: account,
      read: async (range, signal) => {
        const post = (): Promise<Uint8Array> => this.#post({ ...request, ...range, table: "digests" });
        return decodeRecordPage(await retry(post, { delayAfter, clock, signal }), "digests", range);
      },
    };
  }

  #read(request: HandoverRequest, wanted: AbortSignal): Promise<RecordPage> {
    return this.#older.page(request, wanted, async () => {
      if (isLookup(request)) return this.#lookups.read({ ...request, withGaps: undefined }, wanted);
      const body = await this.#ask(request);
      wanted.throwIfAborted();
      return decodeRecordPage(body, request.table, request);
    });
  }

  async #ask({ withGaps, only, ...plain }: HandoverRequest): Promise<Uint8Array> {
    if (withGaps && this.#knowsGaps) {
      const body = await ifSupported("record-gaps", this.#post({ ...plain, withGaps, only }));
      if (body !== undefined) return body;
      this.#knowsGaps = false;
    }
    return this.#post(plain);
  }

  /** The request is not aborted when the page is no longer wanted, because that would close the connection. */
  #post(request: HandoverRequest): Promise<Uint8Array> {
    const { peers, seat, signal } = this.#options;
    return peers.post(seat, CA_PATH.records, encodeHandoverRequest(request), signal, {
      maximumAnswerBytes: MAXIMUM_PAGE_BYTES,
    });
  }
}
