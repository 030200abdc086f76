/**
 * Lets lookups of single devices' claims share their requests to one previous member (docs/protocol/committee.md,
 * section 2.5). Each signer of a certificate asks every previous member, which would cost more than the certificate.
 * Each lookup gets the page that a request of its own would have brought, and is decided by itself.
 */
import { ifSupported } from "../../../base/compat/peer.js";
import { Batcher } from "../../../base/runtime/batcher.js";
import { type Clock, pause } from "../../../base/runtime/clock.js";
import { deviceOf } from "../../record/entries.js";
import { type HandoverRequest, MAXIMUM_NAMED, type RecordPage } from "../../record/pages.js";

/** The longest time for which a lookup waits for others. A certificate can wait twice: at its collector and its signers. */
const GATHERING_MILLISECONDS = 250;

type Read = (request: HandoverRequest) => Promise<RecordPage>;

export const isLookup = ({ table, from, to }: HandoverRequest): boolean => table === "claims" && to === from + 1;

export class ClaimLookups {
  readonly #read: Read;
  readonly #batcher: Batcher<HandoverRequest, RecordPage | undefined>;
  #takesNames = true;

  constructor(read: Read, { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal }) {
    this.#read = read;
    this.#batcher = new Batcher({
      maximumItems: MAXIMUM_NAMED,
      waitMilliseconds: GATHERING_MILLISECONDS,
      rest: () => pause(GATHERING_MILLISECONDS, signal, clock),
      send: (requests) => this.#readTogether(requests),
    });
  }

  async read(request: HandoverRequest): Promise<RecordPage> {
    return (this.#takesNames ? await this.#batcher.add(request) : undefined) ?? this.#read(request);
  }

  /** Returns undefined for each request that the common page does not answer. */
  async #readTogether(requests: readonly HandoverRequest[]): Promise<(RecordPage | undefined)[]> {
    const first = requests[0] as HandoverRequest;
    if (requests.length === 1) return [await this.#read(first)];
    const only = [...new Set(requests.map(({ from }) => from))].sort((a, b) => a - b);
    const range = { from: Math.min(...only), to: Math.max(...only) + 1 };
    const page = await ifSupported("record-gaps", this.#read({ ...first, ...range, only }));
    if (page === undefined) this.#takesNames = false;
    return requests.map(({ ceremony, since, from, to }) => {
      if (page === undefined || page.end < to || ceremony !== first.ceremony || since !== first.since) return undefined;
      return { ...page, end: to, entries: page.entries.filter((entry) => deviceOf(entry) === from) };
    });
  }
}
