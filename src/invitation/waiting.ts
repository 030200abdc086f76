/** The waits of one command for other parties, with one time limit for all of them. */
import { SwarmkeepError } from "../base/runtime/errors.js";
import { retry } from "../base/runtime/retry.js";

/** Returns what is missing, such as "for north to join", or undefined when the wait is over. */
export type Look = () => Promise<string | undefined>;

export class Waiting {
  readonly #end: number;
  readonly #show: (what: string) => void;
  #shown = "";

  /** @param show called whenever the reason for a wait changes */
  constructor(seconds: number, show: (what: string) => void) {
    this.#end = performance.now() + 1_000 * seconds;
    this.#show = show;
  }

  /** @throws SwarmkeepError `founding-waits`, and the errors of `look` */
  until(look: Look, intervalMilliseconds = 1_000): Promise<void> {
    const attempt = async (): Promise<void> => {
      const what = await look();
      if (what === undefined) return;
      // Clocks and block numbers in a text change all the time.
      const gist = what.replace(/\d+ s\b/g, "");
      if (gist !== this.#shown) this.#show(what);
      this.#shown = gist;
      throw new SwarmkeepError(`the time of --wait is over, while still waiting ${what}`, {
        kind: "refused",
        code: "founding-waits",
        advice: "Repeat the command at any time to continue.",
        details: { waiting: what },
      });
    };
    return retry(attempt, {
      milliseconds: this.#end - performance.now(),
      delayAfter: (error) =>
        error instanceof SwarmkeepError && error.code === "founding-waits" ? intervalMilliseconds : undefined,
    });
  }
}
