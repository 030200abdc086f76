/** The committees that took office, in order, and how each one did. */
import type { LedgerEventNamed } from "./events.js";
import { History } from "./history.js";

export type Office = LedgerEventNamed<"OfficeTaken">["args"];

export interface Takeover {
  readonly office: Office;
  readonly before: Office | undefined;
  readonly blockNumber: number;
  readonly probationHead: bigint | undefined;
}

export class Offices {
  #takeovers: Takeover[] = [];
  /** The committee in office at each block. If several take office in one block, only the last counts as a term. */
  #terms = new History<Office>();
  #droppedTerms = 0;

  take(office: Office, blockNumber: number): void {
    this.#add({ office, before: this.latest, blockNumber, probationHead: undefined });
  }

  /** Puts the newest committee on probation. Called after the `OfficeTaken` event of the same transaction. */
  beginProbation(head: bigint): void {
    const takeover = this.#takeovers.pop();
    if (takeover !== undefined) this.#takeovers.push({ ...takeover, probationHead: head });
  }

  get latest(): Office | undefined {
    return this.#terms.latest;
  }

  get takeovers(): readonly Takeover[] {
    return this.#takeovers;
  }

  at(block: number): Office | undefined {
    return this.#terms.at(block);
  }

  all(): readonly Office[] {
    return this.#terms.values();
  }

  /** Returns a committee's position among all committees that the mesh has had, from 1; 0 if it is unknown. */
  numberOf(office: Office): number {
    const index = this.all().lastIndexOf(office);
    return index < 0 ? 0 : this.#droppedTerms + index + 1;
  }

  /** Drops the committees that had left office by the end of `block`. */
  prune(block: number): void {
    const first = this.#takeovers.findLastIndex(({ blockNumber }) => blockNumber <= block);
    if (first <= 0) return;
    const terms = this.all().length;
    this.#takeovers = this.#takeovers.slice(first);
    this.#terms.prune(block);
    this.#droppedTerms += terms - this.all().length;
  }

  save() {
    const takeovers = this.#takeovers.map(({ office, blockNumber, probationHead }) => ({
      office,
      blockNumber,
      probationHead,
    }));
    return { takeovers, before: this.#takeovers[0]?.before, droppedTerms: this.#droppedTerms };
  }

  /**
   * Restores the saved state. Callers compare offices by object identity, so each `before` is relinked to the previous
   * takeover's office.
   */
  restore({ takeovers, before, droppedTerms }: ReturnType<Offices["save"]>): void {
    [this.#takeovers, this.#terms, this.#droppedTerms] = [[], new History(), droppedTerms];
    for (const takeover of takeovers) this.#add({ ...takeover, before: this.latest ?? before });
  }

  #add(takeover: Takeover): void {
    this.#takeovers.push(takeover);
    this.#terms.set(takeover.blockNumber, takeover.office);
  }
}
