/** Counts the validators that fail to start. An existing mesh may start with up to f validators missing. */
import { SwarmkeepError } from "../base/runtime/errors.js";

export class Absences {
  /** Names of the validators that do not run. */
  readonly names = new Set<string>();
  /** The first error of each validator that has failed. */
  readonly failures = new Map<string, SwarmkeepError>();
  readonly #limit: number;
  #say: (text: string) => void;

  constructor(limit = 0, say: (text: string) => void = () => undefined) {
    this.#limit = limit;
    this.#say = say;
  }

  /** Stops reporting failures, because the supervisor reports them from now on. */
  silence(): void {
    this.#say = () => undefined;
  }

  /** Records a failed validator. @throws `error` if it is unexpected, or if too many validators have failed */
  tolerate(name: string, error: unknown): void {
    if (this.names.has(name)) return;
    if (!(error instanceof SwarmkeepError) || this.names.size >= this.#limit) throw error;
    this.names.add(name);
    this.failures.set(name, error);
    this.#say(`  Continuing without ${name}: ${error.message}. ${error.advice}`);
  }
}
