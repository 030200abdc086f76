/** Groups items that go to the same destination, so that they share one request. */

export interface BatcherOptions<Item, Result> {
  readonly maximumItems: number;
  /**
   * Longest time for which items wait for an earlier batch to finish. Waiting makes batches grow with the load, and
   * the limit keeps a slow batch from delaying later items. By default items do not wait for earlier batches.
   */
  readonly waitMilliseconds?: number;
  /** The number of waiting items that ends their wait. */
  readonly enoughItems?: number;
  /** Awaited after a batch's results, while later items still wait. Items then gather even if batches end quickly. */
  rest?(): Promise<void>;
  /** Sends a batch, and returns one result for each item, in order. A rejection fails all items of the batch. */
  send(items: readonly Item[]): Promise<readonly Result[]>;
}

interface Waiting<Item, Result> {
  readonly item: Item;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

export class Batcher<Item, Result> {
  readonly #options: BatcherOptions<Item, Result>;
  readonly #waiting: Waiting<Item, Result>[] = [];
  #inFlight = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: BatcherOptions<Item, Result>) {
    this.#options = options;
  }

  /** Adds an item to the next batch, which is sent no earlier than at the end of this turn of the event loop. */
  add(item: Item): Promise<Result> {
    return new Promise((resolve, reject) => {
      const { waitMilliseconds, enoughItems } = this.#options;
      const count = this.#waiting.push({ item, resolve, reject });
      if (count === enoughItems) setImmediate(this.#flush);
      if (count > 1) return;
      if (this.#inFlight === 0 || waitMilliseconds === undefined) setImmediate(this.#flush);
      else this.#timer = setTimeout(this.#flush, waitMilliseconds);
    });
  }

  readonly #flush = (): void => {
    clearTimeout(this.#timer);
    while (this.#waiting.length > 0) void this.#send(this.#waiting.splice(0, this.#options.maximumItems));
  };

  async #send(batch: readonly Waiting<Item, Result>[]): Promise<void> {
    this.#inFlight++;
    try {
      const results = await this.#options.send(batch.map(({ item }) => item));
      for (const [i, { resolve }] of batch.entries()) resolve(results[i] as Result);
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    await this.#options.rest?.();
    this.#inFlight--;
    if (this.#waiting.length > 0) setImmediate(this.#flush);
  }
}
