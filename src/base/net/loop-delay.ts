/**
 * Mean delay of the event loop, measured by the requests themselves: a timer would wake an idle process all the time.
 */

/** The averaging window, in milliseconds. */
const WINDOW = 1_000;

export class LoopDelay {
  #mean = 0;
  #sum = 0;
  #count = 0;
  #since = 0;
  /** When the last measurement ended. */
  #last = -Infinity;
  #isMeasuring = false;

  /** Returns the mean delay in milliseconds during the last second with requests; 0 for the first ones. */
  atRequest(): number {
    const now = performance.now();
    if (!this.#isMeasuring) {
      if (now - this.#last >= WINDOW) this.#renew(now, 0);
      this.#isMeasuring = true;
      // Called when everything that arrived together with the request was processed.
      setImmediate(() => this.#measured(now));
    }
    return this.#mean;
  }

  #measured(from: number): void {
    this.#isMeasuring = false;
    this.#last = performance.now();
    this.#sum += this.#last - from;
    this.#count++;
    if (this.#last - this.#since >= WINDOW) this.#renew(this.#last, this.#sum / this.#count);
  }

  #renew(since: number, mean: number): void {
    [this.#mean, this.#since, this.#sum, this.#count] = [mean, since, 0, 0];
  }
}
