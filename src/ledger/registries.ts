/** Tracks the validator candidates as of any block. Each move to new contracts starts a new registry. */
import type { LedgerEvent } from "./events.js";
import { History } from "./history.js";
import { type Contact, type Member, memberAfter, newMember } from "./members.js";

/** Each candidate's history, by lower-case account, in order of admission. */
type Registry = Map<string, History<Member>>;

export class Registries {
  #all = new History<Registry>();

  constructor() {
    this.begin(0);
  }

  /** Starts an empty registry. */
  begin(block: number): void {
    this.#all.set(block, new Map());
  }

  /** The block in which the current registry began. */
  get since(): number {
    return this.#all.versions.at(-1)?.block ?? 0;
  }

  apply(event: Extract<LedgerEvent, { contract: "registry" }>): void {
    const { args, blockNumber } = event;
    if (!("account" in args)) return;
    const key = args.account.toLowerCase();
    const history = this.#all.latest?.get(key) ?? new History<Member>();
    this.#all.latest?.set(key, history);
    history.set(blockNumber, memberAfter(history.latest ?? newMember(args.account), event));
  }

  memberAt(account: string, block: number): Member | undefined {
    return this.#all.at(block)?.get(account.toLowerCase())?.at(block);
  }

  membersAt(block: number): readonly Member[] {
    return [...(this.#all.at(block)?.values() ?? [])].flatMap((history) => history.at(block) ?? []);
  }

  tlsPins(account: string): readonly string[] {
    const histories = this.#all.values().flatMap((registry) => registry.get(account.toLowerCase()) ?? []);
    return histories.flatMap((history) =>
      history.values().flatMap(({ contact }) => contact?.tlsPin.toLowerCase() ?? []),
    );
  }

  contactsSince(account: string, block: number): readonly Contact[] {
    const versions = this.#all.values().flatMap((registry) => registry.get(account.toLowerCase())?.versions ?? []);
    const later = versions.filter((version) => version.block > block).map(({ value }) => value);
    const contacts = [this.memberAt(account, block), ...later].flatMap((member) => member?.contact ?? []);
    return [...new Map(contacts.map((one) => [`${one.tlsPin} ${one.endpoint}`, one])).values()];
  }

  /**
   * Drops the candidates' states that were replaced by the end of `block`. The last state with each TLS key stays, so
   * that a validator's former pins remain known.
   */
  prune(block: number): void {
    const isLastOfKey = ({ contact }: Member, next: Member): boolean =>
      contact !== undefined && contact.tlsPin !== next.contact?.tlsPin;
    for (const registry of this.#all.values())
      for (const history of registry.values()) history.prune(block, isLastOfKey);
  }

  save(): History<Registry> {
    return this.#all;
  }

  restore(saved: History<Registry>): void {
    this.#all = saved;
  }
}
