/** Sends one request to several endpoints, and collects their responses as they arrive. */
import type { Endpoint } from "../endpoint.js";
import { type EndpointHealth, faultOf } from "./health.js";

export type Ask<T> = (endpoint: Endpoint) => Promise<T>;

/** An endpoint is slow if its answer takes this much longer than those of the others. */
export const SLOW_MS = 2_000;

export class Round<T> {
  /** The responses, in order of arrival. */
  readonly answers = new Map<EndpointHealth, T>();
  readonly errors = new Map<EndpointHealth, unknown>();
  readonly pending = new Set<EndpointHealth>();
  readonly #ask: (health: EndpointHealth) => Promise<T>;
  #onOutcome: (health: EndpointHealth) => void = () => undefined;

  constructor(ask: (health: EndpointHealth) => Promise<T>) {
    this.#ask = ask;
  }

  /** Whether an endpoint that is in use has yet to answer. */
  get isOpen(): boolean {
    return [...this.pending].some(({ fault }) => fault === undefined);
  }

  /** Sends the request to each given endpoint that has not received it yet. */
  ask(endpoints: readonly EndpointHealth[]): void {
    for (const one of endpoints) {
      if (!this.pending.has(one) && !this.answers.has(one) && !this.errors.has(one)) void this.#run(one);
    }
  }

  /** Resolves when the condition holds, nothing is pending, or the time is over. */
  until(condition: () => boolean, milliseconds?: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = milliseconds === undefined ? undefined : setTimeout(resolve, milliseconds);
      const look = (): void => {
        if (this.pending.size > 0 && !condition()) return;
        clearTimeout(timer);
        resolve();
      };
      this.#onOutcome = look;
      look();
    });
  }

  /** Sets aside the endpoints that are still pending. */
  blameSlow(): void {
    for (const one of this.pending) {
      if (one.fault === undefined) one.setAside("slow", `it answers over ${SLOW_MS} ms later than others`);
    }
  }

  /** Stops waiting. Late responses are passed to `judge` in the background, and silent endpoints are marked as slow. */
  leave(judge: (health: EndpointHealth, answer: T) => void = () => undefined): void {
    if (this.pending.size === 0) return;
    const timer = setTimeout(() => {
      this.#onOutcome = () => undefined;
      this.blameSlow();
    }, SLOW_MS).unref();
    this.#onOutcome = (one) => {
      if (this.answers.has(one)) judge(one, this.answers.get(one) as T);
      if (this.pending.size === 0) clearTimeout(timer);
    };
  }

  async #run(one: EndpointHealth): Promise<void> {
    this.pending.add(one);
    one.pending++;
    try {
      this.answers.set(one, await this.#ask(one));
    } catch (error) {
      this.errors.set(one, error);
      const fault = faultOf(error);
      if (fault !== undefined) one.setAside(fault, (error as Error).message);
    }
    one.pending--;
    this.pending.delete(one);
    this.#onOutcome(one);
  }
}
