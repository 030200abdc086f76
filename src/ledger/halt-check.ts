/** Detects a chain that has stopped, long before the validator has to stop signing because of it. */
import type { TimedBlock } from "./ticks.js";

const MISSED_BLOCKS = 6;
const LEAST_SECONDS = 20;
/** Block time that is assumed until it has been measured: that of the slowest supported chain. */
const ASSUMED_SECONDS = 12;
const SAMPLES = 9;

export class HaltCheck {
  readonly #elapsed: () => number;
  readonly #mayIdle: () => boolean;
  #final: TimedBlock | undefined;
  /** Recent block times in seconds. */
  #samples: number[] = [];
  #newest = 0;
  #grewAt: number;

  /**
   * @param elapsed returns monotonic milliseconds
   * @param mayIdle returns whether the chain is a consortium's that waits between empty blocks. It misses no blocks
   *   then, so its longer intervals must not delay the detection
   */
  constructor(elapsed: () => number, mayIdle = (): boolean => false) {
    this.#mayIdle = mayIdle;
    this.#elapsed = elapsed;
    this.#grewAt = elapsed();
  }

  /** Seconds since a new block was last seen, final or not. */
  get quietSeconds(): number {
    return (this.#elapsed() - this.#grewAt) / 1_000;
  }

  /** Whether it is time to read the newest block. */
  get isQuiet(): boolean {
    return this.quietSeconds >= this.#limit / 4;
  }

  get isHalted(): boolean {
    return this.quietSeconds > this.#limit;
  }

  get #limit(): number {
    if (this.#mayIdle()) return LEAST_SECONDS;
    const usual = this.#samples.toSorted((a, b) => a - b)[this.#samples.length >> 1] ?? ASSUMED_SECONDS;
    return Math.max(LEAST_SECONDS, MISSED_BLOCKS * usual);
  }

  noteFinal(block: TimedBlock): void {
    const before = this.#final;
    this.#final = block;
    if (before === undefined || block.number <= before.number) return;
    const sample = (block.timestamp - before.timestamp) / (block.number - before.number);
    this.#samples = [...this.#samples, sample].slice(-SAMPLES);
    [this.#grewAt, this.#newest] = [this.#elapsed(), 0];
  }

  /**
   * Records the newest block's number. Final blocks alone are not enough: some chains finalise only every few minutes.
   */
  noteNewest(number: number): void {
    if (this.#newest > 0 && number > this.#newest) this.#grewAt = this.#elapsed();
    this.#newest = Math.max(this.#newest, number);
  }
}
