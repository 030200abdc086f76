/**
 * Lets lookups of single devices' claims share their requests to one previous member (docs/protocol/committee.md,
 * section 2.5). Each signer of a certificate asks every previous member: nine requests in a committee of four.
 * Each lookup gets the page that a request of its own would have brought, and is decided by itself.
 */
import { Batcher } from "../../../base/runtime/batcher.js";
import { type Clock, pause } from "../../../base/runtime/clock.js";
import { deviceOf } from "../../record/entries.js";
import { type HandoverRequest, MAXIMUM_NAMED, type RecordPage } from "../../record/pages.js";

/** The longest time for which a lookup waits for others. */
const GATHERING_MILLISECONDS = 200;
/** A lookup can occupy a place in the issuance queue, of which ACME has three. Waiting for more would limit its rate. */
const ENOUGH = 3;

/** @param expectWanted throws if the answer is no longer worth decoding */
type Read = (request: HandoverRequest, expectWanted: () => void) => Promise<RecordPage>;

interface Lookup {
  readonly request: HandoverRequest;
  readonly wanted: AbortSignal;
}

export const isLookup = ({ table, from, to }: HandoverRequest): boolean => table === "claims" && to === from + 1;

export class ClaimLookups {
  readonly #read: Read;
  readonly #batcher: Batcher<Lookup, RecordPage | undefined>;

  constructor(read: Read, { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal }) {
    this.#read = read;
    this.#batcher = new Batcher({
      maximumItems: MAXIMUM_NAMED,
      waitMilliseconds: GATHERING_MILLISECONDS,
      enoughItems: ENOUGH,
      rest: () => pause(GATHERING_MILLISECONDS, signal, clock),
      send: (lookups) => this.#readTogether(lookups),
    });
  }

  /** @throws the reason of `wanted`; the errors of the request */
  async read(request: HandoverRequest, wanted: AbortSignal): Promise<RecordPage> {
    const shared = await this.#batcher.add({ request, wanted });
    wanted.throwIfAborted();
    return shared ?? this.#read(request, () => wanted.throwIfAborted());
  }

  /** Returns undefined for each request that the common page does not answer. */
  async #readTogether(lookups: readonly Lookup[]): Promise<(RecordPage | undefined)[]> {
    const expectWanted = (): void => {
      if (lookups.every(({ wanted }) => wanted.aborted)) lookups[0]?.wanted.throwIfAborted();
    };
    const requests = lookups.map(({ request }) => request);
    const first = requests[0] as HandoverRequest;
    if (requests.length === 1) return [await this.#read(first, expectWanted)];
    const only = [...new Set(requests.map(({ from }) => from))].sort((a, b) => a - b);
    const range = { from: Math.min(...only), to: Math.max(...only) + 1 };
    const page = await this.#read({ ...first, ...range, only }, expectWanted);
    return requests.map(({ ceremony, since, from, to }) => {
      if (page.end < to || ceremony !== first.ceremony || since !== first.since) return undefined;
      return { ...page, end: to, entries: page.entries.filter((entry) => deviceOf(entry) === from) };
    });
  }
}
