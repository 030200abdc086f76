/**
 * Keeps a device from downloading one list from several servers at once. It waits at several, and asks a further one
 * whenever an answer takes long, as that of a large list does.
 */
import { type Clock, pause, systemClock } from "../../base/runtime/clock.js";
import { splitList } from "../../ca/core/x509/list-changes.js";
import type { Question } from "../mesh/transport.js";
import { type Verify, listQuestion } from "../../ca/client/list-question.js";

/** How long others wait for a server's first byte, and in all. A faulty server can delay them by that much. */
const PATIENCE_MILLISECONDS = { silent: 1_500, sending: 20_000 } as const;

export class ListDownloads {
  readonly #path: string;
  readonly #clock: Clock;
  /** The download in progress. Resolves with its verified list, or without one if it has failed or is too slow. */
  #running: Promise<Uint8Array | undefined> | undefined;

  constructor(path: string, clock = systemClock) {
    this.#path = path;
    this.#clock = clock;
  }

  /** Like `listQuestion`, but lets a download in progress finish, and then asks for the changes since its list. */
  question(known: Uint8Array | undefined, verify: Verify): Question<Uint8Array> {
    return async (get) => {
      const other = this.#running && (await this.#running);
      const isNewer = other && (known === undefined || splitList(other).issued > splitList(known).issued);
      let isSending = false;
      const question = listQuestion(this.#path, isNewer ? other : known, verify);
      const list = question((path) => get(path, () => (isSending = true)));
      const ended = new AbortController();
      const running = Promise.race([list.catch(() => undefined), this.#patience(() => isSending, ended.signal)]);
      this.#running = running;
      void running.then(() => {
        ended.abort();
        if (this.#running === running) this.#running = undefined;
      });
      return list;
    };
  }

  async #patience(isSending: () => boolean, ended: AbortSignal): Promise<undefined> {
    const { silent, sending } = PATIENCE_MILLISECONDS;
    await pause(silent, ended, this.#clock);
    if (isSending()) await pause(sending - silent, ended, this.#clock);
  }
}
