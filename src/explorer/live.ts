/**
 * Notifies open pages with server-sent events about changes of the status and new events, after which pages request
 * their data again. Server-sent events are sufficient, since messages go in one direction, and browsers reconnect
 * automatically.
 */
import type { ServerResponse } from "node:http";

import type { IndexStatus, News } from "./status.js";
import type { IndexedEvent } from "./view.js";

const MAXIMUM_LISTENERS = 256;
/** Keeps connections open: proxies close idle ones. */
const BEAT_MILLISECONDS = 15_000;

export class Live {
  readonly #listeners = new Set<ServerResponse>();
  readonly #beat: NodeJS.Timeout;

  constructor() {
    this.#beat = setInterval(() => this.#send(": still here\n\n"), BEAT_MILLISECONDS);
    this.#beat.unref();
  }

  get isFull(): boolean {
    return this.#listeners.size >= MAXIMUM_LISTENERS;
  }

  /** Keeps this HTTP response open as an event stream, starting with the current status. */
  add(response: ServerResponse, status: IndexStatus): void {
    response.write(`retry: 1000\n\n${line({ status, events: [] })}`);
    this.#listeners.add(response);
    response.once("close", () => this.#listeners.delete(response));
  }

  tell(status: IndexStatus, events: readonly IndexedEvent[]): void {
    this.#send(line({ status, events: [...new Set(events.map(({ name }) => name))] }));
  }

  close(): void {
    clearInterval(this.#beat);
    for (const listener of this.#listeners) listener.end();
  }

  #send(text: string): void {
    for (const listener of this.#listeners) {
      // Clients that do not read are disconnected; they reconnect and request everything again.
      if (listener.writableLength > 1 << 20) listener.destroy();
      else listener.write(text);
    }
  }
}

function line(news: News): string {
  return `data: ${JSON.stringify(news)}\n\n`;
}
