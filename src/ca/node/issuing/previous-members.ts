/**
 * Reads the used serials and certificates that a member of an earlier committee has recorded
 * (docs/protocol/committee.md, section 2.5).
 */
import type { Clock } from "../../../base/runtime/clock.js";
import { backoff, retry } from "../../../base/runtime/retry.js";
import type { Peers } from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import type { RecordSource } from "../../record/merging.js";
import {
  type HandoverRequest,
  MAXIMUM_PAGE_BYTES,
  type RecordPage,
  decodeRecordPage,
  encodeHandoverRequest,
} from "../../record/pages.js";
import { ClaimLookups, isLookup } from "./claim-lookups.js";

const DELAYS = { firstMilliseconds: 100, longestMilliseconds: 1_000 } as const;

export interface PreviousMemberOptions {
  readonly seat: number;
  readonly peers: Peers;
  readonly account: string;
  readonly clock: Clock;
  /** Aborted when the handover ends. */
  readonly signal: AbortSignal;
}

export class PreviousMember {
  readonly #options: PreviousMemberOptions;
  readonly #lookups: ClaimLookups;

  constructor(options: PreviousMemberOptions) {
    this.#options = options;
    this.#lookups = new ClaimLookups((request, expectWanted) => this.#fetch(request, expectWanted), options);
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

  async #read(request: HandoverRequest, wanted: AbortSignal): Promise<RecordPage> {
    if (isLookup(request)) return this.#lookups.read(request, wanted);
    return this.#fetch(request, () => wanted.throwIfAborted());
  }

  /** The request is not aborted when the page is no longer wanted, because that would close the connection. */
  async #fetch(request: HandoverRequest, expectWanted: () => void): Promise<RecordPage> {
    const { peers, seat, signal } = this.#options;
    const body = await peers.post(seat, CA_PATH.records, encodeHandoverRequest(request), signal, {
      maximumAnswerBytes: MAXIMUM_PAGE_BYTES,
    });
    expectWanted();
    return decodeRecordPage(body, request.table, request);
  }
}
